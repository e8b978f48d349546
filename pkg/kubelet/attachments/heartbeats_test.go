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

package attachments

import (
	"cmp"
	"context"
	"errors"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/kubernetes/fake"
	clienttesting "k8s.io/client-go/testing"
	"k8s.io/component-helpers/apimachinery/lease"
	"k8s.io/klog/v2"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
	"k8s.io/utils/clock"
)

// clientLeaves is when the container's last request ends, in seconds since the kubelet's start.
const clientLeaves = 100

// outage is a time, in seconds since the client has left, in which each request gets an error.
type outage struct {
	from, to int
	// err is the immediate result. If it is nil, a request hangs until it times out.
	err error
}

// request simulates a request to a dependency that has the outages.
func request(start time.Time, outages []outage, timeout time.Duration) error {
	at := func(seconds int) time.Time { return start.Add(time.Duration(clientLeaves+seconds) * time.Second) }
	for _, o := range outages {
		remaining := time.Until(at(o.to))
		switch {
		case time.Now().Before(at(o.from)) || remaining <= 0:
		case o.err != nil:
			return o.err
		case remaining > timeout:
			time.Sleep(timeout)
			return context.DeadlineExceeded
		default:
			time.Sleep(remaining)
		}
	}
	return nil
}

func TestTimeoutDuringOutage(t *testing.T) {
	failing := syscall.ECONNREFUSED
	var flapping []outage
	for from := 0; from < 1000; from += 30 {
		flapping = append(flapping, outage{from, from + 15, failing})
	}
	for name, tc := range map[string]struct {
		apiServer, runtime []outage
		renewInterval      time.Duration
		isNotRelayed       bool
		// The container must be abandoned in this range of seconds since the client has left. The
		// range covers the time until the next heartbeat.
		earliest, latest int
	}{
		"no outage":                  {earliest: 30, latest: 30},
		"an earlier outage":          {apiServer: []outage{{-80, -20, failing}}, earliest: 30, latest: 30},
		"a later outage":             {runtime: []outage{{31, 90, failing}}, earliest: 30, latest: 30},
		"not relayed":                {apiServer: []outage{{0, 120, failing}}, isNotRelayed: true, earliest: 30, latest: 30},
		"the API server restarts":    {apiServer: []outage{{0, 12, failing}}, earliest: 42, latest: 50},
		"the API server is down":     {apiServer: []outage{{0, 120, failing}}, earliest: 150, latest: 158},
		"the API server hangs":       {apiServer: []outage{{0, 120, nil}}, earliest: 150, latest: 158},
		"etcd is down":               {apiServer: []outage{{0, 120, apierrors.NewInternalError(failing)}}, earliest: 150, latest: 158},
		"the lease is forbidden":     {apiServer: []outage{{0, 120, apierrors.NewForbidden(schema.GroupResource{}, "", errors.New("no"))}}, earliest: 30, latest: 30},
		"the runtime is down":        {runtime: []outage{{0, 120, failing}}, earliest: 150, latest: 156},
		"the runtime hangs":          {runtime: []outage{{6, 120, nil}}, earliest: 150, latest: 156},
		"the outage begins late":     {runtime: []outage{{24, 120, failing}}, earliest: 150, latest: 156},
		"two outages":                {apiServer: []outage{{0, 60, failing}}, runtime: []outage{{70, 120, failing}}, earliest: 150, latest: 156},
		"the outage does not end":    {apiServer: []outage{{0, 1000, failing}}, earliest: 330, latest: 330},
		"the outage keeps returning": {apiServer: flapping, earliest: 330, latest: 330},
		"a starved node":             {apiServer: []outage{{5, 25, nil}}, runtime: []outage{{10, 22, nil}}, earliest: 30, latest: 30},
		"a long lease":               {apiServer: []outage{{0, 120, failing}}, renewInterval: 90 * time.Second, earliest: 150, latest: 158},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var tracker Tracker
				start := time.Now()
				ctx, cancel := context.WithCancel(klog.NewContext(t.Context(), klog.Logger{}))
				client := fake.NewSimpleClientset()
				client.PrependReactor("*", "leases", func(clienttesting.Action) (bool, runtime.Object, error) {
					err := request(start, tc.apiServer, 10*time.Second)
					return err != nil, nil, err
				})
				interval := cmp.Or(tc.renewInterval, 10*time.Second)
				go lease.NewController(clock.RealClock{}, tracker.ObserveLeases(client, interval), "node", 40, nil, interval, "node", "ns", nil).Run(ctx)
				go func() {
					for ; ctx.Err() == nil; time.Sleep(5 * time.Second) {
						tracker.RecordHeartbeat(Runtime, 5*time.Second, request(start, tc.runtime, 2*time.Minute))
					}
				}()

				id := kubecontainer.ContainerID{ID: "1"}
				attached, detach := context.WithTimeout(ctx, clientLeaves*time.Second)
				defer detach()
				tracker.TrackRequest(attached, "pod", id)
				var abandonedAfter atomic.Int64
				tracker.Watch(klog.Logger{}, "pod", map[kubecontainer.ContainerID]Container{id: {FirstTimeout: Timeout, Relayed: !tc.isNotRelayed}}, func() {
					abandonedAfter.Store(int64(time.Since(start).Seconds()) - clientLeaves)
				})
				time.Sleep(10 * time.Minute)

				assert.GreaterOrEqual(t, int(abandonedAfter.Load()), tc.earliest)
				assert.LessOrEqual(t, int(abandonedAfter.Load()), tc.latest)
				assert.Equal(t, errNoClient, tracker.Abandoned("pod", id))
				cancel()
				// Let the requests in flight end.
				time.Sleep(5 * time.Minute)
			})
		})
	}
}

func TestClientReturnsAfterOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var tracker Tracker
		id := kubecontainer.ContainerID{ID: "1"}
		tracker.Watch(klog.Logger{}, "pod", map[kubecontainer.ContainerID]Container{id: {FirstTimeout: Timeout, Relayed: true}}, func() { t.Error("unexpected notification") })
		// Each outage has its own five minutes.
		for range 3 {
			tracker.RecordHeartbeat(Runtime, time.Second, syscall.ECONNREFUSED)
			time.Sleep(4 * time.Minute)
			tracker.RecordHeartbeat(Runtime, time.Second, nil)
			ctx, detach := context.WithCancel(t.Context())
			tracker.TrackRequest(ctx, "pod", id)
			time.Sleep(time.Hour)
			detach()
		}
		tracker.RemovePod("pod")
	})
}
