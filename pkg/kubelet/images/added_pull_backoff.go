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

package images

import (
	"context"
	"fmt"
	"time"

	"k8s.io/apimachinery/pkg/types"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
)

// The added containers of a pod have a pull backoff of their own for each image, so that they never
// advance or reset that of the original containers. Added containers come and go, and one error of
// the registry must not fail those that follow. Their backoff therefore differs in two ways:
//
//   - A successful pull resets it.
//   - A new container pulls despite it, after newContainerPullDelay.

// newContainerPullDelay is the time from a failed pull until the pod's new containers may pull that
// image again.
const newContainerPullDelay = 2 * time.Second

type addedContainerKey struct{}

// ForAddedContainer returns the context for the pulls of an added container. isNew is true if the
// container has neither been created nor failed to pull.
func ForAddedContainer(ctx context.Context, isNew bool) context.Context {
	return context.WithValue(ctx, addedContainerKey{}, isNew)
}

func isForAddedContainer(ctx context.Context) bool {
	return ctx.Value(addedContainerKey{}) != nil
}

func isForNewContainer(ctx context.Context) bool {
	isNew, _ := ctx.Value(addedContainerKey{}).(bool)
	return isNew
}

// pullKey identifies the containers that share a pull and its backoff.
func pullKey(ctx context.Context, podUID types.UID, image string) string {
	if isForAddedContainer(ctx) {
		return fmt.Sprintf("%s/added_%s", podUID, image)
	}
	return fmt.Sprintf("%s_%s", podUID, image)
}

// waitAfterFailedPull blocks a new container until it may pull. The container does not fail in the
// meantime, so the first error in its status is always the result of a pull.
func (m *imageManager) waitAfterFailedPull(ctx context.Context, key, image string) error {
	if !isForNewContainer(ctx) {
		return nil
	}
	failedAt, hasFailed := m.recentPullFailures.Get(key)
	if !hasFailed {
		return nil
	}
	delay := newContainerPullDelay - time.Since(failedAt.(time.Time))
	kubecontainer.OperationLogger(ctx).V(4).Info("Waiting to pull an image whose last pull failed", "image", image, "delay", delay)
	select {
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-time.After(delay):
		return nil
	}
}

// advanceBackOff counts a failed pull.
func (m *imageManager) advanceBackOff(ctx context.Context, key string) {
	now := m.backOff.Clock.Now()
	if isForAddedContainer(ctx) {
		m.recentPullFailures.Set(key, time.Now(), newContainerPullDelay)
		// Otherwise, a few new containers would raise the backoff to its maximum within seconds.
		if m.backOff.IsInBackOffSinceUpdate(key, now) {
			return
		}
	}
	m.backOff.Next(key, now)
}

// resetAddedBackOff counts a successful pull.
func (m *imageManager) resetAddedBackOff(ctx context.Context, key string) {
	if isForAddedContainer(ctx) {
		m.backOff.Reset(key)
		m.recentPullFailures.Delete(key)
	}
}
