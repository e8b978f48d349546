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
	usage      metrics.StorageMetrics
	connectErr error
	// hanging is the number of requests in a row that go to a member that is down.
	hanging     int32
	connections atomic.Int32
	requests    atomic.Int32
}

func (e *fakeEtcd) Monitor(ctx context.Context) (metrics.StorageMetrics, error) {
	if e.requests.Add(1)%(e.hanging+1) != 0 {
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

// always is a value for fakeEtcd.hanging with which no request gets a response.
const always = 1 << 30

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
				err := addContainer(etcd.newLimit(t, tc.percent))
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
		require.ErrorIs(t, validate(t.Context(), pod, pod), denied)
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

		etcd.hanging = always
		require.Error(t, addFor(maxEtcdUsageAge/2))
		require.NoError(t, addFor(maxEtcdUsageAge/2), "with a stale reading")

		assert.EqualValues(t, 1, etcd.connections.Load())
		limit.usage.close()
		require.NoError(t, addFor(2*time.Second))
		assert.Zero(t, etcd.connections.Load(), "after the shutdown")
	})
}

func TestEtcdLimitHolds(t *testing.T) {
	for name, tc := range map[string]struct {
		hanging int32
		pause   time.Duration
	}{
		"from the first addition":               {pause: 100 * time.Millisecond},
		"after a pause":                         {pause: time.Hour},
		"while a member is down":                {hanging: 8, pause: 100 * time.Millisecond},
		"after a pause, while a member is down": {hanging: 8, pause: time.Hour},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				limit := (&fakeEtcd{usage: nearQuota, hanging: tc.hanging}).newLimit(t, 70)
				for i := range 600 {
					require.Error(t, addContainer(limit), "addition %d", i)
					time.Sleep(tc.pause)
				}
			})
		})
	}
}

// The clock of synctest is simulated, so these durations do not depend on the machine.
func TestSilentEtcdDelaysOnlyTheFirstAddition(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		limit := (&fakeEtcd{hanging: always}).newLimit(t, 70)
		var delay time.Duration
		for range 60 {
			start := time.Now()
			require.NoError(t, addContainer(limit))
			delay += time.Since(start)
			time.Sleep(time.Second)
		}
		assert.Equal(t, 2*time.Second, delay)
	})
}

func TestUnenforcedEtcdLimitIsLoggedOnce(t *testing.T) {
	for name, tc := range map[string]struct {
		quota   int64
		hanging int32
		want    string
	}{
		"the limit applies":     {quota: 1000},
		"a member is down":      {quota: 1000, hanging: 8},
		"no member answers":     {quota: 1000, hanging: always, want: "does not answer"},
		"quota is not reported": {want: "does not report its quota"},
		"quota is disabled":     {quota: -1, want: "quota is disabled"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				logger := ktesting.NewLogger(t, ktesting.NewConfig(ktesting.BufferLogs(true)))
				validate := (&fakeEtcd{usage: metrics.StorageMetrics{Quota: tc.quota}, hanging: tc.hanging}).newLimit(t, 70).before(nil)
				pod := &api.Pod{Spec: api.PodSpec{Containers: []api.Container{{Name: "a"}}}}
				for _, pause := range []time.Duration{0, time.Second, time.Hour, 0} {
					time.Sleep(pause)
					require.NoError(t, validate(klog.NewContext(t.Context(), logger), pod, &api.Pod{}))
					synctest.Wait()
				}
				log := logger.GetSink().(ktesting.Underlier).GetBuffer().String()
				if tc.want == "" {
					assert.Empty(t, log)
					return
				}
				assert.Equal(t, 1, strings.Count(log, "Not limiting"), log)
				assert.Contains(t, log, tc.want)
			})
		})
	}
}

func TestDisabledEtcdLimitIsLogged(t *testing.T) {
	defer klog.CaptureState().Restore()
	logger := ktesting.NewLogger(t, ktesting.NewConfig(ktesting.BufferLogs(true)))
	klog.SetLoggerWithOptions(logger, klog.ContextualLogger(true))

	require.NoError(t, (&DynamicREST{}).LimitEtcdUsage(nil, 0))

	assert.Contains(t, logger.GetSink().(ktesting.Underlier).GetBuffer().String(), "--dynamic-containers-etcd-limit-percent is 0")
}
