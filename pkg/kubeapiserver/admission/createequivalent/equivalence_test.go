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

package createequivalent

import (
	"context"
	"encoding/json"
	"encoding/pem"
	"errors"
	"flag"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/stretchr/testify/require"

	admissionv1 "k8s.io/api/admission/v1"
	admissionregistrationv1 "k8s.io/api/admissionregistration/v1"
	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/apiserver/pkg/admission"
	"k8s.io/apiserver/pkg/admission/initializer"
	mutatingpolicy "k8s.io/apiserver/pkg/admission/plugin/policy/mutating"
	validatingpolicy "k8s.io/apiserver/pkg/admission/plugin/policy/validating"
	mutatingwebhook "k8s.io/apiserver/pkg/admission/plugin/webhook/mutating"
	validatingwebhook "k8s.io/apiserver/pkg/admission/plugin/webhook/validating"
	"k8s.io/apiserver/pkg/authentication/user"
	"k8s.io/apiserver/pkg/registry/rest"
	utilfeature "k8s.io/apiserver/pkg/util/feature"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/kubernetes/fake"
	"k8s.io/client-go/tools/cache"
	"k8s.io/kubernetes/pkg/api/legacyscheme"
	api "k8s.io/kubernetes/pkg/apis/core"
	_ "k8s.io/kubernetes/pkg/apis/core/install"
	registrypod "k8s.io/kubernetes/pkg/registry/core/pod"
)

var (
	firstSeed = flag.Uint64("seed", 1, "The seed of the first case of TestEquivalence.")
	caseCount = flag.Uint64("cases", 2000, "The number of cases of TestEquivalence.")
)

// TestEquivalence compares generated additions with the reference: a CREATE of the stored pod plus
// the addition, through the same plugins without the decorator. The validators of the reference get
// the spec that the addition stores.
func TestEquivalence(t *testing.T) {
	h := newHarness(t)
	var accepted uint64
	for seed := *firstSeed; seed < *firstSeed+*caseCount; seed++ {
		tc := generate(seed)
		ok, err := h.check(tc)
		if err != nil {
			t.Fatalf("-seed=%d: %v\nwebhooks and policies: %q", seed, err, tc.hooks())
		}
		if ok {
			accepted++
		}
	}
	t.Logf("%d cases, %d accepted", *caseCount, accepted)
	if *caseCount >= 100 && accepted < *caseCount/2 {
		t.Error("fewer than half of the additions were accepted")
	}
}

func TestCanceledRequestCallsNoMutator(t *testing.T) {
	h := newHarness(t)
	ctx, cancel := context.WithCancel(t.Context())
	calls := 0
	tc := generate(1)
	tc.mutatingWebhooks = nil
	tc.mutatingPolicies = []hook{{variant: variant{matchesUpdate: true}, run: mutate(func(*v1.Pod) {
		calls++
		cancel()
	})}}
	h.use(tc)
	submitted := tc.pod.DeepCopy()
	submitted.Spec.Containers = append(submitted.Spec.Containers, tc.containers...)
	if _, err := h.update(ctx, submitted, tc.pod, false); !apierrors.IsTimeout(err) || calls != 1 {
		t.Errorf("got error %v after %d calls, want a timeout after one", err, calls)
	}
}

// check returns whether the addition is accepted, and an error if it breaks the rule.
func (h *harness) check(tc *testCase) (bool, error) {
	h.use(tc)
	stored, err := h.mutate(tc.pod, tc.pod, false)
	if err != nil || tc.podIsOlder || h.validate(stored, false) != nil {
		stored = tc.pod.DeepCopy()
		stored.Name = nameOf(stored)
	}
	stored = normalize(withoutDuplicates(stored, stored))
	submitted := stored.DeepCopy()
	submitted.Spec.Containers = append(submitted.Spec.Containers, tc.containers...)
	submitted.Spec.Volumes = append(submitted.Spec.Volumes, tc.volumes...)
	submitted = normalize(submitted)

	asNew := submitted.DeepCopy()
	asNew.Name = tc.pod.Name
	reference, referenceErr := h.mutate(asNew, stored, tc.dryRun)
	got, err := h.update(h.t.Context(), submitted, stored, tc.dryRun)
	// A webhook for UPDATE can deny more, and can change the rest of the pod.
	onlyCreate := !slices.ContainsFunc(tc.hooks(), func(h hook) bool { return h.matchesUpdate })

	if referenceErr != nil {
		if err == nil {
			return false, fmt.Errorf("the addition was accepted, but the CREATE was not: %w", referenceErr)
		}
		return false, nil
	}
	// want has the additions of the reference, and is otherwise unchanged.
	want := stored.DeepCopy()
	for _, c := range tc.containers {
		want.Spec.Containers = append(want.Spec.Containers, *named(reference.Spec.Containers, c.Name, v1ContainerName)[0])
	}
	for _, volume := range tc.volumes {
		want.Spec.Volumes = append(want.Spec.Volumes, *named(reference.Spec.Volumes, volume.Name, v1VolumeName)[0])
	}
	// A mutator for UPDATE can change what is stored.
	validated := want.DeepCopy()
	if err == nil {
		validated = got.DeepCopy()
	}
	validated.Annotations = reference.Annotations
	if validationErr := h.validate(validated, tc.dryRun); validationErr != nil {
		if err == nil {
			return false, fmt.Errorf("the addition was accepted, but validators deny the stored pod: %w", validationErr)
		}
		return false, nil
	}
	isStorable := cmp.Equal(viewOfAdditions(tc, submitted, reference), viewOfAdditions(tc, submitted, want))
	switch {
	case err != nil && !onlyCreate:
		return false, nil
	case err != nil && isStorable:
		return false, fmt.Errorf("the addition was denied without a reason: %w", err)
	case err != nil && !strings.Contains(err.Error(), `webhook "slot-`) && !strings.Contains(err.Error(), `policy "`):
		return false, fmt.Errorf("the error names no webhook or policy: %w", err)
	case err != nil:
		return false, nil
	case onlyCreate && !cmp.Equal(want, got):
		return false, fmt.Errorf("unexpected pod (-want +got):\n%s", cmp.Diff(want, got))
	case !onlyCreate && !isValidUpdate(got, stored):
		return false, nil
	}
	wantView := viewOfAdditions(tc, submitted, reference)
	gotView := viewOfAdditions(tc, submitted, got)
	if !onlyCreate {
		// The UPDATE follows the CREATE, and can change metadata as any later update can.
		for i := range wantView {
			wantView[i].Metadata = nil
			gotView[i].Metadata = nil
		}
	}
	if diff := cmp.Diff(wantView, gotView); diff != "" {
		return false, fmt.Errorf("the additions differ from the reference (-want +got):\n%s", diff)
	}
	return true, nil
}

// isValidUpdate stands in for validation, which rejects duplicate names and most changes to the
// rest of the pod.
func isValidUpdate(pod, old *v1.Pod) bool {
	spec := pod.Spec
	if len(byName(spec.Volumes, v1VolumeName)) < len(spec.Volumes) {
		return false
	}
	spec.Containers = spec.Containers[:len(old.Spec.Containers)]
	spec.Volumes = spec.Volumes[:len(old.Spec.Volumes)]
	return cmp.Equal(spec, old.Spec)
}

// view is a container with its dependencies.
type view struct {
	Container       v1.Container
	Metadata        []any
	SecurityContext *v1.PodSecurityContext
	// These fields are sets, to ignore reinjected duplicates.
	Volumes, Others, Aliases sets.Set[string]
}

func viewOfAdditions(tc *testCase, submitted, pod *v1.Pod) (views []view) {
	for _, added := range tc.containers {
		c := *named(pod.Spec.Containers, added.Name, v1ContainerName)[0]
		v := view{Container: c, Metadata: []any{pod.Labels}, SecurityContext: pod.Spec.SecurityContext, Volumes: sets.New[string](), Others: sets.New[string]()}
		v.Aliases = sets.New[string]()
		for _, alias := range pod.Spec.HostAliases {
			v.Aliases.Insert(toJSON(alias))
		}
		for _, mount := range c.VolumeMounts {
			for _, volume := range named(pod.Spec.Volumes, mount.Name, v1VolumeName) {
				v.Volumes.Insert(toJSON(volume))
			}
		}
		if strings.Contains(toJSON([]any{c, v.Volumes}), annotationRef("count").FieldPath) {
			v.Metadata = append(v.Metadata, pod.Annotations["count"])
		}
		if probe := named(submitted.Spec.Containers, c.Name, v1ContainerName)[0].ReadinessProbe; probe != nil && !cmp.Equal(c.ReadinessProbe.HTTPGet, probe.HTTPGet) {
			for _, other := range slices.Concat(pod.Spec.InitContainers, pod.Spec.Containers) {
				v.Others.Insert(toJSON(other))
			}
		}
		views = append(views, v)
	}
	return views
}

func toJSON(value any) string {
	data, _ := json.Marshal(value)
	return string(data)
}

func v1ContainerName(c *v1.Container) string { return c.Name }
func v1VolumeName(v *v1.Volume) string       { return v.Name }

func nameOf(pod *v1.Pod) string {
	if pod.Name == "" {
		return pod.GenerateName + "x7k2q"
	}
	return pod.Name
}

func named[T any](items []T, name string, nameOf func(*T) string) []*T {
	return byName(items, nameOf)[name]
}

// withoutDuplicates returns a copy of the pod with one version of each container and volume of own.
func withoutDuplicates(pod, own *v1.Pod) *v1.Pod {
	pod = normalize(pod)
	own = normalize(own)
	pod.Spec.InitContainers = withoutReinjected(pod.Spec.InitContainers, own.Spec.InitContainers, v1ContainerName)
	pod.Spec.Containers = withoutReinjected(pod.Spec.Containers, own.Spec.Containers, v1ContainerName)
	pod.Spec.Volumes = withoutReinjected(pod.Spec.Volumes, own.Spec.Volumes, v1VolumeName)
	return pod
}

func toInternal(pod *v1.Pod) *api.Pod {
	pod = pod.DeepCopy()
	legacyscheme.Scheme.Default(pod)
	return convert(pod, &api.Pod{})
}

func toV1(pod runtime.Object) *v1.Pod { return convert(pod.DeepCopyObject(), &v1.Pod{}) }
func normalize(pod *v1.Pod) *v1.Pod   { return toV1(toInternal(pod)) }

func convert[T runtime.Object](in runtime.Object, out T) T {
	if err := legacyscheme.Scheme.Convert(in, out, nil); err != nil {
		panic(err)
	}
	return out
}

// webhookSlots is the maximum number of mutating or validating webhooks in a case.
const webhookSlots = 4

// harness runs the real webhook plugins. It registers each variant of a webhook for each slot once,
// and the labels of a case's namespace select the variants. The policy plugins are imitations.
type harness struct {
	t                *testing.T
	plain, decorated admission.Interface
	namespaces       cache.Store
	current          atomic.Pointer[testCase]
}

// referenceCreate is a CREATE in which a mutator replaces what the pod own already has.
type referenceCreate struct {
	admission.Attributes
	own *v1.Pod
}

func (r referenceCreate) ForSideEffects() admission.Attributes { return r }

func (r referenceCreate) RecordMutation(_, _ string, result runtime.Object) {
	pod := result.(*v1.Pod)
	pod.Spec = withoutDuplicates(pod, r.own).Spec
}

func (v variant) label() string {
	return fmt.Sprintf("%t-%t-%t", v.matchesUpdate, v.reinvocable, v.hasSideEffects)
}

func newHarness(t *testing.T) *harness {
	h := &harness{t: t}
	server := httptest.NewTLSServer(http.HandlerFunc(h.serveWebhook))
	t.Cleanup(server.Close)
	client := fake.NewClientset(webhookConfigurations(server))
	factory := informers.NewSharedInformerFactory(client, 0)

	plugins := admission.NewPlugins()
	mutatingwebhook.Register(plugins)
	validatingwebhook.Register(plugins)
	handler := admission.NewHandler(admission.Create, admission.Update)
	plugins.Register(mutatingpolicy.PluginName, func(io.Reader) (admission.Interface, error) { return mutatingPolicies{handler, h}, nil })
	plugins.Register(validatingpolicy.PluginName, func(io.Reader) (admission.Interface, error) { return validatingPolicies{handler, h}, nil })
	order := []string{mutatingpolicy.PluginName, mutatingwebhook.PluginName, validatingpolicy.PluginName, validatingwebhook.PluginName}
	config, err := admission.ReadAdmissionConfiguration(order, "", nil)
	require.NoError(t, err)
	initialize := initializer.New(client, nil, factory, nil, utilfeature.DefaultFeatureGate, nil, t.Context().Done(), nil)
	h.plain, err = plugins.NewFromPlugins(order, config, initialize, nil)
	require.NoError(t, err)
	h.decorated, err = plugins.NewFromPlugins(order, config, initialize, &Decorator{})
	require.NoError(t, err)

	h.namespaces = factory.Core().V1().Namespaces().Informer().GetStore()
	factory.Start(t.Context().Done())
	factory.WaitForCacheSync(t.Context().Done())
	return h
}

func webhookConfigurations(server *httptest.Server) (runtime.Object, runtime.Object) {
	mutating := &admissionregistrationv1.MutatingWebhookConfiguration{ObjectMeta: metav1.ObjectMeta{Name: "test"}}
	validating := &admissionregistrationv1.ValidatingWebhookConfiguration{ObjectMeta: mutating.ObjectMeta}
	ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	for i := range webhookSlots * 8 {
		slot := i / 8
		v := variant{i&1 != 0, i&2 != 0, i&4 != 0}
		operations := []admissionregistrationv1.OperationType{admissionregistrationv1.Create}
		if v.matchesUpdate {
			operations = append(operations, admissionregistrationv1.Update)
		}
		rules := []admissionregistrationv1.RuleWithOperations{{Operations: operations,
			Rule: admissionregistrationv1.Rule{APIGroups: []string{""}, APIVersions: []string{"v1"}, Resources: []string{"pods"}}}}
		sideEffects := admissionregistrationv1.SideEffectClassNone
		reinvocation := admissionregistrationv1.NeverReinvocationPolicy
		if v.hasSideEffects {
			sideEffects = admissionregistrationv1.SideEffectClassNoneOnDryRun
		}
		if v.reinvocable {
			reinvocation = admissionregistrationv1.IfNeededReinvocationPolicy
		}
		name := fmt.Sprintf("slot-%d-%s", slot, v.label())
		clientConfig := func(kind string) admissionregistrationv1.WebhookClientConfig {
			return admissionregistrationv1.WebhookClientConfig{URL: new(fmt.Sprintf("%s/%s/%d", server.URL, kind, slot)), CABundle: ca}
		}
		selector := func(kind string) *metav1.LabelSelector {
			return &metav1.LabelSelector{MatchLabels: map[string]string{fmt.Sprint(kind, slot): v.label()}}
		}
		mutating.Webhooks = append(mutating.Webhooks, admissionregistrationv1.MutatingWebhook{
			Name: name, ClientConfig: clientConfig("mutating"), Rules: rules, NamespaceSelector: selector("mutating"), ObjectSelector: &metav1.LabelSelector{},
			SideEffects: &sideEffects, ReinvocationPolicy: &reinvocation, AdmissionReviewVersions: []string{"v1"}})
		validating.Webhooks = append(validating.Webhooks, admissionregistrationv1.ValidatingWebhook{
			Name: name, ClientConfig: clientConfig("validating"), Rules: rules, NamespaceSelector: selector("validating"), ObjectSelector: &metav1.LabelSelector{},
			SideEffects: &sideEffects, AdmissionReviewVersions: []string{"v1"}})
	}
	return mutating, validating
}

func (tc *testCase) webhooks() map[string][]hook {
	return map[string][]hook{"mutating": tc.mutatingWebhooks, "validating": tc.validatingWebhooks}
}

func (h *harness) use(tc *testCase) {
	namespace := &v1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: tc.pod.Namespace}}
	for kind, hooks := range tc.webhooks() {
		for slot, hook := range hooks {
			metav1.SetMetaDataLabel(&namespace.ObjectMeta, fmt.Sprint(kind, slot), hook.label())
		}
	}
	require.NoError(h.t, h.namespaces.Add(namespace))
	h.current.Store(tc)
}

func (h *harness) serveWebhook(w http.ResponseWriter, r *http.Request) {
	var review admissionv1.AdmissionReview
	var pod v1.Pod
	kind, slotText, _ := strings.Cut(r.URL.Path[1:], "/")
	slot, err := strconv.Atoi(slotText)
	if err := errors.Join(err, json.NewDecoder(r.Body).Decode(&review), json.Unmarshal(review.Request.Object.Raw, &pod)); err != nil {
		h.t.Error(err)
		return
	}
	hook := h.current.Load().webhooks()[kind][slot]
	if hook.hasSideEffects && review.Request.UserInfo.Username == updater && review.Request.Operation == admissionv1.Create && !*review.Request.DryRun {
		h.t.Errorf("%v had the side effects of creating a pod", hook)
	}
	review.Response = &admissionv1.AdmissionResponse{UID: review.Request.UID, Allowed: hook.call(&pod, *review.Request.DryRun)}
	if kind == "mutating" && review.Response.Allowed {
		review.Response.PatchType = new(admissionv1.PatchTypeJSONPatch)
		review.Response.Patch = fmt.Appendf(nil, `[{"op":"replace","path":"/metadata","value":%s},{"op":"replace","path":"/spec","value":%s}]`, toJSON(pod.ObjectMeta), toJSON(pod.Spec))
	}
	review.Request = nil
	w.Header().Set("Content-Type", "application/json")
	_, _ = io.WriteString(w, toJSON(review))
}

func (h hook) matches(a admission.Attributes) bool {
	return a.GetSubresource() == "" && (a.GetOperation() == admission.Create || h.matchesUpdate)
}

type mutatingPolicies struct {
	*admission.Handler
	h *harness
}

func (p mutatingPolicies) Admit(_ context.Context, a admission.Attributes, _ admission.ObjectInterfaces) error {
	for _, policy := range p.h.current.Load().mutatingPolicies {
		if !policy.matches(a) || a.GetReinvocationContext().IsReinvoke() {
			continue
		}
		pod := toV1(a.GetObject())
		if !policy.call(pod, a.IsDryRun()) {
			return admission.NewForbidden(a, errors.New("denied by a policy"))
		}
		pod = normalize(pod)
		(&admission.VersionedAttributes{Attributes: a, VersionedObject: admission.NewLazyObject(pod)}).RecordMutation("policy", policy.kind)
		*a.GetObject().(*api.Pod) = *toInternal(pod)
		a.GetReinvocationContext().SetShouldReinvoke()
	}
	return nil
}

type validatingPolicies struct {
	*admission.Handler
	h *harness
}

func (p validatingPolicies) Validate(_ context.Context, a admission.Attributes, _ admission.ObjectInterfaces) error {
	for _, policy := range p.h.current.Load().validatingPolicies {
		if policy.matches(a) && !policy.call(toV1(a.GetObject()), a.IsDryRun()) {
			return admission.NewForbidden(a, errors.New("denied by a policy"))
		}
	}
	return nil
}

const updater = "updater"

var objectInterfaces = admission.NewObjectInterfacesFromScheme(legacyscheme.Scheme)

func createAttributes(pod *api.Pod, dryRun bool) admission.Attributes {
	return admission.NewAttributesRecord(pod, nil, v1.SchemeGroupVersion.WithKind("Pod"), pod.Namespace, pod.Name,
		v1.SchemeGroupVersion.WithResource("pods"), "", admission.Create, &metav1.CreateOptions{}, dryRun, &user.DefaultInfo{})
}

// mutate sends a CREATE to the mutators, which do not duplicate the containers and volumes of own.
func (h *harness) mutate(submitted, own *v1.Pod, dryRun bool) (*v1.Pod, error) {
	pod := toInternal(submitted)
	err := h.plain.(admission.MutationInterface).Admit(h.t.Context(), referenceCreate{createAttributes(pod, dryRun), own}, objectInterfaces)
	pod.Name = nameOf(submitted)
	return toV1(pod), err
}

// validate sends a CREATE to the validators.
func (h *harness) validate(pod *v1.Pod, dryRun bool) error {
	return h.plain.(admission.ValidationInterface).Validate(h.t.Context(), createAttributes(asStored(toInternal(pod)), dryRun), objectInterfaces)
}

// asStored sets the fields that the API server sets between mutation and validation.
func asStored(pod *api.Pod) *api.Pod {
	rest.FillObjectMetaSystemFields(pod)
	registrypod.Strategy.PrepareForCreate(context.Background(), pod)
	return pod
}

func (h *harness) update(ctx context.Context, submitted, stored *v1.Pod, dryRun bool) (*v1.Pod, error) {
	ctx = registrypod.WithAdmissionState(ctx, &registrypod.AdmissionState{})
	pod := toInternal(submitted)
	system := asStored(pod.DeepCopy())
	pod.ObjectMeta = system.ObjectMeta
	pod.Status = system.Status
	attributes := func() admission.Attributes {
		return admission.NewAttributesRecord(pod, toInternal(stored), v1.SchemeGroupVersion.WithKind("Pod"), pod.Namespace, pod.Name,
			v1.SchemeGroupVersion.WithResource("pods"), api.PodSubresourceDynamic, admission.Update, &metav1.UpdateOptions{}, dryRun, &user.DefaultInfo{Name: updater})
	}
	if err := h.decorated.(admission.MutationInterface).Admit(ctx, attributes(), objectInterfaces); err != nil {
		return nil, err
	}
	got := toV1(pod)
	got.UID = stored.UID
	got.CreationTimestamp = stored.CreationTimestamp
	got.Generation = stored.Generation
	got.Status = stored.Status
	return got, h.decorated.(admission.ValidationInterface).Validate(ctx, attributes(), objectInterfaces)
}
