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
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	gocmp "github.com/google/go-cmp/cmp"
	"github.com/stretchr/testify/require"

	admissionv1 "k8s.io/api/admission/v1"
	admissionregistrationv1 "k8s.io/api/admissionregistration/v1"
	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
	clientset "k8s.io/client-go/kubernetes"
	"k8s.io/kubernetes/test/integration/framework"
)

// injector imitates the webhooks of a product.
type injector struct {
	mutate func(*v1.Pod)
	// validate returns false to deny. It is optional.
	validate                                   func(*v1.Pod) bool
	matchesUpdate, hasSideEffects, skipsDryRun bool
}

// install registers the webhooks for a new namespace, and returns a pod that they have admitted.
func (i injector) install(t *testing.T, client clientset.Interface, namespace string) *v1.Pod {
	framework.CreateNamespaceOrDie(client, namespace, t)
	rules := []admissionregistrationv1.RuleWithOperations{createPods}
	if i.matchesUpdate {
		rules = append(rules, updatePods)
	}
	for _, kind := range []string{"MutatingWebhookConfiguration", "ValidatingWebhookConfiguration"} {
		// To show that it is in effect, the webhook denies a pod with this name.
		canary := strings.ToLower(kind)
		url := serveWebhook(t, func(review *admissionv1.AdmissionReview) {
			pod := podOf(t, review.Request)
			response := &admissionv1.AdmissionResponse{UID: review.Request.UID, Allowed: true}
			review.Response = response
			switch {
			case pod.Name == canary:
				response.Allowed = false
			case strings.HasSuffix(pod.Name, "webhookconfiguration"), i.skipsDryRun && *review.Request.DryRun:
			case kind == "MutatingWebhookConfiguration":
				i.mutate(pod)
				response.PatchType = new(admissionv1.PatchTypeJSONPatch)
				response.Patch, _ = json.Marshal([]map[string]any{{"op": "add", "path": "/metadata", "value": pod.ObjectMeta}, {"op": "add", "path": "/spec", "value": pod.Spec}})
			case i.validate != nil:
				response.Allowed = i.validate(pod)
			}
		})
		objects := interceptor{kind: kind, name: namespace, webhookURL: url, namespaced: true, rules: rules}.objects()
		if config, ok := objects[0].(*admissionregistrationv1.MutatingWebhookConfiguration); ok && i.hasSideEffects {
			config.Webhooks[0].SideEffects = new(admissionregistrationv1.SideEffectClassNoneOnDryRun)
		}
		replaceObjects(t, client, objects)
		waitFor(t, func() error {
			pod := &v1.Pod{ObjectMeta: metav1.ObjectMeta{Name: canary}, Spec: v1.PodSpec{Containers: []v1.Container{{Name: "a", Image: "image"}}}}
			if _, err := client.CoreV1().Pods(namespace).Create(t.Context(), pod, metav1.CreateOptions{DryRun: dryRun.DryRun}); err == nil || !strings.Contains(err.Error(), "denied the request") {
				return fmt.Errorf("the %s is not in effect: %w", kind, err)
			}
			return nil
		})
	}
	return createRunningPod(t, client, namespace, dynamicNode)
}

func hasContainerNamed(pod *v1.Pod, name string) bool {
	return slices.Contains(containerNames(pod), name)
}

// configureContainers adds a variable and a mount to each container that lacks them, and the
// volume.
func configureContainers(pod *v1.Pod, variable, volume string) {
	for i := range pod.Spec.Containers {
		if c := &pod.Spec.Containers[i]; !slices.ContainsFunc(c.Env, func(e v1.EnvVar) bool { return e.Name == variable }) {
			c.Env = append(c.Env, v1.EnvVar{Name: variable, Value: "value"})
			c.VolumeMounts = append(c.VolumeMounts, v1.VolumeMount{Name: volume, MountPath: "/injected"})
		}
	}
	if !slices.ContainsFunc(pod.Spec.Volumes, func(v v1.Volume) bool { return v.Name == volume }) {
		pod.Spec.Volumes = append(pod.Spec.Volumes, v1.Volume{Name: volume})
	}
}

// imitateIstio replaces its proxy each time, and points HTTP probes at the proxy.
func imitateIstio(pod *v1.Pod) {
	var probers []string
	for _, c := range pod.Spec.Containers {
		if probe := c.ReadinessProbe; probe != nil && probe.HTTPGet != nil {
			probe.HTTPGet.Port = intstr.FromInt32(15020)
			probers = append(probers, c.Name)
		}
	}
	pod.Spec.InitContainers = []v1.Container{{Name: "istio-proxy", Image: "image", RestartPolicy: new(v1.ContainerRestartPolicyAlways), Env: []v1.EnvVar{
		{Name: "ISTIO_META_APP_CONTAINERS", Value: strings.Join(containerNames(pod), ",")},
		{Name: "ISTIO_KUBE_APP_PROBERS", Value: strings.Join(probers, ",")},
	}}}
	metav1.SetMetaDataLabel(&pod.ObjectMeta, "security.istio.io/tlsMode", "istio")
	metav1.SetMetaDataAnnotation(&pod.ObjectMeta, "sidecar.istio.io/status", fmt.Sprint(containerNames(pod)))
}

// injectOnce injects a sidecar unless the pod has it.
func injectOnce(name string) func(*v1.Pod) {
	return func(pod *v1.Pod) {
		if !hasContainerNamed(pod, name) {
			pod.Spec.Containers = append(pod.Spec.Containers, v1.Container{Name: name, Image: "image"})
		}
	}
}

func hasOnlySignedImages(pod *v1.Pod) bool {
	return !slices.ContainsFunc(pod.Spec.Containers, func(c v1.Container) bool { return c.Image == "unsigned" })
}

// TestCreateEquivalentInjectors runs imitations of real products against pods that they have
// admitted. hack/testing/policy-engines/run.sh runs some of the products themselves.
func TestCreateEquivalentInjectors(t *testing.T) {
	client, _ := startDynamicServer(t, true, createEquivalentFlag)
	add := func(fields string) string { return `{"spec":{"containers":[{"name":"w",` + fields + `}]}}` }
	remove := func(name string) string { return `{"spec":{"containers":[{"name":"` + name + `","$patch":"delete"}]}}` }
	verifier := injector{
		hasSideEffects: true,
		mutate: func(pod *v1.Pod) {
			metav1.SetMetaDataAnnotation(&pod.ObjectMeta, "verdict", fmt.Sprint(hasOnlySignedImages(pod)))
		},
		validate: func(pod *v1.Pod) bool { return pod.Annotations["verdict"] == "true" },
	}
	for name, tc := range map[string]struct {
		injector
		// patch defaults to a plain addition.
		patch, wantErr string
		// wantEnv is the variable that the added container gets, together with a mount.
		wantEnv string
	}{
		"verdict-pass": {injector: verifier},
		"verdict-fail": {injector: verifier, patch: add(`"image":"unsigned"`), wantErr: "denied the request"},
		"dry-run-validator": {injector: injector{skipsDryRun: true, mutate: func(*v1.Pod) {}, validate: hasOnlySignedImages},
			patch: add(`"image":"unsigned"`), wantErr: "denied the request"},
		"dry-run-mutator": {injector: injector{skipsDryRun: true, mutate: func(pod *v1.Pod) { configureContainers(pod, "SET", "set") }}, wantEnv: "SET"},
		// This webhook sees a dry run, so that it does not act on a pod that is never created.
		"side-effects": {injector: injector{skipsDryRun: true, hasSideEffects: true, mutate: func(pod *v1.Pod) { configureContainers(pod, "SET", "set") }}},

		"istio":            {injector: injector{mutate: imitateIstio}},
		"istio-exec-probe": {injector: injector{mutate: imitateIstio}, patch: add(`"image":"image","readinessProbe":{"exec":{"command":["true"]}}`)},
		"istio-http-probe": {injector: injector{mutate: imitateIstio}, patch: add(`"image":"image","readinessProbe":{"httpGet":{"port":80}}`),
			wantErr: `webhook "interceptor.example.com" rewrites the probes or hooks of added container "w" in new pods, together with a change to ` +
				`spec.initContainers[istio-proxy] that cannot be applied to a running pod; use an exec probe`},
		"guard": {patch: add(`"image":"unsigned"`), wantErr: "denied the request", injector: injector{
			mutate: func(pod *v1.Pod) {
				if !hasOnlySignedImages(pod) {
					injectOnce("guard")(pod)
				}
			},
			validate: func(pod *v1.Pod) bool { return hasOnlySignedImages(pod) || hasContainerNamed(pod, "guard") },
		}},
		"linkerd": {injector: injector{mutate: injectOnce("linkerd-proxy")}},
		// Vault skips a pod that it has injected, so the added container gets no secrets.
		"vault": {injector: injector{mutate: func(pod *v1.Pod) {
			if pod.Annotations["vault.hashicorp.com/agent-inject-status"] != "injected" {
				configureContainers(pod, "VAULT", "vault-secrets")
				injectOnce("vault-agent")(pod)
				metav1.SetMetaDataAnnotation(&pod.ObjectMeta, "vault.hashicorp.com/agent-inject-status", "injected")
			}
		}}},
		"eks": {injector: injector{mutate: func(pod *v1.Pod) { configureContainers(pod, "AWS_ROLE_ARN", "aws-iam-token") }}, wantEnv: "AWS_ROLE_ARN"},
		"datadog": {wantEnv: "DD_AGENT_HOST", injector: injector{mutate: func(pod *v1.Pod) {
			configureContainers(pod, "DD_AGENT_HOST", "datadog")
			pod.Spec.InitContainers = []v1.Container{{Name: "datadog-lib-init", Image: "image", Args: containerNames(pod)}}
			metav1.SetMetaDataAnnotation(&pod.ObjectMeta, "cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes", "datadog")
		}}},
		"azure": {wantEnv: "AZURE_CLIENT_ID", injector: injector{mutate: func(pod *v1.Pod) {
			configureContainers(pod, "AZURE_CLIENT_ID", "azure-"+cmp.Or(pod.Name, pod.GenerateName)+"token")
		}}},
		// The patch prepends the container, but the API server stores it last.
		"first-container": {injector: injector{mutate: func(pod *v1.Pod) { pod.Spec.Containers[0].Env = []v1.EnvVar{{Name: "FIRST"}} }}},

		"enforced-sidecar": {injector: injector{matchesUpdate: true, mutate: injectOnce("sidecar")}, patch: remove("sidecar"),
			wantErr: `webhook "interceptor.example.com" would inject container "sidecar"`},
		"enforced-sidecar-other-removal": {injector: injector{matchesUpdate: true, mutate: injectOnce("sidecar")}, patch: remove("b")},
		"enforced-replacement": {patch: remove("b"), wantErr: `would inject container "fallback"`, injector: injector{matchesUpdate: true, mutate: func(pod *v1.Pod) {
			if !hasContainerNamed(pod, "b") {
				injectOnce("fallback")(pod)
			}
		}}},
		"enforced-volume": {patch: `{"spec":{"volumes":null}}`, wantErr: `would restore removed volume "v"`,
			injector: injector{matchesUpdate: true, mutate: func(pod *v1.Pod) { pod.Spec.Volumes = []v1.Volume{{Name: "v"}} }}},
		"sidecar-of-new-pods": {injector: injector{mutate: injectOnce("sidecar")}, patch: remove("sidecar")},
	} {
		t.Run(name, func(t *testing.T) {
			pod := tc.install(t, client, name)
			got, err := patchPod(t, client, pod, cmp.Or(tc.patch, addContainerW), metav1.PatchOptions{}, "dynamic")
			if expectError(t, err, tc.wantErr); err != nil || !hasContainerNamed(got, "w") {
				return
			}
			added := got.Spec.Containers[len(pod.Spec.Containers)]
			if tc.wantEnv == "" {
				require.Empty(t, added.Env)
			} else {
				require.Equal(t, []v1.EnvVar{{Name: tc.wantEnv, Value: "value"}}, added.Env)
				require.Equal(t, pod.Spec.Containers[0].VolumeMounts, added.VolumeMounts)
			}
			pod.Spec.Containers = append(pod.Spec.Containers, added)
			if diff := gocmp.Diff([]any{pod.Spec, pod.Labels, pod.Annotations}, []any{got.Spec, got.Labels, got.Annotations}); diff != "" {
				t.Errorf("the rest of the pod has changed (-want +got):\n%s", diff)
			}
		})
	}
}
