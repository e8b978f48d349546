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

package node

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apiserver/pkg/authentication/user"
	"k8s.io/apiserver/pkg/authorization/authorizer"
	"k8s.io/kubernetes/pkg/auth/nodeidentifier"
	"k8s.io/kubernetes/plugin/pkg/auth/authorizer/rbac/bootstrappolicy"
)

// Each case has a single reference, because any other one would also trigger the graph update.
func TestNodeAuthorizerEachKindOfReference(t *testing.T) {
	object := corev1.LocalObjectReference{Name: "object"}
	env := func(source corev1.EnvVarSource) corev1.PodSpec {
		return corev1.PodSpec{Containers: []corev1.Container{{Name: "added", Env: []corev1.EnvVar{{Name: "A", ValueFrom: &source}}}}}
	}
	envFrom := func(source corev1.EnvFromSource) corev1.PodSpec {
		return corev1.PodSpec{Containers: []corev1.Container{{Name: "added", EnvFrom: []corev1.EnvFromSource{source}}}}
	}
	volume := func(source corev1.VolumeSource) corev1.PodSpec {
		return corev1.PodSpec{Volumes: []corev1.Volume{{Name: "added", VolumeSource: source}}}
	}
	projected := func(source corev1.VolumeProjection) corev1.PodSpec {
		return volume(corev1.VolumeSource{Projected: &corev1.ProjectedVolumeSource{Sources: []corev1.VolumeProjection{source}}})
	}
	for name, tc := range map[string]struct {
		resource string
		added    corev1.PodSpec
	}{
		"secretKeyRef":        {"secrets", env(corev1.EnvVarSource{SecretKeyRef: &corev1.SecretKeySelector{LocalObjectReference: object}})},
		"configMapKeyRef":     {"configmaps", env(corev1.EnvVarSource{ConfigMapKeyRef: &corev1.ConfigMapKeySelector{LocalObjectReference: object}})},
		"secretRef":           {"secrets", envFrom(corev1.EnvFromSource{SecretRef: &corev1.SecretEnvSource{LocalObjectReference: object}})},
		"configMapRef":        {"configmaps", envFrom(corev1.EnvFromSource{ConfigMapRef: &corev1.ConfigMapEnvSource{LocalObjectReference: object}})},
		"secret volume":       {"secrets", volume(corev1.VolumeSource{Secret: &corev1.SecretVolumeSource{SecretName: object.Name}})},
		"configMap volume":    {"configmaps", volume(corev1.VolumeSource{ConfigMap: &corev1.ConfigMapVolumeSource{LocalObjectReference: object}})},
		"projected secret":    {"secrets", projected(corev1.VolumeProjection{Secret: &corev1.SecretProjection{LocalObjectReference: object}})},
		"projected configMap": {"configmaps", projected(corev1.VolumeProjection{ConfigMap: &corev1.ConfigMapProjection{LocalObjectReference: object}})},
	} {
		t.Run(name, func(t *testing.T) {
			populator := &graphPopulator{graph: NewGraph()}
			authz := NewAuthorizer(populator.graph, nodeidentifier.NewDefaultNodeIdentifier(), bootstrappolicy.NodeRules())
			pod := &corev1.Pod{
				ObjectMeta: metav1.ObjectMeta{Name: "pod1", Namespace: "ns1", UID: "u", Generation: 1},
				Spec:       corev1.PodSpec{NodeName: "node1", Containers: []corev1.Container{{Name: "main"}}},
			}
			populator.addPod(pod)
			step := func(desc string, want authorizer.Decision, change func(*corev1.Pod)) {
				t.Helper()
				old := pod
				pod = old.DeepCopy()
				change(pod)
				populator.updatePod(old, pod)
				got, _, err := authz.Authorize(t.Context(), authorizer.AttributesRecord{
					User:            &user.DefaultInfo{Name: "system:node:node1", Groups: []string{"system:nodes"}},
					ResourceRequest: true, Verb: "get", Resource: tc.resource, Namespace: "ns1", Name: object.Name,
				})
				if got != want || err != nil {
					t.Errorf("%s: got %v, %v, want %v", desc, got, err, want)
				}
			}

			step("before the addition", authorizer.DecisionNoOpinion, func(*corev1.Pod) {})
			step("added", authorizer.DecisionAllow, func(pod *corev1.Pod) {
				pod.Generation++
				pod.Spec.Containers = append(pod.Spec.Containers, tc.added.Containers...)
				pod.Spec.Volumes = tc.added.Volumes
			})
			step("removed, but still in use", authorizer.DecisionAllow, func(pod *corev1.Pod) {
				pod.Generation++
				pod.Spec.Containers = pod.Spec.Containers[:1]
				pod.Spec.Volumes = nil
				pod.Status.ContainerStatuses = []corev1.ContainerStatus{{Name: "added"}}
				pod.Status.VolumeStatuses = []corev1.PodVolumeStatus{{Name: "added"}}
			})
			step("gone", authorizer.DecisionNoOpinion, func(pod *corev1.Pod) { pod.Status = corev1.PodStatus{} })
		})
	}
}
