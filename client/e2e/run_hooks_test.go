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
	"strings"
	"testing"

	v1 "k8s.io/api/core/v1"

	"dynamic-containers/client/dynamiccontainers"
	"dynamic-containers/client/e2e/framework"
)

func TestRunDropsOnlyACopiedHook(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	// The containers of a pod share /dev/shm.
	pod := framework.NewPod("main")
	pod.Spec.TerminationGracePeriodSeconds = new(int64(60))
	pod.Spec.Containers[0].Lifecycle = &v1.Lifecycle{PreStop: &v1.LifecycleHandler{Exec: &v1.ExecAction{Command: []string{"touch", "/dev/shm/drained"}}}}
	pod = f.Start(pod)
	for file, wantWarning := range map[string]bool{"drained": true, "own": false} {
		definition := fmt.Sprintf("lifecycle: {preStop: {exec: {command: [touch, /dev/shm/%s]}}}", file)
		// Without a holder, the limit removes the container, which runs its hook.
		_, stderr, exitCode := f.plugin(definition, "run", pod.Name, "-f", "-", imageFlag, "--streams=logs", "--time-limit=1s", "--", "sh", "-c", succeedsOnSIGTERM)
		if exitCode != 124 || strings.Contains(stderr, "container main has the same hook") != wantWarning {
			t.Errorf("%s: got exit code %d:\n%s", file, exitCode, stderr)
		}
	}
	const copied = "lifecycle: {preStop: {exec: {command: [touch, /dev/shm/drained]}}}"
	_, stderr, _ := f.plugin(copied, "add", pod.Name, "task", "-f", "-", imageFlag, "--wait=exit", "--", "true")
	if task := dynamiccontainers.FindContainer(f.Get(pod).Spec.Containers, "task"); task == nil || task.Lifecycle != nil {
		t.Errorf("got the task %v:\n%s", task, stderr)
	}
	if _, stderr, _ := f.plugin(copied, "add", pod.Name, "w", "-f", "-", imageFlag, "--dry-run=server"); !strings.Contains(stderr, "same preStop hook as container main") {
		t.Errorf("add has not warned about the hook:\n%s", stderr)
	}
	if got := f.kubectl("exec", pod.Name, "-c", "main", "--", "ls", "/dev/shm"); strings.Contains(got, "drained") || !strings.Contains(got, "own") {
		t.Errorf("the hooks have created %q, want only own", got)
	}
}
