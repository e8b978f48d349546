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

package backports

import (
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"path"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/uuid"
	"k8s.io/apimachinery/pkg/util/wait"
	clientset "k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
	kubeapiservertesting "k8s.io/kubernetes/cmd/kube-apiserver/app/testing"
	kubecontrollermanagertesting "k8s.io/kubernetes/cmd/kube-controller-manager/app/testing"
	"k8s.io/kubernetes/test/integration/framework"
	"k8s.io/kubernetes/test/utils/kubeconfig"
)

// recordingProxy counts the requests to an API server by the last segment of their path. It
// redirects those for "moved" to "elsewhere", which does not exist.
type recordingProxy struct {
	next http.Handler

	lock     sync.Mutex
	requests map[string]int
}

func (p *recordingProxy) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	name := path.Base(r.URL.Path)
	p.lock.Lock()
	p.requests[name]++
	p.lock.Unlock()
	if name == "moved" {
		http.Redirect(w, r, "elsewhere", http.StatusTemporaryRedirect)
		return
	}
	p.next.ServeHTTP(w, r)
}

func (p *recordingProxy) count(name string) int {
	p.lock.Lock()
	defer p.lock.Unlock()
	return p.requests[name]
}

// startGarbageCollector starts a kube-controller-manager that reaches the API server through the
// returned proxy.
func startGarbageCollector(t *testing.T, config *rest.Config) *recordingProxy {
	target, err := url.Parse(config.Host)
	require.NoError(t, err)
	forwarder := httputil.NewSingleHostReverseProxy(target)
	forwarder.Transport, err = rest.TransportFor(config)
	require.NoError(t, err)
	proxy := &recordingProxy{next: forwarder, requests: map[string]int{}}
	server := httptest.NewServer(proxy)
	t.Cleanup(server.Close)

	file := filepath.Join(t.TempDir(), "kubeconfig")
	require.NoError(t, clientcmd.WriteToFile(*kubeconfig.CreateKubeConfig(&rest.Config{Host: server.URL}), file))
	manager := kubecontrollermanagertesting.StartTestServerOrDie(t, t.Context(), []string{
		"--kubeconfig=" + file, "--controllers=garbage-collector-controller", "--leader-elect=false", "--secure-port=0",
	})
	t.Cleanup(manager.TearDownFn)
	return proxy
}

func TestInvalidOwnerReferences(t *testing.T) {
	server := kubeapiservertesting.StartTestServerOrDie(t, nil, framework.DefaultTestServerFlags(), framework.SharedEtcd())
	t.Cleanup(server.TearDownFn)
	client := clientset.NewForConfigOrDie(server.ClientConfig)
	configMaps := client.CoreV1().ConfigMaps(framework.CreateNamespaceOrDie(client, "owners", t).Name)
	proxy := startGarbageCollector(t, server.ClientConfig)

	create := func(name string, owners ...string) {
		dependent := &v1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: name}}
		for _, owner := range owners {
			dependent.OwnerReferences = append(dependent.OwnerReferences, metav1.OwnerReference{APIVersion: "v1", Kind: "ConfigMap", Name: owner, UID: uuid.NewUUID()})
		}
		_, err := configMaps.Create(t.Context(), dependent, metav1.CreateOptions{})
		require.NoError(t, err)
	}
	isDeleted := func(name string) bool {
		_, err := configMaps.Get(t.Context(), name, metav1.GetOptions{})
		return apierrors.IsNotFound(err)
	}
	invalidOwners := map[string]string{"with-slash": "owner/elsewhere", "with-dots": "../secrets/elsewhere", "with-redirect": "moved"}
	for name, owner := range invalidOwners {
		// The missing owner makes the garbage collector process the dependent.
		create(name, "missing", owner)
	}
	create("garbage", "missing")
	require.Eventually(t, func() bool { return isDeleted("garbage") }, 2*wait.ForeverTestTimeout, 50*time.Millisecond)

	for name := range invalidOwners {
		// Each attempt reads the dependent once.
		isSettled := func() bool { return proxy.count(name) >= 4 || isDeleted(name) }
		assert.Eventually(t, isSettled, wait.ForeverTestTimeout, 50*time.Millisecond, "%s was not retried", name)
		assert.False(t, isDeleted(name), "%s was deleted", name)
	}
	assert.Zero(t, proxy.count("elsewhere"), "requests for another object than the owner")
}
