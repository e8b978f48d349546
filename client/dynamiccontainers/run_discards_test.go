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

package dynamiccontainers

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	corev1client "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/klog/v2"
)

// slowPods delays each patch, and lists the containers that it removes. A reactor cannot do that,
// because the fake clientset can hold its lock meanwhile.
type slowPods struct {
	corev1client.PodInterface
	// latency has the duration of the patches that remove these containers. Others take a second.
	latency   map[string]time.Duration
	protected string

	lock     sync.Mutex
	requests []string
}

func (p *slowPods) Pods(string) corev1client.PodInterface { return p }

func (p *slowPods) Patch(ctx context.Context, name string, patchType types.PatchType, data []byte, options metav1.PatchOptions, subresources ...string) (*v1.Pod, error) {
	var patch v1.Pod
	if err := json.Unmarshal(data, &patch); err != nil {
		return nil, err
	}
	var names []string
	for _, c := range patch.Spec.Containers {
		names = append(names, c.Name)
	}
	request := strings.Join(names, "+")
	p.lock.Lock()
	p.requests = append(p.requests, request)
	p.lock.Unlock()

	time.Sleep(max(p.latency[request], time.Second))
	if slices.Contains(names, p.protected) {
		return nil, apierrors.NewForbidden(v1.Resource("pods"), name, errors.New("denied by a policy"))
	}
	return p.PodInterface.Patch(ctx, name, patchType, data, options, subresources...)
}

func TestConcurrentCommandsShareTheirDiscard(t *testing.T) {
	for name, tc := range map[string]struct {
		// interval is the time between the exits of the commands a, b and c.
		interval  time.Duration
		latency   map[string]time.Duration
		protected string
		// mounted is the container with a volume of its own.
		mounted string
		// wantRequests is sorted. wantLast is the time after which b and c are done.
		wantRequests []string
		wantLast     time.Duration
	}{
		"one at a time":              {interval: 2 * time.Second, wantRequests: []string{"a", "b", "c"}, wantLast: 5 * time.Second},
		"overlapping":                {interval: time.Millisecond, wantRequests: []string{"a", "b+c"}, wantLast: 2 * time.Second},
		"first request hangs":        {interval: time.Millisecond, latency: map[string]time.Duration{"a": 20 * time.Second}, wantRequests: []string{"a", "b+c"}, wantLast: time.Millisecond + maxBatchDelay + time.Second},
		"shared request hangs":       {interval: time.Millisecond, latency: map[string]time.Duration{"b+c": 20 * time.Second}, wantRequests: []string{"a", "b", "b+c", "c"}, wantLast: 2*time.Millisecond + maxBatchWait + time.Second},
		"one container has a volume": {interval: time.Millisecond, mounted: "c", wantRequests: []string{"a", "b", "c"}, wantLast: 2 * time.Second},
		// After its own discard is denied, b also tries a plain removal.
		"one container is protected": {interval: time.Millisecond, protected: "b", wantRequests: []string{"a", "b", "b", "b+c", "c"}, wantLast: 4 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				cluster := newFakeCluster(running)
				containers := []v1.Container{{Name: "a"}, {Name: "b"}, {Name: "c"}}
				if c := FindContainer(containers, tc.mounted); c != nil {
					c.VolumeMounts = []v1.VolumeMount{{Name: ContainerVolumePrefix + "data"}}
				}
				pod, err := cluster.client.Add(t.Context(), cluster.pod, containers...)
				if err != nil {
					t.Fatal(err)
				}
				pods := &slowPods{PodInterface: cluster.CoreV1().Pods(pod.Namespace), latency: tc.latency, protected: tc.protected}
				cluster.client.Pods = pods

				began := time.Now()
				var first, others sync.WaitGroup
				for name, group := range map[string]*sync.WaitGroup{"a": &first, "b": &others, "c": &others} {
					group.Go(func() {
						time.Sleep(time.Duration(strings.Index("abc", name)) * tc.interval)
						a := &attempt{client: cluster.client, logger: klog.Background(), container: &v1.Container{Name: name}, pod: pod}
						updated, err := a.removeOnce(t.Context(), true)
						isRemoved := err == nil && FindContainer(updated.Spec.Containers, name) == nil
						isDiscarded := isRemoved && updated.Annotations[DiscardAnnotationPrefix+name] == "true"
						if want := name != tc.protected; isDiscarded != want {
							t.Errorf("container %s: got discarded=%t and the error %v, want %t", name, isDiscarded, err, want)
						}
					})
				}
				others.Wait()
				took := time.Since(began)
				first.Wait()
				// A shared request can outlast its members.
				time.Sleep(time.Minute)
				synctest.Wait()

				if got := slices.Sorted(slices.Values(pods.requests)); !slices.Equal(got, tc.wantRequests) || took != tc.wantLast {
					t.Errorf("got the requests %q in %v, want %q in %v", got, took, tc.wantRequests, tc.wantLast)
				}
				if left := cluster.client.discards.newest; len(left) > 0 {
					t.Errorf("the batcher still has the batches %v", left)
				}
			})
		})
	}
}
