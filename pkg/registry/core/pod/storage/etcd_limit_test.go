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

package storage

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apiserver/pkg/storage/etcd3/metrics"
	"k8s.io/klog/v2"
	"k8s.io/klog/v2/ktesting"
	api "k8s.io/kubernetes/pkg/apis/core"
)

// fakeEtcd is a storage monitor. Tests change its fields only while no refresh is running.
type fakeEtcd struct {
	usage       metrics.StorageMetrics
	connectErr  error
	hangs       bool
	connections atomic.Int32
	requests    atomic.Int32
}

func (e *fakeEtcd) Monitor(ctx context.Context) (metrics.StorageMetrics, error) {
	e.requests.Add(1)
	if e.hangs {
		<-ctx.Done()
		return metrics.StorageMetrics{}, ctx.Err()
	}
	return e.usage, nil
}

func (e *fakeEtcd) Close() error {
	e.connections.Add(-1)
	return nil
}

func (e *fakeEtcd) newLimit(t *testing.T, percent int64) *etcdLimit {
	usage := newEtcdUsage(func() (metrics.Monitor, error) {
		if e.connectErr != nil {
			return nil, e.connectErr
		}
		e.connections.Add(1)
		return e, nil
	})
	t.Cleanup(usage.close)
	return &etcdLimit{percent: percent, usage: usage}
}

var nearQuota = metrics.StorageMetrics{Size: 800, SizeInUse: 800, Quota: 1000}

// updateContainers checks an update of a pod with the containers a and b, and waits for the refresh
// that the update may have started.
func updateContainers(l *etcdLimit, names ...string) error {
	defer synctest.Wait()
	oldPod := &api.Pod{Spec: api.PodSpec{Containers: []api.Container{{Name: "a"}, {Name: "b"}}}}
	pod := &api.Pod{}
	pod.Name = "web"
	for _, name := range names {
		pod.Spec.Containers = append(pod.Spec.Containers, api.Container{Name: name})
	}
	return l.before(nil)(context.Background(), pod, oldPod)
}

func addContainer(l *etcdLimit) error {
	return updateContainers(l, "a", "b", "c")
}

func TestEtcdLimitThresholds(t *testing.T) {
	for name, tc := range map[string]struct {
		percent, inUse, file, quota int64
		want                        string
	}{
		"below the limit":             {percent: 70, inUse: 699, file: 899, quota: 1000},
		"at the limit":                {percent: 70, inUse: 700, file: 700, quota: 1000, want: "etcd uses 70% of its quota, and the limit for additions is 70%;"},
		"large file":                  {percent: 70, inUse: 500, file: 900, quota: 1000, want: "is 50% because its file has reached 90%;"},
		"large file after compaction": {percent: 70, inUse: 499, file: 999, quota: 1000},
		"raised limit":                {percent: 84, inUse: 839, file: 899, quota: 1000},
		"raised limit, large file":    {percent: 84, inUse: 599, file: 950, quota: 1000},
		"at both raised limits":       {percent: 84, inUse: 600, file: 950, quota: 1000, want: "is 60% because"},
		"quota is not reported":       {percent: 70, inUse: 900, file: 900},
		"quota is disabled":           {percent: 70, inUse: 900, file: 900, quota: -1},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				etcd := &fakeEtcd{usage: metrics.StorageMetrics{Size: tc.file, SizeInUse: tc.inUse, Quota: tc.quota}}
				limit := etcd.newLimit(t, tc.percent)
				require.NoError(t, addContainer(limit), "there is no reading yet")
				err := addContainer(limit)
				if tc.want == "" {
					require.NoError(t, err)
					return
				}
				require.ErrorContains(t, err, tc.want)
				assert.True(t, apierrors.IsTooManyRequests(err))
				assert.True(t, apierrors.HasStatusCause(err, "StorageNearQuota"))
				_, hasDelay := apierrors.SuggestsClientDelay(err)
				assert.True(t, hasDelay)
			})
		})
	}
}

func TestEtcdLimitAppliesOnlyToMoreContainers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		etcd := &fakeEtcd{usage: nearQuota}
		limit := etcd.newLimit(t, 70)
		otherUpdates := func() {
			require.NoError(t, updateContainers(limit, "a", "b"))
			require.NoError(t, updateContainers(limit, "a"))
			require.NoError(t, updateContainers(limit, "a", "c"))
		}
		otherUpdates()
		assert.Zero(t, etcd.connections.Load())

		require.NoError(t, addContainer(limit))
		require.Error(t, addContainer(limit))
		require.Error(t, updateContainers(limit, "a", "c", "d"))
		otherUpdates()
	})
}

func TestEtcdLimitPrecedesAdmission(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		denied := errors.New("denied")
		validate := (&fakeEtcd{usage: nearQuota}).newLimit(t, 70).before(func(context.Context, runtime.Object, runtime.Object) error { return denied })
		pod := &api.Pod{Spec: api.PodSpec{Containers: []api.Container{{Name: "a"}}}}
		require.ErrorIs(t, validate(t.Context(), pod, &api.Pod{}), denied)
		synctest.Wait()
		assert.True(t, apierrors.IsTooManyRequests(validate(t.Context(), pod, &api.Pod{})))
	})
}

func TestEtcdUsageRefresh(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		etcd := &fakeEtcd{usage: nearQuota, connectErr: errors.New("etcd is down")}
		limit := etcd.newLimit(t, 70)
		// addFor adds ten containers per second, and returns the result of the last addition.
		addFor := func(duration time.Duration) (err error) {
			for start := time.Now(); time.Since(start) < duration; time.Sleep(100 * time.Millisecond) {
				err = addContainer(limit)
			}
			return err
		}
		require.NoError(t, addFor(time.Second), "without a connection")

		etcd.connectErr = nil
		require.Error(t, addFor(5*time.Second))
		assert.EqualValues(t, 5, etcd.requests.Load())
		time.Sleep(time.Hour)
		assert.EqualValues(t, 5, etcd.requests.Load(), "without additions")

		etcd.usage.SizeInUse = 100
		require.NoError(t, addFor(time.Second), "after a compaction")
		etcd.usage = nearQuota
		require.Error(t, addFor(time.Second))

		etcd.hangs = true
		etcd.requests.Store(0)
		require.Error(t, addFor(maxEtcdUsageAge/2))
		require.NoError(t, addFor(maxEtcdUsageAge/2), "with a stale reading")
		assert.LessOrEqual(t, etcd.requests.Load(), int32(maxEtcdUsageAge/(2*time.Second)), "while requests hang")

		assert.EqualValues(t, 1, etcd.connections.Load())
		limit.usage.close()
		require.NoError(t, addFor(2*time.Second))
		assert.Zero(t, etcd.connections.Load(), "after the shutdown")
	})
}

func TestEtcdLimitHoldsWhileMemberIsDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		etcd := &fakeEtcd{usage: nearQuota}
		limit := etcd.newLimit(t, 70)
		require.NoError(t, addContainer(limit), "there is no reading yet")
		for i := range 600 {
			time.Sleep(100 * time.Millisecond)
			synctest.Wait()
			// Three of four requests go to the member that is down.
			etcd.hangs = etcd.requests.Load()%4 != 0
			require.Error(t, addContainer(limit), "addition %d", i)
		}
	})
}

func TestUnenforcedEtcdLimitIsLoggedOnce(t *testing.T) {
	for reason, quota := range map[string]int64{"does not report its quota": 0, "quota is disabled": -1} {
		synctest.Test(t, func(t *testing.T) {
			logger := ktesting.NewLogger(t, ktesting.NewConfig(ktesting.BufferLogs(true)))
			validate := (&fakeEtcd{usage: metrics.StorageMetrics{Quota: quota}}).newLimit(t, 70).before(nil)
			pod := &api.Pod{Spec: api.PodSpec{Containers: []api.Container{{Name: "a"}}}}
			for _, pause := range []time.Duration{0, time.Second, time.Hour, 0} {
				time.Sleep(pause)
				require.NoError(t, validate(klog.NewContext(t.Context(), logger), pod, &api.Pod{}))
				synctest.Wait()
			}
			log := logger.GetSink().(ktesting.Underlier).GetBuffer().String()
			assert.Equal(t, 1, strings.Count(log, reason), log)
			assert.Equal(t, 1, strings.Count(log, "no recent reading"), log)
		})
	}
}
