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
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/util/sets"
	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"
)

// runtimeName returns the name that the trace's runtime reports, which prefixes container IDs.
func (t trace) runtimeName() string {
	if t.CRIO {
		return "cri-o"
	}
	return "containerd"
}

// hasOldContainerd returns true if the runtime implements neither GetContainerEvents nor
// UpdatePodSandboxResources.
func (t trace) hasOldContainerd() bool {
	return !t.CRIO && t.Seed%2 == 1
}

// waitForStatsMutex blocks while a request for statistics waits for a stopping container. CRI-O
// holds a node-wide mutex in the meantime, which statistics and deletions need.
func (r *fakeRuntime) waitForStatsMutex(call *call) error {
	for {
		blocker := find(r.containers, func(c *container) bool { return c.blocksStats && c.isRunning() })
		if blocker == nil {
			return nil
		}
		if err := call.sleep(forever, blocker.exited); err != nil {
			return err
		}
	}
}

// containersWithProcesses returns the sorted names of the pod's containers that have a process.
// Every container has children, which normally exit with it. In a shared process namespace, CRI-O
// kills them only when it deletes the container, unless the sandbox stops first.
func (w *world) containersWithProcesses(pod string) []string {
	names := sets.New[string]()
	for _, c := range w.runtime.containers {
		isShared := c.config.GetLinux().GetSecurityContext().GetNamespaceOptions().GetPid() == runtimeapi.NamespaceMode_POD
		childrenSurvive := w.trace.CRIO && isShared && c.sandbox.isReady()
		hasChildren := childrenSurvive && !c.startedAt.IsZero()
		if c.pod() == pod && (c.isRunning() || hasChildren) {
			names.Insert(c.name())
		}
	}
	return sets.List(names)
}

// TestChildrenOfRemovedContainers checks that with CRI-O and a shared process namespace, children
// keep running while their container is retained, and exit promptly once it is discarded.
func TestChildrenOfRemovedContainers(t *testing.T) {
	s := newSimulator()
	defer s.stop()
	for name, test := range map[string]struct {
		crio, shared bool
		afterRemoval []string
	}{
		"CRI-O, shared":      {crio: true, shared: true, afterRemoval: []string{"main", "retained"}},
		"CRI-O, not shared":  {crio: true, afterRemoval: []string{"main"}},
		"containerd, shared": {shared: true, afterRemoval: []string{"main"}},
	} {
		t.Run(name, func(t *testing.T) {
			// The second discard follows several runs of the garbage collector, and is not close to one.
			const removal, discard = 10 * time.Second, 200 * time.Second
			r := s.run(trace{Seed: 2, CRIO: test.crio, Steps: []step{
				{Op: "create", Pod: "p", ShareProcessNamespace: test.shared, Containers: []containerSpec{{Name: "main"}}},
				{At: 5 * time.Second, Op: "add", Pod: "p", Containers: []containerSpec{{Name: "discarded"}, {Name: "retained"}}},
				{At: removal, Op: "expectProcesses", Pod: "p", Names: []string{"discarded", "main", "retained"}},
				{At: removal, Op: "remove", Pod: "p", Names: []string{"discarded", "retained"}, Discard: []string{"discarded"}},
				{At: removal + promptBound, Op: "expectProcesses", Pod: "p", Names: test.afterRemoval},
				{At: discard, Op: "expectProcesses", Pod: "p", Names: test.afterRemoval},
				{At: discard, Op: "discard", Pod: "p", Discard: []string{"retained"}},
				{At: discard + promptBound, Op: "expectProcesses", Pod: "p", Names: []string{"main"}},
			}}, options{})
			if len(r.Violations) > 0 {
				t.Errorf("got the violations %v", r.Violations)
			}
		})
	}
}

// TestOldContainerd checks that the kubelet does not repeat a call that the runtime lacks. Each
// such call logs an error.
func TestOldContainerd(t *testing.T) {
	s := newSimulator()
	defer s.stop()
	r := s.run(trace{Seed: 1, Steps: []step{
		{Op: "create", Pod: "p", Containers: []containerSpec{{Name: "main", CPU: 10}}},
		{At: 10 * time.Second, Op: "add", Pod: "p", Containers: []containerSpec{{Name: "a", CPU: 10}}},
		{At: 20 * time.Second, Op: "remove", Pod: "p", Names: []string{"a"}},
		{At: 30 * time.Second, Op: "add", Pod: "p", Containers: []containerSpec{{Name: "b", CPU: 10}}},
		{At: 40 * time.Second, Op: "expect", Pod: "p", Status: "b=Ready"},
	}}, options{Costs: true})
	if len(r.Violations) > 0 {
		t.Fatalf("got the violations %v", r.Violations)
	}
	if got := r.Costs[4]["UpdatePodSandboxResources"]; got != 1 {
		t.Errorf("got %d calls of UpdatePodSandboxResources, want 1", got)
	}
}
