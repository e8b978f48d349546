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

package node

import (
	"context"
	"os/exec"
	"path/filepath"

	"github.com/onsi/ginkgo/v2"
	"github.com/onsi/gomega"
	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	podutil "k8s.io/kubernetes/pkg/api/v1/pod"
	"k8s.io/kubernetes/pkg/features"
	"k8s.io/kubernetes/test/e2e/framework"
	e2epod "k8s.io/kubernetes/test/e2e/framework/pod"
	e2eskipper "k8s.io/kubernetes/test/e2e/framework/skipper"
	admissionapi "k8s.io/pod-security-admission/api"
)

var _ = SIGDescribe("Dynamic Containers when the node reboots", framework.WithFeatureGate(features.DynamicContainers), framework.WithDisruptive(), framework.WithSerial(), func() {
	f := framework.NewDefaultFramework("dynamic-containers-reboot")
	f.NamespacePodSecurityLevel = admissionapi.LevelBaseline

	ginkgo.It("should restart only the allocated containers that have not completed", func(ctx context.Context) {
		script := newLocalDaemon("kubelet").script
		if filepath.Base(script) != "kind.sh" {
			e2eskipper.Skipf("requires a kind cluster; see hack/kind.sh")
		}
		waitForTerminatingNamespaces(ctx, f)
		podClient := e2epod.NewPodClient(f)
		request := resource.MustParse("10m")
		pod := dynamicPod("main")
		pod.Spec.Containers[0].Resources.Requests = v1.ResourceList{v1.ResourceCPU: request}
		pod.Spec.TerminationGracePeriodSeconds = new(int64(600))
		// The second pod's request defers an update that needs the whole node.
		pod = podClient.CreateBatch(ctx, []*v1.Pod{pod, pod.DeepCopy()})[0]

		ginkgo.By("adding a running container and a completed task, and removing a container that ignores SIGTERM")
		task, stubborn := sleepingContainer("task"), sleepingContainer("stubborn")
		task.Command = []string{"echo", "done"}
		task.RestartPolicy = new(v1.ContainerRestartPolicyNever)
		stubborn.Command = []string{"sh", "-c", "trap 'echo signaled' TERM; echo started; while :; do sleep 3600 & wait; done"}
		patchDynamic(ctx, f, pod.Name, patchToAdd(sleepingContainer("added"), task, stubborn))
		waitForContainer(ctx, f, pod.Name, "added", isRunning)
		waitForContainer(ctx, f, pod.Name, "task", isTerminated)
		waitForLog(ctx, f, pod.Name, "stubborn", "started")
		patchDynamic(ctx, f, pod.Name, patchToRemove("stubborn"))
		waitForLog(ctx, f, pod.Name, "stubborn", "signaled")

		ginkgo.By("adding a container that exceeds the available capacity")
		node, err := f.ClientSet.CoreV1().Nodes().Get(ctx, pod.Spec.NodeName, metav1.GetOptions{})
		framework.ExpectNoError(err)
		remaining := node.Status.Allocatable.Cpu().DeepCopy()
		remaining.Sub(request)
		deferred := sleepingContainer("deferred")
		deferred.Resources.Requests = v1.ResourceList{v1.ResourceCPU: remaining}
		patchDynamic(ctx, f, pod.Name, patchToAdd(deferred))
		before := waitForContainer(ctx, f, pod.Name, "deferred", isWaitingFor(v1.ContainerReasonUnallocated))

		ginkgo.By("killing the node, and starting it again")
		// Each kind node is a Docker container with the node's name.
		for _, command := range [][]string{{"docker", "kill", node.Name}, {script, "up"}} {
			output, err := exec.CommandContext(ctx, command[0], command[1:]...).CombinedOutput()
			framework.ExpectNoError(err, "%v: %s", command, output)
		}

		hasRestarted := func(s *v1.ContainerStatus) bool { return isRunning(s) && s.RestartCount == 1 }
		waitForContainer(ctx, f, pod.Name, "main", hasRestarted)
		after := waitForContainer(ctx, f, pod.Name, "added", hasRestarted)
		statusOf := func(pod *v1.Pod, name string) v1.ContainerStatus {
			return podutil.GetExistingContainerStatus(pod.Status.ContainerStatuses, name)
		}
		gomega.Expect(statusOf(after, "task").State).To(gomega.Equal(statusOf(before, "task").State), "a completed task must not run again")
		waitForLog(ctx, f, pod.Name, "task", "done")
		gomega.Expect(statusOf(after, "stubborn").ContainerID).To(gomega.Equal(statusOf(before, "stubborn").ContainerID), "a removed container must not run again")
		gomega.Expect(statusOf(after, "stubborn").State.Terminated).To(gomega.HaveValue(gomega.HaveField("ExitCode", int32(255))))
		gomega.Expect(statusOf(after, "deferred").State.Waiting).To(gomega.HaveValue(gomega.HaveField("Reason", v1.ContainerReasonUnallocated)))
		_, pending := podutil.GetPodCondition(&after.Status, v1.PodResizePending)
		gomega.Expect(pending).To(gomega.HaveField("Reason", v1.PodReasonDeferred), "condition PodResizePending")
	})
})
