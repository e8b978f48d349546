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
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	admissionv1 "k8s.io/api/admission/v1"
	admissionregistrationv1 "k8s.io/api/admissionregistration/v1"
	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	genericfeatures "k8s.io/apiserver/pkg/features"
	utilfeature "k8s.io/apiserver/pkg/util/feature"
	clientset "k8s.io/client-go/kubernetes"
	featuregatetesting "k8s.io/component-base/featuregate/testing"
	"k8s.io/kubernetes/test/integration/framework"
	testutils "k8s.io/kubernetes/test/utils"
	"k8s.io/utils/ptr"
)

// interceptorKinds lists the kinds of admission webhook configurations and policies.
var interceptorKinds = []string{
	"ValidatingWebhookConfiguration", "MutatingWebhookConfiguration", "ValidatingAdmissionPolicy", "MutatingAdmissionPolicy",
}

// seen marks a request that reached an interceptor. It appears in the denial message, or as an
// annotation if the interceptor cannot deny requests.
const seen = "seen-by-interceptor"

// interceptor is a webhook or policy that selects pods with the label interceptor=<name>. If
// namespaced is true, it selects all pods in the namespace <name> instead.
type interceptor struct {
	kind, name, webhookURL string
	namespaced             bool
	rules                  []admissionregistrationv1.RuleWithOperations
}

func ruleFor(resource string, operations ...admissionregistrationv1.OperationType) admissionregistrationv1.RuleWithOperations {
	return admissionregistrationv1.RuleWithOperations{
		Operations: operations,
		Rule:       admissionregistrationv1.Rule{APIGroups: []string{""}, APIVersions: []string{"v1"}, Resources: []string{resource}},
	}
}

var (
	createPods    = ruleFor("pods", admissionregistrationv1.Create)
	updateDynamic = ruleFor("pods/dynamic", admissionregistrationv1.Update)
)

// objects returns the API objects that define the interceptor. They use failurePolicy Ignore, which
// must not bypass fail-closed admission.
func (i interceptor) objects() []runtime.Object {
	namespaceSelector := &metav1.LabelSelector{}
	objectSelector := &metav1.LabelSelector{}
	if i.namespaced {
		namespaceSelector.MatchLabels = map[string]string{v1.LabelMetadataName: i.name}
	} else {
		objectSelector.MatchLabels = map[string]string{"interceptor": i.name}
	}
	var namedRules []admissionregistrationv1.NamedRuleWithOperations
	for _, r := range i.rules {
		namedRules = append(namedRules, admissionregistrationv1.NamedRuleWithOperations{RuleWithOperations: r})
	}
	constraints := &admissionregistrationv1.MatchResources{
		NamespaceSelector: namespaceSelector, ObjectSelector: objectSelector, ResourceRules: namedRules,
	}
	typeMeta := metav1.TypeMeta{APIVersion: "admissionregistration.k8s.io/v1", Kind: i.kind}
	bindingMeta := metav1.TypeMeta{APIVersion: "admissionregistration.k8s.io/v1", Kind: i.kind + "Binding"}
	objectMeta := metav1.ObjectMeta{Name: i.name}
	webhookName := "interceptor.example.com"
	clientConfig := admissionregistrationv1.WebhookClientConfig{URL: &i.webhookURL, CABundle: testutils.LocalhostCert}

	switch i.kind {
	case "ValidatingWebhookConfiguration":
		return []runtime.Object{&admissionregistrationv1.ValidatingWebhookConfiguration{TypeMeta: typeMeta, ObjectMeta: objectMeta, Webhooks: []admissionregistrationv1.ValidatingWebhook{{
			Name: webhookName, ClientConfig: clientConfig, Rules: i.rules, NamespaceSelector: namespaceSelector, ObjectSelector: objectSelector,
			FailurePolicy: ptr.To(admissionregistrationv1.Ignore), SideEffects: ptr.To(admissionregistrationv1.SideEffectClassNone), AdmissionReviewVersions: []string{"v1"},
		}}}}
	case "MutatingWebhookConfiguration":
		return []runtime.Object{&admissionregistrationv1.MutatingWebhookConfiguration{TypeMeta: typeMeta, ObjectMeta: objectMeta, Webhooks: []admissionregistrationv1.MutatingWebhook{{
			Name: webhookName, ClientConfig: clientConfig, Rules: i.rules, NamespaceSelector: namespaceSelector, ObjectSelector: objectSelector,
			FailurePolicy: ptr.To(admissionregistrationv1.Ignore), SideEffects: ptr.To(admissionregistrationv1.SideEffectClassNone), AdmissionReviewVersions: []string{"v1"},
		}}}}
	case "ValidatingAdmissionPolicy":
		return []runtime.Object{
			&admissionregistrationv1.ValidatingAdmissionPolicy{TypeMeta: typeMeta, ObjectMeta: objectMeta, Spec: admissionregistrationv1.ValidatingAdmissionPolicySpec{
				MatchConstraints: constraints, FailurePolicy: ptr.To(admissionregistrationv1.Ignore),
				// Allow creates so that the test can create its pod.
				Validations: []admissionregistrationv1.Validation{{Expression: "oldObject == null", Message: seen}},
			}},
			&admissionregistrationv1.ValidatingAdmissionPolicyBinding{TypeMeta: bindingMeta, ObjectMeta: objectMeta, Spec: admissionregistrationv1.ValidatingAdmissionPolicyBindingSpec{
				PolicyName: i.name, ValidationActions: []admissionregistrationv1.ValidationAction{admissionregistrationv1.Deny},
			}},
		}
	case "MutatingAdmissionPolicy":
		return []runtime.Object{
			&admissionregistrationv1.MutatingAdmissionPolicy{TypeMeta: typeMeta, ObjectMeta: objectMeta, Spec: admissionregistrationv1.MutatingAdmissionPolicySpec{
				MatchConstraints: constraints, FailurePolicy: ptr.To(admissionregistrationv1.Ignore), ReinvocationPolicy: admissionregistrationv1.NeverReinvocationPolicy,
				Mutations: []admissionregistrationv1.Mutation{{PatchType: admissionregistrationv1.PatchTypeApplyConfiguration, ApplyConfiguration: &admissionregistrationv1.ApplyConfiguration{
					Expression: fmt.Sprintf(`Object{metadata: Object.metadata{annotations: {%q: "true"}}}`, seen),
				}}},
			}},
			&admissionregistrationv1.MutatingAdmissionPolicyBinding{TypeMeta: bindingMeta, ObjectMeta: objectMeta, Spec: admissionregistrationv1.MutatingAdmissionPolicyBindingSpec{
				PolicyName: i.name,
			}},
		}
	}
	panic("unknown kind " + i.kind)
}

// replaceObjects creates the objects, first deleting any existing objects with the same names.
func replaceObjects(t testing.TB, client clientset.Interface, objects []runtime.Object) {
	t.Helper()
	deleteObjects(t, client, objects)
	admission := client.AdmissionregistrationV1()
	for _, object := range objects {
		var err error
		switch o := object.(type) {
		case *admissionregistrationv1.ValidatingWebhookConfiguration:
			_, err = admission.ValidatingWebhookConfigurations().Create(t.Context(), o, metav1.CreateOptions{})
		case *admissionregistrationv1.MutatingWebhookConfiguration:
			_, err = admission.MutatingWebhookConfigurations().Create(t.Context(), o, metav1.CreateOptions{})
		case *admissionregistrationv1.ValidatingAdmissionPolicy:
			_, err = admission.ValidatingAdmissionPolicies().Create(t.Context(), o, metav1.CreateOptions{})
		case *admissionregistrationv1.ValidatingAdmissionPolicyBinding:
			_, err = admission.ValidatingAdmissionPolicyBindings().Create(t.Context(), o, metav1.CreateOptions{})
		case *admissionregistrationv1.MutatingAdmissionPolicy:
			_, err = admission.MutatingAdmissionPolicies().Create(t.Context(), o, metav1.CreateOptions{})
		case *admissionregistrationv1.MutatingAdmissionPolicyBinding:
			_, err = admission.MutatingAdmissionPolicyBindings().Create(t.Context(), o, metav1.CreateOptions{})
		default:
			err = fmt.Errorf("unexpected object %T", object)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
}

func deleteObjects(t testing.TB, client clientset.Interface, objects []runtime.Object) {
	t.Helper()
	admission := client.AdmissionregistrationV1()
	for _, object := range objects {
		// Ignore errors. The object may not exist, and a failed deletion makes later steps fail.
		switch o := object.(type) {
		case *admissionregistrationv1.ValidatingWebhookConfiguration:
			_ = admission.ValidatingWebhookConfigurations().Delete(t.Context(), o.Name, metav1.DeleteOptions{})
		case *admissionregistrationv1.MutatingWebhookConfiguration:
			_ = admission.MutatingWebhookConfigurations().Delete(t.Context(), o.Name, metav1.DeleteOptions{})
		case *admissionregistrationv1.ValidatingAdmissionPolicy:
			_ = admission.ValidatingAdmissionPolicies().Delete(t.Context(), o.Name, metav1.DeleteOptions{})
		case *admissionregistrationv1.ValidatingAdmissionPolicyBinding:
			_ = admission.ValidatingAdmissionPolicyBindings().Delete(t.Context(), o.Name, metav1.DeleteOptions{})
		case *admissionregistrationv1.MutatingAdmissionPolicy:
			_ = admission.MutatingAdmissionPolicies().Delete(t.Context(), o.Name, metav1.DeleteOptions{})
		case *admissionregistrationv1.MutatingAdmissionPolicyBinding:
			_ = admission.MutatingAdmissionPolicyBindings().Delete(t.Context(), o.Name, metav1.DeleteOptions{})
		}
	}
}

// startDenyingWebhook starts a webhook that denies every operation except CREATE.
func startDenyingWebhook(t testing.TB) string {
	t.Helper()
	return serveWebhook(t, func(review *admissionv1.AdmissionReview) {
		review.Response = &admissionv1.AdmissionResponse{UID: review.Request.UID, Allowed: review.Request.Operation == admissionv1.Create}
		if !review.Response.Allowed {
			review.Response.Result = &metav1.Status{Message: seen + " as an update of " + review.Request.SubResource, Code: http.StatusForbidden}
		}
	})
}

// addContainer adds a container and returns the outcome: "allowed", "seen", or the error message.
func addContainer(t testing.TB, client clientset.Interface, pod *v1.Pod, options metav1.PatchOptions) string {
	t.Helper()
	patched, err := patchPod(t, client, pod, addContainerW, options, "dynamic")
	switch {
	case err != nil && strings.Contains(err.Error(), seen), err == nil && patched.Annotations[seen] == "true":
		return "seen"
	case err != nil:
		return err.Error()
	}
	return "allowed"
}

// waitForOutcome waits until a dry run of addContainer returns want.
func waitForOutcome(t testing.TB, client clientset.Interface, pod *v1.Pod, want string) {
	t.Helper()
	waitFor(t, func() error {
		if got := addContainer(t, client, pod, dryRun); got != want {
			return fmt.Errorf("adding a container to a running pod\n got: %s\nwant: %s", got, want)
		}
		return nil
	})
}

// denialMessage returns the error that fail-closed admission must return for the interceptor.
func (i interceptor) denialMessage(pod *v1.Pod) string {
	prefix := fmt.Sprintf(`pods %q is forbidden: `, pod.Name)
	const rest = ` intercepts CREATE of pods but not UPDATE of pods/dynamic, which can have the same effect; verify that it applies the same checks to this request, then add this rule to %s: ` +
		`{apiGroups: [""], apiVersions: ["v1"], operations: ["UPDATE"], resources: ["pods/dynamic"]}`
	if strings.HasSuffix(i.kind, "Policy") {
		return prefix + fmt.Sprintf("%s %q with binding %q"+rest, i.kind, i.name, i.name, "spec.matchConstraints.resourceRules of the policy")
	}
	return prefix + fmt.Sprintf("webhook %q of %s %q"+rest, "interceptor.example.com", i.kind, i.name, "the webhook")
}

func TestDynamicFailClosed(t *testing.T) {
	client, _ := startDynamicServer(t, true)
	webhookURL := startDenyingWebhook(t)
	otherNS := framework.CreateNamespaceOrDie(client, "dynamic-elsewhere", t)
	defer framework.DeleteNamespaceOrDie(client, otherNS, t)
	otherPod := createRunningPod(t, client, otherNS.Name, dynamicNode)

	for _, kind := range interceptorKinds {
		t.Run(kind, func(t *testing.T) {
			ns := framework.CreateNamespaceOrDie(client, "dynamic-fail-closed-"+strings.ToLower(kind), t)
			defer framework.DeleteNamespaceOrDie(client, ns, t)
			pod := createRunningPod(t, client, ns.Name, dynamicNode)
			waitForOutcome(t, client, pod, "allowed")

			i := interceptor{kind: kind, name: ns.Name, namespaced: true, webhookURL: webhookURL, rules: []admissionregistrationv1.RuleWithOperations{createPods}}
			replaceObjects(t, client, i.objects())
			defer deleteObjects(t, client, i.objects())
			waitForOutcome(t, client, pod, i.denialMessage(pod))
			if got := addContainer(t, client, pod, metav1.PatchOptions{}); got != i.denialMessage(pod) {
				t.Errorf("without dry run: got %s, want %s", got, i.denialMessage(pod))
			}
			if _, err := patchPod(t, client, pod, `{"metadata":{"labels":{"some":"label"}}}`, metav1.PatchOptions{}); err != nil {
				t.Errorf("an interceptor for CREATE must not block an ordinary pod update: %v", err)
			}
			if got := addContainer(t, client, otherPod, dryRun); got != "allowed" {
				t.Errorf("the interceptor must not affect other namespaces, got: %s", got)
			}

			i.rules = append(i.rules, updateDynamic)
			replaceObjects(t, client, i.objects())
			waitForOutcome(t, client, pod, "seen")

			// pods/dynamic must not bypass an interceptor that matches only pods/resize.
			i.rules = []admissionregistrationv1.RuleWithOperations{ruleFor("pods/resize", admissionregistrationv1.Update)}
			replaceObjects(t, client, i.objects())
			waitForOutcome(t, client, pod, strings.Replace(i.denialMessage(pod), "CREATE of pods", "UPDATE of pods/resize", 1))
		})
	}
}

// Fail-closed admission also covers webhooks and policies that are loaded from static manifests.
func TestDynamicFailClosedStaticManifests(t *testing.T) {
	featuregatetesting.SetFeatureGateDuringTest(t, utilfeature.DefaultFeatureGate, genericfeatures.ManifestBasedAdmissionControlConfig, true)
	webhookURL := startDenyingWebhook(t)

	config := "apiVersion: apiserver.k8s.io/v1alpha1\nkind: AdmissionConfiguration\nplugins:\n"
	var interceptors []interceptor
	for _, plugin := range []struct{ name, kind, configVersion, configKind string }{
		{"ValidatingAdmissionWebhook", "ValidatingWebhookConfiguration", "apiserver.config.k8s.io/v1", "WebhookAdmissionConfiguration"},
		{"MutatingAdmissionWebhook", "MutatingWebhookConfiguration", "apiserver.config.k8s.io/v1", "WebhookAdmissionConfiguration"},
		{"ValidatingAdmissionPolicy", "ValidatingAdmissionPolicy", "apiserver.config.k8s.io/v1", "ValidatingAdmissionPolicyConfiguration"},
		{"MutatingAdmissionPolicy", "MutatingAdmissionPolicy", "apiserver.config.k8s.io/v1", "MutatingAdmissionPolicyConfiguration"},
	} {
		dir := t.TempDir()
		config += fmt.Sprintf("- name: %s\n  configuration:\n    apiVersion: %s\n    kind: %s\n    staticManifestsDir: %q\n", plugin.name, plugin.configVersion, plugin.configKind, dir)
		for _, rules := range [][]admissionregistrationv1.RuleWithOperations{{createPods}, {createPods, updateDynamic}} {
			i := interceptor{kind: plugin.kind, name: fmt.Sprintf("%s-%d.static.k8s.io", strings.ToLower(plugin.kind), len(rules)), webhookURL: webhookURL, rules: rules}
			interceptors = append(interceptors, i)
			for n, object := range i.objects() {
				data, err := json.Marshal(object)
				if err != nil {
					t.Fatal(err)
				}
				if err := os.WriteFile(filepath.Join(dir, fmt.Sprintf("%s-%d.json", i.name, n)), data, 0o600); err != nil {
					t.Fatal(err)
				}
			}
		}
	}
	configFile := filepath.Join(t.TempDir(), "admission.yaml")
	if err := os.WriteFile(configFile, []byte(config), 0o600); err != nil {
		t.Fatal(err)
	}

	client, _ := startDynamicServer(t, true, "--admission-control-config-file="+configFile)
	ns := framework.CreateNamespaceOrDie(client, "dynamic-static-manifests", t)
	defer framework.DeleteNamespaceOrDie(client, ns, t)
	waitForOutcome(t, client, createRunningPod(t, client, ns.Name, dynamicNode), "allowed")
	for _, i := range interceptors {
		t.Run(i.name, func(t *testing.T) {
			pod := createRunningPodWith(t, client, ns.Name, dynamicNode, func(pod *v1.Pod) {
				pod.Labels = map[string]string{"interceptor": i.name}
			})
			if len(i.rules) > 1 {
				waitForOutcome(t, client, pod, "seen")
			} else {
				waitForOutcome(t, client, pod, i.denialMessage(pod))
			}
		})
	}
}

// With the feature gate disabled, a webhook or policy applies only to requests that match its
// rules.
func TestDynamicFailClosedDisabled(t *testing.T) {
	client, _ := startDynamicServer(t, false)
	ns := framework.CreateNamespaceOrDie(client, "dynamic-fail-open", t)
	defer framework.DeleteNamespaceOrDie(client, ns, t)
	pod := createResizablePod(t, client, ns.Name, "")

	i := interceptor{kind: "ValidatingWebhookConfiguration", name: ns.Name, namespaced: true, webhookURL: startDenyingWebhook(t),
		rules: []admissionregistrationv1.RuleWithOperations{createPods, ruleFor("pods/ephemeralcontainers", admissionregistrationv1.Update)}}
	replaceObjects(t, client, i.objects())
	defer deleteObjects(t, client, i.objects())
	waitFor(t, func() error {
		_, err := patchPod(t, client, pod, `{"spec":{"ephemeralContainers":[{"name":"debug","image":"image"}]}}`, metav1.PatchOptions{}, "ephemeralcontainers")
		if err == nil {
			return errors.New("the webhook was not called")
		}
		if !strings.Contains(err.Error(), seen) {
			t.Fatalf("the webhook was not called: %v", err)
		}
		return nil
	})
	if _, err := patchPod(t, client, pod, `{"spec":{"containers":[{"name":"a","resources":{}}]}}`, metav1.PatchOptions{}, "resize"); err != nil {
		t.Errorf("fail-closed admission must not apply to pods/resize: %v", err)
	}
}

// Changes made by a mutating webhook are validated in the same way as changes made by the user.
func TestDynamicMutatingWebhook(t *testing.T) {
	client, _ := startDynamicServer(t, true)
	url := serveWebhook(t, func(review *admissionv1.AdmissionReview) {
		var pod metav1.PartialObjectMetadata
		if err := json.Unmarshal(review.Request.Object.Raw, &pod); err != nil {
			t.Error(err)
		}
		review.Response = &admissionv1.AdmissionResponse{
			UID: review.Request.UID, Allowed: true,
			PatchType: ptr.To(admissionv1.PatchTypeJSONPatch), Patch: []byte(pod.Annotations["patch"]),
		}
	})
	ns := framework.CreateNamespaceOrDie(client, "dynamic-mutating-webhook", t)
	defer framework.DeleteNamespaceOrDie(client, ns, t)
	i := interceptor{kind: "MutatingWebhookConfiguration", name: ns.Name, namespaced: true, webhookURL: url,
		rules: []admissionregistrationv1.RuleWithOperations{updateDynamic}}
	replaceObjects(t, client, i.objects())
	defer deleteObjects(t, client, i.objects())

	tests := map[string]struct {
		patch string
		want  string
	}{
		"new sidecar":                   {patch: `[{"op":"add","path":"/spec/containers/-","value":{"name":"sidecar","image":"image"}}]`, want: "allowed"},
		"sidecar with an existing name": {patch: `[{"op":"add","path":"/spec/containers/-","value":{"name":"a","image":"image"}}]`, want: `spec.containers[3].name: Duplicate value: "a"`},
		"init container":                {patch: `[{"op":"add","path":"/spec/initContainers","value":[{"name":"init","image":"image"}]}]`, want: "spec.initContainers"},
		"volume":                        {patch: `[{"op":"add","path":"/spec/volumes","value":[{"name":"data","emptyDir":{}}]}]`, want: "spec.volumes"},
		"privileged container":          {patch: `[{"op":"add","path":"/spec/containers/-","value":{"name":"sidecar","image":"image","securityContext":{"privileged":true}}}]`, want: "privileged"},
		"env of an existing container":  {patch: `[{"op":"add","path":"/spec/containers/0/env","value":[{"name":"E","value":"v"}]}]`, want: "spec.containers[0].env"},
		"renamed added container":       {patch: `[{"op":"replace","path":"/spec/containers/2/name","value":"b"}]`, want: "Duplicate value"},
	}
	for name, tc := range tests {
		t.Run(name, func(t *testing.T) {
			pod := createRunningPodWith(t, client, ns.Name, dynamicNode, func(pod *v1.Pod) {
				pod.Annotations = map[string]string{"patch": tc.patch}
			})
			var got string
			waitFor(t, func() error {
				updated, err := client.CoreV1().Pods(ns.Name).Patch(t.Context(), pod.Name, types.JSONPatchType,
					[]byte(`[{"op":"add","path":"/spec/containers/-","value":{"name":"w","image":"image"}}]`), dryRun, "dynamic")
				switch {
				case err != nil:
					got = err.Error()
				case len(updated.Spec.Containers) == 4:
					got = "allowed"
				default:
					return errors.New("the webhook did not patch the pod")
				}
				return nil
			})
			if !strings.Contains(got, tc.want) {
				t.Errorf("got: %s\nwant: %s", got, tc.want)
			}
		})
	}
}
