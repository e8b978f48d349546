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
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"
	apiequality "k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/util/sets"
	api "k8s.io/kubernetes/pkg/apis/core"
	"k8s.io/kubernetes/pkg/apis/core/pods"
)

// independentFields are the fields of a PodSpec that do not affect how a container runs, or that
// discardedDependency checks for each container. Any other field counts as a dependency, including
// the fields of future releases.
var independentFields = sets.New(
	"Containers", "InitContainers", "EphemeralContainers", "Volumes", "ResourceClaims", "ImagePullSecrets",
	"NodeName", "NodeSelector", "Affinity", "Tolerations", "TopologySpreadConstraints", "SchedulerName", "SchedulingGates",
	"SchedulingGroup", "Priority", "PriorityClassName", "PreemptionPolicy",
	"ReadinessGates", "EvictionResponders", "ActiveDeadlineSeconds", "TerminationGracePeriodSeconds",
)

// applyCreate applies the mutations of the added containers, given by index, and discards the rest
// of the mutated pod. It returns an error if an added container depends on a discarded change.
func applyCreate(pod, mutated *api.Pod, added []int) error {
	// Labels determine which webhooks and policies would validate a new pod.
	if labels := changedKeys(pod.Labels, mutated.Labels); len(labels) > 0 {
		return fmt.Errorf("a mutating webhook or policy changes metadata.labels[%s] in new pods; make the same change in this pod, or create a new pod instead", labels[0])
	}
	annotations := changedKeys(pod.Annotations, mutated.Annotations)
	for _, i := range added {
		c := &pod.Spec.Containers[i]
		if len(named(mutated.Spec.Containers, c.Name)) > len(named(pod.Spec.Containers, c.Name)) {
			return fmt.Errorf("added container %q has the name of a container that a mutating webhook or policy injects; use another name", c.Name)
		}
		version, err := mutatedVersion(c, mutated.Spec.Containers)
		if err != nil {
			return err
		}
		*c = *version
		if field := cmp.Or(discardedDependency(c, pod, mutated), discardedAnnotation(c, annotations)); field != "" {
			return fmt.Errorf("added container %q depends on a change to %s that a mutating webhook or policy makes in new pods, "+
				"and that cannot be applied to a running pod; create a new pod instead", c.Name, field)
		}
	}
	return nil
}

// applyToAddedVolumes applies the mutations of the volumes that the update adds to oldPod.
func applyToAddedVolumes(pod, oldPod, mutated *api.Pod) error {
	for _, i := range pods.DiffVolumes(pod.Spec.Volumes, oldPod.Spec.Volumes).Added {
		volume := &pod.Spec.Volumes[i]
		versions := filter(mutated.Spec.Volumes, func(v *api.Volume) bool { return v.Name == volume.Name })
		if len(versions) != 1 {
			return fmt.Errorf("after mutating admission, the pod has %d volumes named %q instead of one; use another name, or create a new pod instead", len(versions), volume.Name)
		}
		*volume = *versions[0]
	}
	return nil
}

// applyUpdate applies the mutated pod, but does not inject or reorder containers. An update of the
// main resource cannot do that.
func applyUpdate(pod, mutated *api.Pod) error {
	containers := pod.Spec.Containers
	for i := range containers {
		version, err := mutatedVersion(&containers[i], mutated.Spec.Containers)
		if err != nil {
			return err
		}
		containers[i] = *version
	}
	*pod = *mutated
	pod.Spec.Containers = containers
	return nil
}

// applyResize applies only the mutated resources.
func applyResize(pod, mutated *api.Pod) error {
	pod.Spec.Resources = mutated.Spec.Resources
	versions := slices.Concat(mutated.Spec.InitContainers, mutated.Spec.Containers)
	for _, containers := range [][]api.Container{pod.Spec.InitContainers, pod.Spec.Containers} {
		for i := range containers {
			version, err := mutatedVersion(&containers[i], versions)
			if err != nil {
				return err
			}
			containers[i].Resources = version.Resources
		}
	}
	return nil
}

// mutatedVersion returns the container in mutated that corresponds to c.
func mutatedVersion(c *api.Container, mutated []api.Container) (*api.Container, error) {
	versions := named(mutated, c.Name)
	if len(versions) == 1 {
		return versions[0], nil
	}
	// A webhook may inject a container that the pod already has.
	if slices.ContainsFunc(versions, func(version *api.Container) bool { return apiequality.Semantic.DeepEqual(version, c) }) {
		return c, nil
	}
	return nil, fmt.Errorf("after mutating admission, the pod has %d containers named %q instead of one; create a new pod instead", len(versions), c.Name)
}

func named(containers []api.Container, name string) []*api.Container {
	return filter(containers, func(c *api.Container) bool { return c.Name == name })
}

// discardedDependency returns a field that affects the container and differs between pod and
// mutated, or "" if there is none.
func discardedDependency(c *api.Container, pod, mutated *api.Pod) string {
	spec, mutatedSpec := reflect.ValueOf(&pod.Spec).Elem(), reflect.ValueOf(&mutated.Spec).Elem()
	for field, value := range spec.Fields() {
		if !independentFields.Has(field.Name) && !apiequality.Semantic.DeepEqual(value.Interface(), mutatedSpec.FieldByIndex(field.Index).Interface()) {
			return "spec." + jsonName(field.Name)
		}
	}
	if introduced(mutated.Spec.ImagePullSecrets, pod.Spec.ImagePullSecrets, func(*api.LocalObjectReference) bool { return true }) != nil {
		return "spec.imagePullSecrets"
	}
	if volume := introduced(mutated.Spec.Volumes, pod.Spec.Volumes, func(volume *api.Volume) bool {
		return slices.ContainsFunc(c.VolumeMounts, func(m api.VolumeMount) bool { return m.Name == volume.Name }) ||
			slices.ContainsFunc(c.VolumeDevices, func(d api.VolumeDevice) bool { return d.Name == volume.Name }) ||
			slices.ContainsFunc(c.Env, func(e api.EnvVar) bool {
				return e.ValueFrom != nil && e.ValueFrom.FileKeyRef != nil && e.ValueFrom.FileKeyRef.VolumeName == volume.Name
			})
	}); volume != nil {
		return fmt.Sprintf("spec.volumes[%s]", volume.Name)
	}
	if claim := introduced(mutated.Spec.ResourceClaims, pod.Spec.ResourceClaims, func(claim *api.PodResourceClaim) bool {
		return slices.ContainsFunc(c.Resources.Claims, func(used api.ResourceClaim) bool { return used.Name == claim.Name })
	}); claim != nil {
		return fmt.Sprintf("spec.resourceClaims[%s]", claim.Name)
	}
	for _, env := range c.Env {
		if env.ValueFrom == nil || env.ValueFrom.ResourceFieldRef == nil {
			continue
		}
		name := env.ValueFrom.ResourceFieldRef.ContainerName
		has := func(pod *api.Pod) bool {
			return pods.HasContainer(pod.Spec.Containers, name) || pods.HasContainer(pod.Spec.InitContainers, name)
		}
		if has(mutated) && !has(pod) {
			return fmt.Sprintf("spec.containers[%s]", name)
		}
	}
	return ""
}

// discardedAnnotation returns the path of one of the changed annotations that affects the
// container, or "". By convention, the key of an annotation for one container ends with the
// container's name.
func discardedAnnotation(c *api.Container, changed []string) string {
	for _, key := range changed {
		path := fmt.Sprintf("metadata.annotations['%s']", key)
		if strings.HasSuffix(key, "/"+c.Name) || slices.ContainsFunc(c.Env, func(env api.EnvVar) bool {
			return env.ValueFrom != nil && env.ValueFrom.FieldRef != nil && env.ValueFrom.FieldRef.FieldPath == path
		}) {
			return path
		}
	}
	return ""
}

// changedKeys returns the sorted keys that are added, removed or changed.
func changedKeys(a, b map[string]string) []string {
	return slices.DeleteFunc(sets.List(sets.KeySet(a).Union(sets.KeySet(b))), func(key string) bool {
		valueA, inA := a[key]
		valueB, inB := b[key]
		return inA == inB && valueA == valueB
	})
}

// introduced returns an item of mutated that is used and is not in original, or nil. A copy of an
// original item does not count, because a webhook may inject the same item again.
func introduced[T any](mutated, original []T, isUsed func(*T) bool) *T {
	for _, item := range filter(mutated, isUsed) {
		if len(filter(original, func(other *T) bool { return apiequality.Semantic.DeepEqual(item, other) })) == 0 {
			return item
		}
	}
	return nil
}

func filter[T any](items []T, matches func(*T) bool) (matching []*T) {
	for i := range items {
		if matches(&items[i]) {
			matching = append(matching, &items[i])
		}
	}
	return matching
}

// jsonName returns the JSON name of a field of the internal PodSpec.
func jsonName(name string) string {
	field, _ := reflect.TypeFor[v1.PodSpec]().FieldByName(name)
	tag, _, _ := strings.Cut(field.Tag.Get("json"), ",")
	return cmp.Or(tag, name)
}
