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
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/cli-runtime/pkg/genericclioptions"
	"k8s.io/client-go/rest"
	cmdutil "k8s.io/kubectl/pkg/cmd/util"
)

func TestRequestTimeoutDoesNotEndStreams(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := httptest.NewTestServer(t, http.HandlerFunc(func(response http.ResponseWriter, _ *http.Request) {
			time.Sleep(time.Minute)
			_, _ = io.WriteString(response, "late")
		}))
		flags := genericclioptions.NewConfigFlags(false)
		flags.KubeConfig, flags.APIServer, flags.Timeout = new(os.DevNull), new("http://apiserver.test"), new("5s")
		flags.WrapConfigFn = func(config *rest.Config) *rest.Config {
			config.Transport = server.Client().Transport
			return config
		}
		o := &updateOptions{}
		if err := o.completeClient(cmdutil.NewFactory(flags)); err != nil {
			t.Fatal(err)
		}
		pods := o.Client.Pods.Pods("ns")
		if _, err := pods.Get(t.Context(), "p", metav1.GetOptions{}); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("got error %v for a plain request, want a timeout", err)
		}
		if logs, err := pods.GetLogs("p", &corev1.PodLogOptions{Follow: true}).DoRaw(t.Context()); string(logs) != "late" || err != nil {
			t.Errorf("got logs %q and error %v, want all logs", logs, err)
		}
	})
}
