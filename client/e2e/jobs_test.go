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

	batchv1 "k8s.io/api/batch/v1"
	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"dynamic-containers/client/e2e/framework"
)

func TestAddToJob(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	job := &batchv1.Job{ObjectMeta: metav1.ObjectMeta{Name: "work"}, Spec: batchv1.JobSpec{BackoffLimit: new(int32(1))}}
	job.Spec.Template.Spec = framework.NewPod("main").Spec
	job.Spec.Template.Spec.RestartPolicy = v1.RestartPolicyOnFailure
	jobs := f.Client.BatchV1().Jobs(f.Namespace)
	_, err := jobs.Create(t.Context(), job, metav1.CreateOptions{})
	f.Must(err)
	var pod *v1.Pod
	f.Eventually("the pod of the Job", func() bool {
		pods := f.List(batchv1.JobNameLabel + "=work")
		if len(pods) > 0 {
			pod = &pods[0]
		}
		return pod != nil && framework.IsReady(pod)
	})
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
		job, err = jobs.Get(t.Context(), job.Name, metav1.GetOptions{})
		f.Must(err)
		return len(job.Status.Conditions) > 0 && job.Status.Conditions[0].Reason == batchv1.JobReasonBackoffLimitExceeded
	})
}
