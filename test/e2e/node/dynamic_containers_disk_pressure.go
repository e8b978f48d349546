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
	"strconv"
	"strings"
	"time"

	"github.com/onsi/ginkgo/v2"
	"github.com/onsi/gomega"
	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/kubernetes/pkg/features"
	"k8s.io/kubernetes/test/e2e/framework"
	e2enode "k8s.io/kubernetes/test/e2e/framework/node"
	e2epod "k8s.io/kubernetes/test/e2e/framework/pod"
	admissionapi "k8s.io/pod-security-admission/api"
)

var _ = SIGDescribe("Dynamic Containers under disk pressure", framework.WithFeatureGate(features.DynamicContainers), framework.WithDisruptive(), framework.WithSerial(), func() {
	f := framework.NewDefaultFramework("dynamic-containers-disk-pressure")
	f.NamespacePodSecurityLevel = admissionapi.LevelBaseline
	ginkgo.BeforeEach(func(ctx context.Context) { waitForTerminatingNamespaces(ctx, f) })

	for _, tc := range []struct {
		resource, signal string
		// size is the number of bytes or inodes that the fill command consumes. It must exceed what other
		// processes consume during the spec.
		size int64
		fill string
		// stat is a stat(1) format that expands to an expression for the free amount.
		stat string
	}{
		{"disk space", "nodefs.available", 512 << 20, "dd if=/dev/zero of=/large bs=1M count=512", "%a * %S"},
		{"inodes", "nodefs.inodesFree", 20000, "mkdir /many && cd /many && seq 20000 | xargs touch", "%d * 1"},
	} {
		ginkgo.It("should garbage collect removed containers without evicting the pod when the node is low on "+tc.resource, func(ctx context.Context) {
			kubelet := newLocalDaemon("kubelet")
			cluster := kubelet.cluster(ctx)
			podClient := e2epod.NewPodClient(f)
			free := func(ctx context.Context) int64 {
				ginkgo.GinkgoHelper()
				output := cluster.runOnNode(ctx, "sh", "-c", fmt.Sprintf("stat --file-system --format='%s' '%s' | xargs expr", tc.stat, cluster.KubeletDir))
				n, err := strconv.ParseInt(strings.TrimSpace(output), 10, 64)
				framework.ExpectNoError(err)
				return n
			}

			pod := dynamicPod("main", "large", "small")
			// The kubelet evicts a non-critical pod if containerd has not freed the space by the time the
			// kubelet checks again. See docs/operations/compatibility.md.
			pod.Spec.PriorityClassName = "system-node-critical"
			large := &pod.Spec.Containers[1]
			large.Command[2] = fmt.Sprintf("%s && touch /written; %s", tc.fill, large.Command[2])
			large.ReadinessProbe = &v1.Probe{
				ProbeHandler:  v1.ProbeHandler{Exec: &v1.ExecAction{Command: []string{"test", "-f", "/written"}}},
				PeriodSeconds: 1, TimeoutSeconds: 60,
			}
			pod = podClient.CreateSync(ctx, pod)

			ginkgo.By("removing containers so that their statuses are retained")
			for _, name := range []string{"large", "small"} {
				patchDynamic(ctx, f, pod.Name, patchToRemove(name))
				waitForContainer(ctx, f, pod.Name, name, isTerminated)
			}
			threshold := free(ctx) + tc.size/2

			ginkgo.By("restarting the kubelet with an eviction threshold above the free amount")
			ginkgo.DeferCleanup(func(ctx context.Context) {
				kubelet.restart(ctx)
				schedulable := e2enode.WaitForNodeSchedulable(ctx, f.ClientSet, pod.Spec.NodeName, 5*time.Minute, true)
				gomega.Expect(schedulable).To(gomega.BeTrueBecause("the node must be schedulable with its original eviction threshold"))
			})
			kubelet.restart(ctx, fmt.Sprintf("EVICTION_HARD=%s<%d", tc.signal, threshold))

			var current *v1.Pod
			framework.ExpectNoError(framework.Gomega().Eventually(ctx, framework.GetObject(podClient.Get, pod.Name, metav1.GetOptions{})).
				WithTimeout(2 * time.Minute).Should(framework.MakeMatcher(func(pod *v1.Pod) (func() string, error) {
				if current = pod; len(pod.Status.ContainerStatuses) == 1 {
					return nil, nil
				}
				return func() string { return "statuses of removed containers are still retained: " + describeStatus(pod) }, nil
			})))
			expectUntouched(pod, current, "main")
			gomega.Eventually(ctx, free).WithTimeout(time.Minute).Should(gomega.BeNumerically(">", threshold), "the free amount must exceed the threshold; check that no other process is filling the node's disk")
			gomega.Expect(cluster.runOnNode(ctx, "ls", filepath.Join(cluster.PodLogsDir, fmt.Sprintf("%s_%s_%s", pod.Namespace, pod.Name, pod.UID)))).
				To(gomega.Equal("main\n"), "containers that still have logs")

			ginkgo.By("reusing the name of a garbage-collected container")
			patchDynamic(ctx, f, pod.Name, patchToAdd(sleepingContainer("large")))
			added := waitForContainer(ctx, f, pod.Name, "large", func(s *v1.ContainerStatus) bool { return isRunning(s) && s.RestartCount == 0 })
			// The kubelet checks for node pressure every ten seconds.
			gomega.Consistently(ctx, func(ctx context.Context) (*v1.Pod, error) {
				return podClient.Get(ctx, pod.Name, metav1.GetOptions{})
			}).WithTimeout(15 * time.Second).WithPolling(time.Second).Should(gomega.Satisfy(func(pod *v1.Pod) bool {
				expectUntouched(added, pod, "main", "large")
				return true
			}))
		})
	}
})

var _ = SIGDescribe("Dynamic Containers with an ephemeral storage limit", framework.WithFeatureGate(features.DynamicContainers), framework.WithSlow(), func() {
	f := framework.NewDefaultFramework("dynamic-containers-storage-limit")
	f.NamespacePodSecurityLevel = admissionapi.LevelBaseline

	ginkgo.It("should retain only the removed containers that fit the limit", func(ctx context.Context) {
		podClient := e2epod.NewPodClient(f)
		pod := dynamicPod("main")
		pod.Spec.Containers[0].Resources.Limits = v1.ResourceList{v1.ResourceEphemeralStorage: resource.MustParse("10Mi")}
		pod = podClient.CreateSync(ctx, pod)

		for _, name := range []string{"first", "second"} {
			ginkgo.By("adding and removing a container that writes 6Mi")
			container := sleepingContainer(name)
			container.Command[2] = "dd if=/dev/zero of=/data bs=1M count=6; " + container.Command[2]
			patchDynamic(ctx, f, pod.Name, patchToAdd(container))
			waitForContainer(ctx, f, pod.Name, name, isRunning)
			waitForLog(ctx, f, pod.Name, name, "records out")
			patchDynamic(ctx, f, pod.Name, patchToRemove(name))
			waitForContainer(ctx, f, pod.Name, name, isTerminated)
		}

		ginkgo.By("waiting for container garbage collection, which runs every minute")
		var current *v1.Pod
		gomega.Eventually(ctx, func() (statuses []v1.ContainerStatus, err error) {
			current, err = podClient.Get(ctx, pod.Name, metav1.GetOptions{})
			return current.Status.ContainerStatuses, err
		}).WithTimeout(3 * time.Minute).WithPolling(time.Second).Should(gomega.ConsistOf(gomega.HaveField("Name", "main"), gomega.HaveField("Name", "second")))
		expectUntouched(pod, current, "main")
	})
})
