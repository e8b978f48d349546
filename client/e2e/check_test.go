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

package e2e

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	admissionv1 "k8s.io/api/admissionregistration/v1"
	authorizationv1 "k8s.io/api/authorization/v1"
	v1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/ptr"

	"dynamic-containers/client/dynamiccontainers"
	"dynamic-containers/client/e2e/framework"
	"dynamic-containers/client/internal/apiserver"
	"dynamic-containers/client/internal/preflight"
)

// These tests do not run in parallel, because "kubectl dynamic check" covers the whole cluster.

// runCheck returns the results and the exit code of "kubectl dynamic check".
func runCheck(f *fixture, args ...string) ([]preflight.Result, int) {
	f.T.Helper()
	stdout, stderr, code := f.plugin("", append([]string{"check", "-o", "json"}, args...)...)
	var output struct{ Results []preflight.Result }
	if err := json.Unmarshal([]byte(stdout), &output); err != nil {
		f.T.Fatalf("invalid output: %v\n%s%s", err, stdout, stderr)
	}
	return output.Results, code
}

// isPatchedServer returns true if the API server is from this project.
func isPatchedServer(f *fixture) bool {
	f.T.Helper()
	identity, err := apiserver.Identify(f.T.Context(), f.Client.Discovery())
	f.Must(err)
	return identity.IsPatched()
}

func TestCheckExitCodes(t *testing.T) {
	f := newFixture(t)
	// Kubernetes 1.38 always has a warning.
	healthy, declared := 1, "declares DynamicContainers"
	if isPatchedServer(f) {
		healthy, declared = 0, "declares DynamicContainers and HeldCommands"
	}
	// Earlier tests can leave removals in progress.
	f.Eventually("a cluster without unsafe pods", func() bool {
		results, _ := runCheck(f)
		return slices.ContainsFunc(results, func(r preflight.Result) bool { return r.Check == "pods" && r.Status == preflight.OK })
	})
	for name, tc := range map[string]struct {
		args       []string
		wantCode   int
		wantOutput string
	}{
		"healthy cluster": {nil, healthy, declared},
		"forbidden":       {[]string{"--as=nobody"}, 2, "could not run: pods is forbidden"},
		"unreachable":     {[]string{"--server=https://127.0.0.1:1"}, 2, "connection refused"},
		"unknown context": {[]string{"--context=missing"}, 2, `"missing" does not exist`},
		"unknown flag":    {[]string{"--missing"}, 2, "unknown flag: --missing"},
		"unknown format":  {[]string{"-o", "yaml"}, 2, "--output must be json"},
		"argument":        {[]string{"web"}, 2, "unexpected arguments"},
	} {
		stdout, stderr, code := f.plugin("", append([]string{"check"}, tc.args...)...)
		if code != tc.wantCode || !strings.Contains(stdout+stderr, tc.wantOutput) {
			t.Errorf("%s: got exit code %d, want %d and %q in the output:\n%s%s", name, code, tc.wantCode, tc.wantOutput, stdout, stderr)
		}
	}
}

type admissionRules = []admissionv1.NamedRuleWithOperations

// admissionRule returns one rule. The name "self" stands for the pod of the test case.
func admissionRule(operation admissionv1.OperationType, resource string, names ...string) admissionRules {
	return admissionRules{{ResourceNames: names,
		Operations: []admissionv1.OperationType{operation},
		APIGroups:  []string{""}, APIVersions: []string{"v1"}, Resources: []string{resource}}}
}

type admissionCase struct {
	rules, excluded               admissionRules
	bindingRules, bindingExcluded admissionRules
	// policyOnly is true if webhooks cannot express the case.
	policyOnly bool
	// wantFinding is true if the configuration intercepts the pod, but not through pods/dynamic.
	wantFinding bool
}

func admissionCases() map[string]admissionCase {
	edit := func(rules admissionRules, edit func(*admissionv1.Rule)) admissionRules {
		rules = slices.Clone(rules)
		edit(&rules[0].Rule)
		return rules
	}
	scope := func(scope admissionv1.ScopeType) func(*admissionv1.Rule) {
		return func(r *admissionv1.Rule) { r.Scope = &scope }
	}
	api := func(group, version string) func(*admissionv1.Rule) {
		return func(r *admissionv1.Rule) {
			r.APIGroups = []string{group}
			r.APIVersions = []string{version}
		}
	}
	create := admissionRule("CREATE", "pods")
	dynamic := admissionRule("UPDATE", "pods/dynamic")
	all := admissionRule("*", "pods/*")
	return map[string]admissionCase{
		"create":                   {rules: create, wantFinding: true},
		"update":                   {rules: admissionRule("UPDATE", "pods"), wantFinding: true},
		"resize":                   {rules: admissionRule("UPDATE", "pods/resize"), wantFinding: true},
		"create-of-resize":         {rules: admissionRule("CREATE", "pods/resize")},
		"connect":                  {rules: admissionRule("CONNECT", "pods/*")},
		"status":                   {rules: admissionRule("*", "pods/status")},
		"other-resource":           {rules: admissionRule("*", "configmaps")},
		"other-group":              {rules: edit(create, api("apps", "v1"))},
		"other-version":            {rules: edit(create, api("", "v2"))},
		"any-group-and-version":    {rules: edit(create, api("*", "*")), wantFinding: true},
		"any-resource":             {rules: admissionRule("*", "*"), wantFinding: true},
		"any-subresource":          {rules: all},
		"any-subresource-create":   {rules: admissionRule("CREATE", "pods/*"), wantFinding: true},
		"anything":                 {rules: admissionRule("*", "*/*")},
		"cluster-scope":            {rules: edit(create, scope("Cluster"))},
		"namespaced-scope":         {rules: edit(create, scope("Namespaced")), wantFinding: true},
		"fixed":                    {rules: slices.Concat(create, dynamic)},
		"fixed-for-any-resource":   {rules: slices.Concat(create, admissionRule("UPDATE", "*/dynamic"))},
		"fix-with-wrong-operation": {rules: slices.Concat(create, admissionRule("CREATE", "pods/dynamic")), wantFinding: true},
		"fix-with-wrong-scope":     {rules: slices.Concat(create, edit(dynamic, scope("Cluster"))), wantFinding: true},

		"dynamic-excluded":         {policyOnly: true, rules: all, excluded: dynamic, wantFinding: true},
		"create-excluded":          {policyOnly: true, rules: create, excluded: create},
		"named":                    {policyOnly: true, rules: admissionRule("CREATE", "pods", "self"), wantFinding: true},
		"named-and-fixed":          {policyOnly: true, rules: slices.Concat(admissionRule("CREATE", "pods", "self"), admissionRule("UPDATE", "pods/dynamic", "self"))},
		"fixed-for-other-name":     {policyOnly: true, rules: slices.Concat(create, admissionRule("UPDATE", "pods/dynamic", "other")), wantFinding: true},
		"name-excluded":            {policyOnly: true, rules: all, excluded: admissionRule("UPDATE", "pods/dynamic", "self"), wantFinding: true},
		"binding-not-fixed":        {policyOnly: true, rules: all, bindingRules: create, wantFinding: true},
		"only-binding-fixed":       {policyOnly: true, rules: create, bindingRules: all, wantFinding: true},
		"binding-fixed":            {policyOnly: true, rules: all, bindingRules: slices.Concat(create, dynamic)},
		"binding-disjoint":         {policyOnly: true, rules: create, bindingRules: admissionRule("UPDATE", "pods")},
		"binding-excludes-dynamic": {policyOnly: true, rules: all, bindingExcluded: dynamic, wantFinding: true},
	}
}

// createForTest creates a cluster-scoped object and deletes it after the test.
func createForTest[T metav1.Object](f *fixture, client interface {
	Create(context.Context, T, metav1.CreateOptions) (T, error)
	Delete(context.Context, string, metav1.DeleteOptions) error
}, object T) {
	f.T.Helper()
	_, err := client.Create(f.T.Context(), object, metav1.CreateOptions{})
	f.Must(err)
	f.T.Cleanup(func() { f.Must(client.Delete(context.Background(), object.GetName(), metav1.DeleteOptions{})) })
}

// createInterceptor creates a pod, and a webhook or policy that selects only that pod and always
// fails to run. It returns the name that "kubectl dynamic check" prints for the webhook or binding.
func createInterceptor(f *fixture, kind, podName string, tc admissionCase, failurePolicy admissionv1.FailurePolicyType) string {
	f.T.Helper()
	pod := framework.NewPod("main")
	pod.ObjectMeta = metav1.ObjectMeta{Name: podName, Labels: map[string]string{"case": podName}}
	pod.Spec.SchedulerName = "none"
	_, err := f.Pods.Create(f.T.Context(), pod, metav1.CreateOptions{})
	f.Must(err)

	resolve := func(rules admissionRules) admissionRules {
		rules = slices.Clone(rules)
		for i := range rules {
			if slices.Contains(rules[i].ResourceNames, "self") {
				rules[i].ResourceNames = []string{podName}
			}
		}
		return rules
	}
	meta := metav1.ObjectMeta{Name: f.Namespace + "-" + podName}
	namespaces := &metav1.LabelSelector{MatchLabels: map[string]string{v1.LabelMetadataName: f.Namespace}}
	pods := &metav1.LabelSelector{MatchLabels: pod.Labels}
	constraints := &admissionv1.MatchResources{NamespaceSelector: namespaces, ObjectSelector: pods, ResourceRules: resolve(tc.rules), ExcludeResourceRules: resolve(tc.excluded)}
	var resources *admissionv1.MatchResources
	if tc.bindingRules != nil || tc.bindingExcluded != nil {
		resources = &admissionv1.MatchResources{ResourceRules: tc.bindingRules, ExcludeResourceRules: tc.bindingExcluded}
	}
	webhook := admissionv1.ValidatingWebhook{
		Name: "check.example.com", NamespaceSelector: namespaces, ObjectSelector: pods, FailurePolicy: &failurePolicy,
		ClientConfig: admissionv1.WebhookClientConfig{URL: new("https://127.0.0.1:1")},
		SideEffects:  ptr.To(admissionv1.SideEffectClassNone), AdmissionReviewVersions: []string{"v1"},
	}
	for _, rule := range tc.rules {
		webhook.Rules = append(webhook.Rules, rule.RuleWithOperations)
	}

	api := f.Client.AdmissionregistrationV1()
	switch kind {
	case "ValidatingWebhookConfiguration":
		createForTest(f, api.ValidatingWebhookConfigurations(), &admissionv1.ValidatingWebhookConfiguration{ObjectMeta: meta, Webhooks: []admissionv1.ValidatingWebhook{webhook}})
		return kind + "/" + meta.Name + "/" + webhook.Name
	case "MutatingWebhookConfiguration":
		createForTest(f, api.MutatingWebhookConfigurations(), &admissionv1.MutatingWebhookConfiguration{ObjectMeta: meta, Webhooks: []admissionv1.MutatingWebhook{{
			Name: webhook.Name, NamespaceSelector: namespaces, ObjectSelector: pods, FailurePolicy: &failurePolicy, Rules: webhook.Rules,
			ClientConfig: webhook.ClientConfig, SideEffects: webhook.SideEffects, AdmissionReviewVersions: webhook.AdmissionReviewVersions,
		}}})
		return kind + "/" + meta.Name + "/" + webhook.Name
	case "ValidatingAdmissionPolicy":
		createForTest(f, api.ValidatingAdmissionPolicies(), &admissionv1.ValidatingAdmissionPolicy{ObjectMeta: meta, Spec: admissionv1.ValidatingAdmissionPolicySpec{
			MatchConstraints: constraints, FailurePolicy: &failurePolicy, Validations: []admissionv1.Validation{{Expression: "object.missing == 1"}},
		}})
		createForTest(f, api.ValidatingAdmissionPolicyBindings(), &admissionv1.ValidatingAdmissionPolicyBinding{ObjectMeta: meta, Spec: admissionv1.ValidatingAdmissionPolicyBindingSpec{
			PolicyName: meta.Name, MatchResources: resources, ValidationActions: []admissionv1.ValidationAction{admissionv1.Deny},
		}})
	case "MutatingAdmissionPolicy":
		createForTest(f, api.MutatingAdmissionPolicies(), &admissionv1.MutatingAdmissionPolicy{ObjectMeta: meta, Spec: admissionv1.MutatingAdmissionPolicySpec{
			MatchConstraints: constraints, FailurePolicy: &failurePolicy, ReinvocationPolicy: admissionv1.NeverReinvocationPolicy,
			Mutations: []admissionv1.Mutation{{PatchType: admissionv1.PatchTypeJSONPatch, JSONPatch: &admissionv1.JSONPatch{Expression: `[JSONPatch{op: "remove", path: "/missing"}]`}}},
		}})
		createForTest(f, api.MutatingAdmissionPolicyBindings(), &admissionv1.MutatingAdmissionPolicyBinding{ObjectMeta: meta, Spec: admissionv1.MutatingAdmissionPolicyBindingSpec{
			PolicyName: meta.Name, MatchResources: resources,
		}})
	}
	return kind + "Binding/" + meta.Name
}

func TestCheckAgreesWithAdmission(t *testing.T) {
	for _, kind := range []string{"ValidatingWebhookConfiguration", "MutatingWebhookConfiguration", "ValidatingAdmissionPolicy", "MutatingAdmissionPolicy"} {
		t.Run(kind, func(t *testing.T) {
			f := newFixture(t)
			cases := admissionCases()
			maps.DeleteFunc(cases, func(_ string, tc admissionCase) bool { return tc.policyOnly && strings.Contains(kind, "Webhook") })
			objects := map[string]string{}
			for name, tc := range cases {
				objects[name] = createInterceptor(f, kind, name, tc, admissionv1.Ignore)
			}
			update := func(pod string) error {
				_, err := f.Pods.Patch(t.Context(), pod, types.MergePatchType, []byte("{}"), metav1.PatchOptions{DryRun: []string{metav1.DryRunAll}}, "dynamic")
				return err
			}
			// The API server loads objects in order, so it has loaded all cases once an update of the pod
			// "barrier" fails.
			createInterceptor(f, kind, "barrier", admissionCase{rules: admissionRule("UPDATE", "pods/dynamic")}, admissionv1.Fail)
			f.Eventually("the API server to load the configuration", func() bool { return update("barrier") != nil })

			patched := isPatchedServer(f)
			results, code := runCheck(f)
			if code != 1 {
				t.Errorf("got exit code %d, want 1", code)
			}
			for name, tc := range cases {
				type verdict struct{ ServerBlocks, ReportedAsBlocking, ReportedAsBypassed bool }
				reported := func(prefix string) bool {
					return slices.ContainsFunc(results, func(r preflight.Result) bool {
						isAboutCase := r.Object == objects[name] && slices.Contains(r.Scope, "objectSelector case="+name)
						return isAboutCase && r.Status == preflight.Warning && strings.HasPrefix(r.Message, prefix)
					})
				}
				err := update(name)
				blocked := apierrors.IsForbidden(err) && strings.Contains(err.Error(), "but not UPDATE of pods/dynamic")
				if err != nil && !blocked {
					t.Errorf("%s: unexpected error: %v", name, err)
				}
				want := verdict{tc.wantFinding && patched, tc.wantFinding && patched, tc.wantFinding && !patched}
				if diff := cmp.Diff(want, verdict{blocked, reported("blocks"), reported("BYPASSED")}); diff != "" {
					t.Errorf("%s: unexpected verdict (-want +got):\n%s", name, diff)
				}
			}
		})
	}
}

func TestCheckAgreesWithRBAC(t *testing.T) {
	f := newFixture(t)
	resources := []string{"pods", "pods/*", "*", "*/dynamic", "pods/dynamic"}
	user := func(i int) string { return fmt.Sprintf("%s-%d", f.Namespace, i) }
	for i, resource := range resources {
		meta := metav1.ObjectMeta{Name: user(i)}
		_, err := f.Client.RbacV1().Roles(f.Namespace).Create(t.Context(), &rbacv1.Role{
			ObjectMeta: meta, Rules: []rbacv1.PolicyRule{{Verbs: []string{"patch"}, APIGroups: []string{""}, Resources: []string{resource}}},
		}, metav1.CreateOptions{})
		f.Must(err)
		_, err = f.Client.RbacV1().RoleBindings(f.Namespace).Create(t.Context(), &rbacv1.RoleBinding{
			ObjectMeta: meta, RoleRef: rbacv1.RoleRef{Kind: "Role", Name: meta.Name}, Subjects: []rbacv1.Subject{{Kind: "User", Name: meta.Name}},
		}, metav1.CreateOptions{})
		f.Must(err)
	}
	allowed := func(i int) bool {
		review, err := f.Client.AuthorizationV1().SubjectAccessReviews().Create(t.Context(), &authorizationv1.SubjectAccessReview{Spec: authorizationv1.SubjectAccessReviewSpec{
			User: user(i), ResourceAttributes: &authorizationv1.ResourceAttributes{Namespace: f.Namespace, Verb: "patch", Resource: "pods", Subresource: "dynamic"},
		}}, metav1.CreateOptions{})
		f.Must(err)
		return review.Status.Allowed
	}
	f.Eventually("the authorizer to load the last binding", func() bool { return allowed(len(resources) - 1) })
	results, _ := runCheck(f)
	for i, resource := range resources {
		reported := slices.ContainsFunc(results, func(r preflight.Result) bool { return r.Object == "User/"+user(i) })
		if want := allowed(i); reported != want {
			t.Errorf("resource %s: reported is %v, but allowed is %v", resource, reported, want)
		}
	}
}

func TestCheckReportsUnsafePods(t *testing.T) {
	f := newFixture(t)
	pod := framework.NewPod("main", "writer")
	pod.Spec.TerminationGracePeriodSeconds = ptr.To[int64](600)
	pod.Spec.Volumes = []v1.Volume{{Name: "data"}}
	pod.Spec.Containers[1].VolumeMounts = []v1.VolumeMount{{Name: "data", MountPath: "/data"}}
	// As PID 1, sleep ignores SIGTERM, so the removal lasts for the grace period.
	pod.Spec.Containers[1].Command = []string{"sleep", "86400"}
	pod = f.Start(pod)
	t.Cleanup(func() { f.Must(f.Pods.Delete(context.Background(), pod.Name, *metav1.NewDeleteOptions(1))) })
	expect := func(want ...string) {
		t.Helper()
		results, _ := runCheck(f)
		var got []string
		for _, result := range results {
			if result.Object == f.Namespace+"/"+pod.Name {
				got = append(got, result.Message)
			}
		}
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("unexpected results (-want +got):\n%s", diff)
		}
	}
	expect()
	_, err := dynamiccontainers.Client{Pods: f.Client.CoreV1()}.Remove(t.Context(), pod, "writer")
	f.Must(err)
	expect("removal might not be complete: writer", "emptyDir volumes might hold data of removed containers: data")
}

func TestCheckAgreesWithLimitRanger(t *testing.T) {
	framework.SkipIfShort(t)
	for name, test := range map[string]struct {
		limit       string
		wantBlocked bool
	}{
		"default":         {"{type: Container, default: {ephemeral-storage: 1Gi}}", true},
		"only a maximum":  {"{type: Container, max: {ephemeral-storage: 1Gi}}", true},
		"only a minimum":  {"{type: Container, min: {ephemeral-storage: 1Mi}}", true},
		"only a ratio":    {"{type: Container, maxLimitRequestRatio: {ephemeral-storage: 2}}", true},
		"memory":          {"{type: Container, default: {memory: 64Mi}}", false},
		"the advised fix": {"{type: Pod, max: {ephemeral-storage: 1Gi}}", false},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			f.apply("{apiVersion: v1, kind: LimitRange, metadata: {name: limits}, spec: {limits: [" + test.limit + "]}}")
			pod := framework.NewPod("main")
			pod.Spec.Containers[0].Resources.Limits = v1.ResourceList{v1.ResourceEphemeralStorage: resource.MustParse("1Gi"), v1.ResourceMemory: resource.MustParse("64Mi")}
			_, stderr, code := f.plugin("", "add", f.Start(pod).Name, "tool", imageFlag, "--dry-run=server")
			results, _ := runCheck(f)
			reported := slices.ContainsFunc(results, func(r preflight.Result) bool {
				return r.Object == f.Namespace+"/limits" && r.Status == preflight.Warning
			})
			if blocked := code != 0; blocked != test.wantBlocked || reported != test.wantBlocked {
				t.Errorf("got blocked=%v and reported=%v, want %v\n%s", blocked, reported, test.wantBlocked, stderr)
			}
			// The deletion of the namespace takes a while, and the next test expects no warning.
			f.kubectl("delete", "limitrange", "limits")
		})
	}
}
