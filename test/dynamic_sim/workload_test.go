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
	"cmp"
	"fmt"
	"strconv"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/component-helpers/podcontainers"
	podutil "k8s.io/kubernetes/pkg/api/v1/pod"
	"k8s.io/utils/ptr"
)

// Containers, hooks and probes are shell scripts whose arguments determine their behavior. The fake
// runtime interprets the arguments, and a real runtime runs the script with the same result.
const (
	mainScript  = `trap 'sleep $3 & wait $!; exit $4' TERM; sleep $1 & wait $!; exit $2`
	hookScript  = `sleep $1; exit $2`
	probeScript = `test ! -e /tmp/$0`
)

// The names of hooks and probes are the $0 of their scripts.
const (
	postStart = "postStart"
	preStop   = "preStop"
	startup   = "startup"
	liveness  = "liveness"
	readiness = "readiness"
)

const (
	imageRepository = "registry.test/sim:"
	missingVolume   = "missing"
	probePeriod     = 5 * time.Second
	forever         = 1000 * time.Hour
	mebibyte        = 1 << 20
)

// A container with this image tag fails its startup probe, if it has one, for slowStartupTime. That
// is longer than the time limit for a restart in a dynamic pod.
const (
	slowStartupImage = "slowstartup"
	slowStartupTime  = 40 * time.Second
)

// These exit codes have a meaning in a containerSpec.
const (
	exitCodeRestartAll = 42
	// exitCodeTerminated is that of a process without a handler for SIGTERM.
	exitCodeTerminated = 143
	// With these exit codes, the runtime fails to run the container.
	exitCodeCannotStart    = 126
	exitCodeMissingCommand = 127
)

// script is the parsed command of a container, hook or probe.
type script struct {
	// name is the hook or probe. For a container, it is the specID.
	name      string
	duration  time.Duration
	exitCode  int32
	stopAfter time.Duration
	stopCode  int32
}

func (s script) command(text string) []string {
	seconds := func(d time.Duration) string { return strconv.FormatFloat(d.Seconds(), 'f', -1, 64) }
	return []string{"sh", "-c", text, s.name, seconds(s.duration), strconv.Itoa(int(s.exitCode)), seconds(s.stopAfter), strconv.Itoa(int(s.stopCode))}
}

func parseScript(command []string) script {
	duration, err := time.ParseDuration(command[4] + "s")
	must(err)
	exitCode, err := strconv.ParseInt(command[5], 10, 32)
	must(err)
	stopAfter, err := time.ParseDuration(command[6] + "s")
	must(err)
	stopCode, err := strconv.ParseInt(command[7], 10, 32)
	must(err)
	return script{name: command[3], duration: duration, exitCode: int32(exitCode), stopAfter: stopAfter, stopCode: int32(stopCode)}
}

// specID identifies a container from its addition to its removal. Unlike its name, the ID is never
// reused.
func specID(c *v1.Container) string {
	return c.Command[3]
}

// newSpecID returns the specID of a container that is added to a generation of the pod.
func newSpecID(name string, generation int64) string {
	return fmt.Sprintf("%s#%d", name, generation)
}

// build returns the container to add to a generation of the pod.
func (s containerSpec) build(generation int64) v1.Container {
	main := script{
		name:      newSpecID(s.Name, generation),
		duration:  cmp.Or(s.ExitAfter, forever),
		exitCode:  s.ExitCode,
		stopAfter: s.StopAfter,
		stopCode:  s.StopCode,
	}
	c := v1.Container{Name: s.Name, Image: imageRepository + cmp.Or(s.Image, "v1"), Command: main.command(mainScript)}
	setResources(&c.Resources, s.CPU, s.Memory)
	for name := range c.Resources.Requests {
		if s.ZeroRequests {
			c.Resources.Requests[name] = resource.MustParse("0")
		}
	}
	if s.Restart != "" {
		c.RestartPolicy = &s.Restart
	}
	if s.RestartAll || s.RestartRule {
		c.RestartPolicy = new(cmp.Or(s.Restart, v1.ContainerRestartPolicyNever))
		c.RestartPolicyRules = []v1.ContainerRestartRule{s.rule()}
	}
	if s.Temporary != "" {
		c.Env = []v1.EnvVar{{Name: podcontainers.TemporaryEnvName, Value: s.Temporary}}
	}
	if s.PullAlways {
		c.ImagePullPolicy = v1.PullAlways
	}
	if s.RestartOnResize {
		c.ResizePolicy = []v1.ContainerResizePolicy{{ResourceName: v1.ResourceMemory, RestartPolicy: v1.RestartContainer}}
	}
	if s.Volume != "" {
		c.VolumeMounts = []v1.VolumeMount{{Name: s.Volume, MountPath: "/" + s.Volume, SubPath: s.SubPath}}
	}
	if s.PostStart > 0 || s.PreStop > 0 {
		c.Lifecycle = &v1.Lifecycle{PostStart: hook(postStart, s.PostStart, s.PostStartFails), PreStop: hook(preStop, s.PreStop, false)}
	}
	probes := map[string]**v1.Probe{startup: &c.StartupProbe, liveness: &c.LivenessProbe, readiness: &c.ReadinessProbe}
	for _, name := range s.Probes {
		*probes[name] = &v1.Probe{
			ProbeHandler:     v1.ProbeHandler{Exec: &v1.ExecAction{Command: script{name: name}.command(probeScript)}},
			PeriodSeconds:    int32(cmp.Or(s.Periods[name], probePeriod).Seconds()),
			FailureThreshold: 1,
		}
	}
	if c.StartupProbe != nil {
		// As in Istio's sidecar, the probe can fail for ten minutes or more.
		c.StartupProbe.FailureThreshold = 600
	}
	if c.LivenessProbe != nil && s.ProbeGrace > 0 {
		c.LivenessProbe.TerminationGracePeriodSeconds = &s.ProbeGrace
	}
	return c
}

// rule returns the container's restart rule.
func (s containerSpec) rule() v1.ContainerRestartRule {
	rule := v1.ContainerRestartRule{
		Action:    v1.ContainerRestartRuleActionRestart,
		ExitCodes: &v1.ContainerRestartRuleOnExitCodes{Operator: v1.ContainerRestartRuleOnExitCodesOpIn, Values: []int32{exitCodeRestartAll}},
	}
	if s.RestartAll {
		rule.Action = v1.ContainerRestartRuleActionRestartAllContainers
	}
	if s.RuleOnAnyFailure {
		rule.ExitCodes = &v1.ContainerRestartRuleOnExitCodes{Operator: v1.ContainerRestartRuleOnExitCodesOpNotIn, Values: []int32{0}}
	}
	return rule
}

// isSlow returns true if the probe's period is too long for a deadline on its result.
func isSlow(probe *v1.Probe) bool {
	return probe != nil && time.Duration(probe.PeriodSeconds)*time.Second > probePeriod
}

func hook(name string, duration time.Duration, fails bool) *v1.LifecycleHandler {
	if duration == 0 {
		return nil
	}
	s := script{name: name, duration: duration}
	if fails {
		s.exitCode = 1
	}
	return &v1.LifecycleHandler{Exec: &v1.ExecAction{Command: s.command(hookScript)}}
}

func hasHook(c *v1.Container, name string) bool {
	if c.Lifecycle == nil {
		return false
	}
	switch name {
	case postStart:
		return c.Lifecycle.PostStart != nil
	case preStop:
		return c.Lifecycle.PreStop != nil
	default:
		return false
	}
}

// setResources sets the values that are not zero. See containerSpec for their meaning. A request of
// 0 stays 0, and a request that equals its limit stays equal.
func setResources(r *v1.ResourceRequirements, cpu, memory int64) {
	if r.Requests == nil && cpu+memory > 0 {
		r.Requests = v1.ResourceList{}
		r.Limits = v1.ResourceList{}
	}
	set := func(name v1.ResourceName, request, limit *resource.Quantity) {
		switch old, ok := r.Requests[name]; {
		case ok && old.Equal(r.Limits[name]):
			r.Requests[name] = *limit
		case !ok || !old.IsZero():
			r.Requests[name] = *request
		}
		r.Limits[name] = *limit
	}
	if cpu > 0 {
		set(v1.ResourceCPU, resource.NewMilliQuantity(cpu, resource.DecimalSI), resource.NewMilliQuantity(2*cpu, resource.DecimalSI))
	}
	if memory > 0 {
		set(v1.ResourceMemory, resource.NewQuantity(memory*mebibyte/2, resource.BinarySI), resource.NewQuantity(memory*mebibyte, resource.BinarySI))
	}
}

// setStorageLimit sets a limit in MiB. The request is 0, because the node reports no storage.
func setStorageLimit(r *v1.ResourceRequirements, storage int64) {
	if r.Requests == nil {
		r.Requests = v1.ResourceList{}
		r.Limits = v1.ResourceList{}
	}
	r.Requests[v1.ResourceEphemeralStorage] = resource.MustParse("0")
	r.Limits[v1.ResourceEphemeralStorage] = *resource.NewQuantity(storage*mebibyte, resource.BinarySI)
}

// buildPod returns the pod of a create step. The pod declares the given volumes.
func buildPod(s step, volumes []string) *v1.Pod {
	pod := &v1.Pod{
		ObjectMeta: metav1.ObjectMeta{Name: s.Pod, Namespace: metav1.NamespaceDefault, UID: types.UID(s.Pod)},
		Spec:       v1.PodSpec{NodeName: nodeName, RestartPolicy: s.Restart, HostNetwork: s.HostNetwork, EnableServiceLinks: ptr.To(false)},
	}
	if s.Grace > 0 {
		pod.Spec.TerminationGracePeriodSeconds = &s.Grace
	}
	if s.CPU+s.Memory > 0 {
		pod.Spec.Resources = &v1.ResourceRequirements{}
		setResources(pod.Spec.Resources, s.CPU, s.Memory)
	}
	for _, c := range s.Init {
		pod.Spec.InitContainers = append(pod.Spec.InitContainers, c.build(0))
	}
	for _, c := range s.Containers {
		pod.Spec.Containers = append(pod.Spec.Containers, c.build(0))
	}
	if s.Guaranteed {
		for c := range podutil.ContainerIter(&pod.Spec, podutil.AllContainers) {
			c.Resources.Requests = c.Resources.Limits.DeepCopy()
		}
		if r := pod.Spec.Resources; r != nil {
			r.Requests = r.Limits.DeepCopy()
		}
	}
	if s.Storage > 0 && len(pod.Spec.Containers) > 0 {
		setStorageLimit(&pod.Spec.Containers[0].Resources, s.Storage)
	}
	if s.ShareProcessNamespace {
		pod.Spec.ShareProcessNamespace = new(true)
	}
	for _, name := range volumes {
		pod.Spec.Volumes = append(pod.Spec.Volumes, buildVolume(name))
	}
	return pod
}
