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
	"slices"
	"strings"

	"k8s.io/apiserver/pkg/admission"
	genericadmissioninitializer "k8s.io/apiserver/pkg/admission/initializer"
	"k8s.io/apiserver/pkg/authorization/authorizer"
	api "k8s.io/kubernetes/pkg/apis/core"
	"k8s.io/kubernetes/pkg/apis/core/pods"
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

// authorizeAddedCredentials validates that added volumes give the user no new way to authenticate
// as the pod's service account. A token for a new audience or a certificate from a new signer
// requires permission to request the service account's tokens.
func (s *Plugin) authorizeAddedCredentials(ctx context.Context, a admission.Attributes, pod, oldPod *api.Pod) error {
	existing := credentials(oldPod.Spec.Volumes...)
	for _, i := range pods.DiffVolumes(pod.Spec.Volumes, oldPod.Spec.Volumes).Added {
		for _, credential := range credentials(pod.Spec.Volumes[i]) {
			if slices.Contains(existing, credential) {
				continue
			}
			if s.canCreateTokens(ctx, a, pod.Spec.ServiceAccountName) {
				return nil
			}
			return admission.NewForbidden(a, fmt.Errorf("spec.volumes[%d]: the pod does not have %s yet; adding one requires permission to create serviceaccounts/token for service account %q",
				i, credential, pod.Spec.ServiceAccountName))
		}
	}
	return nil
}

// credentials describes the credentials of the service account that the volumes project.
func credentials(volumes ...api.Volume) (descriptions []string) {
	for _, volume := range volumes {
		if volume.Projected == nil {
			continue
		}
		for _, source := range volume.Projected.Sources {
			if token := source.ServiceAccountToken; token != nil {
				descriptions = append(descriptions, fmt.Sprintf("a token for audience %q", token.Audience))
			}
			if certificate := source.PodCertificate; certificate != nil {
				descriptions = append(descriptions, fmt.Sprintf("a certificate from signer %q", certificate.SignerName))
			}
		}
	}
	return descriptions
}

func (s *Plugin) canCreateTokens(ctx context.Context, a admission.Attributes, serviceAccount string) bool {
	if s.authorizer == nil {
		return false
	}
	// An authorizer can return an error together with its decision to allow.
	decision, _, _ := s.authorizer.Authorize(ctx, authorizer.AttributesRecord{
		User:            a.GetUserInfo(),
		Verb:            "create",
		Namespace:       a.GetNamespace(),
		APIVersion:      "v1",
		Resource:        "serviceaccounts",
		Subresource:     "token",
		Name:            serviceAccount,
		ResourceRequest: true,
	})
	return decision == authorizer.DecisionAllow
}
