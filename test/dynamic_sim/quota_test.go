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

package dynamicsim

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sort"
	"strconv"
	"strings"
	"sync"
	"time"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apiserver/pkg/admission"
	"k8s.io/apiserver/pkg/admission/plugin/resourcequota"
	quota "k8s.io/apiserver/pkg/quota/v1"
	"k8s.io/apiserver/pkg/quota/v1/generic"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/kubernetes/fake"
	clienttesting "k8s.io/client-go/testing"
	"k8s.io/component-helpers/podcontainers"
	"k8s.io/klog/v2"
	podutil "k8s.io/kubernetes/pkg/api/v1/pod"
	api "k8s.io/kubernetes/pkg/apis/core"
	quotacontroller "k8s.io/kubernetes/pkg/controller/resourcequota"
	quotacore "k8s.io/kubernetes/pkg/quota/v1/evaluator/core"
	quotainstall "k8s.io/kubernetes/pkg/quota/v1/install"
	"k8s.io/utils/clock"
)

// The rules in this file are the upper bound of G9. They run the real admission plugin and the real
// controller of ResourceQuota.

var (
	podsResource   = v1.SchemeGroupVersion.WithResource("pods")
	quotasResource = v1.SchemeGroupVersion.WithResource("resourcequotas")

	errConflict = errors.New("the object has been modified")
)

// namespaceQuota is a ResourceQuota for memory requests and limits.
type namespaceQuota struct {
	hard amounts
	// client serves the quota, and a copy of each pod, to the plugin and the controller.
	client *fake.Clientset
	plugin *resourcequota.QuotaAdmission
	// writeMu makes the comparison of a resource version and the write atomic.
	writeMu sync.Mutex
}

// startQuota creates a quota with the limit in MiB, and runs its controller without a resync.
func startQuota(ctx context.Context, memory int64) *namespaceQuota {
	var hard v1.ResourceRequirements
	setResources(&hard, 0, memory)
	q := &namespaceQuota{hard: amountsOf(&hard), client: fake.NewSimpleClientset(&v1.ResourceQuota{
		ObjectMeta: metav1.ObjectMeta{Namespace: metav1.NamespaceDefault, Name: "quota", UID: "quota", ResourceVersion: "1"},
		Spec: v1.ResourceQuotaSpec{Hard: v1.ResourceList{
			v1.ResourceRequestsMemory: *hard.Requests.Memory(),
			v1.ResourceLimitsMemory:   *hard.Limits.Memory(),
		}},
	})}
	q.client.PrependReactor("update", quotasResource.Resource, q.update)

	factory := informers.NewSharedInformerFactory(q.client, 0)
	evaluator := quotacore.NewPodEvaluator(generic.ListerFuncForResourceFunc(factory.ForResource), clock.RealClock{})
	configuration := generic.NewConfiguration([]quota.Evaluator{evaluator}, nil)
	var err error
	q.plugin, err = resourcequota.NewResourceQuota(nil, 1)
	must(err)
	q.plugin.SetDrainedNotification(make(chan struct{}))
	q.plugin.SetExternalKubeClientSet(q.client)
	q.plugin.SetExternalKubeInformerFactory(factory)
	q.plugin.SetQuotaConfiguration(configuration)
	must(q.plugin.ValidateInitialization())

	started := make(chan struct{})
	never := func() time.Duration { return 0 }
	controller, err := quotacontroller.NewController(ctx, &quotacontroller.ControllerOptions{
		QuotaClient:               q.client.CoreV1(),
		ResourceQuotaInformer:     factory.Core().V1().ResourceQuotas(),
		ResyncPeriod:              never,
		InformerFactory:           factory,
		ReplenishmentResyncPeriod: never,
		DiscoveryFunc: func() ([]*metav1.APIResourceList, error) {
			pods := metav1.APIResource{Name: "pods", Namespaced: true, Verbs: []string{"create", "list", "watch", "delete"}}
			return []*metav1.APIResourceList{{GroupVersion: "v1", APIResources: []metav1.APIResource{pods}}}, nil
		},
		IgnoredResourcesFunc: configuration.IgnoredResources,
		InformersStarted:     started,
		Registry:             generic.NewRegistry(configuration.Evaluators()),
		UpdateFilter:         quotainstall.DefaultUpdateFilter(),
	})
	must(err)
	go controller.Run(ctx, 1)
	factory.Start(ctx.Done())
	close(started)
	return q
}

func (q *namespaceQuota) get() *v1.ResourceQuota {
	stored, err := q.client.Tracker().Get(quotasResource, metav1.NamespaceDefault, "quota")
	must(err)
	return stored.(*v1.ResourceQuota)
}

// update stores the quota, unless its resource version is stale.
func (q *namespaceQuota) update(action clienttesting.Action) (bool, runtime.Object, error) {
	q.writeMu.Lock()
	defer q.writeMu.Unlock()
	updated := action.(clienttesting.UpdateAction).GetObject().(*v1.ResourceQuota).DeepCopy()
	if updated.ResourceVersion != q.get().ResourceVersion {
		return true, nil, apierrors.NewConflict(quotasResource.GroupResource(), updated.Name, errConflict)
	}
	version, err := strconv.Atoi(updated.ResourceVersion)
	must(err)
	updated.ResourceVersion = strconv.Itoa(version + 1)
	return true, updated, q.client.Tracker().Update(quotasResource, updated, updated.Namespace)
}

// used returns the usage in the quota's status.
func (q *namespaceQuota) used() amounts {
	used := q.get().Status.Used
	return amounts{
		requestsMemory: used.Name(v1.ResourceRequestsMemory, resource.BinarySI).Value(),
		limitsMemory:   used.Name(v1.ResourceLimitsMemory, resource.BinarySI).Value(),
	}
}

// podChanged passes a write to the controller. The pod is nil if it was deleted.
func (q *namespaceQuota) podChanged(name string, pod *v1.Pod) {
	tracker := q.client.Tracker()
	if pod == nil {
		must(tracker.Delete(podsResource, metav1.NamespaceDefault, name))
	} else if err := tracker.Update(podsResource, pod, pod.Namespace); err != nil {
		must(tracker.Add(pod))
	}
}

// admit runs quota admission, if the namespace has a quota. old is nil for a creation.
func (w *world) admit(ctx context.Context, subresource string, pod *api.Pod, old *v1.Pod, dryRun bool) error {
	if w.quota == nil {
		return nil
	}
	operation, oldObject := admission.Create, runtime.Object(nil)
	if old != nil {
		operation, oldObject = admission.Update, toInternal(old)
	}
	return w.quota.plugin.Validate(ctx, admission.NewAttributesRecord(pod, oldObject, v1.SchemeGroupVersion.WithKind("Pod"),
		pod.Namespace, pod.Name, podsResource, subresource, operation, nil, dryRun, nil), nil)
}

// setQuota creates the namespace's quota before its first pod.
func (w *world) setQuota(s step) error {
	if w.quota != nil || len(w.checker.pods) > 0 {
		return errNoChange
	}
	w.quota = startQuota(klog.NewContext(context.Background(), w.logger), s.Memory)
	// The controller must calculate the usage before admission can use the quota.
	w.advance(time.Second)
	return nil
}

// fill adds the step's container with the most memory that a dry run accepts.
func (w *world) fill(s step) error {
	if w.quota == nil || len(s.Containers) == 0 {
		return errNoChange
	}
	const unit = 10
	s.Containers = slices.Clone(s.Containers[:1])
	units := sort.Search(int(w.quota.hard[limitsMemory]/mebibyte/unit), func(i int) bool {
		s.Containers[0].Memory = int64(i+1) * unit
		pod, err := w.api.prepare(s.Pod, "dynamic", s.changeSpec("dynamic"))
		return err != nil || w.admit(context.Background(), "dynamic", pod, w.api.pods[s.Pod], true) != nil
	})
	s.Containers[0].Memory = int64(max(units, 1)) * unit
	w.log(s.Pod, "user", "requests %dMi", s.Containers[0].Memory)
	return w.updatePod(s, "dynamic", s.changeSpec("dynamic"))
}

// addQuota gives the trace a quota, and makes some of its updates race with other clients.
func (g *generator) addQuota() {
	steps := g.trace.Steps
	g.trace.Steps = []step{{Op: "setQuota", Memory: int64(len(g.pods)+1) * oneOf[int64](g, 400, 700, 1500)}}
	for i, s := range steps {
		if s.isAdditionOrRemoval() && g.sometimes("conflicts", 3) {
			s.Conflicts = 1 + g.IntN(2)
			s.Precondition = g.IntN(8) == 0
			s.For = oneOf(g, time.Millisecond, 20*time.Millisecond, 3*time.Second)
			if other := oneOf(g, steps[:i]...).Pod; other != s.Pod && g.sometimes("rivals", 3) {
				s.Rival = other
			}
		}
		if s.Op == "add" && len(s.Containers) == 1 && g.IntN(2) == 0 {
			s.Op = "fill"
		}
		g.trace.Steps = append(g.trace.Steps, s)
	}
}

// totalCharge adds up the memory that quota charges for the pods.
func (k *checker) totalCharge() (total amounts) {
	for _, pod := range k.w.api.pods {
		total = total.plus(quotaCharge(pod))
	}
	return amounts{requestsMemory: total[requestsMemory], limitsMemory: total[limitsMemory]}
}

func (q *namespaceQuota) isExceededBy(total amounts) bool {
	return total[requestsMemory] > q.hard[requestsMemory] || total[limitsMemory] > q.hard[limitsMemory]
}

// checkAdmitted checks a write to the pod. Quota admits only the creation and updates of the spec.
func (k *checker) checkAdmitted(p *podHistory, isAdmitted bool) {
	for i, value := range quotaCharge(p.pod) {
		// See "Exceptions to G9".
		isException := p.lacksLimit[i] || (k.allows(firstRequest) && p.mayReportFirstRequest(i))
		if isAdmitted || !p.usedSubresource || isException {
			p.admitted[i] = max(p.admitted[i], value)
		} else if value > p.admitted[i] {
			k.report(p.name, "G9/ChargeNotAdmitted", "quota charges %s=%d, but has admitted at most %d", amountNames[i], value, p.admitted[i])
		}
	}
	if k.w.quota == nil {
		return
	}
	total := k.totalCharge()
	for _, other := range k.pods {
		// See "Exceptions to G9". What was admitted during the gap stays in the spec afterward.
		if other.overtakingResize > 0 {
			return
		}
		if slices.ContainsFunc(other.versions, hasUnlimitedMemory) {
			total[limitsMemory] = 0
		}
	}
	if k.w.quota.isExceededBy(total) {
		k.report(p.name, "G9/QuotaExceeded", "the pods are charged %v, but the quota is %v", total, k.w.quota.hard)
	}
}

// hasUnlimitedMemory returns true if the pod can use any amount of memory despite the quota. In
// Kubernetes 1.37, quota requires no limit of a pod that has any pod-level resources.
func hasUnlimitedMemory(pod *v1.Pod) bool {
	if pod.Spec.Resources == nil || !pod.Spec.Resources.Limits.Memory().IsZero() {
		return false
	}
	return slices.ContainsFunc(slices.Concat(pod.Spec.InitContainers, pod.Spec.Containers), func(c v1.Container) bool {
		return c.Resources.Limits.Memory().IsZero()
	})
}

// mayReportFirstRequest returns true if amount i is a request that a container lacked before a
// resize, a resize may be incomplete, and quota cannot tell the pod from a plain one.
func (p *podHistory) mayReportFirstRequest(i int) bool {
	if i == limitsCPU || i == limitsMemory {
		return false
	}
	// Kubernetes 1.37 has no such gap with pod-level resources, because a resize defaults them.
	if podcontainers.HasChanges(p.pod) || p.pod.Spec.Resources != nil {
		return false
	}
	_, resizing := podutil.GetPodCondition(&p.pod.Status, v1.PodResizeInProgress)
	if resizing == nil && p.resizePending() == nil && p.pod.Status.ObservedGeneration == p.pod.Generation {
		return false
	}
	current := slices.Concat(p.pod.Spec.InitContainers, p.pod.Spec.Containers)
	for _, earlier := range p.versions {
		for old := range podutil.ContainerIter(&earlier.Spec, podutil.InitContainers|podutil.Containers) {
			c := podcontainers.Find(current, old.Name)
			isSame := c != nil && specID(c) == specID(old)
			if isSame && amountsOf(&old.Resources)[i] == 0 && amountsOf(&c.Resources)[i] > 0 {
				return true
			}
		}
	}
	return false
}

// checkDenial checks an update of pods/dynamic that quota has denied, although the quota's status
// was accurate when the request began.
func (k *checker) checkDenial(denied *api.Pod, err error) {
	pod := toVersioned(denied)
	total := k.totalCharge()
	oldCharge, newCharge := quotaCharge(k.w.api.pods[pod.Name]), quotaCharge(pod)
	for i := range total {
		total[i] += max(newCharge[i]-oldCharge[i], 0)
	}
	if strings.Contains(err.Error(), "exceeded quota") && !k.w.quota.isExceededBy(total) {
		k.report(pod.Name, "G9/DeniedAlthoughItFits", "the pods would be charged %v of %v, but: %v", total, k.w.quota.hard, err)
	}
}

// isQuotaAccurate returns true if the namespace has a quota whose status matches its pods.
func (k *checker) isQuotaAccurate() bool {
	return k.w.quota != nil && k.w.quota.used() == k.totalCharge()
}

// expectAccurateQuota checks that the controller releases the charges of failed requests. Each
// change of the usage restarts the time limit.
func (k *checker) expectAccurateQuota(p *podHistory) {
	// The controller notices the end of a deleted pod's grace period only in its next resync.
	for _, pod := range k.w.api.pods {
		if pod.DeletionTimestamp != nil {
			return
		}
	}
	if k.w.quota != nil && !k.isQuotaAccurate() {
		k.expect(p, "G9/QuotaUsageStale", fmt.Sprintf("the quota's usage to change from %v to %v", k.w.quota.used(), k.totalCharge()), promptBound)
	}
}
