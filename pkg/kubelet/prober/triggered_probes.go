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

package prober

import (
	"context"
	"time"

	"k8s.io/apimachinery/pkg/util/wait"
	podutil "k8s.io/kubernetes/pkg/api/v1/pod"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
)

// awaitStatus waits up to one second for the container's ID to appear in the pod status. A sync
// triggers the probe before it stores the status, and the worker cannot probe without the ID.
// Missing this probe would leave a serving pod not ready for a full probe period after a container
// is added.
func (w *worker) awaitStatus(ctx context.Context) {
	if !kubecontainer.AllocatesPodSpec(w.pod) {
		return
	}
	_ = wait.PollUntilContextTimeout(ctx, 10*time.Millisecond, time.Second, true, func(context.Context) (bool, error) {
		podStatus, _ := w.probeManager.statusManager.GetPodStatus(w.pod.UID)
		status, ok := podutil.GetContainerStatus(podStatus.ContainerStatuses, w.container.Name)
		return !ok || status.ContainerID != "", nil
	})
}
