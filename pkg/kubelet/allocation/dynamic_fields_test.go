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

package allocation

import (
	"fmt"
	"reflect"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
	v1 "k8s.io/api/core/v1"
	apiequality "k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/api/resource"
	featurestesting "k8s.io/kubernetes/pkg/features/testing"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
	"k8s.io/utils/ptr"
)

// origin identifies the source of a field in the allocated pod.
type origin int

const (
	// fromAPI marks a field that is immutable or takes effect immediately.
	fromAPI origin = iota + 1
	// fromAllocation marks a field that takes effect only after allocation.
	fromAllocation
)

// podSpecFields classifies every PodSpec field. For a new field, decide whether running containers
// may see a change before the kubelet allocates it.
var podSpecFields = map[string]origin{
	"Containers": fromAllocation,
	"Resources":  fromAllocation,
	"Volumes":    fromAllocation,

	// Classified per field in initContainerFields.
	"InitContainers": fromAPI,

	// Mutable fields that take effect immediately.
	"ActiveDeadlineSeconds":         fromAPI,
	"EphemeralContainers":           fromAPI,
	"SchedulingGates":               fromAPI,
	"TerminationGracePeriodSeconds": fromAPI,
	"Tolerations":                   fromAPI,

	// Fields that are immutable in a running pod.
	"Affinity":                     fromAPI,
	"AutomountServiceAccountToken": fromAPI,
	"DNSConfig":                    fromAPI,
	"DNSPolicy":                    fromAPI,
	"DeprecatedServiceAccount":     fromAPI,
	"EnableServiceLinks":           fromAPI,
	"EvictionResponders":           fromAPI,
	"HostAliases":                  fromAPI,
	"HostIPC":                      fromAPI,
	"HostNetwork":                  fromAPI,
	"HostPID":                      fromAPI,
	"HostUsers":                    fromAPI,
	"Hostname":                     fromAPI,
	"HostnameOverride":             fromAPI,
	"ImagePullSecrets":             fromAPI,
	"NodeName":                     fromAPI,
	"NodeSelector":                 fromAPI,
	"OS":                           fromAPI,
	"Overhead":                     fromAPI,
	"PreemptionPolicy":             fromAPI,
	"Priority":                     fromAPI,
	"PriorityClassName":            fromAPI,
	"ReadinessGates":               fromAPI,
	"ResourceClaims":               fromAPI,
	"RestartPolicy":                fromAPI,
	"RuntimeClassName":             fromAPI,
	"SchedulerName":                fromAPI,
	"SchedulingGroup":              fromAPI,
	"SecurityContext":              fromAPI,
	"ServiceAccountName":           fromAPI,
	"SetHostnameAsFQDN":            fromAPI,
	"ShareProcessNamespace":        fromAPI,
	"Subdomain":                    fromAPI,
	"TopologySpreadConstraints":    fromAPI,
}

// containerChange describes how a change to a field affects the identity of a regular container.
type containerChange int

const (
	// preservesIdentity marks a field that is mutable or does not affect a running container.
	preservesIdentity containerChange = iota + 1
	// replacesContainer marks a field that can change only by removing the container and adding a new
	// one with the same name. The new container must pass admission like any added container.
	replacesContainer
)

// containerFields classifies every Container field. For regular containers, all fields take effect
// only after allocation.
var containerFields = map[string]containerChange{
	"Image":           preservesIdentity,
	"ImagePullPolicy": preservesIdentity,
	"ResizePolicy":    preservesIdentity,
	"Resources":       preservesIdentity, // except claims

	"Args":                     replacesContainer,
	"Command":                  replacesContainer,
	"Env":                      replacesContainer,
	"EnvFrom":                  replacesContainer,
	"Lifecycle":                replacesContainer,
	"LivenessProbe":            replacesContainer,
	"Name":                     replacesContainer,
	"Ports":                    replacesContainer,
	"ReadinessProbe":           replacesContainer,
	"RestartPolicy":            replacesContainer,
	"RestartPolicyRules":       replacesContainer,
	"SecurityContext":          replacesContainer,
	"StartupProbe":             replacesContainer,
	"Stdin":                    replacesContainer,
	"StdinOnce":                replacesContainer,
	"TTY":                      replacesContainer,
	"TerminationMessagePath":   replacesContainer,
	"TerminationMessagePolicy": replacesContainer,
	"VolumeDevices":            replacesContainer,
	"VolumeMounts":             replacesContainer,
	"WorkingDir":               replacesContainer,
}

// initContainerFields lists the init container fields that take effect only after allocation.
var initContainerFields = []string{"Image", "Resources"}

// filledValue returns a value of the given type with every field set. Each seed produces a
// different value.
func filledValue(typ reflect.Type, seed int) reflect.Value {
	v := reflect.New(typ).Elem()
	if typ == reflect.TypeFor[resource.Quantity]() {
		return reflect.ValueOf(resource.MustParse(fmt.Sprint(seed)))
	}
	switch typ.Kind() {
	case reflect.String:
		v.SetString(fmt.Sprintf("value-%d", seed))
	case reflect.Bool:
		v.SetBool(seed%2 == 1)
	case reflect.Int, reflect.Int32, reflect.Int64:
		v.SetInt(int64(seed))
	case reflect.Uint8:
		v.SetUint(uint64(seed))
	case reflect.Pointer:
		v.Set(reflect.New(typ.Elem()))
		v.Elem().Set(filledValue(typ.Elem(), seed))
	case reflect.Slice:
		v = reflect.Append(v, filledValue(typ.Elem(), seed))
	case reflect.Map:
		v.Set(reflect.MakeMap(typ))
		v.SetMapIndex(filledValue(typ.Key(), 0), filledValue(typ.Elem(), seed))
	case reflect.Struct:
		for i := range typ.NumField() {
			if typ.Field(i).IsExported() {
				v.Field(i).Set(filledValue(typ.Field(i).Type, seed))
			}
		}
	default:
		panic(fmt.Sprintf("fill %s", typ))
	}
	return v
}

// differingPods returns two pods, each with one regular and one init container. It applies change
// to each pod with a different seed.
func differingPods(change func(spec *v1.PodSpec, seed int)) (allocated, desired *v1.Pod) {
	pods := [2]*v1.Pod{}
	for i := range pods {
		pods[i] = runningPod(container("main", "main:1", "1"))
		pods[i].Spec.InitContainers[0].RestartPolicy = ptr.To(v1.ContainerRestartPolicyAlways)
		change(&pods[i].Spec, i+1)
	}
	return pods[0], pods[1]
}

// applyAllocation returns the desired pod with the allocation applied.
func applyAllocation(allocated, desired *v1.Pod) *v1.Pod {
	info := ResourceInfoForPod(allocated)
	info.AllocatedSpec = allocated.Spec.DeepCopy()
	pod, _ := updatePodFromAllocation(desired, info)
	return pod
}

func TestEveryPodSpecFieldIsClassified(t *testing.T) {
	featurestesting.SetDynamicContainersDuringTest(t, true)
	typ := reflect.TypeFor[v1.PodSpec]()
	for name := range podSpecFields {
		if _, ok := typ.FieldByName(name); !ok {
			t.Errorf("field %s no longer exists: remove it from podSpecFields", name)
		}
	}
	for i := range typ.NumField() {
		field := typ.Field(i)
		t.Run(field.Name, func(t *testing.T) {
			want, ok := podSpecFields[field.Name]
			if !ok {
				t.Fatalf("add PodSpec.%s to podSpecFields: decide whether it takes effect immediately or after allocation", field.Name)
			}
			allocated, desired := differingPods(func(spec *v1.PodSpec, seed int) {
				value := filledValue(field.Type, seed)
				if field.Name == "InitContainers" {
					return // covered by TestEveryContainerFieldIsClassified
				}
				reflect.ValueOf(spec).Elem().FieldByIndex(field.Index).Set(value)
			})
			wantPod := desired
			if want == fromAllocation {
				wantPod = allocated
			}
			if diff := cmp.Diff(wantPod.Spec, applyAllocation(allocated, desired).Spec); diff != "" {
				t.Errorf("allocated spec (-want +got):\n%s", diff)
			}
		})
	}
}

func TestEveryContainerFieldIsClassified(t *testing.T) {
	featurestesting.SetDynamicContainersDuringTest(t, true)
	typ := reflect.TypeFor[v1.Container]()
	for name := range containerFields {
		if _, ok := typ.FieldByName(name); !ok {
			t.Errorf("field %s no longer exists: remove it from containerFields", name)
		}
	}
	for i := range typ.NumField() {
		field := typ.Field(i)
		t.Run(field.Name, func(t *testing.T) {
			want, ok := containerFields[field.Name]
			if !ok {
				t.Fatalf("add Container.%s to containerFields: decide whether a change replaces the container", field.Name)
			}
			set := func(c *v1.Container, seed int) {
				reflect.ValueOf(c).Elem().FieldByIndex(field.Index).Set(filledValue(field.Type, seed))
				c.Resources.Claims = nil
			}

			allocated, desired := differingPods(func(spec *v1.PodSpec, seed int) { set(&spec.Containers[0], seed) })
			if diff := cmp.Diff(allocated.Spec, applyAllocation(allocated, desired).Spec); diff != "" {
				t.Errorf("allocated spec after changing %s of the regular container (-want +got):\n%s", field.Name, diff)
			}
			if added := len(kubecontainer.DiffContainers(allocated, desired).Added) > 0; added != (want == replacesContainer) {
				t.Errorf("regular container with a changed %s: got added=%t, want the opposite", field.Name, added)
			}

			if field.Name == "Name" || field.Name == "RestartPolicy" {
				return // these fields change the identity or kind of the init container
			}
			allocated, desired = differingPods(func(spec *v1.PodSpec, seed int) { set(&spec.InitContainers[0], seed) })
			wantPod := desired
			if slices.Contains(initContainerFields, field.Name) {
				wantPod = allocated
			}
			if got := applyAllocation(allocated, desired); !apiequality.Semantic.DeepEqual(wantPod.Spec, got.Spec) {
				t.Errorf("allocated spec after changing %s of the init container (-want +got):\n%s", field.Name, cmp.Diff(wantPod.Spec, got.Spec))
			}
		})
	}
}
