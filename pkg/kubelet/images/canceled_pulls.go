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
	"strings"
	"time"

	utilfeature "k8s.io/apiserver/pkg/util/feature"
	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"
	"k8s.io/kubernetes/pkg/credentialprovider"
	"k8s.io/kubernetes/pkg/features"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
)

// pull pulls an image and waits for the result. A runtime may merge concurrent pulls of one image,
// as CRI-O does within a pod. If the container that triggered the merged pull is removed, every
// waiter gets a cancellation error, so pull retries once in that case.
//
// If the container start is canceled, pull returns immediately with canceled set, because the pull
// may still be queued behind another pull that takes minutes. A goroutine then resolves the pull
// intent record when the pull finishes.
func (m *imageManager) pull(ctx context.Context, image string, spec kubecontainer.ImageSpec, credentials []credentialprovider.TrackedAuthConfig, sandbox *runtimeapi.PodSandboxConfig) (result pullResult, canceled bool) {
	enabled := utilfeature.DefaultFeatureGate.Enabled(features.DynamicContainers)
	var previousRef string
	var err error
	if enabled {
		previousRef, err = m.imageService.GetImageRef(context.WithoutCancel(ctx), spec)
	}
	pullOnce := func() (pullResult, bool) {
		results := make(chan pullResult, 1)
		go m.puller.pullImage(ctx, spec, credentials, results, sandbox)
		select {
		case result := <-results:
			if result.err == nil || !kubecontainer.IsStartAbandoned(ctx) {
				return result, false
			}
			results <- result
		case <-ctx.Done():
			if !kubecontainer.IsStartAbandoned(ctx) {
				return <-results, false
			}
		}
		go func() {
			if result := <-results; err == nil {
				m.recordCanceledPull(context.WithoutCancel(ctx), image, spec, previousRef, result)
			}
		}()
		return pullResult{err: context.Cause(ctx)}, true
	}
	result, canceled = pullOnce()
	if enabled && ctx.Err() == nil && result.err != nil && strings.Contains(result.err.Error(), context.Canceled.Error()) {
		return pullOnce()
	}
	return result, canceled
}

// lateImageDelay is how long to wait after a canceled pull before checking for the image. The
// runtime can still complete a pull shortly after its cancellation.
const lateImageDelay = 5 * time.Second

// recordCanceledPull resolves the pull intent record after a canceled pull finishes. previousRef is
// the image reference from before the pull. If the pull fetched a new image, the image is recorded
// as pulled, so that pods need credentials to use it. If the outcome is unknown, the intent record
// stays until the kubelet restarts, and pods also need credentials.
func (m *imageManager) recordCanceledPull(ctx context.Context, image string, spec kubecontainer.ImageSpec, previousRef string, result pullResult) {
	if result.err == nil {
		m.imagePullManager.RecordImagePulled(ctx, image, result.imageRef, trackedToImagePullCreds(result.credentialsUsed))
		return
	}
	time.Sleep(lateImageDelay)
	switch imageRef, err := m.imageService.GetImageRef(ctx, spec); {
	case err != nil:
	case imageRef == previousRef:
		m.imagePullManager.RecordImagePullFailed(ctx, image)
	default:
		m.imagePullManager.RecordImagePulled(ctx, image, imageRef, nil)
	}
}
