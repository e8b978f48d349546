//go:build linux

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

package dynamicsim

import (
	"fmt"
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"
	podutil "k8s.io/kubernetes/pkg/api/v1/pod"
)

// The kubelet retains the last removed containers of a pod, and no others.

// maxRetained is the number of removed containers whose status the kubelet retains.
const maxRetained = 10

// mustRetain returns true if the attempt belongs to a removed container, has run, and the kubelet
// has no reason to delete its status and logs.
func (k *checker) mustRetain(p *podHistory, a *attempt) bool {
	if !a.spec.removed || a.startedAt.IsZero() {
		return false
	}
	// The user has discarded the container, or has put its name into the spec again.
	if p.isDiscarded(a.spec) || hasContainer(p.pod, a.name()) {
		return false
	}
	// The runtime container was deleted for another reason.
	if a.deletedExternally || a.lostInEviction || a.reset {
		return false
	}
	// The kubelet deletes all containers of a deleted or evicted pod.
	if !p.deletedAt.IsZero() || k.mayBeEvicted(p) {
		return false
	}
	// Finish times in the API are whole seconds.
	mayBeNewer := func(other *attempt) bool { return other.finishedAt.After(a.finishedAt.Add(-time.Second)) }
	newer := 0
	for _, s := range p.specs {
		wasRemovedEarlier := s.removed && s.removedAt.Before(a.spec.removedAt)
		if s.Name == a.name() && s.last() != a && !wasRemovedEarlier {
			// The name was reused, or the container was restarted.
			return false
		}
		if s != a.spec && s.removed && slices.ContainsFunc(s.attempts, mayBeNewer) {
			newer++
		}
	}
	return newer < maxRetained
}

func hasContainer(pod *v1.Pod, name string) bool {
	return slices.ContainsFunc(pod.Spec.Containers, func(c v1.Container) bool { return c.Name == name })
}

// expectRetentionLimit checks that removed containers do not accumulate.
func (k *checker) expectRetentionLimit(p *podHistory) {
	var left []string
	for _, c := range k.w.runtime.containers {
		a := k.attempts[c]
		if a == nil || c.pod() != p.name {
			continue
		}
		if a.spec.removed && !c.isRunning() {
			left = append(left, c.id)
		}
	}
	retained := 0
	for _, status := range p.pod.Status.ContainerStatuses {
		if status.State.Terminated == nil || hasContainer(p.pod, status.Name) {
			continue
		}
		// The documented exception to G4: the final status of a pod can have discarded containers, in
		// addition to the retained ones.
		if podutil.IsPodTerminal(p.pod) && p.discarded.Has(p.lastSpecID(status.Name)) {
			continue
		}
		// A removal takes effect with its allocation.
		if allocated := p.allocated(); allocated != nil && !hasContainer(allocated, status.Name) {
			retained++
		}
	}
	if retained > maxRetained {
		k.expect(p, "Retention/TooManyStatuses", fmt.Sprintf("the removal of all but %d statuses", maxRetained), recoveryBound)
	}
	if len(left) > maxRetained {
		k.expectEventually(p, "Retention/ContainersLeft", fmt.Sprintf("the deletion of some of %v", left))
	}
}
