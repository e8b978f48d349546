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

package util

import (
	"os"
	"path/filepath"
	"syscall"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/component-helpers/podcontainers"
	"k8s.io/klog/v2"
	"k8s.io/kubernetes/pkg/volume"
)

// DynamicPodHost is a volume host that can add containers and volumes to a running pod.
type DynamicPodHost interface {
	// IsDynamicPod returns true if a container or a volume was ever added to or removed from the pod.
	IsDynamicPod(podUID types.UID) bool
	// OriginalContainers returns the regular containers that the pod was created with and still has.
	OriginalContainers(podUID types.UID) []v1.Container
}

// IsDynamicPod returns true if the host is a DynamicPodHost, and the pod is dynamic.
func IsDynamicPod(host volume.VolumeHost, podUID types.UID) bool {
	dynamicHost, ok := host.(DynamicPodHost)
	return ok && dynamicHost.IsDynamicPod(podUID)
}

// IsAddedContainer returns true if the pod is dynamic, and the named regular container is not one
// of its original containers. The result is also true if the container has since been removed.
func IsAddedContainer(host volume.VolumeHost, pod *v1.Pod, name string) bool {
	return IsDynamicPod(host, pod.UID) && podcontainers.Find(pod.Spec.Containers, name) != nil &&
		podcontainers.Find(host.(DynamicPodHost).OriginalContainers(pod.UID), name) == nil
}

// MakeOriginalMountpoints is MakeNestedMountpoints without the added containers, whose mounts must
// not fail or change a volume that other containers use. See MakeAddedMountpoints.
func MakeOriginalMountpoints(host volume.VolumeHost, name, baseDir string, pod v1.Pod) error {
	if IsDynamicPod(host, pod.UID) {
		pod.Spec.Containers = host.(DynamicPodHost).OriginalContainers(pod.UID)
	}
	return MakeNestedMountpoints(name, baseDir, pod)
}

// RollBackRefresh deletes what a failed AtomicWriter.Write has left in a mounted volume of a
// dynamic pod, and returns true. For a first mount or another pod, it returns false, and the caller
// must tear down the volume. After a teardown, running containers see an empty directory until
// they restart.
func RollBackRefresh(host volume.VolumeHost, podUID types.UID, dir string, args volume.MounterArgs) bool {
	// A remounted or reconstructed volume is in the actual state of world, so the reconciler will
	// unmount it. After a failed first mount, only the caller can clean up.
	if !args.IsRemount && !args.ReconstructedVolume {
		return false
	}
	if !IsDynamicPod(host, podUID) {
		return false
	}
	current, _ := os.Readlink(filepath.Join(dir, dataDirName))
	entries, _ := os.ReadDir(dir)
	for _, entry := range entries {
		// See newTimestampDir.
		isTimestampDir, _ := filepath.Match("..????_??_??_??_??_??.*", entry.Name())
		isUnpublishedDir := isTimestampDir && entry.Name() != current
		isTemporaryLink := entry.Name() == newDataDirName
		if isUnpublishedDir || isTemporaryLink {
			if err := os.RemoveAll(filepath.Join(dir, entry.Name())); err != nil {
				klog.Background().Error(err, "Failed to clean up after a failed refresh of a volume", "path", dir)
			}
		}
	}
	return true
}

// RollBackMount deletes the empty directory that a failed mount has left in a dynamic pod. The
// reconciler never tears down a volume that was not mounted, so the directory would outlast a
// removed volume.
func RollBackMount(host volume.VolumeHost, podUID types.UID, dir string) {
	if IsDynamicPod(host, podUID) {
		// This fails if the directory is mounted or has content.
		_ = syscall.Rmdir(dir)
	}
}
