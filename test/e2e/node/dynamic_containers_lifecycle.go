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
	"strings"
	"time"

	"github.com/onsi/ginkgo/v2"
	"github.com/onsi/gomega"
	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"
	podutil "k8s.io/kubernetes/pkg/api/v1/pod"
	"k8s.io/kubernetes/pkg/features"
	"k8s.io/kubernetes/pkg/kubelet/events"
	"k8s.io/kubernetes/test/e2e/framework"
	e2eevents "k8s.io/kubernetes/test/e2e/framework/events"
	e2epod "k8s.io/kubernetes/test/e2e/framework/pod"
	imageutils "k8s.io/kubernetes/test/utils/image"
	admissionapi "k8s.io/pod-security-admission/api"
)

var _ = SIGDescribe("Dynamic Containers lifecycle", framework.WithFeatureGate(features.DynamicContainers), func() {
	f := framework.NewDefaultFramework("dynamic-containers-lifecycle")
	f.NamespacePodSecurityLevel = admissionapi.LevelBaseline

	var podClient *e2epod.PodClient
	ginkgo.BeforeEach(func() {
		podClient = e2epod.NewPodClient(f)
	})
	hook := func(command ...string) *v1.LifecycleHandler {
		return &v1.LifecycleHandler{Exec: &v1.ExecAction{Command: command}}
	}

	ginkgo.It("should restart containers in order in a pod without additions or removals", func(ctx context.Context) {
		pod := dynamicPod("proxy", "app")
		pod.Spec.Containers[0].Lifecycle = &v1.Lifecycle{PostStart: hook("sleep", "5")}
		pod = podClient.CreateSync(ctx, pod)

		podClient.Update(ctx, pod.Name, func(pod *v1.Pod) {
			for i := range pod.Spec.Containers {
				pod.Spec.Containers[i].Image = imageutils.GetE2EImage(imageutils.Agnhost)
			}
		})
		restartedAt := func(name string) time.Time {
			restarted := waitForContainer(ctx, f, pod.Name, name, func(s *v1.ContainerStatus) bool { return isRunning(s) && s.RestartCount > 0 })
			s, _ := podutil.GetContainerStatus(restarted.Status.ContainerStatuses, name)
			return s.State.Running.StartedAt.Time
		}
		gomega.Expect(restartedAt("app")).To(gomega.BeTemporally(">=", restartedAt("proxy").Add(5*time.Second)),
			"app must start after the postStart hook of proxy")
	})

	ginkgo.It("should run the preStop hook of every container that is removed while it starts", func(ctx context.Context) {
		mounts := []v1.VolumeMount{{Name: "shared", MountPath: "/shared"}}
		pod := dynamicPod("main")
		pod.Spec.Volumes = []v1.Volume{{Name: "shared", VolumeSource: v1.VolumeSource{EmptyDir: &v1.EmptyDirVolumeSource{}}}}
		pod.Spec.Containers[0].VolumeMounts = mounts
		pod = podClient.CreateSync(ctx, pod)
		list := func(pattern string) []string {
			return strings.Fields(e2epod.ExecCommandInContainer(f, pod.Name, "main", "sh", "-c",
				"cd /shared; for file in "+pattern+"; do [ ! -e $file ] || echo ${file%.*}; done"))
		}

		for round := range 2 {
			var added []v1.Container
			for i := range 20 {
				c := sleepingContainer(fmt.Sprintf("r%d-%d", round, i))
				c.Command[2] = "touch /shared/" + c.Name + ".ran; " + c.Command[2]
				c.Lifecycle = &v1.Lifecycle{PreStop: hook("touch", "/shared/"+c.Name+".hook")}
				c.VolumeMounts = mounts
				added = append(added, c)
			}
			patchDynamic(ctx, f, pod.Name, patchToAdd(added...))
			gomega.Eventually(ctx, list).WithArguments(fmt.Sprintf("r%d-*.ran", round)).WithTimeout(f.Timeouts.PodStart).ShouldNot(gomega.BeEmpty())
			updateDynamic(ctx, f, pod.Name, func(pod *v1.Pod) { pod.Spec.Containers = pod.Spec.Containers[:1] })
			waitForUpdate(ctx, f, pod.Name)
		}
		ran := list("*.ran")
		gomega.Eventually(ctx, list).WithArguments("*.hook").WithTimeout(time.Minute).Should(gomega.ContainElements(ran))
	})

	ginkgo.It("should resize an added container during its postStart hook", func(ctx context.Context) {
		pod := dynamicPod()
		pod.Spec.Containers = []v1.Container{containerWithMemory("main", "16Mi", "64Mi")}
		pod = podClient.CreateSync(ctx, pod)
		added := containerWithMemory("w", "16Mi", "500Mi")
		added.Lifecycle = &v1.Lifecycle{PostStart: hook("sleep", "5")}
		patchDynamic(ctx, f, pod.Name, patchToAdd(added))
		waitForContainerEvent(ctx, f, pod, "w", events.StartedContainer)

		updateDynamic(ctx, f, pod.Name, func(pod *v1.Pod) {
			pod.Spec.Containers[1].Resources.Limits[v1.ResourceMemory] = resource.MustParse("50Mi")
		})
		waitForContainer(ctx, f, pod.Name, "w", isRunning)
		waitForUpdate(ctx, f, pod.Name)
		limit := e2epod.ExecCommandInContainer(f, pod.Name, "w", "sh", "-c",
			"cat /sys/fs/cgroup/memory.max 2>/dev/null || cat /sys/fs/cgroup/memory/memory.limit_in_bytes")
		gomega.Expect(limit).To(gomega.Equal(fmt.Sprint(50<<20)), "memory limit in the cgroup")
	})

	ginkgo.It("should not block the first addition on a container that failed its liveness probe", func(ctx context.Context) {
		pod := dynamicPod("main", "unhealthy")
		// The grace period is longer than any timeout in this spec.
		pod.Spec.TerminationGracePeriodSeconds = new(int64(600))
		pod.Spec.Containers[1].Command = ignoreSIGTERM
		pod.Spec.Containers[1].LivenessProbe = &v1.Probe{
			ProbeHandler:  v1.ProbeHandler{Exec: &v1.ExecAction{Command: []string{"false"}}},
			PeriodSeconds: 1, FailureThreshold: 1,
		}
		pod = podClient.CreateSync(ctx, pod)
		ginkgo.DeferCleanup(podClient.DeleteSync, pod.Name, *metav1.NewDeleteOptions(1), f.Timeouts.PodDelete)
		waitForContainerEvent(ctx, f, pod, "unhealthy", events.KillingContainer)

		patchDynamic(ctx, f, pod.Name, patchToAdd(sleepingContainer("w")))
		expectUntouched(pod, waitForContainer(ctx, f, pod.Name, "w", isRunning), "main", "unhealthy")
	})

	ginkgo.It("should fail a pod that completes while an added container is unallocated", func(ctx context.Context) {
		pod := dynamicPod("main")
		pod.Spec.RestartPolicy = v1.RestartPolicyNever
		pod.Spec.Containers[0].Resources.Requests = v1.ResourceList{v1.ResourceMemory: resource.MustParse("16Mi")}
		other := podClient.CreateSync(ctx, pod.DeepCopy())
		pod.Spec.NodeName = other.Spec.NodeName
		pod = podClient.CreateSync(ctx, pod)
		node, err := f.ClientSet.CoreV1().Nodes().Get(ctx, pod.Spec.NodeName, metav1.GetOptions{})
		framework.ExpectNoError(err)

		// The update is feasible, but the other pod forces the kubelet to defer it.
		request := node.Status.Allocatable.Memory().DeepCopy()
		request.Sub(resource.MustParse("16Mi"))
		added := sleepingContainer("w")
		added.Resources.Requests = v1.ResourceList{v1.ResourceMemory: request}
		patchDynamic(ctx, f, pod.Name, patchToAdd(added))
		waitForContainer(ctx, f, pod.Name, "w", isWaitingFor(v1.ContainerReasonUnallocated))

		sendSIGTERM(f, pod.Name, "main")
		gomega.Eventually(ctx, framework.GetObject(podClient.Get, pod.Name, metav1.GetOptions{})).WithTimeout(f.Timeouts.PodStart).
			Should(gomega.HaveField("Status.Phase", gomega.Not(gomega.Equal(v1.PodRunning))))
		gomega.Expect(podClient.Get(ctx, pod.Name, metav1.GetOptions{})).To(gomega.And(
			gomega.HaveField("Status.Phase", v1.PodFailed), gomega.HaveField("Status.Reason", "ContainersNeverRan")))
	})

	ginkgo.It("should set up the token volume for the user and the nested mounts of an added container", func(ctx context.Context) {
		const tokenDir = "/var/run/secrets/kubernetes.io/serviceaccount"
		pod := dynamicPod("main")
		// If all containers have the same user, only that user can read the token.
		pod.Spec.Containers[0].SecurityContext = &v1.SecurityContext{RunAsUser: new(int64(1000))}
		pod.Spec.Volumes = []v1.Volume{{Name: "data", VolumeSource: v1.VolumeSource{EmptyDir: &v1.EmptyDirVolumeSource{}}}}
		pod = podClient.CreateSync(ctx, pod)

		added := sleepingContainer("w")
		added.SecurityContext = &v1.SecurityContext{RunAsUser: new(int64(2000))}
		added.VolumeMounts = []v1.VolumeMount{{Name: "data", MountPath: tokenDir + "/data"}}
		added.Command[2] = "cat " + tokenDir + "/token >/dev/null && echo can read the token; " + added.Command[2]
		patchDynamic(ctx, f, pod.Name, patchToAdd(added))
		started := waitForContainer(ctx, f, pod.Name, "w", isRunning)
		s, _ := podutil.GetContainerStatus(started.Status.ContainerStatuses, "w")
		gomega.Expect(s.RestartCount).To(gomega.BeZero(), "the first attempt failed: %s", s.LastTerminationState.String())
		waitForLog(ctx, f, pod.Name, "w", "can read the token")
	})

	ginkgo.It("should mount the current contents of a ConfigMap and a Secret by subPath", func(ctx context.Context) {
		meta := metav1.ObjectMeta{Name: "config"}
		configMaps := f.ClientSet.CoreV1().ConfigMaps(f.Namespace.Name)
		secrets := f.ClientSet.CoreV1().Secrets(f.Namespace.Name)
		_, err := configMaps.Create(ctx, &v1.ConfigMap{ObjectMeta: meta, Data: map[string]string{"key": "initial"}}, metav1.CreateOptions{})
		framework.ExpectNoError(err)
		_, err = secrets.Create(ctx, &v1.Secret{ObjectMeta: meta, StringData: map[string]string{"key": "initial"}}, metav1.CreateOptions{})
		framework.ExpectNoError(err)
		pod := dynamicPod("main")
		pod.Spec.Volumes = []v1.Volume{
			{Name: "configmap", VolumeSource: v1.VolumeSource{ConfigMap: &v1.ConfigMapVolumeSource{LocalObjectReference: v1.LocalObjectReference{Name: meta.Name}}}},
			{Name: "secret", VolumeSource: v1.VolumeSource{Secret: &v1.SecretVolumeSource{SecretName: meta.Name}}},
		}
		pod.Spec.Containers[0].VolumeMounts = []v1.VolumeMount{{Name: "configmap", MountPath: "/configmap"}, {Name: "secret", MountPath: "/secret"}}
		pod = podClient.CreateSync(ctx, pod)

		for _, name := range []string{"first", "second", "third"} {
			_, err = configMaps.Update(ctx, &v1.ConfigMap{ObjectMeta: meta, Data: map[string]string{"key": name}}, metav1.UpdateOptions{})
			framework.ExpectNoError(err)
			_, err = secrets.Update(ctx, &v1.Secret{ObjectMeta: meta, StringData: map[string]string{"key": name}}, metav1.UpdateOptions{})
			framework.ExpectNoError(err)
			// Nothing shows when the kubelet's watches have delivered the changes.
			time.Sleep(2 * time.Second)

			added := sleepingContainer(name)
			added.VolumeMounts = []v1.VolumeMount{{Name: "configmap", MountPath: "/a", SubPath: "key"}, {Name: "secret", MountPath: "/b", SubPath: "key"}}
			patchDynamic(ctx, f, pod.Name, patchToAdd(added))
			started := waitForContainer(ctx, f, pod.Name, name, isRunning)
			s, _ := podutil.GetContainerStatus(started.Status.ContainerStatuses, name)
			gomega.Expect(s.RestartCount).To(gomega.BeZero(), "the first attempt failed: %s", s.LastTerminationState.String())
			gomega.Expect(e2epod.ExecCommandInContainer(f, pod.Name, name, "cat", "/a", "/b")).To(gomega.Equal(name + name))
		}
	})
})

// waitForContainerEvent waits for an event with the given reason about a regular container.
func waitForContainerEvent(ctx context.Context, f *framework.Framework, pod *v1.Pod, containerName, reason string) {
	ginkgo.GinkgoHelper()
	selector := fields.Set{"involvedObject.uid": string(pod.UID), "involvedObject.fieldPath": "spec.containers{" + containerName + "}", "reason": reason}
	framework.ExpectNoError(e2eevents.WaitTimeoutForEvent(ctx, f.ClientSet, pod.Namespace, selector.String(), "", f.Timeouts.PodStart))
}

// waitForUpdate waits until the kubelet reports that it has completed the pod's last update.
func waitForUpdate(ctx context.Context, f *framework.Framework, podName string) {
	ginkgo.GinkgoHelper()
	framework.ExpectNoError(e2epod.WaitForPodCondition(ctx, f.ClientSet, f.Namespace.Name, podName, "update completed", f.Timeouts.PodStart, func(pod *v1.Pod) (bool, error) {
		_, pending := podutil.GetPodCondition(&pod.Status, v1.PodResizePending)
		_, inProgress := podutil.GetPodCondition(&pod.Status, v1.PodResizeInProgress)
		return pod.Status.ObservedGeneration == pod.Generation && pending == nil && inProgress == nil, nil
	}))
}
