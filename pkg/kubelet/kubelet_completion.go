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

package kubelet

import (
	"os"
	"path/filepath"

	v1 "k8s.io/api/core/v1"
	"k8s.io/klog/v2"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
)

// The kubelet deletes the volumes of a completed pod without waiting for the API server to store
// the terminal phase. If the kubelet restarts in between, exited containers normally show that the
// pod has completed. An addition would hide that, and the pod would run again without its data.

// completedFileName is an empty file in the pod's directory, so it needs no cleanup of its own.
const completedFileName = "completed"

// checkpointCompletion checkpoints that the pod must not run again, unless the kubelet has killed
// the pod for another reason, such as an eviction. The pod's containers must have stopped. An error
// is only logged, because deleting the volumes may be what frees the disk.
func (kl *Kubelet) checkpointCompletion(logger klog.Logger, pod *v1.Pod, wasKilled bool) {
	if wasKilled || pod.DeletionTimestamp != nil || !kubecontainer.AllocatesPodSpec(pod) {
		return
	}
	if err := os.WriteFile(filepath.Join(kl.getPodDir(pod.UID), completedFileName), nil, 0600); err != nil && !os.IsNotExist(err) {
		logger.Error(err, "Failed to checkpoint the completion of the pod", "pod", klog.KObj(pod))
	}
}

// hasCompleted returns true if this kubelet or an earlier one has checkpointed the pod's
// completion.
func (kl *Kubelet) hasCompleted(pod *v1.Pod) bool {
	_, err := os.Stat(filepath.Join(kl.getPodDir(pod.UID), completedFileName))
	return err == nil
}
