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

package pods

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/apiserver/pkg/storage/storagebackend"
	clientset "k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/component-helpers/nodedeclaredfeatures/features/dynamiccontainers"
	"k8s.io/component-helpers/nodedeclaredfeatures/features/dynamicvolumes"
	"k8s.io/component-helpers/nodedeclaredfeatures/features/heldcommands"
	"k8s.io/component-helpers/nodedeclaredfeatures/features/inplacepodresize"
	"k8s.io/component-helpers/nodedeclaredfeatures/features/restartallcontainers"
	kubeapiservertesting "k8s.io/kubernetes/cmd/kube-apiserver/app/testing"
	featurestesting "k8s.io/kubernetes/pkg/features/testing"
	"k8s.io/kubernetes/test/integration/framework"
	testutils "k8s.io/kubernetes/test/utils"
)

const (
	dynamicNode = "dynamic-node" // declares DynamicContainers
	olderNode   = "older-node"   // declares only DynamicContainers
	staticNode  = "static-node"  // does not declare DynamicContainers
)

// startDynamicServer starts an API server with the feature gate enabled or disabled, and creates
// dynamicNode and staticNode.
func startDynamicServer(t testing.TB, enabled bool, flags ...string) (*clientset.Clientset, *rest.Config) {
	t.Helper()
	return startDynamicServerWithFlags(t, enabled, append(framework.DefaultTestServerFlags(), flags...))
}

// startDynamicServerWithFlags is like startDynamicServer, but omits the default test server flags.
func startDynamicServerWithFlags(t testing.TB, enabled bool, flags []string) (*clientset.Clientset, *rest.Config) {
	t.Helper()
	return startDynamicServerOnEtcd(t, enabled, flags, framework.SharedEtcd())
}

// startDynamicServerOnEtcd is like startDynamicServerWithFlags, but lets servers share a storage.
func startDynamicServerOnEtcd(t testing.TB, enabled bool, flags []string, etcd *storagebackend.Config) (*clientset.Clientset, *rest.Config) {
	t.Helper()
	featurestesting.SetDynamicContainersDuringTest(t, enabled)
	server := kubeapiservertesting.StartTestServerOrDie(t, nil, flags, etcd)
	t.Cleanup(server.TearDownFn)
	client := clientset.NewForConfigOrDie(server.ClientConfig)
	dynamicFeatures := []string{dynamiccontainers.Feature.Name(), dynamicvolumes.Feature.Name(), heldcommands.Feature.Name(), inplacepodresize.PodLevelResourcesResizeFeature.Name(), restartallcontainers.Feature.Name()}
	for name, declared := range map[string][]string{dynamicNode: dynamicFeatures, olderNode: {dynamiccontainers.Feature.Name()}, staticNode: nil} {
		resources := v1.ResourceList{v1.ResourceCPU: resource.MustParse("4"), v1.ResourceMemory: resource.MustParse("4Gi")}
		node := &v1.Node{
			ObjectMeta: metav1.ObjectMeta{Name: name},
			Status:     v1.NodeStatus{DeclaredFeatures: declared, Allocatable: resources, Capacity: resources},
		}
		if _, err := client.CoreV1().Nodes().Create(t.Context(), node, metav1.CreateOptions{}); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() {
			if err := client.CoreV1().Nodes().Delete(context.Background(), name, metav1.DeleteOptions{}); err != nil {
				t.Error(err)
			}
		})
	}
	return client, server.ClientConfig
}

// createRunningPod creates a pod with the containers "a" and "b" on the node and reports it as
// Running.
func createRunningPod(t testing.TB, client clientset.Interface, namespace, node string) *v1.Pod {
	t.Helper()
	return createRunningPodWith(t, client, namespace, node, func(*v1.Pod) {})
}

// createRunningPodWith is like createRunningPod, but applies change to the pod before creating it.
func createRunningPodWith(t testing.TB, client clientset.Interface, namespace, node string, change func(*v1.Pod)) *v1.Pod {
	t.Helper()
	return createPodWithStatus(t, client, namespace, node, change, func(*v1.Pod) {})
}

// createPodWithStatus is like createRunningPodWith, but applies changeStatus before the report.
func createPodWithStatus(t testing.TB, client clientset.Interface, namespace, node string, change, changeStatus func(*v1.Pod)) *v1.Pod {
	t.Helper()
	pods := client.CoreV1().Pods(namespace)
	pod := &v1.Pod{
		ObjectMeta: metav1.ObjectMeta{GenerateName: "dynamic-"},
		Spec: v1.PodSpec{
			NodeName:   node,
			Containers: []v1.Container{{Name: "a", Image: "image"}, {Name: "b", Image: "image"}},
		},
	}
	change(pod)
	pod, err := pods.Create(t.Context(), pod, metav1.CreateOptions{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		err := pods.Delete(context.Background(), pod.Name, *metav1.NewDeleteOptions(0))
		if err != nil && !apierrors.IsNotFound(err) {
			t.Error(err)
		}
	})
	pod.Status = v1.PodStatus{
		Phase:      v1.PodRunning,
		Conditions: []v1.PodCondition{{Type: v1.PodInitialized, Status: v1.ConditionTrue}},
	}
	for _, container := range pod.Spec.Containers {
		pod.Status.ContainerStatuses = append(pod.Status.ContainerStatuses, v1.ContainerStatus{
			Name: container.Name, Image: container.Image, ImageID: "image", ContainerID: "test://" + container.Name,
			State: v1.ContainerState{Running: &v1.ContainerStateRunning{}},
		})
	}
	changeStatus(pod)
	if pod, err = pods.UpdateStatus(t.Context(), pod, metav1.UpdateOptions{}); err != nil {
		t.Fatal(err)
	}

	if node == "" {
		return pod
	}
	// Admission reads nodes from an informer, which may not have seen the node yet.
	waitFor(t, func() error {
		_, err := patchPod(t, client, pod, addContainerW, dryRun, "dynamic")
		if err == nil || !strings.Contains(err.Error(), fmt.Sprintf("node %q not found", node)) {
			return nil
		}
		return err
	})
	return pod
}

func containerNames(pod *v1.Pod) []string {
	var names []string
	for _, container := range pod.Spec.Containers {
		names = append(names, container.Name)
	}
	return names
}

// createResizablePod is like createRunningPod, but also reports container resources in the status,
// as a kubelet that supports resize does.
func createResizablePod(t testing.TB, client clientset.Interface, namespace, node string) *v1.Pod {
	t.Helper()
	return createPodWithStatus(t, client, namespace, node, func(*v1.Pod) {}, withReportedResources)
}

func withReportedResources(pod *v1.Pod) {
	for i := range pod.Status.ContainerStatuses {
		pod.Status.ContainerStatuses[i].Resources = &pod.Spec.Containers[i].Resources
	}
}

// Strategic merge patches that add and remove a container.
const (
	addContainerW    = `{"spec":{"containers":[{"name":"w","image":"image"}]}}`
	removeContainerB = `{"spec":{"containers":[{"name":"b","$patch":"delete"}]}}`
)

var dryRun = metav1.PatchOptions{DryRun: []string{metav1.DryRunAll}}

// patchPod sends a strategic merge patch to a pod or one of its subresources.
func patchPod(t testing.TB, client clientset.Interface, pod *v1.Pod, patch string, options metav1.PatchOptions, subresources ...string) (*v1.Pod, error) {
	t.Helper()
	return client.CoreV1().Pods(pod.Namespace).Patch(t.Context(), pod.Name, types.StrategicMergePatchType, []byte(patch), options, subresources...)
}

// cpuRequests returns resource requirements that request the given amount of CPU.
func cpuRequests(amount string) v1.ResourceRequirements {
	return v1.ResourceRequirements{Requests: v1.ResourceList{v1.ResourceCPU: resource.MustParse(amount)}}
}

// waitFor polls until check returns nil. Tests use it to wait for informers to observe new objects.
func waitFor(t testing.TB, check func() error) {
	t.Helper()
	var last error
	if err := wait.PollUntilContextTimeout(t.Context(), 50*time.Millisecond, 2*time.Minute, true, func(context.Context) (bool, error) {
		last = check()
		return last == nil, nil
	}); err != nil {
		t.Fatal(last)
	}
}

// serveWebhook starts a webhook server and returns its URL. respond must set the response in the
// review.
func serveWebhook[Review any](t testing.TB, respond func(*Review)) string {
	t.Helper()
	url, stop, err := testutils.NewAdmissionWebhookServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var review Review
		if err := json.NewDecoder(r.Body).Decode(&review); err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		respond(&review)
		w.Header().Set("Content-Type", "application/json")
		if err := json.NewEncoder(w).Encode(review); err != nil {
			t.Error(err)
		}
	}))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(stop)
	return url
}

func createLimitRange(t *testing.T, client clientset.Interface, namespace string, limit v1.LimitRangeItem) {
	t.Helper()
	if _, err := client.CoreV1().LimitRanges(namespace).Create(t.Context(), &v1.LimitRange{
		ObjectMeta: metav1.ObjectMeta{Name: "limits"},
		Spec:       v1.LimitRangeSpec{Limits: []v1.LimitRangeItem{limit}},
	}, metav1.CreateOptions{}); err != nil {
		t.Fatal(err)
	}
}

// createQuota creates a ResourceQuota and initializes its status, because the quota controller is
// not running.
func createQuota(t *testing.T, client clientset.Interface, namespace, hard string) {
	t.Helper()
	quota, err := client.CoreV1().ResourceQuotas(namespace).Create(t.Context(), &v1.ResourceQuota{
		ObjectMeta: metav1.ObjectMeta{Name: "quota"},
		Spec:       v1.ResourceQuotaSpec{Hard: v1.ResourceList{v1.ResourceRequestsCPU: resource.MustParse(hard)}},
	}, metav1.CreateOptions{})
	if err != nil {
		t.Fatal(err)
	}
	quota.Status = v1.ResourceQuotaStatus{Hard: quota.Spec.Hard, Used: v1.ResourceList{v1.ResourceRequestsCPU: resource.MustParse("0")}}
	if _, err := client.CoreV1().ResourceQuotas(namespace).UpdateStatus(t.Context(), quota, metav1.UpdateOptions{}); err != nil {
		t.Fatal(err)
	}
	waitForCPUQuotaAdmission(t, client, namespace)
}

// waitForCPUQuotaAdmission waits until admission has seen the status of a quota for CPU requests.
func waitForCPUQuotaAdmission(t *testing.T, client clientset.Interface, namespace string) {
	t.Helper()
	waitFor(t, func() error {
		pod := &v1.Pod{ObjectMeta: metav1.ObjectMeta{Name: "beyond-the-quota"}, Spec: v1.PodSpec{Containers: []v1.Container{{Name: "a", Image: "image", Resources: cpuRequests("1000")}}}}
		_, err := client.CoreV1().Pods(namespace).Create(t.Context(), pod, metav1.CreateOptions{DryRun: []string{metav1.DryRunAll}})
		if err == nil || !strings.Contains(err.Error(), "exceeded quota") {
			return fmt.Errorf("the quota is not enforced yet: got error %v for a pod that exceeds it", err)
		}
		return nil
	})
}
