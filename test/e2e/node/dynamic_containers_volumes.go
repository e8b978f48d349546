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
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/onsi/ginkgo/v2"
	"github.com/onsi/gomega"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	podutil "k8s.io/kubernetes/pkg/api/v1/pod"
	"k8s.io/kubernetes/pkg/features"
	"k8s.io/kubernetes/test/e2e/framework"
	e2epod "k8s.io/kubernetes/test/e2e/framework/pod"
	imageutils "k8s.io/kubernetes/test/utils/image"
	admissionapi "k8s.io/pod-security-admission/api"
)

var _ = SIGDescribe("Dynamic Containers with dynamic volumes", framework.WithFeatureGate(features.DynamicContainers), framework.WithFeatureGate(features.DynamicNodeLocalEphemeralVolumes), func() {
	f := framework.NewDefaultFramework("dynamic-volumes")
	f.NamespacePodSecurityLevel = admissionapi.LevelBaseline

	var podClient *e2epod.PodClient
	ginkgo.BeforeEach(func() {
		podClient = e2epod.NewPodClient(f)
	})
	createSecret := func(ctx context.Context, name string) {
		_, err := f.ClientSet.CoreV1().Secrets(f.Namespace.Name).Create(ctx, &v1.Secret{ObjectMeta: metav1.ObjectMeta{Name: name}, StringData: map[string]string{"key": name}}, metav1.CreateOptions{})
		framework.ExpectNoError(err)
	}
	createConfigMap := func(ctx context.Context, name string) {
		_, err := f.ClientSet.CoreV1().ConfigMaps(f.Namespace.Name).Create(ctx, &v1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: name}, Data: map[string]string{"key": name}}, metav1.CreateOptions{})
		framework.ExpectNoError(err)
	}
	// A removed slowToStopContainer must run until the spec lets it exit, even on a slow node.
	createPodWithLongGracePeriod := func(ctx context.Context) *v1.Pod {
		pod := dynamicPod("main")
		pod.Spec.TerminationGracePeriodSeconds = new(int64(600))
		return podClient.CreateSync(ctx, pod)
	}
	run := func(pod *v1.Pod, container, script string) string {
		return e2epod.ExecCommandInContainer(f, pod.Name, container, "sh", "-c", script)
	}

	ginkgo.It("should add and remove each type of volume together with a container", func(ctx context.Context) {
		pod := podClient.CreateSync(ctx, dynamicPod("main"))
		createSecret(ctx, "secret")
		createConfigMap(ctx, "config")
		volumes := []v1.Volume{
			configMapVolume("config"),
			{Name: "image", VolumeSource: v1.VolumeSource{Image: &v1.ImageVolumeSource{Reference: imageutils.GetE2EImage(imageutils.BusyBox)}}},
			emptyDirVolume("scratch"),
			secretVolume("secret"),
			{Name: "token", VolumeSource: v1.VolumeSource{Projected: &v1.ProjectedVolumeSource{Sources: []v1.VolumeProjection{
				{ServiceAccountToken: &v1.ServiceAccountTokenProjection{Audience: "example", Path: "token"}},
			}}}},
		}
		patchDynamic(ctx, f, pod.Name, patchToAddWithVolumes(sleepingContainer("w"), volumes...))
		waitForContainer(ctx, f, pod.Name, "w", isRunning)
		gomega.Expect(run(pod, "w", "test -s /token/token && test -e /image/bin/sh && touch /scratch/a && cat /config/key /secret/key")).To(gomega.Equal("configsecret"))
		waitForVolumes(ctx, f, pod, "config=HostMounted", "image=HostMounted", "scratch=HostMounted", "secret=HostMounted", "token=HostMounted")

		patchDynamic(ctx, f, pod.Name, patchToRemoveWithVolumes("w", volumes...))
		expectUntouched(pod, waitForVolumes(ctx, f, pod), "main")
	})

	ginkgo.It("should keep a volume until its last container has terminated, and not leak its data", func(ctx context.Context) {
		pod := createPodWithLongGracePeriod(ctx)
		scratch := emptyDirVolume("scratch")
		patchDynamic(ctx, f, pod.Name, patchToAddWithVolumes(sleepingContainer("first"), scratch))
		waitForContainer(ctx, f, pod.Name, "first", isRunning)
		run(pod, "first", "echo data >/scratch/file")

		ginkgo.By("handing the volume to another container")
		patchDynamic(ctx, f, pod.Name, patchToRemove("first"))
		waitForContainer(ctx, f, pod.Name, "first", isTerminated)
		patchDynamic(ctx, f, pod.Name, patchToAddWithVolumes(slowToStopContainer("second"), scratch))
		waitForContainer(ctx, f, pod.Name, "second", isRunning)
		gomega.Expect(tryToPatchDynamic(ctx, f, pod.Name, patchToRemoveWithVolumes("none", scratch))).To(gomega.MatchError(gomega.ContainSubstring("while these containers mount it: second")))

		ginkgo.By("removing the volume")
		patchDynamic(ctx, f, pod.Name, patchToRemoveWithVolumes("second", scratch))
		waitForVolumes(ctx, f, pod, "scratch=Unmounting")
		gomega.Expect(tryToPatchDynamic(ctx, f, pod.Name, patchToAddWithVolumes(sleepingContainer("third"), scratch))).To(gomega.MatchError(gomega.ContainSubstring(`"scratch" is in use`)))
		time.Sleep(2 * time.Second)
		gomega.Expect(run(pod, "second", "cat /scratch/file")).To(gomega.Equal("data"))
		createExitFile(ctx, f, pod.Name, "second", "/tmp/exit")
		waitForVolumes(ctx, f, pod)

		ginkgo.By("reusing the name")
		patchDynamic(ctx, f, pod.Name, patchToAddWithVolumes(sleepingContainer("third"), scratch))
		waitForContainer(ctx, f, pod.Name, "third", isRunning)
		gomega.Expect(run(pod, "third", "ls -A /scratch")).To(gomega.BeEmpty())
	})

	ginkgo.It("should block only the containers that mount a missing ConfigMap", func(ctx context.Context) {
		pod := podClient.CreateSync(ctx, dynamicPod("main"))
		patchDynamic(ctx, f, pod.Name, patchToAddWithVolumes(sleepingContainer("blocked"), configMapVolume("late")))
		patchDynamic(ctx, f, pod.Name, patchToAddWithVolumes(sleepingContainer("w"), emptyDirVolume("scratch")))
		waitForContainer(ctx, f, pod.Name, "w", isRunning)
		pending := waitForVolumes(ctx, f, pod, "late=Pending", "scratch=HostMounted")
		blocked, _ := podutil.GetContainerStatus(pending.Status.ContainerStatuses, "blocked")
		gomega.Expect(blocked.State.Waiting.Message).To(gomega.HavePrefix(`Volume "late" is not mounted yet`))
		createConfigMap(ctx, "late")
		waitForContainer(ctx, f, pod.Name, "blocked", isRunning)
		waitForVolumes(ctx, f, pod, "late=HostMounted", "scratch=HostMounted")
	})

	ginkgo.It("should count a memory-backed emptyDir against the pod's memory", func(ctx context.Context) {
		limits := v1.ResourceList{v1.ResourceMemory: resource.MustParse("64Mi")}
		pod := dynamicPod("main")
		pod.Spec.Resources = &v1.ResourceRequirements{Limits: limits}
		pod = podClient.CreateSync(ctx, pod)
		memory := emptyDirVolume("memory")
		memory.EmptyDir.Medium = v1.StorageMediumMemory
		memory.EmptyDir.SizeLimit = new(resource.MustParse("1Gi"))
		patchDynamic(ctx, f, pod.Name, patchToAddWithVolumes(sleepingContainer("w"), memory))
		waitForContainer(ctx, f, pod.Name, "w", isRunning)
		gomega.Expect(strings.Fields(run(pod, "w", "df -k /memory | tail -1"))[:2]).To(gomega.Equal([]string{"tmpfs", "65536"}))
		usage := "cat /sys/fs/cgroup/memory.stat /sys/fs/cgroup/memory/memory.stat 2>/dev/null | awk '$1 == \"shmem\" { print int($2 / 1000000) }'"
		gomega.Expect(run(pod, "w", "dd if=/dev/zero of=/memory/file bs=1M count=20 2>/dev/null; sleep 3; "+usage)).To(gomega.BeElementOf("20", "21"), "megabytes charged to the container")
	})

	f.It("should keep the data of volumes that are in the spec or in use while the kubelet restarts", f.WithDisruptive(), f.WithSerial(), func(ctx context.Context) {
		waitForTerminatingNamespaces(ctx, f)

		kubelet := newLocalDaemon("kubelet")
		ginkgo.DeferCleanup(kubelet.start)
		pod := createPodWithLongGracePeriod(ctx)
		createSecret(ctx, "secret")
		unused := emptyDirVolume("unused")
		removed := []v1.Volume{emptyDirVolume("scratch"), secretVolume("secret")}
		patchDynamic(ctx, f, pod.Name, patchToAddWithVolumes(slowToStopContainer("slow"), removed...))
		patchDynamic(ctx, f, pod.Name, patchToAddWithVolumes(sleepingContainer("writer"), unused))
		waitForContainer(ctx, f, pod.Name, "slow", isRunning)
		waitForContainer(ctx, f, pod.Name, "writer", isRunning)
		run(pod, "slow", "echo data >/scratch/file")
		run(pod, "writer", "echo data >/unused/file")
		patchDynamic(ctx, f, pod.Name, patchToRemove("writer"))
		patchDynamic(ctx, f, pod.Name, patchToRemoveWithVolumes("slow", removed...))
		waitForContainer(ctx, f, pod.Name, "writer", isTerminated)

		kubelet.signal(ctx, "KILL")
		kubelet.start(ctx)
		patchDynamic(ctx, f, pod.Name, patchToAddWithVolumes(sleepingContainer("reader"), unused))
		waitForContainer(ctx, f, pod.Name, "reader", isRunning)
		waitForVolumes(ctx, f, pod, "scratch=Unmounting", "secret=Unmounting", "unused=HostMounted")
		gomega.Expect(run(pod, "reader", "cat /unused/file")).To(gomega.Equal("data"))
		gomega.Expect(run(pod, "slow", "cat /secret/key /scratch/file")).To(gomega.Equal("secretdata"))
		createExitFile(ctx, f, pod.Name, "slow", "/tmp/exit")
		waitForVolumes(ctx, f, pod, "unused=HostMounted")
		gomega.Expect(volumeFilesOnNode(ctx, kubelet, pod)).NotTo(gomega.Or(gomega.ContainSubstring("/scratch"), gomega.ContainSubstring("/secret")))
	})

	f.It("should leave no mount, directory or watch behind after 500 cycles", f.WithSlow(), f.WithSerial(), func(ctx context.Context) {
		waitForTerminatingNamespaces(ctx, f)

		kubelet := newLocalDaemon("kubelet")
		pod := podClient.CreateSync(ctx, dynamicPod("main"))
		watches := func() (count int) {
			metrics, err := f.ClientSet.CoreV1().RESTClient().Get().AbsPath("/metrics").DoRaw(ctx)
			framework.ExpectNoError(err)
			for line := range strings.Lines(string(metrics)) {
				if !strings.HasPrefix(line, "apiserver_longrunning_requests{") {
					continue
				}
				// The kubelet watches each object by name. Wider watches belong to controllers.
				if !strings.Contains(line, `scope="resource"`) {
					continue
				}
				if strings.Contains(line, `resource="secrets"`) || strings.Contains(line, `resource="configmaps"`) {
					var value int
					_, err := fmt.Sscan(line[strings.LastIndex(line, " "):], &value)
					framework.ExpectNoError(err)
					count += value
				}
			}
			return count
		}
		watchesBefore := watches()
		for i := range 500 {
			name := fmt.Sprint("cycle-", i)
			createSecret(ctx, name+"-secret")
			createConfigMap(ctx, name+"-config")
			volumes := []v1.Volume{secretVolume(name + "-secret"), configMapVolume(name + "-config"), emptyDirVolume(name + "-scratch")}
			container := sleepingContainer(name)
			container.VolumeMounts = []v1.VolumeMount{{Name: name + "-secret", MountPath: "/key", SubPath: "key"}}
			patchDynamic(ctx, f, pod.Name, patchToAddWithVolumes(container, volumes...))
			// Remove some containers while they start.
			if i%5 == 4 {
				time.Sleep(time.Duration(i%100) * time.Millisecond)
			} else {
				waitForContainer(ctx, f, pod.Name, name, isRunning)
			}
			if i == 0 {
				gomega.Expect(watches()).To(gomega.BeNumerically(">", watchesBefore), "watches while the volumes are mounted")
				gomega.Expect(volumeFilesOnNode(ctx, kubelet, pod)).To(gomega.ContainSubstring(name + "-secret"))
			}
			patchDynamic(ctx, f, pod.Name, patchToRemoveWithVolumes(name, volumes...))
		}
		expectUntouched(pod, waitForVolumes(ctx, f, pod), "main")
		gomega.Expect(volumeFilesOnNode(ctx, kubelet, pod)).NotTo(gomega.MatchRegexp(`cycle-\d+-`))
		gomega.Eventually(ctx, watches).WithTimeout(time.Minute).Should(gomega.BeNumerically("<=", watchesBefore))
	})
})

func emptyDirVolume(name string) v1.Volume {
	return v1.Volume{Name: name, VolumeSource: v1.VolumeSource{EmptyDir: &v1.EmptyDirVolumeSource{}}}
}

func secretVolume(name string) v1.Volume {
	return v1.Volume{Name: name, VolumeSource: v1.VolumeSource{Secret: &v1.SecretVolumeSource{SecretName: name}}}
}

func configMapVolume(name string) v1.Volume {
	return v1.Volume{Name: name, VolumeSource: v1.VolumeSource{ConfigMap: &v1.ConfigMapVolumeSource{LocalObjectReference: v1.LocalObjectReference{Name: name}}}}
}

// slowToStopContainer returns a container that ignores SIGTERM, and exits once /tmp/exit exists.
func slowToStopContainer(name string) v1.Container {
	container := sleepingContainer(name)
	container.Command = []string{"sh", "-c", "trap '' TERM; until test -e /tmp/exit; do sleep 0.2; done"}
	return container
}

// patchToAddWithVolumes adds the volumes, and the container with each volume mounted at /<name>.
func patchToAddWithVolumes(container v1.Container, volumes ...v1.Volume) any {
	for _, volume := range volumes {
		container.VolumeMounts = append(container.VolumeMounts, v1.VolumeMount{Name: volume.Name, MountPath: "/" + volume.Name})
	}
	return map[string]any{"spec": map[string]any{"containers": []v1.Container{container}, "volumes": volumes}}
}

func patchToRemoveWithVolumes(container string, volumes ...v1.Volume) any {
	deletion := func(name string) any { return map[string]string{"name": name, "$patch": "delete"} }
	var deletions []any
	for _, volume := range volumes {
		deletions = append(deletions, deletion(volume.Name))
	}
	return map[string]any{"spec": map[string]any{"containers": []any{deletion(container)}, "volumes": deletions}}
}

// waitForVolumes waits until the pod's volume statuses, except for the service account token, are
// exactly the given pairs of name=phase.
func waitForVolumes(ctx context.Context, f *framework.Framework, pod *v1.Pod, want ...string) (current *v1.Pod) {
	ginkgo.GinkgoHelper()
	gomega.Eventually(ctx, func(ctx context.Context) (got []string, err error) {
		if current, err = f.ClientSet.CoreV1().Pods(pod.Namespace).Get(ctx, pod.Name, metav1.GetOptions{}); err != nil {
			return nil, err
		}
		for _, status := range current.Status.VolumeStatuses {
			got = append(got, status.Name+"="+string(status.HostPhase))
		}
		return slices.DeleteFunc(got, func(s string) bool { return strings.HasPrefix(s, "kube-api-access-") }), nil
	}).WithTimeout(time.Minute).WithPolling(100 * time.Millisecond).Should(gomega.HaveExactElements(want))
	return current
}

// volumeFilesOnNode returns the paths of the files and mounts in the pod's directory.
func volumeFilesOnNode(ctx context.Context, kubelet *localDaemon, pod *v1.Pod) string {
	ginkgo.GinkgoHelper()
	cluster := kubelet.cluster(ctx)
	// The kubelet can have its own mount namespace.
	process := fmt.Sprintf("/proc/%d", kubelet.pid(ctx))
	return cluster.runOnNode(ctx, "sh", "-c", `grep "$0" "$1/mountinfo"; find "$2"`, string(pod.UID), process, filepath.Join(cluster.KubeletDir, "pods", string(pod.UID)))
}
