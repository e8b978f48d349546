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
	"bytes"
	"errors"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"

	"dynamic-containers/client/dynamiccontainers"
	"dynamic-containers/client/e2e/framework"
)

func TestTimeLimit(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	pod := f.startPodWithLongGracePeriod()
	const cleansUp = "trap 'echo cleanup; exit 0' TERM; sleep 3600 & wait"
	for _, streams := range []string{"--streams=exact", "--streams=logs"} {
		f.expectPlugin(124, "^cleanup\n(?s:.*)exceeded its time limit of 3s", "run", pod.Name, imageFlag, streams, "--time-limit=3s", "--", "sh", "-c", cleansUp)
		f.expectContainers(pod, "main")
	}
	f.expectPlugin(7, "exit code 7", "run", pod.Name, imageFlag, "--time-limit=1h", "--", "sh", "-c", "exit 7")
	f.expectPlugin(125, "cannot be used with --rm=false", "run", pod.Name, imageFlag, "--time-limit=1h", "--rm=false", "--", "true")
	f.expectContainers(pod, "main")
}

// The pod's grace period outlasts the test, so only kubelet-hold can end these commands.
func TestGracePeriodOfACommand(t *testing.T) {
	f, pod := startHeldPod(t, withLongGracePeriod)
	var stdout bytes.Buffer
	exit, err := dynamiccontainers.NewForConfigOrDie(f.Config).Run(t.Context(), pod, dynamiccontainers.Command{
		Container: v1.Container{Image: framework.Busybox, Command: []string{"sh", "-c", "trap 'echo ignored' TERM; while :; do sleep 3600 & wait; done"}},
		Stdout:    &stdout, TimeLimit: 3 * time.Second, GracePeriod: 3 * time.Second,
		Trace: dynamiccontainers.Trace{Warning: func(err error) { t.Errorf("got the warning %v", err) }},
	})
	if !errors.Is(err, dynamiccontainers.ErrTimeLimit) || exit == nil || exit.Code != 137 || stdout.String() != "ignored\n" {
		t.Errorf("got the exit %+v, the error %v and the output %q", exit, err, &stdout)
	}
	f.expectPlugin(124, "time limit", "run", pod.Name, imageFlag, "--time-limit=1s", "--grace-period=0", "--", "sh", "-c", "trap '' TERM; sleep 3600")
	f.expectContainers(pod, "main")
}

func TestRunWarnsIfTheGracePeriodOfThePodApplies(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	pod := f.Start(framework.NewPod("main"))
	f.expectPlugin(0, "of 1s applies, because a command can only shorten it", "run", pod.Name, imageFlag, "--grace-period=5", "--", "true")
	const lacksProgram = "of 1s applies, because kubelet-hold does not run the command"
	f.expectPlugin(0, lacksProgram, "run", pod.Name, imageFlag, "--grace-period=100ms", "--streams=logs", "--", "true")
	f.expectPlugin(0, "^out\n(?s:.*)"+lacksProgram, "run", pod.Name, imageFlag, "--grace-period=100ms", "--server="+f.startGateway(rejectHoldWord), "--", "echo", "out")
}
