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

package dynamicmodel

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/intstr"
	utilrand "k8s.io/apimachinery/pkg/util/rand"
	imageutils "k8s.io/kubernetes/test/utils/image"
	"k8s.io/utils/ptr"
)

const (
	// journalVolume holds one file per container, to which the container and its preStop hook append
	// the events start, hook, term and exit.
	journalVolume = "journal"
	// hookVolume is mounted only by added containers, so the kubelet mounts it in a running pod.
	hookVolume = "hook"
	// portName is the name by which the pod's Service refers to the port of a container.
	portName = "http"
	// gracePeriod is the pod's termination grace period, in seconds.
	gracePeriod = 10
)

// behavior defines how a container terminates.
type behavior struct {
	name    string
	hasHook bool
	// onTerm is the shell command that the container runs after it receives SIGTERM.
	onTerm string
	// events is the expected journal of a removed container.
	events []string
}

var (
	quick      = behavior{name: "quick", onTerm: "exit 0", events: []string{"start", "term"}}
	graceful   = behavior{name: "graceful", hasHook: true, onTerm: "sleep 2; echo exit >>/journal/$0; exit 0", events: []string{"start", "hook", "term", "exit"}}
	ignoreTerm = behavior{name: "ignore-term", hasHook: true, onTerm: "true", events: []string{"start", "hook", "term"}}
)

// container is the model of a container.
type container struct {
	name     string
	behavior behavior
	// port is unique within the pod. 0 means no port.
	port int32
	// id is the ID of the runtime container. It is empty until the pod has converged with this
	// container.
	id string
}

func (c *container) spec() v1.Container {
	script := fmt.Sprintf("trap 'echo term >>/journal/$0; %s' TERM; echo start >>/journal/$0; while :; do sleep 3600 & wait; done", c.behavior.onTerm)
	spec := v1.Container{
		Name:         c.name,
		Image:        imageutils.GetE2EImage(imageutils.BusyBox),
		Command:      []string{"sh", "-c", script, c.name},
		VolumeMounts: []v1.VolumeMount{{Name: journalVolume, MountPath: "/journal"}},
		Resources:    v1.ResourceRequirements{Requests: v1.ResourceList{v1.ResourceCPU: resource.MustParse("5m")}},
	}
	if c.port != 0 {
		spec.Ports = []v1.ContainerPort{{Name: portName, ContainerPort: c.port}}
	}
	if c.behavior.hasHook {
		spec.VolumeMounts = append(spec.VolumeMounts, v1.VolumeMount{Name: hookVolume, MountPath: "/hook"})
		spec.Lifecycle = &v1.Lifecycle{PreStop: &v1.LifecycleHandler{
			Exec: &v1.ExecAction{Command: []string{"sh", "-c", "echo hook >>/journal/$0", c.name}},
		}}
	}
	return spec
}

// pod is the model of a pod.
type pod struct {
	*cluster
	name string
	uid  types.UID
	// containers holds the desired containers, in the order of the spec. The first container is never
	// removed.
	containers []*container
	// removed holds the containers that were removed since the pod last converged.
	removed []*container
	// interrupted is true if the kubelet or the runtime was killed since the pod last converged.
	interrupted bool
	// serial is the number in the name of the most recently created container.
	serial int32
}

// newPod creates a pod, and a Service that targets the named port of containers that are added
// later.
func newPod(c *cluster) (*pod, error) {
	p := &pod{cluster: c, name: "p-" + utilrand.String(5)}
	p.containers = []*container{p.newContainer(quick, false)}
	emptyDir := v1.VolumeSource{EmptyDir: &v1.EmptyDirVolumeSource{}}
	meta := metav1.ObjectMeta{Name: p.name, Labels: map[string]string{"pod": p.name}}
	created, err := c.client.CoreV1().Pods(c.namespace).Create(context.Background(), &v1.Pod{
		ObjectMeta: meta,
		Spec: v1.PodSpec{
			Containers:                    []v1.Container{p.containers[0].spec()},
			TerminationGracePeriodSeconds: ptr.To[int64](gracePeriod),
			Volumes:                       []v1.Volume{{Name: journalVolume, VolumeSource: emptyDir}, {Name: hookVolume, VolumeSource: emptyDir}},
		},
	}, metav1.CreateOptions{})
	if err != nil {
		return nil, err
	}
	p.uid = created.UID
	_, err = c.client.CoreV1().Services(c.namespace).Create(context.Background(), &v1.Service{
		ObjectMeta: meta,
		Spec:       v1.ServiceSpec{Selector: meta.Labels, Ports: []v1.ServicePort{{Port: 80, TargetPort: intstr.FromString(portName)}}},
	}, metav1.CreateOptions{})
	return p, err
}

func (p *pod) newContainer(b behavior, hasPort bool) *container {
	p.serial++
	c := &container{name: fmt.Sprintf("c%d-%s", p.serial, b.name), behavior: b}
	if hasPort {
		c.port = 8000 + p.serial
	}
	return c
}

// update adds and removes containers in one request to pods/dynamic.
func (p *pod) update(added, removed []*container) error {
	p.log("add %v, remove %v", names(added), names(removed))
	var entries []any
	for _, c := range added {
		entries = append(entries, c.spec())
	}
	for _, c := range removed {
		entries = append(entries, map[string]string{"name": c.name, "$patch": "delete"})
	}
	p.removed = append(p.removed, removed...)
	p.containers = slices.DeleteFunc(slices.Concat(p.containers, added), func(c *container) bool { return slices.Contains(removed, c) })
	var order []map[string]string
	for _, c := range p.containers {
		order = append(order, map[string]string{"name": c.name})
	}
	patch, err := json.Marshal(map[string]any{"spec": map[string]any{"containers": entries, "$setElementOrder/containers": order}})
	if err != nil {
		return err
	}
	_, err = p.client.CoreV1().Pods(p.namespace).Patch(context.Background(), p.name, types.StrategicMergePatchType, patch, metav1.PatchOptions{}, "dynamic")
	return err
}

// addAndWait adds the containers and waits until the pod has converged.
func (p *pod) addAndWait(added ...*container) error {
	if err := p.update(added, nil); err != nil {
		return err
	}
	return p.waitForConvergence()
}

// removeAndWait removes the containers and waits until the pod has converged.
func (p *pod) removeAndWait(removed ...*container) error {
	if err := p.update(nil, removed); err != nil {
		return err
	}
	return p.waitForConvergence()
}

// served returns the container that backs the pod's Service, or nil.
func (p *pod) served() *container {
	for _, c := range p.containers {
		if c.port != 0 {
			return c
		}
	}
	return nil
}

func names(containers []*container) []string {
	var all []string
	for _, c := range containers {
		all = append(all, c.name)
	}
	return all
}

// log prints a message immediately and with a timestamp, so that it can be correlated with the
// component logs.
func (p *pod) log(format string, args ...any) {
	fmt.Printf("%s %s: %s\n", time.Now().Format("15:04:05.000"), p.name, fmt.Sprintf(format, args...))
}

// logViolation logs the error with the pod's status.
func (p *pod) logViolation(err error) {
	current, _ := p.client.CoreV1().Pods(p.namespace).Get(context.Background(), p.name, metav1.GetOptions{})
	status, _ := json.MarshalIndent(current.Status, "", "  ")
	p.log("VIOLATION: %v\n%s", err, status)
}
