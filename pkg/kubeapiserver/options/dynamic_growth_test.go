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

package options

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"reflect"
	goruntime "runtime"
	"runtime/debug"
	"slices"
	"testing"
	"time"

	"github.com/go-logr/logr"
	"github.com/stretchr/testify/require"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	utilruntime "k8s.io/apimachinery/pkg/util/runtime"
	"k8s.io/apiserver/pkg/admission"
	"k8s.io/apiserver/pkg/admission/initializer"
	mutatingpolicy "k8s.io/apiserver/pkg/admission/plugin/policy/mutating"
	validatingpolicy "k8s.io/apiserver/pkg/admission/plugin/policy/validating"
	"k8s.io/apiserver/pkg/admission/plugin/resourcequota"
	"k8s.io/apiserver/pkg/authentication/user"
	"k8s.io/apiserver/pkg/authorization/authorizerfactory"
	genericapirequest "k8s.io/apiserver/pkg/endpoints/request"
	"k8s.io/apiserver/pkg/registry/rest"
	"k8s.io/apiserver/pkg/util/compatibility"
	utilfeature "k8s.io/apiserver/pkg/util/feature"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/kubernetes/fake"
	"k8s.io/component-helpers/nodedeclaredfeatures/features"
	"k8s.io/klog/v2"
	"k8s.io/kubernetes/pkg/api/legacyscheme"
	api "k8s.io/kubernetes/pkg/apis/core"
	_ "k8s.io/kubernetes/pkg/apis/core/install"
	controlplaneadmission "k8s.io/kubernetes/pkg/controlplane/apiserver/admission"
	featurestesting "k8s.io/kubernetes/pkg/features/testing"
	"k8s.io/kubernetes/pkg/kubeapiserver/admission/createequivalent"
	quotainstall "k8s.io/kubernetes/pkg/quota/v1/install"
	registrypod "k8s.io/kubernetes/pkg/registry/core/pod"
	"k8s.io/kubernetes/plugin/pkg/admission/alwayspullimages"
	"k8s.io/kubernetes/plugin/pkg/admission/limitranger"
	"k8s.io/kubernetes/plugin/pkg/admission/nodedeclaredfeatures"
	"k8s.io/kubernetes/plugin/pkg/admission/podresize"
	"k8s.io/kubernetes/plugin/pkg/admission/security/podsecurity"
	"k8s.io/kubernetes/plugin/pkg/admission/serviceaccount"
)

var bodySize = flag.Int("body-size", 0, "If set, TestDynamicUpdateGrowth grows each request to this many bytes, and compares times instead of allocations.")

const (
	// maxCostRatio is how much more a write to pods/dynamic may cost than sending the same body to the
	// main resource or as a new pod, whichever costs more.
	maxCostRatio = 10
	// With these sizes, one allocation for each pair of items exceeds the ratio.
	itemCount  = 500
	addedCount = 200
	// maxDuration is acceptable for a request of any size.
	maxDuration = 2 * time.Second
)

// TestDynamicUpdateGrowth grows every list and map in a pod, and compares the cost of the write
// with what Kubernetes 1.37 does for the same body. It runs decoding, admission and the strategy.
// The steps that it omits, such as managed fields, cost the same for each request and would hide a
// ratio.
//
// TestRemovalsWhilePending in the node authorizer covers what remains after a series of writes.
func TestDynamicUpdateGrowth(t *testing.T) {
	if info, ok := debug.ReadBuildInfo(); ok && slices.Contains(info.Settings, debug.BuildSetting{Key: "-race", Value: "true"}) {
		t.Skip("the race detector changes the allocations that this test counts")
	}
	featurestesting.SetDynamicVolumesDuringTest(t, true)
	featurestesting.SetDynamicContainersDuringTest(t, true)
	s := newPodWriter(t)
	collections := slices.Concat(collectionsOf(reflect.TypeFor[metav1.ObjectMeta](), collection{"ObjectMeta"}), collectionsOf(reflect.TypeFor[v1.PodSpec](), collection{"Spec"}))
	modes := map[string]admission.Interface{"fail-closed": s.plain, "create-equivalent": s.decorated}
	addedCounts := []int{0, addedCount}
	if *bodySize > 0 {
		// All cases would take an hour, so run those that do the most work.
		delete(modes, "fail-closed")
		addedCounts = []int{addedCount}
		// The API server discards the managed fields in a request to a subresource, which this test
		// omits. Upstream's validation of that many takes hours.
		collections = slices.DeleteFunc(collections, func(c collection) bool { return c.String() == "ObjectMeta.ManagedFields" })
	}
	var requests, accepted int
	var worst float64
	var slowest time.Duration
	for _, c := range collections {
		t.Run(c.String(), func(t *testing.T) {
			for _, tc := range growthCases(s, c, addedCounts) {
				base := s.baseline(tc)
				for mode, chain := range modes {
					got := measure(func() error { return s.update(chain, tc.body, tc.stored, api.PodSubresourceDynamic) })
					ratio := max(float64(got.objects)/float64(base.objects), float64(got.bytes)/float64(base.bytes))
					if ratio > maxCostRatio {
						t.Errorf("%s, %s: %.0f times the allocations: got %+v, the same body otherwise needs %+v", tc.name, mode, ratio, got.cost, base)
					}
					if *bodySize > 0 && got.duration > maxDuration {
						upstream := s.upstreamDuration(tc, got.duration)
						t.Logf("%s, %s: took %v, the same body otherwise takes at least %v", tc.name, mode, got.duration, upstream)
						if got.duration > upstream {
							t.Fail()
						}
					}
					worst = max(worst, ratio)
					slowest = max(slowest, got.duration)
					if requests++; got.err == nil {
						accepted++
					}
				}
			}
		})
	}
	t.Logf("%d collections, %d requests, %d accepted, highest ratio %.1f, slowest %v", len(collections), requests, accepted, worst, slowest)
	if *bodySize == 0 {
		require.Greater(t, accepted, requests/10, "too few requests get past validation")
	}
}

type growthCase struct {
	name   string
	body   []byte
	stored *api.Pod
}

// growthCases returns updates that add, keep and remove the items of the collection.
func growthCases(s *podWriter, c collection, addedCounts []int) (cases []growthCase) {
	for keys, repeated := range map[string]bool{"distinct": false, "repeated": true} {
		grown := func(n int) *v1.Pod {
			pod := basePod()
			c.grow(reflect.ValueOf(pod), n, repeated)
			return pod
		}
		n := itemCount
		if *bodySize > 0 {
			n = n * *bodySize / len(toJSON(grown(n)))
		}
		var large *api.Pod
		// A stored pod is at most half as large as a request. Rejecting a large pod can take minutes.
		if *bodySize <= 3<<19 && s.store(grown(itemCount)) != nil {
			large = s.store(grown(n))
		}
		for _, added := range addedCounts {
			add := func(change string, stored *api.Pod, pod *v1.Pod) {
				addContainers(pod, added)
				pod.ResourceVersion = stored.ResourceVersion
				cases = append(cases, growthCase{fmt.Sprintf("%d %s keys %s, %d added containers", n, keys, change, added), toJSON(pod), stored})
			}
			add("added", s.store(basePod()), asRead(grown(n)))
			if large != nil {
				add("kept", large, asRead(grown(n)))
				add("removed", large, asRead(basePod()))
			}
		}
	}
	return cases
}

func toJSON(pod *v1.Pod) []byte {
	data, err := json.Marshal(pod)
	utilruntime.Must(err)
	return data
}

type cost struct {
	objects, bytes uint64
	duration       time.Duration
}

type result struct {
	cost
	err error
}

func measure(f func() error) result {
	var before, after goruntime.MemStats
	goruntime.ReadMemStats(&before)
	began := time.Now()
	err := f()
	duration := time.Since(began)
	goruntime.ReadMemStats(&after)
	return result{cost{after.Mallocs - before.Mallocs, after.TotalAlloc - before.TotalAlloc, duration}, err}
}

// podWriter has the admission plugins that handle pods/dynamic.
type podWriter struct {
	ctx              context.Context
	plain, decorated admission.Interface
}

func newPodWriter(t *testing.T) *podWriter {
	cpu := func(amount string) v1.ResourceList {
		return v1.ResourceList{v1.ResourceCPU: resource.MustParse(amount)}
	}
	inDefault := metav1.ObjectMeta{Name: "default", Namespace: metav1.NamespaceDefault}
	node := &v1.Node{ObjectMeta: metav1.ObjectMeta{Name: "node"}, Status: v1.NodeStatus{Allocatable: cpu("1M")}}
	for _, feature := range features.AllFeatures {
		node.Status.DeclaredFeatures = append(node.Status.DeclaredFeatures, feature.Name())
	}
	slices.Sort(node.Status.DeclaredFeatures)
	account := &v1.ServiceAccount{ObjectMeta: inDefault}
	for i := range itemCount + 1 {
		account.Secrets = append(account.Secrets, v1.ObjectReference{Name: key(i)})
	}
	account.Annotations = map[string]string{serviceaccount.EnforceMountableSecretsAnnotation: "true"}
	quota := v1.ResourceList{v1.ResourceRequestsCPU: resource.MustParse("1M")}
	client := fake.NewClientset(node, account,
		&v1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: metav1.NamespaceDefault, Labels: map[string]string{"pod-security.kubernetes.io/warn": "restricted"}}},
		&v1.LimitRange{ObjectMeta: inDefault, Spec: v1.LimitRangeSpec{Limits: []v1.LimitRangeItem{{Type: v1.LimitTypeContainer, DefaultRequest: cpu("1m"), Min: cpu("1m")}}}},
		&v1.ResourceQuota{ObjectMeta: inDefault, Spec: v1.ResourceQuotaSpec{Hard: quota}, Status: v1.ResourceQuotaStatus{Hard: quota, Used: v1.ResourceList{v1.ResourceRequestsCPU: {}}}})
	factory := informers.NewSharedInformerFactory(client, 0)

	plugins := admission.NewPlugins()
	for _, register := range []func(*admission.Plugins){limitranger.Register, serviceaccount.Register, alwayspullimages.Register,
		podsecurity.Register, nodedeclaredfeatures.Register, podresize.Register, resourcequota.Register} {
		register(plugins)
	}
	handler := admission.NewHandler(admission.Create, admission.Update)
	plugins.Register(mutatingpolicy.PluginName, func(io.Reader) (admission.Interface, error) { return injector{handler}, nil })
	plugins.Register(validatingpolicy.PluginName, func(io.Reader) (admission.Interface, error) { return allower{handler}, nil })
	names := slices.DeleteFunc(slices.Clone(AllOrderedPlugins), func(name string) bool { return !slices.Contains(plugins.Registered(), name) })
	config, err := admission.ReadAdmissionConfiguration(names, "", nil)
	require.NoError(t, err)
	quotaConfig, err := quotainstall.NewQuotaConfigurationForAdmission(factory, nil)
	require.NoError(t, err)
	initializers := admission.PluginInitializers{
		initializer.New(client, nil, factory, authorizerfactory.NewAlwaysAllowAuthorizer(), utilfeature.DefaultFeatureGate, compatibility.DefaultKubeEffectiveVersionForTest(), t.Context().Done(), nil),
		controlplaneadmission.NewPluginInitializer(quotaConfig, nil),
	}

	// Declarative validation logs each error that differs from the handwritten ones.
	ctx := klog.NewContext(genericapirequest.WithNamespace(t.Context(), metav1.NamespaceDefault), logr.Discard())
	s := &podWriter{ctx: genericapirequest.WithRequestInfo(ctx, &genericapirequest.RequestInfo{APIVersion: "v1", Resource: "pods"})}
	s.plain, err = plugins.NewFromPlugins(names, config, initializers, nil)
	require.NoError(t, err)
	s.decorated, err = plugins.NewFromPlugins(names, config, initializers, &createequivalent.Decorator{})
	require.NoError(t, err)
	factory.Start(t.Context().Done())
	factory.WaitForCacheSync(t.Context().Done())
	return s
}

// injector is a mutator for CREATE whose changes no added container depends on.
type injector struct{ *admission.Handler }

func (injector) Admit(_ context.Context, a admission.Attributes, _ admission.ObjectInterfaces) error {
	if _, isDerived := a.(admission.DerivedAttributes); !isDerived || a.GetOperation() != admission.Create {
		return nil
	}
	pod := &v1.Pod{}
	if err := legacyscheme.Scheme.Convert(a.GetObject(), pod, nil); err != nil {
		return err
	}
	metav1.SetMetaDataAnnotation(&pod.ObjectMeta, "injected", "true")
	pod.Spec.InitContainers = append(pod.Spec.InitContainers, v1.Container{Name: "injected"})
	(&admission.VersionedAttributes{Attributes: a, VersionedObject: admission.NewLazyObject(pod)}).RecordMutation("policy", "injector")
	return legacyscheme.Scheme.Convert(pod, a.GetObject(), nil)
}

type allower struct{ *admission.Handler }

func (allower) Validate(context.Context, admission.Attributes, admission.ObjectInterfaces) error {
	return nil
}

// write decodes the body and runs admission around the strategy. old is nil for a new pod.
func (s *podWriter) write(chain admission.Interface, body []byte, old *api.Pod, subresource string, strategy func(context.Context, *api.Pod) error) (*api.Pod, error) {
	ctx := registrypod.WithAdmissionState(s.ctx, &registrypod.AdmissionState{})
	obj, err := runtime.Decode(legacyscheme.Codecs.UniversalDecoder(), body)
	if err != nil {
		return nil, err
	}
	pod := obj.(*api.Pod)
	operation, oldObj := admission.Create, runtime.Object(nil)
	if old != nil {
		operation, oldObj = admission.Update, old
	}
	attributes := func(obj runtime.Object) admission.Attributes {
		return admission.NewAttributesRecord(obj, oldObj, v1.SchemeGroupVersion.WithKind("Pod"), pod.Namespace, pod.Name,
			v1.SchemeGroupVersion.WithResource("pods"), subresource, operation, nil, true, &user.DefaultInfo{})
	}
	interfaces := admission.NewObjectInterfacesFromScheme(legacyscheme.Scheme)
	if err := chain.(admission.MutationInterface).Admit(ctx, attributes(pod), interfaces); err != nil {
		return nil, err
	}
	if err := strategy(ctx, pod); err != nil {
		return nil, err
	}
	return pod, chain.(admission.ValidationInterface).Validate(ctx, attributes(pod.DeepCopy()), interfaces)
}

func (s *podWriter) create(body []byte) (*api.Pod, error) {
	return s.write(s.plain, body, nil, "", func(ctx context.Context, pod *api.Pod) error {
		rest.FillObjectMetaSystemFields(pod)
		return rest.BeforeCreate(registrypod.Strategy, ctx, pod)
	})
}

func (s *podWriter) update(chain admission.Interface, body []byte, stored *api.Pod, subresource string) error {
	var strategy rest.RESTUpdateStrategy = registrypod.Strategy
	if subresource != "" {
		strategy = registrypod.DynamicStrategy
	}
	// The API server decodes the stored pod for each update.
	old := stored.DeepCopy()
	_, err := s.write(chain, body, old, subresource, func(ctx context.Context, pod *api.Pod) error { return rest.BeforeUpdate(strategy, ctx, pod, old) })
	return err
}

// upstreamCost returns the larger cost of sending the body to the main resource or as a new pod.
func (s *podWriter) upstreamCost(tc growthCase) cost {
	update := measure(func() error { return s.update(s.plain, tc.body, tc.stored, "") })
	create := measure(func() error {
		_, err := s.create(tc.body)
		return err
	})
	return cost{max(update.objects, create.objects), max(update.bytes, create.bytes), max(update.duration, create.duration)}
}

// upstreamDuration returns the duration of upstreamCost, or limit if that is shorter. It does not
// wait for the requests in that case, because they can take hours.
func (s *podWriter) upstreamDuration(tc growthCase, limit time.Duration) time.Duration {
	done := make(chan time.Duration, 1)
	go func() { done <- s.upstreamCost(tc).duration }()
	select {
	case duration := <-done:
		return duration
	case <-time.After(2 * limit):
		// One of the two requests has taken at least half of that time.
		return limit
	}
}

// baseline is upstreamCost, unless the test compares times. A large body can take upstream minutes.
func (s *podWriter) baseline(tc growthCase) cost {
	if *bodySize > 0 {
		return cost{objects: 1 << 62, bytes: 1 << 62}
	}
	return s.upstreamCost(tc)
}

// store returns the pod as it is stored while it runs, or nil if it cannot be created.
func (s *podWriter) store(pod *v1.Pod) *api.Pod {
	stored, err := s.create(toJSON(pod))
	if err != nil {
		return nil
	}
	stored.ResourceVersion = "1"
	stored.Status.Phase = api.PodRunning
	stored.Status.Conditions = []api.PodCondition{{Type: api.PodInitialized, Status: api.ConditionTrue}}
	stored.Status.Resources = &api.ResourceRequirements{}
	for _, c := range stored.Spec.Containers {
		stored.Status.ContainerStatuses = append(stored.Status.ContainerStatuses,
			api.ContainerStatus{Name: c.Name, Resources: &c.Resources, State: api.ContainerState{Running: &api.ContainerStateRunning{}}})
	}
	for _, volume := range stored.Spec.Volumes {
		stored.Status.VolumeStatuses = append(stored.Status.VolumeStatuses, api.PodVolumeStatus{Name: volume.Name, HostPhase: api.VolumeHostPhaseHostMounted})
	}
	return stored
}

// asRead sets what admission sets in the containers of a stored pod.
func asRead(pod *v1.Pod) *v1.Pod {
	for _, containers := range [][]v1.Container{pod.Spec.InitContainers, pod.Spec.Containers} {
		for i := range containers {
			if containers[i].Resources.Requests == nil {
				containers[i].Resources.Requests = v1.ResourceList{}
			}
			containers[i].Resources.Requests[v1.ResourceCPU] = resource.MustParse("1m")
		}
	}
	return pod
}
