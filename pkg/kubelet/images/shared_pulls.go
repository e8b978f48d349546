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
	"errors"
	"time"

	"k8s.io/apimachinery/pkg/types"
	utilfeature "k8s.io/apiserver/pkg/util/feature"
	"k8s.io/kubernetes/pkg/features"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
	"k8s.io/kubernetes/pkg/kubelet/operations"
)

// lateImageDelay is how long the runtime may still complete a pull after its cancellation.
const lateImageDelay = 5 * time.Second

// sharePull calls pull, unless a container with the same pullKey is already pulling. In that case,
// it returns the result of that pull, so that one failure counts once for the backoff. If the first
// caller is canceled, another caller pulls again.
//
// sharePull returns as soon as the caller's operation is canceled, even if the pull is still queued
// behind another one. Without the DynamicContainers feature gate, sharePull only calls pull.
func (m *imageManager) sharePull(ctx context.Context, podUID types.UID, image string, spec kubecontainer.ImageSpec, pull func() (imageRef, message string, err error)) (string, string, error) {
	if !features.AnyDynamicPodGateEnabled(utilfeature.DefaultFeatureGate) {
		return pull()
	}
	end := watchPull(ctx)
	defer end()
	type result struct{ imageRef, message string }
	logger := kubecontainer.OperationLogger(ctx)
	key := pullKey(ctx, podUID, image)
	for ctx.Err() == nil {
		logger.V(4).Info("Waiting for an image pull, which the containers of the pod share", "image", image)
		shared := m.sharedPulls.DoChan(key, func() (any, error) {
			if err := m.waitAfterFailedPull(ctx, key, image); err != nil {
				return result{}, err
			}
			logger.V(4).Info("Pulling image on behalf of all containers of the pod that wait for it", "image", image)
			previousRef, lookupErr := m.imageService.GetImageRef(context.WithoutCancel(ctx), spec)
			imageRef, message, err := pull()
			hasUnresolvedIntent := errors.Is(err, operations.ErrCanceled) && utilfeature.DefaultFeatureGate.Enabled(features.KubeletEnsureSecretPulledImages)
			if hasUnresolvedIntent && lookupErr == nil {
				time.AfterFunc(lateImageDelay, func() { m.resolveCanceledPull(context.WithoutCancel(ctx), image, spec, previousRef) })
			}
			return result{imageRef, message}, err
		})
		select {
		case r := <-shared:
			if errors.Is(r.Err, ErrImagePullBackOff) && isForNewContainer(ctx) {
				// The backoff applies only to the first caller.
				continue
			}
			if !errors.Is(r.Err, operations.ErrCanceled) {
				return r.Val.(result).imageRef, r.Val.(result).message, r.Err
			}
			if ctx.Err() == nil {
				logger.V(4).Info("Retrying image pull because the start that began it was canceled", "image", image)
			}
		case <-ctx.Done():
		}
	}
	return "", context.Cause(ctx).Error(), ErrImagePull
}

// resolveCanceledPull resolves the pull intent of a canceled pull. If the runtime fetched the image
// anyway, pods need credentials to use it. They also do while the intent is unresolved, which lasts
// until the kubelet restarts if the outcome is unknown.
func (m *imageManager) resolveCanceledPull(ctx context.Context, image string, spec kubecontainer.ImageSpec, previousRef string) {
	switch imageRef, err := m.imageService.GetImageRef(ctx, spec); {
	case err != nil:
	case imageRef == previousRef:
		m.imagePullManager.RecordImagePullFailed(ctx, image)
	default:
		m.imagePullManager.RecordImagePulled(ctx, image, imageRef, nil)
	}
}
