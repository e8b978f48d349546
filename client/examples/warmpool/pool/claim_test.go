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

package pool

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/kubernetes/fake"
	corev1client "k8s.io/client-go/kubernetes/typed/core/v1"
	clienttesting "k8s.io/client-go/testing"
)

func newPool(t *testing.T, client kubernetes.Interface) *Pool {
	t.Helper()
	pool, err := New(t.Context(), client, "ns")
	if err != nil {
		t.Fatal(err)
	}
	return pool
}

// laggingCluster is a client whose watches never send an event, and whose patches take time and
// honor the resourceVersion precondition. Use it in a synctest bubble.
type laggingCluster struct {
	*fake.Clientset
	t *testing.T
}

func newLaggingCluster(t *testing.T, size int) laggingCluster {
	c := laggingCluster{Clientset: fake.NewClientset(), t: t}
	for i := range size {
		if err := c.Tracker().Add(idlePod(fmt.Sprint("pod-", i), v1.ConditionTrue)); err != nil {
			t.Fatal(err)
		}
	}
	c.PrependWatchReactor("pods", func(clienttesting.Action) (bool, watch.Interface, error) { return true, watch.NewFake(), nil })
	c.PrependReactor("patch", "pods", func(action clienttesting.Action) (bool, runtime.Object, error) {
		request := action.(clienttesting.PatchAction)
		var patch metav1.PartialObjectMetadata
		if err := json.Unmarshal(request.GetPatch(), &patch); err != nil {
			return true, nil, err
		}
		if patch.ResourceVersion != c.stored(request.GetName()).ResourceVersion {
			return true, nil, apierrors.NewConflict(v1.Resource("pods"), request.GetName(), errors.New("the object has been modified"))
		}
		_, _, err := clienttesting.ObjectReaction(c.Tracker())(action)
		return true, c.update(request.GetName(), func(*v1.Pod) {}), err
	})
	return c
}

func (c laggingCluster) CoreV1() corev1client.CoreV1Interface { return slowCore{c.Clientset.CoreV1()} }

type slowCore struct{ corev1client.CoreV1Interface }

func (c slowCore) Pods(namespace string) corev1client.PodInterface {
	return slowPods{c.CoreV1Interface.Pods(namespace)}
}

type slowPods struct{ corev1client.PodInterface }

func (p slowPods) Patch(ctx context.Context, name string, patchType types.PatchType, data []byte, options metav1.PatchOptions, subresources ...string) (*v1.Pod, error) {
	time.Sleep(time.Second)
	return p.PodInterface.Patch(ctx, name, patchType, data, options, subresources...)
}

func (c laggingCluster) stored(name string) *v1.Pod {
	pod, err := c.Tracker().Get(v1.SchemeGroupVersion.WithResource("pods"), "ns", name)
	if err != nil {
		c.t.Fatal(err)
	}
	return pod.(*v1.Pod)
}

func (c laggingCluster) update(name string, change func(*v1.Pod)) *v1.Pod {
	pod := c.stored(name)
	change(pod)
	pod.ResourceVersion += "1"
	if err := c.Tracker().Update(v1.SchemeGroupVersion.WithResource("pods"), pod, "ns"); err != nil {
		c.t.Fatal(err)
	}
	return pod
}

// claimName returns the name of the pod that the pool assigns to the workload.
func claimName(t *testing.T, pool *Pool, workload string) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	pod, err := pool.Claim(ctx, v1.Container{Name: workload})
	if err != nil {
		t.Error(err)
		return ""
	}
	return pod.Name
}

func TestConcurrentClaimsOfSeparateProcesses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := newLaggingCluster(t, 10)
		pools := []*Pool{newPool(t, cluster), newPool(t, cluster)}
		// The first two processes get a conflict for their first choice, although it is still idle.
		var pods []*v1.Pod
		for _, pod := range pools[0].pods.GetStore().List() {
			pods = append(pods, pod.(*v1.Pod))
		}
		cluster.update(candidates(pods, "work")[0].Name, func(*v1.Pod) {})
		pools = append(pools, newPool(t, cluster), newPool(t, cluster))
		names := make([]string, len(pools))
		var wg sync.WaitGroup
		for i, pool := range pools {
			wg.Go(func() { names[i] = claimName(t, pool, "work") })
			time.Sleep(time.Millisecond)
		}
		wg.Wait()
		if len(slices.Compact(slices.Clone(names))) != 1 {
			t.Errorf("got the pods %v, want one", names)
		}
	})
}

// TestClaimsWhileAnotherPodBecomesIdle validates that calls in one process agree, even if they see
// different idle pods.
func TestClaimsWhileAnotherPodBecomesIdle(t *testing.T) {
	for name, delay := range map[string]time.Duration{"during the first claim": time.Millisecond, "after the first claim": time.Minute} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				cluster := newLaggingCluster(t, 2)
				pool := newPool(t, cluster)
				preferred := candidates([]*v1.Pod{cluster.stored("pod-0"), cluster.stored("pod-1")}, "work")[0]
				if err := pool.pods.GetStore().Delete(preferred); err != nil {
					t.Fatal(err)
				}
				first := make(chan string, 1)
				go func() { first <- claimName(t, pool, "work") }()
				time.Sleep(delay)
				if err := pool.pods.GetStore().Add(preferred); err != nil {
					t.Fatal(err)
				}
				if second, first := claimName(t, pool, "work"), <-first; first != second {
					t.Errorf("got the pods %s and %s, want one", first, second)
				}
			})
		})
	}
}

func TestClaimsOfDifferentWorkloads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const size = 5
		pool := newPool(t, newLaggingCluster(t, size))
		var names []string
		for i := range size {
			names = append(names, claimName(t, pool, fmt.Sprint("work-", i)))
		}
		if slices.Sort(names); len(slices.Compact(slices.Clone(names))) != size {
			t.Errorf("got the pods %v, want a different one for each workload", names)
		}
	})
}

func TestClaimOfEvictedPod(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := newLaggingCluster(t, 2)
		name := claimName(t, newPool(t, cluster), "work")
		cluster.update(name, func(pod *v1.Pod) {
			pod.Status = v1.PodStatus{Phase: v1.PodFailed, Reason: "Evicted", Message: "The node was low on memory. "}
		})
		pool := newPool(t, cluster)
		_, err := pool.Claim(t.Context(), v1.Container{Name: "work"})
		want := "the claimed pod has terminated: Failed: Evicted: The node was low on memory; to claim work again, delete pod " + name
		if !errors.Is(err, ErrTerminated) || err.Error() != want {
			t.Errorf("got error %v, want %s", err, want)
		}
	})
}
