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
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/apimachinery/pkg/types"
	imageutils "k8s.io/kubernetes/test/utils/image"
)

// quickExitScript exits immediately on SIGTERM.
const quickExitScript = "trap 'exit 0' TERM; while :; do sleep 3600 & wait; done"

// slowExitScript exits 7 seconds after SIGTERM. That is long enough for the kubelet to restart and,
// together with a short preStop hook, less than the grace period.
const slowExitScript = `trap 'echo "$1 term" >>/journal/$0; sleep 7; echo "$1 stop" >>/journal/$0; exit 0' TERM; while :; do sleep 3600 & wait; done`

// ignoreTermScript logs SIGTERM but keeps running, so the container is killed when its grace period
// expires.
const ignoreTermScript = `trap 'echo "$1 term" >>/journal/$0' TERM; while :; do sleep 3600 & wait; done`

// behaviors defines the kinds of test containers. A container appends its lifecycle events (start,
// hook, term and stop), prefixed with its tag, to a journal file named after the container.
var behaviors = map[string]struct {
	script, preStop string
	runs            bool
}{
	"quick":            {script: quickExitScript, runs: true},
	"probed":           {script: quickExitScript, runs: true},
	"ignore-term":      {script: "trap '' TERM; while :; do sleep 3600; done", runs: true},
	"hook-ignore-term": {script: ignoreTermScript, preStop: "true", runs: true},
	"hook":             {script: slowExitScript, preStop: "sleep 1", runs: true},
	"slow-hook":        {script: slowExitScript, preStop: "sleep 60", runs: true},
	"crash":            {script: "exit 3"},
	"missing-image":    {}, // The image does not exist.
	"hanging-pull":     {}, // The image pull never completes.
}

const (
	journalVolume = "journal"
	lateVolume    = "late"
	// gracePeriod is the termination grace period of the pods, in seconds.
	gracePeriod = 10
)

// container is the model of a container.
type container struct {
	name, behavior string
	// tag distinguishes containers that have the same name.
	tag string
	// isEphemeral is true for an ephemeral container, which is never restarted or removed.
	isEphemeral bool
	// port is the container's port, which is unique within the pod. 0 means no port.
	port int32
	// reusesName is true if an earlier container had the same name. Until this container is running,
	// the status may belong to the earlier container.
	reusesName bool
	removed    bool
	// removedAt is when the removal request was sent.
	removedAt time.Time
	// terminatingSince is when the test first observed that the kubelet had allocated the removal.
	terminatingSince time.Time
	// removedUndisturbed is true if disturbed was false when the container was removed.
	removedUndisturbed bool
	// disturbed is true if something other than a removal may have stopped or restarted the container.
	disturbed bool
	// mayRestartUntil is the time until which the container may restart although it matches the spec.
	// This happens if its image was changed and then changed back.
	mayRestartUntil time.Time
	// id and restarts are the values reported when the container was first observed running.
	id       string
	restarts int32
}

// spec returns the container's initial spec.
func (c *container) spec(milliCPU int64) v1.Container {
	spec := v1.Container{
		Name:         c.name,
		Image:        imageutils.GetE2EImage(imageutils.BusyBox),
		Command:      []string{"sh", "-c", `echo "$1 start" >>/journal/$0; ` + behaviors[c.behavior].script, c.name, c.tag},
		VolumeMounts: []v1.VolumeMount{{Name: journalVolume, MountPath: "/journal"}},
		Resources: v1.ResourceRequirements{
			Requests: v1.ResourceList{v1.ResourceCPU: *resource.NewMilliQuantity(milliCPU, resource.DecimalSI)},
		},
	}
	if c.port != 0 {
		spec.Ports = []v1.ContainerPort{{Name: portName, ContainerPort: c.port}}
	}
	switch c.behavior {
	case "missing-image":
		spec.Image = "registry.invalid/missing:1"
	case "hanging-pull":
		spec.Image = hangingRegistry() + "/slow:1"
	}
	if c.behavior == "probed" {
		spec.ReadinessProbe = &v1.Probe{ProbeHandler: v1.ProbeHandler{Exec: &v1.ExecAction{Command: []string{"true"}}}, PeriodSeconds: 5, TimeoutSeconds: 30}
	}
	if preStop := behaviors[c.behavior].preStop; preStop != "" {
		spec.VolumeMounts = append(spec.VolumeMounts, v1.VolumeMount{Name: lateVolume, MountPath: "/late"})
		spec.Lifecycle = &v1.Lifecycle{PreStop: &v1.LifecycleHandler{
			Exec: &v1.ExecAction{Command: []string{"sh", "-c", fmt.Sprintf("echo '%s hook' >>/journal/%s; %s", c.tag, c.name, preStop)}},
		}}
	}
	return spec
}

// pod is the model of a pod.
type pod struct {
	name string
	uid  types.UID
	// lock serializes calls to recordAccepted.
	lock sync.Mutex
	// accepted holds the summary of each spec that the API server has accepted, by generation.
	accepted map[int64]string
	// generation and spec describe the latest accepted spec.
	generation int64
	spec       v1.PodSpec
	// cpu is the latest CPU request of each container. runningCPU and allocatedCPU are the total
	// requests of the running containers and of the allocated spec in the last snapshot. All values
	// are in millicores.
	cpu                      map[string]int64
	runningCPU, allocatedCPU int64
	// containers holds the current and removed containers, in the order in which they were added.
	containers []*container
	// allocated is the oldest generation that may still be allocated.
	allocated int64
	// inNewSandbox is true from when the test stops the sandbox until the pod converges. In a new
	// sandbox, containers start in spec order, so a hanging image pull blocks all later containers.
	inNewSandbox bool
}

// summary returns a canonical string of the container fields that the test changes.
func summary(containers []v1.Container) string {
	var parts []string
	for _, c := range containers {
		tag := c.Command[len(c.Command)-1]
		parts = append(parts, fmt.Sprintf("%s/%s=%s/%s", c.Name, tag, c.Image[strings.LastIndex(c.Image, "/")+1:], c.Resources.Requests.Cpu()))
	}
	slices.Sort(parts)
	return strings.Join(parts, " ")
}

// recordAccepted updates the model with the API server's response to a successful request.
func (p *pod) recordAccepted(response *v1.Pod) {
	p.lock.Lock()
	defer p.lock.Unlock()
	p.accepted[response.Generation] = summary(response.Spec.Containers)
	for _, c := range response.Spec.Containers {
		p.cpu[c.Name] = c.Resources.Requests.Cpu().MilliValue()
	}
	if response.Generation >= p.generation {
		p.generation, p.spec = response.Generation, response.Spec
	}
}

// find returns the latest container with the given name, or nil.
func (p *pod) find(name string) *container {
	for _, c := range slices.Backward(p.containers) {
		if c.name == name {
			return c
		}
	}
	return nil
}

// regularContainers returns the current and removed regular containers, starting with the pod's
// first container.
func (p *pod) regularContainers() []*container {
	return slices.DeleteFunc(slices.Clone(p.containers), func(c *container) bool { return c.isEphemeral })
}

// current returns the regular containers in the desired spec, starting with the pod's first
// container.
func (p *pod) current() []*container {
	return slices.DeleteFunc(p.regularContainers(), func(c *container) bool { return c.removed })
}

// disturb marks the containers that may be affected by a node failure that started at the given
// time. A starting container may lose an attempt. A terminating container may skip or repeat its
// preStop hook.
func (m *machine) disturb(p *pod, since time.Time) {
	for _, c := range p.containers {
		termination, hasTerminated := m.history.terminatedState(c.id)
		// API timestamps have a resolution of one second.
		terminatedBefore := hasTerminated && termination.FinishedAt.Time.Before(since.Add(-time.Second))
		c.disturbed = c.disturbed || c.id == "" || c.removed && !terminatedBefore
	}
}
