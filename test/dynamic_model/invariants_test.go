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
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/component-helpers/podcontainers"
	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"
)

// snapshot is the externally observable state of a pod.
type snapshot struct {
	pod *v1.Pod
	// allocated is nil if pods/allocated is unavailable, for example while the kubelet is starting.
	allocated  *v1.Pod
	containers []*runtimeapi.Container
}

func (m *machine) takeSnapshot(p *pod) (*snapshot, error) {
	pods := m.client.CoreV1().Pods(m.namespace)
	current, err := pods.Get(context.Background(), p.name, metav1.GetOptions{})
	if err != nil {
		return nil, err
	}
	v := &snapshot{pod: current}
	if allocated, err := pods.GetAllocated(context.Background(), p.name, metav1.GetOptions{}); err == nil {
		v.allocated = allocated
	}
	v.containers, err = m.containers(p)
	return v, err
}

// check checks the invariants of all pods.
func (m *machine) check() error {
	for _, p := range m.pods {
		v, err := m.takeSnapshot(p)
		if err == nil {
			err = m.checkInvariants(p, v)
		}
		if err != nil {
			return m.logViolation(p, err)
		}
	}
	return nil
}

// checkInvariants checks the properties that must hold at all times, including during updates and
// injected failures.
func (m *machine) checkInvariants(p *pod, v *snapshot) error {
	return errors.Join(m.history.check(), p.checkStatus(v.pod), p.checkAllocated(v.allocated), p.checkRemoved(v), checkNames(v.containers), m.checkCapacity(p, v), m.checkJournals(p))
}

// allStatuses returns the statuses of the regular and ephemeral containers.
func allStatuses(current *v1.Pod) []v1.ContainerStatus {
	return slices.Concat(current.Status.ContainerStatuses, current.Status.EphemeralContainerStatuses)
}

// checkStatus returns an error if the status reports an unknown container or an unexpected restart.
func (p *pod) checkStatus(current *v1.Pod) error {
	for _, s := range allStatuses(current) {
		c := p.find(s.Name)
		if c == nil {
			return fmt.Errorf("container %s has a status, but was never in the pod", s.Name)
		}
		if c.isEphemeral && c.id != "" && c.id != s.ContainerID {
			return fmt.Errorf("ephemeral container %s was restarted: its ID changed from %s to %s", s.Name, c.id, s.ContainerID)
		}
		if s.State.Running == nil || c.disturbed || c.reusesName && c.id == "" || !behaviors[c.behavior].runs {
			continue
		}
		if c.id != "" && c.id != s.ContainerID || s.RestartCount != c.restarts {
			return fmt.Errorf("container %s was restarted unexpectedly: its ID changed from %s (%d restarts) to %s (%d restarts)",
				s.Name, c.id, c.restarts, s.ContainerID, s.RestartCount)
		}
		c.id = s.ContainerID
	}
	return nil
}

// checkAllocated returns an error unless the allocated spec equals an accepted spec that is at
// least as new as the previously allocated spec.
func (p *pod) checkAllocated(allocated *v1.Pod) error {
	if allocated == nil {
		return nil
	}
	got := summary(allocated.Spec.Containers)
	for generation := p.allocated; generation <= p.generation; generation++ {
		if p.accepted[generation] == got {
			p.allocated = generation
			return nil
		}
	}
	return fmt.Errorf("allocated spec %q matches no spec accepted since generation %d: %v", got, p.allocated, p.accepted)
}

// checkRemoved returns an error if a container is still running long after the kubelet allocated
// its removal.
func (p *pod) checkRemoved(v *snapshot) error {
	if v.allocated == nil {
		return nil
	}
	for _, runtimeContainer := range v.containers {
		c := p.find(runtimeContainer.Metadata.Name)
		if c == nil || !c.removed || !isRunning(runtimeContainer) || podcontainers.Find(v.allocated.Spec.Containers, c.name) != nil {
			continue
		}
		if c.terminatingSince.IsZero() {
			c.terminatingSince = time.Now()
		}
		if took := time.Since(c.terminatingSince); took > (gracePeriod+90)*time.Second {
			return fmt.Errorf("container %s is still running %v after its removal was allocated (grace period: %d s)", c.name, took.Round(time.Second), gracePeriod)
		}
	}
	return nil
}

// checkNames returns an error if two running containers have the same name.
func checkNames(containers []*runtimeapi.Container) error {
	running := map[string]string{}
	for _, c := range containers {
		if !isRunning(c) {
			continue
		}
		if other, found := running[c.Metadata.Name]; found {
			return fmt.Errorf("two running containers have the name %s: %s and %s", c.Metadata.Name, other, c.Id)
		}
		running[c.Metadata.Name] = c.Id
	}
	return nil
}
