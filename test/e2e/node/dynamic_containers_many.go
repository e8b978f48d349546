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

// A runtime that is asked to stop many containers of a pod at the same time may not stop any for
// minutes, see kuberuntime_paced_stops.go.
var _ = SIGDescribe("Dynamic Containers of which many stop at once", framework.WithFeatureGate(features.DynamicContainers), framework.WithSerial(), func() {
	f := framework.NewDefaultFramework("dynamic-containers-many")
	f.NamespacePodSecurityLevel = admissionapi.LevelBaseline

	// Neither of the two makes work while it runs.
	exitOnSIGTERM := []string{"sh", "-c", "trap 'exit 0' TERM; sleep 3600 & wait"}
	ignoreSIGTERM := []string{"sleep", "3600"}
	// Unpaced, 50 took 5 minutes, whether they heed SIGTERM or not. Paced, they take about as long as the runtime
	// needs, see docs/operations/runtimes.md: for 100 that is 5 s on one machine with two cores, and 25 s on another.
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
		n         int
		behaviour string
		command   []string
		limit     time.Duration
	}{
		{50, "exit on SIGTERM", exitOnSIGTERM, margin},
		{100, "exit on SIGTERM", exitOnSIGTERM, margin},
		{50, "ignore it", ignoreSIGTERM, grace + margin},
	} {
		ginkgo.It(fmt.Sprintf("should remove %d that %s, and start another one meanwhile", tc.n, tc.behaviour), func(ctx context.Context) {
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

			framework.Logf("all %d were gone after %v, the added one ran after %v", tc.n, removal, addition)
			gomega.Expect(removal).To(gomega.BeNumerically("<", tc.limit), "until all are gone")
			gomega.Expect(addition).To(gomega.BeNumerically("<", margin), "until the one that is added runs")
			current, err := podClient.Get(ctx, pod.Name, metav1.GetOptions{})
			framework.ExpectNoError(err)
			expectUntouched(pod, current, "main")
		})
	}

	const n = 100
	ginkgo.It(fmt.Sprintf("should delete a pod of %d", n), func(ctx context.Context) {
		pod := createPod(ctx, n, exitOnSIGTERM)
		start := time.Now()
		framework.ExpectNoError(podClient.Delete(ctx, pod.Name, metav1.DeleteOptions{}))
		framework.ExpectNoError(e2epod.WaitForPodNotFoundInNamespace(ctx, f.ClientSet, pod.Name, f.Namespace.Name, grace+margin))
		duration := time.Since(start)
		framework.Logf("the pod of %d was gone after %v", n, duration)
		gomega.Expect(duration).To(gomega.BeNumerically("<", grace+margin), "until the pod is gone")
	})
})
