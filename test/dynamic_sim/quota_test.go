//go:build linux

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
	resourcehelper "k8s.io/component-helpers/resource"
	"k8s.io/klog/v2"
	api "k8s.io/kubernetes/pkg/apis/core"
	quotacontroller "k8s.io/kubernetes/pkg/controller/resourcequota"
	quotacore "k8s.io/kubernetes/pkg/quota/v1/evaluator/core"
	quotainstall "k8s.io/kubernetes/pkg/quota/v1/install"
	"k8s.io/utils/clock"
)

// The rules in this file are the part of G9 about ResourceQuota. They run the real admission plugin
// and the real controller, which sees each write at once. The integration tests cover its lag.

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

// resourceVersion returns that of the quota, or "" if q is nil.
func (q *namespaceQuota) resourceVersion() string {
	if q == nil {
		return ""
	}
	return q.get().ResourceVersion
}

// podChanged passes a write to the controller. The pod is nil if it was deleted.
func (q *namespaceQuota) podChanged(name string, pod *v1.Pod) {
	tracker := q.client.Tracker()
	if pod == nil {
		// The pod is already gone if it had another write at the same instant.
		_ = tracker.Delete(podsResource, metav1.NamespaceDefault, name)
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

// specGrowth returns what an update of a dynamically updated pod must pay.
func specGrowth(old, pod *v1.Pod) amounts {
	return totalAmounts(pod).above(totalAmounts(old))
}

// plainCharge returns what Kubernetes 1.37 charges for a pod that is neither terminal nor deleted.
func plainCharge(pod *v1.Pod) amounts {
	return podAmounts(pod, resourcehelper.PodResourcesOptions{UseStatusResources: true})
}

// observePayment updates p.paid and k.unreleased after a write to an existing pod.
func (k *checker) observePayment(p *podHistory, old *v1.Pod) {
	if p.isDynamicallyUpdated {
		p.paid = p.paid.plus(specGrowth(old, p.pod)).atMost(totalAmounts(p.pod))
		return
	}
	// In Kubernetes 1.37, an Infeasible spec is free, the status can pay for a resize, and a lower
	// charge does not always cause a recalculation.
	if k.subresource == "resize" {
		p.paid = p.paid.plus(plainCharge(p.pod).above(plainCharge(old)))
	}
	p.paid = p.paid.atMost(plainCharge(p.pod))
	k.unreleased = k.unreleased.plus(plainCharge(old).above(plainCharge(p.pod)))
}

// checkSpecsFit checks that the specs fit the quota, apart from what a pod has gained from the gaps
// of Kubernetes 1.37 before it was dynamically updated.
func (k *checker) checkSpecsFit(p *podHistory) {
	if k.w.quota == nil {
		return
	}
	var total amounts
	for name, pod := range k.w.api.pods {
		if quotacore.QuotaV1Pod(pod, clock.RealClock{}) {
			total = total.plus(totalAmounts(pod).atMost(k.pods[name].paid))
		}
	}
	if k.w.quota.isExceededBy(total) {
		k.report(p.name, "G9/QuotaExceeded", "the specs add up to %v, but the quota is %v", total, k.w.quota.hard)
	}
}

// maxUsage returns the highest usage that the quota's status may have between requests.
func (k *checker) maxUsage() amounts {
	total := k.totalCharge().plus(k.unreleased)
	for name, pod := range k.w.api.pods {
		// The end of a deleted pod's grace period causes no recalculation.
		if pod.DeletionTimestamp != nil && !quotacore.QuotaV1Pod(pod, clock.RealClock{}) {
			total = total.plus(k.pods[name].lastCharge)
		}
	}
	return total
}

// checkDenial checks an update of a dynamically updated pod that quota has denied.
func (k *checker) checkDenial(name string, growth amounts, err error) {
	// The denial has no reason of its own.
	if !strings.Contains(err.Error(), "exceeded quota") {
		return
	}
	available := k.w.quota.hard.above(k.maxUsage())
	if growth[requestsMemory] <= available[requestsMemory] && growth[limitsMemory] <= available[limitsMemory] {
		k.report(name, "G9/DeniedAlthoughItFits", "the spec grows by %v, and %v is available, but: %v", growth, available, err)
	}
}

// checkRelease checks that the quota has no charge of a terminated container or of a conflict.
func (k *checker) checkRelease() {
	if k.w.quota == nil {
		return
	}
	used, limit := k.w.quota.used(), k.maxUsage().plus(k.inFlight)
	if used.above(limit) != (amounts{}) {
		k.report("", "G9/QuotaNotReleased", "the quota's usage is %v, want at most %v", used, limit)
	}
	if used == k.totalCharge() {
		k.unreleased = amounts{}
	}
}
