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

package resourcequota

import (
	"testing"
	"testing/synctest"
	"time"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	corelisters "k8s.io/client-go/listers/core/v1"
	"k8s.io/client-go/tools/cache"
	"k8s.io/client-go/util/workqueue"
	"k8s.io/klog/v2"
	featurestesting "k8s.io/kubernetes/pkg/features/testing"
)

func TestRecalculateOnceSettled(t *testing.T) {
	for name, tc := range map[string]struct {
		gateDisabled bool
		// versions has the resource version after each event, one per second. The first version is 1.
		versions []string
		// want is the time of the recalculation, or zero if there is none.
		want time.Duration
	}{
		"one charge":           {versions: []string{"2"}, want: settleTime},
		"a series of charges":  {versions: []string{"2", "3", "4"}, want: 2*time.Second + settleTime},
		"a resync":             {versions: []string{"1"}},
		"the gate is disabled": {versions: []string{"2"}, gateDisabled: true},
	} {
		t.Run(name, func(t *testing.T) {
			featurestesting.SetDynamicContainersDuringTest(t, !tc.gateDisabled)
			synctest.Test(t, func(t *testing.T) {
				quotas := cache.NewIndexer(cache.MetaNamespaceKeyFunc, nil)
				rq := &Controller{
					rqLister: corelisters.NewResourceQuotaLister(quotas),
					queue:    workqueue.NewTypedRateLimitingQueue(workqueue.DefaultTypedControllerRateLimiter[string]()),
				}
				withVersion := func(version string) *v1.ResourceQuota {
					return &v1.ResourceQuota{ObjectMeta: metav1.ObjectMeta{Namespace: "ns", Name: "quota", ResourceVersion: version}}
				}
				began := time.Now()
				go func() {
					old := withVersion("1")
					for _, version := range tc.versions {
						cur := withVersion(version)
						if err := quotas.Update(cur); err != nil {
							t.Error(err)
						}
						rq.recalculateOnceSettled(klog.Background(), old, cur)
						old = cur
						time.Sleep(time.Second)
					}
				}()
				time.AfterFunc(time.Minute, rq.queue.ShutDown)

				var got time.Duration
				if _, isShutDown := rq.queue.Get(); !isShutDown {
					got = time.Since(began)
				}
				if got != tc.want {
					t.Errorf("got a recalculation after %v, want %v", got, tc.want)
				}
				time.Sleep(time.Hour)
			})
		})
	}
}
