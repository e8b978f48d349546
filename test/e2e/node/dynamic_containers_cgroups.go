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
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/onsi/ginkgo/v2"
	"github.com/onsi/gomega"
	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	statsapi "k8s.io/kubelet/pkg/apis/stats/v1alpha1"
	podutil "k8s.io/kubernetes/pkg/api/v1/pod"
	"k8s.io/kubernetes/pkg/features"
	"k8s.io/kubernetes/test/e2e/common/node/framework/cgroups"
	"k8s.io/kubernetes/test/e2e/framework"
	e2epod "k8s.io/kubernetes/test/e2e/framework/pod"
	e2eskipper "k8s.io/kubernetes/test/e2e/framework/skipper"
	admissionapi "k8s.io/pod-security-admission/api"
)

var _ = SIGDescribe("Dynamic Containers with cgroup v2", framework.WithFeatureGate(features.DynamicContainers), func() {
	f := framework.NewDefaultFramework("dynamic-containers-cgroups")
	// The first container of each pod mounts the node's cgroup hierarchy as a hostPath volume.
	f.NamespacePodSecurityLevel = admissionapi.LevelPrivileged

	ginkgo.It("should update the pod cgroup when containers with and without limits are added and removed", func(ctx context.Context) {
		alone := map[string]string{"memory.max": "67108864", "cpu.max": "50000 100000", "memory.oom.group": "0"}
		both := map[string]string{"memory.max": "134217728", "cpu.max": "100000 100000", "memory.oom.group": "0"}
		unlimited := map[string]string{"memory.max": "max", "cpu.max": "max 100000", "memory.oom.group": "0"}
		main := containerWithLimits("main", "500m", "64Mi")
		// Make the pod Burstable so that containers without limits can be added.
		main.Resources.Requests = v1.ResourceList{v1.ResourceCPU: resource.MustParse("50m")}
		pod := createCgroupPod(ctx, f, noPodChanges, main)
		expectPodCgroup(ctx, f, pod, alone)

		patchDynamic(ctx, f, pod.Name, patchToAdd(containerWithLimits("limited", "500m", "64Mi")))
		waitForContainer(ctx, f, pod.Name, "limited", isRunning)
		expectPodCgroup(ctx, f, pod, both)
		gomega.Expect(e2epod.ExecCommandInContainer(f, pod.Name, "limited", "cat", "/sys/fs/cgroup/memory.max", "/sys/fs/cgroup/cpu.max")).
			To(gomega.Equal("67108864\n50000 100000"), "cgroup of the added container")

		patchDynamic(ctx, f, pod.Name, patchToAdd(sleepingContainer("unlimited")))
		waitForContainer(ctx, f, pod.Name, "unlimited", isRunning)
		expectPodCgroup(ctx, f, pod, unlimited)

		patchDynamic(ctx, f, pod.Name, patchToRemove("unlimited"))
		waitForContainer(ctx, f, pod.Name, "unlimited", isTerminated)
		expectPodCgroup(ctx, f, pod, both)

		patchDynamic(ctx, f, pod.Name, patchToRemove("limited"))
		after := waitForContainer(ctx, f, pod.Name, "limited", isTerminated)
		expectPodCgroup(ctx, f, pod, alone)
		expectUntouched(pod, after, "main")
	})

	ginkgo.It("should lower the pod memory limit after removing a container that filled the page cache", func(ctx context.Context) {
		pod := createCgroupPod(ctx, f, noPodChanges, containerWithLimits("main", "500m", "64Mi"))
		writer := containerWithLimits("writer", "500m", "192Mi")
		writer.Command[2] = "dd if=/dev/zero of=/file bs=1M count=160 && sync && cat /file >/dev/null && touch /written; " + writer.Command[2]
		writer.ReadinessProbe = &v1.Probe{ProbeHandler: v1.ProbeHandler{Exec: &v1.ExecAction{Command: []string{"test", "-f", "/written"}}}, PeriodSeconds: 1, TimeoutSeconds: 60}
		patchDynamic(ctx, f, pod.Name, patchToAdd(writer))
		waitForContainer(ctx, f, pod.Name, "writer", func(s *v1.ContainerStatus) bool { return s.Ready })
		expectPodCgroup(ctx, f, pod, map[string]string{"memory.max": fmt.Sprint(256 << 20)})

		patchDynamic(ctx, f, pod.Name, patchToRemove("writer"))
		waitForContainer(ctx, f, pod.Name, "writer", isTerminated)
		expectPodCgroup(ctx, f, pod, map[string]string{"memory.max": fmt.Sprint(64 << 20)})

		ginkgo.By("verifying that another container can be added")
		patchDynamic(ctx, f, pod.Name, patchToAdd(containerWithLimits("next", "500m", "32Mi")))
		after := waitForContainer(ctx, f, pod.Name, "next", isRunning)
		expectPodCgroup(ctx, f, pod, map[string]string{"memory.max": fmt.Sprint(96 << 20)})
		expectUntouched(pod, after, "main")
	})

	ginkgo.It("should not lower the pod memory limit below the current usage", func(ctx context.Context) {
		pod := createCgroupPod(ctx, f, func(pod *v1.Pod) {
			pod.Spec.Volumes = []v1.Volume{{Name: "shared", VolumeSource: v1.VolumeSource{EmptyDir: &v1.EmptyDirVolumeSource{Medium: v1.StorageMediumMemory}}}}
			pod.Spec.Containers[0].VolumeMounts = []v1.VolumeMount{{Name: "shared", MountPath: "/shared"}}
			// Make the pod Burstable so that it can have a container without limits.
			pod.Spec.Containers[0].Resources.Requests = v1.ResourceList{v1.ResourceCPU: resource.MustParse("50m")}
			// Create the pod with the writer. Otherwise, the size of the volume would be capped at the
			// memory limit of the main container.
			writer := sleepingContainer("writer")
			writer.VolumeMounts = []v1.VolumeMount{{Name: "shared", MountPath: "/shared"}}
			writer.Command[2] = "dd if=/dev/zero of=/shared/file bs=1M count=100 && touch /written; " + writer.Command[2]
			writer.ReadinessProbe = &v1.Probe{ProbeHandler: v1.ProbeHandler{Exec: &v1.ExecAction{Command: []string{"test", "-f", "/written"}}}, PeriodSeconds: 1, TimeoutSeconds: 60}
			pod.Spec.Containers = append(pod.Spec.Containers, writer)
		}, containerWithLimits("main", "500m", "64Mi"))
		waitForContainer(ctx, f, pod.Name, "writer", func(s *v1.ContainerStatus) bool { return s.Ready })
		patchDynamic(ctx, f, pod.Name, patchToRemove("writer"))
		waitForContainer(ctx, f, pod.Name, "writer", isTerminated)

		// The file is now charged to the pod cgroup. If the kubelet lowered the pod's limit to the limit
		// of the main container, the kernel would OOM-kill that container.
		gomega.Consistently(ctx, func(g gomega.Gomega, ctx context.Context) {
			current, err := e2epod.NewPodClient(f).Get(ctx, pod.Name, metav1.GetOptions{})
			g.Expect(err).To(gomega.Succeed())
			expectUntouched(pod, current, "main")
		}).WithTimeout(15 * time.Second).WithPolling(time.Second).Should(gomega.Succeed())
		e2epod.ExecCommandInContainer(f, pod.Name, "main", "rm", "/shared/file")
		expectPodCgroup(ctx, f, pod, map[string]string{"memory.max": fmt.Sprint(64 << 20)})
		current, err := e2epod.NewPodClient(f).Get(ctx, pod.Name, metav1.GetOptions{})
		framework.ExpectNoError(err)
		expectUntouched(pod, current, "main")
	})

	ginkgo.It("should OOM-kill all processes of an added container without affecting other containers", func(ctx context.Context) {
		pod := createCgroupPod(ctx, f, noPodChanges, containerWithLimits("main", "500m", "64Mi"))
		greedy := containerWithLimits("greedy", "500m", "32Mi")
		// PID 1 uses little memory. It is killed only because it shares a cgroup with the process that
		// exceeds the limit.
		greedy.Command = []string{"sh", "-c", "sleep 3; tail /dev/zero & trap 'exit 0' TERM; while true; do sleep 0.1; done"}
		patchDynamic(ctx, f, pod.Name, patchToAdd(greedy))
		killed := waitForContainer(ctx, f, pod.Name, "greedy", func(s *v1.ContainerStatus) bool {
			terminated := s.State.Terminated
			if terminated == nil {
				terminated = s.LastTerminationState.Terminated
			}
			// containerd can miss the OOM event if systemd removes the cgroup first.
			return terminated != nil && terminated.Reason == "OOMKilled" && terminated.ExitCode == 137
		})
		expectUntouched(pod, killed, "main")

		patchDynamic(ctx, f, pod.Name, patchToRemove("greedy"))
		waitForContainer(ctx, f, pod.Name, "greedy", isTerminated)
		expectPodCgroup(ctx, f, pod, map[string]string{"memory.max": fmt.Sprint(64 << 20)})
	})

	ginkgo.It("should report PSI metrics for an added container while it is running", func(ctx context.Context) {
		pod := createCgroupPod(ctx, f, noPodChanges, containerWithLimits("main", "500m", "64Mi"))
		busy := containerWithLimits("busy", "500m", "32Mi")
		busy.Command = []string{"sh", "-c", "while true; do :; done"}
		patchDynamic(ctx, f, pod.Name, patchToAdd(busy))
		waitForContainer(ctx, f, pod.Name, "busy", isRunning)
		node, err := f.ClientSet.CoreV1().Nodes().Get(ctx, pod.Spec.NodeName, metav1.GetOptions{})
		framework.ExpectNoError(err)
		pressure := func(ctx context.Context) (map[string]uint64, error) {
			var summary statsapi.Summary
			if err := json.Unmarshal(getFromKubelet(ctx, f, node, "/stats/summary"), &summary); err != nil {
				return nil, err
			}
			stallTimes := map[string]uint64{}
			for _, p := range summary.Pods {
				for _, c := range p.Containers {
					if p.PodRef.UID == string(pod.UID) && c.CPU != nil && c.CPU.PSI != nil {
						stallTimes[c.Name] = c.CPU.PSI.Some.Total
					}
				}
			}
			return stallTimes, nil
		}
		// PSI can be disabled in the kernel.
		if e2epod.ExecCommandInContainer(f, pod.Name, "main", "sh", "-c", "cat /proc/pressure/cpu 2>/dev/null || true") == "" {
			e2eskipper.Skipf("the node's kernel does not report pressure stall information (PSI)")
		}
		gomega.Eventually(ctx, pressure).WithTimeout(f.Timeouts.PodStart).Should(gomega.And(
			gomega.HaveKey("main"), gomega.HaveKeyWithValue("busy", gomega.BeNumerically(">", 0))))
		patchDynamic(ctx, f, pod.Name, patchToRemove("busy"))
		waitForContainer(ctx, f, pod.Name, "busy", isTerminated)
		gomega.Eventually(ctx, pressure).WithTimeout(f.Timeouts.PodStart).Should(gomega.And(
			gomega.HaveKey("main"), gomega.Not(gomega.HaveKey("busy"))))
	})
})

var _ = SIGDescribe("Dynamic Containers with non-default kubelet memory settings", framework.WithFeatureGate(features.DynamicContainers), framework.WithDisruptive(), framework.WithSerial(), func() {
	f := framework.NewDefaultFramework("dynamic-containers-memory")
	f.NamespacePodSecurityLevel = admissionapi.LevelPrivileged
	ginkgo.BeforeEach(func(ctx context.Context) { waitForTerminatingNamespaces(ctx, f) })

	var kubelet *localDaemon
	ginkgo.BeforeEach(func(ctx context.Context) {
		kubelet = newLocalDaemon("kubelet")
		ginkgo.DeferCleanup(func(ctx context.Context) { kubelet.restart(ctx) })
	})
	restartWith := func(ctx context.Context, settings string) {
		ginkgo.GinkgoHelper()
		const dropIn = "/run/dynamic-containers-e2e"
		node := kubelet.cluster(ctx)
		node.runOnNode(ctx, "sh", "-c", fmt.Sprintf(`mkdir -p %[1]s; echo '{"apiVersion": "kubelet.config.k8s.io/v1beta1", "kind": "KubeletConfiguration", %[2]s}' >%[1]s/e2e.conf`, dropIn, settings))
		ginkgo.DeferCleanup(node.runOnNode, "rm", "-r", dropIn)
		kubelet.restart(ctx, "KUBELET_FLAGS=--config-dir="+dropIn)
	}

	ginkgo.It("should add only containers without swap to a pod that can use swap", func(ctx context.Context) {
		kubelet.restart(ctx, "LIMITED_SWAP=true")
		pod := dynamicPod()
		pod.Spec.Containers = []v1.Container{containerWithMemory("main", "64Mi", "128Mi"), containerWithMemory("old", "64Mi", "128Mi")}
		pod = e2epod.NewPodClient(f).CreateSync(ctx, pod)
		skipUnlessCgroupV2(f, pod)
		swapLimit := func(container string) string {
			ginkgo.GinkgoHelper()
			return e2epod.ExecCommandInContainer(f, pod.Name, container, "cat", "/sys/fs/cgroup/memory.swap.max")
		}
		if swapLimit("main") == "0" {
			e2eskipper.Skipf("the node has no swap")
		}
		// The added container gets no swap, because its memory request equals its limit.
		patchDynamic(ctx, f, pod.Name, patchToAdd(containerWithMemory("no-swap", "64Mi", "64Mi")))
		waitForContainer(ctx, f, pod.Name, "no-swap", isRunning)
		gomega.Expect(swapLimit("no-swap")).To(gomega.Equal("0"), "swap limit of the added container")

		patchDynamic(ctx, f, pod.Name, patchToAdd(containerWithMemory("new", "64Mi", "128Mi")))
		infeasible := waitForContainer(ctx, f, pod.Name, "new", isWaitingFor(v1.ContainerReasonUnallocated))
		_, condition := podutil.GetPodCondition(&infeasible.Status, v1.PodResizePending)
		gomega.Expect(condition).To(gomega.HaveField("Reason", v1.PodReasonInfeasible), "condition PodResizePending")

		patchDynamic(ctx, f, pod.Name, patchToRemove("new"))
		patchDynamic(ctx, f, pod.Name, patchToRemove("old"))
		expectUntouched(pod, waitForContainer(ctx, f, pod.Name, "old", isTerminated), "main")
	})

	ginkgo.It("should update memory.high and memory.low of the pod when containers are added and removed", func(ctx context.Context) {
		restartWith(ctx, `"memoryThrottlingFactor": 0.5, "memoryReservationPolicy": "TieredReservation"`)
		files := func(max, high, low int64) map[string]string {
			return map[string]string{"memory.max": fmt.Sprint(max << 20), "memory.high": fmt.Sprint(high << 20), "memory.low": fmt.Sprint(low << 20)}
		}
		// Only pods with pod-level resources have memory.high, which is halfway between the request and
		// the limit here. The pod-level memory values are defaulted from the initial containers, so each
		// update must adjust them.
		pod := createCgroupPod(ctx, f, func(pod *v1.Pod) {
			pod.Spec.Resources = &v1.ResourceRequirements{Limits: v1.ResourceList{v1.ResourceCPU: resource.MustParse("1")}}
		}, containerWithMemory("main", "32Mi", "64Mi"))
		expectPodCgroup(ctx, f, pod, files(64, 48, 32))
		updateDynamic(ctx, f, pod.Name, func(pod *v1.Pod) {
			pod.Spec.Containers = append(pod.Spec.Containers, containerWithMemory("added", "32Mi", "64Mi"))
			pod.Spec.Resources.Requests[v1.ResourceMemory] = resource.MustParse("64Mi")
			pod.Spec.Resources.Limits[v1.ResourceMemory] = resource.MustParse("128Mi")
		})
		waitForContainer(ctx, f, pod.Name, "added", isRunning)
		expectPodCgroup(ctx, f, pod, files(128, 96, 64))
		updateDynamic(ctx, f, pod.Name, func(pod *v1.Pod) {
			pod.Spec.Containers = pod.Spec.Containers[:1]
			pod.Spec.Resources.Requests[v1.ResourceMemory] = resource.MustParse("32Mi")
			pod.Spec.Resources.Limits[v1.ResourceMemory] = resource.MustParse("64Mi")
		})
		expectUntouched(pod, waitForContainer(ctx, f, pod.Name, "added", isTerminated), "main")
		expectPodCgroup(ctx, f, pod, files(64, 48, 32))
	})

	ginkgo.It("should OOM-kill only a single process when singleProcessOOMKill is enabled", func(ctx context.Context) {
		restartWith(ctx, `"singleProcessOOMKill": true`)
		// The pod is Burstable because it has no CPU limits.
		pod := dynamicPod()
		pod.Spec.Containers = []v1.Container{containerWithMemory("main", "16Mi", "32Mi")}
		pod = e2epod.NewPodClient(f).CreateSync(ctx, pod)
		greedy := containerWithMemory("greedy", "32Mi", "32Mi")
		greedy.Command[2] = "tail /dev/zero; echo exited with $?; " + greedy.Command[2]
		patchDynamic(ctx, f, pod.Name, patchToAdd(greedy))
		waitForLog(ctx, f, pod.Name, "greedy", "exited with 137")
		expectUntouched(pod, waitForContainer(ctx, f, pod.Name, "greedy", func(s *v1.ContainerStatus) bool { return isRunning(s) && s.RestartCount == 0 }), "main")
	})
})

func noPodChanges(*v1.Pod) {}

// containerWithLimits returns a container with the given limits and a small CPU request, so that
// several fit on the node. With a CPU limit below 500m, containers take minutes to start on a slow
// machine, because the container runtime starts them within the pod's limits.
func containerWithLimits(name, cpu, memory string) v1.Container {
	c := sleepingContainer(name)
	c.Resources.Limits = v1.ResourceList{v1.ResourceCPU: resource.MustParse(cpu), v1.ResourceMemory: resource.MustParse(memory)}
	c.Resources.Requests = v1.ResourceList{v1.ResourceCPU: resource.MustParse("50m")}
	return c
}

func containerWithMemory(name, request, limit string) v1.Container {
	c := sleepingContainer(name)
	c.Resources.Requests = v1.ResourceList{v1.ResourceMemory: resource.MustParse(request)}
	c.Resources.Limits = v1.ResourceList{v1.ResourceMemory: resource.MustParse(limit)}
	return c
}

// createCgroupPod creates a pod whose first container mounts the node's cgroup hierarchy. The spec
// is skipped if the node uses cgroup v1.
func createCgroupPod(ctx context.Context, f *framework.Framework, change func(*v1.Pod), main v1.Container) *v1.Pod {
	ginkgo.GinkgoHelper()
	pod := dynamicPod()
	pod.Spec.Containers = []v1.Container{main}
	change(pod)
	cgroups.ConfigureHostPathForPodCgroup(pod)
	pod = e2epod.NewPodClient(f).CreateSync(ctx, pod)
	skipUnlessCgroupV2(f, pod)
	return pod
}

// skipUnlessCgroupV2 skips the spec if the node uses cgroup v1. Unlike the framework's helper, it
// fails on an exec error instead of assuming cgroup v1.
func skipUnlessCgroupV2(f *framework.Framework, pod *v1.Pod) {
	ginkgo.GinkgoHelper()
	if !strings.Contains(e2epod.ExecCommandInContainer(f, pod.Name, "main", "ls", "/sys/fs/cgroup"), "cgroup.controllers") {
		e2eskipper.Skipf("the node uses cgroup v1")
	}
}

// expectPodCgroup waits until the files in the pod cgroup match want, which maps file names to
// contents.
func expectPodCgroup(ctx context.Context, f *framework.Framework, pod *v1.Pod, want map[string]string) {
	ginkgo.GinkgoHelper()
	gomega.Eventually(ctx, readPodCgroup).WithArguments(f, pod, want).WithTimeout(f.Timeouts.PodStart).Should(gomega.Equal(want), "cgroup of the pod")
}

// readPodCgroup returns the contents of the pod cgroup files that are named by the keys of wanted.
func readPodCgroup(f *framework.Framework, pod *v1.Pod, wanted map[string]string) (map[string]string, error) {
	// The systemd cgroup driver replaces the dashes in the pod UID with underscores.
	script := fmt.Sprintf(`cd "$(find /sysfscgroup -type d -name '*%s*' -o -type d -name '*%s*' | head -n 1)" && grep -H . %s`,
		pod.UID, strings.ReplaceAll(string(pod.UID), "-", "_"), strings.Join(slices.Sorted(maps.Keys(wanted)), " "))
	output, stderr, err := e2epod.ExecCommandInContainerWithFullOutput(f, pod.Name, pod.Spec.Containers[0].Name, "sh", "-c", script)
	if err != nil {
		return nil, fmt.Errorf("%w: %s", err, stderr)
	}
	contents := map[string]string{}
	for line := range strings.Lines(output) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), ":")
		contents[name] = value
	}
	return contents, nil
}
