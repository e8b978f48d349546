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

package dynamiccontrolplane

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apiserver/pkg/registry/rest"
	resourcehelper "k8s.io/component-helpers/resource"
	podutil "k8s.io/kubernetes/pkg/api/v1/pod"
	registrypod "k8s.io/kubernetes/pkg/registry/core/pod"
)

const updatesPerPod = 16

// generator plays the user and the kubelet of one pod.
type generator struct {
	*rand.Rand
	history []string
	// observed, allocated, actuated and cgroup are the last versions of the pod that the kubelet has
	// seen, has allocated, has applied to the containers, and has applied to the pod cgroup.
	observed, allocated, actuated, cgroup *v1.Pod
	resizeConditions                      []v1.PodCondition
}

// generateHistory returns the updates of the seed's pod, with the results of this build.
func generateHistory(seed uint64) (updates []update) {
	g := &generator{Rand: rand.New(rand.NewPCG(seed, 0))}
	pod := g.create()
	g.observed, g.allocated, g.actuated, g.cgroup = pod, pod, pod, pod
	changes := map[string]func(*v1.Pod){"": g.updateSpec, "resize": g.resize, "status": g.report}
	for range updatesPerPod {
		if pod.DeletionTimestamp == nil && g.IntN(50) == 0 {
			pod = g.delete(pod)
		}
		u := update{Seed: seed, Subresource: oneOf(g, "", "resize", "resize", "status", "status"), Old: pod, Requested: pod.DeepCopy()}
		changes[u.Subresource](u.Requested)
		u.History = slices.Clone(g.history)
		var stored *v1.Pod
		stored, u.Results = evaluate(u.Subresource, u.Old, u.Requested)
		updates = append(updates, u)
		if stored == nil {
			g.log("  (invalid)")
		} else {
			pod = stored
		}
	}
	return updates
}

func oneOf[T any](g *generator, values ...T) T {
	return values[g.IntN(len(values))]
}

func (g *generator) log(format string, args ...any) {
	g.history = append(g.history, fmt.Sprintf(format, args...))
}

// setResource gives a container or the pod a random request, and usually a limit. The scale makes
// pod-level values fit most containers.
func (g *generator) setResource(owner string, r *v1.ResourceRequirements, name v1.ResourceName, scale int) {
	if r.Requests == nil {
		r.Requests = v1.ResourceList{}
	}
	if r.Limits == nil {
		r.Limits = v1.ResourceList{}
	}
	unit := map[v1.ResourceName]string{v1.ResourceCPU: "m", v1.ResourceMemory: "Mi"}[name]
	limit := scale * oneOf(g, 20, 24, 50, 100, 200)
	r.Requests[name] = resource.MustParse(fmt.Sprint(oneOf(g, 0, limit/2, limit), unit))
	if g.IntN(10) > 0 {
		r.Limits[name] = resource.MustParse(fmt.Sprint(limit, unit))
	}
	g.log("  %s: %s=%v/%v", owner, name, r.Requests.Name(name, resource.DecimalSI), r.Limits.Name(name, resource.DecimalSI))
}

func (g *generator) create() *v1.Pod {
	pod := &v1.Pod{
		ObjectMeta: metav1.ObjectMeta{Namespace: metav1.NamespaceDefault, Name: "pod", UID: "uid", ResourceVersion: "1"},
		Spec:       v1.PodSpec{NodeName: "node", RestartPolicy: oneOf(g, v1.RestartPolicyAlways, v1.RestartPolicyOnFailure, v1.RestartPolicyNever)},
	}
	g.log("create with restart policy %s", pod.Spec.RestartPolicy)
	container := func(name string) v1.Container {
		c := v1.Container{Name: name, Image: "image"}
		for _, resourceName := range []v1.ResourceName{v1.ResourceCPU, v1.ResourceMemory} {
			if g.IntN(10) > 0 {
				g.setResource(name, &c.Resources, resourceName, 1)
			}
		}
		return c
	}
	if g.IntN(2) == 0 {
		pod.Spec.InitContainers = append(pod.Spec.InitContainers, container("init"))
	}
	if g.IntN(4) == 0 {
		sidecar := container("sidecar")
		sidecar.RestartPolicy = new(v1.ContainerRestartPolicyAlways)
		pod.Spec.InitContainers = append(pod.Spec.InitContainers, sidecar)
	}
	for _, name := range []string{"main", "other"}[:1+g.IntN(2)] {
		pod.Spec.Containers = append(pod.Spec.Containers, container(name))
	}
	if g.IntN(5) == 0 {
		pod.Spec.Overhead = v1.ResourceList{v1.ResourceMemory: resource.MustParse("8Mi")}
	}
	internal := decode(pod)
	must(rest.BeforeCreate(registrypod.Strategy, requestContext("create", ""), internal))
	return encode(internal)
}

// delete begins a graceful deletion that outlasts the test.
func (g *generator) delete(pod *v1.Pod) *v1.Pod {
	g.log("delete")
	internal := decode(pod)
	_, _, err := rest.BeforeDelete(registrypod.Strategy, requestContext("delete", ""), internal, metav1.NewDeleteOptions(int64(time.Hour.Seconds())))
	must(err)
	return encode(internal)
}

func (g *generator) updateSpec(pod *v1.Pod) {
	value := fmt.Sprint("v", len(g.history))
	change := oneOf(g, "toleration", "image", "label", "deadline")
	g.log("set the %s", change)
	switch change {
	case "toleration":
		pod.Spec.Tolerations = append(pod.Spec.Tolerations, v1.Toleration{Key: value, Operator: v1.TolerationOpExists})
	case "image":
		pod.Spec.Containers[0].Image = value
	case "label":
		pod.Labels = map[string]string{"version": value}
	case "deadline":
		pod.Spec.ActiveDeadlineSeconds = new(int64(3600))
	}
}

func (g *generator) resize(pod *v1.Pod) {
	g.log("resize")
	name := oneOf(g, v1.ResourceCPU, v1.ResourceMemory, v1.ResourceMemory)
	for c := range podutil.ContainerIter(&pod.Spec, podutil.InitContainers|podutil.Containers) {
		if g.IntN(2) == 0 {
			g.setResource(c.Name, &c.Resources, name, 1)
		}
	}
	if pod.Spec.Resources == nil && g.IntN(8) == 0 {
		pod.Spec.Resources = &v1.ResourceRequirements{}
	}
	if pod.Spec.Resources != nil {
		g.setResource("pod", pod.Spec.Resources, name, 10)
	}
}

// sync decides how far the kubelet has come with the pod's spec.
func (g *generator) sync(pod *v1.Pod) {
	condition := func(kind v1.PodConditionType, reason string) []v1.PodCondition {
		return []v1.PodCondition{{Type: kind, Status: v1.ConditionTrue, Reason: reason, ObservedGeneration: pod.Generation}}
	}
	outcome := oneOf(g, "stale", v1.PodReasonDeferred, v1.PodReasonInfeasible, "stuck", "applied", "applied", "applied to the containers only")
	g.log("report the spec as %s", outcome)
	switch outcome {
	case v1.PodReasonDeferred, v1.PodReasonInfeasible:
		g.observed = pod
		g.resizeConditions = condition(v1.PodResizePending, outcome)
	case "stuck":
		g.observed, g.allocated = pod, pod
		g.resizeConditions = condition(v1.PodResizeInProgress, v1.PodReasonError)
	case "applied to the containers only":
		// For example, the pod cgroup misses the resize of a completed init container.
		g.observed, g.allocated, g.actuated = pod, pod, pod
		g.resizeConditions = nil
	case "applied":
		g.observed, g.allocated, g.actuated, g.cgroup = pod, pod, pod, pod
		g.resizeConditions = nil
	}
}

// report replaces the status.
func (g *generator) report(pod *v1.Pod) {
	g.sync(pod.DeepCopy())
	var opts resourcehelper.PodResourcesOptions
	pod.Status = v1.PodStatus{
		Phase:                 v1.PodRunning,
		ObservedGeneration:    g.observed.Generation,
		Conditions:            slices.Clone(g.resizeConditions),
		AllocatedResources:    resourcehelper.PodRequests(g.allocated, opts),
		Resources:             &v1.ResourceRequirements{Requests: resourcehelper.PodRequests(g.cgroup, opts), Limits: resourcehelper.PodLimits(g.cgroup, opts)},
		InitContainerStatuses: g.containerStatuses(g.allocated.Spec.InitContainers, g.actuated.Spec.InitContainers),
		ContainerStatuses:     g.containerStatuses(g.allocated.Spec.Containers, g.actuated.Spec.Containers),
	}
	if g.IntN(4) == 0 {
		g.vary(&pod.Status)
	}
}

func (g *generator) containerStatuses(allocated, actuated []v1.Container) (statuses []v1.ContainerStatus) {
	for i, c := range allocated {
		s := v1.ContainerStatus{Name: c.Name, ContainerID: "test://" + c.Name, AllocatedResources: c.Resources.Requests, Resources: &c.Resources}
		switch {
		case c.Name == "init":
			s.State.Terminated = &v1.ContainerStateTerminated{}
		case g.IntN(20) == 0:
			g.log("  %s has exited", c.Name)
			s.State.Terminated = &v1.ContainerStateTerminated{ExitCode: g.Int32N(2)}
		case g.IntN(20) == 0:
			s.State.Waiting = &v1.ContainerStateWaiting{Reason: oneOf(g, "ContainerCreating", "CrashLoopBackOff", "Unallocated", "RemovalPending")}
			g.log("  %s waits with reason %s", c.Name, s.State.Waiting.Reason)
		default:
			s.State.Running = &v1.ContainerStateRunning{}
			s.Resources = &actuated[i].Resources
		}
		statuses = append(statuses, s)
	}
	return statuses
}

// vary makes a status unusual. Any client of pods/status can write one that looks like that of a
// pod with added or removed containers.
func (g *generator) vary(status *v1.PodStatus) {
	variation := oneOf(g, "another phase", "no pod-level values", "a missing container", "an unknown container", "a new container ID", "a restart of all containers")
	g.log("  with %s", variation)
	switch variation {
	case "another phase":
		status.Phase = oneOf(g, v1.PodPending, v1.PodSucceeded, v1.PodFailed)
	case "no pod-level values":
		status.Resources, status.AllocatedResources = nil, nil
	case "a missing container":
		status.ContainerStatuses = status.ContainerStatuses[1:]
	case "an unknown container":
		unknown := status.ContainerStatuses[0]
		unknown.Name = "unknown"
		unknown.Resources = oneOf(g, unknown.Resources, nil)
		status.ContainerStatuses = slices.Insert(status.ContainerStatuses, 0, unknown)
	case "a new container ID":
		status.ContainerStatuses[0].ContainerID = "test://new"
	case "a restart of all containers":
		status.Conditions = append(status.Conditions, v1.PodCondition{Type: v1.AllContainersRestarting, Status: v1.ConditionTrue})
	}
}
