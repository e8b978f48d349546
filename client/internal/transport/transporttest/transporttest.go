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

// Package transporttest provides responses of the API server for tests.
package transporttest

import (
	"fmt"
	"net/http"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/scheme"
)

// StorageNearQuota returns the rejection of an addition while etcd uses that share of its quota.
func StorageNearQuota(percent int) *apierrors.StatusError {
	err := apierrors.NewTooManyRequests(fmt.Sprintf(`cannot add containers to pod "p": etcd uses %d%% of its quota`, percent), 2)
	err.ErrStatus.Details.Causes = []metav1.StatusCause{{Type: "StorageNearQuota", Field: "spec.containers"}}
	return err
}

// WriteStorageNearQuota sends that rejection in the media type.
func WriteStorageNearQuota(w http.ResponseWriter, mediaType string, percent int) error {
	info, _ := runtime.SerializerInfoForMediaType(scheme.Codecs.SupportedMediaTypes(), mediaType)
	status := StorageNearQuota(percent).ErrStatus
	status.APIVersion, status.Kind = "v1", "Status"
	w.Header().Set("Content-Type", mediaType)
	w.Header().Set("Retry-After", "2")
	w.WriteHeader(http.StatusTooManyRequests)
	return info.Serializer.Encode(&status, w)
}
