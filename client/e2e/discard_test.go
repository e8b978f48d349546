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
	"fmt"
	"slices"
	"strings"
	"testing"

	v1 "k8s.io/api/core/v1"

	"dynamic-containers/client/dynamiccontainers"
	"dynamic-containers/client/e2e/framework"
)

// canDiscard returns false unless both the API server and the kubelet are those of this project.
func (f *fixture) canDiscard() bool {
	return f.exemptionWarning() == "" && f.hasPatchedKubelet()
}

// expectAllReady waits until every container status is in the spec and ready. Software such as the
// router of vLLM requires that.
func (f *fixture) expectAllReady(pod *v1.Pod) {
	f.T.Helper()
	if !f.canDiscard() {
		return
	}
	f.Eventually("every container status to be ready", func() bool {
		pod = f.Get(pod)
		statuses := pod.Status.ContainerStatuses
		return len(statuses) == len(pod.Spec.Containers) && !slices.ContainsFunc(statuses, func(s v1.ContainerStatus) bool { return !s.Ready })
	})
}

func TestDiscard(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	if !f.canDiscard() {
		t.Skip("Kubernetes 1.38 cannot discard a status")
	}
	pod := f.Start(framework.NewPod("main", "a", "b"))
	expectLogs := func(name string, want bool) {
		t.Helper()
		if err := f.Command("kubectl", "logs", pod.Name, "--container="+name).Run(); (err == nil) != want {
			t.Errorf("container %s: got the error %v, want logs: %t", name, err, want)
		}
	}

	f.expectPlugin(0, "^hello\n", "run", pod.Name, "task", imageFlag, "--", "echo", "hello")
	f.expectPlugin(0, "removed", "remove", pod.Name, "a", "--discard")
	f.expectAllReady(pod)
	expectLogs("task", false)
	expectLogs("a", false)

	// The name is free again, and the new container does not inherit the annotation.
	f.expectPlugin(0, "^hello\n", "run", pod.Name, "task", "--retain", imageFlag, "--", "echo", "hello")
	f.expectPlugin(0, "removed", "remove", pod.Name, "b")
	f.waitFor(pod, "task", dynamiccontainers.Removed)
	f.expectPlugin(0, "No expired containers found", "prune", pod.Name)
	output, _ := f.Command("kubectl", "annotate", "pod/"+pod.Name, dynamiccontainers.DiscardAnnotationPrefix+"b=true").CombinedOutput()
	if !strings.Contains(string(output), "may only be set through the pods/dynamic subresource") {
		t.Errorf("kubectl annotate: got %s", output)
	}
	expectLogs("task", true)
	expectLogs("b", true)

	f.expectPlugin(0, "removed", "remove", pod.Name, "b", "--discard")
	// The retention would delete the older status first.
	f.Eventually("the discard of b", func() bool { return dynamiccontainers.FindStatus(f.Get(pod), "b") == nil })
	expectLogs("task", true)
	f.expectPlugin(0, "statuses marked for deletion: task", "prune", pod.Name, "--discard")
	f.expectAllReady(pod)
}

func TestNameIsReusedAtOnce(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	if !f.canDiscard() {
		t.Skip("Kubernetes 1.38 cannot discard a status")
	}
	pod := f.startPodWithLongGracePeriod()
	for i := range repetitions(50) {
		f.expectPlugin(0, fmt.Sprint("^step ", i, "\n"), "run", pod.Name, "step", imageFlag, "--", "echo", "step", fmt.Sprint(i))
	}

	// This container keeps its name until the test lets it exit.
	f.expectPlugin(0, "added", "add", pod.Name, "step", imageFlag, "--wait", "--", "sh", "-c", "trap '' TERM; until [ -e /dev/shm/exit ]; do sleep 0.1; done")
	f.expectPlugin(0, "requested", "remove", pod.Name, "step", "--discard", "--wait=false")
	f.expectPlugin(1, "in use until its removed container is discarded: timed out after 1s", "add", pod.Name, "step", imageFlag, "--timeout=1s")
	f.expectPlugin(125, "timed out after 1s.*is being discarded", "run", pod.Name, "step", imageFlag, "--timeout=1s", "--", "true")
	f.kubectl("exec", pod.Name, "--container=main", "--", "sh", "-c", "(sleep 2; touch /dev/shm/exit) >/dev/null 2>&1 &")
	f.expectPlugin(0, "added", "add", pod.Name, "step", imageFlag, "--", "sleep", "1")
}

// On Kubernetes 1.38, the pod grows until it has ten retained statuses.
func TestRunsDoNotGrowThePod(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	pod := f.Start(framework.NewPod("main"))
	first, total := 10, 1000
	if testing.Short() {
		first, total = 2, 5
	}
	if !f.canDiscard() {
		first, total = 13, 20
	}
	sizeAfter := func(runs int) int {
		for range runs {
			f.expectPlugin(0, "", "run", pod.Name, imageFlag, "--", "true")
		}
		// The last run begins after the others are gone, so that only its own annotation remains.
		for range 2 {
			f.expectAllReady(pod)
			f.expectPlugin(0, "", "run", pod.Name, imageFlag, "--", "true")
		}
		f.expectAllReady(pod)
		current := f.Get(pod)
		if !f.canDiscard() {
			current.Status = v1.PodStatus{}
		}
		return current.Size()
	}
	early, late := sizeAfter(first), sizeAfter(total-first)
	t.Logf("the pod has %d bytes after %d runs, and %d after %d", early, first, late, total)
	// The generations and the resource version get longer. On 1.38, one annotation can be in flight.
	slack := 16
	if !f.canDiscard() {
		slack = 250
	}
	if late > early+slack {
		t.Error("the pod has grown")
	}
}
