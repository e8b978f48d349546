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
	"encoding/json"
	"time"

	"github.com/onsi/ginkgo/v2"
	"github.com/onsi/gomega"
	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/component-helpers/podcontainers"
	podutil "k8s.io/kubernetes/pkg/api/v1/pod"
	"k8s.io/kubernetes/pkg/features"
	"k8s.io/kubernetes/test/e2e/framework"
	e2epod "k8s.io/kubernetes/test/e2e/framework/pod"
	admissionapi "k8s.io/pod-security-admission/api"
	"k8s.io/utils/ptr"
)

var _ = SIGDescribe("Dynamic Containers replacement", framework.WithFeatureGate(features.DynamicContainers), func() {
	f := framework.NewDefaultFramework("dynamic-containers-replacement")
	f.NamespacePodSecurityLevel = admissionapi.LevelBaseline

	containerWithCPU := func(name string, milliCPU int64) v1.Container {
		c := sleepingContainer(name)
		c.Resources.Requests = v1.ResourceList{v1.ResourceCPU: *resource.NewMilliQuantity(milliCPU, resource.DecimalSI)}
		return c
	}

	// createPod creates a pod with the containers "main" and "old", which request 10m and 20m. The
	// container "old" ignores SIGTERM and exits when /tmp/end exists.
	createPod := func(ctx context.Context, podLevel *v1.ResourceRequirements) *v1.Pod {
		old := containerWithCPU("old", 20)
		old.Command = []string{"sh", "-c", "trap '' TERM; until [ -e /tmp/end ]; do sleep 0.5; done"}
		pod := dynamicPod()
		pod.Spec.TerminationGracePeriodSeconds = ptr.To[int64](600)
		pod.Spec.Containers = []v1.Container{containerWithCPU("main", 10), old}
		pod.Spec.Resources = podLevel
		pod = e2epod.NewPodClient(f).CreateSync(ctx, pod)
		ginkgo.DeferCleanup(e2epod.NewPodClient(f).DeleteSync, pod.Name, *metav1.NewDeleteOptions(1), f.Timeouts.PodDelete)
		return pod
	}
	replaceOld := func(ctx context.Context, pod *v1.Pod, containers ...v1.Container) {
		ginkgo.GinkgoHelper()
		updateDynamic(ctx, f, pod.Name, func(pod *v1.Pod) { pod.Spec.Containers = append(pod.Spec.Containers[:1], containers...) })
	}

	ginkgo.It("should replace a container within a ResourceQuota that is in full use", func(ctx context.Context) {
		createQuota(ctx, f, "cpu", v1.ResourceList{v1.ResourceRequestsCPU: resource.MustParse("30m")})
		pod := createPod(ctx, nil)
		gomega.Expect(tryToPatchDynamic(ctx, f, pod.Name, patchToAdd(containerWithCPU("extra", 10)))).To(gomega.MatchError(gomega.ContainSubstring("exceeded quota")))

		ginkgo.By("replacing containers repeatedly while the first one is terminating")
		for _, name := range []string{"a", "b", "new"} {
			replaceOld(ctx, pod, containerWithCPU(name, 20))
			waitForContainer(ctx, f, pod.Name, name, isWaitingFor(podcontainers.ReasonWaitingForResources))
		}

		createExitFile(ctx, f, pod.Name, "old", "/tmp/end")
		after := waitForContainer(ctx, f, pod.Name, "new", isRunning)
		old, _ := podutil.GetContainerStatus(after.Status.ContainerStatuses, "old")
		gomega.Expect(old.State.Terminated).NotTo(gomega.BeNil(), "the removed container must terminate first: %s", describeStatus(after))
		expectUntouched(pod, after, "main")
	})

	ginkgo.It("should not delay a replacement within pod-level resources", func(ctx context.Context) {
		pod := createPod(ctx, &v1.ResourceRequirements{Requests: v1.ResourceList{v1.ResourceCPU: resource.MustParse("30m")}})
		replaceOld(ctx, pod, containerWithCPU("new", 20))
		expectUntouched(pod, waitForContainer(ctx, f, pod.Name, "new", isRunning), "main")
		waitForContainer(ctx, f, pod.Name, "old", isRunning)
	})

	ginkgo.It("should delay only the added containers that need the resources of a terminating container", func(ctx context.Context) {
		pod := createPod(ctx, nil)
		replaceOld(ctx, pod, containerWithCPU("new0", 10), containerWithCPU("new1", 10), containerWithCPU("new2", 10))
		duringUpdate := waitForContainer(ctx, f, pod.Name, "new0", isRunning)
		expectUntouched(pod, duringUpdate, "main", "old")
		for _, name := range []string{"new1", "new2"} {
			s, _ := podutil.GetContainerStatus(duringUpdate.Status.ContainerStatuses, name)
			gomega.Expect(s.State.Waiting).To(gomega.HaveValue(gomega.And(
				gomega.HaveField("Reason", podcontainers.ReasonWaitingForResources),
				gomega.HaveField("Message", gomega.ContainSubstring(`"old"`)),
			)), "container %s must wait while the removed container is running", name)
		}

		createExitFile(ctx, f, pod.Name, "old", "/tmp/end")
		after := waitForContainer(ctx, f, pod.Name, "old", isTerminated)
		s, _ := podutil.GetContainerStatus(after.Status.ContainerStatuses, "old")
		stopped := s.State.Terminated.FinishedAt.Time
		for _, name := range []string{"new1", "new2"} {
			after = waitForContainer(ctx, f, pod.Name, name, isRunning)
			s, _ := podutil.GetContainerStatus(after.Status.ContainerStatuses, name)
			gomega.Expect(s.State.Running.StartedAt.Time).To(gomega.And(
				gomega.BeTemporally(">=", stopped), gomega.BeTemporally("<=", stopped.Add(50*time.Second)),
			), "container %s must start when the removed container terminates, not at the next periodic sync", name)
		}
		expectUntouched(duringUpdate, after, "main", "new0")
	})

	ginkgo.It("should not terminate any container for an infeasible update", func(ctx context.Context) {
		pod := dynamicPod("main")
		pod.Spec.Containers = append(pod.Spec.Containers, containerWithCPU("old", 10))
		pod = e2epod.NewPodClient(f).CreateSync(ctx, pod)
		node, err := f.ClientSet.CoreV1().Nodes().Get(ctx, pod.Spec.NodeName, metav1.GetOptions{})
		framework.ExpectNoError(err)

		patch, err := json.Marshal(map[string]any{"spec": map[string]any{"containers": []any{
			map[string]any{"name": "old", "$patch": "delete"},
			containerWithCPU("new", node.Status.Allocatable.Cpu().MilliValue()+10),
		}}})
		framework.ExpectNoError(err)
		pods := f.ClientSet.CoreV1().Pods(pod.Namespace)
		_, err = pods.Patch(ctx, pod.Name, types.StrategicMergePatchType, patch, metav1.PatchOptions{}, "dynamic")
		if err != nil {
			// The PodResizeValidator admission plugin can deny the update before it reaches the kubelet.
			gomega.Expect(err).To(gomega.MatchError(apierrors.IsForbidden, "IsForbidden"))
			gomega.Expect(err).To(gomega.MatchError(gomega.ContainSubstring("node didn't have enough allocatable resources: cpu")))
		} else {
			pending := waitForContainer(ctx, f, pod.Name, "new", isWaitingFor(v1.ContainerReasonUnallocated))
			_, condition := podutil.GetPodCondition(&pending.Status, v1.PodResizePending)
			gomega.Expect(condition).To(gomega.HaveField("Reason", v1.PodReasonInfeasible), "condition PodResizePending")
		}

		gomega.Consistently(ctx, func(g gomega.Gomega, ctx context.Context) {
			current, err := pods.Get(ctx, pod.Name, metav1.GetOptions{})
			g.Expect(err).To(gomega.Succeed())
			s, _ := podutil.GetContainerStatus(current.Status.ContainerStatuses, "old")
			g.Expect(s.State.Running).NotTo(gomega.BeNil(), "the old container must keep running")
		}).WithTimeout(3 * time.Second).Should(gomega.Succeed())
	})
})
