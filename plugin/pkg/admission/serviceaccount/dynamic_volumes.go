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
	"fmt"
	"strings"
	"sync"

	"k8s.io/apiserver/pkg/admission"
	genericadmissioninitializer "k8s.io/apiserver/pkg/admission/initializer"
	"k8s.io/apiserver/pkg/authorization/authorizer"
	api "k8s.io/kubernetes/pkg/apis/core"
	"k8s.io/kubernetes/pkg/apis/core/pods"
	"k8s.io/kubernetes/pkg/serviceaccount"
	"k8s.io/utils/ptr"
)

var _ genericadmissioninitializer.WantsUnconditionalAuthorizer = &Plugin{}

// SetUnconditionalAuthorizer sets the authorizer for credentials in added volumes.
func (s *Plugin) SetUnconditionalAuthorizer(a authorizer.UnconditionalAuthorizer) {
	s.authorizer = a
}

func isTokenVolume(volume api.Volume) bool {
	return strings.HasPrefix(volume.Name, ServiceAccountVolumeName+"-")
}

// validateTokenVolumeUnchanged validates that an update does not add or remove a volume that this
// plugin would take for the token volume.
func validateTokenVolumeUnchanged(a admission.Attributes, pod, oldPod *api.Pod) error {
	changes := pods.DiffVolumes(pod.Spec.Volumes, oldPod.Spec.Volumes)
	changed := changes.Removed
	for _, i := range changes.Added {
		changed = append(changed, &changes.New[i])
	}
	for _, volume := range changed {
		if isTokenVolume(*volume) {
			return admission.NewForbidden(a, fmt.Errorf("spec.volumes[%s]: volumes whose name starts with %q are reserved for the service account token, "+
				"and cannot be added or removed; keep the existing volume, or use another name", volume.Name, ServiceAccountVolumeName+"-"))
		}
	}
	return nil
}

// authorizeAddedCredentials validates that each token and certificate in an added volume is no more
// powerful than one that the pod has, unless the user could obtain it anyway.
func (s *Plugin) authorizeAddedCredentials(ctx context.Context, a admission.Attributes, pod, oldPod *api.Pod) error {
	lifetimes := map[credential]int64{}
	for _, source := range projections(oldPod.Spec.Volumes...) {
		for c, seconds := range credentialsOf(source) {
			lifetimes[c] = max(lifetimes[c], seconds)
			// An extended token also covers an ordinary one.
			c.isExtended = false
			lifetimes[c] = max(lifetimes[c], seconds)
		}
	}
	canCreateToken := sync.OnceValue(func() bool { return s.canCreate(ctx, a, "serviceaccounts", "token", pod.Spec.ServiceAccountName) })
	// Only nodes can request a certificate, so a user can obtain one only through a new pod.
	canCreatePod := sync.OnceValue(func() bool { return s.canCreate(ctx, a, "pods", "", "") })
	for _, i := range pods.DiffVolumes(pod.Spec.Volumes, oldPod.Spec.Volumes).Added {
		for _, source := range projections(pod.Spec.Volumes[i]) {
			for c, seconds := range credentialsOf(source) {
				switch existing, ok := lifetimes[c]; {
				case ok && existing >= seconds:
				case c.isToken && !canCreateToken():
					return admission.NewForbidden(a, fmt.Errorf("spec.volumes[%d]: a token for audience %q with expirationSeconds %d requires permission to create serviceaccounts/token for service account %q; "+
						"use the audience and expirationSeconds of a token that the pod has", i, c.audience, seconds, pod.Spec.ServiceAccountName))
				case !c.isToken && !canCreatePod():
					return admission.NewForbidden(a, fmt.Errorf("spec.volumes[%d]: this certificate from signer %q requires permission to create pods; "+
						"use the signerName, keyType, userAnnotations and maxExpirationSeconds of a certificate that the pod has", i, c.signerName))
				}
			}
		}
	}
	return nil
}

func projections(volumes ...api.Volume) (sources []api.VolumeProjection) {
	for _, volume := range volumes {
		if volume.Projected != nil {
			sources = append(sources, volume.Projected.Sources...)
		}
	}
	return sources
}

// credential is what determines the power of a token or a certificate, apart from its lifetime.
type credential struct {
	isToken bool
	// isExtended is true if the API server may issue a token that lasts a year.
	isExtended bool
	audience   string

	signerName, keyType, userAnnotations string
}

// credentialsOf returns the credentials in the source, with their lifetimes in seconds.
func credentialsOf(source api.VolumeProjection) map[credential]int64 {
	credentials := map[credential]int64{}
	if token := source.ServiceAccountToken; token != nil {
		seconds := ptr.Deref(token.ExpirationSeconds, 60*60)
		credentials[credential{isToken: true, isExtended: seconds == serviceaccount.WarnOnlyBoundTokenExpirationSeconds, audience: token.Audience}] = seconds
	}
	if certificate := source.PodCertificate; certificate != nil {
		// The default of a PodCertificateRequest.
		seconds := ptr.Deref(certificate.MaxExpirationSeconds, 24*60*60)
		credentials[credential{signerName: certificate.SignerName, keyType: certificate.KeyType, userAnnotations: fmt.Sprintf("%q", certificate.UserAnnotations)}] = int64(seconds)
	}
	return credentials
}

func (s *Plugin) canCreate(ctx context.Context, a admission.Attributes, resource, subresource, name string) bool {
	if s.authorizer == nil {
		return false
	}
	// An authorizer can return an error together with its decision to allow.
	decision, _, _ := s.authorizer.Authorize(ctx, authorizer.AttributesRecord{
		User:            a.GetUserInfo(),
		Verb:            "create",
		Namespace:       a.GetNamespace(),
		APIVersion:      "v1",
		Resource:        resource,
		Subresource:     subresource,
		Name:            name,
		ResourceRequest: true,
	})
	return decision == authorizer.DecisionAllow
}
