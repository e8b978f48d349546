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

package validation

import (
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	podtest "k8s.io/kubernetes/pkg/api/pod/testing"
	"k8s.io/kubernetes/pkg/apis/core"
	"k8s.io/utils/ptr"
)

// This file has pod builders for the pods/dynamic tests. They complement upstream's podtest.

// runningPod returns a running, initialized pod with the regular containers "main" and "side".
func runningPod(tweaks ...podtest.Tweak) *core.Pod {
	status := func(name string) core.ContainerStatus {
		return core.ContainerStatus{Name: name, Resources: &core.ResourceRequirements{}, State: core.ContainerState{Running: &core.ContainerStateRunning{}}}
	}
	all := []podtest.Tweak{
		podtest.SetResourceVersion("1"),
		podtest.SetNodeName("node"),
		podtest.SetContainers(podtest.MakeContainer("main"), podtest.MakeContainer("side")),
		podtest.SetStatus(core.PodStatus{
			Phase:             core.PodRunning,
			Conditions:        []core.PodCondition{{Type: core.PodInitialized, Status: core.ConditionTrue}},
			ContainerStatuses: []core.ContainerStatus{status("main"), status("side")},
		}),
	}
	return podtest.MakePod("pod", append(all, tweaks...)...)
}

// dynamicallyUpdated sets the condition if isSet is true.
func dynamicallyUpdated(isSet bool) podtest.Tweak {
	return func(pod *core.Pod) {
		if isSet {
			pod.Status.Conditions = append(pod.Status.Conditions, core.PodCondition{Type: core.DynamicallyUpdated, Status: core.ConditionTrue})
		}
	}
}

// Container list tweaks.

func add(name string, with ...podtest.TweakContainer) podtest.Tweak {
	return func(pod *core.Pod) {
		pod.Spec.Containers = append(pod.Spec.Containers, podtest.MakeContainer(name, with...))
	}
}

func addInFront(name string, with ...podtest.TweakContainer) podtest.Tweak {
	return func(pod *core.Pod) {
		pod.Spec.Containers = slices.Insert(pod.Spec.Containers, 0, podtest.MakeContainer(name, with...))
	}
}

func remove(names ...string) podtest.Tweak {
	return func(pod *core.Pod) {
		pod.Spec.Containers = slices.DeleteFunc(pod.Spec.Containers, func(c core.Container) bool { return slices.Contains(names, c.Name) })
	}
}

func change(name string, with ...podtest.TweakContainer) podtest.Tweak {
	return func(pod *core.Pod) {
		for i := range pod.Spec.Containers {
			if pod.Spec.Containers[i].Name == name {
				for _, tweak := range with {
					tweak(&pod.Spec.Containers[i])
				}
			}
		}
	}
}

func reverse(pod *core.Pod) { slices.Reverse(pod.Spec.Containers) }

// initContainer adds an init container, or replaces the one with the same name.
func initContainer(name string, with ...podtest.TweakContainer) podtest.Tweak {
	return func(pod *core.Pod) {
		ctr := podtest.MakeContainer(name, with...)
		if i := slices.IndexFunc(pod.Spec.InitContainers, func(c core.Container) bool { return c.Name == name }); i >= 0 {
			pod.Spec.InitContainers[i] = ctr
		} else {
			pod.Spec.InitContainers = append(pod.Spec.InitContainers, ctr)
		}
	}
}

// debugger returns an ephemeral container named "debugger". target may be empty.
func debugger(target string, with ...podtest.TweakContainer) core.EphemeralContainer {
	ctr := core.Container{Name: "debugger", Image: "image", ImagePullPolicy: "IfNotPresent", TerminationMessagePolicy: "File"}
	for _, tweak := range with {
		tweak(&ctr)
	}
	return core.EphemeralContainer{EphemeralContainerCommon: core.EphemeralContainerCommon(ctr), TargetContainerName: target}
}

// Pod tweaks.

func tweaks(all ...podtest.Tweak) podtest.Tweak {
	return func(pod *core.Pod) {
		for _, tweak := range all {
			tweak(pod)
		}
	}
}

func phase(phase core.PodPhase) podtest.Tweak {
	return func(pod *core.Pod) { pod.Status.Phase = phase }
}

// pending sets the phase to Pending and clears the rest of the status.
func pending(pod *core.Pod) { pod.Status = core.PodStatus{Phase: core.PodPending} }

func unscheduled(pod *core.Pod) { pod.Spec.NodeName = "" }

func withToleration(pod *core.Pod) {
	pod.Spec.Tolerations = []core.Toleration{{Key: "k", Operator: "Exists", Effect: "NoSchedule"}}
}

// withTerminatingContainer adds a running status for the container "gone", which is not in the
// spec.
func withTerminatingContainer(pod *core.Pod) {
	pod.Status.ContainerStatuses = slices.Insert(pod.Status.ContainerStatuses, 0,
		core.ContainerStatus{Name: "gone", State: core.ContainerState{Running: &core.ContainerStateRunning{}}})
}

func podClaim(name string) podtest.Tweak {
	return podtest.SetResourceClaims(core.PodResourceClaim{Name: name, ResourceClaimName: ptr.To(name)})
}

// podResources sets the pod-level resources. Each argument is empty or has the form
// "cpu=1,memory=1Gi".
func podResources(requests, limits string) podtest.Tweak {
	list := func(amounts string) core.ResourceList {
		var result core.ResourceList
		for name, amount := range parseAmounts(amounts) {
			if result == nil {
				result = core.ResourceList{}
			}
			result[core.ResourceName(name)] = resource.MustParse(amount)
		}
		return result
	}
	return podtest.SetPodResources(&core.ResourceRequirements{Requests: list(requests), Limits: list(limits)})
}

func appArmor(ctr string) string { return v1.DeprecatedAppArmorBetaContainerAnnotationKeyPrefix + ctr }

// Container tweaks.

// requests replaces the container's resources with requests of the form "cpu=100m,memory=100Mi".
func requests(amounts string) podtest.TweakContainer {
	return podtest.SetContainerResources(podtest.MakeResourceRequirements(parseAmounts(amounts), nil))
}

// limits replaces the container's resources with equal requests and limits.
func limits(amounts string) podtest.TweakContainer {
	return podtest.SetContainerResources(podtest.MakeResourceRequirements(parseAmounts(amounts), parseAmounts(amounts)))
}

func parseAmounts(amounts string) map[string]string {
	result := map[string]string{}
	for amount := range strings.SplitSeq(amounts, ",") {
		if name, value, found := strings.Cut(amount, "="); found {
			result[name] = value
		}
	}
	return result
}

func guaranteed(c *core.Container) { limits("cpu=100m,memory=100Mi")(c) }

func image(image string) podtest.TweakContainer { return podtest.SetContainerImage(image) }

func command(words ...string) podtest.TweakContainer {
	return func(c *core.Container) { c.Command = words }
}

func tty(c *core.Container) { c.TTY = true }

func privileged(privileged bool) podtest.TweakContainer {
	return podtest.SetContainerSecurityContext(core.SecurityContext{Privileged: &privileged})
}

// port adds a container port. A hostPort of 0 means no host port.
func port(port, hostPort int32) podtest.TweakContainer {
	return func(c *core.Container) {
		c.Ports = append(c.Ports, core.ContainerPort{ContainerPort: port, HostPort: hostPort, Protocol: core.ProtocolTCP})
	}
}

func mount(volume string) podtest.TweakContainer {
	return func(c *core.Container) { c.VolumeMounts = []core.VolumeMount{{Name: volume, MountPath: "/" + volume}} }
}

func device(volume string) podtest.TweakContainer {
	return func(c *core.Container) {
		c.VolumeDevices = []core.VolumeDevice{{Name: volume, DevicePath: "/dev/" + volume}}
	}
}

func claim(name string) podtest.TweakContainer {
	return func(c *core.Container) { c.Resources.Claims = []core.ResourceClaim{{Name: name}} }
}

func resizeCPU(policy core.ResourceResizeRestartPolicy) podtest.TweakContainer {
	return podtest.SetContainerResizePolicy(core.ContainerResizePolicy{ResourceName: core.ResourceCPU, RestartPolicy: policy})
}

func restartAlways(c *core.Container) { c.RestartPolicy = ptr.To(core.ContainerRestartPolicyAlways) }

// invalidPolicy makes a container invalid, as if it had been created under older validation rules.
func invalidPolicy(c *core.Container) { c.TerminationMessagePolicy = "Odd" }

func env(name string, source *core.EnvVarSource) podtest.TweakContainer {
	return func(c *core.Container) { c.Env = append(c.Env, core.EnvVar{Name: name, ValueFrom: source}) }
}

func cpuOf(ctr string) *core.EnvVarSource {
	return &core.EnvVarSource{ResourceFieldRef: &core.ResourceFieldSelector{ContainerName: ctr, Resource: "limits.cpu"}}
}

func cpuFileOf(ctr string) []core.DownwardAPIVolumeFile {
	return []core.DownwardAPIVolumeFile{{Path: "cpu", ResourceFieldRef: cpuOf(ctr).ResourceFieldRef}}
}
