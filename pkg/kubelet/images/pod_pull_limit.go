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
	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"
	"k8s.io/kubernetes/pkg/credentialprovider"
	"k8s.io/kubernetes/pkg/features"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
	"k8s.io/kubernetes/pkg/kubelet/operations"
)

// podLimitedPuller limits the pulls that each pod has running or queued in another puller.
type podLimitedPuller struct {
	puller imagePuller
	limit  int
	slots  operations.Limiter
}

// limitPullsPerPod keeps a dynamic pod, which starts its containers concurrently, from filling the
// node's pull queue. Like any other pod, it then leaves a parallel pull to the other pods, or makes
// them wait for only one serialized pull.
func limitPullsPerPod(puller imagePuller, serialized bool, maxParallelImagePulls *int32) imagePuller {
	switch {
	case !features.AnyDynamicPodGateEnabled(utilfeature.DefaultFeatureGate):
	case serialized:
		return &podLimitedPuller{puller: puller, limit: 1}
	case maxParallelImagePulls != nil && *maxParallelImagePulls > 0:
		return &podLimitedPuller{puller: puller, limit: max(int(*maxParallelImagePulls)-1, 1)}
	}
	return puller
}

func (p *podLimitedPuller) pullImage(ctx context.Context, spec kubecontainer.ImageSpec, credentials []credentialprovider.TrackedAuthConfig, pullChan chan<- pullResult, sandboxConfig *runtimeapi.PodSandboxConfig) {
	logger := kubecontainer.OperationLogger(ctx)
	release, err := p.slots.Acquire(ctx, sandboxConfig.GetMetadata().GetUid(), p.limit, func() {
		logger.V(4).Info("Waiting for one of the pod's image pull slots", "image", spec.Image, "limit", p.limit)
	})
	if err != nil {
		pullChan <- pullResult{err: err}
		return
	}
	defer release()
	logger.V(4).Info("Acquired an image pull slot, queuing the pull on the node", "image", spec.Image)
	result := make(chan pullResult, 1)
	p.puller.pullImage(ctx, spec, credentials, result, sandboxConfig)
	pullChan <- <-result
}
