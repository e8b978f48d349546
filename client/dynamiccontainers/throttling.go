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
	"fmt"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/klog/v2"

	"dynamic-containers/client/internal/transport"
)

// throttlePeriod is the API server's Retry-After. After a much longer pause, its reading of etcd
// would be stale, and it would admit the addition regardless of the limit.
const throttlePeriod = 2 * time.Second

// IsStorageNearQuota returns true if the API server has rejected an update because it raises the
// number of containers while etcd is near its quota. Additions resume after a compaction of etcd.
func IsStorageNearQuota(err error) bool {
	return transport.IsStorageNearQuota(err)
}

// retryAddition calls update, which adds the containers, and repeats it after the rejections that
// end without intervention.
func (c Client) retryAddition(ctx context.Context, pod *v1.Pod, added []v1.Container, update func() (*v1.Pod, error)) (*v1.Pod, error) {
	attempt := func() (*v1.Pod, error) { return c.retryAfterDiscard(ctx, pod, added, update) }
	if c.DryRun || len(added) == 0 {
		return attempt()
	}
	return c.retryThrottled(ctx, pod, added[0].Name, attempt)
}

// retryThrottled calls update, which adds the named container, until etcd's quota no longer causes
// its rejection.
func (c Client) retryThrottled(ctx context.Context, pod *v1.Pod, name string, update func() (*v1.Pod, error)) (*v1.Pod, error) {
	updated, rejection := update()
	if !IsStorageNearQuota(rejection) {
		return updated, rejection
	}
	if c.Throttled != nil {
		c.Throttled(name, rejection.Error())
	} else {
		klog.FromContext(ctx).Error(rejection, "Waiting to add container", "pod", klog.KObj(pod), "container", name)
	}
	if timeout := c.ThrottleTimeout; timeout != 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeoutCause(ctx, timeout, fmt.Errorf("timed out after %v", timeout))
		defer cancel()
	}
	var err error
	interruption := wait.PollUntilContextCancel(ctx, throttlePeriod, false, func(context.Context) (bool, error) {
		if updated, err = update(); !IsStorageNearQuota(err) {
			return true, nil
		}
		rejection = err
		return false, nil
	})
	switch {
	case interruption != nil:
		return nil, fmt.Errorf("%w: %w", context.Cause(ctx), rejection)
	case err != nil && ctx.Err() != nil && !IsRejected(err):
		// Do not wrap the rejection, because the last request may have been stored.
		return nil, fmt.Errorf("%w; the previous attempt was rejected: %s", err, rejection.Error())
	}
	return updated, err
}
