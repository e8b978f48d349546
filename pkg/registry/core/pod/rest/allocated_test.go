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
	"encoding/json"
	"encoding/pem"
	"errors"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	api "k8s.io/kubernetes/pkg/apis/core"
	"k8s.io/kubernetes/pkg/kubelet/client"
	kubetypes "k8s.io/kubernetes/pkg/kubelet/types"
)

// staticKubeletConn provides the connection info for a kubelet at a fixed URL.
type staticKubeletConn struct {
	url       string
	transport http.RoundTripper
}

func (k staticKubeletConn) GetConnectionInfo(context.Context, types.NodeName) (*client.ConnectionInfo, error) {
	location, err := url.Parse(k.url)
	if err != nil {
		return nil, err
	}
	return &client.ConnectionInfo{Scheme: location.Scheme, Hostname: location.Hostname(), Port: location.Port(), Transport: k.transport}, nil
}

// startKubelet serves the handler over TLS, and returns the connection info of a client that
// trusts it.
func startKubelet(t *testing.T, handler http.HandlerFunc) staticKubeletConn {
	t.Helper()
	server := httptest.NewTLSServer(handler)
	t.Cleanup(server.Close)
	caFile := filepath.Join(t.TempDir(), "ca.crt")
	ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	if err := os.WriteFile(caFile, ca, 0600); err != nil {
		t.Fatal(err)
	}
	return staticKubeletConn{url: server.URL, transport: kubeletTransport(t, caFile)}
}

func kubeletTransport(t *testing.T, caFile string) http.RoundTripper {
	t.Helper()
	transport, err := client.MakeTransport(&client.KubeletClientConfig{TLSClientConfig: client.KubeletTLSConfig{CAFile: caFile}})
	if err != nil {
		t.Fatal(err)
	}
	return transport
}

// desiredPod returns the stored pod. Its image, "desired", distinguishes it from the allocated pod.
func desiredPod() *api.Pod {
	return &api.Pod{
		ObjectMeta: metav1.ObjectMeta{Namespace: "ns", Name: "p", UID: "uid"},
		Spec:       api.PodSpec{NodeName: "n1", Containers: []api.Container{{Name: "main", Image: "desired"}}},
	}
}

// allocatedPod returns the kubelet's copy of the pod.
func allocatedPod() *corev1.Pod {
	return &corev1.Pod{
		TypeMeta: metav1.TypeMeta{APIVersion: "v1", Kind: "Pod"},
		ObjectMeta: metav1.ObjectMeta{
			Namespace: "ns", Name: "p", UID: "uid",
			Annotations: map[string]string{
				"mine":                                 "preserved",
				kubetypes.ConfigFirstSeenAnnotationKey: "2026-11-30T00:00:00Z",
				kubetypes.ConfigSourceAnnotationKey:    "api",
			},
		},
		Spec: corev1.PodSpec{NodeName: "n1", Containers: []corev1.Container{{Name: "main", Image: "allocated"}}},
	}
}

// respondWithPod returns a kubelet handler that serves the allocated pod after applying change.
func respondWithPod(change func(*corev1.Pod)) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		pod := allocatedPod()
		change(pod)
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(pod)
	}
}

// respondWithStatus returns a kubelet handler that responds with the given status code and body.
func respondWithStatus(code int, text string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(code)
		_, _ = w.Write([]byte(text))
	}
}

func TestAllocated(t *testing.T) {
	tests := map[string]struct {
		changePod func(*api.Pod)
		kubelet   http.HandlerFunc
		want      *api.Pod
	}{
		"kubelet annotations are removed": {
			kubelet: func(w http.ResponseWriter, req *http.Request) {
				if want := "/allocatedPods/ns/p/uid"; req.Method != http.MethodGet || req.URL.Path != want {
					http.Error(w, "unexpected request", http.StatusTeapot)
					return
				}
				respondWithPod(func(*corev1.Pod) {})(w, req)
			},
			want: &api.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: "ns", Name: "p", UID: "uid", Annotations: map[string]string{"mine": "preserved"}}},
		},
		"a static pod has a different UID on the kubelet": {
			changePod: func(pod *api.Pod) {
				pod.UID = "mirror-uid"
				pod.Annotations = map[string]string{api.MirrorPodAnnotationKey: "static-uid"}
			},
			kubelet: func(w http.ResponseWriter, req *http.Request) {
				if want := "/allocatedPods/ns/p"; req.URL.Path != want {
					http.Error(w, "unexpected request", http.StatusTeapot)
					return
				}
				respondWithPod(func(pod *corev1.Pod) {
					pod.UID = "static-uid"
					pod.Annotations[kubetypes.ConfigHashAnnotationKey] = "static-uid"
				})(w, req)
			},
			want: &api.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: "ns", Name: "p", UID: "mirror-uid", Annotations: map[string]string{"mine": "preserved"}}},
		},
		"the largest storable pod": {
			kubelet: respondWithPod(func(pod *corev1.Pod) {
				pod.Spec.Containers[0].Args = []string{strings.Repeat("x", 3*1024*1024)}
			}),
			want: &api.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: "ns", Name: "p", UID: "uid", Annotations: map[string]string{"mine": "preserved"}}},
		},
	}
	for name, test := range tests {
		t.Run(name, func(t *testing.T) {
			pod := desiredPod()
			if test.changePod != nil {
				test.changePod(pod)
			}
			store := &fakePodGetter{pod: pod}
			r := &AllocatedREST{Store: store, KubeletConn: startKubelet(t, test.kubelet), Timeout: time.Minute}
			obj, err := r.Get(t.Context(), "p", &metav1.GetOptions{})
			if err != nil {
				t.Fatal(err)
			}
			got := obj.(*api.Pod)
			if diff := cmp.Diff(test.want.ObjectMeta, got.ObjectMeta); diff != "" {
				t.Errorf("unexpected metadata (-want +got):\n%s", diff)
			}
			if image := got.Spec.Containers[0].Image; image != "allocated" {
				t.Errorf("got image %q, want the allocated image", image)
			}
			if got.Spec.RestartPolicy != api.RestartPolicyAlways {
				t.Errorf("API defaults were not applied to the allocated pod")
			}
		})
	}
}

// Every failure must return an API status that explains the reason, within a bounded time. Get must
// never return the desired pod or a different pod instead.
func TestAllocatedErrors(t *testing.T) {
	redirectTarget := startKubelet(t, respondWithPod(func(*corev1.Pod) {}))
	mirror := func(pod *api.Pod) {
		pod.UID = "mirror-uid"
		pod.Annotations = map[string]string{api.MirrorPodAnnotationKey: "static-uid"}
	}
	const (
		invalidResponse = `the kubelet of node "n1" did not return the allocated pod: `
		notFound        = `pods/allocated "p" not found: `
		noEndpoint      = `the kubelet of node "n1" does not serve allocated pods: it is too old, or its DynamicContainers feature gate is not enabled`
		notReachable    = `cannot get the allocated pod from the kubelet of node "n1": `
	)
	tests := map[string]struct {
		store       error
		changePod   func(*api.Pod)
		kubelet     http.HandlerFunc
		connect     func(staticKubeletConn) client.ConnectionInfoGetter
		wantReason  metav1.StatusReason
		wantMessage string
	}{
		"the pod does not exist": {
			store:       apierrors.NewNotFound(api.Resource("pods"), "p"),
			wantReason:  metav1.StatusReasonNotFound,
			wantMessage: `pods "p" not found`,
		},
		"unscheduled pod": {
			changePod:   func(pod *api.Pod) { pod.Spec.NodeName = "" },
			wantReason:  metav1.StatusReasonNotFound,
			wantMessage: notFound + "the pod is not assigned to a node yet",
		},
		"node is gone": {
			connect: func(staticKubeletConn) client.ConnectionInfoGetter {
				return &fakeKubeletConn{err: apierrors.NewNotFound(api.Resource("pods"), "n1")}
			},
			wantReason:  metav1.StatusReasonServiceUnavailable,
			wantMessage: `cannot get the allocated pod: node "n1" not found`,
		},
		"node has no address": {
			connect: func(staticKubeletConn) client.ConnectionInfoGetter {
				return &fakeKubeletConn{err: errors.New("no preferred addresses found")}
			},
			wantReason:  metav1.StatusReasonServiceUnavailable,
			wantMessage: notReachable + "no preferred addresses found",
		},
		"kubelet is down": {
			connect: func(kubelet staticKubeletConn) client.ConnectionInfoGetter {
				closed := httptest.NewUnstartedServer(nil)
				kubelet.url = "https://" + closed.Listener.Addr().String()
				_ = closed.Listener.Close()
				return kubelet
			},
			wantReason:  metav1.StatusReasonServiceUnavailable,
			wantMessage: "connection refused",
		},
		"kubelet with a certificate that is not trusted": {
			connect: func(kubelet staticKubeletConn) client.ConnectionInfoGetter {
				kubelet.transport = http.DefaultTransport
				return kubelet
			},
			wantReason:  metav1.StatusReasonServiceUnavailable,
			wantMessage: "x509: ",
		},
		"kubelet that is too old": {
			kubelet:     http.NotFound,
			wantReason:  metav1.StatusReasonServiceUnavailable,
			wantMessage: noEndpoint,
		},
		"kubelet with the endpoint disabled": {
			kubelet:     respondWithStatus(http.StatusNotFound, "404: Page Not Found"),
			wantReason:  metav1.StatusReasonServiceUnavailable,
			wantMessage: noEndpoint,
		},
		"kubelet that has not admitted the pod": {
			kubelet:     respondWithStatus(http.StatusNotFound, "pod not found"),
			wantReason:  metav1.StatusReasonNotFound,
			wantMessage: notFound + `node "n1" has not admitted the pod, or no longer runs it`,
		},
		"kubelet that does not trust the API server": {
			kubelet:     respondWithStatus(http.StatusForbidden, "Forbidden (user=kube-apiserver, verb=get, resource=nodes, subresource(s)=[pods proxy])"),
			wantReason:  metav1.StatusReasonInternalError,
			wantMessage: invalidResponse + "HTTP status 403 Forbidden: Forbidden (user=kube-apiserver",
		},
		"kubelet that fails": {
			kubelet:     respondWithStatus(http.StatusInternalServerError, "checkpoint is corrupt"),
			wantReason:  metav1.StatusReasonInternalError,
			wantMessage: invalidResponse + "HTTP status 500 Internal Server Error: checkpoint is corrupt",
		},
		"long kubelet error is truncated": {
			kubelet:     respondWithStatus(http.StatusInternalServerError, strings.Repeat("x", 1024)+"cut off"),
			wantReason:  metav1.StatusReasonInternalError,
			wantMessage: invalidResponse + "HTTP status 500 Internal Server Error: " + strings.Repeat("x", 1024),
		},
		"redirect to a working server": {
			kubelet: func(w http.ResponseWriter, req *http.Request) {
				http.Redirect(w, req, redirectTarget.url+req.URL.Path, http.StatusFound)
			},
			wantReason:  metav1.StatusReasonInternalError,
			wantMessage: invalidResponse + "HTTP status 302 Found",
		},
		"pod in another namespace": {
			kubelet:     respondWithPod(func(pod *corev1.Pod) { pod.Namespace = "other" }),
			wantReason:  metav1.StatusReasonInternalError,
			wantMessage: invalidResponse + "got pod other/p",
		},
		"pod with another name": {
			kubelet:     respondWithPod(func(pod *corev1.Pod) { pod.Name = "other" }),
			wantReason:  metav1.StatusReasonInternalError,
			wantMessage: invalidResponse + "got pod ns/other",
		},
		"earlier pod with the same name": {
			kubelet:     respondWithPod(func(pod *corev1.Pod) { pod.UID = "other" }),
			wantReason:  metav1.StatusReasonNotFound,
			wantMessage: notFound + `node "n1" has a different pod with this name`,
		},
		"other version of a static pod": {
			changePod:   mirror,
			kubelet:     respondWithPod(func(pod *corev1.Pod) { pod.UID = "new-static-uid" }),
			wantReason:  metav1.StatusReasonNotFound,
			wantMessage: notFound + `node "n1" has a different pod with this name`,
		},
		"ordinary pod in place of a static pod": {
			changePod:   mirror,
			kubelet:     respondWithPod(func(pod *corev1.Pod) { pod.UID = "mirror-uid" }),
			wantReason:  metav1.StatusReasonNotFound,
			wantMessage: notFound + `node "n1" has a different pod with this name`,
		},
		"object that is not a pod": {
			kubelet:     respondWithStatus(http.StatusOK, `{"apiVersion":"v1","kind":"Secret","metadata":{"namespace":"ns","name":"p","uid":"uid"}}`),
			wantReason:  metav1.StatusReasonInternalError,
			wantMessage: invalidResponse + "the response is not a pod: ",
		},
		"empty response": {
			kubelet:     respondWithStatus(http.StatusOK, ""),
			wantReason:  metav1.StatusReasonInternalError,
			wantMessage: invalidResponse + "got pod /",
		},
		"endless response": {
			kubelet: func(w http.ResponseWriter, _ *http.Request) {
				for chunk := []byte(strings.Repeat(" ", 1024*1024)); ; {
					if _, err := w.Write(chunk); err != nil {
						return
					}
				}
			},
			wantReason:  metav1.StatusReasonInternalError,
			wantMessage: invalidResponse + "the response is larger than 8388608 bytes",
		},
		"truncated response": {
			kubelet: func(w http.ResponseWriter, _ *http.Request) {
				w.Header().Set("Content-Length", "1000")
				_, _ = w.Write([]byte(`{"apiVersion":"v1","kind":"Pod"`))
			},
			wantReason:  metav1.StatusReasonServiceUnavailable,
			wantMessage: notReachable + "unexpected EOF",
		},
	}
	for name, test := range tests {
		t.Run(name, func(t *testing.T) {
			pod := desiredPod()
			if test.changePod != nil {
				test.changePod(pod)
			}
			if test.kubelet == nil {
				test.kubelet = respondWithPod(func(*corev1.Pod) {})
			}
			kubelet := startKubelet(t, test.kubelet)
			r := &AllocatedREST{
				Store:       &fakePodGetter{pod: pod, err: test.store},
				KubeletConn: kubelet,
				Timeout:     time.Minute,
			}
			if test.connect != nil {
				r.KubeletConn = test.connect(kubelet)
			}
			wantAllocatedError(t, r, test.wantReason, test.wantMessage)
		})
	}
}

// The timeout applies whether the kubelet hangs before or during its response.
func TestAllocatedTimeout(t *testing.T) {
	tests := map[string]func(http.ResponseWriter){
		"before the response": func(http.ResponseWriter) {},
		"in the middle of the response": func(w http.ResponseWriter) {
			_, _ = w.Write([]byte(`{"apiVersion":"v1","kind":"Pod"`))
			w.(http.Flusher).Flush()
		},
	}
	for name, begin := range tests {
		t.Run(name, func(t *testing.T) {
			kubelet := startKubelet(t, func(w http.ResponseWriter, req *http.Request) {
				begin(w)
				<-req.Context().Done()
			})
			r := &AllocatedREST{
				Store:       &fakePodGetter{pod: desiredPod()},
				KubeletConn: kubelet,
				Timeout:     100 * time.Millisecond,
			}
			wantAllocatedError(t, r, metav1.StatusReasonTimeout, `Timeout: cannot get the allocated pod from the kubelet of node "n1": `)
		})
	}
}

func wantAllocatedError(t *testing.T, r *AllocatedREST, reason metav1.StatusReason, message string) {
	t.Helper()
	obj, err := r.Get(t.Context(), "p", &metav1.GetOptions{})
	if err == nil {
		t.Fatalf("got %v, want an error", obj)
	}
	if got := apierrors.ReasonForError(err); got != reason {
		t.Errorf("got reason %q, want %q: %v", got, reason, err)
	}
	if !strings.Contains(err.Error(), message) || strings.Contains(err.Error(), "cut off") {
		t.Errorf("got error %q, want %q", err, message)
	}
}

// The allocated pod has no status, so the table has no status columns.
func TestAllocatedTable(t *testing.T) {
	pod := desiredPod()
	pod.Spec.Containers = append(pod.Spec.Containers, api.Container{Name: "w", Image: "other"})
	table, err := (&AllocatedREST{}).ConvertToTable(t.Context(), pod, nil)
	if err != nil {
		t.Fatal(err)
	}
	got := map[string]any{}
	for i, column := range table.ColumnDefinitions {
		got[column.Name] = table.Rows[0].Cells[i]
	}
	want := map[string]any{"Name": "p", "Containers": "main,w", "Images": "desired,other", "Age": "<unknown>"}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("unexpected columns (-want +got):\n%s", diff)
	}
}
