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

package transport

import (
	"bytes"
	"io"
	"net/http"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes/scheme"
)

// CauseTypeStorageNearQuota mirrors the constant in pkg/registry/core/pod/storage.
const CauseTypeStorageNearQuota metav1.CauseType = "StorageNearQuota"

// IsStorageNearQuota returns true if the API server has rejected an addition because etcd is nearly
// full. Only the cause distinguishes that error from one of API Priority and Fairness.
func IsStorageNearQuota(err error) bool {
	return apierrors.IsTooManyRequests(err) && apierrors.HasStatusCause(err, CauseTypeStorageNearQuota)
}

// WrapForStorageQuota is an argument for rest.Config.Wrap. It makes client-go return the error of
// IsStorageNearQuota at once, instead of after ten silent retries. Unlike rest.Request.MaxRetries,
// it preserves the retries of all other responses.
func WrapForStorageQuota(next http.RoundTripper) http.RoundTripper {
	return storageRoundTripper{next}
}

type storageRoundTripper struct {
	next http.RoundTripper
}

func (t storageRoundTripper) RoundTrip(request *http.Request) (*http.Response, error) {
	response, err := t.next.RoundTrip(request)
	if err != nil || response.StatusCode != http.StatusTooManyRequests {
		return response, err
	}
	// The status code already proves the rejection, so a body that was cut is no error.
	body, _ := io.ReadAll(response.Body)
	_ = response.Body.Close()
	response.Body = io.NopCloser(bytes.NewReader(body))
	status, _, err := scheme.Codecs.UniversalDeserializer().Decode(body, nil, nil)
	if err == nil && IsStorageNearQuota(apierrors.FromObject(status)) {
		response.Header.Del("Retry-After")
	}
	return response, nil
}
