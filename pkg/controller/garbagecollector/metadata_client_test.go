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

package garbagecollector

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"path"
	"strconv"
	"testing"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"
)

func TestMetadataClientFollowsNoRedirect(t *testing.T) {
	target := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		t.Errorf("another server got a request with the authorization %q", r.Header.Get("Authorization"))
	}))
	defer target.Close()
	// The name of the requested object is the status code.
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		code, _ := strconv.Atoi(path.Base(r.URL.Path))
		http.Redirect(w, r, target.URL, code)
	}))
	defer server.Close()

	client, err := NewMetadataClient(&rest.Config{Host: server.URL, BearerToken: "token"})
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"301", "302", "303", "307", "308"} {
		_, err := client.Resource(v1.SchemeGroupVersion.WithResource("nodes")).Get(t.Context(), name, metav1.GetOptions{})
		if !errors.Is(err, errRedirect) {
			t.Errorf("for the status %s, got the error %v, want %v", name, err, errRedirect)
		}
	}
	if http.DefaultClient.CheckRedirect != nil {
		t.Error("http.DefaultClient was changed")
	}
}
