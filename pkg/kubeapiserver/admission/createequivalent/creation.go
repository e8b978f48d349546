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
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apiserver/pkg/admission"
	"k8s.io/apiserver/pkg/storage/names"
	api "k8s.io/kubernetes/pkg/apis/core"
	"k8s.io/kubernetes/pkg/apis/core/helper/qos"
	registrypod "k8s.io/kubernetes/pkg/registry/core/pod"
)

// creation is the CREATE that is equivalent to an addition. Like a real CREATE, one object passes
// through all mutators and their reinvocation.
type creation struct {
	*request
	// original is the object before any mutation.
	original *api.Pod
}

// creationFor returns the update's creation, or nil if the update adds nothing. The creation has
// the current version of each addition, which other plugins may have changed since the last call.
func creationFor(a admission.Attributes, state *registrypod.AdmissionState, pod, oldPod *api.Pod) *creation {
	// The creation must not share memory with the pod, which other plugins change.
	current := asSubmitted(pod)
	containers := addedContainers(current, oldPod)
	volumes := addedVolumes(current, oldPod)
	if len(containers)+len(volumes) == 0 {
		return nil
	}
	c, ok := state.Value.(*creation)
	if !ok {
		c = &creation{request: newCreate(a, current), original: current.DeepCopy()}
		state.Value = c
	}
	c.pod.Spec.Containers = upsert(c.pod.Spec.Containers, containers, containerName)
	c.pod.Spec.Volumes = upsert(c.pod.Spec.Volumes, volumes, volumeName)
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
	if err := applyMutated(c, addedContainers(pod, oldPod), "container", containerName, allContainers); err != nil {
		return err
	}
	return applyMutated(c, addedVolumes(pod, oldPod), "volume", volumeName, func(pod *api.Pod) []api.Volume { return pod.Spec.Volumes })
}

// applyMutated replaces the added containers or volumes with their mutated versions.
func applyMutated[T any](c *creation, added []*T, kind string, nameOf func(*T) string, list func(*api.Pod) []T) error {
	original := byName(list(c.original), nameOf)
	mutated := byName(list(c.pod), nameOf)
	for _, item := range added {
		name := nameOf(item)
		submitted := max(len(original[name]), 1)
		if len(mutated[name]) == submitted {
			// If an added container has the name of an init container, validation rejects it.
			*item = *mutated[name][submitted-1]
			continue
		}
		mutator := c.mutatorOf(func(pod *api.Pod) bool { return len(byName(list(pod), nameOf)[name]) != submitted })
		if len(mutated[name]) > submitted {
			return fmt.Errorf("added %s %q has the name of a %s that %s injects; use another name", kind, name, kind, mutator)
		}
		return fmt.Errorf("%s removes or renames added %s %q in new pods; use another name, or create a new pod instead", mutator, kind, name)
	}
	return nil
}

// forValidation returns a CREATE of the pod that will be stored, with the given labels. Only the
// annotations are those of the mutated CREATE, so that a validator can enforce a mutator's verdict.
func (c *creation) forValidation(a admission.Attributes, pod *api.Pod, labels map[string]string) *request {
	created := asSubmitted(pod)
	created.Labels = labels
	created.Annotations = c.pod.Annotations
	// The API server sets these fields between mutation and validation.
	created.Name = pod.Name
	created.UID = pod.UID
	created.CreationTimestamp = metav1.Now().Rfc3339Copy()
	created.Generation = 1
	created.Status = api.PodStatus{Phase: api.PodPending, QOSClass: qos.ComputePodQOS(created)}
	return newCreate(a, created)
}
