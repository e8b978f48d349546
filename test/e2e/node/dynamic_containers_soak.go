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
	"bytes"
	"context"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/onsi/ginkgo/v2"
	"github.com/onsi/gomega"
	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/component-helpers/podcontainers"
	"k8s.io/kubernetes/pkg/features"
	"k8s.io/kubernetes/test/e2e/framework"
	e2epod "k8s.io/kubernetes/test/e2e/framework/pod"
	admissionapi "k8s.io/pod-security-admission/api"
	"k8s.io/utils/ptr"
)

var _ = SIGDescribe("Dynamic Containers soak test", framework.WithFeatureGate(features.DynamicContainers), framework.WithSlow(), framework.WithSerial(), func() {
	f := framework.NewDefaultFramework("dynamic-containers-soak")
	f.NamespacePodSecurityLevel = admissionapi.LevelBaseline
	ginkgo.BeforeEach(func(ctx context.Context) { waitForTerminatingNamespaces(ctx, f) })

	ginkgo.It("should not leak node resources after thousands of containers are added and removed", func(ctx context.Context) {
		const warmUp, rounds, perRound = 10, 200, 10
		kubelet := newLocalDaemon("kubelet")
		podClient := e2epod.NewPodClient(f)
		pod := dynamicPod("main")
		pod.Spec.Volumes = []v1.Volume{{Name: "data", VolumeSource: v1.VolumeSource{EmptyDir: &v1.EmptyDirVolumeSource{}}}}
		pod = podClient.CreateSync(ctx, pod)

		run := func(rounds int) {
			for range rounds {
				var names []string
				updateDynamic(ctx, f, pod.Name, func(pod *v1.Pod) {
					names = nil
					pod.Spec.Containers = pod.Spec.Containers[:1]
					for range perRound {
						soakContainers++
						names = append(names, fmt.Sprintf("w%05d", soakContainers))
						// The API server deletes this annotation along with the container.
						metav1.SetMetaDataAnnotation(&pod.ObjectMeta, podcontainers.ReadinessExemptAnnotationPrefix+names[len(names)-1], "true")
						pod.Spec.Containers = append(pod.Spec.Containers, soakContainer(names[len(names)-1], len(names) == 1))
					}
				})
				for _, name := range names {
					waitForContainer(ctx, f, pod.Name, name, isReady)
				}
			}
			updateDynamic(ctx, f, pod.Name, func(pod *v1.Pod) { pod.Spec.Containers = pod.Spec.Containers[:1] })
			gomega.Eventually(ctx, func(ctx context.Context) (int, error) {
				pod, err := podClient.Get(ctx, pod.Name, metav1.GetOptions{})
				if err != nil {
					return 0, err
				}
				terminated := slices.DeleteFunc(pod.Status.ContainerStatuses, func(s v1.ContainerStatus) bool { return !isTerminated(&s) })
				return len(terminated), nil
			}).WithTimeout(f.Timeouts.PodStart).Should(gomega.Equal(maxRemovedContainerStatuses))
			// Wait for runtime containers to be deleted, which happens after the status update, and for idle
			// connections to close.
			time.Sleep(45 * time.Second)
		}

		run(warmUp)
		before := countOnNode(ctx, f, kubelet, pod)
		warmedUp, err := podClient.Get(ctx, pod.Name, metav1.GetOptions{})
		framework.ExpectNoError(err)
		run(rounds)
		after := countOnNode(ctx, f, kubelet, pod)
		var table strings.Builder
		for _, name := range slices.Sorted(maps.Keys(after)) {
			fmt.Fprintf(&table, "%-45s %12.0f -> %12.0f\n", name, before[name], after[name])
		}
		ginkgo.AddReportEntry(fmt.Sprintf("Before and after %d containers", rounds*perRound), table.String())
		var grown []string
		for name, count := range after {
			if count > before[name]*soakTolerance[name]+before[name] {
				grown = append(grown, fmt.Sprintf("%s: %v -> %v", name, before[name], count))
			}
		}
		gomega.Expect(grown).To(gomega.BeEmpty(), "counts that grew after %d containers", rounds*perRound)
		current, err := podClient.Get(ctx, pod.Name, metav1.GetOptions{})
		framework.ExpectNoError(err)
		expectUntouched(pod, current, "main")
		// Only the generations and the resource version get longer.
		gomega.Expect(current.Size()).To(gomega.BeNumerically("~", warmedUp.Size(), 100), "bytes of the whole pod, including its managed fields")
	})
})

// soakTolerance is the fraction by which each count may grow during the soak test before it is
// considered a leak. Leaking one object for each of the 2,000 containers would far exceed it.
var soakTolerance = map[string]float64{
	"kubelet goroutines": 0.1,
	"kubelet open files": 0.1,
	"mounts":             0.1,
	"resident bytes":     0.2,
	"/metrics samples":   0.02,
}

// soakContainers counts the containers created so far, so that each gets a unique name.
var soakContainers int

// soakContainer returns a container with a subPath mount and, if probed is true, all three probes.
// Only some containers are probed, because probing ten containers saturates a small machine.
func soakContainer(name string, probed bool) v1.Container {
	container := sleepingContainer(name)
	if probed {
		probe := &v1.Probe{ProbeHandler: v1.ProbeHandler{Exec: &v1.ExecAction{Command: []string{"true"}}}, PeriodSeconds: 1, TimeoutSeconds: 10}
		container.StartupProbe = probe
		container.ReadinessProbe = probe
		container.LivenessProbe = probe
	}
	container.VolumeMounts = []v1.VolumeMount{{Name: "data", MountPath: "/data", SubPath: "shared"}}
	return container
}

func isReady(s *v1.ContainerStatus) bool { return s.Ready && ptr.Deref(s.Started, false) }

// countOnNode counts the resources that the kubelet, the container runtime and the node hold for
// the pod. The node must be this machine.
func countOnNode(ctx context.Context, f *framework.Framework, kubelet *localDaemon, pod *v1.Pod) map[string]float64 {
	ginkgo.GinkgoHelper()
	node, err := f.ClientSet.CoreV1().Nodes().Get(ctx, pod.Spec.NodeName, metav1.GetOptions{})
	framework.ExpectNoError(err)
	counts := map[string]float64{}

	metrics := kubeletMetrics(ctx, f, node)
	for metric, samples := range metrics {
		counts["/metrics samples"] += float64(len(samples))
		for _, sample := range samples {
			switch metric {
			case "kubelet_running_containers":
				// When no container is in a given state, the metric keeps its last nonzero value, so the value
				// for "created" is unreliable. Such containers are counted through their logs.
				if state := string(sample.Metric["container_state"]); state != "created" {
					counts["runtime containers "+state] += float64(sample.Value)
				}
			case "go_goroutines":
				counts["kubelet goroutines"] += float64(sample.Value)
			case "process_resident_memory_bytes":
				counts["resident bytes"] += float64(sample.Value)
			}
		}
	}

	cluster := kubelet.cluster(ctx)
	pid := kubelet.pid(ctx)
	mounts, err := os.ReadFile(fmt.Sprintf("/proc/%d/mountinfo", pid))
	framework.ExpectNoError(err)
	counts["mounts"] = float64(bytes.Count(mounts, []byte("\n")))
	descriptors, err := os.ReadDir(fmt.Sprintf("/proc/%d/fd", pid))
	framework.ExpectNoError(err)
	counts["kubelet open files"] = float64(len(descriptors))
	counts["log files and directories"] = countFiles(filepath.Join(cluster.PodLogsDir, fmt.Sprintf("%s_%s_%s", pod.Namespace, pod.Name, pod.UID)), nil)
	counts["log symlinks"] = countFiles("/var/log/containers", func(path string) bool { return strings.Contains(path, pod.Name+"_"+pod.Namespace) })
	counts["pod files and directories"] = countFiles(filepath.Join(cluster.KubeletDir, "pods", string(pod.UID)), func(path string) bool {
		return !strings.Contains(path, "/volumes/")
	})
	counts["pod cgroups"] = countFiles("/sys/fs/cgroup", func(path string) bool {
		info, err := os.Stat(path)
		return err == nil && info.IsDir() && strings.Contains(strings.ReplaceAll(path, "_", "-"), string(pod.UID))
	})
	return counts
}

// countFiles counts the files and directories under root that match filter. A nil filter matches
// everything.
func countFiles(root string, filter func(path string) bool) float64 {
	ginkgo.GinkgoHelper()
	count := 0.0
	framework.ExpectNoError(filepath.WalkDir(root, func(path string, _ fs.DirEntry, err error) error {
		switch {
		case os.IsNotExist(err): // The file was deleted during the walk.
		case err != nil:
			return err
		case filter == nil || filter(path):
			count++
		}
		return nil
	}))
	return count
}
