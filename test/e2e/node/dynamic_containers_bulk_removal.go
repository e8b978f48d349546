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
	"time"

	"github.com/onsi/ginkgo/v2"
	"github.com/onsi/gomega"
	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/kubernetes/pkg/features"
	"k8s.io/kubernetes/test/e2e/framework"
	e2epod "k8s.io/kubernetes/test/e2e/framework/pod"
	admissionapi "k8s.io/pod-security-admission/api"
	"k8s.io/utils/ptr"
)

// If the kubelet stops many containers of a pod concurrently, the container runtime can stall for
// minutes. These specs verify that the kubelet's concurrency limit prevents the stall.
var _ = SIGDescribe("Dynamic Containers with many terminating containers", framework.WithFeatureGate(features.DynamicContainers), framework.WithSerial(), func() {
	f := framework.NewDefaultFramework("dynamic-containers-bulk-removal")
	f.NamespacePodSecurityLevel = admissionapi.LevelBaseline
	ginkgo.BeforeEach(func(ctx context.Context) { waitForTerminatingNamespaces(ctx, f) })

	// Neither command uses CPU while it is running.
	exitOnSIGTERM := []string{"sh", "-c", "trap 'exit 0' TERM; sleep 3600 & wait"}
	ignoreSIGTERM := []string{"sleep", "3600"}
	// Without the concurrency limit, removing 50 containers took 5 minutes, whether or not they
	// handled SIGTERM. With the limit, the duration depends on the container runtime: removing 100
	// containers took 5s on one two-core machine and 25s on another.
	const grace, margin = 10 * time.Second, 3 * time.Minute

	var podClient *e2epod.PodClient
	ginkgo.BeforeEach(func() {
		podClient = e2epod.NewPodClient(f)
	})
	createPod := func(ctx context.Context, n int, command []string) *v1.Pod {
		pod := dynamicPod("main")
		pod.Spec.TerminationGracePeriodSeconds = ptr.To(int64(grace.Seconds()))
		for i := range n {
			c := sleepingContainer(fmt.Sprintf("w%d", i))
			c.Command = command
			pod.Spec.Containers = append(pod.Spec.Containers, c)
		}
		return podClient.CreateSync(ctx, pod)
	}

	for _, tc := range []struct {
		n        int
		behavior string
		command  []string
		limit    time.Duration
	}{
		{50, "exit on SIGTERM", exitOnSIGTERM, margin},
		{100, "exit on SIGTERM", exitOnSIGTERM, margin},
		{50, "ignore SIGTERM", ignoreSIGTERM, grace + margin},
	} {
		ginkgo.It(fmt.Sprintf("should remove %d containers that %s without blocking an added container", tc.n, tc.behavior), func(ctx context.Context) {
			pod := createPod(ctx, tc.n, tc.command)

			start := time.Now()
			updateDynamic(ctx, f, pod.Name, func(pod *v1.Pod) { pod.Spec.Containers = pod.Spec.Containers[:1] })
			added := time.Now()
			patchDynamic(ctx, f, pod.Name, patchToAdd(sleepingContainer("added")))
			waitForContainer(ctx, f, pod.Name, "added", isRunning)
			addition := time.Since(added)

			var running int
			framework.ExpectNoError(framework.Gomega().Eventually(ctx, func(ctx context.Context) (int, error) {
				current, err := podClient.Get(ctx, pod.Name, metav1.GetOptions{})
				if err != nil {
					return 0, err
				}
				running = 0
				for i := range current.Status.ContainerStatuses {
					if isRunning(&current.Status.ContainerStatuses[i]) {
						running++
					}
				}
				return running, nil
			}).WithTimeout(5 * time.Minute).WithPolling(100 * time.Millisecond).Should(gomega.Equal(2)))
			removal := time.Since(start)

			framework.Logf("All %d removed containers terminated after %v; the added container was running after %v", tc.n, removal, addition)
			gomega.Expect(removal).To(gomega.BeNumerically("<", tc.limit), "time until all removed containers terminated")
			gomega.Expect(addition).To(gomega.BeNumerically("<", margin), "time until the added container was running")
			current, err := podClient.Get(ctx, pod.Name, metav1.GetOptions{})
			framework.ExpectNoError(err)
			expectUntouched(pod, current, "main")
		})
	}

	const n = 100
	ginkgo.It(fmt.Sprintf("should delete a pod with %d containers", n), func(ctx context.Context) {
		pod := createPod(ctx, n, exitOnSIGTERM)
		// The limit applies only to a dynamic pod.
		patchDynamic(ctx, f, pod.Name, patchToAdd(sleepingContainer("added")))
		waitForContainer(ctx, f, pod.Name, "added", isRunning)
		start := time.Now()
		framework.ExpectNoError(podClient.Delete(ctx, pod.Name, metav1.DeleteOptions{}))
		framework.ExpectNoError(e2epod.WaitForPodNotFoundInNamespace(ctx, f.ClientSet, pod.Name, f.Namespace.Name, grace+margin))
		duration := time.Since(start)
		framework.Logf("The pod with %d containers was deleted after %v", n, duration)
		gomega.Expect(duration).To(gomega.BeNumerically("<", grace+margin), "time until the pod was deleted")
	})
})
