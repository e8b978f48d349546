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
	"fmt"
	"time"

	"github.com/onsi/ginkgo/v2"
	"github.com/onsi/gomega"
	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	podutil "k8s.io/kubernetes/pkg/api/v1/pod"
	"k8s.io/kubernetes/pkg/features"
	"k8s.io/kubernetes/test/e2e/framework"
	e2epod "k8s.io/kubernetes/test/e2e/framework/pod"
	admissionapi "k8s.io/pod-security-admission/api"
)

var _ = SIGDescribe("Dynamic Containers memory", framework.WithFeatureGate(features.DynamicContainers), func() {
	f := framework.NewDefaultFramework("dynamic-containers-memory")
	f.NamespacePodSecurityLevel = admissionapi.LevelBaseline

	ginkgo.BeforeEach(func(ctx context.Context) {
		createQuota(ctx, f, "memory", v1.ResourceList{v1.ResourceRequestsMemory: resource.MustParse("1Gi"), v1.ResourceLimitsMemory: resource.MustParse("1Gi")})
	})

	// expectCharge waits until the quota has the request and the limit, the pod cgroup has the limit,
	// and the pod has the given reason in PodResizeInProgress. The reason "none" means no condition.
	expectCharge := func(ctx context.Context, pod *v1.Pod, request, limit, reason string) {
		ginkgo.GinkgoHelper()
		const format = "quota %v/%v, cgroup limit %v, resize condition %s"
		gomega.Eventually(ctx, func(g gomega.Gomega, ctx context.Context) string {
			quota, err := f.ClientSet.CoreV1().ResourceQuotas(pod.Namespace).Get(ctx, "memory", metav1.GetOptions{})
			g.Expect(err).To(gomega.Succeed())
			current, err := f.ClientSet.CoreV1().Pods(pod.Namespace).Get(ctx, pod.Name, metav1.GetOptions{})
			g.Expect(err).To(gomega.Succeed())
			g.Expect(current.Status.ObservedGeneration).To(gomega.Equal(current.Generation))
			condition := "none"
			if _, c := podutil.GetPodCondition(&current.Status, v1.PodResizeInProgress); c != nil {
				condition = c.Reason
			}
			return fmt.Sprintf(format, quota.Status.Used.Name(v1.ResourceRequestsMemory, resource.BinarySI),
				quota.Status.Used.Name(v1.ResourceLimitsMemory, resource.BinarySI), current.Status.Resources.Limits.Memory(), condition)
		}).WithTimeout(f.Timeouts.PodStartShort).WithPolling(200 * time.Millisecond).Should(gomega.Equal(fmt.Sprintf(format, request, limit, limit, reason)))
	}
	createPod := func(ctx context.Context, main v1.Container, init ...v1.Container) *v1.Pod {
		pod := dynamicPod()
		pod.Spec.InitContainers = init
		pod.Spec.Containers = []v1.Container{main}
		return e2epod.NewPodClient(f).CreateSync(ctx, pod)
	}
	runAndRemove := func(ctx context.Context, pod *v1.Pod, c v1.Container, script string) *v1.Pod {
		ginkgo.GinkgoHelper()
		patchDynamic(ctx, f, pod.Name, patchToAdd(c))
		waitForContainer(ctx, f, pod.Name, c.Name, isRunning)
		e2epod.ExecCommandInContainer(f, pod.Name, c.Name, "sh", "-c", script)
		patchDynamic(ctx, f, pod.Name, patchToRemove(c.Name))
		return waitForContainer(ctx, f, pod.Name, c.Name, func(s *v1.ContainerStatus) bool { return isTerminated(s) && s.Resources == nil })
	}

	ginkgo.It("should charge quota for a limit that files in /dev/shm keep up", func(ctx context.Context) {
		pod := createPod(ctx, containerWithMemory("main", "32Mi", "32Mi"))
		runAndRemove(ctx, pod, containerWithMemory("writer", "0", "80Mi"), "dd if=/dev/zero of=/dev/shm/file bs=1M count=60")
		expectCharge(ctx, pod, "32Mi", "112Mi", v1.PodReasonError)

		ginkgo.By("deleting the file, and leaving only page cache")
		after := runAndRemove(ctx, pod, containerWithMemory("cleaner", "80Mi", "80Mi"), "rm /dev/shm/file && dd if=/dev/zero of=/file bs=1M count=40 conv=fsync")
		expectCharge(ctx, pod, "32Mi", "32Mi", "none")
		expectUntouched(pod, after, "main")
	})

	ginkgo.It("should not charge for the files of an init container or a restarted container", func(ctx context.Context) {
		init := containerWithMemory("init", "32Mi", "32Mi")
		init.Command = []string{"dd", "if=/dev/zero", "of=/dev/shm/init", "bs=1M", "count=10"}
		main := containerWithMemory("main", "64Mi", "64Mi")
		main.Command = append([]string{"sh", "-c", `[ -e /dev/shm/main ] && exec "$@"; dd if=/dev/zero of=/dev/shm/main bs=1M count=10`, "sh"}, main.Command...)
		pod := createPod(ctx, main, init)
		waitForContainer(ctx, f, pod.Name, "main", func(s *v1.ContainerStatus) bool { return isRunning(s) && s.RestartCount == 1 })
		runAndRemove(ctx, pod, containerWithMemory("task", "32Mi", "32Mi"), "true")
		expectCharge(ctx, pod, "64Mi", "64Mi", "none")

		ginkgo.By("resizing the pod downward")
		_, err := f.ClientSet.CoreV1().Pods(pod.Namespace).Patch(ctx, pod.Name, types.StrategicMergePatchType,
			[]byte(`{"spec": {"containers": [{"name": "main", "resources": {"requests": {"memory": "48Mi"}, "limits": {"memory": "48Mi"}}}]}}`), metav1.PatchOptions{}, "resize")
		framework.ExpectNoError(err)
		expectCharge(ctx, pod, "48Mi", "48Mi", "none")
	})

	ginkgo.It("should lower the limit below the kernel caches of a removed container", func(ctx context.Context) {
		pod := createPod(ctx, containerWithMemory("main", "32Mi", "32Mi"))
		runAndRemove(ctx, pod, containerWithMemory("task", "256Mi", "256Mi"), "mkdir /files && cd /files && seq 40000 | xargs touch")
		expectCharge(ctx, pod, "32Mi", "32Mi", "none")
		expectUntouched(pod, waitForContainer(ctx, f, pod.Name, "main", isRunning), "main")
	})
})
