//go:build linux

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

package dynamicsim

import (
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	v1 "k8s.io/api/core/v1"
	"k8s.io/component-helpers/podcontainers"
	podutil "k8s.io/kubernetes/pkg/api/v1/pod"
	volumeutil "k8s.io/kubernetes/pkg/volume/util"
)

// This file has the volumes that are added to running pods, and the rules for them. Each container
// writes the ID of its emptyDir volume into that volume, so that the rules can tell whether data
// was lost, or leaked to a later volume with the same name.

// dynamicVolumeName matches the volumes that an update adds together with their first container.
var dynamicVolumeName = regexp.MustCompile(`^(scratch|config|missing)-\w+$`)

// buildVolume returns an emptyDir, or a volume of the ConfigMap that the name begins with.
func buildVolume(name string) v1.Volume {
	kind, _, _ := strings.Cut(name, "-")
	if kind == "scratch" {
		return v1.Volume{Name: name, VolumeSource: v1.VolumeSource{EmptyDir: &v1.EmptyDirVolumeSource{}}}
	}
	source := &v1.ConfigMapVolumeSource{LocalObjectReference: v1.LocalObjectReference{Name: kind}}
	return v1.Volume{Name: name, VolumeSource: v1.VolumeSource{ConfigMap: source}}
}

// updateVolumes adds the dynamic volumes that the pod's containers mount. Unless keep is true, it
// removes the other dynamic volumes.
func updateVolumes(pod *v1.Pod, keep bool) {
	mounts, _, _ := volumeutil.GetPodVolumeNames(pod, false)
	pod.Spec.Volumes = slices.DeleteFunc(pod.Spec.Volumes, func(v v1.Volume) bool {
		return !keep && dynamicVolumeName.MatchString(v.Name) && !mounts.Has(v.Name)
	})
	for _, name := range slices.Sorted(maps.Keys(mounts)) {
		if podcontainers.FindVolume(pod.Spec.Volumes, name) == nil {
			// Insert at the front, so that the indices of the other volumes change.
			pod.Spec.Volumes = slices.Insert(pod.Spec.Volumes, 0, buildVolume(name))
		}
	}
}

// volumeHistory is a dynamic volume from its addition on. Unlike its name, its ID is never reused.
type volumeHistory struct {
	v1.Volume
	id string
	// users holds the specIDs of the containers that mount the volume.
	users   []string
	removed bool
	// used is true once a container has started with the volume.
	used bool
}

// observeVolumes records a new generation of the pod.
func (p *podHistory) observeVolumes(old *v1.Pod) {
	changes := podcontainers.DiffVolumes(p.pod.Spec.Volumes, old.Spec.Volumes)
	for _, i := range changes.Added {
		p.volumes = append(p.volumes, &volumeHistory{Volume: changes.New[i], id: strconv.Itoa(len(p.volumes))})
	}
	for _, v := range p.volumes {
		if podcontainers.FindVolume(p.pod.Spec.Volumes, v.Name) == nil {
			v.removed = true
		}
		if v.removed {
			continue
		}
		for c := range podutil.ContainerIter(&p.pod.Spec, podutil.AllContainers) {
			if len(c.VolumeMounts) > 0 && c.VolumeMounts[0].Name == v.Name && findSpec(old, specID(c)) == nil {
				v.users = append(v.users, specID(c))
			}
		}
	}
}

// volumeDir returns the volume's directory in the root directory of the latest kubelet.
func (k *checker) volumeDir(p *podHistory, v *volumeHistory) string {
	plugin := "kubernetes.io~configmap"
	if v.EmptyDir != nil {
		plugin = "kubernetes.io~empty-dir"
	}
	return filepath.Join(k.w.rootDir(), "pods", p.name, "volumes", plugin, v.Name)
}

// isIntact returns true if the volume's directory exists and has the data of its containers.
func (k *checker) isIntact(p *podHistory, v *volumeHistory) bool {
	if v.EmptyDir != nil && v.used {
		data, _ := os.ReadFile(filepath.Join(k.volumeDir(p, v), "id"))
		return string(data) == v.id
	}
	return exists(k.volumeDir(p, v))
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

// checkVolumesAtStart checks the volume of a container that has started, and writes to it.
func (k *checker) checkVolumesAtStart(p *podHistory, a *attempt) {
	v := find(p.volumes, func(v *volumeHistory) bool { return slices.Contains(v.users, a.script.name) })
	if v == nil || p.gone {
		return
	}
	file := filepath.Join(k.volumeDir(p, v), "id")
	switch {
	case !k.isIntact(p, v):
		k.report(p.name, "Volumes/MissingAtStart", "%s started, but volume %s is not mounted or has lost its data", a.id, v.Name)
	case !v.used && exists(file):
		k.report(p.name, "Volumes/DataLeaked", "%s sees the data of an earlier volume named %s", a.id, v.Name)
	case v.EmptyDir != nil:
		must(os.WriteFile(file, []byte(v.id), 0o644))
	}
	v.used = true
}

// checkVolumes runs with each periodic check.
func (k *checker) checkVolumes(p *podHistory) {
	if p.gone {
		if slices.ContainsFunc(p.volumes, func(v *volumeHistory) bool { return exists(k.volumeDir(p, v)) }) {
			k.expectEventually(p, "Volumes/LeakedAfterDeletion", "the unmount of the pod's volumes")
		}
		return
	}
	for i, v := range p.volumes {
		running := false
		busy := false
		for _, id := range v.users {
			if s := p.specs[id]; s != nil {
				running = running || s.running() != nil
				busy = busy || k.isBusy(p, s)
			}
		}
		// A volume in the spec retains its data for later containers.
		isRetained := v.used && !v.removed && !k.mayBeTerminating(p)
		switch mustExist := running || isRetained; {
		case mustExist && !k.isIntact(p, v):
			k.report(p.name, "Volumes/DataLost", "volume %s is unmounted or has lost its data, but is in the spec or in use", v.Name)
		case k.mayBeTerminating(p) || p.allocated() == nil || !k.isInitialized(p):
		case mustExist:
			want := v1.PodVolumeStatus{Name: v.Name, HostPhase: v1.VolumeHostPhaseHostMounted}
			if podcontainers.FindVolume(p.allocated().Spec.Volumes, v.Name) == nil {
				want.HostPhase = v1.VolumeHostPhaseUnmounting
			}
			if !slices.Contains(p.pod.Status.VolumeStatuses, want) {
				k.expectPromptly(p, "Volumes/StatusLate", "the phase "+string(want.HostPhase)+" of "+v.Name, 0)
			}
		case busy || !v.removed || podcontainers.FindVolume(p.allocated().Spec.Volumes, v.Name) != nil:
		case slices.ContainsFunc(p.volumes[i+1:], func(later *volumeHistory) bool { return later.Name == v.Name }):
			// The directory and the status belong to the later volume.
		case exists(k.volumeDir(p, v)):
			k.expectPromptly(p, "Volumes/UnmountLate", "the unmount of "+v.Name, 0)
		case podcontainers.HasVolumeStatus(p.pod, v.Name):
			k.expectPromptly(p, "Volumes/StatusLate", "the removal of the status of "+v.Name, 0)
		}
	}
}
