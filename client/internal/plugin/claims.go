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

package plugin

import (
	"context"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"
)

// setClaims applies the values of --claim. They replace the container's references to the same
// claims.
func setClaims(container *corev1.Container, values []string) error {
	var claims []corev1.ResourceClaim
	for _, value := range values {
		name, request, hasRequest := strings.Cut(value, "/")
		if name == "" || (hasRequest && request == "") {
			return fmt.Errorf("invalid --claim %q: expected NAME or NAME/REQUEST", value)
		}
		if strings.Contains(value, ",") {
			return fmt.Errorf("invalid --claim %q: repeat the flag for each claim or request", value)
		}
		claims = append(claims, corev1.ResourceClaim{Name: name, Request: request})
		container.Resources.Claims = slices.DeleteFunc(container.Resources.Claims, func(c corev1.ResourceClaim) bool { return c.Name == name })
	}
	container.Resources.Claims = append(container.Resources.Claims, claims...)
	return nil
}

// validateClaims returns an error if the container names a claim or a request that does not
// exist. The API server does not check requests, and the container would start without devices.
func (o *updateOptions) validateClaims(ctx context.Context, pod *corev1.Pod, container *corev1.Container) error {
	// objects has the name of the ResourceClaim for each of the pod's claims.
	objects := map[string]string{}
	var names []string
	for _, claim := range pod.Spec.ResourceClaims {
		objects[claim.Name] = ptr.Deref(claim.ResourceClaimName, "")
		names = append(names, claim.Name)
	}
	for _, status := range pod.Status.ResourceClaimStatuses {
		objects[status.Name] = ptr.Deref(status.ResourceClaimName, "")
	}
	for _, reference := range container.Resources.Claims {
		object, ok := objects[reference.Name]
		if len(names) == 0 {
			return fmt.Errorf("pod %s has no spec.resourceClaims, and cannot get new claims; create a pod with the claim %q", pod.Name, reference.Name)
		} else if !ok {
			return fmt.Errorf("pod %s has no claim %q in spec.resourceClaims, and cannot get new claims; valid names: %q", pod.Name, reference.Name, names)
		}
		if reference.Request == "" {
			continue
		}
		if object == "" {
			return fmt.Errorf("claim %s of pod %s has no ResourceClaim yet; wait until the pod is Running", reference.Name, pod.Name)
		}
		claim, err := o.Clientset.ResourceV1().ResourceClaims(pod.Namespace).Get(ctx, object, metav1.GetOptions{})
		if apierrors.IsForbidden(err) {
			o.warn("cannot verify request %s, because you may not get resourceclaims; if the claim lacks it, the container gets no device", reference.Request)
			continue
		} else if err != nil {
			return err
		}
		var requests []string
		for _, request := range claim.Spec.Devices.Requests {
			requests = append(requests, request.Name)
		}
		if !slices.Contains(requests, reference.Request) {
			return fmt.Errorf("claim %s of pod %s has no request %q; valid names: %q", reference.Name, pod.Name, reference.Request, requests)
		}
	}
	return nil
}
