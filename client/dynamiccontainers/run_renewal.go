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
	"sync"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/wait"
)

const (
	// minExpiry leaves time for a renewal, although an expiry has only whole seconds.
	minExpiry = 10 * time.Second
	// Two thirds of minDefaultLease are the longest outage of the control plane that every command
	// survives.
	minDefaultLease = 2 * time.Minute
	maxDefaultLease = time.Hour
	// Two thirds of minRelayedLease exceed the time for which a relayed command tries to attach again.
	minRelayedLease = 10 * time.Minute
)

// lease returns how long a renewal lasts. Each renewal writes the whole pod to etcd, so the default
// grows with the command's age.
func (a *attempt) lease(age time.Duration) time.Duration {
	if a.cmd.Expiry != 0 {
		return a.cmd.Expiry
	}
	minimum := minDefaultLease
	if a.plan.isRelayed {
		minimum = minRelayedLease
	}
	return min(max(3*age, minimum), maxDefaultLease)
}

// renewExpiry keeps the container from expiring until the context is done or stop is called.
func (a *attempt) renewExpiry(ctx context.Context, pod *v1.Pod) (stop func()) {
	if a.plan.ending == keepContainer {
		return func() {}
	}
	ctx, cancel := context.WithCancel(ctx)
	start := time.Now()
	var renewing sync.WaitGroup
	renewing.Go(func() {
		delay := a.lease(0) / 3
		_ = wait.DelayFunc(func() time.Duration { return delay }).Until(ctx, false, true, func(ctx context.Context) (bool, error) {
			lease := a.lease(time.Since(start))
			// Do not cancel the request, because it could overtake the removal, which deletes the expiry.
			// Its timeout leaves time for another attempt.
			requestCtx, cancel := context.WithTimeout(context.WithoutCancel(ctx), minDefaultLease/4)
			_, err := a.client.Renew(requestCtx, pod, a.container.Name, a.client.Now().Add(lease))
			cancel()
			delay = lease / 3
			if err != nil {
				delay = time.Second
			}
			return false, nil
		})
	})
	return func() {
		cancel()
		renewing.Wait()
	}
}
