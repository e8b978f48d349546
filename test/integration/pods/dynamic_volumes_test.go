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
	"fmt"
	"testing"

	"github.com/google/go-cmp/cmp"

	admissionv1 "k8s.io/api/admission/v1"
	admissionregistrationv1 "k8s.io/api/admissionregistration/v1"
	v1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	clientset "k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	featurestesting "k8s.io/kubernetes/pkg/features/testing"
)

// addVolume returns a patch that adds the volume "v" with the given source in JSON.
func addVolume(source string) string {
	return fmt.Sprintf(`{"spec":{"volumes":[{"name":"v",%s}]}}`, source)
}

func removeVolume(name string) string {
	return fmt.Sprintf(`{"spec":{"volumes":[{"name":%q,"$patch":"delete"}]}}`, name)
}

func impersonate(config *rest.Config, user string, groups ...string) clientset.Interface {
	config = rest.CopyConfig(config)
	config.Impersonate = rest.ImpersonationConfig{UserName: user, Groups: groups}
	return clientset.NewForConfigOrDie(config)
}

func TestDynamicVolumes(t *testing.T) {
	featurestesting.SetDynamicVolumesDuringTest(t, true)
	client, config := startDynamicServerWithFlags(t, true, []string{
		"--endpoint-reconciler-type=none",
		"--authorization-mode=Node,RBAC",
		"--enable-admission-plugins=AlwaysPullImages,ImagePolicyWebhook",
		"--admission-control-config-file=" + imagePolicyConfig(t),
	})
	const namespace = "dynamic-volumes"
	must := func(_ any, err error) {
		t.Helper()
		expectError(t, err, "")
	}
	must(client.CoreV1().Namespaces().Create(t.Context(), &v1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: namespace}}, metav1.CreateOptions{}))
	must(client.CoreV1().ServiceAccounts(namespace).Create(t.Context(), &v1.ServiceAccount{
		ObjectMeta: metav1.ObjectMeta{Name: "default", Annotations: map[string]string{"kubernetes.io/enforce-mountable-secrets": "true"}},
		Secrets:    []v1.ObjectReference{{Name: "mine"}},
	}, metav1.CreateOptions{}))
	patchDynamic := rbacv1.PolicyRule{APIGroups: []string{""}, Resources: []string{"pods/dynamic"}, Verbs: []string{"patch"}}
	grantInNamespace(t, client, namespace, "tenant", []rbacv1.PolicyRule{patchDynamic})
	tenant := impersonate(config, "tenant")

	t.Run("admission", func(t *testing.T) {
		pod := createRunningPod(t, client, namespace, dynamicNode)
		const vaultToken = `"projected":{"sources":[{"serviceAccountToken":{"path":"t","audience":"vault"}}]}`
		const tenYearToken = `"projected":{"sources":[{"serviceAccountToken":{"path":"t","expirationSeconds":315360000}}]}`
		for patch, want := range map[string]string{
			addVolume(`"secret":{"secretName":"mine"}`):                                 "",
			addVolume(`"projected":{"sources":[{"serviceAccountToken":{"path":"t"}}]}`): "",
			addVolume(`"secret":{"secretName":"other"}`):                                `secretName="other" is not allowed`,
			addVolume(`"image":{"reference":"denied"}`):                                 "denied by the test backend",
			addVolume(vaultToken):                                                       `a token for audience "vault"`,
			addVolume(tenYearToken):                                                     "requires permission to create serviceaccounts/token",
			`{"spec":{"volumes":[{"name":"kube-api-access-x","emptyDir":{}}]}}`:         "reserved for the service account token",
			removeVolume(pod.Spec.Volumes[0].Name):                                      "reserved for the service account token",
		} {
			_, err := patchPod(t, tenant, pod, patch, dryRun, "dynamic")
			if expectError(t, err, want); err != nil && !apierrors.IsForbidden(err) {
				t.Errorf("got %v, want a Forbidden error", err)
			}
		}
		must(patchPod(t, client, pod, addVolume(vaultToken), dryRun, "dynamic"))

		got, err := patchPod(t, tenant, pod, addVolume(`"image":{"reference":"image","pullPolicy":"Never"}`), dryRun, "dynamic")
		if expectError(t, err, ""); got.Spec.Volumes[0].Image.PullPolicy != v1.PullAlways {
			t.Errorf("the added image volume has the pull policy %s", got.Spec.Volumes[0].Image.PullPolicy)
		}
		_, err = patchPod(t, tenant, createRunningPod(t, client, namespace, staticNode), addVolume(`"emptyDir":{}`), dryRun, "dynamic")
		expectError(t, err, "requires features DynamicNodeLocalEphemeralVolumes")
		_, err = patchPod(t, client, pod, addVolume(`"emptyDir":{}`), dryRun)
		expectError(t, err, "may not add or remove volumes; use the pods/dynamic subresource")
	})

	t.Run("a Secret from its addition to its unmount", func(t *testing.T) {
		must(client.CoreV1().Secrets(namespace).Create(t.Context(), &v1.Secret{ObjectMeta: metav1.ObjectMeta{Name: "mine"}}, metav1.CreateOptions{}))
		node := impersonate(config, "system:node:"+dynamicNode, "system:nodes")
		expectAccess := func(want bool) {
			t.Helper()
			waitFor(t, func() error {
				if _, err := node.CoreV1().Secrets(namespace).Get(t.Context(), "mine", metav1.GetOptions{}); (err == nil) != want {
					return fmt.Errorf("the node's request returned the error %w, want access: %t", err, want)
				}
				return nil
			})
		}
		pod := createRunningPod(t, client, namespace, dynamicNode)
		update := func(patch, subresource string, want ...v1.PodVolumeStatus) {
			t.Helper()
			var err error
			pod, err = patchPod(t, client, pod, patch, metav1.PatchOptions{}, subresource)
			expectError(t, err, "")
			if diff := cmp.Diff(want, pod.Status.VolumeStatuses); diff != "" {
				t.Fatalf("unexpected volume statuses (-want +got):\n%s", diff)
			}
		}
		pending := []v1.PodVolumeStatus{{Name: pod.Spec.Volumes[0].Name, HostPhase: v1.VolumeHostPhasePending}, {Name: "v", HostPhase: v1.VolumeHostPhasePending}}
		expectAccess(false)
		update(`{"spec":{"containers":[{"name":"w","image":"image","volumeMounts":[{"name":"v","mountPath":"/v"}]}],"volumes":[{"name":"v","secret":{"secretName":"mine"}}]}}`, "dynamic")
		expectAccess(true)

		// The kubelet may have mounted the volume without having reported that yet.
		update(`{"spec":{"containers":[{"name":"w","$patch":"delete"}],"volumes":[{"name":"v","$patch":"delete"}]}}`, "dynamic", pending...)
		update(`{"status":{"observedGeneration":2,"volumeStatuses":null}}`, "status", pending...)
		_, err := patchPod(t, client, pod, addVolume(`"emptyDir":{}`), dryRun, "dynamic")
		expectError(t, err, `"v" is in use`)
		expectAccess(true)

		update(`{"status":{"observedGeneration":3,"volumeStatuses":null}}`, "status")
		expectAccess(false)
		update(addVolume(`"emptyDir":{}`), "dynamic")
	})

	t.Run("server-side apply removes its last volume", func(t *testing.T) {
		for name, automount := range map[string]bool{"with a token volume": true, "without other volumes": false} {
			pod := createRunningPodWith(t, client, namespace, dynamicNode, func(pod *v1.Pod) { pod.Spec.AutomountServiceAccountToken = &automount })
			apply := func(spec string) *v1.Pod {
				t.Helper()
				config := fmt.Sprintf(`{"apiVersion":"v1","kind":"Pod","metadata":{"name":%q},"spec":{%s}}`, pod.Name, spec)
				got, err := tenant.CoreV1().Pods(namespace).Patch(t.Context(), pod.Name, types.ApplyYAMLPatchType, []byte(config), metav1.PatchOptions{FieldManager: "task"}, "dynamic")
				if err != nil {
					t.Fatalf("%s: failed to apply %s: %v", name, spec, err)
				}
				return got
			}
			for _, removal := range []string{`"containers":[]`, `"volumes":[]`, ""} {
				const addition = `"volumes":[{"name":"v","emptyDir":{}}]`
				if first, second := apply(addition), apply(addition); first.ResourceVersion != second.ResourceVersion || len(first.ManagedFields) != len(pod.ManagedFields)+1 {
					t.Errorf("%s: want one write and one more field manager, got %v and then %v", name, first.ObjectMeta, second.ObjectMeta)
				}
				if diff := cmp.Diff(pod.Spec, apply(removal).Spec); diff != "" {
					t.Errorf("%s: unexpected spec after applying {%s} (-want +got):\n%s", name, removal, diff)
				}
			}
		}
	})

	t.Run("Pod Security", func(t *testing.T) {
		pod := createRunningPod(t, client, namespace, dynamicNode)
		must(client.CoreV1().Namespaces().Update(t.Context(), &v1.Namespace{ObjectMeta: metav1.ObjectMeta{
			Name: namespace, Labels: map[string]string{"pod-security.kubernetes.io/enforce": "restricted"},
		}}, metav1.UpdateOptions{}))
		waitFor(t, func() error {
			if _, err := patchPod(t, client, pod, addVolume(`"emptyDir":{}`), dryRun, "dynamic"); !apierrors.IsForbidden(err) {
				return fmt.Errorf("got %w, want a violation of the policy", err)
			}
			return nil
		})
	})
}

// Without DynamicContainers, the gate for volumes serves pods/dynamic for volumes only.
func TestDynamicVolumesWithCreateEquivalentAdmission(t *testing.T) {
	featurestesting.SetDynamicVolumesDuringTest(t, true)
	client, _ := startDynamicServer(t, false, createEquivalentFlag)
	_, pod := startFakeEngine(t, client, "MutatingWebhookConfiguration", []admissionregistrationv1.RuleWithOperations{createPods}, func(*v1.Pod) {},
		func(_ *admissionv1.AdmissionRequest, pod *v1.Pod, response *admissionv1.AdmissionResponse) {
			if len(pod.Spec.Volumes) > 0 {
				response.PatchType = new(admissionv1.PatchTypeJSONPatch)
				response.Patch = []byte(`[{"op":"add","path":"/spec/volumes/0/image/reference","value":"mirror"}]`)
			}
		})
	got, err := patchPod(t, client, pod, addVolume(`"image":{"reference":"image"}`), dryRun, "dynamic")
	if expectError(t, err, ""); got.Spec.Volumes[0].Image.Reference != "mirror" {
		t.Errorf("the added volume was not mutated: %v", got.Spec.Volumes)
	}
	_, err = patchPod(t, client, pod, appendContainerW, dryRun, "dynamic")
	expectError(t, err, "the DynamicContainers feature gate is disabled")
}
