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

package dynamiccontainers

import (
	"errors"
	"net/http"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
)

// ErrNotServed is returned if the API server does not serve the pods/dynamic subresource.
var ErrNotServed = errors.New("the API server does not serve the pods/dynamic subresource: enable the DynamicContainers feature gate " +
	"and do not list the subresource in --disable-pod-subresources")

// isStalePatch returns true if the API server could not apply a JSON patch to the current pod.
// Unlike a validation error, this Invalid error has no causes.
func isStalePatch(err error) bool {
	var status apierrors.APIStatus
	if !apierrors.IsInvalid(err) || !errors.As(err, &status) {
		return false
	}
	details := status.Status().Details
	return details == nil || len(details.Causes) == 0
}

// IsRejected returns true if the error means that the API server definitely did not persist the
// update. After any other error, such as a lost connection or a 5xx response, the outcome is
// unknown.
func IsRejected(err error) bool {
	if errors.Is(err, ErrNotServed) {
		return true
	}
	var status apierrors.APIStatus
	return errors.As(err, &status) && status.Status().Code < http.StatusInternalServerError
}
