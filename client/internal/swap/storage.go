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

package swap

import (
	"fmt"
	"path"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"
)

// RunsBoth returns true if the new container can start before the old one has terminated.
func (r *Request) RunsBoth() bool {
	return r.Method == Overlap || (r.Method == Replace && slices.Contains(r.SkipPlaceholders, stop))
}

// sharedStorageError returns an error if two versions could write to the same persistent files.
// Most software assumes that it is the only writer, and ReadWriteOncePod allows two containers.
func (u *upgrade) sharedStorageError(old *v1.Container) error {
	if !u.request.RunsBoth() || u.request.AllowSharedStorage {
		return nil
	}
	replacement := u.request.define(u.request.New, old)
	if _, admitted := u.admitted(); admitted != nil {
		// Admission can add mounts.
		replacement = admitted
	}
	fix := "use --in-place"
	if u.request.Method == Replace {
		fix = "do not skip the placeholder stop"
	}
	for _, written := range writableLocations(u.pod, old) {
		if slices.ContainsFunc(writableLocations(u.pod, replacement), written.overlaps) {
			return fmt.Errorf("containers %s and %s would both write to volume %s, whose files persist; to stop %[1]s first, %[4]s; if two versions can share its files, use --overlap",
				old.Name, u.request.New, written.volume, fix)
		}
	}
	return nil
}

// location is a file or a directory that outlasts a container.
type location struct {
	// volume is the name in the pod. Two volumes can have the same storage.
	volume string
	// storage identifies a file system or a device, and path is an absolute path in that.
	storage, path string
}

// overlaps returns true if one location contains the other.
func (l location) overlaps(other location) bool {
	a, b := strings.TrimSuffix(l.path, "/")+"/", strings.TrimSuffix(other.path, "/")+"/"
	return l.storage == other.storage && (strings.HasPrefix(a, b) || strings.HasPrefix(b, a))
}

// writableLocations returns the persistent locations to which the container can write.
func writableLocations(pod *v1.Pod, c *v1.Container) (locations []location) {
	mounts := slices.Clone(c.VolumeMounts)
	for _, device := range c.VolumeDevices {
		mounts = append(mounts, v1.VolumeMount{Name: device.Name})
	}
	for _, mount := range mounts {
		i := slices.IndexFunc(pod.Spec.Volumes, func(v v1.Volume) bool { return v.Name == mount.Name })
		if i < 0 || mount.ReadOnly {
			continue
		}
		// Only the kubelet can expand a subPathExpr, so such a mount counts as the whole volume.
		if storage, root := writableStorage(&pod.Spec.Volumes[i]); storage != "" {
			locations = append(locations, location{volume: mount.Name, storage: storage, path: path.Join("/", root, mount.SubPath)})
		}
	}
	return locations
}

// writableStorage returns the storage of the volume and its path there. The storage is "" if the
// volume is read-only, or has no persistent data.
func writableStorage(volume *v1.Volume) (storage, root string) {
	switch {
	case volume.EmptyDir != nil, volume.ConfigMap != nil, volume.Secret != nil, volume.Projected != nil, volume.DownwardAPI != nil, volume.Image != nil:
		return "", ""
	case volume.HostPath != nil:
		if kind := ptr.Deref(volume.HostPath.Type, ""); kind == v1.HostPathSocket || kind == v1.HostPathCharDev {
			return "", ""
		}
		return "host", volume.HostPath.Path
	case volume.PersistentVolumeClaim != nil:
		if volume.PersistentVolumeClaim.ReadOnly {
			return "", ""
		}
		return "claim/" + volume.PersistentVolumeClaim.ClaimName, ""
	case volume.CSI != nil && ptr.Deref(volume.CSI.ReadOnly, false), volume.NFS != nil && volume.NFS.ReadOnly:
		return "", ""
	}
	// This is an ephemeral volume, or an inline one such as NFS.
	return "volume/" + volume.Name, ""
}
