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
	podutil "k8s.io/kubernetes/pkg/api/v1/pod"
	"k8s.io/kubernetes/pkg/features"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
	"k8s.io/kubernetes/test/e2e/framework"
	e2enode "k8s.io/kubernetes/test/e2e/framework/node"
	e2epod "k8s.io/kubernetes/test/e2e/framework/pod"
	admissionapi "k8s.io/pod-security-admission/api"
	"k8s.io/utils/ptr"
)

// These specs are serial because they measure the node's available capacity and then use all of it.
var _ = SIGDescribe("Dynamic Containers on a full node", framework.WithFeatureGate(features.DynamicContainers), framework.WithSerial(), func() {
	f := framework.NewDefaultFramework("dynamic-containers-replacement")
	f.NamespacePodSecurityLevel = admissionapi.LevelBaseline

	containerWithCPU := func(name string, milliCPU int64) v1.Container {
		c := sleepingContainer(name)
		c.Resources.Requests = v1.ResourceList{v1.ResourceCPU: *resource.NewMilliQuantity(milliCPU, resource.DecimalSI)}
		return c
	}

	ginkgo.It("should delay only the added containers that need the resources of a terminating container", func(ctx context.Context) {
		node, err := e2enode.GetRandomReadySchedulableNode(ctx, f.ClientSet)
		framework.ExpectNoError(err)
		// The old container requests three quarters of the available CPU. Each of the three new
		// containers requests one quarter.
		quarter := freeMilliCPU(ctx, f, node) / 4
		old := containerWithCPU("old", 3*quarter)
		old.Command = []string{"sh", "-c", "trap '' TERM; until [ -e /tmp/end ]; do sleep 0.5; done"}
		pod := dynamicPod("main")
		pod.Spec.NodeName = node.Name
		pod.Spec.TerminationGracePeriodSeconds = ptr.To[int64](600)
		pod.Spec.Containers = append(pod.Spec.Containers, old)
		pod = e2epod.NewPodClient(f).CreateSync(ctx, pod)

		updateDynamic(ctx, f, pod.Name, func(pod *v1.Pod) {
			pod.Spec.Containers = []v1.Container{pod.Spec.Containers[0], containerWithCPU("new0", quarter), containerWithCPU("new1", quarter), containerWithCPU("new2", quarter)}
		})
		duringUpdate := waitForContainer(ctx, f, pod.Name, "new0", isRunning)
		expectUntouched(pod, duringUpdate, "main", "old")
		for _, name := range []string{"new1", "new2"} {
			s, _ := podutil.GetContainerStatus(duringUpdate.Status.ContainerStatuses, name)
			gomega.Expect(s.State.Waiting).To(gomega.HaveValue(gomega.And(
				gomega.HaveField("Reason", kubecontainer.ContainerReasonWaitingForResources),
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
			pending := waitForContainer(ctx, f, pod.Name, "new", func(s *v1.ContainerStatus) bool {
				return s.State.Waiting != nil && s.State.Waiting.Reason == v1.ContainerReasonUnallocated
			})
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

// freeMilliCPU waits until no pod on the node is being deleted, and returns the node's unrequested
// CPU in millicores.
func freeMilliCPU(ctx context.Context, f *framework.Framework, node *v1.Node) int64 {
	ginkgo.GinkgoHelper()
	gomega.Eventually(ctx, func(ctx context.Context) (deleted []string, err error) {
		pods, err := f.ClientSet.CoreV1().Pods(metav1.NamespaceAll).List(ctx, metav1.ListOptions{FieldSelector: "spec.nodeName=" + node.Name})
		if err != nil {
			return nil, err
		}
		for i := range pods.Items {
			if pods.Items[i].DeletionTimestamp != nil {
				deleted = append(deleted, pods.Items[i].Name)
			}
		}
		return deleted, nil
	}).WithTimeout(f.Timeouts.PodDelete).Should(gomega.BeEmpty(), "pods that are being deleted")
	_, free, err := e2enode.GetNodeAllocatableAndAvailableQuantities(ctx, f.ClientSet, node, v1.ResourceCPU)
	framework.ExpectNoError(err)
	return free.MilliValue()
}
