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

package createequivalent

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	apiequality "k8s.io/apimachinery/pkg/api/equality"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apiserver/pkg/admission"
	"k8s.io/apiserver/pkg/storage/names"
	api "k8s.io/kubernetes/pkg/apis/core"
	"k8s.io/kubernetes/pkg/apis/core/helper/qos"
	registrypod "k8s.io/kubernetes/pkg/registry/core/pod"
)

// creation is the CREATE that is equivalent to an addition. Like a real CREATE, one object passes
// through all mutators, their reinvocation and the validators. For example, a validator can enforce
// a verdict that a mutator wrote to an annotation.
type creation struct {
	*request
	// original is the object before any mutation.
	original *api.Pod
}

// creationFor returns the update's creation, or nil if the update adds nothing. The creation has
// the current version of each addition, which other plugins may have changed since the last call.
func creationFor(a admission.Attributes, state *registrypod.AdmissionState, pod, oldPod *api.Pod) *creation {
	containers := addedContainers(pod, oldPod)
	volumes := addedVolumes(pod, oldPod)
	if len(containers)+len(volumes) == 0 {
		return nil
	}
	c, ok := state.Value.(*creation)
	if !ok {
		original := asSubmitted(pod)
		c = &creation{request: newCreate(a, original.DeepCopy()), original: original}
		state.Value = c
	}
	for _, container := range containers {
		c.pod.Spec.Containers = upsert(c.pod.Spec.Containers, container.DeepCopy(), containerName)
	}
	for _, volume := range volumes {
		c.pod.Spec.Volumes = upsert(c.pod.Spec.Volumes, volume.DeepCopy(), volumeName)
	}
	return c
}

// asSubmitted returns a copy of the pod without the fields that the API server, the scheduler, the
// kubelet and pods/ephemeralcontainers set.
func asSubmitted(pod *api.Pod) *api.Pod {
	submitted := &api.Pod{
		ObjectMeta: metav1.ObjectMeta{
			GenerateName:    pod.GenerateName,
			Namespace:       pod.Namespace,
			Labels:          pod.Labels,
			Annotations:     pod.Annotations,
			OwnerReferences: pod.OwnerReferences,
			Finalizers:      pod.Finalizers,
		},
		Spec: pod.Spec,
	}
	if !hasGeneratedName(pod) {
		submitted.Name = pod.Name
	}
	submitted.Spec.NodeName = ""
	submitted.Spec.EphemeralContainers = nil
	return submitted.DeepCopy()
}

// generatedSuffix matches what names.SimpleNameGenerator appends.
var generatedSuffix = regexp.MustCompile(`^[bcdfghjklmnpqrstvwxz2456789]{5}$`)

// hasGeneratedName returns true if the API server generated the name, which happens after mutating
// admission. The pods of a StatefulSet have generateName too, but their controller sets the name.
func hasGeneratedName(pod *api.Pod) bool {
	suffix, ok := strings.CutPrefix(pod.Name, pod.GenerateName[:min(len(pod.GenerateName), names.MaxGeneratedNameLength)])
	return ok && pod.GenerateName != "" && generatedSuffix.MatchString(suffix)
}

// applyTo copies the mutated additions to pod.
func (c *creation) applyTo(pod, oldPod *api.Pod) error {
	for _, container := range addedContainers(pod, oldPod) {
		if err := applyMutated(c, container, "container", containerName, allContainers); err != nil {
			return err
		}
	}
	for _, volume := range addedVolumes(pod, oldPod) {
		if err := applyMutated(c, volume, "volume", volumeName, func(pod *api.Pod) []api.Volume { return pod.Spec.Volumes }); err != nil {
			return err
		}
	}
	return nil
}

// applyMutated replaces an added container or volume with its mutated version.
func applyMutated[T any](c *creation, added *T, kind string, nameOf func(*T) string, list func(*api.Pod) []T) error {
	name := nameOf(added)
	versionsIn := func(pod *api.Pod) []*T { return named(list(pod), name, nameOf) }
	versions := versionsIn(c.pod)
	submitted := max(len(versionsIn(c.original)), 1)
	if len(versions) == submitted {
		// If the user has submitted duplicates, validation rejects them.
		*added = *versions[submitted-1]
		return nil
	}
	mutator := c.mutatorOf(func(mutated *api.Pod) bool { return len(versionsIn(mutated)) != submitted })
	if len(versions) > submitted {
		return fmt.Errorf("added %s %q has the name of a %s that %s injects; use another name", kind, name, kind, mutator)
	}
	return fmt.Errorf("%s removes or renames added %s %q in new pods; use another name, or create a new pod instead", mutator, kind, name)
}

// forValidation returns the mutated CREATE with the given labels.
func (c *creation) forValidation(a admission.Attributes, pod *api.Pod, labels map[string]string) *request {
	created := *c.pod
	created.Labels = labels
	// The API server sets these fields between mutation and validation.
	created.Name = pod.Name
	created.UID = pod.UID
	created.CreationTimestamp = metav1.Now().Rfc3339Copy()
	created.Generation = 1
	created.Status = api.PodStatus{Phase: api.PodPending, QOSClass: qos.ComputePodQOS(&created)}
	created.Spec.Containers = withoutReinjected(created.Spec.Containers, c.original.Spec.Containers, containerName)
	created.Spec.InitContainers = withoutReinjected(created.Spec.InitContainers, c.original.Spec.InitContainers, containerName)
	created.Spec.Volumes = withoutReinjected(created.Spec.Volumes, c.original.Spec.Volumes, volumeName)
	return newCreate(a, &created)
}

// withoutReinjected returns one item for each name. An injector does not expect a new pod to have
// its sidecar, and may inject it again. The pod's own version has priority, then the first.
func withoutReinjected[T any](mutated, original []T, nameOf func(*T) string) (result []T) {
	for i := range mutated {
		versions := named(mutated, nameOf(&mutated[i]), nameOf)
		own := slices.IndexFunc(versions, func(version *T) bool { return contains(original, version, nameOf) })
		if versions[max(own, 0)] == &mutated[i] {
			result = append(result, mutated[i])
		}
	}
	return result
}

func containerName(c *api.Container) string { return c.Name }
func volumeName(v *api.Volume) string       { return v.Name }

func allContainers(pod *api.Pod) []api.Container {
	return slices.Concat(pod.Spec.InitContainers, pod.Spec.Containers)
}

// named returns pointers to the items with the given name.
func named[T any](items []T, name string, nameOf func(*T) string) (matching []*T) {
	for i := range items {
		if nameOf(&items[i]) == name {
			matching = append(matching, &items[i])
		}
	}
	return matching
}

// contains returns true if one of the items equals item.
func contains[T any](items []T, item *T, nameOf func(*T) string) bool {
	return slices.ContainsFunc(named(items, nameOf(item), nameOf), func(other *T) bool { return apiequality.Semantic.DeepEqual(item, other) })
}

// upsert replaces the first item with the same name, or appends item.
func upsert[T any](items []T, item *T, nameOf func(*T) string) []T {
	if versions := named(items, nameOf(item), nameOf); len(versions) > 0 {
		*versions[0] = *item
		return items
	}
	return append(items, *item)
}
