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

package kuberuntime

import (
	"math"
	"sync"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
)

// A sidecar's grace period includes its wait for the regular containers. Two waits do not occur in
// a plain pod, so they extend that period: the wait of any container for a stop slot, and the wait
// for temporary containers after all other regular containers have exited.

// extension returns the seconds by which the container's grace period has been extended so far. o
// can be nil.
func (o *terminationOrdering) extension(name string) int64 {
	if o == nil || len(o.prereqs[name]) == 0 {
		return 0
	}
	return o.slotDelay.seconds() + o.temporaryDelay.seconds()
}

// awaitsTemporary returns true if the container is a sidecar that waits for a temporary container.
// o can be nil.
func (o *terminationOrdering) awaitsTemporary(name string) bool {
	return o != nil && o.hasTemporary && len(o.prereqs[name]) > 0
}

// waitForTurnWithExtension is waitForTurn with the extension of the grace period. It returns the
// remaining grace period, in seconds.
func (o *terminationOrdering) waitForTurnWithExtension(name string, gracePeriod int64) int64 {
	// The extension includes the delays during the sidecar's hook, which have cost the sidecar
	// nothing.
	return min(gracePeriod, o.waitExtended(name, gracePeriod, func() int64 { return o.extension(name) }))
}

// waitExtended waits for the prerequisites of name, for at most timeout seconds plus the extension,
// which can grow meanwhile. It returns the seconds that remain.
func (o *terminationOrdering) waitExtended(name string, timeout int64, extension func() int64) int64 {
	var granted int64
	for {
		timeout -= int64(o.waitForTurn(name, timeout))
		current := extension()
		if current == granted {
			return timeout
		}
		timeout += current - granted
		granted = current
	}
}

// extendForTemporary begins to measure temporaryDelay. Call it before any container is stopped.
// gracePeriod is that of the regular containers, in seconds.
func (o *terminationOrdering) extendForTemporary(pod *v1.Pod, temporary sets.Set[string], gracePeriod int64) {
	// These keys of prereqs are not valid container names.
	const afterWorkload, afterTemporary = "/workload", "/temporary"
	for name, terminated := range o.terminated {
		if temporary.Has(name) {
			o.prereqs[afterTemporary] = append(o.prereqs[afterTemporary], terminated)
		} else if kubecontainer.IsRegularContainer(&pod.Spec, name) {
			o.prereqs[afterWorkload] = append(o.prereqs[afterWorkload], terminated)
		}
	}
	o.hasTemporary = true
	go func() {
		began := time.Now()
		o.waitExtended(afterWorkload, gracePeriod, o.slotDelay.seconds)
		o.temporaryDelay.start()
		defer o.temporaryDelay.stop()
		o.waitExtended(afterTemporary, gracePeriod-int64(time.Since(began).Seconds()), o.slotDelay.seconds)
		// A stop that fails or hangs must not use up the extended grace period too.
		for name := range temporary {
			o.containerTerminated(name)
		}
	}()
}

// stopwatch measures the time in which at least one caller is between start and stop. The zero
// value is ready to use, and safe for concurrent use.
type stopwatch struct {
	lock    sync.Mutex
	callers int
	// total is the time until updatedAt.
	total     time.Duration
	updatedAt time.Time
}

func (s *stopwatch) start() { s.update(1) }
func (s *stopwatch) stop()  { s.update(-1) }

// seconds returns the time, rounded up to seconds. The time to acquire free slots rounds to zero.
func (s *stopwatch) seconds() int64 {
	return int64(math.Ceil(s.update(0).Truncate(100 * time.Millisecond).Seconds()))
}

func (s *stopwatch) update(callers int) time.Duration {
	s.lock.Lock()
	defer s.lock.Unlock()
	now := time.Now()
	if s.callers > 0 {
		s.total += now.Sub(s.updatedAt)
	}
	s.callers += callers
	s.updatedAt = now
	return s.total
}
