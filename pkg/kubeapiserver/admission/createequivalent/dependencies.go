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
	"reflect"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"
	apiequality "k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/util/sets"
	api "k8s.io/kubernetes/pkg/apis/core"
	"k8s.io/kubernetes/pkg/apis/core/validation"
	"k8s.io/utils/dump"
	"k8s.io/utils/ptr"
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
	if paths := c.discarded(pod, changedLabels); len(paths) > 0 {
		return c.deny(fmt.Errorf("%s changes %s in new pods; create a new pod instead or, if the change is safe for a running pod, run: kubectl label pod %s --namespace=%s --overwrite %s",
			c.mutatorOfChange(paths[0], changedLabels), paths[0], pod.Name, pod.Namespace, c.labelArgument(paths[0])))
	}
	added := addedContainers(pod, oldPod)
	if len(added) == 0 {
		return nil
	}
	denyDependency := func(container, path string, changed changes) error {
		return c.deny(fmt.Errorf("added container %q depends on a change to %s that %s makes in new pods, "+
			"and that cannot be applied to a running pod; create a new pod instead", container, path, c.mutatorOfChange(path, changed)))
	}
	if paths := c.discarded(pod, changedPodFields); len(paths) > 0 {
		return denyDependency(added[0].Name, paths[0], changedPodFields)
	}
	dependents := c.dependents(added)
	for _, path := range c.discarded(pod, changedReferences) {
		if container, ok := dependents[path]; ok {
			return denyDependency(container, path, changedReferences)
		}
	}
	// For example, Istio points a probe at its proxy, and tells the proxy where to forward it.
	if container := firstRedirected(added, c.original, c.pod); container != "" {
		if paths := c.discarded(pod, changedContainers); len(paths) > 0 {
			mutator := c.mutatorOf(func(mutated *api.Pod) bool { return firstRedirected(added, c.original, mutated) == container })
			return c.deny(fmt.Errorf("%s rewrites the probes or hooks of added container %q in new pods, together with a change to %s "+
				"that cannot be applied to a running pod; use an exec probe or hook, or create a new pod instead", mutator, container, paths[0]))
		}
	}
	return nil
}

// discarded returns the changes that the CREATE has made and that pod lacks.
func (c *creation) discarded(pod *api.Pod, changed changes) []string {
	made := sets.New(changed(c.original, c.pod)...)
	if len(made) == 0 {
		return nil
	}
	return slices.DeleteFunc(changed(pod, c.pod), func(path string) bool { return !made.Has(path) })
}

func (c *creation) mutatorOfChange(path string, changed changes) string {
	return c.mutatorOf(func(mutated *api.Pod) bool { return slices.Contains(changed(c.original, mutated), path) })
}

func changedLabels(pod, mutated *api.Pod) (paths []string) {
	for _, key := range changedKeys(pod.Labels, mutated.Labels) {
		paths = append(paths, fmt.Sprintf("metadata.labels[%s]", key))
	}
	return paths
}

// labelArgument returns the argument of "kubectl label" for a result of changedLabels.
func (c *creation) labelArgument(path string) string {
	key := strings.TrimSuffix(strings.TrimPrefix(path, "metadata.labels["), "]")
	if value, ok := c.pod.Labels[key]; ok {
		return key + "=" + value
	}
	return key + "-"
}

// changedPodFields returns the changes that affect every container.
func changedPodFields(pod, mutated *api.Pod) (paths []string) {
	mutatedSpec := reflect.ValueOf(&mutated.Spec).Elem()
	for field, value := range reflect.ValueOf(&pod.Spec).Elem().Fields() {
		if !independentFields.Has(field.Name) && !equalIgnoringDuplicates(value.Interface(), mutatedSpec.FieldByIndex(field.Index).Interface()) {
			paths = append(paths, "spec."+validation.JSONName[v1.PodSpec](field.Name))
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
	return slices.Concat(
		changedItems("initContainers", pod.Spec.InitContainers, mutated.Spec.InitContainers, containerName),
		changedItems("containers", pod.Spec.Containers, mutated.Spec.Containers, containerName))
}

// changedReferences returns the changes to everything that a container can reference.
func changedReferences(pod, mutated *api.Pod) []string {
	paths := slices.Concat(
		changedItems("volumes", pod.Spec.Volumes, mutated.Spec.Volumes, volumeName),
		changedItems("resourceClaims", pod.Spec.ResourceClaims, mutated.Spec.ResourceClaims, claimName),
		changedItems("containers", onlyResources(pod), onlyResources(mutated), containerName))
	for _, key := range changedKeys(pod.Annotations, mutated.Annotations) {
		paths = append(paths, annotationPath(key))
	}
	return paths
}

func itemPath(list, name string) string { return "spec." + list + "[" + name + "]" }
func annotationPath(key string) string  { return "metadata.annotations['" + key + "']" }

// dependents maps the path of everything that the added containers reference, directly or through
// their volumes, to one such container.
func (c *creation) dependents(added []*api.Container) map[string]string {
	dependents := map[string]string{}
	addDownwardAPI := func(container string, field *api.ObjectFieldSelector, resource *api.ResourceFieldSelector) {
		if field != nil {
			dependents[field.FieldPath] = container
		}
		if resource != nil {
			dependents[itemPath("containers", resource.ContainerName)] = container
		}
	}
	names := sets.New[string]()
	for _, container := range added {
		names.Insert(container.Name)
		for _, mount := range container.VolumeMounts {
			dependents[itemPath("volumes", mount.Name)] = container.Name
		}
		for _, device := range container.VolumeDevices {
			dependents[itemPath("volumes", device.Name)] = container.Name
		}
		for _, claim := range container.Resources.Claims {
			dependents[itemPath("resourceClaims", claim.Name)] = container.Name
		}
		for _, env := range container.Env {
			if from := env.ValueFrom; from != nil {
				addDownwardAPI(container.Name, from.FieldRef, from.ResourceFieldRef)
				if from.FileKeyRef != nil {
					dependents[itemPath("volumes", from.FileKeyRef.VolumeName)] = container.Name
				}
			}
		}
	}
	for _, volume := range c.pod.Spec.Volumes {
		if container, ok := dependents[itemPath("volumes", volume.Name)]; ok {
			for _, file := range downwardAPIFiles(&volume) {
				addDownwardAPI(container, file.FieldRef, file.ResourceFieldRef)
			}
		}
	}
	for _, key := range changedKeys(c.original.Annotations, c.pod.Annotations) {
		// By convention, the key of an annotation for one container ends with the container's name.
		if _, name, _ := strings.Cut(key, "/"); names.Has(name) {
			dependents[annotationPath(key)] = name
		} else if container, ok := dependents["metadata.annotations"]; ok {
			dependents[annotationPath(key)] = container
		}
	}
	return dependents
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

// firstRedirected returns the first added container that has a network probe or hook in original,
// and another action for it in mutated. It returns "" if there is none.
func firstRedirected(added []*api.Container, original, mutated *api.Pod) string {
	submitted := byName(original.Spec.Containers, containerName)
	current := byName(mutated.Spec.Containers, containerName)
	for _, c := range added {
		if len(submitted[c.Name]) == 0 || len(current[c.Name]) == 0 {
			continue
		}
		after := networkHandlers(current[c.Name][0])
		for i, before := range networkHandlers(submitted[c.Name][0]) {
			if before != (api.ProbeHandler{}) && !apiequality.Semantic.DeepEqual(before, after[i]) {
				return c.Name
			}
		}
	}
	return ""
}

// networkHandlers returns the network action, if any, of each probe and hook.
func networkHandlers(c *api.Container) (handlers []api.ProbeHandler) {
	for _, probe := range []*api.Probe{c.StartupProbe, c.LivenessProbe, c.ReadinessProbe} {
		p := ptr.Deref(probe, api.Probe{})
		handlers = append(handlers, api.ProbeHandler{HTTPGet: p.HTTPGet, TCPSocket: p.TCPSocket, GRPC: p.GRPC})
	}
	lifecycle := ptr.Deref(c.Lifecycle, api.Lifecycle{})
	for _, hook := range []*api.LifecycleHandler{lifecycle.PostStart, lifecycle.PreStop} {
		h := ptr.Deref(hook, api.LifecycleHandler{})
		handlers = append(handlers, api.ProbeHandler{HTTPGet: h.HTTPGet, TCPSocket: h.TCPSocket})
	}
	return handlers
}

// changedItems returns the paths of the items that mutated adds, changes or removes. A copy of an
// item is not a change, because a webhook may inject the same item again.
func changedItems[T any](list string, items, mutated []T, nameOf func(*T) string) (paths []string) {
	versions := byName(items, nameOf)
	mutatedVersions := byName(mutated, nameOf)
	for i := range mutated {
		if name := nameOf(&mutated[i]); !contains(versions[name], &mutated[i]) {
			paths = append(paths, itemPath(list, name))
		}
	}
	for i := range items {
		if name := nameOf(&items[i]); len(mutatedVersions[name]) == 0 {
			paths = append(paths, itemPath(list, name))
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
