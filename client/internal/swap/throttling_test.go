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

package swap

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/fake"
	clienttesting "k8s.io/client-go/testing"

	"dynamic-containers/client/dynamiccontainers"
	"dynamic-containers/client/internal/transport/transporttest"
)

func TestUpgradesWaitForEtcd(t *testing.T) {
	for _, method := range []Method{Restart, Overlap, Replace} {
		// The rejections hit the dry runs, or the first update of a later pod.
		for begins := warmUpSeconds; begins < warmUpSeconds+50; begins += 5 {
			j := newTestJudge(t, scenario{method: method, replicas: 3})
			j.isNearQuota = func() bool { return j.seconds >= begins && j.seconds < begins+20 }
			status := j.run()
			if status.Err != nil || len(j.violations) > 0 {
				t.Errorf("%s from %ds: got the error %v and the violations %q", method, begins, status.Err, j.violations)
			}
			for _, p := range status.Pods {
				if p.State != Upgraded || p.copiesResources {
					t.Errorf("%s from %ds: got %s (%s), and copiesResources=%t", method, begins, p.State, p.Message, p.copiesResources)
				}
			}
		}
	}
}

func TestThrottledUpgradeTimesOutWithTheCause(t *testing.T) {
	for _, method := range []Method{Restart, Overlap, Replace} {
		j := newTestJudge(t, scenario{method: method, replicas: 2})
		j.isNearQuota = func() bool { return true }
		status := j.run()
		if !dynamiccontainers.IsStorageNearQuota(status.Err) || !strings.HasPrefix(status.Err.Error(), "timed out after 25s: ") {
			t.Errorf("%s: got the error %v", method, status.Err)
		}
		if p := status.Pods[0]; p.State != Waiting || !strings.Contains(p.Message, "etcd uses 70%") || p.Pod.Generation != 1 {
			t.Errorf("%s: got %s (%s) in generation %d, want an untouched pod with the first message", method, p.State, p.Message, p.Pod.Generation)
		}
	}
}

func TestUpgradeInProgressNeedsNoAddition(t *testing.T) {
	for _, method := range []Method{Restart, Overlap, Replace} {
		for _, image := range []string{goodImage, crashImage, trafficImage} {
			for _, neverRestarts := range []bool{false, method != Restart} {
				j := newTestJudge(t, scenario{method: method, replicas: 2, crashSeconds: 2, neverRestarts: neverRestarts})
				j.image = image
				first := j.nodes[1]
				j.isNearQuota = func() bool { return first.pod.Generation > 1 }
				p := j.run().Pods[0]
				wantState, wantImage := Upgraded, image
				if image != goodImage {
					wantState, wantImage = Failed, oldImage
				}
				proxies := proxiesOf(first.pod)
				isClean := len(first.pod.Spec.Containers) == 2 && len(proxies) == 1 && readRecord(first.pod) == nil
				if p.State != wantState || !isClean || proxies[0].Image != wantImage {
					t.Errorf("%s to %s: got %s (%s) and the containers %v", method, image, p.State, p.Message, describeContainers(first.pod))
				}
			}
		}
	}
}

func TestThrottledUpdateDoesNotBlockOtherPods(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		pod := &v1.Pod{}
		clientset := fake.NewSimpleClientset(pod)
		clientset.PrependReactor("patch", "pods", func(clienttesting.Action) (bool, runtime.Object, error) {
			return true, nil, transporttest.StorageNearQuota(71)
		})
		c := &Cluster{
			Clientset: clientset,
			Client:    dynamiccontainers.Client{Pods: clientset.CoreV1()},
			Validate:  func(context.Context, *v1.Pod, dynamiccontainers.Effects, *v1.Container) error { return nil },
		}
		began := time.Now()
		r, _, err := c.perform(t.Context(), &Request{}, &step{pod: pod, updated: pod})
		isRejected := r != nil && dynamiccontainers.IsStorageNearQuota(r.err)
		if err != nil || !isRejected || time.Since(began) != time.Second {
			t.Errorf("got the result %v and the error %v after %v, want the rejection after a second", r, err, time.Since(began))
		}
	})
}
