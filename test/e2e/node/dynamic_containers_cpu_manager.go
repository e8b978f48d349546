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
	"strings"
	"time"

	"github.com/onsi/ginkgo/v2"
	"github.com/onsi/gomega"
	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/kubernetes/pkg/features"
	"k8s.io/kubernetes/test/e2e/framework"
	e2epod "k8s.io/kubernetes/test/e2e/framework/pod"
	admissionapi "k8s.io/pod-security-admission/api"
	"k8s.io/utils/cpuset"
)

var _ = SIGDescribe("Dynamic Containers with the static CPU manager policy", framework.WithFeatureGate(features.DynamicContainers), framework.WithDisruptive(), framework.WithSerial(), func() {
	f := framework.NewDefaultFramework("dynamic-containers-cpus")
	f.NamespacePodSecurityLevel = admissionapi.LevelBaseline
	ginkgo.BeforeEach(func(ctx context.Context) { waitForTerminatingNamespaces(ctx, f) })

	ginkgo.It("should assign an exclusive CPU to an added container and release it on removal", func(ctx context.Context) {
		kubelet := newLocalDaemon("kubelet")
		node := kubelet.cluster(ctx)
		restartWithPolicy := func(ctx context.Context, env ...string) {
			// The kubelet may already be down if the spec failed between a kill and a restart.
			kubelet.run(ctx, "kill")
			// The kubelet fails to start if the checkpoint was written by a different policy.
			node.runOnNode(ctx, "rm", "--force", filepath.Join(node.KubeletDir, "cpu_manager_state"))
			kubelet.restart(ctx, env...)
		}
		ginkgo.DeferCleanup(restartWithPolicy)
		static := []string{"CPUMANAGER_POLICY=static", "KUBELET_FLAGS=--kube-reserved=cpu=200m"}
		restartWithPolicy(ctx, static...)

		guaranteed := func(name, cpu string) v1.Container {
			c := sleepingContainer(name)
			c.Resources.Limits = v1.ResourceList{v1.ResourceCPU: resource.MustParse(cpu), v1.ResourceMemory: resource.MustParse("32Mi")}
			return c
		}
		podClient := e2epod.NewPodClient(f)
		pod := dynamicPod()
		pod.Spec.Containers = []v1.Container{guaranteed("main", "100m")}
		pod = podClient.CreateSync(ctx, pod)
		// expectCPUs waits until matches returns true for the container's cpuset, and returns the cpuset.
		expectCPUs := func(container, description string, matches func(cpuset.CPUSet) bool) (cpus cpuset.CPUSet) {
			ginkgo.GinkgoHelper()
			// Poll, because the CPU manager reconciles cpusets every ten seconds and exec fails until the
			// kubelet has started.
			gomega.Eventually(ctx, func() error {
				list, _, err := e2epod.ExecCommandInContainerWithFullOutput(f, pod.Name, container, "sh", "-c", "grep Cpus_allowed_list /proc/self/status | cut -f 2")
				if err == nil {
					cpus, err = cpuset.Parse(strings.TrimSpace(list))
				}
				if err == nil && !matches(cpus) {
					err = fmt.Errorf("container %s has cpuset %v, expected %s", container, cpus, description)
				}
				return err
			}).WithTimeout(f.Timeouts.PodStart).WithPolling(time.Second).Should(gomega.Succeed())
			return cpus
		}

		for _, name := range []string{"w", "x"} {
			ginkgo.By("adding container " + name)
			patchDynamic(ctx, f, pod.Name, patchToAdd(guaranteed(name, "1")))
			waitForContainer(ctx, f, pod.Name, name, isRunning)
			exclusive := expectCPUs(name, "a single CPU", func(cpus cpuset.CPUSet) bool { return cpus.Size() == 1 })
			expectCPUs("main", "a cpuset without the exclusive CPU", func(cpus cpuset.CPUSet) bool { return cpus.Intersection(exclusive).IsEmpty() })

			ginkgo.By("killing the kubelet and removing container " + name)
			kubelet.signal(ctx, "KILL")
			kubelet.restart(ctx, static...)
			// If the kubelet lost the assignment, it would change the cpuset within ten seconds.
			time.Sleep(15 * time.Second)
			expectCPUs(name, "the same CPU as before the restart", exclusive.Equals)
			patchDynamic(ctx, f, pod.Name, patchToRemove(name))
			expectUntouched(pod, waitForContainer(ctx, f, pod.Name, name, isTerminated), "main")
			expectCPUs("main", "a cpuset that includes the CPU released by "+name, exclusive.IsSubsetOf)
		}
	})
})
