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
	"cmp"
	"encoding/json"
	"maps"
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/kubectl/pkg/cmd/util/podcmd"
	"k8s.io/kubectl/pkg/util/podutils"
	"k8s.io/utils/ptr"

	"dynamic-containers/client/dynamiccontainers"
)

// A placeholder is a short-lived container with one of these roles.
const (
	// pull has the new image and a command that does not exist.
	pull = "pull"
	// drain never becomes ready, which takes the pod out of its Services.
	drain = "drain"
	// stop has the resources of a terminating container, which preserves the QoS class and capacity.
	stop = "stop"
	// hold keeps a pod from completing if its containers are not restarted.
	hold = "hold"
)

// Placeholders lists the values of Request.SkipPlaceholders.
var Placeholders = []string{pull, drain, stop, hold}

const (
	roleVariable = "DYNAMIC_CONTAINER_PLACEHOLDER"
	// lease is the time from an update to the expiry of the record and the placeholders.
	lease = 30 * time.Second
	// nobody is the user of the pause image.
	nobody int64 = 65535
)

// placeholderSize is enough for the runtime to start a container.
var placeholderSize = v1.ResourceList{v1.ResourceCPU: resource.MustParse("50m"), v1.ResourceMemory: resource.MustParse("32Mi")}

func isPlaceholder(c v1.Container) bool {
	return variable(&c, roleVariable) != ""
}

func findPlaceholder(pod *v1.Pod, role string) *v1.Container {
	return findFunc(pod, func(c v1.Container) bool { return variable(&c, roleVariable) == role })
}

// update is a modified copy of a pod and its record. One request writes it.
type update struct {
	request *Request
	now     time.Time
	pod     *v1.Pod
	record  record
}

func (u *upgrade) edit() *update {
	return &update{request: u.request, now: u.now, pod: u.pod.DeepCopy(), record: ptr.Deref(u.record, record{})}
}

// put puts a container at the position of the replaced one. If that is nil, put appends it.
func (e *update) put(replaced, c *v1.Container, exempt bool) {
	if !e.record.hasAdded(*c) {
		c.Env = append(c.Env, e.record.marker())
	}
	containers := &e.pod.Spec.Containers
	if replaced == nil {
		*containers = append(*containers, *c)
	} else {
		name := replaced.Name
		*dynamiccontainers.FindContainer(*containers, name) = *c
		e.annotateRemoval(name)
	}
	delete(e.pod.Annotations, dynamiccontainers.DiscardAnnotationPrefix+c.Name)
	if exempt {
		metav1.SetMetaDataAnnotation(&e.pod.ObjectMeta, dynamiccontainers.ReadinessExemptAnnotationPrefix+c.Name, "true")
	}
}

// remove removes the container, which can be nil.
func (e *update) remove(c *v1.Container) {
	if c != nil {
		name := c.Name
		e.pod.Spec.Containers = slices.DeleteFunc(e.pod.Spec.Containers, func(c v1.Container) bool { return c.Name == name })
		e.annotateRemoval(name)
	}
}

// annotateRemoval deletes the annotations of a removed container, and discards its status (U7).
func (e *update) annotateRemoval(name string) {
	delete(e.pod.Annotations, dynamiccontainers.ReadinessExemptAnnotationPrefix+name)
	delete(e.pod.Annotations, dynamiccontainers.ExpiryAnnotationPrefix+name)
	if !e.request.Retain {
		metav1.SetMetaDataAnnotation(&e.pod.ObjectMeta, dynamiccontainers.DiscardAnnotationPrefix+name, "true")
	}
}

// noteHealth adds what is ready now to the record, while the old container still runs. A pod that
// has just started can become ready after its upgrade has begun.
func (e *update) noteHealth(old *v1.Container) {
	r := &e.record
	r.PodReady = r.PodReady || podutils.IsPodReady(e.pod)
	r.OldReady = r.OldReady || statusOf(e.pod, old.Name).Ready
	attempts := readyAttempts(e.pod, old.Name)
	maps.Copy(attempts, r.Attempts)
	r.Attempts = attempts
}

// noteStop records the attempt of the container that this update stops.
func (e *update) noteStop(c *v1.Container) {
	status := statusOf(e.pod, c.Name)
	e.record.Stopped = c.Name
	e.record.ContainerID = status.ContainerID
	e.record.ImageID = status.ImageID
	e.record.WasWaiting = startFailureReason(&status) != ""
}

// holdResources replaces the container with the placeholder stop, and saves the state.
func (e *update) holdResources(c *v1.Container, state State) *v1.Pod {
	e.addPlaceholder(stop, c)
	stopper := findPlaceholder(e.save(state), stop)
	stopper.Env = append(stopper.Env, v1.EnvVar{Name: recordVariable, Value: e.pod.Annotations[recordAnnotation]})
	return e.pod
}

// exchangeForNew replaces the container with the new one.
func (e *update) exchangeForNew(c *v1.Container) {
	if e.record.Method == Restart {
		find(e.pod, c.Name).Image = e.record.NewImage
		return
	}
	e.installNew(c, e.record.Exempt)
}

// installNew puts the new container in place of replaced, which can be nil, and adds its volumes.
func (e *update) installNew(replaced *v1.Container, exempt bool) {
	for _, volume := range e.request.Volumes {
		e.pod.Spec.Volumes = append(e.pod.Spec.Volumes, volume)
		e.record.Volumes = append(e.record.Volumes, volume.Name)
	}
	e.put(replaced, e.request.define(availableName(e.pod, e.request.New), &e.record.Old), exempt)
}

// exchangeForOld replaces the container, which can be nil, with a copy of the old one.
func (e *update) exchangeForOld(c *v1.Container) {
	if e.record.Method != Restart {
		restored := copyAs(availableName(e.pod, e.record.Old.Name), &e.record.Old)
		restored.Image = e.record.restoredImage()
		e.put(c, restored, e.record.Exempt)
	} else if c != nil {
		find(e.pod, c.Name).Image = e.record.restoredImage()
	}
}

// availableName returns the name or, if a container or a status has that name, an alias of it.
func availableName(pod *v1.Pod, name string) string {
	if dynamiccontainers.FindContainer(pod.Spec.Containers, name) == nil && dynamiccontainers.FindStatus(pod, name) == nil {
		return name
	}
	return generateName(pod, aliasPrefix(name))
}

// addPlaceholder adds a placeholder that meets the restricted Pod Security Standard. For the role
// stop, it replaces the container.
func (e *update) addPlaceholder(role string, container *v1.Container) {
	// A second user would make the kubelet relax the permissions of the service account token.
	podUser := ptr.Deref(e.pod.Spec.SecurityContext, v1.PodSecurityContext{}).RunAsUser
	user := cmp.Or(ptr.Deref(container.SecurityContext, v1.SecurityContext{}).RunAsUser, podUser, new(nobody))
	c := &v1.Container{
		Name:      generateName(e.pod, "swap-"+role+"-"),
		Image:     e.request.PlaceholderImage,
		Env:       []v1.EnvVar{{Name: roleVariable, Value: role}, dynamiccontainers.ExpiryMarker},
		Resources: smallestResources(e.pod, container),
		SecurityContext: &v1.SecurityContext{
			RunAsUser:                user,
			RunAsNonRoot:             new(*user != 0),
			AllowPrivilegeEscalation: new(false),
			ReadOnlyRootFilesystem:   new(true),
			Capabilities:             &v1.Capabilities{Drop: []v1.Capability{"ALL"}},
			SeccompProfile:           &v1.SeccompProfile{Type: v1.SeccompProfileTypeRuntimeDefault},
		},
	}
	if e.record.CopiesResources {
		c.Resources = v1.ResourceRequirements{Requests: cpuAndMemory(container.Resources.Requests), Limits: cpuAndMemory(container.Resources.Limits)}
	}
	// Istio rewrites every other type of probe.
	neverReady := &v1.Probe{InitialDelaySeconds: 1 << 30, Exec: &v1.ExecAction{Command: []string{"/never-ready"}}}
	switch role {
	case pull:
		replacement := e.request.define(e.request.New, container)
		c.Image, c.ImagePullPolicy = replacement.Image, replacement.ImagePullPolicy
		c.Command = []string{"/placeholder-that-only-pulls-the-image"}
		c.RestartPolicy = new(v1.ContainerRestartPolicyNever)
		e.put(nil, c, true)
	case hold:
		e.put(nil, c, true)
	case drain:
		c.ReadinessProbe = neverReady
		e.put(nil, c, false)
	case stop:
		c.ReadinessProbe = neverReady
		c.Resources = v1.ResourceRequirements{Requests: container.Resources.Requests, Limits: container.Resources.Limits}
		e.put(container, c, e.record.Exempt)
	}
}

// smallestResources returns the smallest resources that preserve the pod's QoS class. They name the
// same resources as those of the container, because a quota can require that.
func smallestResources(pod *v1.Pod, container *v1.Container) (resources v1.ResourceRequirements) {
	if pod.Spec.Resources != nil {
		return resources
	}
	if pod.Status.QOSClass == v1.PodQOSGuaranteed {
		return v1.ResourceRequirements{Requests: placeholderSize, Limits: placeholderSize}
	}
	resources = v1.ResourceRequirements{Requests: v1.ResourceList{}, Limits: v1.ResourceList{}}
	for name, size := range placeholderSize {
		if _, ok := container.Resources.Requests[name]; ok {
			resources.Requests[name] = resource.Quantity{}
		}
		if limit := container.Resources.Limits[name]; !limit.IsZero() {
			resources.Limits[name] = size
		}
	}
	return resources
}

func cpuAndMemory(resources v1.ResourceList) v1.ResourceList {
	result := resources.DeepCopy()
	maps.DeleteFunc(result, func(name v1.ResourceName, _ resource.Quantity) bool {
		return name != v1.ResourceCPU && name != v1.ResourceMemory
	})
	return result
}

// save returns the pod with the record in the state, and with a new lease.
func (e *update) save(state State) *v1.Pod {
	e.record.State = state
	e.record.Expiry = e.now.Add(lease).UTC().Truncate(time.Second)
	data, _ := json.Marshal(e.record) // API types always have an encoding.
	metav1.SetMetaDataAnnotation(&e.pod.ObjectMeta, recordAnnotation, string(data))
	// prune removes the placeholders of a killed command, and leaves the new container unverified. If
	// the pod has neither container, prune must leave the only way to restore one.
	mayExpire := findPlaceholder(e.pod, stop) == nil
	for _, c := range e.pod.Spec.Containers {
		key := dynamiccontainers.ExpiryAnnotationPrefix + c.Name
		if isPlaceholder(c) && mayExpire {
			e.pod.Annotations[key] = e.record.Expiry.Format(time.RFC3339)
		} else if isPlaceholder(c) {
			delete(e.pod.Annotations, key)
		}
	}
	e.updateDefaultContainer()
	return e.pod
}

// updateDefaultContainer makes kubectl default to the successor of a container that is gone.
func (e *update) updateDefaultContainer() {
	name, current := e.pod.Annotations[podcmd.DefaultContainerAnnotationName], e.record.current(e.pod)
	if name == "" || current == nil || dynamiccontainers.FindContainer(e.pod.Spec.Containers, name) != nil {
		return
	}
	if name == e.record.Old.Name || name == e.record.Stopped {
		e.pod.Annotations[podcmd.DefaultContainerAnnotationName] = current.Name
	}
}

// returnToService ends a withdrawal or a rollback. The note follows the reason in the pod's result.
func (e *update) returnToService(note string) *v1.Pod {
	if e.record.Failure != "" {
		e.record.Failure += note
	} else if e.record.SkipReason != "" {
		e.record.SkipReason += note
	}
	e.removeLeftovers()
	return e.save(Returning)
}

// clear returns the pod without the record and the leftovers.
func (e *update) clear() *v1.Pod {
	e.removeLeftovers()
	return e.deleteRecord()
}

func (e *update) deleteRecord() *v1.Pod {
	delete(e.pod.Annotations, recordAnnotation)
	return e.pod
}

// removeLeftovers removes the placeholders, and the volumes that only a removed container has used.
// Until now, those volumes have kept their data for a rollback.
func (e *update) removeLeftovers() {
	for _, c := range slices.Clone(e.pod.Spec.Containers) {
		if isPlaceholder(c) {
			e.remove(&c)
		}
	}
	withRemoved := e.pod.DeepCopy()
	// The record would reserve the volumes of the old container.
	delete(withRemoved.Annotations, recordAnnotation)
	removed := v1.Container{VolumeMounts: slices.Clone(e.record.Old.VolumeMounts)}
	for _, name := range e.record.Volumes {
		removed.VolumeMounts = append(removed.VolumeMounts, v1.VolumeMount{Name: name})
	}
	withRemoved.Spec.Containers = append(withRemoved.Spec.Containers, removed)
	orphaned := dynamiccontainers.OrphanedVolumes(withRemoved, removed.Name)
	e.pod.Spec.Volumes = slices.DeleteFunc(e.pod.Spec.Volumes, func(v v1.Volume) bool { return slices.Contains(orphaned, v.Name) })
}
