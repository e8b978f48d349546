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
	// etcdUsageRefreshInterval is the shortest time between two status requests to etcd.
	etcdUsageRefreshInterval = time.Second
	// maxEtcdUsageAge is the age at which a reading is stale.
	maxEtcdUsageAge = 10 * time.Second
	// etcdStatusTimeout limits a status request. Each request goes to a random member, and waits if
	// that member is down. Several requests must therefore fit into maxEtcdUsageAge.
	etcdStatusTimeout = 2 * time.Second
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

	lock         sync.Mutex
	isRefreshing bool
	attemptedAt  time.Time
	reading      metrics.StorageMetrics
	readAt       time.Time
}

func newEtcdUsage(newMonitor func() (metrics.Monitor, error)) *etcdUsage {
	ctx, cancel := context.WithCancel(context.Background())
	return &etcdUsage{newMonitor: newMonitor, ctx: ctx, cancel: cancel}
}

// get returns the last reading, or false if that is stale. It never waits for etcd, and refreshes
// the reading in the background for later calls.
func (u *etcdUsage) get() (metrics.StorageMetrics, bool) {
	u.lock.Lock()
	defer u.lock.Unlock()
	isDue := !u.isRefreshing && time.Since(u.attemptedAt) >= etcdUsageRefreshInterval
	if isDue && u.ctx.Err() == nil {
		u.isRefreshing = true
		u.attemptedAt = time.Now()
		u.refreshes.Go(u.refresh)
	}
	return u.reading, time.Since(u.readAt) < maxEtcdUsageAge
}

func (u *etcdUsage) refresh() {
	reading, err := u.read()

	u.lock.Lock()
	defer u.lock.Unlock()
	u.isRefreshing = false
	if err != nil {
		klog.FromContext(u.ctx).Error(err, "Failed to read the size of etcd, which limits the addition of containers")
		return
	}
	u.reading = reading
	u.readAt = time.Now()
}

func (u *etcdUsage) read() (metrics.StorageMetrics, error) {
	if u.monitor == nil {
		monitor, err := u.newMonitor()
		if err != nil {
			return metrics.StorageMetrics{}, err
		}
		u.monitor = monitor
	}
	ctx, cancel := context.WithTimeout(u.ctx, etcdStatusTimeout)
	defer cancel()
	return u.monitor.Monitor(ctx)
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
