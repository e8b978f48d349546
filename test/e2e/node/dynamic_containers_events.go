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

	"github.com/onsi/ginkgo/v2"
	"github.com/onsi/gomega"
	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/types"
	podutil "k8s.io/kubernetes/pkg/api/v1/pod"
	"k8s.io/kubernetes/pkg/features"
	kubeletevents "k8s.io/kubernetes/pkg/kubelet/events"
	"k8s.io/kubernetes/test/e2e/framework"
	e2epod "k8s.io/kubernetes/test/e2e/framework/pod"
	admissionapi "k8s.io/pod-security-admission/api"
)

var _ = SIGDescribe("Dynamic Containers events", framework.WithFeatureGate(features.DynamicContainers), func() {
	f := framework.NewDefaultFramework("dynamic-containers-events")
	f.NamespacePodSecurityLevel = admissionapi.LevelBaseline

	ginkgo.It("should emit one event per container update and the usual events for a resize", func(ctx context.Context) {
		pod := dynamicPod("main")
		pod.Spec.Containers[0].Resources.Requests = v1.ResourceList{v1.ResourceCPU: resource.MustParse("10m")}
		pod = e2epod.NewPodClient(f).CreateSync(ctx, pod)
		patchDynamic(ctx, f, pod.Name, patchToAdd(sleepingContainer("w")))
		waitForContainer(ctx, f, pod.Name, "w", isRunning)
		patchDynamic(ctx, f, pod.Name, patchToRemove("w"))
		waitForContainer(ctx, f, pod.Name, "w", isTerminated)
		// Wait for the removal to complete. Otherwise, a sync that is still handling the removal could
		// report the resize as completed.
		framework.ExpectNoError(e2epod.WaitForPodCondition(ctx, f.ClientSet, pod.Namespace, pod.Name, "removal completed", f.Timeouts.PodStart, func(pod *v1.Pod) (bool, error) {
			_, condition := podutil.GetPodCondition(&pod.Status, v1.PodResizeInProgress)
			return condition == nil, nil
		}))
		// ResizeCompleted is emitted last, so all events for the earlier updates exist once it appears.
		_, err := f.ClientSet.CoreV1().Pods(pod.Namespace).Patch(ctx, pod.Name, types.StrategicMergePatchType,
			[]byte(`{"spec": {"containers": [{"name": "main", "resources": {"requests": {"cpu": "11m"}}}]}}`), metav1.PatchOptions{}, "resize")
		framework.ExpectNoError(err)

		listEvents := func(ctx context.Context) ([]string, error) {
			list, err := f.ClientSet.CoreV1().Events(pod.Namespace).List(ctx, metav1.ListOptions{
				FieldSelector: fields.OneTermEqualSelector("involvedObject.uid", string(pod.UID)).String(),
			})
			if err != nil {
				return nil, err
			}
			var messages []string
			for _, event := range list.Items {
				if event.Reason == kubeletevents.ContainersChanged || strings.HasPrefix(event.Reason, "Resize") {
					message, _, _ := strings.Cut(event.Message, ": ")
					messages = append(messages, event.Reason+": "+message)
				} else if event.InvolvedObject.FieldPath == "spec.containers{w}" {
					messages = append(messages, fmt.Sprintf("%d %s", event.Count, event.Reason))
				}
			}
			return messages, nil
		}
		gomega.Eventually(ctx, listEvents).WithTimeout(f.Timeouts.PodStart).Should(gomega.ContainElement("ResizeCompleted: Pod resize completed"))
		gomega.Expect(listEvents(ctx)).To(gomega.ConsistOf(
			`ContainersChanged: Added container "w"`, "1 Pulled", "1 Created", "1 Started",
			`ContainersChanged: Removed container "w"`, "1 Killing",
			"ResizeStarted: Pod resize started",
			"ResizeCompleted: Pod resize completed",
		))
	})
})
