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

package pods

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/informers"
	clientset "k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/cache"
	"k8s.io/kubernetes/test/integration/framework"
)

// A recalculation erases the charges of all objects that the quota controller has not seen yet.
// These tests stall the controller's watches at a chosen event, so that any needless recalculation
// lets the namespace exceed its quota.

// stallWatch makes the factory's informer for a resource stop before the first matching object, and
// stay there for the rest of the test.
func stallWatch(t *testing.T, factory informers.SharedInformerFactory, resource string, example runtime.Object, matches func(metav1.Object) bool) {
	factory.InformerFor(example, func(client clientset.Interface, resync time.Duration) cache.SharedIndexInformer {
		source := cache.NewListWatchFromClient(client.CoreV1().RESTClient(), resource, metav1.NamespaceAll, fields.Everything())
		startWatch := source.WatchFuncWithContext
		source.WatchFuncWithContext = func(ctx context.Context, options metav1.ListOptions) (watch.Interface, error) {
			w, err := startWatch(ctx, options)
			if err != nil {
				return nil, err
			}
			return watch.Filter(w, func(event watch.Event) (watch.Event, bool) {
				if object, ok := event.Object.(metav1.Object); ok && matches(object) {
					<-t.Context().Done()
				}
				return event, t.Context().Err() == nil
			}), nil
		}
		return cache.NewSharedIndexInformer(source, example, resync, cache.Indexers{cache.NamespaceIndex: cache.MetaNamespaceIndexFunc})
	})
}

// isAdmitted returns true if there is no error. The only acceptable error is a denial by quota.
func isAdmitted(t *testing.T, err error) bool {
	t.Helper()
	if err != nil && !strings.Contains(err.Error(), "exceeded quota") {
		t.Error(err)
	}
	return err == nil
}

// The feature gate must not weaken quota in a namespace that does not use the feature.
func TestDynamicQuotaOfCreationsWithLag(t *testing.T) {
	client, _ := startDynamicServer(t, true)
	ns := framework.CreateNamespaceOrDie(client, "creations", t)
	meta := metav1.ObjectMeta{GenerateName: "object-"}
	objects := map[string]runtime.Object{
		"pods":       &v1.Pod{ObjectMeta: meta, Spec: v1.PodSpec{Containers: []v1.Container{{Name: "a", Image: "image", Resources: cpuRequests("0")}}}},
		"secrets":    &v1.Secret{ObjectMeta: meta},
		"configmaps": &v1.ConfigMap{ObjectMeta: meta},
		"persistentvolumeclaims": &v1.PersistentVolumeClaim{ObjectMeta: meta, Spec: v1.PersistentVolumeClaimSpec{
			AccessModes: []v1.PersistentVolumeAccessMode{v1.ReadWriteOnce},
			Resources:   v1.VolumeResourceRequirements{Requests: v1.ResourceList{v1.ResourceStorage: resource.MustParse("1Gi")}},
		}},
	}
	factory := informers.NewSharedInformerFactory(client, 0)
	for name, object := range objects {
		stallWatch(t, factory, name, object, func(o metav1.Object) bool { return o.GetNamespace() == ns.Name })
	}
	startQuotaController(t, client, factory)
	for name := range objects {
		newQuota(t, client, ns.Name, v1.ResourceName(name), "5")
	}
	// Once admission has seen this quota, it has also seen the earlier ones.
	newCPUQuota(t, client, ns.Name, "1")

	// The clients keep trying for five seconds, in case a timer causes a recalculation.
	created := map[string]int{}
	for range 25 {
		for name, object := range objects {
			if isAdmitted(t, client.CoreV1().RESTClient().Post().Namespace(ns.Name).Resource(name).Body(object).Do(t.Context()).Error()) {
				created[name]++
			}
		}
		time.Sleep(200 * time.Millisecond)
	}
	assert.Equal(t, map[string]int{"pods": 5, "secrets": 5, "configmaps": 5, "persistentvolumeclaims": 5}, created)
}

// An update that only raises a charge must not cause a recalculation.
func TestDynamicQuotaOfUpdatesWithLag(t *testing.T) {
	// Each patch grows a pod by 10m for the nth time.
	for subresource, patch := range map[string]func(n int) string{
		"dynamic": func(n int) string { return cpuPatch(fmt.Sprint("w", n), "10m") },
		"resize":  func(n int) string { return cpuPatch("a", fmt.Sprint(10*n, "m")) },
	} {
		t.Run(subresource, func(t *testing.T) {
			client, _ := startDynamicServer(t, true)
			ns := framework.CreateNamespaceOrDie(client, "updates", t)
			sentinelNS := framework.CreateNamespaceOrDie(client, "sentinel", t)

			// The controller sees the first update only after the quota is full, and no later update.
			isFull, setFull := context.WithCancel(t.Context())
			defer setFull()
			var updates atomic.Int32
			factory := informers.NewSharedInformerFactory(client, 0)
			stallWatch(t, factory, "pods", &v1.Pod{}, func(pod metav1.Object) bool {
				if pod.GetNamespace() != ns.Name || pod.GetGeneration() == 1 {
					return false
				}
				<-isFull.Done()
				return updates.Add(1) > 1
			})
			startQuotaController(t, client, factory)
			sentinelQuota := newCPUQuota(t, client, sentinelNS.Name, "1")
			sentinel := createPodWithCPU(t, client, sentinelNS.Name, "0", "1m")
			// The quota fits eight pods and 20 updates.
			quota := newCPUQuota(t, client, ns.Name, "208m")
			var pods [8]*v1.Pod
			for i := range pods {
				pods[i] = createPodWithCPU(t, client, ns.Name, "0", "1m")
			}
			var admitted atomic.Int32
			grow := func(i int) bool {
				pod, err := patchPod(t, client, pods[i], patch(int(pods[i].Generation)), metav1.PatchOptions{}, subresource)
				if !isAdmitted(t, err) {
					return false
				}
				pods[i] = pod
				admitted.Add(1)
				// If the API server's cache has the old pod, a plain resize is charged twice, as in upstream.
				_, err = client.CoreV1().Pods(ns.Name).Get(t.Context(), pod.Name, metav1.GetOptions{ResourceVersion: pod.ResourceVersion})
				return assert.NoError(t, err)
			}
			fill := func() {
				var clients sync.WaitGroup
				for i := range pods {
					clients.Go(func() {
						for grow(i) {
						}
					})
				}
				clients.Wait()
			}

			require.True(t, grow(0))
			require.NoError(t, client.CoreV1().Pods(sentinelNS.Name).Delete(t.Context(), sentinel.Name, *metav1.NewDeleteOptions(0)))
			fill()
			setFull()
			// The controller has one worker, so it has handled the first update before the deletion.
			sentinelQuota.waitForUsed("0")
			assert.Equal(t, "208m", quota.used(), "usage")
			fill()
			assert.EqualValues(t, 20, admitted.Load(), "admitted updates")
		})
	}
}
