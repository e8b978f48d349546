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

package plugin

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/distribution/reference"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/utils/ptr"

	"dynamic-containers/client/dynamiccontainers"
)

// tokenVolumePrefix begins the name of the volume that admission mounts into each container.
const tokenVolumePrefix = "kube-api-access-"

// defaults are the values that the API server gives to unset fields, at any depth of a container.
var defaults = map[string]any{
	"terminationMessagePath":   corev1.TerminationMessagePathDefault,
	"terminationMessagePolicy": string(corev1.TerminationMessageReadFile),
	"protocol":                 string(corev1.ProtocolTCP),
	"scheme":                   string(corev1.URISchemeHTTP),
	"path":                     "/",
	"apiVersion":               "v1",
	"timeoutSeconds":           int64(1),
	"periodSeconds":            int64(10),
	"successThreshold":         int64(1),
	"failureThreshold":         int64(3),
}

// differingFields returns the sorted fields in which two containers of the pod differ, apart from
// their names, defaults and the generated names of volumes. added are volumes that the pod lacks.
func differingFields(pod *corev1.Pod, added []corev1.Volume, a, b *corev1.Container) ([]string, error) {
	volumes := slices.Concat(pod.Spec.Volumes, added)
	first, err := runtime.DefaultUnstructuredConverter.ToUnstructured(normalize(a, pod.Spec.RestartPolicy, volumes))
	if err != nil {
		return nil, err
	}
	second, err := runtime.DefaultUnstructuredConverter.ToUnstructured(normalize(b, pod.Spec.RestartPolicy, volumes))
	if err != nil {
		return nil, err
	}
	deleteDefaults(first)
	deleteDefaults(second)
	fields := sets.List(sets.KeySet(first).Union(sets.KeySet(second)))
	return slices.DeleteFunc(fields, func(field string) bool { return reflect.DeepEqual(first[field], second[field]) }), nil
}

// normalize returns a copy without generated names, and with the defaults that depend on other
// fields.
func normalize(c *corev1.Container, policy corev1.RestartPolicy, volumes []corev1.Volume) *corev1.Container {
	c = c.DeepCopy()
	c.Name = ""
	c.RestartPolicy = new(ptr.Deref(c.RestartPolicy, corev1.ContainerRestartPolicy(policy)))
	if c.ImagePullPolicy == "" {
		c.ImagePullPolicy = defaultPullPolicy(c.Image)
	}
	requests := corev1.ResourceList{}
	maps.Copy(requests, c.Resources.Limits)
	maps.Copy(requests, c.Resources.Requests)
	c.Resources.Requests = requests

	c.VolumeMounts = slices.DeleteFunc(c.VolumeMounts, func(m corev1.VolumeMount) bool { return strings.HasPrefix(m.Name, tokenVolumePrefix) })
	for i := range c.VolumeMounts {
		c.VolumeMounts[i].Name = volumeIdentity(c.VolumeMounts[i].Name, volumes)
	}
	for _, variable := range c.Env {
		if from := variable.ValueFrom; from != nil && from.FileKeyRef != nil {
			from.FileKeyRef.VolumeName = volumeIdentity(from.FileKeyRef.VolumeName, volumes)
		}
	}
	return c
}

func defaultPullPolicy(image string) corev1.PullPolicy {
	if named, err := reference.ParseNormalizedNamed(image); err == nil {
		if tagged, ok := reference.TagNameOnly(named).(reference.Tagged); ok && tagged.Tag() == "latest" {
			return corev1.PullAlways
		}
	}
	return corev1.PullIfNotPresent
}

// volumeIdentity returns the source of a volume of --volume, and the name of any other volume.
func volumeIdentity(name string, volumes []corev1.Volume) string {
	i := slices.IndexFunc(volumes, func(volume corev1.Volume) bool { return volume.Name == name })
	if i < 0 || !strings.HasPrefix(name, dynamiccontainers.ContainerVolumePrefix) {
		return name
	}
	source := &volumes[i].VolumeSource
	if source.EmptyDir != nil && source.EmptyDir.SizeLimit != nil {
		return fmt.Sprintf("%s:%v", describeSource(source), source.EmptyDir.SizeLimit)
	}
	return describeSource(source)
}

func deleteDefaults(value any) {
	switch value := value.(type) {
	case []any:
		for _, item := range value {
			deleteDefaults(item)
		}
	case map[string]any:
		for key, field := range value {
			deleteDefaults(field)
			if reflect.DeepEqual(field, defaults[key]) {
				delete(value, key)
			}
		}
	}
}
