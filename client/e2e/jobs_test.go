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
	"errors"
	"slices"
	"testing"

	batchv1 "k8s.io/api/batch/v1"
	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"dynamic-containers/client/dynamiccontainers"
	"dynamic-containers/client/e2e/framework"
	"dynamic-containers/client/internal/preflight"
)

// startJob starts the Job work, which counts container restarts, and returns its pod.
func (f *fixture) startJob(spec v1.PodSpec) (pod *v1.Pod) {
	f.T.Helper()
	job := &batchv1.Job{Name: "work", Spec: batchv1.JobSpec{BackoffLimit: new(int32(1))}}
	job.Spec.Template.Spec = spec
	job.Spec.Template.Spec.RestartPolicy = v1.RestartPolicyOnFailure
	_, err := f.Client.BatchV1().Jobs(f.Namespace).Create(f.T.Context(), job, metav1.CreateOptions{})
	f.Must(err)
	f.Eventually("the pod of the Job", func() bool {
		pods := f.List(batchv1.JobNameLabel + "=work")
		if len(pods) > 0 {
			pod = &pods[0]
		}
		return pod != nil && framework.IsReady(pod)
	})
	return pod
}

func TestAddToJob(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	pod := f.startJob(framework.NewPod("main").Spec)
	addCrashingHelper := func(flag string) []string {
		return []string{"add", pod.Name, "tool", imageFlag, flag, "--", "false"}
	}

	f.expectPlugin(1, `backoffLimit of Job work.*"kubectl dynamic run"`, addCrashingHelper("--readiness-exempt")...)
	f.expectContainers(pod, "main")
	f.expectPlugin(1, "", "run", pod.Name, imageFlag, "--", "false")
	f.expectPlugin(0, `^pod/\S+ container once added\nwarning: Job work waits for container once to exit, and a failure of that container fails the pod; .*\n$`,
		"add", pod.Name, "once", imageFlag, "--restart=Never", "--", "false")
	f.expectPlugin(0, "removed", "remove", pod.Name, "once", "--wait")
	f.ExpectUntouched(pod, "main")

	// The risk is real.
	f.expectPlugin(0, "added", addCrashingHelper("--allow-pod-deletion")...)
	f.Eventually("the failure of the Job", func() bool {
		job, err := f.Client.BatchV1().Jobs(f.Namespace).Get(t.Context(), "work", metav1.GetOptions{})
		f.Must(err)
		return len(job.Status.Conditions) > 0 && job.Status.Conditions[0].Reason == batchv1.JobReasonBackoffLimitExceeded
	})
}

func TestNoCommandRisksTheBackoffLimit(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	spec := framework.NewPod("main", "old").Spec
	spec.InitContainers = []v1.Container{framework.Sleeper("sidecar")}
	spec.InitContainers[0].RestartPolicy = new(v1.ContainerRestartPolicyAlways)
	pod := f.startJob(spec)
	const rejection = "backoffLimit of Job work.*--allow-pod-deletion"

	f.expectPlugin(1, rejection, "swap", pod.Name, "old", "new", "--in-place")
	f.expectPlugin(1, rejection, "swap", pod.Name, "old", "new")
	f.expectPlugin(1, rejection, "swap", pod.Name, "sidecar", "--image="+agnhost)
	restarting := v1.Container{Image: framework.Busybox, Command: []string{"false"}, RestartPolicy: new(v1.ContainerRestartPolicyOnFailure)}
	_, err := dynamiccontainers.NewForConfigOrDie(f.Config).Run(t.Context(), pod, dynamiccontainers.Command{Container: restarting})
	if _, ok := errors.AsType[*dynamiccontainers.DeletionRisk](err); !ok {
		t.Errorf("Run returns %v, want a DeletionRisk", err)
	}
	if got := f.Get(pod).Generation; got != pod.Generation {
		t.Errorf("the pod has the generation %d, want no change", got)
	}

	// A container that cannot restart is no risk.
	_, stderr, exitCode := f.plugin("restartPolicy: Never", "swap", pod.Name, "old", "new", "--in-place", "-f", "-", imageFlag, "--min-ready=1s", "--", "sleep", "3600")
	if exitCode != 0 {
		t.Errorf("got exit code %d, want 0:\n%s", exitCode, stderr)
	}
	results, _ := runCheck(f)
	if slices.ContainsFunc(results, func(r preflight.Result) bool {
		return r.Object == f.Namespace+"/"+pod.Name && r.Status == preflight.Warning
	}) {
		t.Errorf("check warns about the pod of an ordinary Job: %v", results)
	}
}
