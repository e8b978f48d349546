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
	"io"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/onsi/ginkgo/v2"
	"github.com/onsi/gomega"
	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/apiserver/pkg/authentication/user"
	clientset "k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/util/retry"
	"k8s.io/component-helpers/podcontainers"
	podutil "k8s.io/kubernetes/pkg/api/v1/pod"
	"k8s.io/kubernetes/pkg/features"
	"k8s.io/kubernetes/pkg/kubelet/events"
	"k8s.io/kubernetes/test/e2e/framework"
	e2epod "k8s.io/kubernetes/test/e2e/framework/pod"
	imageutils "k8s.io/kubernetes/test/utils/image"
	admissionapi "k8s.io/pod-security-admission/api"
	"k8s.io/utils/ptr"
)

// maxRemovedContainerStatuses is the maximum number of statuses of removed containers that the
// kubelet retains per pod.
const maxRemovedContainerStatuses = 10

var _ = SIGDescribe("Dynamic Containers", framework.WithFeatureGate(features.DynamicContainers), func() {
	f := framework.NewDefaultFramework("dynamic-containers")
	f.NamespacePodSecurityLevel = admissionapi.LevelBaseline

	var podClient *e2epod.PodClient
	ginkgo.BeforeEach(func() {
		podClient = e2epod.NewPodClient(f)
	})

	ginkgo.It("should add a container to a running pod and then remove it", func(ctx context.Context) {
		pod := podClient.CreateSync(ctx, dynamicPod("main"))
		ginkgo.By("adding a container")
		patchDynamic(ctx, f, pod.Name, patchToAdd(sleepingContainer("w")))
		withAdded := waitForContainer(ctx, f, pod.Name, "w", isRunning)
		expectUntouched(pod, withAdded, "main")
		gomega.Expect(withAdded.Spec.Containers).To(gomega.HaveLen(2))

		ginkgo.By("removing the container")
		patchDynamic(ctx, f, pod.Name, patchToRemove("w"))
		withoutAdded := waitForContainer(ctx, f, pod.Name, "w", isTerminated)
		expectUntouched(pod, withoutAdded, "main")
		gomega.Expect(withoutAdded.Spec.Containers).To(gomega.HaveLen(1))
		gomega.Expect(podutil.IsPodReady(withoutAdded)).To(gomega.BeTrueBecause("a retained status must not affect readiness"))
	})

	ginkgo.It("should keep the pod Running when all of its containers are replaced", func(ctx context.Context) {
		pod := dynamicPod("main")
		pod.Spec.InitContainers = []v1.Container{{
			Name: "init", Image: imageutils.GetE2EImage(imageutils.BusyBox), Command: []string{"true"},
		}}
		pod = podClient.CreateSync(ctx, pod)

		updateDynamic(ctx, f, pod.Name, func(pod *v1.Pod) {
			pod.Spec.Containers = []v1.Container{sleepingContainer("blue"), sleepingContainer("green")}
		})
		waitForContainer(ctx, f, pod.Name, "blue", isRunning)
		waitForContainer(ctx, f, pod.Name, "main", isTerminated)
		swapped := waitForContainer(ctx, f, pod.Name, "green", isRunning)
		gomega.Expect(swapped.Status.Phase).To(gomega.Equal(v1.PodRunning))
		gomega.Expect(swapped.Status.PodIP).To(gomega.Equal(pod.Status.PodIP))
		gomega.Expect(swapped.Status.InitContainerStatuses[0].ContainerID).To(
			gomega.Equal(pod.Status.InitContainerStatuses[0].ContainerID), "init containers must not run again")
	})

	ginkgo.It("should restart only a sidecar whose update makes it exit with the code of its restart rule", func(ctx context.Context) {
		sidecar := sleepingContainer("sidecar")
		sidecar.Command = []string{"sh", "-c", "trap 'exit 143' TERM; sleep 86400 & wait"}
		sidecar.RestartPolicy = new(v1.ContainerRestartPolicyAlways)
		sidecar.RestartPolicyRules = []v1.ContainerRestartRule{{
			Action:    v1.ContainerRestartRuleActionRestartAllContainers,
			ExitCodes: &v1.ContainerRestartRuleOnExitCodes{Operator: v1.ContainerRestartRuleOnExitCodesOpNotIn, Values: []int32{0}},
		}}
		pod := dynamicPod("main")
		pod.Spec.InitContainers = []v1.Container{sidecar}
		pod = podClient.CreateSync(ctx, pod)
		patchDynamic(ctx, f, pod.Name, patchToAdd(sleepingContainer("added")))
		before := waitForContainer(ctx, f, pod.Name, "added", isRunning)

		podClient.Update(ctx, pod.Name, func(pod *v1.Pod) { pod.Spec.InitContainers[0].Image = imageutils.GetE2EImage(imageutils.Agnhost) })

		framework.ExpectNoError(e2epod.WaitForPodCondition(ctx, f.ClientSet, pod.Namespace, pod.Name, "sidecar restarted", f.Timeouts.PodStart, func(current *v1.Pod) (bool, error) {
			pod = current
			return pod.Status.InitContainerStatuses[0].RestartCount > 0 && podutil.IsPodReady(pod), nil
		}))
		expectUntouched(before, pod, "main", "added")
		gomega.Expect(pod.Status.ContainerStatuses[0].Name).To(gomega.Equal("main"), "the first container status")
	})

	ginkgo.It("should retain the statuses of the most recently terminated containers", func(ctx context.Context) {
		pod := podClient.CreateSync(ctx, dynamicPod("main"))
		const count = maxRemovedContainerStatuses + 3
		for i := range count {
			name := fmt.Sprintf("w%d", i)
			added := sleepingContainer(name)
			added.Command[2] = "echo this is " + name + "; " + added.Command[2]
			patchDynamic(ctx, f, pod.Name, patchToAdd(added))
			waitForContainer(ctx, f, pod.Name, name, isRunning)
			patchDynamic(ctx, f, pod.Name, patchToRemove(name))
			waitForContainer(ctx, f, pod.Name, name, isTerminated)
		}

		want := []string{"main"}
		for i := count - maxRemovedContainerStatuses; i < count; i++ {
			want = append(want, fmt.Sprintf("w%d", i))
		}
		slices.Sort(want)
		framework.ExpectNoError(framework.Gomega().Eventually(ctx, framework.RetryNotFound(framework.GetObject(podClient.Get, pod.Name, metav1.GetOptions{}))).
			WithTimeout(f.Timeouts.PodStart).Should(framework.MakeMatcher(func(pod *v1.Pod) (func() string, error) {
			var got []string
			for _, s := range pod.Status.ContainerStatuses {
				got = append(got, s.Name)
			}
			slices.Sort(got)
			if slices.Equal(got, want) {
				return nil, nil
			}
			return func() string { return fmt.Sprintf("got statuses for containers %v, expected %v", got, want) }, nil
		})))

		newest := fmt.Sprintf("w%d", count-1)
		logs, err := e2epod.GetPodLogs(ctx, f.ClientSet, f.Namespace.Name, pod.Name, newest)
		framework.ExpectNoError(err, "failed to get the logs of a container with a retained status")
		gomega.Expect(logs).To(gomega.ContainSubstring("this is " + newest))
		_, err = e2epod.GetPodLogs(ctx, f.ClientSet, f.Namespace.Name, pod.Name, "w0")
		gomega.Expect(err).To(gomega.HaveOccurred(), "logs must be unavailable after the status is garbage collected")

		ginkgo.By("reusing the name of a container whose status was garbage collected")
		patchDynamic(ctx, f, pod.Name, patchToAdd(sleepingContainer("w0")))
		waitForContainer(ctx, f, pod.Name, "w0", func(s *v1.ContainerStatus) bool { return isRunning(s) && s.RestartCount == 0 })
	})

	ginkgo.It("should run the preStop hook of a removed container only once if the pod is deleted during the hook", func(ctx context.Context) {
		pod := dynamicPod("main", "hooked")
		pod.Spec.TerminationGracePeriodSeconds = ptr.To[int64](60)
		pod.Spec.Volumes = []v1.Volume{{Name: "shared", VolumeSource: v1.VolumeSource{EmptyDir: &v1.EmptyDirVolumeSource{}}}}
		for i := range pod.Spec.Containers {
			pod.Spec.Containers[i].VolumeMounts = []v1.VolumeMount{{Name: "shared", MountPath: "/shared"}}
		}
		// The main container copies the hook's output to its own log, which the test follows until the
		// pod is deleted. The main container keeps running for a few seconds after the hook completes,
		// because tail polls only once per second and a second run of the hook must be visible.
		pod.Spec.Containers[0].Command = []string{"sh", "-c", "touch /shared/log; tail -f /shared/log & trap 'until grep -q ends /shared/log; do sleep 0.1; done; sleep 5; exit 0' TERM; while true; do sleep 0.1; done"}
		pod.Spec.Containers[1].Lifecycle = &v1.Lifecycle{PreStop: &v1.LifecycleHandler{Exec: &v1.ExecAction{
			Command: []string{"sh", "-c", "echo hook begins >> /shared/log; sleep 5; echo hook ends >> /shared/log"},
		}}}
		pod = podClient.CreateSync(ctx, pod)
		stream, err := f.ClientSet.CoreV1().Pods(pod.Namespace).GetLogs(pod.Name, &v1.PodLogOptions{Container: "main", Follow: true}).Stream(ctx)
		framework.ExpectNoError(err)
		defer stream.Close() //nolint:errcheck

		patchDynamic(ctx, f, pod.Name, patchToRemove("hooked"))
		time.Sleep(2 * time.Second)
		podClient.DeleteSync(ctx, pod.Name, metav1.DeleteOptions{}, f.Timeouts.PodDelete)
		logs, err := io.ReadAll(stream)
		framework.ExpectNoError(err)
		// The kubelet may append an error to the stream if the container no longer exists.
		output, _, _ := strings.Cut(string(logs), "rpc error: ")
		gomega.Expect(output).To(gomega.Equal("hook begins\nhook ends\n"))
	})

	ginkgo.It("should stream the logs of a removed container until it exits", func(ctx context.Context) {
		pod := dynamicPod("main", "logger")
		pod.Spec.Containers[1].Command = []string{"sh", "-c", "trap 'echo bye; exit 0' TERM; echo hello; while true; do sleep 0.1; done"}
		pod = podClient.CreateSync(ctx, pod)
		stream, err := f.ClientSet.CoreV1().Pods(pod.Namespace).GetLogs(pod.Name, &v1.PodLogOptions{Container: "logger", Follow: true}).Stream(ctx)
		framework.ExpectNoError(err)
		defer stream.Close() //nolint:errcheck
		// Wait for the first line, which shows that the SIGTERM handler is installed.
		hello := make([]byte, len("hello\n"))
		_, err = io.ReadFull(stream, hello)
		framework.ExpectNoError(err)

		patchDynamic(ctx, f, pod.Name, patchToRemove("logger"))
		logs, err := io.ReadAll(stream)
		framework.ExpectNoError(err)
		gomega.Expect(string(hello) + string(logs)).To(gomega.Equal("hello\nbye\n"))
	})

	ginkgo.It("should not report spurious pod phase or condition transitions", func(ctx context.Context) {
		pod := podClient.CreateSync(ctx, dynamicPod("main"))
		watched := watchTransitions(ctx, f, pod.Name)

		ginkgo.By("adding a container that becomes ready after a delay, and removing it")
		slow := sleepingContainer("slow")
		slow.Command[2] = "(sleep 10; touch /tmp/ready) & " + slow.Command[2]
		slow.ReadinessProbe = &v1.Probe{
			ProbeHandler:  v1.ProbeHandler{Exec: &v1.ExecAction{Command: []string{"test", "-f", "/tmp/ready"}}},
			PeriodSeconds: 1, TimeoutSeconds: 60,
		}
		patchDynamic(ctx, f, pod.Name, patchToAdd(slow))
		waitForContainer(ctx, f, pod.Name, "slow", func(s *v1.ContainerStatus) bool { return s.Ready })
		patchDynamic(ctx, f, pod.Name, patchToRemove("slow"))
		waitForContainer(ctx, f, pod.Name, "slow", isTerminated)

		ginkgo.By("adding a container that never becomes ready, and removing it")
		unready := sleepingContainer("unready")
		unready.ReadinessProbe = &v1.Probe{ProbeHandler: v1.ProbeHandler{Exec: &v1.ExecAction{Command: []string{"false"}}}, PeriodSeconds: 1}
		patchDynamic(ctx, f, pod.Name, patchToAdd(unready))
		waitForContainer(ctx, f, pod.Name, "unready", isRunning)
		patchDynamic(ctx, f, pod.Name, patchToRemove("unready"))
		waitForContainer(ctx, f, pod.Name, "unready", isTerminated)

		gomega.Expect(watched()).To(gomega.Equal([]string{
			"Running, Ready=True",
			"Running, Ready=False", // slow has been allocated and is not ready
			"Running, Ready=True",  // slow is ready, and then removed
			"Running, Ready=False", // unready has been allocated
			"Running, Ready=True",  // unready is removed
		}))
	})

	ginkgo.It("should start an added container while removed containers are still terminating", func(ctx context.Context) {
		stubborn := []string{"stubborn0", "stubborn1", "stubborn2", "stubborn3", "stubborn4"}
		pod := dynamicPod(append([]string{"main"}, stubborn...)...)
		// The grace period is longer than any timeout in this spec.
		pod.Spec.TerminationGracePeriodSeconds = ptr.To[int64](600)
		for i := range pod.Spec.Containers[1:] {
			pod.Spec.Containers[i+1].Command = []string{"sh", "-c", "trap 'echo received SIGTERM' TERM; echo trap installed; while true; do sleep 1; done"}
		}
		pod = podClient.CreateSync(ctx, pod)
		for _, name := range stubborn {
			waitForLog(ctx, f, pod.Name, name, "trap installed")
		}

		updateDynamic(ctx, f, pod.Name, func(pod *v1.Pod) {
			pod.Spec.Containers = []v1.Container{pod.Spec.Containers[0], sleepingContainer("new")}
		})
		waitForContainer(ctx, f, pod.Name, "new", isRunning)

		ginkgo.By("verifying that the removed containers are terminated concurrently")
		for _, name := range stubborn {
			waitForLog(ctx, f, pod.Name, name, "received SIGTERM")
		}
		for _, name := range stubborn {
			waitForContainer(ctx, f, pod.Name, name, isRunning)
		}
		podClient.DeleteSync(ctx, pod.Name, *metav1.NewDeleteOptions(1), f.Timeouts.PodDelete)
	})

	ginkgo.It("should not block updates on a container that is slow to start", func(ctx context.Context) {
		slow := sleepingContainer("slow")
		slow.Lifecycle = &v1.Lifecycle{PostStart: &v1.LifecycleHandler{Exec: &v1.ExecAction{Command: []string{"sleep", "600"}}}}
		pod := podClient.CreateSync(ctx, dynamicPod("main", "old"))
		patchDynamic(ctx, f, pod.Name, patchToAdd(slow))
		// Wait until the postStart hook runs. A container that is removed earlier would leave no status.
		waitForContainerEvent(ctx, f, pod, "slow", events.StartedContainer)
		waitForContainer(ctx, f, pod.Name, "slow", isWaitingFor("ContainerCreating"))

		ginkgo.By("adding and removing other containers while the hook runs")
		patchDynamic(ctx, f, pod.Name, patchToRemove("old"))
		patchDynamic(ctx, f, pod.Name, patchToAdd(sleepingContainer("new")))
		waitForContainer(ctx, f, pod.Name, "new", isRunning)
		duringUpdate := waitForContainer(ctx, f, pod.Name, "old", isTerminated)
		status, _ := podutil.GetContainerStatus(duringUpdate.Status.ContainerStatuses, "slow")
		gomega.Expect(status.State.Waiting).NotTo(gomega.BeNil(), "container slow must still be starting")
		expectUntouched(pod, duringUpdate, "main")

		ginkgo.By("removing the slow container before it finishes starting")
		patchDynamic(ctx, f, pod.Name, patchToRemove("slow"))
		removed := waitForContainer(ctx, f, pod.Name, "slow", isTerminated)
		expectUntouched(duringUpdate, removed, "main", "new")
	})

	ginkgo.It("should delete a pod while a removed container ignores SIGTERM", func(ctx context.Context) {
		pod := dynamicPod("main", "stubborn")
		// The grace period is longer than the timeout for pod deletion.
		pod.Spec.TerminationGracePeriodSeconds = ptr.To[int64](600)
		pod.Spec.Containers[1].Command = ignoreSIGTERM
		pod = podClient.CreateSync(ctx, pod)

		patchDynamic(ctx, f, pod.Name, patchToRemove("stubborn"))
		podClient.DeleteSync(ctx, pod.Name, metav1.DeleteOptions{GracePeriodSeconds: ptr.To[int64](10)}, f.Timeouts.PodDelete)
	})

	ginkgo.It("should authorize the node to read a secret only while an added container references it", func(ctx context.Context) {
		secret, err := f.ClientSet.CoreV1().Secrets(f.Namespace.Name).Create(ctx, &v1.Secret{
			ObjectMeta: metav1.ObjectMeta{GenerateName: "dynamic-"},
			StringData: map[string]string{"key": "open sesame"},
		}, metav1.CreateOptions{})
		framework.ExpectNoError(err)
		pod := podClient.CreateSync(ctx, dynamicPod("main"))

		config := f.ClientConfig()
		config.Impersonate = rest.ImpersonationConfig{UserName: "system:node:" + pod.Spec.NodeName, Groups: []string{user.NodesGroup, user.AllAuthenticated}}
		node, err := clientset.NewForConfig(config)
		framework.ExpectNoError(err)
		getSecret := func(ctx context.Context) error {
			_, err := node.CoreV1().Secrets(secret.Namespace).Get(ctx, secret.Name, metav1.GetOptions{})
			return err
		}
		gomega.Expect(getSecret(ctx)).To(gomega.MatchError(apierrors.IsForbidden, "IsForbidden"), "the pod does not reference the secret")

		added := sleepingContainer("w")
		added.Env = []v1.EnvVar{{Name: "SECRET", ValueFrom: &v1.EnvVarSource{SecretKeyRef: &v1.SecretKeySelector{
			LocalObjectReference: v1.LocalObjectReference{Name: secret.Name}, Key: "key",
		}}}}
		added.Command[2] = "echo $SECRET; " + added.Command[2]
		patchDynamic(ctx, f, pod.Name, patchToAdd(added))
		gomega.Eventually(ctx, getSecret).WithTimeout(f.Timeouts.PodStart).Should(gomega.Succeed(), "the added container references the secret")
		waitForContainer(ctx, f, pod.Name, "w", isRunning)
		waitForLog(ctx, f, pod.Name, "w", "open sesame\n")

		patchDynamic(ctx, f, pod.Name, patchToRemove("w"))
		waitForContainer(ctx, f, pod.Name, "w", isTerminated)
		gomega.Eventually(ctx, getSecret).WithTimeout(f.Timeouts.PodStart).
			Should(gomega.MatchError(apierrors.IsForbidden, "IsForbidden"), "no running container references the secret")
	})

	// These specs are serial because the requests of a deferred update prevent the scheduler from
	// placing other pods on the node.
	f.It("should allocate an update atomically", f.WithSerial(), func(ctx context.Context) {
		waitForTerminatingNamespaces(ctx, f)

		pod := createPodWithDeferredUpdate(ctx, f, podClient)
		expectDeferred(ctx, f, pod, 0)

		ginkgo.By("reducing the requests of the added container so that it fits")
		updateDynamic(ctx, f, pod.Name, func(pod *v1.Pod) {
			for i := range pod.Spec.Containers {
				if pod.Spec.Containers[i].Name == "new" {
					pod.Spec.Containers[i].Resources.Requests[v1.ResourceCPU] = resource.MustParse("10m")
				}
			}
		})
		waitForContainer(ctx, f, pod.Name, "new", isRunning)
		waitForContainer(ctx, f, pod.Name, "old", isTerminated)
		updated := waitForContainer(ctx, f, pod.Name, "main", func(s *v1.ContainerStatus) bool { return isRunning(s) && s.RestartCount == 1 })
		status, _ := podutil.GetContainerStatus(updated.Status.ContainerStatuses, "main")
		gomega.Expect(status.Image).To(gomega.Equal(imageutils.GetE2EImage(imageutils.Agnhost)), "image of container main")
		waitForContainer(ctx, f, pod.Name, "main", func(s *v1.ContainerStatus) bool {
			return s.Resources != nil && s.Resources.Requests.Cpu().Equal(*updated.Spec.Containers[0].Resources.Requests.Cpu())
		})

		ginkgo.By("verifying that pods/allocated has the whole update")
		allocated, err := podClient.GetAllocated(ctx, pod.Name, metav1.GetOptions{})
		framework.ExpectNoError(err)
		gomega.Expect(allocated.Spec.Containers).To(gomega.BeComparableTo(updated.Spec.Containers), "containers in pods/allocated")
	})

	f.It("should restart containers from the allocated spec and discard a reverted update", f.WithSerial(), func(ctx context.Context) {
		waitForTerminatingNamespaces(ctx, f)

		// Keep "old" in the spec. A pending removal cannot be reverted, because the container's name
		// stays in use until the removal completes.
		pod := createPodWithDeferredUpdate(ctx, f, podClient, "old")

		ginkgo.By("terminating the running containers")
		for _, name := range []string{"main", "old"} {
			sendSIGTERM(f, pod.Name, name)
			waitForContainer(ctx, f, pod.Name, name, func(s *v1.ContainerStatus) bool { return isRunning(s) && s.RestartCount == 1 })
		}
		expectDeferred(ctx, f, pod, 1)

		ginkgo.By("reverting the update")
		updateDynamic(ctx, f, pod.Name, func(desired *v1.Pod) { desired.Spec.Containers = pod.DeepCopy().Spec.Containers })
		framework.ExpectNoError(framework.Gomega().Eventually(ctx, framework.GetObject(podClient.Get, pod.Name, metav1.GetOptions{})).
			WithTimeout(f.Timeouts.PodStart).Should(framework.MakeMatcher(func(pod *v1.Pod) (func() string, error) {
			_, condition := podutil.GetPodCondition(&pod.Status, v1.PodResizePending)
			_, hasStatus := podutil.GetContainerStatus(pod.Status.ContainerStatuses, "new")
			if condition == nil && !hasStatus {
				return nil, nil
			}
			return func() string {
				return fmt.Sprintf("expected no PodResizePending condition and no status for container new, got:\n%s", framework.PrettyPrintJSON(pod.Status))
			}, nil
		})))
		expectDeferred(ctx, f, pod, 1)
	})
})

// createPodWithDeferredUpdate creates a pod with the containers "main" and "old", and sends an
// update that the kubelet defers. The update resizes "main" and changes its image, removes "old"
// unless keep lists it, and adds a container "new" that requests more CPU than is available. The
// function waits until the update is deferred and returns the pod as it was before the update.
func createPodWithDeferredUpdate(ctx context.Context, f *framework.Framework, podClient *e2epod.PodClient, keep ...string) *v1.Pod {
	ginkgo.GinkgoHelper()
	smallRequest := resource.MustParse("10m")
	resizedRequest := resource.MustParse("50m")
	pod := dynamicPod("main", "old")
	for i := range pod.Spec.Containers {
		pod.Spec.Containers[i].Resources.Requests = v1.ResourceList{v1.ResourceCPU: smallRequest}
	}
	pod = podClient.CreateSync(ctx, pod)
	node, err := f.ClientSet.CoreV1().Nodes().Get(ctx, pod.Spec.NodeName, metav1.GetOptions{})
	framework.ExpectNoError(err)
	// Size the added container so that the updated pod requests all of the node's allocatable CPU. The
	// update is feasible, but the second pod forces the kubelet to defer it.
	largeRequest := node.Status.Allocatable.Cpu().DeepCopy()
	largeRequest.Sub(resizedRequest)
	for range keep {
		largeRequest.Sub(smallRequest)
	}
	other := dynamicPod("main")
	other.Spec.NodeName = pod.Spec.NodeName
	other.Spec.Containers[0].Resources.Requests = v1.ResourceList{v1.ResourceCPU: smallRequest}
	podClient.CreateSync(ctx, other)

	ginkgo.By("sending an update that adds a container that exceeds the available capacity")
	updateDynamic(ctx, f, pod.Name, func(pod *v1.Pod) {
		pod.Spec.Containers = slices.DeleteFunc(pod.Spec.Containers, func(c v1.Container) bool { return c.Name == "old" && !slices.Contains(keep, c.Name) })
		pod.Spec.Containers[0].Image = imageutils.GetE2EImage(imageutils.Agnhost)
		pod.Spec.Containers[0].Resources.Requests[v1.ResourceCPU] = resizedRequest
		added := sleepingContainer("new")
		added.Resources.Requests = v1.ResourceList{v1.ResourceCPU: largeRequest}
		pod.Spec.Containers = append(pod.Spec.Containers, added)
	})
	pending := waitForContainer(ctx, f, pod.Name, "new", isWaitingFor(v1.ContainerReasonUnallocated))
	expectUntouched(pod, pending, "main", "old")
	gomega.Expect(podutil.IsPodReady(pending)).To(gomega.BeTrueBecause("an unallocated container must not affect readiness"))
	_, condition := podutil.GetPodCondition(&pending.Status, v1.PodResizePending)
	gomega.Expect(condition).To(gomega.HaveField("Reason", v1.PodReasonDeferred), "condition PodResizePending")
	gomega.Expect(condition.Message).To(gomega.ContainSubstring(`added container "new": cpu`), "message of condition PodResizePending")
	return pod
}

// expectDeferred waits until the containers "main" and "old" are running with their original image
// and requests, and the given restart count. It then verifies for a few seconds that they keep
// running and that the allocated spec does not change.
func expectDeferred(ctx context.Context, f *framework.Framework, pod *v1.Pod, restarts int32) {
	ginkgo.GinkgoHelper()
	pods := f.ClientSet.CoreV1().Pods(pod.Namespace)
	runsAllocatedSpec := func(g gomega.Gomega, ctx context.Context) {
		allocated, err := pods.GetAllocated(ctx, pod.Name, metav1.GetOptions{})
		g.Expect(err).To(gomega.Succeed())
		g.Expect(allocated.Spec.Containers).To(gomega.HaveLen(2), "containers in pods/allocated")
		current, err := pods.Get(ctx, pod.Name, metav1.GetOptions{})
		g.Expect(err).To(gomega.Succeed())
		for i, name := range []string{"main", "old"} {
			g.Expect(allocated.Spec.Containers[i].Name).To(gomega.Equal(name), "container in pods/allocated")
			g.Expect(allocated.Spec.Containers[i].Image).To(gomega.Equal(imageutils.GetE2EImage(imageutils.BusyBox)), "image of container %s in pods/allocated", name)
			s, _ := podutil.GetContainerStatus(current.Status.ContainerStatuses, name)
			g.Expect(s.State.Running).ToNot(gomega.BeNil(), "container %s must keep running", name)
			g.Expect(s.RestartCount).To(gomega.Equal(restarts), "restart count of container %s", name)
			g.Expect(s.Image).To(gomega.Equal(imageutils.GetE2EImage(imageutils.BusyBox)), "container %s must keep its image", name)
			hasOriginalRequests := gomega.HaveField("Requests", gomega.BeComparableTo(pod.Spec.Containers[i].Resources.Requests))
			g.Expect(allocated.Spec.Containers[i].Resources).To(hasOriginalRequests, "resources of container %s in pods/allocated", name)
			g.Expect(s.Resources).To(gomega.HaveValue(hasOriginalRequests), "container %s must not be resized", name)
		}
	}
	gomega.Eventually(ctx, runsAllocatedSpec).WithTimeout(f.Timeouts.PodStart).Should(gomega.Succeed())
	gomega.Consistently(ctx, runsAllocatedSpec).WithTimeout(5 * time.Second).Should(gomega.Succeed())
}

// watchTransitions watches the pod until the returned function is called. That function returns the
// sequence of observed states, formatted by readinessSummary, and adds every observed status to the
// spec report.
func watchTransitions(ctx context.Context, f *framework.Framework, podName string) func() []string {
	ginkgo.GinkgoHelper()
	pods := f.ClientSet.CoreV1().Pods(f.Namespace.Name)
	ctx, cancel := context.WithCancel(ctx)
	watcher, err := pods.Watch(ctx, metav1.SingleObject(metav1.ObjectMeta{Name: podName}))
	framework.ExpectNoError(err)
	var transitions, seen []string
	var latest atomic.Value
	done := make(chan struct{})
	go func() {
		defer ginkgo.GinkgoRecover()
		defer close(done)
		for event := range watcher.ResultChan() {
			if pod, ok := event.Object.(*v1.Pod); ok {
				transitions = append(transitions, readinessSummary(pod))
				seen = append(seen, fmt.Sprintf("%s %s", time.Now().Format("15:04:05.000"), describeStatus(pod)))
				latest.Store(pod.ResourceVersion)
			}
		}
	}()
	return func() []string {
		ginkgo.GinkgoHelper()
		gomega.Eventually(ctx, func(g gomega.Gomega, ctx context.Context) {
			current, err := pods.Get(ctx, podName, metav1.GetOptions{})
			g.Expect(err).To(gomega.Succeed())
			g.Expect(latest.Load()).To(gomega.Equal(current.ResourceVersion), "last resourceVersion observed by the watch")
		}).WithTimeout(f.Timeouts.PodStart).WithPolling(100 * time.Millisecond).Should(gomega.Succeed())
		watcher.Stop()
		cancel()
		<-done
		ginkgo.AddReportEntry("Observed pod statuses", strings.Join(seen, "\n"))
		return slices.Compact(transitions)
	}
}

// readinessSummary returns the phase and readiness of a running pod, followed by any other
// condition that has an unexpected status.
func readinessSummary(pod *v1.Pod) string {
	statusOf := func(conditionType v1.PodConditionType) v1.ConditionStatus {
		if _, condition := podutil.GetPodCondition(&pod.Status, conditionType); condition != nil {
			return condition.Status
		}
		return v1.ConditionUnknown
	}
	ready := statusOf(v1.PodReady)
	readiness := fmt.Sprintf("%s, Ready=%s", pod.Status.Phase, ready)
	for _, other := range []struct {
		conditionType v1.PodConditionType
		expected      v1.ConditionStatus
	}{
		{v1.ContainersReady, ready},
		{v1.PodScheduled, v1.ConditionTrue},
		{v1.PodInitialized, v1.ConditionTrue},
		{v1.PodReadyToStartContainers, v1.ConditionTrue},
		{v1.PodResizePending, v1.ConditionUnknown},
		{v1.DisruptionTarget, v1.ConditionUnknown},
	} {
		if status := statusOf(other.conditionType); status != other.expected {
			readiness += fmt.Sprintf(", %s=%s", other.conditionType, status)
		}
	}
	return readiness
}

// describeStatus returns the phase of the pod, its conditions, and the states of its containers.
func describeStatus(pod *v1.Pod) string {
	words := []string{string(pod.Status.Phase)}
	for _, c := range pod.Status.Conditions {
		words = append(words, fmt.Sprintf("%s=%s", c.Type, c.Status))
	}
	for _, s := range pod.Status.ContainerStatuses {
		state := "running"
		switch {
		case s.State.Waiting != nil:
			state = s.State.Waiting.Reason
		case s.State.Terminated != nil:
			state = fmt.Sprintf("terminated(%d)", s.State.Terminated.ExitCode)
		case s.Ready:
			state = "ready"
		}
		words = append(words, s.Name+":"+state)
	}
	return strings.Join(words, " ")
}

// ignoreSIGTERM is a command that runs until it receives SIGKILL.
var ignoreSIGTERM = []string{"sh", "-c", "trap '' TERM; while true; do sleep 1; done"}

// waitForLog waits until the container's log contains text. A container can be reported as running
// before it has executed its first command.
func waitForLog(ctx context.Context, f *framework.Framework, podName, containerName, text string) {
	ginkgo.GinkgoHelper()
	gomega.Eventually(ctx, e2epod.GetPodLogs).WithArguments(f.ClientSet, f.Namespace.Name, podName, containerName).
		WithTimeout(f.Timeouts.PodStart).Should(gomega.ContainSubstring(text))
}

// sendSIGTERM sends SIGTERM to PID 1 of the container. Errors are only logged, because the exec
// command is killed if the container exits first. The caller must wait for the effect of the
// signal.
func sendSIGTERM(f *framework.Framework, podName, containerName string) {
	// Wait for the SIGTERM handler. The signal is lost if PID 1 has not installed its trap yet.
	const script = `until [ $((0x$(awk '/^SigCgt/ {print $2}' /proc/1/status) & 0x4000)) -ne 0 ]; do sleep 0.1; done; kill 1`
	_, _, err := e2epod.ExecCommandInContainerWithFullOutput(f, podName, containerName, "sh", "-c", script)
	framework.Logf("Sent SIGTERM to container %s: %v", containerName, err)
}

// createExitFile creates the given file in a container that exits once the file exists.
func createExitFile(ctx context.Context, f *framework.Framework, podName, containerName, file string) {
	ginkgo.GinkgoHelper()
	gomega.Eventually(ctx, func(ctx context.Context) error {
		_, _, err := e2epod.ExecCommandInContainerWithFullOutput(f, podName, containerName, "touch", file)
		if err == nil {
			return nil
		}
		// The exec command fails if the container exits before the command returns.
		pod, getErr := e2epod.NewPodClient(f).Get(ctx, podName, metav1.GetOptions{})
		if getErr != nil {
			return getErr
		}
		if s, _ := podutil.GetContainerStatus(pod.Status.ContainerStatuses, containerName); isTerminated(&s) {
			return nil
		}
		return err
	}).WithTimeout(f.Timeouts.PodStart).WithPolling(time.Second).Should(gomega.Succeed())
}

func sleepingContainer(name string) v1.Container {
	return v1.Container{
		Name:  name,
		Image: imageutils.GetE2EImage(imageutils.BusyBox),
		// Avoid a polling loop so that the idle container uses no CPU.
		Command: []string{"sh", "-c", "trap 'exit 0' TERM; sleep 86400 & wait"},
	}
}

func dynamicPod(containers ...string) *v1.Pod {
	pod := &v1.Pod{ObjectMeta: metav1.ObjectMeta{GenerateName: "dynamic-"}}
	for _, name := range containers {
		pod.Spec.Containers = append(pod.Spec.Containers, sleepingContainer(name))
	}
	return pod
}

func patchToAdd(containers ...v1.Container) any {
	return map[string]any{"spec": map[string]any{"containers": containers}}
}

func patchToRemove(name string) any {
	return map[string]any{"spec": map[string]any{"containers": []any{map[string]any{"name": name, "$patch": "delete"}}}}
}

// patchDynamic patches the dynamic subresource of a pod with a strategic merge patch.
func patchDynamic(ctx context.Context, f *framework.Framework, podName string, patch any) {
	ginkgo.GinkgoHelper()
	framework.ExpectNoError(tryToPatchDynamic(ctx, f, podName, patch), "patch pods/dynamic of %s", podName)
}

// tryToPatchDynamic is like patchDynamic, but returns the error instead of failing the spec.
func tryToPatchDynamic(ctx context.Context, f *framework.Framework, podName string, patch any) error {
	ginkgo.GinkgoHelper()
	data, err := json.Marshal(patch)
	framework.ExpectNoError(err)
	_, err = f.ClientSet.CoreV1().Pods(f.Namespace.Name).Patch(ctx, podName, types.StrategicMergePatchType, data, metav1.PatchOptions{}, "dynamic")
	return err
}

// updateDynamic updates the dynamic subresource of a pod.
func updateDynamic(ctx context.Context, f *framework.Framework, podName string, update func(*v1.Pod)) {
	ginkgo.GinkgoHelper()
	pods := f.ClientSet.CoreV1().Pods(f.Namespace.Name)
	// Conflicts are frequent: the kubelet updates the status several times per second while containers
	// are added and removed.
	backoff := wait.Backoff{Steps: 50, Duration: 20 * time.Millisecond, Factor: 1, Jitter: 1}
	framework.ExpectNoError(retry.RetryOnConflict(backoff, func() error {
		pod, err := pods.Get(ctx, podName, metav1.GetOptions{})
		if err != nil {
			return err
		}
		update(pod)
		_, err = pods.UpdateDynamic(ctx, podName, pod, metav1.UpdateOptions{})
		return err
	}), "update pods/dynamic of %s", podName)
}

func isRunning(s *v1.ContainerStatus) bool { return s.State.Running != nil }

func isTerminated(s *v1.ContainerStatus) bool { return s.State.Terminated != nil }

func isWaitingFor(reason string) func(*v1.ContainerStatus) bool {
	return func(s *v1.ContainerStatus) bool { return s.State.Waiting != nil && s.State.Waiting.Reason == reason }
}

// waitForContainer waits until the container's status satisfies the condition, and returns the pod.
func waitForContainer(ctx context.Context, f *framework.Framework, podName, containerName string, condition func(*v1.ContainerStatus) bool) *v1.Pod {
	ginkgo.GinkgoHelper()
	var found *v1.Pod
	err := framework.Gomega().Eventually(ctx, framework.GetObject(f.ClientSet.CoreV1().Pods(f.Namespace.Name).Get, podName, metav1.GetOptions{})).
		WithTimeout(f.Timeouts.PodStart).WithPolling(100 * time.Millisecond).
		Should(framework.MakeMatcher(func(pod *v1.Pod) (func() string, error) {
			found = pod
			for i := range pod.Status.ContainerStatuses {
				if s := &pod.Status.ContainerStatuses[i]; s.Name == containerName && condition(s) {
					return nil, nil
				}
			}
			return func() string {
				// Keep the message compact, because CI shows only its first lines.
				message := fmt.Sprintf("container %s did not reach the expected state; pod phase: %s", containerName, pod.Status.Phase)
				for _, s := range pod.Status.ContainerStatuses {
					message += fmt.Sprintf("\n%s: in the spec: %t, restarts: %d, %s", s.Name, podcontainers.Find(pod.Spec.Containers, s.Name) != nil, s.RestartCount, s.State.String())
				}
				for _, c := range pod.Status.Conditions {
					message += fmt.Sprintf("\n%s: %s %s %s", c.Type, c.Status, c.Reason, c.Message)
				}
				return message
			}, nil
		}))
	framework.ExpectNoError(err)
	return found
}

// expectUntouched verifies that the pod is still Running with the same UID and IP, and that the
// named containers were neither replaced nor restarted.
func expectUntouched(before, after *v1.Pod, containers ...string) {
	ginkgo.GinkgoHelper()
	gomega.Expect(after.UID).To(gomega.Equal(before.UID), "UID of the pod")
	gomega.Expect(after.Status.PodIP).To(gomega.Equal(before.Status.PodIP), "IP of the pod")
	gomega.Expect(after.Status.Phase).To(gomega.Equal(v1.PodRunning), "phase of the pod")
	for _, name := range containers {
		old, _ := podutil.GetContainerStatus(before.Status.ContainerStatuses, name)
		now, ok := podutil.GetContainerStatus(after.Status.ContainerStatuses, name)
		gomega.Expect(ok).To(gomega.BeTrueBecause("container %s must have a status", name))
		gomega.Expect(now.ContainerID).To(gomega.Equal(old.ContainerID), "ID of container %s", name)
		gomega.Expect(now.RestartCount).To(gomega.Equal(old.RestartCount), "restart count of container %s", name)
	}
}
