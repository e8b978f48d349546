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
	"slices"
	"time"

	"github.com/onsi/ginkgo/v2"
	"github.com/onsi/gomega"
	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"
	remote "k8s.io/cri-client/pkg"
	podutil "k8s.io/kubernetes/pkg/api/v1/pod"
	"k8s.io/kubernetes/pkg/features"
	"k8s.io/kubernetes/test/e2e/framework"
	e2epod "k8s.io/kubernetes/test/e2e/framework/pod"
	imageutils "k8s.io/kubernetes/test/utils/image"
	admissionapi "k8s.io/pod-security-admission/api"
	"k8s.io/utils/ptr"
)

var _ = SIGDescribe("Dynamic Containers with container restarts", framework.WithFeatureGate(features.DynamicContainers), func() {
	f := framework.NewDefaultFramework("dynamic-containers-restarts")
	f.NamespacePodSecurityLevel = admissionapi.LevelBaseline

	var podClient *e2epod.PodClient
	ginkgo.BeforeEach(func() {
		podClient = e2epod.NewPodClient(f)
	})

	ginkgo.It("should not block updates on a container that is terminating for a restart", func(ctx context.Context) {
		const grace = 2 * time.Minute
		pod := dynamicPod("main", "old", "stubborn")
		pod.Spec.TerminationGracePeriodSeconds = ptr.To(int64(grace.Seconds()))
		pod.Spec.Containers[2].Command = ignoreSIGTERM
		pod = podClient.CreateSync(ctx, pod)
		// Delete the pod quickly. Otherwise, the next serial spec would wait for a full grace period.
		ginkgo.DeferCleanup(podClient.DeleteSync, pod.Name, *metav1.NewDeleteOptions(1), f.Timeouts.PodDelete)

		ginkgo.By("changing the image of a container that ignores SIGTERM")
		restart := time.Now()
		updateDynamic(ctx, f, pod.Name, func(pod *v1.Pod) {
			pod.Spec.Containers[2].Image = imageutils.GetE2EImage(imageutils.Agnhost)
		})
		// Give the kubelet time to begin terminating the container.
		time.Sleep(2 * time.Second)

		ginkgo.By("adding and removing other containers during the grace period")
		patchDynamic(ctx, f, pod.Name, patchToAdd(sleepingContainer("new")))
		patchDynamic(ctx, f, pod.Name, patchToRemove("old"))
		waitForContainer(ctx, f, pod.Name, "new", isRunning)
		changed := waitForContainer(ctx, f, pod.Name, "old", isTerminated)
		gomega.Expect(time.Since(restart)).To(gomega.BeNumerically("<", grace), "both updates must complete within the grace period")
		expectUntouched(pod, changed, "main", "stubborn")

		restarted := waitForContainer(ctx, f, pod.Name, "stubborn", func(s *v1.ContainerStatus) bool { return isRunning(s) && s.RestartCount > 0 })
		gomega.Expect(time.Since(restart)).To(gomega.BeNumerically(">=", grace-time.Second), "the restarted container must get the pod's full grace period")
		expectUntouched(pod, restarted, "main")
		status, _ := podutil.GetContainerStatus(restarted.Status.ContainerStatuses, "stubborn")
		gomega.Expect(status.RestartCount).To(gomega.Equal(int32(1)), "restart count")
	})

	ginkgo.It("should restart all containers in a new sandbox after the sandbox is stopped", func(ctx context.Context) {
		endpoint := newLocalDaemon("containerd").cluster(ctx).RuntimeEndpoint
		runtime, err := remote.NewRemoteRuntimeService(ctx, endpoint, time.Minute, nil, false)
		framework.ExpectNoError(err, "connect to %s", endpoint)

		pod := podClient.CreateSync(ctx, dynamicPod("main", "a", "b", "c"))
		patchDynamic(ctx, f, pod.Name, patchToAdd(sleepingContainer("added")))
		pod = waitForContainer(ctx, f, pod.Name, "added", isRunning)
		sandboxes, err := runtime.ListPodSandbox(ctx, &runtimeapi.PodSandboxFilter{LabelSelector: map[string]string{"io.kubernetes.pod.uid": string(pod.UID)}})
		framework.ExpectNoError(err)
		gomega.Expect(sandboxes).To(gomega.HaveLen(1), "sandboxes of the pod")

		framework.ExpectNoError(runtime.StopPodSandbox(ctx, sandboxes[0].Id))
		// Accept any nonzero restart count. Each container restarts once if the container runtime stops
		// it in less than a second, but can restart twice on a busy node.
		gomega.Eventually(ctx, framework.GetObject(podClient.Get, pod.Name, metav1.GetOptions{})).WithTimeout(f.Timeouts.PodStart).
			Should(gomega.Satisfy(func(pod *v1.Pod) bool {
				return !slices.ContainsFunc(pod.Status.ContainerStatuses, func(s v1.ContainerStatus) bool { return !isRunning(&s) || s.RestartCount == 0 })
			}))
	})
})
