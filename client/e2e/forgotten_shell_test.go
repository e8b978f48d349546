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
	"io"
	"testing"

	batchv1 "k8s.io/api/batch/v1"
	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"dynamic-containers/client/e2e/framework"
)

func TestForgottenShellDoesNotDelayAJob(t *testing.T) {
	t.Parallel()
	sidecar := framework.Sleeper("sidecar")
	sidecar.RestartPolicy = new(v1.ContainerRestartPolicyAlways)
	// With a sidecar, the kubelet stops the shell before it terminates the pod.
	for name, sidecars := range map[string][]v1.Container{"no sidecar": nil, "sidecar": {sidecar}} {
		t.Run(name, func(t *testing.T) {
			f := newTemporaryFixture(t)
			job := &batchv1.Job{Name: "work"}
			job.Spec.Template.Spec = v1.PodSpec{
				RestartPolicy: v1.RestartPolicyNever,
				// The test times out long before the end of this period.
				TerminationGracePeriodSeconds: new(int64(3600)),
				InitContainers:                sidecars,
				Containers: []v1.Container{{
					Name: "main", Image: framework.Busybox, Command: script("trap exit TERM; until [ -e /dev/shm/done ]; do sleep 0.1; done"),
				}},
			}
			jobs := f.Client.BatchV1().Jobs(f.Namespace)
			_, err := jobs.Create(t.Context(), job, metav1.CreateOptions{})
			f.Must(err)
			shell := f.startTerminal(&f.readyPods(1)[0], imageFlag, "--", "sh")
			shell.send("echo $((6 * 7))-ready\r", "42-ready")
			shell.send("touch /dev/shm/done\r", "")

			f.Eventually("the success of the Job", func() bool {
				job, err = jobs.Get(t.Context(), job.Name, metav1.GetOptions{})
				f.Must(err)
				return job.Status.Succeeded == 1
			})
			output, _ := io.ReadAll(shell.output)
			f.expectExit(shell.command, bytes.NewBuffer(output), 125)
		})
	}
}
