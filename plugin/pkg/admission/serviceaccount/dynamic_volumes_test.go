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

package serviceaccount

import (
	"context"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apiserver/pkg/authentication/user"
	"k8s.io/apiserver/pkg/authorization/authorizer"
	api "k8s.io/kubernetes/pkg/apis/core"
	podadmissiontesting "k8s.io/kubernetes/pkg/kubeapiserver/admission/podadmission/testing"
)

func TestDynamicUpdateLimitsCredentials(t *testing.T) {
	type sources = []api.VolumeProjection
	token := func(audience string, seconds int64) api.VolumeProjection {
		return api.VolumeProjection{ServiceAccountToken: &api.ServiceAccountTokenProjection{Audience: audience, ExpirationSeconds: &seconds}}
	}
	certificate := func(change func(*api.PodCertificateProjection)) api.VolumeProjection {
		projection := &api.PodCertificateProjection{SignerName: "example.com/a", KeyType: "ED25519", UserAnnotations: map[string]string{"example.com/role": "reader"}}
		change(projection)
		return api.VolumeProjection{PodCertificate: projection}
	}
	lasting := func(seconds int32) api.VolumeProjection {
		return certificate(func(c *api.PodCertificateProjection) { c.MaxExpirationSeconds = &seconds })
	}
	plain := certificate(func(*api.PodCertificateProjection) {})
	const (
		tokens, pods      = "serviceaccounts/token/sa", "pods//"
		tokenDenied       = `requires permission to create serviceaccounts/token for service account "sa"`
		certificateDenied = "requires permission to create pods"
	)

	tests := map[string]struct {
		existing, added sources
		// mayCreate is the resource, subresource and name that the user may create.
		mayCreate string
		want      string
	}{
		"same token":       {existing: sources{token("a", 600)}, added: sources{token("a", 600)}},
		"shorter token":    {existing: sources{token("a", 601)}, added: sources{token("a", 600)}},
		"longer token":     {existing: sources{token("a", 600)}, added: sources{token("a", 601)}, want: tokenDenied},
		"another audience": {existing: sources{token("a", 600)}, added: sources{token("", 600)}, want: tokenDenied},
		"first token":      {added: sources{token("", 600)}, want: tokenDenied},
		"audience of one token and lifetime of another": {
			existing: sources{token("a", 600), token("b", 7200)}, added: sources{token("a", 7200)}, want: tokenDenied,
		},
		"longer token after an allowed one":     {existing: sources{token("a", 600)}, added: sources{token("a", 600), token("a", 601)}, want: tokenDenied},
		"same extended token":                   {existing: sources{token("", 3607)}, added: sources{token("", 3607)}},
		"default token next to an extended one": {existing: sources{token("", 3607)}, added: sources{token("", 3600)}},
		"extended token next to a longer one":   {existing: sources{token("", 7200)}, added: sources{token("", 3607)}, want: tokenDenied},
		"longer token next to an extended one":  {existing: sources{token("", 3607)}, added: sources{token("", 7200)}, want: tokenDenied},
		"token of a user who may create tokens": {added: sources{token("a", 7200)}, mayCreate: tokens},

		"same certificate with other files": {existing: sources{plain}, added: sources{certificate(func(c *api.PodCertificateProjection) {
			c.KeyPath = "key"
			c.CertificateChainPath = "chain"
			c.User = new(int64(1))
		})}},
		"certificate with the default lifetime": {existing: sources{plain}, added: sources{lasting(86400)}},
		"shorter certificate":                   {existing: sources{lasting(7200)}, added: sources{lasting(3600)}},
		"longer certificate":                    {existing: sources{plain}, added: sources{lasting(86401)}, want: certificateDenied},
		"longer certificate by default":         {existing: sources{lasting(3600)}, added: sources{plain}, want: certificateDenied},
		"another signer": {existing: sources{plain}, want: certificateDenied, added: sources{certificate(func(c *api.PodCertificateProjection) {
			c.SignerName = "example.com/b"
		})}},
		"another key type": {existing: sources{plain}, want: certificateDenied, added: sources{certificate(func(c *api.PodCertificateProjection) {
			c.KeyType = "RSA3072"
		})}},
		"another annotation": {existing: sources{plain}, want: certificateDenied, added: sources{certificate(func(c *api.PodCertificateProjection) {
			c.UserAnnotations["example.com/role"] = "admin"
		})}},
		"no annotation": {existing: sources{plain}, want: certificateDenied, added: sources{certificate(func(c *api.PodCertificateProjection) {
			c.UserAnnotations = nil
		})}},
		"certificate of a user who may create pods":   {added: sources{plain}, mayCreate: pods},
		"certificate of a user who may create tokens": {added: sources{token("a", 600), plain}, mayCreate: tokens, want: certificateDenied},
	}
	for name, tc := range tests {
		t.Run(name, func(t *testing.T) {
			plugin := newPluginWith(t, &corev1.ServiceAccount{ObjectMeta: metav1.ObjectMeta{Name: "sa", Namespace: "ns"}})
			plugin.SetUnconditionalAuthorizer(authorizer.AuthorizerFunc(func(_ context.Context, a authorizer.Attributes) (authorizer.Decision, string, error) {
				if a.GetUser().GetName() == "user" && a.GetVerb() == "create" && a.GetNamespace() == "ns" && a.GetResource()+"/"+a.GetSubresource()+"/"+a.GetName() == tc.mayCreate {
					return authorizer.DecisionAllow, "", nil
				}
				return authorizer.DecisionNoOpinion, "", nil
			}))
			volume := func(name string, sources sources) api.Volume {
				return api.Volume{Name: name, VolumeSource: api.VolumeSource{Projected: &api.ProjectedVolumeSource{Sources: sources}}}
			}
			oldPod := &api.Pod{
				ObjectMeta: metav1.ObjectMeta{Name: "p", Namespace: "ns"},
				Spec:       api.PodSpec{ServiceAccountName: "sa", Volumes: []api.Volume{volume("existing", tc.existing)}},
			}
			pod := oldPod.DeepCopy()
			pod.Spec.Volumes = append(pod.Spec.Volumes, volume("added", tc.added))
			attributes := podadmissiontesting.DynamicUpdate(pod, oldPod, &user.DefaultInfo{Name: "user"})
			podadmissiontesting.ExpectError(t, plugin.Validate(t.Context(), attributes, nil), tc.want)
		})
	}
}
