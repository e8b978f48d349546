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
	"sync"
	"sync/atomic"
	"testing"

	admissionv1 "k8s.io/api/admission/v1"
	admissionregistrationv1 "k8s.io/api/admissionregistration/v1"
	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apiserver/pkg/quota/v1/generic"
	"k8s.io/client-go/informers"
	clientset "k8s.io/client-go/kubernetes"
	podutil "k8s.io/kubernetes/pkg/api/v1/pod"
	"k8s.io/kubernetes/pkg/controller"
	resourcequotacontroller "k8s.io/kubernetes/pkg/controller/resourcequota"
	quotainstall "k8s.io/kubernetes/pkg/quota/v1/install"
	"k8s.io/kubernetes/test/integration/framework"
	testutils "k8s.io/kubernetes/test/utils"
	"k8s.io/kubernetes/test/utils/ktesting"
)

// startQuota starts the quota controller without periodic resyncs and creates a ResourceQuota. It
// returns a function that waits until the quota's CPU usage equals want.
func startQuota(t *testing.T, client clientset.Interface, namespace, hard string) (waitForUsed func(want string)) {
	t.Helper()
	ctx := ktesting.Init(t)
	factory := informers.NewSharedInformerFactory(client, controller.NoResyncPeriodFunc())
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

	if _, err := client.CoreV1().ResourceQuotas(namespace).Create(ctx, &v1.ResourceQuota{
		ObjectMeta: metav1.ObjectMeta{Name: "quota"},
		Spec:       v1.ResourceQuotaSpec{Hard: v1.ResourceList{v1.ResourceRequestsCPU: resource.MustParse(hard)}},
	}, metav1.CreateOptions{}); err != nil {
		t.Fatal(err)
	}
	waitForUsed = func(want string) {
		t.Helper()
		waitFor(t, func() error {
			quota, err := client.CoreV1().ResourceQuotas(namespace).Get(ctx, "quota", metav1.GetOptions{})
			if err != nil {
				return err
			}
			if used, found := quota.Status.Used[v1.ResourceRequestsCPU]; !found || used.String() != want {
				return fmt.Errorf("want CPU quota usage %s, got %s (found: %v)", want, used.String(), found)
			}
			return nil
		})
	}
	waitForUsed("0")
	return waitForUsed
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

// Admission charges every update to the quota, even if the update then fails with a conflict. The
// quota controller releases the excess without waiting for a full resync.
func TestDynamicQuotaWithConcurrentWriters(t *testing.T) {
	client, _ := startDynamicServer(t, true)
	ns := framework.CreateNamespaceOrDie(client, "dynamic-quota-writers", t)
	defer framework.DeleteNamespaceOrDie(client, ns, t)
	waitForUsed := startQuota(t, client, ns.Name, "1000")

	pod := createRunningPodWith(t, client, ns.Name, dynamicNode, withCPURequests("100m", "100m"))
	waitForUsed("200m")
	for round := range 20 {
		var writers sync.WaitGroup
		for writer := range 4 {
			changed := pod.DeepCopy()
			withAddedContainer(func(w *v1.Container) {
				w.Name = fmt.Sprintf("w-%d-%d", round, writer)
				w.Resources = cpuRequests("100m")
			})(changed)
			writers.Go(func() {
				// All writers except one get a conflict.
				if _, err := client.CoreV1().Pods(ns.Name).UpdateDynamic(t.Context(), pod.Name, changed, metav1.UpdateOptions{}); err != nil && !apierrors.IsConflict(err) {
					t.Error(err)
				}
			})
		}
		writers.Wait()
		var err error
		if pod, err = client.CoreV1().Pods(ns.Name).Get(t.Context(), pod.Name, metav1.GetOptions{}); err != nil {
			t.Fatal(err)
		}
		used := resource.NewMilliQuantity(int64(100*len(pod.Spec.Containers)), resource.DecimalSI)
		t.Logf("round %d: %d containers", round, len(pod.Spec.Containers))
		waitForUsed(used.String())
	}
}

// An update that races with another write is admitted again, but is charged only once.
func TestDynamicQuotaOfRetriedUpdate(t *testing.T) {
	client, _ := startDynamicServer(t, true)
	ns := framework.CreateNamespaceOrDie(client, "dynamic-quota-retry", t)
	defer framework.DeleteNamespaceOrDie(client, ns, t)
	waitForUsed := startQuota(t, client, ns.Name, "100m")
	pod := createRunningPodWith(t, client, ns.Name, dynamicNode, withCPURequests("2m", "3m"))
	waitForUsed("5m")

	// The webhook runs just before quota admission, and makes the first two attempts conflict.
	var attempts atomic.Int32
	var isActive atomic.Bool
	url := serveWebhook(t, func(review *admissionv1.AdmissionReview) {
		isActive.Store(true)
		review.Response = &admissionv1.AdmissionResponse{UID: review.Request.UID, Allowed: true}
		if *review.Request.DryRun {
			return
		}
		if attempt := attempts.Add(1); attempt <= 2 {
			if _, err := patchPod(t, client, pod, fmt.Sprintf(`{"metadata":{"annotations":{"attempt":"%d"}}}`, attempt), metav1.PatchOptions{}); err != nil {
				t.Error(err)
			}
		}
	})
	webhooks := client.AdmissionregistrationV1().ValidatingWebhookConfigurations()
	configuration, err := webhooks.Create(t.Context(), &admissionregistrationv1.ValidatingWebhookConfiguration{
		ObjectMeta: metav1.ObjectMeta{Name: ns.Name},
		Webhooks: []admissionregistrationv1.ValidatingWebhook{{
			Name:                    "conflict.example.com",
			AdmissionReviewVersions: []string{"v1"},
			SideEffects:             new(admissionregistrationv1.SideEffectClassNoneOnDryRun),
			ClientConfig:            admissionregistrationv1.WebhookClientConfig{URL: &url, CABundle: testutils.LocalhostCert},
			Rules: []admissionregistrationv1.RuleWithOperations{{
				Operations: []admissionregistrationv1.OperationType{admissionregistrationv1.Update},
				Rule:       admissionregistrationv1.Rule{APIGroups: []string{""}, APIVersions: []string{"v1"}, Resources: []string{"pods/dynamic"}},
			}},
		}},
	}, metav1.CreateOptions{})
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := webhooks.Delete(t.Context(), configuration.Name, metav1.DeleteOptions{}); err != nil {
			t.Error(err)
		}
	}()
	const addW = `{"spec":{"containers":[{"name":"w","image":"image","resources":{"requests":{"cpu":"60m"}}}]}}`
	waitFor(t, func() error {
		if _, err := patchPod(t, client, pod, addW, dryRun, "dynamic"); err != nil || isActive.Load() {
			return err
		}
		return errors.New("the webhook is not active yet")
	})

	if _, err := patchPod(t, client, pod, addW, metav1.PatchOptions{}, "dynamic"); err != nil {
		t.Fatal(err)
	}
	if got := attempts.Load(); got < 3 {
		t.Errorf("got %d attempts, want at least 3", got)
	}
	waitForUsed("65m")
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
