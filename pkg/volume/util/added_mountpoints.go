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
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	utilfeature "k8s.io/apiserver/pkg/util/feature"
	"k8s.io/klog/v2"
	podutil "k8s.io/kubernetes/pkg/api/v1/pod"
	"k8s.io/kubernetes/pkg/features"
	"k8s.io/kubernetes/pkg/volume"
)

// A volume of an AtomicWriter is read-only in containers, so the runtime cannot create a mount
// point in it. The kubelet creates the mount points of an added container while other containers
// may read the volume. These directories therefore never hide a file of the volume, and last only
// as long as the container.

// addedMountpointMode identifies these directories, also after a kubelet restart. Any other sticky
// directory in such a volume is a subPath, which is world-writable.
const addedMountpointMode = fs.ModeSticky | 0755

func isAddedMountpoint(info fs.FileInfo) bool {
	return info.IsDir() && info.Mode()&(fs.ModeSticky|0002) == fs.ModeSticky
}

// AtomicWriterDir returns the directory of a ConfigMap, Secret, projected or downward API volume.
// For any other volume, it returns "".
func AtomicWriterDir(mounter volume.Mounter) string {
	if mounter == nil || !mounter.GetAttributes().ReadOnly || !mounter.GetAttributes().Managed {
		return ""
	}
	return mounter.GetPath()
}

// enclosingMount returns the innermost mount of the container that has the path below it, and the
// relative path in that mount.
func enclosingMount(mounts map[string]*v1.VolumeMount, containerPath string) (*v1.VolumeMount, string) {
	containerPath = path.Join("/", containerPath)
	for i := len(containerPath) - 2; i >= 0; i-- {
		if containerPath[i] != '/' {
			continue
		}
		if mount := mounts[containerPath[:max(i, 1)]]; mount != nil {
			return mount, containerPath[i+1:]
		}
	}
	return nil, ""
}

func mountsByPath(container *v1.Container) map[string]*v1.VolumeMount {
	mounts := map[string]*v1.VolumeMount{}
	for i := range container.VolumeMounts {
		mounts[path.Join("/", container.VolumeMounts[i].MountPath)] = &container.VolumeMounts[i]
	}
	return mounts
}

// MakeAddedMountpoints creates the mount points that an added container needs in the volumes of
// AtomicWriters. dirs maps the name of each volume to its AtomicWriterDir.
func MakeAddedMountpoints(container *v1.Container, dirs map[string]string) error {
	mounts := mountsByPath(container)
	// Some runtimes create a missing mount point before they make the volume read-only.
	if parent, _ := enclosingMount(mounts, container.TerminationMessagePath); parent != nil && dirs[parent.Name] != "" {
		return fmt.Errorf("terminationMessagePath %q of container %q is in read-only volume %q; use another path", container.TerminationMessagePath, container.Name, parent.Name)
	}
	for i := range container.VolumeMounts {
		mountPath := container.VolumeMounts[i].MountPath
		if parent, relative := enclosingMount(mounts, mountPath); parent != nil && dirs[parent.Name] != "" {
			if err := makeAddedMountpoint(parent, dirs[parent.Name], relative); err != nil {
				return fmt.Errorf("volumeMounts[%d].mountPath %q of container %q cannot be created in read-only volume %q: %w; use another path", i, mountPath, container.Name, parent.Name, err)
			}
		}
	}
	return nil
}

// makeAddedMountpoint does not follow symbolic links. Its errors do not reveal paths on the node.
func makeAddedMountpoint(parent *v1.VolumeMount, dir, relative string) error {
	if parent.SubPath != "" || parent.SubPathExpr != "" {
		return errors.New("the volume is mounted with a subPath")
	}
	if strings.HasPrefix(relative, "..") {
		return errors.New(`names that start with ".." are reserved`)
	}
	for name := range strings.SplitSeq(relative, "/") {
		dir = filepath.Join(dir, name)
		if err := os.Mkdir(dir, addedMountpointMode); err != nil && !os.IsExist(err) {
			return errors.Unwrap(err)
		}
		if info, err := os.Lstat(dir); err != nil || !info.IsDir() {
			return fmt.Errorf("the volume has content at %q", name)
		}
	}
	return nil
}

// RemoveUnusedMountpoints deletes the mount points that removed containers have left in the named
// volume. The caller must ensure that none of these containers is running.
func RemoveUnusedMountpoints(logger klog.Logger, pod *v1.Pod, name, dir string) {
	unused := findAddedMountpoints(dir)
	if len(unused) == 0 {
		return
	}
	for container := range podutil.ContainerIter(&pod.Spec, podutil.AllContainers) {
		mounts := mountsByPath(container)
		for mountPath := range mounts {
			if parent, relative := enclosingMount(mounts, mountPath); parent != nil && parent.Name == name {
				used := filepath.Join(dir, relative) + "/"
				unused = slices.DeleteFunc(unused, func(path string) bool { return strings.HasPrefix(used, path+"/") })
			}
		}
	}
	removeDirs(logger, unused)
}

// removeConflictingMountpoints deletes the mount points of added containers that would hide a file
// of the payload. Linux then detaches the mounts from these containers.
func (w *AtomicWriter) removeConflictingMountpoints(payload map[string]FileProjection) {
	if !features.AnyDynamicPodGateEnabled(utilfeature.DefaultFeatureGate) {
		return
	}
	names := sets.New[string]()
	for file := range payload {
		name, _, _ := strings.Cut(file, string(os.PathSeparator))
		names.Insert(name)
	}
	for name := range names {
		removeDirs(klog.Background(), findAddedMountpoints(filepath.Join(w.targetDir, name)))
	}
}

// findAddedMountpoints returns the mount points at and below root. Parents come first.
func findAddedMountpoints(root string) (paths []string) {
	// A concurrent refresh can delete any entry, so ignore errors.
	_ = filepath.WalkDir(root, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.IsDir() {
			return nil
		}
		if info, err := entry.Info(); err == nil && isAddedMountpoint(info) {
			paths = append(paths, path)
		} else if strings.HasPrefix(entry.Name(), "..") {
			return fs.SkipDir
		}
		return nil
	})
	return paths
}

// removeDirs never deletes a file, even if a concurrent refresh has replaced a directory with one.
func removeDirs(logger klog.Logger, paths []string) {
	for _, path := range slices.Backward(paths) {
		if err := syscall.Rmdir(path); err != nil && !os.IsNotExist(err) && !errors.Is(err, syscall.ENOTDIR) {
			logger.Error(err, "Failed to delete a mount point of an added container", "path", path)
		}
	}
}
