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
	"testing"
	"time"
)

// TestRetriesShareTheirSyncs checks that containers that cannot start cost a few syncs in each
// retry period, even if they were added at different times.
func TestRetriesShareTheirSyncs(t *testing.T) {
	const (
		containers = 40
		periods    = 12
		// retryPeriod is the kubelet's delay after any failed operation.
		retryPeriod = 10 * time.Second
		// One sync begins the retries. The others collect them as they end.
		syncsPerPeriod = 5
	)
	steps := []step{{Op: "create", Pod: "p", Containers: []containerSpec{{Name: "main"}}}}
	for i := range containers {
		steps = append(steps, step{
			At: time.Minute + time.Duration(i)*retryPeriod/containers, Op: "add", Pod: "p",
			Containers: []containerSpec{{Name: fmt.Sprint("c", i), ExitCode: exitCodeMissingCommand}},
		})
	}
	for _, at := range []time.Duration{2 * time.Minute, 2*time.Minute + periods*retryPeriod} {
		steps = append(steps, step{At: at, Op: "expect", Pod: "p", Status: "c0=CreateContainerError"})
	}
	s := newSimulator()
	defer s.stop()
	r := s.run(trace{Seed: 2, CRIO: true, Steps: steps}, options{Costs: true})
	if len(r.Violations) > 0 {
		t.Fatalf("got the violations %v", r.Violations)
	}
	later := r.Costs[len(steps)-1].minus(r.Costs[len(steps)-2])
	t.Logf("cost of %d periods: %v", periods, later)
	if got, limit := later[syncs], periods*syncsPerPeriod; got == 0 || got > limit {
		t.Errorf("got %d syncs, want 1 to %d", got, limit)
	}
}
