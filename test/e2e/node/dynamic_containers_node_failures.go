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
	"fmt"
	"slices"
	"time"

	"github.com/onsi/ginkgo/v2"
	"github.com/onsi/gomega"
	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	statsapi "k8s.io/kubelet/pkg/apis/stats/v1alpha1"
	podutil "k8s.io/kubernetes/pkg/api/v1/pod"
	"k8s.io/kubernetes/pkg/features"
	"k8s.io/kubernetes/test/e2e/framework"
	e2epod "k8s.io/kubernetes/test/e2e/framework/pod"
	e2eskipper "k8s.io/kubernetes/test/e2e/framework/skipper"
	admissionapi "k8s.io/pod-security-admission/api"
	"k8s.io/utils/ptr"
)

var _ = SIGDescribe("Dynamic Containers with node failures", framework.WithFeatureGate(features.DynamicContainers), framework.WithDisruptive(), framework.WithSerial(), func() {
	f := framework.NewDefaultFramework("dynamic-containers-node-failures")
	f.NamespacePodSecurityLevel = admissionapi.LevelBaseline
	ginkgo.BeforeEach(func(ctx context.Context) { waitForTerminatingNamespaces(ctx, f) })

	var machine *localDaemon
	var node localCluster
	ginkgo.BeforeEach(func(ctx context.Context) {
		machine = newLocalDaemon("machine")
		node = machine.cluster(ctx)
		if !slices.ContainsFunc(node.Components, func(c localComponent) bool { return c.Name == machine.name }) {
			e2eskipper.Skipf("requires a cluster in a virtual machine; see hack/vm.sh")
		}
		ginkgo.DeferCleanup(machine.start)
	})

	// expectConverged waits until exactly the containers in the desired spec are allocated and
	// running, and verifies that this state is stable.
	expectConverged := func(ctx context.Context, pod *v1.Pod) {
		ginkgo.GinkgoHelper()
		pods := f.ClientSet.CoreV1().Pods(f.Namespace.Name)
		converged := func(g gomega.Gomega, ctx context.Context) {
			current, err := pods.Get(ctx, pod.Name, metav1.GetOptions{})
			g.Expect(err).To(gomega.Succeed())
			g.Expect(current.UID).To(gomega.Equal(pod.UID))
			allocated, err := pods.GetAllocated(ctx, pod.Name, metav1.GetOptions{})
			g.Expect(err).To(gomega.Succeed())
			g.Expect(specContainerNames(allocated)).To(gomega.Equal(specContainerNames(current)), "containers in pods/allocated")
			var live []string
			for i := range current.Status.ContainerStatuses {
				if s := &current.Status.ContainerStatuses[i]; !isTerminated(s) {
					g.Expect(s.State.Running).NotTo(gomega.BeNil(), "container %s: %v", s.Name, s.State.Waiting)
					live = append(live, s.Name)
				}
			}
			g.Expect(live).To(gomega.ConsistOf(specContainerNames(current)), "running containers")
		}
		gomega.Eventually(ctx, converged).WithTimeout(f.Timeouts.PodStart).Should(gomega.Succeed())
		gomega.Consistently(ctx, converged).WithTimeout(15 * time.Second).WithPolling(time.Second).Should(gomega.Succeed())
	}

	for _, tc := range []struct {
		failure string
		inject  func(ctx context.Context)
		times   int
	}{
		{"loses power", func(ctx context.Context) { machine.signal(ctx, "KILL") }, 3},
		{"is shut down", func(ctx context.Context) { machine.run(ctx, "stop") }, 1},
	} {
		ginkgo.It("should run exactly the containers in the desired spec after the node "+tc.failure, func(ctx context.Context) {
			for i := range tc.times {
				pod := dynamicPod("main")
				// Use a short grace period, because some containers are removed before they install their
				// SIGTERM handler.
				pod.Spec.TerminationGracePeriodSeconds = ptr.To[int64](2)
				// Prevent taint-based eviction, regardless of how long the node takes to boot.
				pod.Spec.Tolerations = []v1.Toleration{{Operator: v1.TolerationOpExists, Effect: v1.TaintEffectNoExecute}}
				pod = e2epod.NewPodClient(f).CreateSync(ctx, pod)
				stop := make(chan struct{})
				stopped := make(chan string)
				go func() {
					defer ginkgo.GinkgoRecover()
					defer close(stopped)
					stopped <- replaceContainerUntil(ctx, f, pod.Name, stop)
				}()
				// Vary the delay to interrupt a different step of the replacement each time.
				time.Sleep(8*time.Second + time.Duration(i)*150*time.Millisecond)
				ginkgo.By("injecting a failure: the node " + tc.failure)
				tc.inject(ctx)
				close(stop)
				<-stopped
				machine.start(ctx)
				expectConverged(ctx, pod)
			}
		})
	}

	ginkgo.It("should apply updates when the node's clock jumps by an hour", func(ctx context.Context) {
		pod := e2epod.NewPodClient(f).CreateSync(ctx, dynamicPod("main", "w0"))
		jump := func(ctx context.Context, seconds int) {
			ginkgo.GinkgoHelper()
			node.runOnNode(ctx, "sh", "-c", fmt.Sprintf("date --set=@$(($(date +%%s) + %d))", seconds))
		}
		ahead := 0
		ginkgo.DeferCleanup(func(ctx context.Context) { jump(ctx, -ahead) })
		for i, seconds := range []int{3600, -3600} {
			old := fmt.Sprintf("w%d", i)
			added := fmt.Sprintf("w%d", i+1)
			start := time.Now()
			updateDynamic(ctx, f, pod.Name, func(pod *v1.Pod) { pod.Spec.Containers[1] = sleepingContainer(added) })
			jump(ctx, seconds)
			ahead += seconds
			waitForContainer(ctx, f, pod.Name, added, isRunning)
			expectUntouched(pod, waitForContainer(ctx, f, pod.Name, old, isTerminated), "main")
			framework.Logf("Replaced the container in %s while the clock jumped by %ds", time.Since(start), seconds)
			expectConverged(ctx, pod)
		}
	})

	for _, tc := range []struct {
		failure    string
		begin, end func(ctx context.Context)
	}{
		{
			"the allocation cannot be checkpointed",
			// The kubelet's root directory is a separate mount.
			func(ctx context.Context) { node.runOnNode(ctx, "mount", "-o", "remount,bind,ro", node.KubeletDir) },
			func(ctx context.Context) { node.runOnNode(ctx, "mount", "-o", "remount,bind,rw", node.KubeletDir) },
		}, {
			"the node's disk is full",
			func(ctx context.Context) {
				// Remove the disk eviction thresholds so that the kubelet does not evict the pod.
				newLocalDaemon("kubelet").restart(ctx, "EVICTION_HARD=memory.available<100Mi")
				node.runOnNode(ctx, "sh", "-c", "fallocate --length=$(stat --file-system --format='%f * %S' /var | xargs expr) /var/filler; cat /dev/zero >>/var/filler 2>/dev/null || true")
			},
			func(ctx context.Context) { node.runOnNode(ctx, "rm", "--force", "/var/filler") },
		},
	} {
		ginkgo.It("should not apply an update while "+tc.failure+", and should apply it after recovery", func(ctx context.Context) {
			ginkgo.DeferCleanup(newLocalDaemon("kubelet").run, "restart")
			pod := e2epod.NewPodClient(f).CreateSync(ctx, dynamicPod("main", "old"))
			ginkgo.DeferCleanup(tc.end)
			tc.begin(ctx)
			updateDynamic(ctx, f, pod.Name, func(pod *v1.Pod) { pod.Spec.Containers[1] = sleepingContainer("new") })
			gomega.Consistently(ctx, func(g gomega.Gomega, ctx context.Context) {
				current, err := e2epod.NewPodClient(f).Get(ctx, pod.Name, metav1.GetOptions{})
				g.Expect(err).To(gomega.Succeed())
				expectUntouched(pod, current, "main", "old")
				if s, ok := podutil.GetContainerStatus(current.Status.ContainerStatuses, "new"); ok {
					g.Expect(s.State.Running).To(gomega.BeNil(), "a container must not start before its allocation is checkpointed")
				}
			}).WithTimeout(15 * time.Second).WithPolling(time.Second).Should(gomega.Succeed())

			tc.end(ctx)
			waitForContainer(ctx, f, pod.Name, "new", isRunning)
			expectUntouched(pod, waitForContainer(ctx, f, pod.Name, "old", isTerminated), "main")
			expectConverged(ctx, pod)
		})
	}

	ginkgo.It("should evict only the pod whose added container causes memory pressure", func(ctx context.Context) {
		podClient := e2epod.NewPodClient(f)
		otherPod := podClient.CreateSync(ctx, dynamicPod("main"))
		pod := dynamicPod("main", "removed")
		pod.Spec.Volumes = []v1.Volume{{Name: "memory", VolumeSource: v1.VolumeSource{EmptyDir: &v1.EmptyDirVolumeSource{Medium: v1.StorageMediumMemory}}}}
		pod = podClient.CreateSync(ctx, pod)
		patchDynamic(ctx, f, pod.Name, patchToRemove("removed"))
		waitForContainer(ctx, f, pod.Name, "removed", isTerminated)

		ginkgo.By("adding a container whose memory usage crosses the eviction threshold")
		kubelet := newLocalDaemon("kubelet")
		ginkgo.DeferCleanup(kubelet.run, "restart")
		machine, err := f.ClientSet.CoreV1().Nodes().Get(ctx, pod.Spec.NodeName, metav1.GetOptions{})
		framework.ExpectNoError(err)
		var summary statsapi.Summary
		framework.ExpectNoError(json.Unmarshal(getFromKubelet(ctx, f, machine, "/stats/summary"), &summary))
		const usageBytes = 800 << 20
		kubelet.restart(ctx, fmt.Sprintf("EVICTION_HARD=memory.available<%d", *summary.Node.Memory.AvailableBytes-usageBytes/2))
		greedy := sleepingContainer("greedy")
		greedy.VolumeMounts = []v1.VolumeMount{{Name: "memory", MountPath: "/memory"}}
		// The kubelet reads the node's usage on demand, but ranks pods by statistics that can be 15
		// seconds old. Use some memory early, so that this pod ranks first when the threshold is crossed.
		greedy.Command[2] = fmt.Sprintf("dd if=/dev/zero of=/memory/early bs=1M count=50; sleep 30; dd if=/dev/zero of=/memory/file bs=1M count=%d; %s", usageBytes>>20, greedy.Command[2])
		patchDynamic(ctx, f, pod.Name, patchToAdd(greedy))
		framework.ExpectNoError(e2epod.WaitForPodTerminatedInNamespace(ctx, f.ClientSet, pod.Name, "Evicted", f.Namespace.Name))
		// The kubelet deletes the containers of any evicted pod as soon as they exit. The pod can
		// therefore be Failed before its container statuses are final, and "removed" loses its status.
		waitForContainer(ctx, f, pod.Name, "main", isTerminated)
		waitForContainer(ctx, f, pod.Name, "greedy", isTerminated)

		ginkgo.By("adding a container to a BestEffort pod, which the kubelet defers while the node reports memory pressure")
		patchDynamic(ctx, f, otherPod.Name, patchToAdd(sleepingContainer("later")))
		deferred := waitForContainer(ctx, f, otherPod.Name, "later", isWaitingFor(v1.ContainerReasonUnallocated))
		_, condition := podutil.GetPodCondition(&deferred.Status, v1.PodResizePending)
		gomega.Expect(condition).To(gomega.HaveField("Reason", v1.PodReasonDeferred), "condition PodResizePending")
		expectUntouched(otherPod, waitForContainer(ctx, f, otherPod.Name, "later", isRunning), "main")
	})
})
