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
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"
	utilfeature "k8s.io/apiserver/pkg/util/feature"
	"k8s.io/component-helpers/nodedeclaredfeatures/features/heldcommands"
	"k8s.io/component-helpers/podcontainers"
	remotecommandserver "k8s.io/cri-streaming/pkg/streaming/remotecommand"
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

// runtimeStatusPeriod is how often Run calls updateRuntimeUp.
const runtimeStatusPeriod = 5 * time.Second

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

// watchAttachedContainers returns the value for DynamicStatus.Abandoned, and makes the pod sync
// again when another container is abandoned.
func (kl *Kubelet) watchAttachedContainers(logger klog.Logger, pod *v1.Pod, podStatus *kubecontainer.PodStatus) map[string]string {
	containers := map[kubecontainer.ContainerID]attachments.Container{}
	abandoned := map[string]string{}
	for _, s := range podStatus.GetRunningContainerStatuses() {
		// A client does not attach until the container is reported as running.
		if !podcontainers.IsTemporaryAttached(pod, s.Name) || podStatus.IsStarting(s) {
			continue
		}
		containers[s.ID] = attachments.Container{
			FirstTimeout: firstClientTimeout(pod, podStatus, s.Name),
			Relayed:      kubecontainer.IsRelayed(pod, s.Name),
		}
		if cause := kl.attachments.Abandoned(pod.UID, s.ID); cause != nil {
			abandoned[s.Name] = fmt.Sprintf("Container %s %v", s.Name, cause)
		}
	}
	uid := pod.UID
	kl.attachments.Watch(logger, uid, containers, func() { kl.podWorkers.RequestSync(uid) })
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

// getAttachOfRelayedContainer is GetAttach for a container whose client may have attached before.
func (kl *Kubelet) getAttachOfRelayedContainer(ctx context.Context, pod *v1.Pod, id kubecontainer.ContainerID, opts remotecommandserver.Options, tty bool) (*url.URL, error) {
	// This comes first, because a blocked connection also keeps containerd from reopening the log.
	kl.attachments.TakeOver(ctx, id)
	location, err := kl.streamingRuntime.GetAttach(ctx, id, opts.Stdin, opts.Stdout, opts.Stderr, tty)
	if err != nil {
		return nil, err
	}
	// This comes last, because a restart of the runtime then invalidates the URL.
	err = kl.dynamicRuntime.EnsureLogDiscarded(ctx, id)
	if errors.Is(err, kubecontainer.ErrOutputLogged) {
		kl.attachments.Reject(pod.UID, id, err)
	}
	if err != nil {
		return nil, err
	}
	return location, nil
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
