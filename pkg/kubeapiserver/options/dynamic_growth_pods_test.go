/*
Copyright The Kubernetes Authors.

Licensed under the Apache License, Version 2.0 (the "License");
you may not use this file except in compliance with the License.
You may obtain a copy of the License at

    http://www.apache.org/licenses/LICENSE-2.0

Unless required by applicable law or agreed to in writing, software
distributed under the License is distributed on an "AS IS" BASIS,
WITHOUT WARRANTIES OR CONDITIONS OF ANY KIND, either express or implied.
See the License for the specific language governing permissions and
limitations under the License.
*/

package options

import (
	"fmt"
	"reflect"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/component-helpers/podcontainers"
)

// collection is the path to a list or a map in a pod, as the names of Go fields.
type collection []string

func (c collection) String() string { return strings.Join(c, ".") }

// collectionsOf returns every list and map in the type, at any depth.
func collectionsOf(t reflect.Type, path collection) (found []collection) {
	switch t.Kind() {
	case reflect.Pointer:
		return collectionsOf(t.Elem(), path)
	case reflect.Map:
		return []collection{path}
	case reflect.Slice:
		return append([]collection{path}, collectionsOf(t.Elem(), path)...)
	case reflect.Struct:
		for field := range t.Fields() {
			if field.IsExported() && field.Type != reflect.TypeFor[*metav1.FieldsV1]() {
				found = append(found, collectionsOf(field.Type, append(slices.Clip(path), field.Name))...)
			}
		}
	}
	return found
}

// grow adds n items to the collection in value. It adds one item to each list on the way. The key
// of repeated items is the name of the base pod's container and volume.
func (c collection) grow(value reflect.Value, n int, repeated bool) {
	switch {
	case value.Kind() == reflect.Pointer:
		if value.IsNil() {
			value.Set(reflect.New(value.Type().Elem()))
			fill(value.Elem(), 1)
		}
		c.grow(value.Elem(), n, repeated)
	case value.Kind() == reflect.Struct:
		c[1:].grow(value.FieldByName(c[0]), n, repeated)
	case len(c) > 0:
		// The path decides which alternative the item uses, such as the source of a volume.
		item := reflect.New(value.Type().Elem()).Elem()
		fill(item, 1)
		c.grow(item, n, repeated)
		value.Set(reflect.Append(value, item))
	default:
		for i := 1; i <= n; i++ {
			if repeated {
				addItem(value, 0)
			} else {
				addItem(value, i)
			}
		}
	}
}

func key(i int) string { return fmt.Sprint("k", i) }

func addItem(collection reflect.Value, i int) {
	item := reflect.New(collection.Type().Elem()).Elem()
	fill(item, i)
	switch typed := item.Addr().Interface().(type) {
	case *v1.Container:
		// Two containers with the same name must not be equal, because a search ends at the first match.
		typed.Args = []string{key(collection.Len())}
	case *v1.ContainerPort:
		typed.HostPort = typed.ContainerPort
	case *v1.EnvFromSource:
		typed.SecretRef = &v1.SecretEnvSource{LocalObjectReference: v1.LocalObjectReference{Name: key(i)}}
	case *v1.VolumeProjection:
		typed.ServiceAccountToken = &v1.ServiceAccountTokenProjection{Audience: key(i), Path: key(i)}
	}
	if collection.Kind() == reflect.Slice {
		collection.Set(reflect.Append(collection, item))
		return
	}
	if collection.IsNil() {
		collection.Set(reflect.MakeMap(collection.Type()))
	}
	// This key is valid for labels, annotations and resources, and also means something to
	// pods/dynamic.
	if item.Kind() == reflect.String {
		item.SetString("true")
	}
	collection.SetMapIndex(reflect.ValueOf(podcontainers.ReadinessExemptAnnotationPrefix+key(i)).Convert(collection.Type().Key()), item)
}

// fill sets the required fields of a value, so that most values are valid.
func fill(value reflect.Value, i int) {
	switch typed := value.Addr().Interface().(type) {
	case *resource.Quantity:
		*typed = resource.MustParse("1")
	case *intstr.IntOrString:
		*typed = intstr.FromInt32(80)
	case *v1.Container:
		*typed = v1.Container{Name: key(i), Image: "image"}
	case *v1.EphemeralContainerCommon:
		*typed = v1.EphemeralContainerCommon{Name: key(i), Image: "image"}
	case *v1.VolumeSource:
	case *v1.VolumeMount:
		*typed = v1.VolumeMount{Name: key(0), MountPath: "/" + key(i)}
	case *v1.LocalObjectReference:
		typed.Name = key(i)
	case *v1.DownwardAPIVolumeFile:
		*typed = v1.DownwardAPIVolumeFile{Path: key(i), FieldRef: &v1.ObjectFieldSelector{FieldPath: "metadata.annotations['" + key(i) + "']"}}
	default:
		switch value.Kind() {
		case reflect.String:
			value.SetString(key(i))
		case reflect.Int32, reflect.Int64:
			value.SetInt(int64(i%60000 + 1))
		case reflect.Struct:
			for field, fieldValue := range value.Fields() {
				if field.IsExported() && !strings.Contains(field.Tag.Get("json"), "omit") {
					fill(fieldValue, i)
				}
			}
		}
	}
}

func basePod() *v1.Pod {
	return &v1.Pod{
		TypeMeta:   metav1.TypeMeta{APIVersion: "v1", Kind: "Pod"},
		ObjectMeta: metav1.ObjectMeta{Name: "pod", Namespace: metav1.NamespaceDefault},
		Spec: v1.PodSpec{
			NodeName:                     "node",
			ServiceAccountName:           "default",
			AutomountServiceAccountToken: new(false),
			Containers:                   []v1.Container{{Name: key(0), Image: "image"}},
			Volumes:                      []v1.Volume{{Name: key(0)}},
		},
	}
}

// addContainers adds n containers that mount the pod's last volume.
func addContainers(pod *v1.Pod, n int) {
	mount := v1.VolumeMount{Name: pod.Spec.Volumes[len(pod.Spec.Volumes)-1].Name, MountPath: "/mnt"}
	for i := range n {
		pod.Spec.Containers = append(pod.Spec.Containers, v1.Container{Name: fmt.Sprint("added-", i), Image: "image", VolumeMounts: []v1.VolumeMount{mount}})
	}
}
