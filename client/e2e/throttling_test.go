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

package e2e

import (
	"bytes"
	"io"
	"net/http"
	"net/http/httputil"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"

	"k8s.io/apimachinery/pkg/runtime"

	"dynamic-containers/client/e2e/framework"
	"dynamic-containers/client/internal/transport/transporttest"
)

// startThrottlingGateway rejects that many additions, as the API server does if etcd is near its
// quota. Each rejection has another figure.
func (f *fixture) startThrottlingGateway(count int32) string {
	var rejections atomic.Int32
	return f.startGateway(func(w http.ResponseWriter, r *http.Request, server *httputil.ReverseProxy) {
		if r.Method == http.MethodPatch {
			body, _ := io.ReadAll(r.Body)
			r.Body = io.NopCloser(bytes.NewReader(body))
			if bytes.Contains(body, []byte(`"/spec/containers/-"`)) && rejections.Add(1) <= count {
				_ = transporttest.WriteStorageNearQuota(w, runtime.ContentTypeProtobuf, 70+int(rejections.Load()))
				return
			}
		}
		server.ServeHTTP(w, r)
	})
}

func TestAdditionsWaitForEtcd(t *testing.T) {
	t.Parallel()
	const (
		waiting  = `waiting for container c: cannot add containers to pod "p": etcd uses 71% of its quota\n`
		timedOut = `error: timed out after 1s: cannot add containers to pod "p": etcd uses 71% of its quota`
	)
	for name, tc := range map[string]struct {
		command, flag  string
		wantStderr     string
		wantExitCode   int
		wantContainers []string
	}{
		"run":             {"run", "--timeout=1m", waiting, 0, []string{"main"}},
		"run --quiet":     {"run", "--quiet", "", 0, []string{"main"}},
		"run, timeout":    {"run", "--timeout=1s", waiting + timedOut + "; to wait longer, raise --timeout\n", 125, []string{"main"}},
		"add":             {"add", "--timeout=1m", waiting, 0, []string{"main", "c"}},
		"add, timeout":    {"add", "--timeout=1s", waiting + timedOut + "\n", 1, []string{"main"}},
		"add, no timeout": {"add", "--timeout=0", waiting, 0, []string{"main", "c"}},
		"add, dry run":    {"add", "--dry-run=server", `Error from server .*etcd uses 71% of its quota\n`, 1, []string{"main"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newFixture(t)
			pod := f.Start(framework.NewPod("main"))
			_, stderr, exitCode := f.plugin("", tc.command, pod.Name, "c", "--server="+f.startThrottlingGateway(2), imageFlag, tc.flag, "--", "true")
			throttling := regexp.MustCompile(`(?m)^.*etcd.*\n`).FindAllString(stderr, -1)
			if !regexp.MustCompile("^"+tc.wantStderr+"$").MatchString(strings.Join(throttling, "")) || exitCode != tc.wantExitCode {
				t.Errorf("got exit code %d, want %d:\n%s", exitCode, tc.wantExitCode, stderr)
			}
			f.expectContainers(pod, tc.wantContainers...)
		})
	}
}
