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
	"k8s.io/utils/dump"
)

// independentFields are the fields of a PodSpec that do not affect how a container runs, or that
// affect it only through a reference. Any other field is a dependency of every container, including
// the fields of future releases.
var independentFields = sets.New(
	"Containers", "InitContainers", "EphemeralContainers", "Volumes", "ResourceClaims",
	"NodeName", "NodeSelector", "Affinity", "Tolerations", "TopologySpreadConstraints", "SchedulerName", "SchedulingGates",
	"SchedulingGroup", "Priority", "PriorityClassName", "PreemptionPolicy",
	"ReadinessGates", "EvictionResponders", "ActiveDeadlineSeconds", "TerminationGracePeriodSeconds",
)

// changes returns the paths of the fields of some kind that differ in mutated.
type changes func(pod, mutated *api.Pod) []string

// checkDependencies returns a Forbidden error if the CREATE has changed something that an addition
// depends on, and the pod lacks that change.
func (c *creation) checkDependencies(pod, oldPod *api.Pod) error {
	if len(c.mutations) == 0 {
		return nil
	}
	// Labels select the network and admission policies that apply to an addition.
	if mutator, path := c.discarded(pod, changedLabels); path != "" {
		return c.deny(fmt.Errorf("%s changes %s in new pods; make the same change in this pod, or create a new pod instead", mutator, path))
	}
	for _, container := range addedContainers(pod, oldPod) {
		for _, dependencies := range []changes{changedPodFields, changedReferences(container)} {
			if mutator, path := c.discarded(pod, dependencies); path != "" {
				return c.deny(fmt.Errorf("added container %q depends on a change to %s that %s makes in new pods, "+
					"and that cannot be applied to a running pod; create a new pod instead", container.Name, path, mutator))
			}
		}
		// For example, Istio points a probe at its proxy, and tells the proxy where to forward it.
		if !hasRewrittenHandlers(container.Name, c.original, c.pod) {
			continue
		}
		if _, path := c.discarded(pod, changedContainers); path != "" {
			mutator := c.mutatorOf(func(mutated *api.Pod) bool { return hasRewrittenHandlers(container.Name, c.original, mutated) })
			return c.deny(fmt.Errorf("%s rewrites the probes or hooks of added container %q in new pods, together with a change to %s "+
				"that cannot be applied to a running pod; use an exec probe or hook, or create a new pod instead", mutator, container.Name, path))
		}
	}
	return nil
}

// discarded returns the first of the changes that the CREATE has made and that pod lacks, and its
// mutator. The path is empty if there is none.
func (c *creation) discarded(pod *api.Pod, changed changes) (mutator, path string) {
	made := changed(c.original, c.pod)
	for _, path := range changed(pod, c.pod) {
		if slices.Contains(made, path) {
			return c.mutatorOf(func(mutated *api.Pod) bool { return slices.Contains(changed(c.original, mutated), path) }), path
		}
	}
	return "", ""
}

func changedLabels(pod, mutated *api.Pod) (paths []string) {
	for _, key := range changedKeys(pod.Labels, mutated.Labels) {
		paths = append(paths, fmt.Sprintf("metadata.labels[%s]", key))
	}
	return paths
}

// changedPodFields returns the changes that affect every container.
func changedPodFields(pod, mutated *api.Pod) (paths []string) {
	mutatedSpec := reflect.ValueOf(&mutated.Spec).Elem()
	for field, value := range reflect.ValueOf(&pod.Spec).Elem().Fields() {
		if !independentFields.Has(field.Name) && !equalIgnoringDuplicates(value.Interface(), mutatedSpec.FieldByIndex(field.Index).Interface()) {
			paths = append(paths, "spec."+jsonName(field.Name))
		}
	}
	return paths
}

// equalIgnoringDuplicates compares lists as sets, at any depth. A webhook may inject the same item
// again, such as an image pull secret or a DNS option.
func equalIgnoringDuplicates(a, b any) bool {
	return apiequality.Semantic.DeepEqual(a, b) || leaves("", reflect.ValueOf(a)).Equal(leaves("", reflect.ValueOf(b)))
}

// leaves returns the fields of a value and the items of its lists, as "path=value".
func leaves(path string, value reflect.Value) sets.Set[string] {
	result := sets.New[string]()
	switch value = reflect.Indirect(value); value.Kind() {
	case reflect.Slice:
		for _, item := range value.Seq2() {
			result.Insert(path + "=" + dump.ForHash(item.Interface()))
		}
	case reflect.Struct:
		for field, value := range value.Fields() {
			result = result.Union(leaves(path+"."+field.Name, value))
		}
	case reflect.Invalid:
	default:
		result.Insert(path + "=" + dump.ForHash(value.Interface()))
	}
	return result
}

func changedContainers(pod, mutated *api.Pod) []string {
	all := func(string) bool { return true }
	return slices.Concat(
		changedItems("spec.initContainers", pod.Spec.InitContainers, mutated.Spec.InitContainers, containerName, all),
		changedItems("spec.containers", pod.Spec.Containers, mutated.Spec.Containers, containerName, all))
}

// changedReferences returns the changes to what the container references, directly or through its
// volumes.
func changedReferences(c *api.Container) changes {
	return func(pod, mutated *api.Pod) []string {
		refs := referencesOf(c, mutated)
		paths := slices.Concat(
			changedItems("spec.volumes", pod.Spec.Volumes, mutated.Spec.Volumes, volumeName, refs.volumes.Has),
			changedItems("spec.resourceClaims", pod.Spec.ResourceClaims, mutated.Spec.ResourceClaims, func(c *api.PodResourceClaim) string { return c.Name }, refs.claims.Has),
			changedItems("spec.containers", onlyResources(pod), onlyResources(mutated), containerName, refs.containers.Has))
		for _, key := range changedKeys(pod.Annotations, mutated.Annotations) {
			// By convention, the key of an annotation for one container ends with the container's name.
			if path := fmt.Sprintf("metadata.annotations['%s']", key); refs.fields.HasAny(path, "metadata.annotations") || strings.HasSuffix(key, "/"+c.Name) {
				paths = append(paths, path)
			}
		}
		return paths
	}
}

// references are the parts of its pod that a container names.
type references struct {
	volumes, claims sets.Set[string]
	// containers are those whose resources the container reads through the downward API.
	containers sets.Set[string]
	// fields are the paths that the container reads through the downward API.
	fields sets.Set[string]
}

func referencesOf(c *api.Container, pod *api.Pod) references {
	refs := references{volumes: sets.New[string](), claims: sets.New[string](), containers: sets.New[string](), fields: sets.New[string]()}
	addDownwardAPI := func(field *api.ObjectFieldSelector, resource *api.ResourceFieldSelector) {
		if field != nil {
			refs.fields.Insert(field.FieldPath)
		}
		if resource != nil {
			refs.containers.Insert(resource.ContainerName)
		}
	}
	for _, mount := range c.VolumeMounts {
		refs.volumes.Insert(mount.Name)
	}
	for _, device := range c.VolumeDevices {
		refs.volumes.Insert(device.Name)
	}
	for _, claim := range c.Resources.Claims {
		refs.claims.Insert(claim.Name)
	}
	for _, env := range c.Env {
		if from := env.ValueFrom; from != nil {
			addDownwardAPI(from.FieldRef, from.ResourceFieldRef)
			if from.FileKeyRef != nil {
				refs.volumes.Insert(from.FileKeyRef.VolumeName)
			}
		}
	}
	for _, volume := range pod.Spec.Volumes {
		if refs.volumes.Has(volume.Name) {
			for _, file := range downwardAPIFiles(&volume) {
				addDownwardAPI(file.FieldRef, file.ResourceFieldRef)
			}
		}
	}
	return refs
}

func downwardAPIFiles(volume *api.Volume) (files []api.DownwardAPIVolumeFile) {
	if volume.DownwardAPI != nil {
		files = append(files, volume.DownwardAPI.Items...)
	}
	if volume.Projected != nil {
		for _, source := range volume.Projected.Sources {
			if source.DownwardAPI != nil {
				files = append(files, source.DownwardAPI.Items...)
			}
		}
	}
	return files
}

func onlyResources(pod *api.Pod) (containers []api.Container) {
	for _, c := range allContainers(pod) {
		containers = append(containers, api.Container{Name: c.Name, Resources: c.Resources})
	}
	return containers
}

// hasRewrittenHandlers returns true if the probes or hooks of the named container differ in
// mutated.
func hasRewrittenHandlers(name string, pod, mutated *api.Pod) bool {
	handlers := func(pod *api.Pod) (handlers []api.Container) {
		for _, c := range named(pod.Spec.Containers, name, containerName) {
			handlers = append(handlers, api.Container{StartupProbe: c.StartupProbe, LivenessProbe: c.LivenessProbe, ReadinessProbe: c.ReadinessProbe, Lifecycle: c.Lifecycle})
		}
		return handlers
	}
	return !apiequality.Semantic.DeepEqual(handlers(pod), handlers(mutated))
}

// changedItems returns the paths of the used items that mutated adds, changes or removes. A copy of
// an item is not a change, because a webhook may inject the same item again.
func changedItems[T any](path string, items, mutated []T, nameOf func(*T) string, isUsed func(name string) bool) (paths []string) {
	for _, item := range slices.Concat(mutated, items) {
		if name := nameOf(&item); isUsed(name) && (!contains(items, &item, nameOf) || len(named(mutated, name, nameOf)) == 0) {
			paths = append(paths, fmt.Sprintf("%s[%s]", path, name))
		}
	}
	return paths
}

// changedKeys returns the sorted keys that are added, removed or changed.
func changedKeys(a, b map[string]string) []string {
	return slices.DeleteFunc(sets.List(sets.KeySet(a).Union(sets.KeySet(b))), func(key string) bool {
		valueA, inA := a[key]
		valueB, inB := b[key]
		return inA == inB && valueA == valueB
	})
}

// jsonName returns the JSON name of a field of the internal PodSpec.
func jsonName(name string) string {
	field, _ := reflect.TypeFor[v1.PodSpec]().FieldByName(name)
	tag, _, _ := strings.Cut(field.Tag.Get("json"), ",")
	return cmp.Or(tag, name)
}
