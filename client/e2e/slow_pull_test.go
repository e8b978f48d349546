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
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"

	"dynamic-containers/client/e2e/framework"
)

// startSlowPull returns a pod, and an image whose pull takes that long each time that it begins.
func startSlowPull(f *fixture, duration time.Duration) (pod *v1.Pod, image string) {
	registry, pod := startPullingPod(f)
	if !f.hasTemporaryContainers() {
		f.T.Skip("requires temporary containers")
	}
	registry.push("slow", "busybox")
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		// The runtime downloads the blobs concurrently. It limits the time until the headers arrive.
		if strings.Contains(r.URL.Path, "/blobs/") {
			w = &slowBody{ResponseWriter: w, canceled: r.Context().Done(), delay: duration}
		}
		registry.ServeHTTP(w, r)
	}))
	f.T.Cleanup(server.Close)
	return pod, server.Listener.Addr().String() + "/" + f.Namespace + ":slow"
}

// slowBody sends the headers of a response at once, and its body after a delay.
type slowBody struct {
	http.ResponseWriter
	canceled <-chan struct{}
	delay    time.Duration
}

func (b *slowBody) Write(data []byte) (int, error) {
	if err := http.NewResponseController(b.ResponseWriter).Flush(); err != nil {
		return 0, err
	}
	select {
	case <-b.canceled:
	case <-time.After(b.delay):
	}
	b.delay = 0
	return b.ResponseWriter.Write(data)
}

// The default timeout is a minute. This test is not parallel, because the node pulls one image at a
// time.
func TestRunWaitsForSlowPull(t *testing.T) {
	framework.SkipIfShort(t)
	f := newFixture(t)
	pod, image := startSlowPull(f, 80*time.Second)

	f.expectPlugin(125, "timed out after 10s .*: PullingImage", "run", pod.Name, "--image="+image, "--timeout=10s", "--", "true")

	output, err := f.Command("kubectl-dynamic", "run", pod.Name, "slow", "--image="+image, "--", "echo", "pulled").CombinedOutput()
	if err != nil || !strings.Contains(string(output), "waiting for container slow: PullingImage\n") || !strings.HasSuffix(string(output), "pulled\n") {
		t.Errorf("got the error %v and the output %q, want the wait for the pull, and then the command's output", err, output)
	}
}
