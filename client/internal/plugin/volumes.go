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

package plugin

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"path"
	"slices"
	"strings"

	"github.com/distribution/reference"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/validation"
	"k8s.io/cli-runtime/pkg/printers"

	"dynamic-containers/client/dynamiccontainers"
)

const volumeFormats = "secret:NAME:PATH, configmap:NAME:PATH, image:IMAGE:PATH, emptydir[:SIZE]:PATH or memory[:SIZE]:PATH"

// none is an empty cell in a table.
const none = "<none>"

// mountVolumes mounts a new volume into the container for each value of --volume. The next update
// adds these volumes. If the container has a mount at the same path, renameSuppliedVolumes has
// named the new volume.
func (o *updateOptions) mountVolumes(container *corev1.Container, values []string) error {
	o.newVolumes = nil
	for i, value := range values {
		kind, name, mountPath := splitVolume(value)
		if mountPath == "" {
			return fmt.Errorf("invalid --volume %q: expected %s, with an absolute PATH", value, volumeFormats)
		}
		source, err := volumeSource(kind, name)
		if err == nil && strings.Contains(mountPath, ":") {
			err = errors.New("PATH must come last; Secret, ConfigMap and image volumes are always read-only")
		}
		if err != nil {
			return fmt.Errorf("invalid --volume %q: %w", value, err)
		}
		if slices.ContainsFunc(values[:i], func(earlier string) bool { return isVolumeAt(earlier, mountPath) }) {
			return fmt.Errorf("invalid --volume %q: another --volume has the same PATH", value)
		}
		var volume corev1.Volume
		if mount := findMount(container, mountPath); mount != nil {
			volume = corev1.Volume{Name: mount.Name, VolumeSource: source}
		} else {
			volume = dynamiccontainers.Mount(container, mountPath, source)
		}
		o.newVolumes = append(o.newVolumes, volume)
	}
	o.Client = o.Client.WithVolumes(o.newVolumes...)
	return nil
}

// renameSuppliedVolumes gives a new name to each volume of a file that --volume supplies. Any
// other use of that volume gets the new name too, unless it has its own --volume. That use would
// otherwise refer to a volume of the pod that happens to have the file's name.
func renameSuppliedVolumes(file *corev1.Container, values []string) {
	renamed := map[string]string{}
	for i := range file.VolumeMounts {
		mount := &file.VolumeMounts[i]
		if slices.ContainsFunc(values, func(value string) bool { return isVolumeAt(value, mount.MountPath) }) {
			name := dynamiccontainers.Mount(&corev1.Container{}, mount.MountPath, corev1.VolumeSource{}).Name
			renamed[mount.Name] = cmp.Or(renamed[mount.Name], name)
			mount.Name = name
		}
	}
	// A mount without a name shares no volume.
	delete(renamed, "")
	for i := range file.VolumeMounts {
		mount := &file.VolumeMounts[i]
		mount.Name = cmp.Or(renamed[mount.Name], mount.Name)
	}
	for _, variable := range file.Env {
		if from := variable.ValueFrom; from != nil && from.FileKeyRef != nil {
			from.FileKeyRef.VolumeName = cmp.Or(renamed[from.FileKeyRef.VolumeName], from.FileKeyRef.VolumeName)
		}
	}
}

// splitVolume splits a value of --volume. mountPath is empty unless the value has an absolute one.
func splitVolume(value string) (kind, name, mountPath string) {
	// An image reference can contain a colon, but not before a slash.
	before, after, ok := strings.Cut(value, ":/")
	if !ok {
		return "", "", ""
	}
	kind, name, _ = strings.Cut(before, ":")
	return kind, name, "/" + after
}

// isVolumeAt returns true if a value of --volume has that path.
func isVolumeAt(value, mountPath string) bool {
	_, _, own := splitVolume(value)
	return isSamePath(own, mountPath)
}

// findMount returns a pointer to the container's mount at the path, or nil if there is none.
func findMount(container *corev1.Container, mountPath string) *corev1.VolumeMount {
	for i := range container.VolumeMounts {
		if mount := &container.VolumeMounts[i]; isSamePath(mount.MountPath, mountPath) {
			return mount
		}
	}
	return nil
}

// isSamePath compares two mount paths. The kubelet resolves a relative one from the root.
func isSamePath(a, b string) bool {
	return path.Join("/", a) == path.Join("/", b)
}

func volumeSource(kind, name string) (source corev1.VolumeSource, err error) {
	switch kind = strings.ToLower(kind); {
	case (kind == "secret" || kind == "configmap") && len(validation.IsDNS1123Subdomain(name)) > 0:
		err = fmt.Errorf("%q is not a valid name of a %s", name, kind)
	case kind == "secret":
		source.Secret = &corev1.SecretVolumeSource{SecretName: name}
	case kind == "configmap":
		source.ConfigMap = &corev1.ConfigMapVolumeSource{Name: name}
	case kind == "image" && !reference.ReferenceRegexp.MatchString(name):
		err = reference.ErrReferenceInvalidFormat
	case kind == "image":
		source.Image = &corev1.ImageVolumeSource{Reference: name}
	case kind == "emptydir" || kind == "memory":
		source.EmptyDir = &corev1.EmptyDirVolumeSource{}
		if kind == "memory" {
			source.EmptyDir.Medium = corev1.StorageMediumMemory
		}
		if name != "" {
			size, err := resource.ParseQuantity(name)
			if err != nil || size.Sign() <= 0 {
				return source, errors.New("SIZE must be a positive quantity, such as 1Gi")
			}
			source.EmptyDir.SizeLimit = &size
		}
	default:
		err = fmt.Errorf("volumes of type %q cannot be added; expected %s", kind, volumeFormats)
	}
	return source, err
}

// withVolumes returns a suffix for the message about an update that adds or removes volumes.
func withVolumes(names []string) string {
	if len(names) == 0 {
		return ""
	}
	return " with " + strings.Join(names, ", ")
}

// printVolumes prints a table of the volumes that have a status, and of the removable volumes that
// no container mounts. It omits the service account token, and prints nothing if no volume is left.
func printVolumes(pod *corev1.Pod, statuses []dynamiccontainers.VolumeStatus, out io.Writer) error {
	table := &metav1.Table{ColumnDefinitions: []metav1.TableColumnDefinition{
		{Name: "Volume", Type: "string"},
		{Name: "Phase", Type: "string"},
		{Name: "Source", Type: "string"},
		{Name: "Mounts", Type: "string"},
	}}
	containers := slices.Concat(pod.Spec.InitContainers, pod.Spec.Containers, ephemeralContainers(pod))
	// The kubelet reports a volume only after a container has mounted it.
	statuses = slices.Clone(statuses)
	for _, volume := range pod.Spec.Volumes {
		hasStatus := slices.ContainsFunc(statuses, func(s dynamiccontainers.VolumeStatus) bool { return s.Name == volume.Name })
		if !hasStatus && describeSource(&volume.VolumeSource) != "" && len(mountsOf(containers, volume.Name)) == 0 {
			statuses = append(statuses, dynamiccontainers.VolumeStatus{Name: volume.Name, HostPhase: none})
		}
	}
	for _, status := range statuses {
		if strings.HasPrefix(status.Name, tokenVolumePrefix) {
			continue
		}
		var source string
		if i := slices.IndexFunc(pod.Spec.Volumes, func(v corev1.Volume) bool { return v.Name == status.Name }); i >= 0 {
			source = describeSource(&pod.Spec.Volumes[i].VolumeSource)
		}
		mounts := cmp.Or(strings.Join(mountsOf(containers, status.Name), ","), none)
		table.Rows = append(table.Rows, metav1.TableRow{Cells: []any{status.Name, status.HostPhase, source, mounts}})
	}
	if len(table.Rows) == 0 {
		return nil
	}
	if _, err := fmt.Fprintln(out); err != nil {
		return err
	}
	return printers.NewTablePrinter(printers.PrintOptions{}).PrintObj(table, out)
}

func ephemeralContainers(pod *corev1.Pod) (containers []corev1.Container) {
	for _, c := range pod.Spec.EphemeralContainers {
		containers = append(containers, corev1.Container(c.EphemeralContainerCommon))
	}
	return containers
}

// mountsOf returns each mount of the named volume as CONTAINER:PATH.
func mountsOf(containers []corev1.Container, volume string) (mounts []string) {
	for _, c := range containers {
		for _, mount := range c.VolumeMounts {
			if mount.Name == volume {
				mounts = append(mounts, c.Name+":"+mount.MountPath)
			}
		}
	}
	return mounts
}

// warnAboutRetainedSecrets warns about each volume with a Secret that only ephemeral containers
// mount after the named containers are removed. Such a volume can never be removed.
func (o *updateOptions) warnAboutRetainedSecrets(removed []string) {
	containers := slices.Concat(o.Pod.Spec.InitContainers, o.Pod.Spec.Containers)
	remaining := slices.DeleteFunc(slices.Clone(containers), func(c corev1.Container) bool { return slices.Contains(removed, c.Name) })
	for _, volume := range o.Pod.Spec.Volumes {
		losesLastMount := len(mountsOf(containers, volume.Name)) > 0 && len(mountsOf(remaining, volume.Name)) == 0
		if !losesLastMount || !hasSecret(&volume) {
			continue
		}
		mounts := mountsOf(ephemeralContainers(o.Pod), volume.Name)
		if len(mounts) > 0 {
			o.warn("volume %s (%s) stays mounted, because an ephemeral container uses it (%s); later containers can read the Secret until you delete pod %s",
				volume.Name, describeSource(&volume.VolumeSource), strings.Join(mounts, ", "), o.Pod.Name)
		}
	}
}

// hasSecret returns true if the volume has the content of a Secret.
func hasSecret(volume *corev1.Volume) bool {
	if volume.Projected != nil {
		return slices.ContainsFunc(volume.Projected.Sources, func(s corev1.VolumeProjection) bool { return s.Secret != nil })
	}
	return volume.Secret != nil
}

// describeSource returns the source in the format of --volume, or "" if a volume of that type
// cannot be added or removed.
func describeSource(source *corev1.VolumeSource) string {
	switch {
	case source.Secret != nil:
		return "secret:" + source.Secret.SecretName
	case source.ConfigMap != nil:
		return "configmap:" + source.ConfigMap.Name
	case source.Image != nil:
		return "image:" + source.Image.Reference
	case source.Projected != nil:
		return "projected"
	case source.EmptyDir == nil:
		return ""
	case source.EmptyDir.Medium == corev1.StorageMediumMemory:
		return "memory"
	default:
		return "emptydir"
	}
}
