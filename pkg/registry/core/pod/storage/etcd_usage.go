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
	"sync"
	"time"

	"k8s.io/apiserver/pkg/storage/etcd3/metrics"
	"k8s.io/klog/v2"
)

const (
	// etcdUsageRefreshInterval is the shortest time between two refreshes.
	etcdUsageRefreshInterval = time.Second
	// maxEtcdUsageAge is the age at which a reading is stale.
	maxEtcdUsageAge = 10 * time.Second
	// etcdStatusTimeout limits a refresh, and so the time for which an addition waits for a reading.
	etcdStatusTimeout = 2 * time.Second
	// etcdStatusHedgeDelay is the time after which a refresh sends another status request. Each
	// request goes to a random member, and gets no response if that member is down.
	etcdStatusHedgeDelay = 200 * time.Millisecond
)

// etcdUsage caches the size and the quota of etcd. Only calls of get cause requests, so a cluster
// in which no containers are added has neither a connection nor a goroutine for it.
type etcdUsage struct {
	newMonitor func() (metrics.Monitor, error)
	ctx        context.Context
	cancel     context.CancelFunc
	refreshes  sync.WaitGroup
	// monitor belongs to the refresh in progress. It is nil until a refresh has connected to etcd.
	monitor metrics.Monitor

	lock sync.Mutex
	// refreshDone is nil unless a refresh is in progress. It is closed at the refresh's timeout, or
	// after the result has been stored.
	refreshDone <-chan struct{}
	// startedAt and finishedAt also count the refreshes that have failed.
	startedAt  time.Time
	finishedAt time.Time
	reading    metrics.StorageMetrics
	readAt     time.Time
}

func newEtcdUsage(newMonitor func() (metrics.Monitor, error)) *etcdUsage {
	ctx, cancel := context.WithCancel(context.Background())
	return &etcdUsage{newMonitor: newMonitor, ctx: ctx, cancel: cancel}
}

// get returns the last reading, or false if that is stale. It refreshes the reading in the
// background, and waits for the result only if no refresh has finished recently. The first addition
// after a pause is therefore limited too, and an etcd that does not answer delays few additions.
func (u *etcdUsage) get() (metrics.StorageMetrics, bool) {
	u.lock.Lock()
	defer u.lock.Unlock()
	u.refreshIfDue()
	if done := u.refreshDone; done != nil && time.Since(u.finishedAt) >= maxEtcdUsageAge {
		u.lock.Unlock()
		<-done
		u.lock.Lock()
	}
	return u.reading, time.Since(u.readAt) < maxEtcdUsageAge
}

// refreshIfDue must be called with the lock.
func (u *etcdUsage) refreshIfDue() {
	isDue := u.refreshDone == nil && time.Since(u.startedAt) >= etcdUsageRefreshInterval
	if !isDue || u.ctx.Err() != nil {
		return
	}
	ctx, cancel := context.WithTimeout(u.ctx, etcdStatusTimeout)
	u.refreshDone = ctx.Done()
	u.startedAt = time.Now()
	u.refreshes.Go(func() {
		defer cancel()
		u.refresh(ctx)
	})
}

func (u *etcdUsage) refresh(ctx context.Context) {
	reading, err := u.read(ctx)

	u.lock.Lock()
	defer u.lock.Unlock()
	u.refreshDone = nil
	u.finishedAt = time.Now()
	if err != nil {
		klog.FromContext(ctx).Error(err, "Failed to read the size of etcd, which limits the addition of containers")
		return
	}
	u.reading = reading
	u.readAt = u.finishedAt
}

func (u *etcdUsage) read(ctx context.Context) (metrics.StorageMetrics, error) {
	if u.monitor == nil {
		monitor, err := u.newMonitor()
		if err != nil {
			return metrics.StorageMetrics{}, err
		}
		u.monitor = monitor
	}
	return firstResponse(ctx, u.monitor)
}

// firstResponse sends a status request every etcdStatusHedgeDelay, until one of them returns or the
// context is done. It cancels the others.
func firstResponse(ctx context.Context, monitor metrics.Monitor) (reading metrics.StorageMetrics, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var first sync.Once
	var requests sync.WaitGroup
	for {
		requests.Go(func() {
			response, responseErr := monitor.Monitor(ctx)
			first.Do(func() { reading, err = response, responseErr })
			cancel()
		})
		select {
		case <-time.After(etcdStatusHedgeDelay):
		case <-ctx.Done():
			requests.Wait()
			return reading, err
		}
	}
}

// close ends the refreshes and closes the connection. It can be called more than once.
func (u *etcdUsage) close() {
	// With the lock, no refresh can begin after the cancellation.
	u.lock.Lock()
	u.cancel()
	u.lock.Unlock()
	u.refreshes.Wait()

	u.lock.Lock()
	defer u.lock.Unlock()
	if u.monitor == nil {
		return
	}
	if err := u.monitor.Close(); err != nil {
		klog.FromContext(u.ctx).Error(err, "Failed to close the connection that reads the size of etcd")
	}
	u.monitor = nil
}
