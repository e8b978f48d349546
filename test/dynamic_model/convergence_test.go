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

package dynamicmodel

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"
)

// maxRetainedStatuses is the number of statuses of removed containers that the kubelet retains per
// pod.
const maxRetainedStatuses = 10

// checkConverged returns an error unless the pod matches its desired spec and no container
// operation is in progress.
func (m *machine) checkConverged(p *pod, v *snapshot) error {
	current := v.pod
	if err := p.checkAllAllocated(v); err != nil {
		return err
	}
	if !maps.Equal(v.allocated.Labels, current.Labels) {
		return fmt.Errorf("the pod has labels %v, but the allocated pod has %v", current.Labels, v.allocated.Labels)
	}
	if current.Status.ObservedGeneration != p.generation {
		return fmt.Errorf("observedGeneration is %d, want %d", current.Status.ObservedGeneration, p.generation)
	}
	if current.Status.Phase != v1.PodRunning {
		return fmt.Errorf("the pod is %s, want Running", current.Status.Phase)
	}
	// A container counts as starting while its image is being pulled, or while it waits for another
	// pull, because the kubelet serializes image pulls.
	isPulling := slices.ContainsFunc(p.current(), func(c *container) bool { return c.behavior == "hanging-pull" || c.behavior == "missing-image" })
	for _, condition := range current.Status.Conditions {
		if condition.Type == v1.PodResizePending || condition.Type == v1.PodResizeInProgress && !isPulling {
			return fmt.Errorf("the desired spec is allocated, but the pod has condition %+v", condition)
		}
	}
	if err := errors.Join(m.checkRetained(p, v), m.checkEndpoints(p, current)); err != nil {
		return err
	}
	runningIDs, err := p.checkRunning(v.containers)
	if err != nil {
		return err
	}
	return m.checkContainers(p, current, runningIDs)
}

// checkAllAllocated returns an error unless the kubelet has allocated the desired spec.
func (p *pod) checkAllAllocated(v *snapshot) error {
	if v.allocated == nil {
		return errors.New("pods/allocated is unavailable")
	}
	if got := summary(v.allocated.Spec.Containers); got != p.accepted[p.generation] {
		return fmt.Errorf("the allocated spec is %q, want %q", got, p.accepted[p.generation])
	}
	return nil
}

// checkRunning returns the IDs of the running containers by name. It returns an error if a running
// container was removed or has the wrong image.
func (p *pod) checkRunning(containers []*runtimeapi.Container) (map[string]string, error) {
	images := map[string]string{}
	for _, spec := range p.spec.Containers {
		images[spec.Name] = spec.Image
	}
	for _, spec := range p.spec.EphemeralContainers {
		images[spec.Name] = spec.Image
	}
	runningIDs := map[string]string{}
	for _, runtimeContainer := range containers {
		name := runtimeContainer.Metadata.Name
		if !isRunning(runtimeContainer) {
			continue
		}
		runningIDs[name] = "containerd://" + runtimeContainer.Id
		if image, wanted := images[name]; !wanted {
			return nil, fmt.Errorf("container %s was removed, but is still running", name)
		} else if got := runtimeContainer.Image.UserSpecifiedImage; got != image {
			return nil, fmt.Errorf("container %s is running image %s, want %s", name, got, image)
		}
	}
	return runningIDs, nil
}

// checkContainers returns an error unless every container is in its expected steady state. On
// success, it marks the running containers as undisturbed, so that any later restart needs a new
// cause.
func (m *machine) checkContainers(p *pod, current *v1.Pod, runningIDs map[string]string) error {
	statuses := map[string]v1.ContainerStatus{}
	for _, s := range allStatuses(current) {
		statuses[s.Name] = s
	}
	var settled []*container
	for _, c := range p.containers {
		j, err := m.journal(p, c)
		if err != nil {
			return err
		}
		s, reported := statuses[c.name]
		switch {
		case c.removed:
		case !reported:
			return fmt.Errorf("container %s has no status", c.name)
		case s.State.Waiting != nil && s.State.Waiting.Reason == v1.ContainerReasonUnallocated:
			return fmt.Errorf("container %s is allocated, but reported as Unallocated", c.name)
		case c.behavior == "crash" && !j.started:
			return fmt.Errorf("container %s was never started", c.name)
		case !behaviors[c.behavior].runs:
		case c.disturbed && c.isEphemeral:
			// An ephemeral container is not retried if its start fails.
		case c.disturbed && s.State.Waiting != nil && s.State.Waiting.Reason == "CrashLoopBackOff":
			// The container was killed so often that its backoff outlasts the test.
		case s.State.Running == nil || runningIDs[c.name] != s.ContainerID:
			return fmt.Errorf("container %s should be running: its state is %+v with ID %s, and the running runtime container is %q", c.name, s.State, s.ContainerID, runningIDs[c.name])
		case time.Now().Before(c.mayRestartUntil):
			return fmt.Errorf("container %s may still be restarted, because its image was changed twice", c.name)
		case !j.started:
			return fmt.Errorf("running container %s (%s) is an earlier container with the same name", c.name, s.ContainerID)
		case c.reusesName && c.id == "" && !c.disturbed && s.RestartCount != 0:
			return fmt.Errorf("container %s inherited %d restarts from a removed container with the same name", c.name, s.RestartCount)
		default:
			settled = append(settled, c)
		}
	}
	for _, c := range settled {
		c.disturbed, c.id, c.restarts = false, statuses[c.name].ContainerID, statuses[c.name].RestartCount
	}
	return nil
}

// checkRetained returns an error unless the retained statuses and runtime containers belong to the
// most recently terminated removed containers.
func (m *machine) checkRetained(p *pod, v *snapshot) error {
	var retained []metav1.Time
	reported := map[string]bool{}
	for _, s := range allStatuses(v.pod) {
		reported[s.Name] = true
		if !p.find(s.Name).removed {
			continue
		}
		if s.State.Terminated == nil {
			return fmt.Errorf("container %s was removed, but its state is %+v", s.Name, s.State)
		}
		retained = append(retained, s.State.Terminated.FinishedAt)
	}
	if len(retained) > maxRetainedStatuses {
		return fmt.Errorf("too many retained statuses: %d", len(retained))
	}
	containersPerName := map[string]int{}
	for _, runtimeContainer := range v.containers {
		name := runtimeContainer.Metadata.Name
		containersPerName[name]++
		if !reported[name] || p.find(name).removed && containersPerName[name] > 1 {
			return fmt.Errorf("runtime container %s (%s) has no matching status", name, runtimeContainer.Id)
		}
	}
	return m.checkPruned(p, reported, retained)
}

// checkPruned returns an error if the status of a removed container that ran was pruned too early,
// which means before maxRetainedStatuses other containers terminated.
func (m *machine) checkPruned(p *pod, reported map[string]bool, retained []metav1.Time) error {
	// A container whose name was reused may have counted toward the limit for some time.
	replaced := 0
	for _, c := range p.containers {
		if p.find(c.name) != c {
			replaced++
		}
	}
	for _, c := range p.containers {
		if !c.removed || c.id == "" || reported[c.name] || p.find(c.name) != c {
			continue
		}
		// If no termination was reported, FinishedAt is the zero time and all retained statuses count as
		// later.
		termination, _ := m.history.terminatedState(c.id)
		later := slices.DeleteFunc(slices.Clone(retained), func(t metav1.Time) bool { return t.Time.Before(termination.FinishedAt.Time) })
		if len(later)+replaced < maxRetainedStatuses {
			return fmt.Errorf("the status of container %s was pruned, but only %d other containers terminated after its finish time %v", c.name, len(later), termination.FinishedAt)
		}
	}
	return nil
}
