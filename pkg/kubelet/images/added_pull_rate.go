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

	utilfeature "k8s.io/apiserver/pkg/util/feature"
	"k8s.io/client-go/util/flowcontrol"
	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"
	"k8s.io/kubernetes/pkg/credentialprovider"
	"k8s.io/kubernetes/pkg/features"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
	"k8s.io/kubernetes/pkg/kubelet/operations"
)

// addedRatePuller delays the pulls of added containers before it passes them to another puller.
type addedRatePuller struct {
	puller  imagePuller
	limiter flowcontrol.RateLimiter
	// waiters lets each pod wait for one token at a time, so that the pods share the rate equally.
	waiters operations.Limiter
}

// limitAddedPullRate applies registryPullQPS and registryBurst to the node's added containers.
// throttledImageService rejects a pull that is over the limit, which would fail a burst of
// commands. These pulls wait instead, before they occupy a place in any queue. They have a token
// bucket of their own, because they would keep a shared one empty, and all other pulls would fail.
func limitAddedPullRate(puller imagePuller, qps float32, burst int) imagePuller {
	if qps == 0 || !features.AnyDynamicPodGateEnabled(utilfeature.DefaultFeatureGate) {
		return puller
	}
	return &addedRatePuller{puller: puller, limiter: flowcontrol.NewTokenBucketRateLimiter(qps, burst)}
}

func (p *addedRatePuller) pullImage(ctx context.Context, spec kubecontainer.ImageSpec, credentials []credentialprovider.TrackedAuthConfig, pullChan chan<- pullResult, sandboxConfig *runtimeapi.PodSandboxConfig) {
	if isForAddedContainer(ctx) {
		if err := p.waitForToken(ctx, sandboxConfig.GetMetadata().GetUid(), spec.Image); err != nil {
			pullChan <- pullResult{err: err}
			return
		}
	}
	p.puller.pullImage(ctx, spec, credentials, pullChan, sandboxConfig)
}

func (p *addedRatePuller) waitForToken(ctx context.Context, podUID, image string) error {
	if p.limiter.TryAccept() {
		return nil
	}
	kubecontainer.OperationLogger(ctx).V(4).Info("Waiting to pull an image within registryPullQPS", "image", image)
	release, err := p.waiters.Acquire(ctx, podUID, 1, func() {})
	if err != nil {
		return err
	}
	defer release()
	return p.limiter.Wait(ctx)
}
