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
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/validation"

	"dynamic-containers/client/dynamiccontainers"
	"dynamic-containers/client/internal/containerstatus"
	"dynamic-containers/client/internal/swaprecord"
)

const (
	// recordAnnotation holds a record as JSON. The library reads it too, so that no other removal
	// deletes a volume that the rollback needs.
	recordAnnotation = swaprecord.Annotation
	// recordVariable holds a copy of the record while the pod has neither container.
	recordVariable = "DYNAMIC_CONTAINER_SWAP_RECORD"
	// markerVariable is in the environment of each container that an upgrade adds. See record.marker.
	markerVariable = swaprecord.MarkerVariable
	// suffixLength is the length of the generated part of a container name.
	suffixLength = 5
)

// record is the state of an upgrade that must survive an interruption.
type record struct {
	State State `json:"state"`
	// Request identifies the command that is in charge.
	Request string `json:"request"`
	// Expiry is when another command may take over, and when prune may remove the placeholders.
	Expiry time.Time `json:"expiry"`

	Method Method `json:"method"`
	// Old is the container to restore. For Restart, it has only a name and an image.
	Old v1.Container `json:"old"`
	// Exempt is true if Old was exempt from pod readiness.
	Exempt bool `json:"exempt,omitempty"`
	// OldDigest pins the image of Old in a rollback, if its tag can move.
	OldDigest string `json:"oldDigest,omitempty"`
	// NewImage is the image of a Restart, as admission has rewritten it.
	NewImage string `json:"newImage,omitempty"`
	// Volumes lists the volumes that were added with the new container.
	Volumes []string `json:"volumes,omitempty"`
	// CopiesResources gives the placeholders the CPU and memory of the old container.
	CopiesResources bool `json:"copiesResources,omitempty"`

	// PodReady and OldReady are true if the pod and the old container were ready before the upgrade.
	PodReady bool `json:"podReady,omitempty"`
	OldReady bool `json:"oldReady,omitempty"`
	// Attempts has the runtime container ID of each container that must stay ready: the others that
	// were ready before the upgrade, and the new one after it has become ready.
	Attempts map[string]string `json:"attempts,omitempty"`
	// Disruptive is true after the upgrade was allowed to take the pod out of service.
	Disruptive bool `json:"disruptive,omitempty"`
	// Probed is true if the pod has stayed healthy throughout the state Probing.
	Probed bool `json:"probed,omitempty"`

	// Stopped, ContainerID and ImageID identify the attempt that was stopped last. NextImageID is
	// that of its successor, if known.
	Stopped     string `json:"stopped,omitempty"`
	ContainerID string `json:"containerID,omitempty"`
	ImageID     string `json:"imageID,omitempty"`
	NextImageID string `json:"nextImageID,omitempty"`
	// WasWaiting is true if that container was failing to start.
	WasWaiting bool `json:"wasWaiting,omitempty"`

	// Failure or SkipReason says why the upgrade is reverted. Without either, it then begins again.
	Failure    string `json:"failure,omitempty"`
	SkipReason string `json:"skipReason,omitempty"`
}

// readRecord returns the pod's record, or nil if it has no authentic one.
func readRecord(pod *v1.Pod) *record {
	values := []string{pod.Annotations[recordAnnotation]}
	if stopper := findPlaceholder(pod, stop); stopper != nil {
		values = append(values, variable(stopper, recordVariable))
	}
	for _, value := range values {
		r := &record{}
		if value != "" && json.Unmarshal([]byte(value), r) == nil && r.isAuthentic(pod) {
			return r
		}
	}
	return nil
}

// isAuthentic returns false if the record could make swap add or remove a container although it
// comes from a user who can only patch pods.
func (r *record) isAuthentic(pod *v1.Pod) bool {
	if !r.State.InProgress() {
		return false
	}
	hasAddedContainer := slices.ContainsFunc(pod.Spec.Containers, r.hasAdded)
	if findPlaceholder(pod, stop) != nil {
		// The pod has neither container, so only a state that installs one is valid.
		return hasAddedContainer && (r.State == Stopping || r.State == RollbackStopping)
	}
	// A Restart only changes an image, as any writer of the pod can. Returning changes nothing.
	return hasAddedContainer || r.Method == Restart || r.State == Returning
}

// isLive returns true if the record's command may still be running. No command writes an expiry
// far in the future, so such a record cannot block the others.
func (r *record) isLive(now time.Time) bool {
	return now.Before(r.Expiry) && r.Expiry.Before(now.Add(2*lease))
}

// variable returns the value of the container's environment variable, or "".
func variable(c *v1.Container, name string) string {
	if i := slices.IndexFunc(c.Env, func(v v1.EnvVar) bool { return v.Name == name }); i >= 0 {
		return c.Env[i].Value
	}
	return ""
}

// marker returns the variable that authenticates the record. A user who can patch pods can forge an
// annotation, but only pods/dynamic can write the environment of a container.
func (r *record) marker() v1.EnvVar {
	return v1.EnvVar{Name: markerVariable, Value: r.Old.Name + ":" + digest(r.Method, r.Old, r.Exempt)}
}

// hasAdded returns true if this upgrade has added the container.
func (r *record) hasAdded(c v1.Container) bool {
	value := variable(&c, markerVariable)
	return value != "" && value == r.marker().Value
}

// current returns the container that has taken the place of Old, or nil. For Restart, that is the
// same container.
func (r *record) current(pod *v1.Pod) *v1.Container {
	if r.Method == Restart {
		return find(pod, r.Old.Name)
	}
	return findFunc(pod, func(c v1.Container) bool { return !isPlaceholder(c) && r.hasAdded(c) })
}

func (r *record) restoredImage() string {
	if r.OldDigest == "" {
		return r.Old.Image
	}
	return r.Old.Image + "@" + r.OldDigest
}

func digest(values ...any) string {
	data, _ := json.Marshal(values) // API types always have an encoding.
	return fmt.Sprintf("%x", sha256.Sum256(data))[:32]
}

// definition returns a digest of the container that ignores its marker and all generated names.
func definition(c *v1.Container, volumes []v1.Volume) string {
	c = copyAs("", c)
	for i, mount := range c.VolumeMounts {
		for _, volume := range volumes {
			if volume.Name == mount.Name && strings.HasPrefix(volume.Name, dynamiccontainers.ContainerVolumePrefix) {
				c.VolumeMounts[i].Name = digest(volume.VolumeSource)
			}
		}
	}
	return digest(c)
}

// copyAs returns a copy of the container with another name and without a marker.
func copyAs(name string, c *v1.Container) *v1.Container {
	result := c.DeepCopy()
	result.Name = name
	result.Env = slices.DeleteFunc(result.Env, func(v v1.EnvVar) bool { return v.Name == markerVariable })
	for _, env := range result.Env {
		if env.ValueFrom != nil && env.ValueFrom.ResourceFieldRef != nil && env.ValueFrom.ResourceFieldRef.ContainerName == c.Name {
			env.ValueFrom.ResourceFieldRef.ContainerName = name
		}
	}
	return result
}

// generateName returns a name that no earlier generation of the pod has used.
func generateName(pod *v1.Pod, prefix string) string {
	return prefix + digest(pod.UID, pod.Generation)[:suffixLength]
}

// aliasPrefix returns the start of the names that stand in for a name that a retained status
// reserves.
func aliasPrefix(name string) string {
	const infix = "-swap-"
	if i := len(name) - suffixLength - len(infix); i > 0 && strings.HasPrefix(name[i:], infix) {
		name = name[:i]
	}
	return name[:min(len(name), validation.DNS1123LabelMaxLength-suffixLength-len(infix))] + infix
}

// isNamed returns true if actual is the name, or an alias of it.
func isNamed(actual, name string) bool {
	return actual == name || strings.HasPrefix(actual, aliasPrefix(name))
}

// find returns the regular or init container with the name, or else with an alias of it, or nil.
func find(pod *v1.Pod, name string) *v1.Container {
	for _, containers := range [][]v1.Container{pod.Spec.Containers, pod.Spec.InitContainers} {
		if c := dynamiccontainers.FindContainer(containers, name); c != nil {
			return c
		}
	}
	return findFunc(pod, func(c v1.Container) bool { return isNamed(c.Name, name) })
}

func findFunc(pod *v1.Pod, matches func(v1.Container) bool) *v1.Container {
	if i := slices.IndexFunc(pod.Spec.Containers, matches); i >= 0 {
		return &pod.Spec.Containers[i]
	}
	return nil
}

// statusOf returns the status of a regular or init container. It is empty if there is none.
func statusOf(pod *v1.Pod, name string) v1.ContainerStatus {
	if status := containerstatus.Find(name, pod.Status.ContainerStatuses, pod.Status.InitContainerStatuses); status != nil {
		return *status
	}
	return v1.ContainerStatus{Name: name}
}
