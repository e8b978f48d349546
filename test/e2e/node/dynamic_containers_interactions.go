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
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"time"

	"github.com/onsi/ginkgo/v2"
	"github.com/onsi/gomega"
	v1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/kubernetes/pkg/features"
	"k8s.io/kubernetes/test/e2e/framework"
	e2epod "k8s.io/kubernetes/test/e2e/framework/pod"
	e2eskipper "k8s.io/kubernetes/test/e2e/framework/skipper"
	admissionapi "k8s.io/pod-security-admission/api"
	"k8s.io/utils/ptr"
)

var _ = SIGDescribe("Dynamic Containers with other pod features", framework.WithFeatureGate(features.DynamicContainers), func() {
	f := framework.NewDefaultFramework("dynamic-containers-interactions")
	f.NamespacePodSecurityLevel = admissionapi.LevelBaseline

	var podClient *e2epod.PodClient
	ginkgo.BeforeEach(func() {
		podClient = e2epod.NewPodClient(f)
	})

	for _, tc := range []struct {
		policy   v1.RestartPolicy
		exitCode int
		phase    v1.PodPhase
	}{
		{v1.RestartPolicyNever, 0, v1.PodSucceeded},
		{v1.RestartPolicyNever, 1, v1.PodFailed},
		{v1.RestartPolicyOnFailure, 0, v1.PodSucceeded},
	} {
		ginkgo.It(fmt.Sprintf("should move a pod with restartPolicy %s to %s only after removed containers have also exited", tc.policy, tc.phase), func(ctx context.Context) {
			pod := dynamicPod("main", "stubborn")
			pod.Spec.RestartPolicy = tc.policy
			// Use a long grace period so that the removed container runs until the test tells it to exit.
			pod.Spec.TerminationGracePeriodSeconds = ptr.To[int64](600)
			pod.Spec.Containers[0].Command[2] = fmt.Sprintf("trap 'exit %d' TERM; sleep 86400 & wait", tc.exitCode)
			pod.Spec.Containers[1].Command[2] = "trap '' TERM; until [ -e /tmp/end ]; do sleep 0.5; done; exit 3"
			pod = podClient.CreateSync(ctx, pod)

			sendSIGTERM(f, pod.Name, "main")
			waitForContainer(ctx, f, pod.Name, "main", isTerminated)
			patchDynamic(ctx, f, pod.Name, patchToAdd(sleepingContainer("short")))
			running := waitForContainer(ctx, f, pod.Name, "short", isRunning)
			gomega.Expect(running.Status.Phase).To(gomega.Equal(v1.PodRunning))

			ginkgo.By("removing a container that keeps running after all other containers exit")
			patchDynamic(ctx, f, pod.Name, patchToRemove("stubborn"))
			sendSIGTERM(f, pod.Name, "short")
			running = waitForContainer(ctx, f, pod.Name, "short", isTerminated)
			gomega.Expect(running.Status.Phase).To(gomega.Equal(v1.PodRunning), "a removed container is still running")
			createExitFile(ctx, f, pod.Name, "stubborn", "/tmp/end")
			framework.ExpectNoError(e2epod.WaitForPodNoLongerRunningInNamespace(ctx, f.ClientSet, pod.Name, pod.Namespace))
			finished := waitForContainer(ctx, f, pod.Name, "stubborn", func(s *v1.ContainerStatus) bool {
				return isTerminated(s) && s.State.Terminated.ExitCode == 3
			})
			gomega.Expect(finished.Status.Phase).To(gomega.Equal(tc.phase), "the exit code of a removed container must not affect the phase")
		})
	}

	ginkgo.It("should evict a pod within its grace period while a removed container ignores SIGTERM", func(ctx context.Context) {
		const grace = time.Minute
		pod := dynamicPod("main", "stubborn")
		pod.Spec.TerminationGracePeriodSeconds = ptr.To(int64(grace.Seconds()))
		pod.Spec.Containers[1].Command = ignoreSIGTERM
		pod = podClient.CreateSync(ctx, pod)

		patchDynamic(ctx, f, pod.Name, patchToRemove("stubborn"))
		time.Sleep(time.Second)
		start := time.Now()
		framework.ExpectNoError(f.ClientSet.PolicyV1().Evictions(pod.Namespace).Evict(ctx, &policyv1.Eviction{ObjectMeta: metav1.ObjectMeta{Name: pod.Name, Namespace: pod.Namespace}}))
		framework.ExpectNoError(e2epod.WaitForPodNotFoundInNamespace(ctx, f.ClientSet, pod.Name, pod.Namespace, f.Timeouts.PodDelete))
		gomega.Expect(time.Since(start)).To(gomega.BeNumerically("<", 2*grace-5*time.Second), "the eviction must take less than two grace periods")
	})

	ginkgo.It("should share pod-level resources with an added container", func(ctx context.Context) {
		pod := dynamicPod("main", "old")
		pod.Spec.Resources = &v1.ResourceRequirements{
			Requests: v1.ResourceList{v1.ResourceCPU: resource.MustParse("20m"), v1.ResourceMemory: resource.MustParse("20Mi")},
			Limits:   v1.ResourceList{v1.ResourceCPU: resource.MustParse("200m"), v1.ResourceMemory: resource.MustParse("100Mi")},
		}
		pod = podClient.CreateSync(ctx, pod)

		ginkgo.By("adding a container whose requests exceed the pod-level requests")
		_, err := f.ClientSet.CoreV1().Pods(pod.Namespace).UpdateDynamic(ctx, pod.Name, withContainer(pod, "30m"), metav1.UpdateOptions{})
		gomega.Expect(err).To(gomega.MatchError(apierrors.IsInvalid, "IsInvalid"))

		ginkgo.By("adding a container that fits within the pod-level requests")
		updateDynamic(ctx, f, pod.Name, func(current *v1.Pod) {
			current.Spec.Containers = withContainer(current, "10m").Spec.Containers
		})
		waitForContainer(ctx, f, pod.Name, "new", isRunning)
		patchDynamic(ctx, f, pod.Name, patchToRemove("old"))
		changed := waitForContainer(ctx, f, pod.Name, "old", isTerminated)
		expectUntouched(pod, changed, "main")
		gomega.Expect(changed.Status.Resources).To(gomega.BeComparableTo(pod.Spec.Resources), "pod-level resources in the status")
	})

	ginkgo.It("should run an added container in the user namespace of its pod", func(ctx context.Context) {
		nodes, err := f.ClientSet.CoreV1().Nodes().List(ctx, metav1.ListOptions{})
		framework.ExpectNoError(err)
		for _, node := range nodes.Items {
			if !slices.ContainsFunc(node.Status.RuntimeHandlers, func(h v1.NodeRuntimeHandler) bool {
				return h.Name == "" && h.Features != nil && ptr.Deref(h.Features.UserNamespaces, false)
			}) {
				e2eskipper.Skipf("the container runtime of node %s does not support user namespaces", node.Name)
			}
		}
		pod := dynamicPod("main")
		pod.Spec.HostUsers = ptr.To(false)
		// The token volume is a tmpfs, and kernels before 6.3 do not support ID-mapped tmpfs mounts.
		pod.Spec.AutomountServiceAccountToken = ptr.To(false)
		pod = podClient.CreateSync(ctx, pod)
		patchDynamic(ctx, f, pod.Name, patchToAdd(sleepingContainer("w")))
		waitForContainer(ctx, f, pod.Name, "w", isRunning)

		users := e2epod.ExecCommandInContainer(f, pod.Name, "main", "cat", "/proc/self/uid_map")
		gomega.Expect(strings.Fields(users)[:2]).NotTo(gomega.Equal([]string{"0", "0"}), "root in the pod must not map to root on the node")
		gomega.Expect(e2epod.ExecCommandInContainer(f, pod.Name, "w", "cat", "/proc/self/uid_map")).To(gomega.Equal(users))
	})

	ginkgo.It("should restart a sidecar during an update and terminate it after removed containers", func(ctx context.Context) {
		pod := dynamicPod("main", "old")
		// All containers exit on SIGTERM, so the grace period never expires.
		pod.Spec.TerminationGracePeriodSeconds = ptr.To[int64](600)
		pod.Spec.Volumes = []v1.Volume{{Name: "shared", VolumeSource: v1.VolumeSource{EmptyDir: &v1.EmptyDirVolumeSource{}}}}
		mounts := []v1.VolumeMount{{Name: "shared", MountPath: "/shared"}}
		sidecar := sleepingContainer("sidecar")
		sidecar.RestartPolicy = ptr.To(v1.ContainerRestartPolicyAlways)
		// On SIGTERM, the sidecar reports whether the removed container has stopped writing.
		sidecar.Command[2] = "trap 'cp /shared/log /tmp/log; sleep 1; cmp /shared/log /tmp/log && echo removed container exited; exit 0' TERM; while true; do sleep 0.1; done"
		pod.Spec.InitContainers = []v1.Container{sidecar}
		pod.Spec.InitContainers[0].VolumeMounts = mounts
		pod.Spec.Containers[1].VolumeMounts = mounts
		pod.Spec.Containers[1].Command = []string{"sh", "-c", "trap 'for i in $(seq 30); do echo old runs >>/shared/log; sleep 0.1; done; exit 0' TERM; while true; do sleep 0.1; done"}
		pod = podClient.CreateSync(ctx, pod)

		ginkgo.By("terminating the sidecar while a container is added")
		added := sleepingContainer("new")
		added.Command[2] = "trap 'exit 0' TERM; echo trap installed; sleep 86400 & wait"
		patchDynamic(ctx, f, pod.Name, patchToAdd(added))
		sendSIGTERM(f, pod.Name, "sidecar")
		gomega.Eventually(ctx, func(ctx context.Context) (v1.ContainerStatus, error) {
			current, err := podClient.Get(ctx, pod.Name, metav1.GetOptions{})
			if err != nil {
				return v1.ContainerStatus{}, err
			}
			return current.Status.InitContainerStatuses[0], nil
		}).WithTimeout(f.Timeouts.PodStart).Should(gomega.Satisfy(func(s v1.ContainerStatus) bool { return isRunning(&s) && s.RestartCount == 1 }))
		expectUntouched(pod, waitForContainer(ctx, f, pod.Name, "new", isRunning), "main", "old")
		waitForLog(ctx, f, pod.Name, "new", "trap installed")

		ginkgo.By("deleting the pod while a removed container is terminating")
		stream, err := f.ClientSet.CoreV1().Pods(pod.Namespace).GetLogs(pod.Name, &v1.PodLogOptions{Container: "sidecar", Follow: true}).Stream(ctx)
		framework.ExpectNoError(err)
		defer stream.Close() //nolint:errcheck
		patchDynamic(ctx, f, pod.Name, patchToRemove("old"))
		framework.ExpectNoError(podClient.Delete(ctx, pod.Name, metav1.DeleteOptions{}))
		logs, err := io.ReadAll(stream)
		framework.ExpectNoError(err)
		// The kubelet may append an error to the stream if the container no longer exists.
		output, _, _ := strings.Cut(string(logs), "rpc error: ")
		gomega.Expect(output).To(gomega.Equal("removed container exited\n"))
	})
})

var _ = SIGDescribe("Dynamic Containers when node daemons crash", framework.WithFeatureGate(features.DynamicContainers), framework.WithDisruptive(), framework.WithSerial(), func() {
	f := framework.NewDefaultFramework("dynamic-containers-daemon-crash")
	f.NamespacePodSecurityLevel = admissionapi.LevelBaseline
	ginkgo.BeforeEach(func(ctx context.Context) { waitForTerminatingNamespaces(ctx, f) })

	var podClient *e2epod.PodClient
	var kubelet, containerd *localDaemon
	ginkgo.BeforeEach(func(ctx context.Context) {
		podClient = e2epod.NewPodClient(f)
		kubelet = newLocalDaemon("kubelet")
		containerd = newLocalDaemon("containerd")
		ginkgo.DeferCleanup(kubelet.start)
		ginkgo.DeferCleanup(containerd.start)
	})

	for _, tc := range []struct {
		daemon string
		kills  int
	}{{"containerd", 3}, {"kubelet", 10}} {
		ginkgo.It(fmt.Sprintf("should not lose or duplicate containers when %s is killed repeatedly", tc.daemon), func(ctx context.Context) {
			daemon := &localDaemon{kubelet.script, tc.daemon}
			pod := dynamicPod("main")
			// Use a short grace period, because some containers are removed before they install their
			// SIGTERM handler.
			pod.Spec.TerminationGracePeriodSeconds = ptr.To[int64](2)
			pod = podClient.CreateSync(ctx, pod)
			stop := make(chan struct{})
			stopped := make(chan string)
			go func() {
				defer ginkgo.GinkgoRecover()
				defer close(stopped)
				stopped <- replaceContainerUntil(ctx, f, pod.Name, stop)
			}()
			for i := range tc.kills {
				// Vary the delay to interrupt a different step of the replacement each time.
				time.Sleep(time.Second + time.Duration(i)*50*time.Millisecond)
				daemon.signal(ctx, "KILL")
				daemon.start(ctx)
			}
			close(stop)
			// If a kill interrupted this container's start, its second attempt runs, as in any other pod.
			waitForContainer(ctx, f, pod.Name, <-stopped, isRunning)

			updateDynamic(ctx, f, pod.Name, func(pod *v1.Pod) { pod.Spec.Containers[1] = sleepingContainer("other") })
			current := waitForLiveContainers(ctx, f, pod.Name, "main", "other")
			expectUntouched(pod, current, "main")
			gomega.Expect(len(current.Status.ContainerStatuses)).To(gomega.BeNumerically("<=", 2+maxRemovedContainerStatuses))
		})
	}

	ginkgo.It("should not block updates on an image pull", func(ctx context.Context) {
		// The registry hangs on every image request.
		requested := make(chan struct{}, 100)
		done := make(chan struct{})
		registry := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path != "/v2/" {
				requested <- struct{}{}
				<-done
			}
		}))
		defer registry.Close()
		defer close(done)
		pod := podClient.CreateSync(ctx, dynamicPod("main"))
		startPull := func(name string) {
			ginkgo.GinkgoHelper()
			pulled := sleepingContainer(name)
			pulled.Image = registry.Listener.Addr().String() + "/slow:1"
			patchDynamic(ctx, f, pod.Name, patchToAdd(pulled))
			gomega.Eventually(ctx, requested).WithTimeout(f.Timeouts.PodStart).Should(gomega.Receive())
			backOffs, err := f.ClientSet.CoreV1().Events(pod.Namespace).List(ctx, metav1.ListOptions{FieldSelector: "reason=BackOff,involvedObject.uid=" + string(pod.UID)})
			framework.ExpectNoError(err)
			gomega.Expect(backOffs.Items).To(gomega.BeEmpty(), "a canceled image pull must not cause a back-off")
		}

		startPull("first")
		patchDynamic(ctx, f, pod.Name, patchToAdd(sleepingContainer("added")))
		waitForContainer(ctx, f, pod.Name, "added", isRunning)
		patchDynamic(ctx, f, pod.Name, patchToRemove("first"))
		waitForLiveContainers(ctx, f, pod.Name, "main", "added")

		ginkgo.By("removing a container with an interrupted image pull while the kubelet is down")
		startPull("second")
		kubelet.signal(ctx, "KILL")
		patchDynamic(ctx, f, pod.Name, patchToRemove("second"))
		kubelet.start(ctx)
		waitForLiveContainers(ctx, f, pod.Name, "main", "added")

		ginkgo.By("removing a container after the restarted kubelet retries its image pull")
		startPull("third")
		kubelet.signal(ctx, "KILL")
		kubelet.start(ctx)
		gomega.Eventually(ctx, requested).WithTimeout(f.Timeouts.PodStart).Should(gomega.Receive())
		patchDynamic(ctx, f, pod.Name, patchToRemove("third"))
		expectUntouched(pod, waitForLiveContainers(ctx, f, pod.Name, "main", "added"), "main")
	})
})

// waitForLiveContainers waits until the given containers are running with no restarts and all other
// containers are terminated. It returns the pod.
func waitForLiveContainers(ctx context.Context, f *framework.Framework, podName string, containers ...string) *v1.Pod {
	ginkgo.GinkgoHelper()
	var found *v1.Pod
	gomega.Eventually(ctx, func(ctx context.Context) ([]string, error) {
		pod, err := f.ClientSet.CoreV1().Pods(f.Namespace.Name).Get(ctx, podName, metav1.GetOptions{})
		if err != nil {
			return nil, err
		}
		found = pod
		var live []string
		for _, s := range pod.Status.ContainerStatuses {
			switch {
			case isTerminated(&s):
			case isRunning(&s) && s.RestartCount == 0:
				live = append(live, s.Name)
			default:
				live = append(live, framework.PrettyPrintJSON(s))
			}
		}
		return live, nil
	}).WithTimeout(f.Timeouts.PodStart).Should(gomega.Equal(containers))
	return found
}

// replaceContainerUntil replaces a container about twice per second until stop is closed. It
// returns the name of the last container that it added.
func replaceContainerUntil(ctx context.Context, f *framework.Framework, podName string, stop <-chan struct{}) string {
	ginkgo.GinkgoHelper()
	// While the kubelet is down or behind, each replacement leaves a RemovalPending status. Let the
	// kubelet catch up before the pod reaches the limit of 256 containers.
	const maxStatuses = 200
	name := ""
	for i := 0; ; i++ {
		updateDynamic(ctx, f, podName, func(pod *v1.Pod) {
			if len(pod.Status.ContainerStatuses) < maxStatuses {
				pod.Spec.Containers = append(pod.Spec.Containers[:1], sleepingContainer(fmt.Sprintf("w%d", i)))
			}
			name = pod.Spec.Containers[1].Name
		})
		select {
		case <-stop:
			return name
		case <-time.After(450 * time.Millisecond):
		}
	}
}

func withContainer(pod *v1.Pod, cpu string) *v1.Pod {
	pod = pod.DeepCopy()
	// Avoid a conflict with status updates from the kubelet.
	pod.ResourceVersion = ""
	added := sleepingContainer("new")
	added.Resources.Requests = v1.ResourceList{v1.ResourceCPU: resource.MustParse(cpu)}
	pod.Spec.Containers = append(pod.Spec.Containers, added)
	return pod
}
