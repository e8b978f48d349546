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
	"time"

	podutil "k8s.io/kubernetes/pkg/api/v1/pod"
)

// G6: large updates do not overload the runtime.

const (
	// maxConcurrentCalls limits the starts and the stops in one pod (G6).
	maxConcurrentCalls = 10
	// addedStartSlots is how many of those starts can be of added containers.
	addedStartSlots = 9
	// stopSlots is the number of containers in a pod that G6 never delays. The others wait for at
	// most maxStopDelay.
	stopSlots    = 10
	maxStopDelay = 10 * time.Second
	// The restart of an unhealthy or updated sidecar does not wait for the regular containers.
	sidecarRestart exemption = "sidecar-restart"
	// If the runtime is down when the kubelet stops a regular container, the kubelet does not retry
	// within the grace period. A sidecar waits for that period, and then stops first.
	lostStop exemption = "lost-stop"
)

// checkConcurrency checks G6.
func (k *checker) checkConcurrency(c *call) {
	rules := map[string]string{"CreateContainer": "G6/TooManyStarts", "StartContainer": "G6/TooManyStarts", "StopContainer": "G6/TooManyStops"}
	// Only containerd's shim needs a limit on stops.
	if k.w.trace.CRIO {
		delete(rules, "StopContainer")
	}
	rule := rules[c.method]
	if rule == "" || k.isRecovering() || !k.pods[c.pod].isDynamic() {
		return
	}
	concurrent := 0
	for _, other := range k.w.calls {
		if other.pod == c.pod && rules[other.method] == rule && !other.waiting {
			concurrent++
		}
	}
	if concurrent > maxConcurrentCalls {
		k.report(c.pod, rule, "the runtime is busy with %d such calls in one pod", concurrent)
	}
}

// mayWaitForStartSlot returns true if other starts use all slots that the container can have (G6).
func (k *checker) mayWaitForStartSlot(p *podHistory, s *specHistory) bool {
	starts := 0
	for _, c := range k.w.calls {
		if c.pod == p.name && (c.method == "CreateContainer" || c.method == "StartContainer") {
			starts++
		}
	}
	if s.added {
		return starts >= addedStartSlots
	}
	return starts >= maxConcurrentCalls
}

// stopDelay returns how long G6 allows a stop to wait. A stop waits only behind many others.
func (p *podHistory) stopDelay() time.Duration {
	if len(p.recentStops) == stopSlots && time.Since(p.recentStops[0]) < maxStopDelay {
		return maxStopDelay
	}
	return 0
}

// checkSidecarOrder checks that a sidecar gets its SIGTERM only after each regular container has
// exited or used its own grace period (G6).
func (k *checker) checkSidecarOrder(p *podHistory, a *attempt) {
	// A restart of all containers is an exception of G4, and a hard eviction has no grace period.
	if !a.spec.isSidecar() || p.mayRestartAll() || k.mayBeEvicted(p) {
		return
	}
	// The checker cannot read an allocation that the kubelet makes after a force deletion.
	isStaleInLastSpec := p.gone && findSpec(p.pod, a.script.name).Image != a.image()
	if (p.hasReasonToRestart(a) || isStaleInLastSpec) && k.allows(sidecarRestart) {
		return
	}
	for _, s := range p.specs {
		other := s.running()
		if other == nil || s.kind != podutil.Containers {
			continue
		}
		began := other.stopBeganAt
		if began.IsZero() && k.allows(lostStop) {
			began = other.stopCalledAt
		}
		if began.IsZero() || time.Until(p.endOfGracePeriod(other, began)) > graceRounding {
			k.report(p.name, "Lifecycle/SidecarStoppedFirst", "%s got its stop signal before %s has exited or used its grace period", a.id, other.id)
		}
	}
}

// endOfGracePeriod returns the end of the grace period of an attempt whose stop began at that time.
func (p *podHistory) endOfGracePeriod(a *attempt, began time.Time) time.Time {
	grace := p.gracePeriod()
	if seconds := p.pod.DeletionGracePeriodSeconds; seconds != nil {
		grace = min(grace, time.Duration(*seconds)*time.Second)
	}
	end := began.Add(grace)
	if !a.killAt.IsZero() && a.killAt.Before(end) {
		return a.killAt
	}
	return end
}
