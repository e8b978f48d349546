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
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"dynamic-containers/client/e2e/framework"
	"dynamic-containers/client/internal/preflight"
)

// These tests need the real controllers, which hack/testing/controllers.sh installs.

// sleepers is a pod spec in YAML, with the containers main and sidecar. Only main has a request.
const sleepers = `{terminationGracePeriodSeconds: 1, containers: [` +
	`{name: main, image: "` + framework.Busybox + `", command: [sleep, "3600"], resources: {requests: {cpu: 50m}}}, ` +
	`{name: sidecar, image: "` + framework.Busybox + `", command: [sleep, "3600"]}]}`

// reactionTime is much longer than a controller needs to delete a pod.
const reactionTime = 5 * time.Second

func newControllerFixture(t *testing.T) *fixture {
	if os.Getenv("CONTROLLERS") == "" {
		t.Skip("requires Kueue, LeaderWorkerSet and agent-sandbox; run make test-controllers")
	}
	return newFixture(t)
}

// readyPods waits until the namespace has that many Ready pods, and returns them by name.
func (f *fixture) readyPods(count int) (pods []v1.Pod) {
	f.T.Helper()
	f.Eventually(fmt.Sprint(count, " Ready pods"), func() bool {
		pods = slices.DeleteFunc(f.List(""), func(pod v1.Pod) bool { return !framework.IsReady(&pod) || pod.DeletionTimestamp != nil })
		return len(pods) == count
	})
	return pods
}

func (f *fixture) isDeleted(pod *v1.Pod) bool {
	f.T.Helper()
	current, err := f.Pods.Get(f.T.Context(), pod.Name, metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		return true
	}
	f.Must(err)
	return current.UID != pod.UID || current.DeletionTimestamp != nil
}

func (f *fixture) expectSurvives(pods ...v1.Pod) {
	f.T.Helper()
	time.Sleep(reactionTime)
	for _, pod := range pods {
		if f.isDeleted(&pod) {
			f.T.Fatalf("pod %s was deleted", pod.Name)
		}
	}
}

// expectReported checks that "kubectl dynamic check" warns about the pod's controller.
func (f *fixture) expectReported(pod *v1.Pod, controller string) {
	f.T.Helper()
	results, _ := runCheck(f)
	if !slices.ContainsFunc(results, func(r preflight.Result) bool {
		return r.Object == f.Namespace+"/"+pod.Name && r.Status == preflight.Warning && strings.HasPrefix(r.Message, controller)
	}) {
		f.T.Errorf("check has no warning about %s for pod %s: %v", controller, pod.Name, results)
	}
}

func TestControllerLeaderWorkerSet(t *testing.T) {
	const rejection = "LeaderWorkerSet recreates .*--allow-pod-deletion"
	for _, policy := range []string{"RecreateGroupOnPodRestart", "None"} {
		t.Run(policy, func(t *testing.T) {
			t.Parallel()
			f := newControllerFixture(t)
			f.apply(`{apiVersion: leaderworkerset.x-k8s.io/v1, kind: LeaderWorkerSet, metadata: {name: group},
  spec: {leaderWorkerTemplate: {size: 2, restartPolicy: ` + policy + `, workerTemplate: {spec: ` + sleepers + `}}}}`)
			pods := f.readyPods(2)
			leader, worker := &pods[0], pods[1].Name
			f.expectReported(leader, "LeaderWorkerSet")
			f.expectPlugin(1, rejection, "add", worker, "crash", imageFlag, "--", "false")
			f.expectPlugin(1, rejection, "swap", worker, "sidecar", "--image="+agnhost)
			f.expectPlugin(1, rejection, "swap", worker, "sidecar", "sidecar-v2")
			f.expectPlugin(3, "", "run", worker, imageFlag, "--", "sh", "-c", "exit 3")
			f.expectPlugin(0, "removed", "remove", worker, "sidecar")
			f.expectSurvives(pods...)

			f.expectPlugin(0, "added", "add", worker, "crash", imageFlag, "--allow-pod-deletion", "--", "false")
			if policy == "None" {
				f.waitFor(&pods[1], "crash", func(pod *v1.Pod, name string) (bool, error) {
					return slices.ContainsFunc(pod.Status.ContainerStatuses, func(s v1.ContainerStatus) bool { return s.RestartCount > 0 }), nil
				})
				f.expectSurvives(pods...)
			} else {
				f.Eventually("the deletion of the leader", func() bool { return f.isDeleted(leader) })
			}
		})
	}
}

func TestControllerAgentSandbox(t *testing.T) {
	const rejection = "agent-sandbox deletes .*--allow-pod-deletion"
	const gracePeriod = 30 * time.Second
	const extensions = "{apiVersion: extensions.agents.x-k8s.io/v1beta1, "
	start := func(t *testing.T) (*fixture, *v1.Pod) {
		t.Parallel()
		f := newControllerFixture(t)
		f.apply(extensions + `kind: SandboxTemplate, metadata: {name: template}, spec: {podTemplate: {spec: ` + sleepers + `}}}`)
		f.apply(fmt.Sprint(extensions, `kind: SandboxWarmPool, metadata: {name: pool},
  spec: {replicas: 1, sandboxTemplateRef: {name: template}, readinessGracePeriodSeconds: `, gracePeriod.Seconds(), `}}`))
		pod := &f.readyPods(1)[0]
		time.Sleep(gracePeriod)
		return f, pod
	}
	t.Run("unclaimed", func(t *testing.T) {
		f, pod := start(t)
		f.expectReported(pod, "agent-sandbox")
		f.expectPlugin(1, rejection, "add", pod.Name, "unready", "--image="+framework.MissingImage, "--readiness-exempt=false")
		f.expectPlugin(1, rejection, "swap", pod.Name, "sidecar", "--image="+agnhost)
		f.expectPlugin(3, "", "run", pod.Name, imageFlag, "--", "sh", "-c", "exit 3")
		f.expectPlugin(0, "added", "add", pod.Name, "exempt", "--image="+framework.MissingImage)
		f.expectPlugin(0, "removed", "remove", pod.Name, "sidecar")
		f.expectSurvives(*pod)
		f.expectPlugin(0, "added", "add", pod.Name, "unready", "--image="+framework.MissingImage, "--readiness-exempt=false", "--allow-pod-deletion")
		f.Eventually("the deletion of the pod", func() bool { return f.isDeleted(pod) })
	})
	t.Run("claimed", func(t *testing.T) {
		f, pod := start(t)
		f.apply(extensions + `kind: SandboxClaim, metadata: {name: claim}, spec: {warmPoolRef: {name: pool}}}`)
		f.readyPods(2)
		f.expectPlugin(0, "replaced by", "swap", pod.Name, "sidecar", "sidecar-v2")
		f.expectPlugin(0, "added", "add", pod.Name, "unready", "--image="+framework.MissingImage, "--readiness-exempt=false")
		f.expectSurvives(*pod)
	})
}
