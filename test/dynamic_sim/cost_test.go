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
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// cost counts what the kubelet does. A key is a CRI or API method, or one of the constants below.
type cost map[string]int

const (
	syncs            = "syncs"
	emittedEvents    = "events"
	checkpointWrites = "checkpoint writes"
	writerRequests   = "requests of status writers"
)

// maxCycleCost is the cost of adding a container to an idle pod and removing it again. Lower a
// number when the kubelet needs less. The runtime calls have these purposes:
//
//   - The kubelet runs the container, and deletes the oldest retained one.
//   - UpdatePodSandboxResources reports the pod's new size after each update.
//   - ImageStatus finds the image and its user, as for any container.
//   - The lists are the relists after the start, the exit, the stop and the deletion.
//   - PodSandboxStatus checks whether the container has died with its sandbox.
//   - ContainerStatus inspects the container after its start and after its exit, and reads its
//     preStop hook. Two more calls find the logs to delete, as for any container.
var maxCycleCost = cost{
	"CreateContainer":           1,
	"StartContainer":            1,
	"StopContainer":             1,
	"RemoveContainer":           1,
	"UpdatePodSandboxResources": 2,
	"ImageStatus":               2,
	"ListPodSandbox":            4,
	"ListContainers":            4,
	"PodSandboxStatus":          1,
	"ContainerStatus":           5,
	"GetPod":                    2,
	"PatchStatus":               2,
	writerRequests:              4,
	emittedEvents:               8,
	syncs:                       5,
	checkpointWrites:            6,
}

// TestCycleCost fails if an addition and a removal cost more than maxCycleCost, or if idle
// containers add to that cost. It also fails if an idle pod costs more after such a cycle.
func TestCycleCost(t *testing.T) {
	s := newSimulator()
	defer s.stop()
	idle := idleCost(t, s)
	t.Logf("cost of an idle pod in %v: %v", idleTime, idle)
	// The periodic sync of any pod has a period of 60 to 90 seconds.
	if limit := int(idleTime / time.Minute); idle[syncs] == 0 || idle[syncs] > limit {
		t.Errorf("%s: got %d in %v without changes, want 1 to %d", syncs, idle[syncs], idleTime, limit)
	}
	for _, key := range []string{"GetPod", "PatchStatus"} {
		if idle[key] > 0 {
			t.Errorf("%s: got %d in %v without changes, want none", key, idle[key], idleTime)
		}
	}

	small, large := cycleCost(t, s, 1), cycleCost(t, s, 100)
	t.Logf("cost of a cycle: %v", small)
	for _, key := range slices.Sorted(maps.Keys(small)) {
		if small[key] > maxCycleCost[key] {
			t.Errorf("%s: got %d per cycle, want at most %d", key, small[key], maxCycleCost[key])
		}
	}
	for _, key := range slices.Sorted(maps.Keys(large)) {
		if large[key] > small[key] {
			t.Errorf("%s: got %d per cycle with 100 idle containers, but %d with one", key, large[key], small[key])
		}
	}
}

// TestSlowCycleCost checks that neither a slow start nor a discard adds a status update to a cycle,
// and that the status writers send all of them.
func TestSlowCycleCost(t *testing.T) {
	s := newSimulator()
	defer s.stop()
	// The steps avoid the periodic status sync, which sends a status that could have waited.
	r := s.run(trace{Seed: 2, Steps: []step{
		{Op: "create", Pod: "p", Containers: []containerSpec{{Name: "main"}}},
		{At: 63 * time.Second, Op: "add", Pod: "p", Containers: []containerSpec{{Name: "task", Image: "slow-500ms"}}},
		{At: 73 * time.Second, Op: "remove", Pod: "p", Names: []string{"task"}, Discard: []string{"task"}},
		{At: 2 * time.Minute, Op: "expect", Pod: "p", Status: "main=Ready"},
	}}, options{Costs: true})
	if len(r.Violations) > 0 {
		t.Fatalf("got the violations %v", r.Violations)
	}
	cycle := r.Costs[3].minus(r.Costs[1])
	if cycle["RemoveContainer"] != 1 || cycle["PatchStatus"] != 2 || cycle[writerRequests] != 4 {
		t.Errorf("got the cost %v, want one deletion, and two status updates by the writers", cycle)
	}
}

// TestFailingStartCost checks that the early retries of a first start end. With CRI-O, a missing
// command fails each creation, so no restart backoff applies.
func TestFailingStartCost(t *testing.T) {
	const (
		containers = 2
		minutes    = 10
		// retryPeriod is the kubelet's delay after any failed operation.
		retryPeriod = 10 * time.Second
	)
	s := newSimulator()
	defer s.stop()
	r := s.run(trace{Seed: 2, CRIO: true, Steps: []step{
		{Op: "create", Pod: "p", Containers: []containerSpec{{Name: "main"}}},
		{At: time.Minute, Op: "add", Pod: "p", Containers: []containerSpec{{Name: "a", ExitCode: exitCodeMissingCommand}, {Name: "b", ExitCode: exitCodeMissingCommand}}},
		{At: 2 * time.Minute, Op: "expect", Pod: "p", Status: "a=CreateContainerError b=CreateContainerError"},
		{At: (2 + minutes) * time.Minute, Op: "expect", Pod: "p", Status: "a=CreateContainerError b=CreateContainerError"},
	}}, options{Costs: true})
	if len(r.Violations) > 0 {
		t.Fatalf("got the violations %v", r.Violations)
	}
	later := r.Costs[3].minus(r.Costs[2])
	t.Logf("cost of %d minutes after the first: %v", minutes, later)
	if got, limit := later["CreateContainer"], containers*int(minutes*time.Minute/retryPeriod); got == 0 || got > limit {
		t.Errorf("got %d calls of CreateContainer, want 1 to %d", got, limit)
	}
}

// minus returns the cost since an earlier total.
func (c cost) minus(earlier cost) cost {
	difference := cost{}
	for key, total := range c {
		if total > earlier[key] {
			difference[key] = total - earlier[key]
		}
	}
	return difference
}

const idleTime = 10 * time.Minute

// idleCost returns the cost of idleTime in a pod with a running and a retained added container.
// Their names precede that of the original container, so the statuses are not sorted by name.
func idleCost(t *testing.T, s *simulator) cost {
	const wantStatus = "server=Ready added=Ready retained=Exited(0)"
	probes := []string{startup, liveness, readiness}
	r := s.run(trace{Seed: 2, Steps: []step{
		{Op: "create", Pod: "p", Containers: []containerSpec{{Name: "server", Probes: probes}}},
		{At: 20 * time.Second, Op: "add", Pod: "p", Containers: []containerSpec{{Name: "retained"}, {Name: "added", Probes: probes}}},
		{At: 30 * time.Second, Op: "remove", Pod: "p", Names: []string{"retained"}},
		{At: time.Minute, Op: "expect", Pod: "p", Status: wantStatus},
		{At: time.Minute + idleTime, Op: "expect", Pod: "p", Status: wantStatus},
	}}, options{Costs: true})
	if len(r.Violations) > 0 {
		t.Fatalf("got the violations %v", r.Violations)
	}
	return r.Costs[4].minus(r.Costs[3])
}

// cycleCost returns the median cost of a cycle in a pod with idle containers. Single cycles differ,
// because a periodic relist can coincide with them.
func cycleCost(t *testing.T, s *simulator, idle int) cost {
	const (
		// After these cycles, each removal also deletes the oldest retained container.
		warmupCycles   = 10
		measuredCycles = 9
		// The pause varies the phase of the periodic relist, and is shorter than the sync period.
		pause = 2070 * time.Millisecond
	)
	create := step{Op: "create", Pod: "p"}
	for i := range idle {
		create.Containers = append(create.Containers, containerSpec{Name: fmt.Sprint("idle", i), CPU: 10})
	}
	// With an even seed, the runtime has an event stream.
	cycles := trace{Seed: 2, Steps: []step{create}}
	at := time.Minute
	// One more cycle ends the last measured one.
	for i := range warmupCycles + measuredCycles + 1 {
		name := fmt.Sprint("task", i)
		cycles.Steps = append(cycles.Steps,
			step{At: at, Op: "add", Pod: "p", Containers: []containerSpec{{Name: name, CPU: 10}}},
			step{At: at + pause, Op: "remove", Pod: "p", Names: []string{name}})
		at += 2 * pause
	}
	r := s.run(cycles, options{Costs: true})
	if len(r.Violations) > 0 || r.Operations != len(cycles.Steps) {
		t.Fatalf("got %d of %d steps accepted, and the violations %v", r.Operations, len(cycles.Steps), r.Violations)
	}

	counts := map[string][]int{}
	for i := range measuredCycles {
		addition := 1 + 2*(warmupCycles+i)
		before, after := r.Costs[addition], r.Costs[addition+2]
		for key := range r.Costs[len(r.Costs)-1] {
			counts[key] = append(counts[key], after[key]-before[key])
		}
	}
	medians := cost{}
	for key, values := range counts {
		slices.Sort(values)
		if median := values[len(values)/2]; median > 0 {
			medians[key] = median
		}
	}
	for key := range maxCycleCost {
		if medians[key] == 0 {
			t.Fatalf("%s: nothing was counted; fix the simulator, or delete the entry in maxCycleCost", key)
		}
	}
	return medians
}

// costMeter counts the cost of a simulation in which the kubelet does not crash. Its methods do
// nothing if it is nil. w.mu guards it.
type costMeter struct {
	total cost
	// events receives the kubelet's events.
	events chan string
	// inotify is polled, because a goroutine that waits for a file would stop virtual time.
	inotify int
}

func newCostMeter() *costMeter {
	inotify, err := unix.InotifyInit1(unix.IN_NONBLOCK)
	must(err)
	return &costMeter{total: cost{}, events: make(chan string, 10000), inotify: inotify}
}

func (m *costMeter) count(key string) {
	if m != nil {
		m.total[key]++
	}
}

// countCall omits what does not depend on the pod's activity: the watch, and the lists of all pods.
func (m *costMeter) countCall(c *call) {
	isList := c.method == "ListPodSandbox" || c.method == "ListContainers"
	listsAllPods := isList && c.subject == ""
	if !listsAllPods && c.method != "WatchPods" {
		m.count(c.method)
	}
}

// read returns the cost so far. Checkpoint writes count in the directories that existed below
// rootDir at the previous call. The kubelet writes each checkpoint by renaming a temporary file.
func (m *costMeter) read(rootDir string) cost {
	m.total[emittedEvents] = len(m.events)
	buffer := make([]byte, 1<<20)
	n, err := unix.Read(m.inotify, buffer)
	if !errors.Is(err, unix.EAGAIN) {
		must(err)
	}
	for pending := bytes.NewBuffer(buffer[:max(n, 0)]); pending.Len() > 0; {
		var event unix.InotifyEvent
		must(binary.Read(pending, binary.NativeEndian, &event))
		pending.Next(int(event.Len))
		if event.Mask&unix.IN_MOVED_TO != 0 {
			m.count(checkpointWrites)
		}
	}
	must(filepath.WalkDir(rootDir, func(path string, entry fs.DirEntry, err error) error {
		if err == nil && entry.IsDir() {
			// Without the other half of each rename, the kernel would merge equal events.
			_, err = unix.InotifyAddWatch(m.inotify, path, unix.IN_MOVE)
		}
		return err
	}))
	return maps.Clone(m.total)
}

func (m *costMeter) close() {
	if m != nil {
		must(unix.Close(m.inotify))
	}
}
