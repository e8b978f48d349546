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
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/kubectl/pkg/cmd/util/podcmd"
	"k8s.io/utils/ptr"

	"dynamic-containers/client/dynamiccontainers"
)

// A placeholder is a temporary container with one of these roles.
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
	*upgrade
	pod    *v1.Pod
	record record
}

func (u *upgrade) edit() *update {
	return &update{upgrade: u, pod: u.Pod.DeepCopy(), record: ptr.Deref(u.record, record{})}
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
		*dynamiccontainers.FindContainer(*containers, replaced.Name) = *c
		e.deleteAnnotations(replaced.Name)
	}
	if exempt {
		metav1.SetMetaDataAnnotation(&e.pod.ObjectMeta, dynamiccontainers.ReadinessExemptAnnotationPrefix+c.Name, "true")
	}
}

// remove removes the container, which can be nil.
func (e *update) remove(c *v1.Container) {
	if c != nil {
		name := c.Name
		e.pod.Spec.Containers = slices.DeleteFunc(e.pod.Spec.Containers, func(c v1.Container) bool { return c.Name == name })
		e.deleteAnnotations(name)
	}
}

// deleteAnnotations deletes the annotations of a removed container.
func (e *update) deleteAnnotations(name string) {
	delete(e.pod.Annotations, dynamiccontainers.ReadinessExemptAnnotationPrefix+name)
	delete(e.pod.Annotations, dynamiccontainers.ExpiryAnnotationPrefix+name)
}

// install puts the new container or, in a rollback, a copy of the old one in place of replaced.
func (e *update) install(replaced *v1.Container, exempt bool) {
	c := copyAs(generateName(e.pod, aliasPrefix(e.record.Old.Name)), &e.record.Old)
	if e.record.Failure == "" {
		name := e.New
		if dynamiccontainers.FindStatus(e.pod, name) != nil {
			name = generateName(e.pod, aliasPrefix(name))
		}
		c = e.define(name, &e.record.Old)
		for _, volume := range e.Volumes {
			e.pod.Spec.Volumes = append(e.pod.Spec.Volumes, volume)
			e.record.Volumes = append(e.record.Volumes, volume.Name)
		}
	}
	e.put(replaced, c, exempt)
}

// addPlaceholder adds a placeholder that meets the restricted Pod Security Standard. For the role
// stop, it replaces the container.
func (e *update) addPlaceholder(role string, container *v1.Container) {
	// A second user would make the kubelet relax the permissions of the service account token.
	podUser := ptr.Deref(e.pod.Spec.SecurityContext, v1.PodSecurityContext{}).RunAsUser
	user := cmp.Or(ptr.Deref(container.SecurityContext, v1.SecurityContext{}).RunAsUser, podUser, new(nobody))
	c := &v1.Container{
		Name:      generateName(e.pod, "swap-"+role+"-"),
		Image:     e.PlaceholderImage,
		Env:       []v1.EnvVar{{Name: roleVariable, Value: role}, dynamiccontainers.ExpiryMarker},
		Resources: placeholderResources(e.pod, container),
		SecurityContext: &v1.SecurityContext{
			RunAsUser:                user,
			RunAsNonRoot:             new(*user != 0),
			AllowPrivilegeEscalation: new(false),
			ReadOnlyRootFilesystem:   new(true),
			Capabilities:             &v1.Capabilities{Drop: []v1.Capability{"ALL"}},
			SeccompProfile:           &v1.SeccompProfile{Type: v1.SeccompProfileTypeRuntimeDefault},
		},
	}
	// Istio rewrites every other type of probe.
	neverReady := &v1.Probe{InitialDelaySeconds: 1 << 30, ProbeHandler: v1.ProbeHandler{Exec: &v1.ExecAction{Command: []string{"/never-ready"}}}}
	switch role {
	case pull:
		replacement := e.define(e.New, container)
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

// placeholderResources returns the smallest resources that preserve the pod's QoS class. They name
// the same resources as those of the container, because a quota can require that.
func placeholderResources(pod *v1.Pod, container *v1.Container) (resources v1.ResourceRequirements) {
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

// save returns the pod with the record in the phase, and with a new lease.
func (e *update) save(phase phase) *v1.Pod {
	e.record.Phase = phase
	e.record.Expiry = e.now.Add(lease).UTC().Truncate(time.Second)
	data, _ := json.Marshal(e.record) // API types always have an encoding.
	metav1.SetMetaDataAnnotation(&e.pod.ObjectMeta, recordAnnotation, string(data))
	for _, c := range e.pod.Spec.Containers {
		key := dynamiccontainers.ExpiryAnnotationPrefix + c.Name
		if isPlaceholder(c) && phase == stopping {
			// The pod has neither container, so prune must leave the only way to restore one.
			delete(e.pod.Annotations, key)
		} else if isPlaceholder(c) {
			e.pod.Annotations[key] = e.record.Expiry.Format(time.RFC3339)
		}
	}
	if current := e.record.current(e.pod); current != nil && phase == verifying {
		if name := e.pod.Annotations[podcmd.DefaultContainerAnnotationName]; name == e.record.Old.Name || name != "" && name == e.record.Stopped {
			e.pod.Annotations[podcmd.DefaultContainerAnnotationName] = current.Name
		}
	}
	return e.pod
}

// clear returns the pod without the record, the placeholders and the volumes that only a removed
// container has used. Until now, those volumes have kept their data for a rollback.
func (e *update) clear() *v1.Pod {
	delete(e.pod.Annotations, recordAnnotation)
	for _, c := range e.Pod.Spec.Containers {
		if isPlaceholder(c) {
			e.remove(&c)
		}
	}
	withRemoved := e.pod.DeepCopy()
	removed := v1.Container{VolumeMounts: slices.Clone(e.record.Old.VolumeMounts)}
	for _, name := range e.record.Volumes {
		removed.VolumeMounts = append(removed.VolumeMounts, v1.VolumeMount{Name: name})
	}
	withRemoved.Spec.Containers = append(withRemoved.Spec.Containers, removed)
	orphaned := dynamiccontainers.OrphanedVolumes(withRemoved, removed.Name)
	e.pod.Spec.Volumes = slices.DeleteFunc(e.pod.Spec.Volumes, func(v v1.Volume) bool { return slices.Contains(orphaned, v.Name) })
	return e.pod
}
