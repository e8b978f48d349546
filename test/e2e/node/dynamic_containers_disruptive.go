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
	"slices"
	"time"

	"github.com/onsi/ginkgo/v2"
	"github.com/onsi/gomega"
	v1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/apimachinery/pkg/util/wait"
	podutil "k8s.io/kubernetes/pkg/api/v1/pod"
	"k8s.io/kubernetes/pkg/features"
	"k8s.io/kubernetes/test/e2e/framework"
	e2epod "k8s.io/kubernetes/test/e2e/framework/pod"
	admissionapi "k8s.io/pod-security-admission/api"
	"k8s.io/utils/ptr"
)

var _ = SIGDescribe("Dynamic Containers when the kubelet restarts", framework.WithFeatureGate(features.DynamicContainers), framework.WithDisruptive(), framework.WithSerial(), func() {
	f := framework.NewDefaultFramework("dynamic-containers-disruptive")
	f.NamespacePodSecurityLevel = admissionapi.LevelBaseline
	ginkgo.BeforeEach(func(ctx context.Context) { waitForTerminatingNamespaces(ctx, f) })

	var podClient *e2epod.PodClient
	var kubelet, containerd *localDaemon
	ginkgo.BeforeEach(func(ctx context.Context) {
		podClient = e2epod.NewPodClient(f)
		kubelet = newLocalDaemon("kubelet")
		containerd = newLocalDaemon("containerd")
		ginkgo.DeferCleanup(kubelet.start)
	})

	ginkgo.It("should start a container exactly once if it was allocated just before the restart", func(ctx context.Context) {
		pod := podClient.CreateSync(ctx, dynamicPod("main"))

		ginkgo.By("allocating a container while the container runtime is unresponsive")
		ginkgo.DeferCleanup(containerd.signal, "CONT")
		var added string
		for attempt := 0; added == ""; attempt++ {
			gomega.Expect(attempt).To(gomega.BeNumerically("<", 30), "attempts to allocate a container")
			name := fmt.Sprintf("w%d", attempt)
			containerd.signal(ctx, "STOP")
			patchDynamic(ctx, f, pod.Name, patchToAdd(sleepingContainer(name)))
			// An attempt can time out: every two seconds, the kubelet calls the container runtime and
			// allocates nothing until the call returns.
			err := wait.PollUntilContextTimeout(ctx, 50*time.Millisecond, time.Second, true, func(ctx context.Context) (bool, error) {
				pod, err := f.ClientSet.CoreV1().Pods(pod.Namespace).GetAllocated(ctx, pod.Name, metav1.GetOptions{})
				return err == nil && slices.Contains(specContainerNames(pod), name), nil
			})
			if err == nil {
				added = name
				kubelet.signal(ctx, "KILL")
			}
			containerd.signal(ctx, "CONT")
			if err != nil {
				pod = waitForContainer(ctx, f, pod.Name, name, isRunning)
			}
		}
		kubelet.start(ctx)

		withAdded := waitForContainer(ctx, f, pod.Name, added, func(s *v1.ContainerStatus) bool { return isRunning(s) && s.RestartCount == 0 })
		expectUntouched(pod, withAdded, "main")
		gomega.Consistently(ctx, func(ctx context.Context) (*v1.Pod, error) {
			return podClient.Get(ctx, pod.Name, metav1.GetOptions{})
		}).WithTimeout(5 * time.Second).Should(gomega.Satisfy(func(pod *v1.Pod) bool {
			expectUntouched(withAdded, pod, "main", added)
			return true
		}))
	})

	ginkgo.It("should preserve a deferred update without allocating it", func(ctx context.Context) {
		pod := createPodWithDeferredUpdate(ctx, f, podClient)
		kubelet.signal(ctx, "KILL")
		kubelet.start(ctx)
		expectDeferred(ctx, f, pod, 0)
		current, err := podClient.Get(ctx, pod.Name, metav1.GetOptions{})
		framework.ExpectNoError(err)
		expectUntouched(pod, current, "main", "old")
		gomega.Expect(specContainerNames(current)).To(gomega.Equal([]string{"main", "new"}), "containers in the desired spec")

		// Restart a container to ensure that the status comes from the restarted kubelet.
		sendSIGTERM(f, pod.Name, "main")
		restarted := waitForContainer(ctx, f, pod.Name, "main", func(s *v1.ContainerStatus) bool { return isRunning(s) && s.RestartCount == 1 })
		_, condition := podutil.GetPodCondition(&restarted.Status, v1.PodResizePending)
		gomega.Expect(condition).To(gomega.HaveField("Reason", v1.PodReasonDeferred), "condition PodResizePending")
	})

	ginkgo.It("should immediately allocate an update that was made while the kubelet was down", func(ctx context.Context) {
		pod := podClient.CreateSync(ctx, dynamicPod("main", "old"))
		kubelet.signal(ctx, "KILL")
		updateDynamic(ctx, f, pod.Name, func(pod *v1.Pod) {
			pod.Spec.Containers = []v1.Container{pod.Spec.Containers[0], sleepingContainer("new")}
		})
		// The kubelet receives this pod together with the update and starts it afterward, so the update
		// must be allocated by the time this pod is running.
		sentinel := dynamicPod("main")
		sentinel.Spec.NodeName = pod.Spec.NodeName
		sentinel = podClient.Create(ctx, sentinel)
		kubelet.start(ctx)
		framework.ExpectNoError(e2epod.WaitForPodNameRunningInNamespace(ctx, f.ClientSet, sentinel.Name, sentinel.Namespace))
		allocated, err := f.ClientSet.CoreV1().Pods(pod.Namespace).GetAllocated(ctx, pod.Name, metav1.GetOptions{})
		framework.ExpectNoError(err)
		gomega.Expect(specContainerNames(allocated)).To(gomega.Equal([]string{"main", "new"}), "the update must be allocated at startup, not by the periodic retry after 30s")
		waitForContainer(ctx, f, pod.Name, "new", isRunning)
		changed := waitForContainer(ctx, f, pod.Name, "old", isTerminated)
		expectUntouched(pod, changed, "main")
	})

	ginkgo.It("should resume terminating a removed container without resetting its grace period", func(ctx context.Context) {
		const grace = time.Minute
		pod := dynamicPod("main", "stubborn")
		pod.Spec.TerminationGracePeriodSeconds = ptr.To(int64(grace.Seconds()))
		pod.Spec.Volumes = []v1.Volume{{Name: "shared", VolumeSource: v1.VolumeSource{EmptyDir: &v1.EmptyDirVolumeSource{}}}}
		for i := range pod.Spec.Containers {
			pod.Spec.Containers[i].VolumeMounts = []v1.VolumeMount{{Name: "shared", MountPath: "/shared"}}
		}
		pod.Spec.Containers[1].Command = ignoreSIGTERM
		pod.Spec.Containers[1].Lifecycle = &v1.Lifecycle{PreStop: &v1.LifecycleHandler{
			Exec: &v1.ExecAction{Command: []string{"sh", "-c", "echo bye >>/shared/hooks"}},
		}}
		pod = podClient.CreateSync(ctx, pod)

		start := time.Now()
		patchDynamic(ctx, f, pod.Name, patchToRemove("stubborn"))
		time.Sleep(grace / 2)
		kubelet.signal(ctx, "KILL")
		waitForContainer(ctx, f, pod.Name, "stubborn", isRunning)
		kubelet.start(ctx)
		restarted := time.Now()
		removed := waitForContainer(ctx, f, pod.Name, "stubborn", isTerminated)
		gomega.Expect(time.Since(start)).To(gomega.BeNumerically(">=", grace), "the container must get its full grace period")
		gomega.Expect(time.Since(restarted)).To(gomega.BeNumerically("<", grace-5*time.Second), "the grace period must not be reset")
		gomega.Expect(e2epod.ExecCommandInContainer(f, pod.Name, "main", "cat", "/shared/hooks")).To(gomega.Equal("bye"), "the preStop hook must run exactly once")
		expectUntouched(pod, removed, "main")
		status, _ := podutil.GetContainerStatus(removed.Status.ContainerStatuses, "stubborn")
		gomega.Expect(status.State.Terminated.ExitCode).To(gomega.Equal(int32(137)), "exit code of a container that was killed")
		gomega.Expect(status.RestartCount).To(gomega.BeZero(), "a removed container must not be restarted")
	})

	ginkgo.It("should delete a pod with several terminating containers", func(ctx context.Context) {
		stubborn := []string{"stubborn0", "stubborn1", "stubborn2", "stubborn3", "stubborn4"}
		pod := dynamicPod(append([]string{"main"}, stubborn...)...)
		// The grace period is longer than the timeout for pod deletion.
		pod.Spec.TerminationGracePeriodSeconds = ptr.To[int64](600)
		for i := range stubborn {
			pod.Spec.Containers[i+1].Command = ignoreSIGTERM
		}
		pod = podClient.CreateSync(ctx, pod)
		updateDynamic(ctx, f, pod.Name, func(pod *v1.Pod) {
			pod.Spec.Containers = []v1.Container{pod.Spec.Containers[0], sleepingContainer("new")}
		})
		waitForContainer(ctx, f, pod.Name, "new", isRunning)
		framework.ExpectNoError(podClient.Delete(ctx, pod.Name, *metav1.NewDeleteOptions(10)))
		time.Sleep(time.Second)
		kubelet.signal(ctx, "KILL")
		kubelet.start(ctx)
		framework.ExpectNoError(e2epod.WaitForPodNotFoundInNamespace(ctx, f.ClientSet, pod.Name, pod.Namespace, f.Timeouts.PodDelete))
	})

	ginkgo.It("should keep the pod ready behind its Service", func(ctx context.Context) {
		// The long timeout keeps the probe from failing while the node is busy with the kubelet's
		// startup.
		ready := &v1.Probe{ProbeHandler: v1.ProbeHandler{Exec: &v1.ExecAction{Command: []string{"true"}}}, PeriodSeconds: 1, TimeoutSeconds: 60}
		pod := dynamicPod("main")
		pod.Labels = map[string]string{"name": "dynamic"}
		pod.Spec.Containers[0].ReadinessProbe = ready
		pod = podClient.CreateSync(ctx, pod)
		service, err := f.ClientSet.CoreV1().Services(f.Namespace.Name).Create(ctx, &v1.Service{
			ObjectMeta: metav1.ObjectMeta{Name: "dynamic"},
			Spec:       v1.ServiceSpec{Selector: pod.Labels, Ports: []v1.ServicePort{{Port: 80, TargetPort: intstr.FromInt32(80)}}},
		}, metav1.CreateOptions{})
		framework.ExpectNoError(err)
		watchedPod := watchTransitions(ctx, f, pod.Name)
		watchedEndpoint := watchEndpoint(ctx, f, service.Name)

		ginkgo.By("adding a container that becomes ready after a delay, and killing the kubelet")
		added := sleepingContainer("w")
		added.Command[2] = "(sleep 10; touch /tmp/ready) & " + added.Command[2]
		added.ReadinessProbe = &v1.Probe{
			ProbeHandler:  v1.ProbeHandler{Exec: &v1.ExecAction{Command: []string{"test", "-f", "/tmp/ready"}}},
			PeriodSeconds: 1, TimeoutSeconds: 60,
		}
		patchDynamic(ctx, f, pod.Name, patchToAdd(added))
		waitForContainer(ctx, f, pod.Name, "w", func(s *v1.ContainerStatus) bool { return s.Ready })
		kubelet.signal(ctx, "KILL")
		kubelet.start(ctx)
		time.Sleep(10 * time.Second)

		ginkgo.By("adding a container whose image cannot be pulled, and removing it")
		absent := sleepingContainer("absent")
		absent.Image = "registry.invalid/absent:1"
		patchDynamic(ctx, f, pod.Name, patchToAdd(absent))
		waitForContainer(ctx, f, pod.Name, "absent", func(s *v1.ContainerStatus) bool {
			return s.State.Waiting != nil && slices.Contains([]string{"ErrImagePull", "ImagePullBackOff"}, s.State.Waiting.Reason)
		})
		patchDynamic(ctx, f, pod.Name, patchToRemove("absent"))
		framework.ExpectNoError(e2epod.WaitTimeoutForPodReadyInNamespace(ctx, f.ClientSet, pod.Name, pod.Namespace, f.Timeouts.PodStart))

		ginkgo.By("removing the first added container")
		patchDynamic(ctx, f, pod.Name, patchToRemove("w"))
		removed := waitForContainer(ctx, f, pod.Name, "w", isTerminated)
		expectUntouched(pod, removed, "main")

		transitions := watchedPod()
		endpoint := watchedEndpoint()
		ginkgo.AddReportEntry("Observed endpoint states", endpoint)
		gomega.Expect(transitions).To(gomega.Equal([]string{
			"Running, Ready=True",
			"Running, Ready=False", // w has been allocated and is not ready
			"Running, Ready=True",  // w is ready; the kubelet is killed and restarted
			"Running, Ready=False", // absent has been allocated
			"Running, Ready=True",  // absent is removed, then w is removed
		}))
		// The EndpointSlice controller reads only the latest pod state, so it can skip transitions.
		gomega.Expect(endpoint[len(endpoint)-1]).To(gomega.Equal("ready"))
		gomega.Expect(len(endpoint)).To(gomega.BeNumerically("<=", len(transitions)))
	})
})

func specContainerNames(pod *v1.Pod) []string {
	if pod == nil {
		return nil
	}
	var names []string
	for _, c := range pod.Spec.Containers {
		names = append(names, c.Name)
	}
	return names
}

// watchEndpoint watches the only endpoint of a service until the returned function is called. That
// function returns the sequence of observed readiness states.
func watchEndpoint(ctx context.Context, f *framework.Framework, service string) func() []string {
	ginkgo.GinkgoHelper()
	ctx, cancel := context.WithCancel(ctx)
	watcher, err := f.ClientSet.DiscoveryV1().EndpointSlices(f.Namespace.Name).Watch(ctx, metav1.ListOptions{LabelSelector: discoveryv1.LabelServiceName + "=" + service})
	framework.ExpectNoError(err)
	result := make(chan []string)
	go func() {
		defer ginkgo.GinkgoRecover()
		var states []string
		for event := range watcher.ResultChan() {
			slice, ok := event.Object.(*discoveryv1.EndpointSlice)
			if !ok || len(slice.Endpoints) == 0 {
				continue
			}
			state := "not ready"
			if ptr.Deref(slice.Endpoints[0].Conditions.Ready, false) {
				state = "ready"
			}
			if len(states) == 0 || states[len(states)-1] != state {
				states = append(states, state)
			}
		}
		result <- states
	}()
	return func() []string {
		// Allow time for the last event to arrive.
		time.Sleep(2 * time.Second)
		watcher.Stop()
		cancel()
		return <-result
	}
}
