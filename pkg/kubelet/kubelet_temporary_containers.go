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
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	utilfeature "k8s.io/apiserver/pkg/util/feature"
	"k8s.io/component-helpers/nodedeclaredfeatures/features/heldcommands"
	"k8s.io/component-helpers/podcontainers"
	"k8s.io/klog/v2"
	podutil "k8s.io/kubernetes/pkg/api/v1/pod"
	"k8s.io/kubernetes/pkg/features"
	"k8s.io/kubernetes/pkg/kubelet/attachments"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
	"k8s.io/kubernetes/pkg/kubelet/kubeletconfig"
	"k8s.io/kubernetes/pkg/kubelet/logs"
	utilfs "k8s.io/kubernetes/pkg/util/filesystem"
)

// A temporary container is a command that runs next to the pod's workload. It does not affect the
// pod's phase. If it is attached, it also has no log, and stops after its client is gone. See
// podcontainers.TemporaryEnvName.

// withUpdateCondition returns the pod with the DynamicallyUpdated condition, if the latest version
// of the pod has it. A sync uses the latest allocation, which can be newer than the rest of its
// pod. Without the condition, the sync would start a temporary container as an ordinary one.
func (kl *Kubelet) withUpdateCondition(pod *v1.Pod, podStatus *kubecontainer.PodStatus) *v1.Pod {
	if !podStatus.Dynamic || podcontainers.IsDynamicallyUpdated(pod) {
		return pod
	}
	latest, ok := kl.podManager.GetPodByUID(pod.UID)
	if !ok {
		return pod
	}
	_, condition := podutil.GetPodCondition(&latest.Status, v1.DynamicallyUpdated)
	if condition == nil {
		return pod
	}
	updated := *pod
	updated.Status.Conditions = append(slices.Clone(pod.Status.Conditions), *condition)
	return &updated
}

// ensureHostsFileDir returns the directory for the container's hosts file. A temporary container
// has a file of its own, so that neither its start nor its command changes that of the workload.
func ensureHostsFileDir(pod *v1.Pod, podDir, name string) (string, error) {
	if !podcontainers.IsTemporary(pod, name) {
		return podDir, nil
	}
	// removeContainerDirs deletes this directory with the container.
	dir := filepath.Join(podDir, kubeletconfig.DefaultKubeletContainersDirName, name)
	return dir, os.MkdirAll(dir, 0750)
}

// watchAttachedContainers returns the attached temporary containers that have been abandoned, and
// makes the pod sync again when another one is.
func (kl *Kubelet) watchAttachedContainers(pod *v1.Pod, podStatus *kubecontainer.PodStatus) sets.Set[string] {
	timeouts := map[kubecontainer.ContainerID]time.Duration{}
	abandoned := sets.New[string]()
	for _, s := range podStatus.GetRunningContainerStatuses() {
		// A client does not attach until the container is reported as running.
		if !podcontainers.IsTemporaryAttached(pod, s.Name) || podStatus.IsStarting(s) {
			continue
		}
		timeouts[s.ID] = firstClientTimeout(pod, podStatus, s.Name)
		if kl.attachments.IsAbandoned(pod.UID, s.ID) {
			abandoned.Insert(s.Name)
		}
	}
	uid := pod.UID
	kl.attachments.Watch(uid, timeouts, func() { kl.podWorkers.RequestSync(uid) })
	return abandoned
}

// firstClientTimeout returns how long a running attached container may wait for its first client.
func firstClientTimeout(pod *v1.Pod, podStatus *kubecontainer.PodStatus, name string) time.Duration {
	// If the container predates a kubelet restart, a client may have released its command.
	op := podStatus.Operations.Get(name)
	isStartedByThisKubelet := op != nil && op.Value.Action == kubecontainer.StartContainer
	if isStartedByThisKubelet && heldcommands.IsHeld(podcontainers.Find(pod.Spec.Containers, name).Command) {
		return attachments.HeldTimeout
	}
	return attachments.Timeout
}

// supportsNullDeviceLogs returns true if the kubelet can discard the output of attached temporary
// containers. It tries to, because the answer depends on mounts and on privileges.
func (kl *Kubelet) supportsNullDeviceLogs(logger klog.Logger) bool {
	if !utilfeature.DefaultFeatureGate.Enabled(features.DynamicContainers) {
		return false
	}
	if err := probeNullDevice(klog.NewContext(context.Background(), logger), kl.getPodLogsDir(), kl.runtimeEndpoint); err != nil {
		logger.Info("Not declaring the TemporaryContainers feature, because a container log cannot be a null device", "path", kl.getPodLogsDir(), "err", err)
		return false
	}
	return true
}

func probeNullDevice(ctx context.Context, dir, runtimeEndpoint string) error {
	// The kubelet discovers its features before setupDataDirs creates the directory.
	if err := utilfs.MkdirAll(dir, 0750); err != nil {
		return err
	}
	path := filepath.Join(dir, "null-device-probe.log")
	release, err := logs.Discard(ctx, path, runtimeEndpoint)
	if err != nil {
		return err
	}
	return errors.Join(release(), os.Remove(path))
}
