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
	"maps"
	"slices"
	"strings"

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
	existing := projections(oldPod.Spec.Volumes...)
	for _, i := range pods.DiffVolumes(pod.Spec.Volumes, oldPod.Spec.Volumes).Added {
		for _, source := range projections(pod.Spec.Volumes[i]) {
			if token := source.ServiceAccountToken; token != nil && !hasToken(existing, token) &&
				!s.canCreate(ctx, a, "serviceaccounts", "token", pod.Spec.ServiceAccountName) {
				return admission.NewForbidden(a, fmt.Errorf("spec.volumes[%d]: a token for audience %q with expirationSeconds %d requires permission to create serviceaccounts/token for service account %q; "+
					"use the audience and expirationSeconds of a token that the pod has", i, token.Audience, expirationSeconds(token), pod.Spec.ServiceAccountName))
			}
			// Only nodes can request a certificate, so a user can obtain one only through a new pod.
			if certificate := source.PodCertificate; certificate != nil && !hasCertificate(existing, certificate) && !s.canCreate(ctx, a, "pods", "", "") {
				return admission.NewForbidden(a, fmt.Errorf("spec.volumes[%d]: this certificate from signer %q requires permission to create pods; "+
					"use the signerName, keyType, userAnnotations and maxExpirationSeconds of a certificate that the pod has", i, certificate.SignerName))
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

// hasToken reports whether a source projects a token for the same audience that lasts at least as
// long.
func hasToken(sources []api.VolumeProjection, token *api.ServiceAccountTokenProjection) bool {
	// For this value, the API server may issue a token that lasts a year.
	extended := expirationSeconds(token) == serviceaccount.WarnOnlyBoundTokenExpirationSeconds
	return slices.ContainsFunc(sources, func(source api.VolumeProjection) bool {
		existing := source.ServiceAccountToken
		return existing != nil && existing.Audience == token.Audience &&
			(expirationSeconds(existing) == expirationSeconds(token) || expirationSeconds(existing) > expirationSeconds(token) && !extended)
	})
}

func expirationSeconds(token *api.ServiceAccountTokenProjection) int64 {
	return ptr.Deref(token.ExpirationSeconds, 60*60)
}

// hasCertificate reports whether a source sends the signer the same request, for a certificate that
// lasts at least as long.
func hasCertificate(sources []api.VolumeProjection, certificate *api.PodCertificateProjection) bool {
	// The default of a PodCertificateRequest.
	const defaultSeconds = 24 * 60 * 60
	return slices.ContainsFunc(sources, func(source api.VolumeProjection) bool {
		existing := source.PodCertificate
		return existing != nil && existing.SignerName == certificate.SignerName && existing.KeyType == certificate.KeyType &&
			maps.Equal(existing.UserAnnotations, certificate.UserAnnotations) &&
			ptr.Deref(existing.MaxExpirationSeconds, defaultSeconds) >= ptr.Deref(certificate.MaxExpirationSeconds, defaultSeconds)
	})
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
