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

package rest

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apiserver/pkg/registry/rest"
	"k8s.io/kubernetes/pkg/api/legacyscheme"
	api "k8s.io/kubernetes/pkg/apis/core"
	"k8s.io/kubernetes/pkg/kubelet/client"
	"k8s.io/kubernetes/pkg/printers"
	printersinternal "k8s.io/kubernetes/pkg/printers/internalversion"
	printerstorage "k8s.io/kubernetes/pkg/printers/storage"
)

const (
	// maxAllocatedPodBytes limits the size of a pod read from a kubelet. It is several times the size
	// of the largest storable pod, to allow for the overhead of JSON encoding.
	maxAllocatedPodBytes = 8 * 1024 * 1024
	// maxKubeletErrorBytes limits how much of a kubelet's error response is returned to the client.
	maxKubeletErrorBytes = 1024
	// kubeletPodNotFound is the body of the kubelet's 404 response for a pod that is not allocated. A
	// kubelet that does not serve allocated pods returns 404 with a different body.
	kubeletPodNotFound = "pod not found"
)

// kubeletAnnotations are the annotations that the kubelet adds to its copy of a pod. They are
// duplicated from pkg/kubelet/types, because importing that package would link the CRI client into
// the API server.
var kubeletAnnotations = []string{"kubernetes.io/config.source", "kubernetes.io/config.seen", "kubernetes.io/config.hash"}

// AllocatedREST implements the pods/allocated subresource. It reads the allocated pod from the
// kubelet on each request. The returned pod has an empty status.
//
// See KEP-5972, "Allocated Subresource".
type AllocatedREST struct {
	// Store provides the desired pods.
	Store       rest.Getter
	KubeletConn client.ConnectionInfoGetter
	// Timeout limits the request to the kubelet. If it is zero, only the context's deadline applies.
	Timeout time.Duration
}

// allocatedPodTable prints pods without the status columns.
var allocatedPodTable = printerstorage.TableConvertor{TableGenerator: printers.NewTableGenerator().With(printersinternal.AddAllocatedPodHandlers)}

var _ rest.Getter = &AllocatedREST{}
var _ rest.TableConvertor = &AllocatedREST{}

// New creates a new pod resource
func (r *AllocatedREST) New() runtime.Object {
	return &api.Pod{}
}

// Destroy cleans up resources on shutdown.
func (r *AllocatedREST) Destroy() {
	// Given that underlying store is shared with REST,
	// we don't destroy it here explicitly.
}

// ConvertToTable implements rest.TableConvertor.
func (r *AllocatedREST) ConvertToTable(ctx context.Context, object runtime.Object, tableOptions runtime.Object) (*metav1.Table, error) {
	return allocatedPodTable.ConvertToTable(ctx, object, tableOptions)
}

// Get returns the allocated pod. It never falls back to the desired pod. Errors are API statuses:
//   - NotFound if the pod does not exist or is not allocated.
//   - Timeout if the kubelet does not respond in time.
//   - ServiceUnavailable if the kubelet is unreachable or does not serve allocated pods.
//   - InternalError if the kubelet responds with anything other than the requested pod.
func (r *AllocatedREST) Get(ctx context.Context, name string, options *metav1.GetOptions) (runtime.Object, error) {
	obj, err := r.Store.Get(ctx, name, options)
	if err != nil {
		return nil, err
	}
	pod := obj.(*api.Pod)
	if pod.Spec.NodeName == "" {
		return nil, notAllocated(pod, "the pod is not assigned to a node yet")
	}

	if r.Timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, r.Timeout)
		defer cancel()
	}
	resp, err := r.requestAllocatedPod(ctx, pod)
	if err != nil {
		return nil, kubeletUnreachable(pod, err)
	}
	defer func() { _ = resp.Body.Close() }()

	body, err := io.ReadAll(io.LimitReader(resp.Body, maxAllocatedPodBytes+1))
	if err == nil {
		// If the context is done, the kubelet may have closed the response early without an error.
		err = ctx.Err()
	}
	if err != nil {
		return nil, kubeletUnreachable(pod, err)
	}
	if resp.StatusCode != http.StatusOK {
		return nil, kubeletError(pod, resp.StatusCode, body)
	}
	if len(body) > maxAllocatedPodBytes {
		return nil, invalidKubeletResponse(pod, fmt.Errorf("the response is larger than %d bytes", maxAllocatedPodBytes))
	}
	return decodeAllocatedPod(pod, body)
}

// requestAllocatedPod sends the request for the allocated pod to the pod's kubelet. It uses the
// transport directly, because an http.Client would follow redirects.
func (r *AllocatedREST) requestAllocatedPod(ctx context.Context, pod *api.Pod) (*http.Response, error) {
	kubelet, err := r.KubeletConn.GetConnectionInfo(ctx, types.NodeName(pod.Spec.NodeName))
	if err != nil {
		return nil, err
	}
	location := &url.URL{
		Scheme: kubelet.Scheme,
		Host:   net.JoinHostPort(kubelet.Hostname, kubelet.Port),
		Path:   fmt.Sprintf("/allocatedPods/%s/%s", pod.Namespace, pod.Name),
	}
	if _, isMirror := pod.Annotations[api.MirrorPodAnnotationKey]; !isMirror {
		location.Path += "/" + string(pod.UID)
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, location.String(), nil)
	if err != nil {
		return nil, err
	}
	return kubelet.Transport.RoundTrip(req)
}

// decodeAllocatedPod decodes the kubelet's response and verifies that it is the requested pod.
func decodeAllocatedPod(pod *api.Pod, body []byte) (*api.Pod, error) {
	allocated := &api.Pod{}
	if err := runtime.DecodeInto(legacyscheme.Codecs.UniversalDecoder(), body, allocated); err != nil {
		return nil, invalidKubeletResponse(pod, fmt.Errorf("the response is not a pod: %w", err))
	}
	if allocated.Namespace != pod.Namespace || allocated.Name != pod.Name {
		return nil, invalidKubeletResponse(pod, fmt.Errorf("got pod %s/%s", allocated.Namespace, allocated.Name))
	}

	// The kubelet's UID for a static pod differs from the mirror pod's UID. The mirror annotation
	// holds the kubelet's UID.
	uid := pod.UID
	if staticUID, isMirror := pod.Annotations[api.MirrorPodAnnotationKey]; isMirror {
		uid = types.UID(staticUID)
	}
	if allocated.UID != uid {
		return nil, notAllocated(pod, fmt.Sprintf("node %q has a different pod with this name", pod.Spec.NodeName))
	}
	allocated.UID = pod.UID

	for _, key := range kubeletAnnotations {
		delete(allocated.Annotations, key)
	}
	return allocated, nil
}

// notAllocated returns the error for a pod that exists but is not allocated.
func notAllocated(pod *api.Pod, reason string) error {
	err := apierrors.NewNotFound(api.Resource("pods/allocated"), pod.Name)
	err.ErrStatus.Message += ": " + reason
	return err
}

// kubeletUnreachable returns the error for a kubelet request that did not get a complete response.
func kubeletUnreachable(pod *api.Pod, err error) error {
	message := fmt.Sprintf("cannot get the allocated pod from the kubelet of node %q: %v", pod.Spec.NodeName, err)
	switch {
	case errors.Is(err, context.DeadlineExceeded):
		return apierrors.NewTimeoutError(message, 0)
	case apierrors.IsNotFound(err):
		// The node lookup takes the resource name in its error from the request, so the error would say
		// "pods" instead of "nodes".
		message = fmt.Sprintf("cannot get the allocated pod: node %q not found", pod.Spec.NodeName)
	}
	return apierrors.NewServiceUnavailable(message)
}

// kubeletError returns the error for a kubelet response with an HTTP status other than 200.
func kubeletError(pod *api.Pod, code int, body []byte) error {
	text := strings.TrimSpace(strings.ToValidUTF8(string(body[:min(len(body), maxKubeletErrorBytes)]), ""))
	switch {
	case code == http.StatusNotFound && text == kubeletPodNotFound:
		return notAllocated(pod, fmt.Sprintf("node %q has not admitted the pod, or no longer runs it", pod.Spec.NodeName))
	case code == http.StatusNotFound:
		return apierrors.NewServiceUnavailable(fmt.Sprintf("the kubelet of node %q does not serve allocated pods: "+
			"it is too old, or its DynamicContainers feature gate is not enabled", pod.Spec.NodeName))
	default:
		return invalidKubeletResponse(pod, fmt.Errorf("HTTP status %d %s: %s", code, http.StatusText(code), text))
	}
}

// invalidKubeletResponse returns the error for a kubelet response that is not the allocated pod.
func invalidKubeletResponse(pod *api.Pod, reason error) error {
	return apierrors.NewInternalError(fmt.Errorf("the kubelet of node %q did not return the allocated pod: %w", pod.Spec.NodeName, reason))
}
