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

package preflight

import (
	"strings"
	"testing"

	v1 "k8s.io/api/admissionregistration/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes/fake"
)

// The tests in client/e2e compare the matching of rules with a real API server.

const (
	blocks  = "blocks pods/dynamic; Kubernetes 1.38 would bypass it instead"
	matches = "matches pods/dynamic; verify that it checks added containers on UPDATE"
)

func rule(resource string, names ...string) v1.NamedRuleWithOperations {
	return v1.NamedRuleWithOperations{ResourceNames: names,
		Operations: []v1.OperationType{v1.Update},
		APIGroups:  []string{""}, APIVersions: []string{"v1"}, Resources: []string{resource}}
}

func including(rules ...v1.NamedRuleWithOperations) *v1.MatchResources {
	return &v1.MatchResources{ResourceRules: rules}
}

func TestCheckAdmissionReportsEveryInterceptor(t *testing.T) {
	meta := metav1.ObjectMeta{Name: "x"}
	rules := []v1.RuleWithOperations{rule("pods").RuleWithOperations}
	selector := func(key string) *metav1.LabelSelector {
		return &metav1.LabelSelector{MatchLabels: map[string]string{key: "1"}}
	}
	constraints := including(rule("pods"))
	constraints.NamespaceSelector = selector("policy")
	client := fake.NewSimpleClientset(
		&v1.ValidatingWebhookConfiguration{ObjectMeta: meta, Webhooks: []v1.ValidatingWebhook{
			{Name: "a", Rules: rules, NamespaceSelector: selector("ns"), ObjectSelector: selector("pod")},
			{Name: "no-rules"},
			{Name: "b", Rules: rules, NamespaceSelector: &metav1.LabelSelector{}},
		}},
		&v1.MutatingWebhookConfiguration{ObjectMeta: meta, Webhooks: []v1.MutatingWebhook{{Name: "c", Rules: rules}}},
		&v1.ValidatingAdmissionPolicy{ObjectMeta: meta, Spec: v1.ValidatingAdmissionPolicySpec{MatchConstraints: constraints}},
		&v1.ValidatingAdmissionPolicy{Name: "unbound", Spec: v1.ValidatingAdmissionPolicySpec{MatchConstraints: constraints}},
		&v1.ValidatingAdmissionPolicyBinding{ObjectMeta: meta, Spec: v1.ValidatingAdmissionPolicyBindingSpec{
			PolicyName: "x", MatchResources: &v1.MatchResources{ObjectSelector: selector("binding")},
		}},
		&v1.MutatingAdmissionPolicy{ObjectMeta: meta, Spec: v1.MutatingAdmissionPolicySpec{MatchConstraints: including(rule("pods"))}},
		&v1.MutatingAdmissionPolicyBinding{ObjectMeta: meta, Spec: v1.MutatingAdmissionPolicyBindingSpec{PolicyName: "x"}},
		// Only a validating policy has this name.
		&v1.MutatingAdmissionPolicyBinding{Name: "dangling", Spec: v1.MutatingAdmissionPolicyBindingSpec{PolicyName: "unbound"}},
	)
	for mode, message := range map[enforcement]string{
		failClosed:         blocks,
		failOpen:           "BYPASSED by pods/dynamic",
		unknownEnforcement: "blocks pods/dynamic, or is BYPASSED if the API server is Kubernetes 1.38",
	} {
		results := checkAdmission(t.Context(), client, mode)
		expectResults(t, []string{
			"Warning|ValidatingWebhookConfiguration/x/a|" + message + "|namespaceSelector ns=1|objectSelector pod=1",
			"Warning|ValidatingWebhookConfiguration/x/b|" + message,
			"Warning|MutatingWebhookConfiguration/x/c|" + message,
			"Warning|ValidatingAdmissionPolicyBinding/x|" + message + "|namespaceSelector policy=1|objectSelector binding=1",
			"Warning|MutatingAdmissionPolicyBinding/x|" + message,
		}, results)
		for _, result := range results {
			if beforeRule, _, found := strings.Cut(result.Fix, dynamicRule); !found || !strings.Contains(beforeRule, "Kyverno, do not add pods/dynamic") {
				t.Errorf("the fix must warn about policy engines before it suggests the rule: %s", result.Fix)
			}
		}
	}
}

func TestCheckAdmissionPolicy(t *testing.T) {
	const (
		policyField  = `spec.matchConstraints.resourceRules of policy "p"`
		bindingField = "the binding's spec.matchResources.resourceRules"
		prefix       = "|ValidatingAdmissionPolicyBinding/b|"
	)
	for name, tc := range map[string]struct {
		policy, binding *v1.MatchResources
		want, wantField string
	}{
		"policy lacks the rule":  {including(rule("pods")), including(rule("pods/*")), "Warning" + prefix + blocks, policyField},
		"binding lacks the rule": {including(rule("pods/*")), including(rule("pods")), "Warning" + prefix + blocks, bindingField},
		"both lack the rule":     {including(rule("pods")), including(rule("pods")), "Warning" + prefix + blocks, policyField + " and to " + bindingField},
		"rule is excluded": {
			including(rule("pods/*")), &v1.MatchResources{ExcludeResourceRules: []v1.NamedRuleWithOperations{rule("pods/dynamic")}},
			"Warning" + prefix + blocks, bindingField + " (also check that excludeResourceRules does not match pods/dynamic)",
		},
		"named pods lack the rule": {including(rule("pods", "a", "b"), rule("pods/dynamic", "b")), nil, "Warning" + prefix + blocks + "|pods named a", policyField},
		"other pods lack the rule": {including(rule("pods"), rule("pods/dynamic", "b")), nil, "Warning" + prefix + blocks + "|pods not named b", policyField},
		"wildcard has the rule":    {including(rule("*/*")), nil, "Info" + prefix + matches, ""},
	} {
		t.Run(name, func(t *testing.T) {
			results := checkAdmission(t.Context(), fake.NewSimpleClientset(
				&v1.ValidatingAdmissionPolicy{Name: "p", Spec: v1.ValidatingAdmissionPolicySpec{MatchConstraints: tc.policy}},
				&v1.ValidatingAdmissionPolicyBinding{Name: "b", Spec: v1.ValidatingAdmissionPolicyBindingSpec{PolicyName: "p", MatchResources: tc.binding}},
			), failClosed)
			expectResults(t, []string{tc.want}, results)
			for _, result := range results {
				if _, field, _ := strings.Cut(strings.TrimSuffix(result.Fix, "."), dynamicRule+" to "); field != tc.wantField {
					t.Errorf("the fix names %q, want %q", field, tc.wantField)
				}
			}
		})
	}
}

func TestCheckAdmissionPolicyEngines(t *testing.T) {
	const (
		gatekeeper = "|ValidatingWebhookConfiguration/x/validation.gatekeeper.sh|"
		kyverno    = "|ValidatingWebhookConfiguration/x/validate.kyverno.svc-fail|"
		other      = "|ValidatingWebhookConfiguration/x/other|"
		applies    = "applies to pods/dynamic through create-equivalent admission"
	)
	rules := func(resource string) []v1.RuleWithOperations {
		return []v1.RuleWithOperations{rule(resource).RuleWithOperations}
	}
	client := fake.NewSimpleClientset(&v1.ValidatingWebhookConfiguration{Name: "x", Webhooks: []v1.ValidatingWebhook{
		{Name: "validation.gatekeeper.sh", Rules: rules("pods")},
		{Name: "validate.kyverno.svc-fail", Rules: rules("pods/*")},
		{Name: "other", Rules: rules("pods/*")},
		{Name: "unrelated.gatekeeper.sh", Rules: rules("namespaces")},
	}})
	expectResults(t, []string{
		"Warning" + gatekeeper + blocks,
		"Warning" + kyverno + "belongs to a policy engine and matches pods/dynamic; added containers BYPASS its policies that skip UPDATE or name only pods",
		"Info" + other + matches,
	}, checkAdmission(t.Context(), client, failClosed))
	expectResults(t, []string{
		"OK" + gatekeeper + applies + "; Kubernetes 1.38 would bypass it",
		"OK" + kyverno + applies,
		"OK" + other + applies,
	}, checkAdmission(t.Context(), client, createEquivalent))
}
