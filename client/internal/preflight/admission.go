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
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"

	v1 "k8s.io/api/admissionregistration/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/client-go/kubernetes"
)

// request is a type of request for a pod.
type request struct {
	operation   v1.OperationType
	subresource string
}

var (
	dynamicRequest = request{v1.Update, "dynamic"}
	// equivalentRequests mirrors the table in pkg/kubeapiserver/options/admission_dynamic.go.
	equivalentRequests = []request{{v1.Create, ""}, {v1.Update, ""}, {v1.Update, "resize"}}
)

const (
	dynamicRule = `{apiGroups: [""], apiVersions: ["v1"], operations: ["UPDATE"], resources: ["pods/dynamic"]}`
	// unlistedPod stands for any pod whose name is not in the resourceNames of a rule. The value is
	// not a valid pod name.
	unlistedPod            = "/"
	createEquivalentOption = "--enable-create-equivalent-admission"
)

// policyEngineWebhook matches the name of an interceptor that serves many independent policies.
var policyEngineWebhook = regexp.MustCompile(`^\w+WebhookConfiguration/.*(gatekeeper|kyverno|openpolicyagent)`)

// interceptor is a webhook, or a policy with one of its bindings. It intercepts a request if all of
// its matchers match.
type interceptor struct {
	name     string
	matchers []matcher
}

// matcher selects the requests of a webhook, a policy or a binding.
type matcher struct {
	v1.MatchResources
	// rulesField tells the user where to add a rule.
	rulesField string
}

// checkAdmission reports the webhooks and policy bindings that intercept pods. It mirrors the API
// server's fail-closed admission, which ignores match conditions, failure policies and validation
// actions. The matchPolicy is irrelevant, because pods have only one API version.
func checkAdmission(ctx context.Context, client kubernetes.Interface, mode enforcement) []Result {
	var results []Result
	report := func(i interceptor) { results = append(results, i.check(mode)...) }
	webhook := func(name string, rules []v1.RuleWithOperations, namespaceSelector, objectSelector *metav1.LabelSelector) {
		// Unlike a binding, a webhook without rules matches nothing.
		if len(rules) == 0 {
			return
		}
		resources := v1.MatchResources{NamespaceSelector: namespaceSelector, ObjectSelector: objectSelector}
		for _, rule := range rules {
			resources.ResourceRules = append(resources.ResourceRules, v1.NamedRuleWithOperations{RuleWithOperations: rule})
		}
		report(interceptor{name, []matcher{{resources, "the webhook's rules"}}})
	}
	policies := map[string]*v1.MatchResources{}
	binding := func(kind, name, policyName string, resources *v1.MatchResources) {
		// A binding without a policy has no effect.
		constraints := policies[kind+"/"+policyName]
		if constraints == nil {
			return
		}
		matchers := []matcher{{*constraints, fmt.Sprintf("spec.matchConstraints.resourceRules of policy %q", policyName)}}
		if resources != nil {
			matchers = append(matchers, matcher{*resources, "the binding's spec.matchResources.resourceRules"})
		}
		report(interceptor{kind + "Binding/" + name, matchers})
	}

	api := client.AdmissionregistrationV1()
	errs := failures(
		each(ctx, api.ValidatingWebhookConfigurations().List, func(c *v1.ValidatingWebhookConfiguration) {
			for _, w := range c.Webhooks {
				webhook("ValidatingWebhookConfiguration/"+c.Name+"/"+w.Name, w.Rules, w.NamespaceSelector, w.ObjectSelector)
			}
		}),
		each(ctx, api.MutatingWebhookConfigurations().List, func(c *v1.MutatingWebhookConfiguration) {
			for _, w := range c.Webhooks {
				webhook("MutatingWebhookConfiguration/"+c.Name+"/"+w.Name, w.Rules, w.NamespaceSelector, w.ObjectSelector)
			}
		}),
		each(ctx, api.ValidatingAdmissionPolicies().List, func(p *v1.ValidatingAdmissionPolicy) {
			policies["ValidatingAdmissionPolicy/"+p.Name] = p.Spec.MatchConstraints
		}),
		each(ctx, api.ValidatingAdmissionPolicyBindings().List, func(b *v1.ValidatingAdmissionPolicyBinding) {
			binding("ValidatingAdmissionPolicy", b.Name, b.Spec.PolicyName, b.Spec.MatchResources)
		}),
		each(ctx, api.MutatingAdmissionPolicies().List, func(p *v1.MutatingAdmissionPolicy) {
			policies["MutatingAdmissionPolicy/"+p.Name] = p.Spec.MatchConstraints
		}),
		each(ctx, api.MutatingAdmissionPolicyBindings().List, func(b *v1.MutatingAdmissionPolicyBinding) {
			binding("MutatingAdmissionPolicy", b.Name, b.Spec.PolicyName, b.Spec.MatchResources)
		}),
	)
	return append(results, errs...)
}

// check returns a Warning if, for any pod, the interceptor matches one of equivalentRequests but
// not pods/dynamic, or if a policy engine matches pods/dynamic. Otherwise, it returns an Info
// result if the interceptor matches pods/dynamic. Create-equivalent admission makes all of these
// OK.
func (i interceptor) check(mode enforcement) []Result {
	pods := sets.New(unlistedPod)
	var scope []string
	for _, m := range i.matchers {
		for _, rule := range slices.Concat(m.ResourceRules, m.ExcludeResourceRules) {
			pods.Insert(rule.ResourceNames...)
		}
		scope = append(scope, m.selectors()...)
	}

	covered := sets.New[string]()
	uncovered := sets.New[string]()
	missing := sets.New[string]()
	for pod := range pods {
		if i.matches(dynamicRequest, pod) {
			covered.Insert(pod)
		} else if slices.ContainsFunc(equivalentRequests, func(r request) bool { return i.matches(r, pod) }) {
			uncovered.Insert(pod)
			for _, m := range i.matchers {
				if !m.matches(dynamicRequest, pod) {
					missing.Insert(m.whereToAdd())
				}
			}
		}
	}
	switch {
	case mode == createEquivalent && len(covered)+len(uncovered) > 0:
		message := "applies to pods/dynamic through create-equivalent admission"
		if len(uncovered) > 0 {
			message += "; Kubernetes 1.38 would bypass it"
		}
		return []Result{{Status: OK, Object: i.name, Message: message, Scope: append(scope, nameScope(covered.Union(uncovered), pods)...)}}
	case len(uncovered) > 0:
		message, fix := advice(mode, strings.Join(sets.List(missing), " and to "))
		return []Result{{Status: Warning, Object: i.name, Message: message, Scope: append(scope, nameScope(uncovered, pods)...), Fix: fix}}
	case len(covered) > 0 && policyEngineWebhook.MatchString(i.name):
		message := "belongs to a policy engine and matches pods/dynamic; added containers BYPASS its policies that skip UPDATE or name only pods"
		fix := "Start kube-apiserver with " + createEquivalentOption + ", or remove pods/dynamic from the webhook."
		if mode == failOpen {
			fix = "Revoke access to pods/dynamic or disable the feature, unless every policy checks added containers on UPDATE."
		}
		return []Result{{Status: Warning, Object: i.name, Message: message, Scope: append(scope, nameScope(covered, pods)...), Fix: fix}}
	case len(covered) > 0:
		// A wildcard rule can match pods/dynamic even if the webhook or policy ignores UPDATE requests.
		message := "matches pods/dynamic; verify that it checks added containers on UPDATE"
		return []Result{{Status: Info, Object: i.name, Message: message, Scope: append(scope, nameScope(covered, pods)...)}}
	}
	return nil
}

// advice returns the message and the fix for an interceptor that lacks a rule in the given fields.
func advice(mode enforcement, fields string) (message, fix string) {
	// After the rule is added, the API server no longer blocks pods/dynamic for this interceptor. The
	// fix therefore states the risk before it suggests the rule.
	fix = "If it belongs to a policy engine, such as Gatekeeper or Kyverno, do not add pods/dynamic to it: added containers could then bypass its policies. " +
		"Otherwise, verify that it checks added containers on UPDATE, then add " + dynamicRule + " to " + fields + "."
	const restrict = "Until it checks added containers, revoke access to pods/dynamic or disable the feature. "
	switch mode {
	case failClosed:
		return "blocks pods/dynamic; Kubernetes 1.38 would bypass it instead", "Start kube-apiserver with " + createEquivalentOption + ", or change the webhook or policy. " + fix
	case failOpen:
		return "BYPASSED by pods/dynamic", restrict + fix
	default:
		return "blocks pods/dynamic, or is BYPASSED if the API server is Kubernetes 1.38", restrict + fix
	}
}

// nameScope describes a subset of all pod names.
func nameScope(subset, all sets.Set[string]) []string {
	switch {
	case subset.Equal(all):
		return nil
	case subset.Has(unlistedPod):
		return []string{"pods not named " + strings.Join(sets.List(all.Difference(subset)), ",")}
	default:
		return []string{"pods named " + strings.Join(sets.List(subset), ",")}
	}
}

func (i interceptor) matches(r request, pod string) bool {
	return !slices.ContainsFunc(i.matchers, func(m matcher) bool { return !m.matches(r, pod) })
}

// matches ignores the selectors, which have the same result for every type of request.
func (m matcher) matches(r request, pod string) bool {
	matchesRule := func(rule v1.NamedRuleWithOperations) bool { return ruleMatches(rule, r, pod) }
	return !slices.ContainsFunc(m.ExcludeResourceRules, matchesRule) &&
		(len(m.ResourceRules) == 0 || slices.ContainsFunc(m.ResourceRules, matchesRule))
}

// ruleMatches returns true if the rule matches the request for the named pod.
func ruleMatches(rule v1.NamedRuleWithOperations, r request, pod string) bool {
	// Pods are namespaced, and belong to the core group.
	if rule.Scope != nil && *rule.Scope == v1.ClusterScope {
		return false
	}
	if !containsAny(rule.APIGroups, "*", "") || !containsAny(rule.APIVersions, "*", "v1") {
		return false
	}
	if !containsAny(rule.Operations, v1.OperationAll, r.operation) {
		return false
	}
	// A rule without names matches every pod.
	if len(rule.ResourceNames) > 0 && !slices.Contains(rule.ResourceNames, pod) {
		return false
	}
	return slices.ContainsFunc(rule.Resources, func(pattern string) bool {
		resource, subresource, _ := strings.Cut(pattern, "/")
		if resource != "*" && resource != "pods" {
			return false
		}
		return subresource == "*" || subresource == r.subresource
	})
}

// selectors describes the selectors that are not empty.
func (m matcher) selectors() []string {
	var selectors []string
	add := func(field string, selector *metav1.LabelSelector) {
		if selector != nil && len(selector.MatchLabels)+len(selector.MatchExpressions) > 0 {
			selectors = append(selectors, field+" "+metav1.FormatLabelSelector(selector))
		}
	}
	add("namespaceSelector", m.NamespaceSelector)
	add("objectSelector", m.ObjectSelector)
	return selectors
}

func (m matcher) whereToAdd() string {
	if len(m.ExcludeResourceRules) > 0 {
		return m.rulesField + " (also check that excludeResourceRules does not match pods/dynamic)"
	}
	return m.rulesField
}
