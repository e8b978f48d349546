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

package main

import (
	"context"
	"fmt"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	podutil "k8s.io/kubernetes/pkg/api/v1/pod"
	imageutils "k8s.io/kubernetes/test/utils/image"
)

// resize changes the CPU request of the pod's first container, and waits until the status reports
// the new request.
func (b *benchmark) resize(ctx context.Context, pod string, cpu resource.Quantity) (sample, error) {
	name := b.watcher.latest(pod).Spec.Containers[0].Name
	requests := v1.ResourceList{v1.ResourceCPU: cpu}
	return b.update(ctx, opResize, pod, "resize", map[string]any{"name": name, "resources": map[string]any{"requests": requests}}, func(status *v1.ContainerStatus) bool {
		return status.Resources != nil && status.Resources.Requests.Cpu().Equal(cpu) && status.AllocatedResources.Cpu().Equal(cpu)
	})
}

// changeImage changes the image of the pod's first container, and waits until the restarted
// container is running.
func (b *benchmark) changeImage(ctx context.Context, pod string) (sample, error) {
	name := b.watcher.latest(pod).Spec.Containers[0].Name
	before, _ := podutil.GetContainerStatus(b.watcher.latest(pod).Status.ContainerStatuses, name)
	return b.update(ctx, opImage, pod, "", map[string]any{"name": name, "image": imageutils.GetE2EImage(imageutils.Agnhost)}, func(status *v1.ContainerStatus) bool {
		return status.State.Running != nil && status.ContainerID != before.ContainerID
	})
}

// update patches a container, and waits until done returns true for the container's status.
func (b *benchmark) update(ctx context.Context, op operation, pod, subresource string, container map[string]any, done func(*v1.ContainerStatus) bool) (sample, error) {
	ctx, cancel := b.withTimeout(ctx)
	defer cancel()
	start, accepted, err := b.patch(ctx, pod, subresource, map[string]any{"spec": map[string]any{"containers": []any{container}}})
	if err != nil {
		return nil, err
	}
	err = b.watcher.wait(ctx, pod, func(seen *watchedPod) bool {
		status, ok := podutil.GetContainerStatus(seen.latest.Status.ContainerStatuses, container["name"].(string))
		return ok && done(&status)
	})
	if err != nil {
		return nil, fmt.Errorf("%s of pod %s was not reported: %w", op, pod, err)
	}
	return newSample(op, start, map[milestone]time.Time{milestoneAccepted: accepted, milestoneDone: time.Now()})
}
