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
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	admissionv1 "k8s.io/api/admission/v1"
	admissionregistrationv1 "k8s.io/api/admissionregistration/v1"
	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apiserver/pkg/quota/v1/generic"
	"k8s.io/client-go/informers"
	clientset "k8s.io/client-go/kubernetes"
	corev1client "k8s.io/client-go/kubernetes/typed/core/v1"
	kubeapiservertesting "k8s.io/kubernetes/cmd/kube-apiserver/app/testing"
	podutil "k8s.io/kubernetes/pkg/api/v1/pod"
	"k8s.io/kubernetes/pkg/controller"
	resourcequotacontroller "k8s.io/kubernetes/pkg/controller/resourcequota"
	quotainstall "k8s.io/kubernetes/pkg/quota/v1/install"
	"k8s.io/kubernetes/test/integration/framework"
	testutils "k8s.io/kubernetes/test/utils"
	"k8s.io/kubernetes/test/utils/ktesting"
)

// startQuotaController starts the quota controller with one worker, and without periodic resyncs.
func startQuotaController(t *testing.T, client clientset.Interface, factory informers.SharedInformerFactory) {
	t.Helper()
	ctx := ktesting.Init(t)
	configuration, err := quotainstall.NewQuotaConfigurationForControllers(generic.ListerFuncForResourceFunc(factory.ForResource), factory)
	if err != nil {
		t.Fatal(err)
	}
	informersStarted := make(chan struct{})
	quotaController, err := resourcequotacontroller.NewController(ctx, &resourcequotacontroller.ControllerOptions{
		QuotaClient:               client.CoreV1(),
		ResourceQuotaInformer:     factory.Core().V1().ResourceQuotas(),
		ResyncPeriod:              controller.NoResyncPeriodFunc,
		InformerFactory:           factory,
		ReplenishmentResyncPeriod: controller.NoResyncPeriodFunc,
		DiscoveryFunc:             client.Discovery().ServerPreferredNamespacedResources,
		IgnoredResourcesFunc:      configuration.IgnoredResources,
		InformersStarted:          informersStarted,
		Registry:                  generic.NewRegistry(configuration.Evaluators()),
		UpdateFilter:              quotainstall.DefaultUpdateFilter(),
	})
	if err != nil {
		t.Fatal(err)
	}
	go quotaController.Run(ctx, 1)
	factory.Start(ctx.Done())
	close(informersStarted)
}

// testQuota is a ResourceQuota whose status the controller maintains.
type testQuota struct {
	t      *testing.T
	quotas corev1client.ResourceQuotaInterface
	// name is that of the quota, and of the only resource that it limits.
	name v1.ResourceName
}

// newQuota creates a quota, and waits until the controller has reported it as unused.
func newQuota(t *testing.T, client clientset.Interface, namespace string, name v1.ResourceName, hard string) testQuota {
	t.Helper()
	q := testQuota{t: t, quotas: client.CoreV1().ResourceQuotas(namespace), name: name}
	_, err := q.quotas.Create(t.Context(), &v1.ResourceQuota{
		ObjectMeta: metav1.ObjectMeta{Name: string(name)},
		Spec:       v1.ResourceQuotaSpec{Hard: v1.ResourceList{name: resource.MustParse(hard)}},
	}, metav1.CreateOptions{})
	require.NoError(t, err)
	q.waitForUsed("0")
	return q
}

// used returns the usage in the status, or "" if there is none.
func (q testQuota) used() string {
	quota, err := q.quotas.Get(q.t.Context(), string(q.name), metav1.GetOptions{})
	require.NoError(q.t, err)
	if used, found := quota.Status.Used[q.name]; found {
		return used.String()
	}
	return ""
}

func (q testQuota) waitForUsed(want string) {
	q.t.Helper()
	waitFor(q.t, func() error {
		if got := q.used(); got != want {
			return fmt.Errorf("got usage %q for %s, want %s", got, q.name, want)
		}
		return nil
	})
}

// newCPUQuota creates a quota for CPU requests, and waits until admission enforces it.
func newCPUQuota(t *testing.T, client clientset.Interface, namespace, hard string) testQuota {
	t.Helper()
	q := newQuota(t, client, namespace, v1.ResourceRequestsCPU, hard)
	waitForCPUQuotaAdmission(t, client, namespace)
	return q
}

// startQuota starts the quota controller and creates a quota for CPU requests. It returns a
// function that waits until the usage equals want.
func startQuota(t *testing.T, client clientset.Interface, namespace, hard string) (waitForUsed func(want string)) {
	t.Helper()
	startQuotaController(t, client, informers.NewSharedInformerFactory(client, 0))
	return newCPUQuota(t, client, namespace, hard).waitForUsed
}

// For a quota, only a pod-level memory limit replaces the memory limit of an added container.
func TestDynamicQuotaWithPodLevelResources(t *testing.T) {
	client, _ := startDynamicServer(t, true)
	ns := framework.CreateNamespaceOrDie(client, "pod-level", t)
	defer framework.DeleteNamespaceOrDie(client, ns, t)
	startQuotaController(t, client, informers.NewSharedInformerFactory(client, 0))
	quota := newQuota(t, client, ns.Name, v1.ResourceLimitsMemory, "1Gi")
	pod := createPodWithStatus(t, client, ns.Name, dynamicNode, func(pod *v1.Pod) {
		for i := range pod.Spec.Containers {
			pod.Spec.Containers[i].Resources.Limits = v1.ResourceList{v1.ResourceMemory: resource.MustParse("100Mi")}
		}
	}, withReportedResources)
	quota.waitForUsed("200Mi")
	addWith := func(podResources string) error {
		_, err := patchPod(t, client, pod, `{"spec":{"resources":`+podResources+`,"containers":[{"name":"w","image":"image"}]}}`, dryRun, "dynamic")
		return err
	}
	const denial = "must specify limits.memory for: w"
	waitFor(t, func() error {
		if err := addWith("null"); err == nil || !strings.Contains(err.Error(), denial) {
			return fmt.Errorf("the quota is not enforced yet: got the error %v", err)
		}
		return nil
	})

	require.ErrorContains(t, addWith(`{"requests":{"cpu":"1m"}}`), denial)
	require.ErrorContains(t, addWith(`{"requests":{"memory":"300Mi"}}`), denial)
	require.NoError(t, addWith(`{"limits":{"memory":"300Mi"}}`))
}

// The quota controller releases a removed container's quota as soon as the container terminates,
// without waiting for a full resync.
func TestDynamicQuotaIsReleased(t *testing.T) {
	client, _ := startDynamicServer(t, true)
	ns := framework.CreateNamespaceOrDie(client, "dynamic-quota", t)
	defer framework.DeleteNamespaceOrDie(client, ns, t)
	waitForUsed := startQuota(t, client, ns.Name, "4")

	pod := createRunningPodWith(t, client, ns.Name, dynamicNode, func(pod *v1.Pod) {
		for i := range pod.Spec.Containers {
			pod.Spec.Containers[i].Resources = cpuRequests("1")
		}
	})
	waitForUsed("2")

	pod, err := patchPod(t, client, pod, `{"spec":{"containers":[{"name":"w","image":"image","resources":{"requests":{"cpu":"500m"}}}]}}`, metav1.PatchOptions{}, "dynamic")
	if err != nil {
		t.Fatal(err)
	}
	waitForUsed("2500m")

	pod, err = patchPod(t, client, pod, removeContainerB, metav1.PatchOptions{}, "dynamic")
	if err != nil {
		t.Fatal(err)
	}
	for i := range pod.Status.ContainerStatuses {
		if status := &pod.Status.ContainerStatuses[i]; status.Name == "b" {
			status.State = v1.ContainerState{Terminated: &v1.ContainerStateTerminated{Reason: "Completed", ContainerID: status.ContainerID}}
		}
	}
	if pod, err = client.CoreV1().Pods(ns.Name).UpdateStatus(t.Context(), pod, metav1.UpdateOptions{}); err != nil {
		t.Fatal(err)
	}
	if _, found := podutil.GetContainerStatus(pod.Status.ContainerStatuses, "b"); !found {
		t.Fatal("the status of the removed container was not retained")
	}
	waitForUsed("1500m")
}

// Admission charges an update before the API server finds out that another write came first.
func TestDynamicQuotaOfRacingUpdate(t *testing.T) {
	etcd := framework.SharedEtcd()
	client, _ := startDynamicServerOnEtcd(t, true, framework.DefaultTestServerFlags(), etcd)
	otherServer := kubeapiservertesting.StartTestServerOrDie(t, nil, framework.DefaultTestServerFlags(), etcd)
	t.Cleanup(otherServer.TearDownFn)
	otherClient := clientset.NewForConfigOrDie(otherServer.ClientConfig)
	startQuotaController(t, client, informers.NewSharedInformerFactory(client, 0))

	// Each pod requests 20m, and each update adds 30m.
	const addition, resize = "w", "a"
	for name, tc := range map[string]struct {
		subresource, container                   string
		isDynamicallyUpdated, hasResourceVersion bool
		hard, wantUsed                           string
	}{
		"retried-addition":         {subresource: "dynamic", container: addition, hard: "50m", wantUsed: "50m"},
		"retried-resize":           {subresource: "resize", container: resize, isDynamicallyUpdated: true, hard: "50m", wantUsed: "50m"},
		"conflicting-addition":     {subresource: "dynamic", container: addition, hasResourceVersion: true, hard: "50m", wantUsed: "20m"},
		"conflicting-resize":       {subresource: "resize", container: resize, isDynamicallyUpdated: true, hasResourceVersion: true, hard: "50m", wantUsed: "20m"},
		"retried-plain-resize":     {subresource: "resize", container: resize, hard: "1", wantUsed: "110m"},
		"conflicting-plain-resize": {subresource: "resize", container: resize, hasResourceVersion: true, hard: "1", wantUsed: "50m"},
	} {
		t.Run(name, func(t *testing.T) {
			ns := framework.CreateNamespaceOrDie(client, name, t)
			quota := newCPUQuota(t, client, ns.Name, tc.hard)
			pod := createPodWithCPU(t, client, ns.Name, "0", "20m")
			if tc.isDynamicallyUpdated {
				var err error
				pod, err = patchPod(t, client, pod, cpuPatch("first", "0"), metav1.PatchOptions{}, "dynamic")
				require.NoError(t, err)
			}
			var attempts atomic.Int32
			beforeQuotaAdmission(t, client, pod, func() {
				if attempt := attempts.Add(1); attempt <= 2 {
					_, err := patchPod(t, otherClient, pod, fmt.Sprintf(`{"metadata":{"annotations":{"attempt":"%d"}}}`, attempt), metav1.PatchOptions{})
					assert.NoError(t, err)
				}
			})

			patch := cpuPatch(tc.container, "30m")
			if tc.hasResourceVersion {
				patch = fmt.Sprintf(`{"metadata":{"resourceVersion":%q},%s`, pod.ResourceVersion, patch[1:])
			}
			_, err := patchPod(t, client, pod, patch, metav1.PatchOptions{}, tc.subresource)
			if tc.hasResourceVersion {
				require.True(t, apierrors.IsConflict(err), "got %v, want a conflict", err)
				require.EqualValues(t, 1, attempts.Load(), "attempts")
			} else {
				require.NoError(t, err)
				require.EqualValues(t, 3, attempts.Load(), "attempts")
			}
			assert.Equal(t, tc.wantUsed, quota.used(), "usage right after the response")
		})
	}
}

// After a lost race, the retry of an update that was admitted and charged can be rejected.
func TestDynamicQuotaOfRejectedRetry(t *testing.T) {
	client, _ := startDynamicServer(t, true)
	startQuotaController(t, client, informers.NewSharedInformerFactory(client, 0))

	// Each pod requests 20m of 50m, and each update first adds 30m.
	const addW = `{"op":"add","path":"/spec/containers/-","value":{"name":"w","image":"image","resources":{"requests":{"cpu":"30m"}}}}`
	for name, tc := range map[string]struct {
		// operation depends on the annotation "cpu", which another write changes from 30m to 40m.
		operation string
		isWanted  func(error) bool
	}{
		"invalid":   {operation: `{"op":"test","path":"/metadata/annotations/cpu","value":"30m"}`, isWanted: apierrors.IsInvalid},
		"forbidden": {operation: `{"op":"copy","from":"/metadata/annotations/cpu","path":"/spec/containers/2/resources/requests/cpu"}`, isWanted: apierrors.IsForbidden},
	} {
		t.Run(name, func(t *testing.T) {
			ns := framework.CreateNamespaceOrDie(client, name, t)
			quota := newCPUQuota(t, client, ns.Name, "50m")
			pod, err := patchPod(t, client, createPodWithCPU(t, client, ns.Name, "0", "20m"), `{"metadata":{"annotations":{"cpu":"30m"}}}`, metav1.PatchOptions{})
			require.NoError(t, err)
			beforeQuotaAdmission(t, client, pod, func() {
				_, err := patchPod(t, client, pod, `{"metadata":{"annotations":{"cpu":"40m"}}}`, metav1.PatchOptions{})
				assert.NoError(t, err)
			})

			_, err = client.CoreV1().Pods(ns.Name).Patch(t.Context(), pod.Name, types.JSONPatchType, []byte("["+addW+","+tc.operation+"]"), metav1.PatchOptions{}, "dynamic")

			require.True(t, tc.isWanted(err), "got the error %v", err)
			assert.Equal(t, "20m", quota.used(), "usage right after the response")
		})
	}
}

// createPodWithCPU creates a resizable pod whose containers a and b have the requests. Its only
// status already has the resources, because a change of those would cause a recalculation.
func createPodWithCPU(t *testing.T, client clientset.Interface, namespace, a, b string) *v1.Pod {
	t.Helper()
	return createPodWithStatus(t, client, namespace, dynamicNode, withCPURequests(a, b), withReportedResources)
}

// cpuPatch returns a patch that adds or resizes the container.
func cpuPatch(container, request string) string {
	return fmt.Sprintf(`{"spec":{"containers":[{"name":%q,"image":"image","resources":{"requests":{"cpu":%q}}}]}}`, container, request)
}

// beforeQuotaAdmission calls f from a validating webhook, in each attempt to update pods/dynamic or
// pods/resize in the pod's namespace.
func beforeQuotaAdmission(t *testing.T, client clientset.Interface, pod *v1.Pod, f func()) {
	t.Helper()
	var isActive atomic.Bool
	url := serveWebhook(t, func(review *admissionv1.AdmissionReview) {
		isActive.Store(true)
		review.Response = &admissionv1.AdmissionResponse{UID: review.Request.UID, Allowed: true}
		if !*review.Request.DryRun {
			f()
		}
	})
	_, err := client.AdmissionregistrationV1().ValidatingWebhookConfigurations().Create(t.Context(), &admissionregistrationv1.ValidatingWebhookConfiguration{
		ObjectMeta: metav1.ObjectMeta{Name: pod.Namespace},
		Webhooks: []admissionregistrationv1.ValidatingWebhook{{
			Name:                    "conflict.example.com",
			AdmissionReviewVersions: []string{"v1"},
			SideEffects:             new(admissionregistrationv1.SideEffectClassNoneOnDryRun),
			ClientConfig:            admissionregistrationv1.WebhookClientConfig{URL: &url, CABundle: testutils.LocalhostCert},
			NamespaceSelector:       metav1.SetAsLabelSelector(map[string]string{v1.LabelMetadataName: pod.Namespace}),
			Rules: []admissionregistrationv1.RuleWithOperations{{
				Operations: []admissionregistrationv1.OperationType{admissionregistrationv1.Update},
				Rule:       admissionregistrationv1.Rule{APIGroups: []string{""}, APIVersions: []string{"v1"}, Resources: []string{"pods/dynamic", "pods/resize"}},
			}},
		}},
	}, metav1.CreateOptions{})
	require.NoError(t, err)
	waitFor(t, func() error {
		if _, err := patchPod(t, client, pod, "{}", dryRun, "dynamic"); err != nil || isActive.Load() {
			return err
		}
		return errors.New("the webhook is not active yet")
	})
}

// A container that is removed before the kubelet has reported it may be running. Another pod cannot
// use its quota until the kubelet has seen the removal.
func TestDynamicQuotaOfUnreportedContainer(t *testing.T) {
	client, _ := startDynamicServer(t, true)
	const addW = `{"spec":{"containers":[{"name":"w","image":"image","resources":{"requests":{"cpu":"600m"}}}]}}`
	waiting := func(reason string) []v1.ContainerStatus {
		return []v1.ContainerStatus{{Name: "w", State: v1.ContainerState{Waiting: &v1.ContainerStateWaiting{Reason: reason}}}}
	}
	for name, beforeRemoval := range map[string][]v1.ContainerStatus{
		"no-status":   nil,
		"unallocated": waiting(v1.ContainerReasonUnallocated),
	} {
		t.Run(name, func(t *testing.T) {
			ns := framework.CreateNamespaceOrDie(client, "dynamic-quota-"+name, t)
			defer framework.DeleteNamespaceOrDie(client, ns, t)
			waitForUsed := startQuota(t, client, ns.Name, "1")
			first := createRunningPodWith(t, client, ns.Name, dynamicNode, withCPURequests("100m", "100m"))
			second := createRunningPodWith(t, client, ns.Name, dynamicNode, withCPURequests("100m", "100m"))
			waitForUsed("400m")
			original := first.Status.ContainerStatuses
			for i := range original {
				original[i].AllocatedResources = cpuRequests("100m").Requests
			}
			update := func(patch string) {
				t.Helper()
				var err error
				if first, err = patchPod(t, client, first, patch, metav1.PatchOptions{}, "dynamic"); err != nil {
					t.Fatal(err)
				}
			}
			report := func(generation int64, statuses []v1.ContainerStatus) {
				t.Helper()
				first.Status.ObservedGeneration = generation
				first.Status.AllocatedResources = cpuRequests("200m").Requests
				first.Status.Resources = new(cpuRequests("200m"))
				first.Status.ContainerStatuses = slices.Concat(original, statuses)
				var err error
				if first, err = client.CoreV1().Pods(ns.Name).UpdateStatus(t.Context(), first, metav1.UpdateOptions{}); err != nil {
					t.Fatal(err)
				}
			}

			update(addW)
			report(1, beforeRemoval)
			update(`{"spec":{"containers":[{"name":"w","$patch":"delete"}]}}`)
			// The kubelet wrote this status before it saw the removal.
			report(2, beforeRemoval)
			// This removal makes the controller recalculate, and its result shows that it has done so.
			second, err := patchPod(t, client, second, removeContainerB, metav1.PatchOptions{}, "dynamic")
			if err != nil {
				t.Fatal(err)
			}
			waitForUsed("900m")
			if _, err := patchPod(t, client, second, addW, dryRun, "dynamic"); err == nil || !strings.Contains(err.Error(), "exceeded quota") {
				t.Errorf("want the second pod to exceed the quota, got: %v", err)
			}

			report(first.Generation, nil)
			waitForUsed("300m")
			waitFor(t, func() error {
				_, err := patchPod(t, client, second, addW, dryRun, "dynamic")
				return err
			})
		})
	}
}
