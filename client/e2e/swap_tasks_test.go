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

package e2e

import (
	"testing"

	v1 "k8s.io/api/core/v1"

	"dynamic-containers/client/dynamiccontainers"
	"dynamic-containers/client/e2e/framework"
)

func TestSwapRunsNoTaskTwice(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	pod := framework.NewPod("main", "old")
	pod.Spec.RestartPolicy = v1.RestartPolicyNever
	pod.Spec.Containers[1].Command = script("trap 'exit 1' TERM; echo old >>/dev/shm/runs; sleep 3600 & wait")
	pod = f.Start(pod)
	runs := func() string {
		return f.kubectl("exec", pod.Name, "--container=main", "--", "sh", "-c", "cat /dev/shm/runs 2>/dev/null || true")
	}
	f.Eventually("the old task to begin", func() bool { return runs() == "old\n" })
	// The task completes before the verification can end.
	swap := func(from, to string) []string {
		return []string{"swap", pod.Name, from, to, "--in-place", "--min-ready=1h", "--", "sh", "-c", "echo " + to + " >>/dev/shm/runs"}
	}

	f.expectPlugin(0, "old replaced by new(?s:.*)warning: .*a rollback runs container old again", swap("old", "new")...)
	generation := f.Get(pod).Generation
	f.expectPlugin(0, "new unchanged", swap("old", "new")...)
	f.expectPlugin(1, "container new has completed", swap("new", "newer")...)

	f.expectContainers(pod, "main", "new")
	pod = f.Get(pod)
	if got := runs(); got != "old\nnew\n" || pod.Generation != generation || dynamiccontainers.FindStatus(pod, "new").State.Terminated == nil {
		t.Errorf("got the runs %q and %d further updates, want each task once and no update", got, pod.Generation-generation)
	}
}
