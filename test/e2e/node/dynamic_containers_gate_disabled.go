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
	"time"

	"github.com/onsi/ginkgo/v2"
	"github.com/onsi/gomega"
	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/kubernetes/pkg/features"
	"k8s.io/kubernetes/test/e2e/framework"
	e2epod "k8s.io/kubernetes/test/e2e/framework/pod"
	admissionapi "k8s.io/pod-security-admission/api"
)

var _ = SIGDescribe("Dynamic Containers with the feature gate disabled", framework.WithFeatureGate(features.DynamicContainers), framework.WithDisruptive(), framework.WithSerial(), func() {
	f := framework.NewDefaultFramework("dynamic-containers-disabled")
	f.NamespacePodSecurityLevel = admissionapi.LevelBaseline
	ginkgo.BeforeEach(func(ctx context.Context) { waitForTerminatingNamespaces(ctx, f) })

	ginkgo.It("should reject updates until the gate is enabled again", func(ctx context.Context) {
		const disabled = "FEATURE_GATES=DynamicContainers=false,DynamicNodeLocalEphemeralVolumes=false"
		kubelet := newLocalDaemon("kubelet")
		apiServer := newLocalDaemon("kube-apiserver")
		podClient := e2epod.NewPodClient(f)
		pod := podClient.CreateSync(ctx, dynamicPod("main", "restarted"))
		patchDynamic(ctx, f, pod.Name, patchToAdd(sleepingContainer("added")))
		pod = waitForContainer(ctx, f, pod.Name, "added", isRunning)

		// The API server learns of the node's features asynchronously, so poll with dry runs.
		expectAddition := func(ctx context.Context, result gomega.OmegaMatcher) {
			ginkgo.GinkgoHelper()
			gomega.Eventually(ctx, func() error {
				patch := []byte(`{"spec": {"containers": [{"name": "dry-run", "image": "unused"}]}}`)
				_, err := podClient.Patch(ctx, pod.Name, types.StrategicMergePatchType, patch, metav1.PatchOptions{DryRun: []string{metav1.DryRunAll}}, "dynamic")
				return err
			}).WithTimeout(f.Timeouts.PodStartShort).WithPolling(200 * time.Millisecond).Should(result)
		}
		restartAPIServer := func(ctx context.Context, env ...string) {
			// A graceful shutdown would wait for the open watches.
			apiServer.run(ctx, "kill")
			apiServer.restart(ctx, env...)
		}
		enable := func(ctx context.Context) {
			restartAPIServer(ctx)
			kubelet.restart(ctx)
			expectAddition(ctx, gomega.Succeed())
		}
		ginkgo.DeferCleanup(func(ctx context.Context) {
			if ginkgo.CurrentSpecReport().Failed() {
				enable(ctx)
			}
		})

		ginkgo.By("disabling the gate on the kubelet")
		kubelet.restart(ctx, disabled)
		expectAddition(ctx, gomega.And(
			gomega.MatchError(apierrors.IsForbidden, "IsForbidden"),
			gomega.MatchError(gomega.ContainSubstring(string(features.DynamicContainers))),
		))

		ginkgo.By("disabling the gate on the API server")
		restartAPIServer(ctx, disabled)
		expectAddition(ctx, gomega.MatchError(apierrors.IsNotFound, "IsNotFound"))
		_, err := podClient.GetAllocated(ctx, pod.Name, metav1.GetOptions{})
		gomega.Expect(err).To(gomega.MatchError(apierrors.IsNotFound, "IsNotFound"), "get pods/allocated")

		ginkgo.By("verifying that the kubelet still runs the final spec")
		// Restart a container to ensure that the status comes from the restarted kubelet.
		sendSIGTERM(f, pod.Name, "restarted")
		current := waitForContainer(ctx, f, pod.Name, "restarted", func(s *v1.ContainerStatus) bool { return isRunning(s) && s.RestartCount == 1 })
		expectUntouched(pod, current, "main", "added")

		ginkgo.By("enabling the gate again")
		enable(ctx)
		patchDynamic(ctx, f, pod.Name, patchToAdd(sleepingContainer("new")))
		expectUntouched(pod, waitForContainer(ctx, f, pod.Name, "new", isRunning), "main", "added")
		patchDynamic(ctx, f, pod.Name, patchToRemove("added"))
		waitForContainer(ctx, f, pod.Name, "added", isTerminated)
	})
})
