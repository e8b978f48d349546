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
	"archive/tar"
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"

	"dynamic-containers/client/dynamiccontainers"
	"dynamic-containers/client/e2e/framework"
)

// startPullingPod starts a registry, and a pod on a node whose added containers have their own pull
// backoff and rate.
func startPullingPod(f *fixture) (*registry, *v1.Pod) {
	registry := startRegistry(f, "")
	pod := f.Start(framework.NewPod("main"))
	if !f.hasPatchedKubelet() {
		f.T.Skip("requires the patched kubelet")
	}
	return registry, pod
}

func TestRunAfterFailedPull(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	registry, pod := startPullingPod(f)
	// The default pull policy of this tag is Always.
	image, _ := registry.push("latest", "busybox")
	for range 3 {
		registry.isDown.Store(true)
		f.expectPlugin(125, "500 Internal Server Error", "run", pod.Name, "--image="+image, "--", "true")
		registry.isDown.Store(false)
		f.expectPlugin(0, "^pulled\n", "run", pod.Name, "--image="+image, "--", "echo", "pulled")
	}
}

// The kubelet's default for registryBurst is 10.
func TestPullsBeyondRegistryBurst(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	registry, pod := startPullingPod(f)
	// Pulls of different tags are not shared. Those of missing tags exceed the rate on any node.
	var containers []v1.Container
	for i := range 30 {
		containers = append(containers, v1.Container{Name: fmt.Sprint("missing-", i), Image: fmt.Sprint(registry.repository, ":missing-", i)})
	}
	image, _ := registry.push("latest", "busybox")
	client := dynamiccontainers.Client{Pods: f.Client.CoreV1()}
	pod, err := client.Add(t.Context(), pod, containers...)
	f.Must(err)

	f.expectPlugin(0, "^pulled\n", "run", pod.Name, "--image="+image, "--", "echo", "pulled")
	for _, c := range containers {
		if pod, err = client.Wait(t.Context(), pod, c.Name, dynamiccontainers.Started); !strings.Contains(fmt.Sprint(err), "not found") {
			t.Errorf("got %v, want the response of the registry", err)
		}
	}
}

const manifestType = "application/vnd.oci.image.manifest.v1+json"

// registry serves one repository on loopback, where the node of the local cluster can reach it.
type registry struct {
	f          *fixture
	repository string
	// credentials is the "user:password" that each request needs. If it is empty, none does.
	credentials string
	// contents has the manifests by tag and digest, and the blobs by digest.
	contents sync.Map
	// isDown makes all requests fail.
	isDown atomic.Bool
}

func startRegistry(f *fixture, credentials string) *registry {
	if !strings.HasPrefix(f.kubectl("get", "nodes", `-o=jsonpath={..addresses[?(@.type=="InternalIP")].address}`), "127.") {
		f.T.Skip("requires the local cluster")
	}
	r := &registry{f: f, credentials: credentials}
	server := httptest.NewServer(r)
	f.T.Cleanup(server.Close)
	r.repository = server.Listener.Addr().String() + "/" + f.Namespace
	return r
}

func (r *registry) ServeHTTP(w http.ResponseWriter, request *http.Request) {
	if r.isDown.Load() {
		w.WriteHeader(http.StatusInternalServerError)
		return
	}
	if user, password, _ := request.BasicAuth(); r.credentials != "" && user+":"+password != r.credentials {
		w.Header().Set("WWW-Authenticate", `Basic realm="test"`)
		w.WriteHeader(http.StatusUnauthorized)
		return
	}
	content, ok := r.contents.Load(path.Base(request.URL.Path))
	if !ok {
		http.NotFound(w, request)
		return
	}
	if strings.Contains(request.URL.Path, "/manifests/") {
		w.Header().Set("Content-Type", manifestType)
	}
	http.ServeContent(w, request, "", time.Time{}, bytes.NewReader(content.([]byte)))
}

// push points the tag at a copy of an image of hack/build.sh, and returns its name and digest.
func (r *registry) push(tag, archive string) (image, digest string) {
	files := r.readArchive(filepath.Join(os.Getenv("IMAGES_OUT"), archive+".tar"))
	var index []struct {
		Config string
		Layers []string
	}
	r.f.Must(json.Unmarshal(files["manifest.json"], &index))
	var layers []map[string]any
	for _, name := range index[0].Layers {
		// The runtime detects the compression.
		layers = append(layers, r.store("application/vnd.oci.image.layer.v1.tar+gzip", files[name]))
	}
	// With another configuration, the node does not know the image from another repository.
	config := bytes.Replace(files[index[0].Config], []byte("{"), fmt.Appendf(nil, `{"author":%q,`, r.repository), 1)
	return r.tag(tag, config, layers)
}

// pushFiles points the tag at an image with the given executable files and configuration, and
// returns its name.
func (r *registry) pushFiles(tag string, files map[string][]byte, imageConfig map[string]any) string {
	var layer bytes.Buffer
	archive := tar.NewWriter(&layer)
	for name, content := range files {
		r.f.Must(archive.WriteHeader(&tar.Header{Name: strings.TrimPrefix(name, "/"), Mode: 0o755, Size: int64(len(content))}))
		_, err := archive.Write(content)
		r.f.Must(err)
	}
	r.f.Must(archive.Close())
	descriptor := r.store("application/vnd.oci.image.layer.v1.tar", layer.Bytes())
	config, err := json.Marshal(map[string]any{
		"os": "linux", "architecture": runtime.GOARCH, "config": imageConfig,
		"rootfs": map[string]any{"type": "layers", "diff_ids": []any{descriptor["digest"]}},
	})
	r.f.Must(err)
	image, _ := r.tag(tag, config, []map[string]any{descriptor})
	return image
}

// tag points the tag at a new manifest, and returns the image's name and digest.
func (r *registry) tag(tag string, config []byte, layers []map[string]any) (image, digest string) {
	manifest, err := json.Marshal(map[string]any{
		"schemaVersion": 2, "mediaType": manifestType, "config": r.store("application/vnd.oci.image.config.v1+json", config), "layers": layers,
	})
	r.f.Must(err)
	r.contents.Store(tag, manifest)
	return r.repository + ":" + tag, r.store(manifestType, manifest)["digest"].(string)
}

// store stores the content, and returns its descriptor.
func (r *registry) store(mediaType string, content []byte) map[string]any {
	digest := fmt.Sprintf("sha256:%x", sha256.Sum256(content))
	r.contents.Store(digest, content)
	return map[string]any{"mediaType": mediaType, "digest": digest, "size": len(content)}
}

func (r *registry) readArchive(name string) map[string][]byte {
	data, err := os.ReadFile(name)
	r.f.Must(err)
	files := map[string][]byte{}
	for reader := tar.NewReader(bytes.NewReader(data)); ; {
		header, err := reader.Next()
		if errors.Is(err, io.EOF) {
			return files
		}
		r.f.Must(err)
		files[header.Name], err = io.ReadAll(reader)
		r.f.Must(err)
	}
}
