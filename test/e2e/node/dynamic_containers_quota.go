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
	"sync"
	"sync/atomic"
	"time"

	"github.com/onsi/ginkgo/v2"
	"github.com/onsi/gomega"
	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	clientset "k8s.io/client-go/kubernetes"
	"k8s.io/component-helpers/podcontainers"
	podutil "k8s.io/kubernetes/pkg/api/v1/pod"
	"k8s.io/kubernetes/pkg/features"
	"k8s.io/kubernetes/test/e2e/framework"
	e2epod "k8s.io/kubernetes/test/e2e/framework/pod"
	admissionapi "k8s.io/pod-security-admission/api"
)

var _ = SIGDescribe("Dynamic Containers with a ResourceQuota", framework.WithFeatureGate(features.DynamicContainers), func() {
	f := framework.NewDefaultFramework("dynamic-containers-quota")
	f.NamespacePodSecurityLevel = admissionapi.LevelBaseline
	exceedQuota := gomega.MatchError(gomega.ContainSubstring("exceeded quota"))

	var pod *v1.Pod
	patch := func(ctx context.Context, patch string, subresources ...string) error {
		_, err := f.ClientSet.CoreV1().Pods(pod.Namespace).Patch(ctx, pod.Name, types.StrategicMergePatchType, []byte(patch), metav1.PatchOptions{}, subresources...)
		return err
	}
	setMemoryLimit := func(ctx context.Context, list, name, limit string) error {
		return patch(ctx, fmt.Sprintf(`{"spec": {%q: [{"name": %q, "resources": {"limits": {"memory": %q}}}]}}`, list, name, limit), "resize")
	}

	ginkgo.It("should admit exactly the concurrent additions that fit", func(ctx context.Context) {
		var pods []*v1.Pod
		for i := range 8 {
			pods = append(pods, dynamicPod())
			pods[i].Spec.Containers = []v1.Container{containerWithMemory("main", "1Mi", "32Mi")}
		}
		pods = e2epod.NewPodClient(f).CreateBatch(ctx, pods)
		createQuota(ctx, f, "quota", v1.ResourceList{v1.ResourceRequestsMemory: resource.MustParse("28Mi")})

		var admitted atomic.Int32
		var clients sync.WaitGroup
		for _, pod := range pods {
			clients.Go(func() {
				defer ginkgo.GinkgoRecover()
				for i := range 10 {
					err := tryToPatchDynamic(ctx, f, pod.Name, patchToAdd(containerWithMemory(fmt.Sprint("task", i), "1Mi", "32Mi")))
					gomega.Expect(err).To(gomega.Or(gomega.Succeed(), gomega.MatchError(gomega.ContainSubstring("exceeded quota"))))
					if err == nil {
						admitted.Add(1)
					}
				}
			})
		}
		clients.Wait()
		gomega.Expect(admitted.Load()).To(gomega.BeEquivalentTo(20))
	})

	ginkgo.It("should deny additions while the writes of another quota conflict", func(ctx context.Context) {
		var pods []*v1.Pod
		for i := range 3 {
			pods = append(pods, dynamicPod())
			pods[i].Spec.Containers = []v1.Container{containerWithMemory("main", "1Mi", "64Mi")}
			pods[i].Spec.Containers[0].Resources.Requests = cpuAndMemory("10m", "1Mi")
		}
		pods = e2epod.NewPodClient(f).CreateBatch(ctx, pods)
		createQuota(ctx, f, "memory", v1.ResourceList{v1.ResourceLimitsMemory: resource.MustParse("192Mi")})
		createQuota(ctx, f, "cpu", v1.ResourceList{v1.ResourceRequestsCPU: resource.MustParse("100")})
		config := f.ClientConfig()
		// A rate limit would keep the requests from forming batches in admission.
		config.QPS = -1
		client := clientset.NewForConfigOrDie(config).CoreV1().Pods(f.Namespace.Name)
		update := func(ctx context.Context, pod *v1.Pod, container string) error {
			_, err := client.Patch(ctx, pod.Name, types.StrategicMergePatchType, []byte(`{"spec": {"containers": [`+container+`]}}`), metav1.PatchOptions{}, "dynamic")
			return err
		}

		// Each increase writes the CPU quota in admission, and each decrease in the controller.
		var resizes sync.WaitGroup
		defer resizes.Wait()
		resizing, stop := context.WithCancel(ctx)
		defer stop()
		for _, pod := range pods[1:] {
			resizes.Go(func() {
				for i := 0; resizing.Err() == nil; i++ {
					// A resize can run out of retries.
					_ = update(resizing, pod, fmt.Sprintf(`{"name": "main", "resources": {"requests": {"cpu": "%dm"}}}`, 9+i%2))
				}
			})
		}
		gomega.Consistently(ctx, func(ctx context.Context) error {
			return update(ctx, pods[0], `{"name": "task", "image": "unused", "resources": {"requests": {"cpu": "0", "memory": "1Mi"}, "limits": {"memory": "64Mi"}}}`)
		}).WithTimeout(20 * time.Second).WithPolling(time.Millisecond).Should(gomega.MatchError(gomega.ContainSubstring("exceeded quota: memory")))
	})

	ginkgo.It("should charge a Pending pod for the limit that its memory usage keeps up", func(ctx context.Context) {
		create := func(limit string) *v1.Pod {
			pod := dynamicPod("main")
			pod.Spec.Resources = new(containerWithMemory("", "1Mi", limit).Resources)
			pod.Spec.InitContainers = []v1.Container{sleepingContainer("sidecar"), sleepingContainer("init")}
			pod.Spec.InitContainers[0].RestartPolicy = new(v1.ContainerRestartPolicyAlways)
			pod = e2epod.NewPodClient(f).Create(ctx, pod)
			framework.ExpectNoError(e2epod.WaitForPodInitContainerStarted(ctx, f.ClientSet, pod.Namespace, pod.Name, 1, f.Timeouts.PodStart))
			return pod
		}
		setLimit := func(ctx context.Context, pod *v1.Pod, limit string) error {
			return tryToPatchDynamic(ctx, f, pod.Name, map[string]any{"spec": map[string]any{"resources": containerWithMemory("", "1Mi", limit).Resources}})
		}
		large, small := create("128Mi"), create("32Mi")
		createQuota(ctx, f, "quota", v1.ResourceList{v1.ResourceLimitsMemory: resource.MustParse("160Mi")})

		e2epod.ExecCommandInContainer(f, large.Name, "sidecar", "dd", "if=/dev/zero", "of=/dev/shm/file", "bs=1M", "count=50")
		framework.ExpectNoError(setLimit(ctx, large, "32Mi"))
		framework.ExpectNoError(e2epod.WaitForPodCondition(ctx, f.ClientSet, large.Namespace, large.Name, "stuck", f.Timeouts.PodStart, isResizeStuck))

		gomega.Consistently(ctx, setLimit).WithArguments(small, "128Mi").WithTimeout(3 * time.Second).WithPolling(200 * time.Millisecond).Should(exceedQuota)
	})

	ginkgo.Context("and a plain pod whose cgroup has missed a resize", func() {
		ginkgo.BeforeEach(func(ctx context.Context) {
			pod = dynamicPod()
			pod.Spec.InitContainers = []v1.Container{containerWithMemory("init", "1Mi", "200Mi")}
			pod.Spec.InitContainers[0].Command = []string{"true"}
			pod.Spec.Containers = []v1.Container{containerWithMemory("main", "1Mi", "24Mi")}
			pod = e2epod.NewPodClient(f).CreateSync(ctx, pod)
			framework.ExpectNoError(setMemoryLimit(ctx, "initContainers", "init", "20Mi"))
			framework.ExpectNoError(e2epod.WaitForPodCondition(ctx, f.ClientSet, pod.Namespace, pod.Name, "resized", f.Timeouts.PodStart, func(pod *v1.Pod) (bool, error) {
				_, inProgress := podutil.GetPodCondition(&pod.Status, v1.PodResizeInProgress)
				return inProgress == nil && pod.Status.InitContainerStatuses[0].Resources.Limits.Memory().String() == "20Mi", nil
			}))
			createQuota(ctx, f, "quota", v1.ResourceList{v1.ResourceLimitsMemory: resource.MustParse("24Mi")})
		})

		ginkgo.It("should deny an increase while the status is stale", func(ctx context.Context) {
			// The resize must arrive before the kubelet has reported the toleration's generation.
			for i := range 10 {
				toleration := fmt.Sprintf(`[{"op": "add", "path": "/spec/tolerations/-", "value": {"key": "key%d", "operator": "Exists"}}]`, i)
				_, err := f.ClientSet.CoreV1().Pods(pod.Namespace).Patch(ctx, pod.Name, types.JSONPatchType, []byte(toleration), metav1.PatchOptions{})
				framework.ExpectNoError(err)
				gomega.Expect(setMemoryLimit(ctx, "containers", "main", "200Mi")).To(exceedQuota)
			}
		})

		ginkgo.It("should admit a decrease", func(ctx context.Context) {
			framework.ExpectNoError(setMemoryLimit(ctx, "containers", "main", "20Mi"))
		})
	})

	ginkgo.Context("and a first pod-level request during a stuck resize", func() {
		// replace replaces the second container with one that ignores SIGTERM, and sets the pod-level
		// requests to the total. It returns once the new container runs or waits for resources.
		replace := func(ctx context.Context, name string) {
			ginkgo.GinkgoHelper()
			updateDynamic(ctx, f, pod.Name, func(pod *v1.Pod) {
				pod.Spec.Containers[1].Name = name
				if pod.Spec.Resources == nil {
					pod.Spec.Resources = &v1.ResourceRequirements{Requests: cpuAndMemory("20m", "64Mi")}
				}
			})
			pod = waitForContainer(ctx, f, pod.Name, name, func(s *v1.ContainerStatus) bool {
				return isRunning(s) || isWaitingFor(podcontainers.ReasonWaitingForResources)(s)
			})
		}

		ginkgo.BeforeEach(func(ctx context.Context) {
			main, slow := containerWithMemory("main", "16Mi", "64Mi"), sleepingContainer("slow")
			main.Resources.Requests = cpuAndMemory("5m", "16Mi")
			slow.Resources.Requests = cpuAndMemory("15m", "48Mi")
			slow.Command = []string{"sh", "-c", "trap '' TERM; sleep 3600"}
			pod = dynamicPod()
			pod.Spec.TerminationGracePeriodSeconds = new(int64(600))
			pod.Spec.Containers = []v1.Container{main, slow}
			pod = e2epod.NewPodClient(f).CreateSync(ctx, pod)
			ginkgo.DeferCleanup(e2epod.NewPodClient(f).DeleteSync, pod.Name, *metav1.NewDeleteOptions(1), f.Timeouts.PodDelete)
			createQuota(ctx, f, "quota", cpuAndMemory("20m", "64Mi"))

			e2epod.ExecCommandInContainer(f, pod.Name, "main", "dd", "if=/dev/zero", "of=/dev/shm/file", "bs=1M", "count=40")
			framework.ExpectNoError(setMemoryLimit(ctx, "containers", "main", "16Mi"))
			framework.ExpectNoError(e2epod.WaitForPodCondition(ctx, f.ClientSet, pod.Namespace, pod.Name, "stuck", f.Timeouts.PodStart, isResizeStuck))
		})

		ginkgo.It("should not let a terminating container pay for an increase", func(ctx context.Context) {
			replace(ctx, "next")
			gomega.Expect(patch(ctx, `{"spec": {"resources": {"requests": {"memory": "112Mi"}}}}`, "dynamic")).To(exceedQuota)
		})

		ginkgo.It("should not reserve more of the node with each replacement", func(ctx context.Context) {
			for i := range 9 {
				replace(ctx, fmt.Sprint("next", i))
			}
			gomega.Expect(pod.Status.AllocatedResources.Cpu().String()).To(gomega.Equal("20m"))
		})
	})
})

func isResizeStuck(pod *v1.Pod) (bool, error) {
	_, inProgress := podutil.GetPodCondition(&pod.Status, v1.PodResizeInProgress)
	return inProgress != nil && inProgress.Reason == v1.PodReasonError, nil
}

func cpuAndMemory(cpu, memory string) v1.ResourceList {
	return v1.ResourceList{v1.ResourceCPU: resource.MustParse(cpu), v1.ResourceMemory: resource.MustParse(memory)}
}

// createQuota creates a ResourceQuota for CPU or memory, and waits until admission enforces it.
func createQuota(ctx context.Context, f *framework.Framework, name string, hard v1.ResourceList) {
	ginkgo.GinkgoHelper()
	_, err := f.ClientSet.CoreV1().ResourceQuotas(f.Namespace.Name).Create(ctx,
		&v1.ResourceQuota{ObjectMeta: metav1.ObjectMeta{Name: name}, Spec: v1.ResourceQuotaSpec{Hard: hard}}, metav1.CreateOptions{})
	framework.ExpectNoError(err)
	tooLarge := dynamicPod("main")
	tooLarge.Spec.Containers[0].Resources.Limits = cpuAndMemory("1000", "1Ti")
	gomega.Eventually(ctx, func(ctx context.Context) error {
		_, err := f.ClientSet.CoreV1().Pods(f.Namespace.Name).Create(ctx, tooLarge, metav1.CreateOptions{DryRun: []string{metav1.DryRunAll}})
		return err
	}).WithTimeout(f.Timeouts.PodStart).WithPolling(200 * time.Millisecond).Should(gomega.MatchError(gomega.ContainSubstring("exceeded quota")))
}
