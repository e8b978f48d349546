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

package job

import (
	"testing"

	batchv1 "k8s.io/api/batch/v1"
	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/component-helpers/podcontainers"
	jobcontroller "k8s.io/kubernetes/pkg/controller/job"
	featurestesting "k8s.io/kubernetes/pkg/features/testing"
	"k8s.io/kubernetes/test/integration/dynamicnode"
	"k8s.io/utils/ptr"
)

// A removed container is killed and may have a high restart count. Its retained status must not
// affect the Job, although the same status does affect the Job for a container in the spec. The
// status of a temporary container must not affect the Job either.
func TestRemovedContainersDoNotAffectJob(t *testing.T) {
	featurestesting.SetDynamicContainersDuringTest(t, true)
	t.Cleanup(setDurationDuringTest(&jobcontroller.DefaultJobPodFailureBackOff, fastPodFailureBackoff))
	closeFn, restConfig, clientSet, ns := setup(t, "dynamic-containers")
	t.Cleanup(closeFn)
	dynamicnode.Create(t, clientSet)

	conditions := func(reason string, types ...batchv1.JobConditionType) []batchv1.JobCondition {
		var conditions []batchv1.JobCondition
		for _, conditionType := range types {
			conditions = append(conditions, batchv1.JobCondition{Type: conditionType, Status: v1.ConditionTrue, Reason: reason})
		}
		return conditions
	}
	for name, tc := range map[string]struct {
		spec          batchv1.JobSpec
		restartPolicy v1.RestartPolicy
		phase         v1.PodPhase
		statuses      []v1.ContainerStatus
		// The expected Job status if the container "extra" is ignored, and if it is not.
		wantIfIgnored, wantIfCounted batchv1.JobStatus
	}{
		"exit code that fails the job": {
			spec: batchv1.JobSpec{PodFailurePolicy: &batchv1.PodFailurePolicy{Rules: []batchv1.PodFailurePolicyRule{{
				Action:      batchv1.PodFailurePolicyActionFailJob,
				OnExitCodes: &batchv1.PodFailurePolicyOnExitCodesRequirement{Operator: batchv1.PodFailurePolicyOnExitCodesOpIn, Values: []int32{137}},
			}}}},
			restartPolicy: v1.RestartPolicyNever,
			phase:         v1.PodFailed,
			statuses:      []v1.ContainerStatus{dynamicnode.Terminated("main", 1, 0), dynamicnode.Terminated("extra", 137, 0)},
			wantIfIgnored: batchv1.JobStatus{Active: 1, Failed: 1},
			wantIfCounted: batchv1.JobStatus{Failed: 1, Conditions: conditions(batchv1.JobReasonPodFailurePolicy, batchv1.JobFailureTarget, batchv1.JobFailed)},
		},
		"restarts beyond the backoff limit": {
			spec:          batchv1.JobSpec{BackoffLimit: ptr.To[int32](3)},
			restartPolicy: v1.RestartPolicyOnFailure,
			phase:         v1.PodRunning,
			statuses:      []v1.ContainerStatus{dynamicnode.Terminated("extra", 137, 5)},
			wantIfIgnored: batchv1.JobStatus{Active: 1, Ready: ptr.To[int32](1)},
			// The pod is deleted but stays terminating, because no kubelet is running.
			wantIfCounted: batchv1.JobStatus{Failed: 1, Terminating: ptr.To[int32](1), Conditions: conditions(batchv1.JobReasonBackoffLimitExceeded, batchv1.JobFailureTarget)},
		},
	} {
		for kind, want := range map[string]batchv1.JobStatus{"original": tc.wantIfCounted, "removed": tc.wantIfIgnored, "temporary": tc.wantIfIgnored} {
			t.Run(name+" in the "+kind+" container", func(t *testing.T) {
				ctx, cancel := startJobControllerAndWaitForCaches(t, restConfig)
				t.Cleanup(cancel)
				job := &batchv1.Job{Spec: *tc.spec.DeepCopy()}
				job.Spec.Template.Spec = v1.PodSpec{
					NodeName:      dynamicnode.Name,
					RestartPolicy: tc.restartPolicy,
					Containers:    []v1.Container{{Name: "main", Image: "image"}},
				}
				extra := v1.Container{Name: "extra", Image: "image"}
				if kind != "temporary" {
					job.Spec.Template.Spec.Containers = append(job.Spec.Template.Spec.Containers, extra)
				}
				job, err := createJobWithDefaults(ctx, clientSet, ns.Name, job)
				if err != nil {
					t.Fatal(err)
				}
				validateJobPodsStatus(ctx, t, clientSet, job, "", podsByStatus{Active: 1, Ready: ptr.To[int32](0), Terminating: ptr.To[int32](0)})
				pods, err := getJobPods(ctx, t, clientSet, job, func(v1.PodStatus) bool { return true })
				if err != nil {
					t.Fatal(err)
				}
				pod := dynamicnode.Report(t, clientSet, pods[0], v1.PodRunning)
				switch kind {
				case "removed":
					pod = dynamicnode.SetContainers(t, clientSet, pod, pod.Spec.Containers[0])
				case "temporary":
					extra.Env = []v1.EnvVar{{Name: podcontainers.TemporaryEnvName, Value: podcontainers.TemporaryLogged}}
					metav1.SetMetaDataAnnotation(&pod.ObjectMeta, podcontainers.ReadinessExemptAnnotationPrefix+extra.Name, "true")
					pod = dynamicnode.SetContainers(t, clientSet, pod, pod.Spec.Containers[0], extra)
				}
				dynamicnode.Report(t, clientSet, pod, tc.phase, tc.statuses...)

				want.Ready = ptr.To(ptr.Deref(want.Ready, 0))
				want.Terminating = ptr.To(ptr.Deref(want.Terminating, 0))
				validateJobStatus(ctx, t, clientSet, job, "after the container exited", want)
			})
		}
	}
}
