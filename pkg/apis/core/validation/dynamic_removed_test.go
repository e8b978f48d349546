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
	"testing"

	podtest "k8s.io/kubernetes/pkg/api/pod/testing"
	"k8s.io/kubernetes/pkg/apis/core"
)

func TestValidatePodDynamicUpdateRemovedContainers(t *testing.T) {
	runDynamicUpdates(t, map[string]dynamicUpdate{
		"a removed container is referenced by a downward API volume": {
			old: podtest.SetVolumes(core.Volume{Name: "v", VolumeSource: core.VolumeSource{
				DownwardAPI: &core.DownwardAPIVolumeSource{Items: cpuFileOf("side")}}}),
			update:   remove("side"),
			wantErrs: []string{`spec.containers[side]: Forbidden: the container cannot be removed while the downward API references its resources in spec.volumes[0].downwardAPI.items[0].resourceFieldRef`},
		},
		"a removed container is referenced by a projected volume": {
			old: podtest.SetVolumes(core.Volume{Name: "v", VolumeSource: core.VolumeSource{
				Projected: &core.ProjectedVolumeSource{Sources: []core.VolumeProjection{{
					DownwardAPI: &core.DownwardAPIProjection{Items: cpuFileOf("side")}}}}}}),
			update:   remove("side"),
			wantErrs: []string{`spec.containers[side]: Forbidden: the container cannot be removed while the downward API references its resources in spec.volumes[0].projected.sources[0].downwardAPI.items[0].resourceFieldRef`},
		},
		"a removed container has ephemeral storage from a LimitRange default": {
			old:    change("side", requests("ephemeral-storage=1Gi")),
			update: remove("side"),
			wantErrs: []string{`spec.containers[side].resources.requests[ephemeral-storage]: Forbidden: a container that requests resources other than cpu and memory ` +
				`cannot be removed from a running pod; delete the pod instead (a LimitRange can set such a request)`},
		},
		"a removed container is referenced by the environment of an existing container": {
			old:      change("main", env("CPU", cpuOf("side"))),
			update:   remove("side"),
			wantErrs: []string{`spec.containers[side]: Forbidden: the container cannot be removed while the downward API references its resources in spec.containers[0].env[0].valueFrom.resourceFieldRef; remove the referencing containers and volumes in the same update`},
		},
		"a removed container is referenced by the environment of an added container": {
			update:   tweaks(remove("side"), add("new", env("CPU", cpuOf("side")))),
			wantErrs: []string{`spec.containers[side]: Forbidden: the container cannot be removed while the downward API references its resources in spec.containers[1].env[0]`},
		},
		"a removed container is referenced by the environment of another removed container": {
			old:    change("side", env("CPU", cpuOf("main"))),
			update: tweaks(remove("main", "side"), add("new")),
		},
		"a removed container is referenced by an ephemeral container that has started": {
			old: tweaks(podtest.SetEphemeralContainers(debugger("", env("CPU", cpuOf("side")))), func(pod *core.Pod) {
				pod.Status.EphemeralContainerStatuses = []core.ContainerStatus{{Name: "debugger", State: core.ContainerState{Running: &core.ContainerStateRunning{}}}}
			}),
			update: remove("side"),
		},
		"a removed container is referenced by an ephemeral container that has not started": {
			old:      podtest.SetEphemeralContainers(debugger("", env("CPU", cpuOf("side")))),
			update:   remove("side"),
			wantErrs: []string{`spec.containers[side]: Forbidden: the container cannot be removed while the downward API references its resources in spec.ephemeralContainers[0].env[0]`},
		},
		"a removed container has a host port": {
			old:      change("side", port(80, 8080)),
			update:   remove("side"),
			wantErrs: []string{`spec.containers[side].ports[0].hostPort: Forbidden: a container with a host port cannot be removed from a running pod`},
		},
		"a removed container has a port in a pod on the host network": {
			old:      tweaks(podtest.SetHostNetwork(true), change("side", port(80, 80))),
			update:   remove("side"),
			wantErrs: []string{`spec.containers[side].ports[0].hostPort: Forbidden: a container with a host port cannot be removed from a running pod`},
		},
		"a removed container has an extended resource": {
			old:    change("side", limits("example.com/gpu=1")),
			update: remove("side"),
			wantErrs: []string{
				`spec.containers[side].resources.limits[example.com/gpu]: Forbidden: a container that requests resources other than cpu and memory cannot be removed from a running pod`,
				`spec.containers[side].resources.requests[example.com/gpu]: Forbidden`,
			},
		},
		"a removed container has an extended resource that is mapped to a claim": {
			old: func(pod *core.Pod) {
				pod.Status.ExtendedResourceClaimStatus = &core.PodExtendedResourceClaimStatus{ResourceClaimName: "c",
					RequestMappings: []core.ContainerExtendedResourceRequest{{ContainerName: "side", ResourceName: "example.com/gpu", RequestName: "r"}}}
			},
			update:   remove("side"),
			wantErrs: []string{`spec.containers[side]: Forbidden: the container cannot be removed while status.extendedResourceClaimStatus maps its extended resource example.com/gpu to a resource claim`},
		},
		"a removed container references a resource claim": {
			old:    tweaks(podClaim("gpu"), change("side", claim("gpu"))),
			update: remove("side"),
		},
		"a removed container is the target of an ephemeral container": {
			old:    podtest.SetEphemeralContainers(debugger("side")),
			update: remove("side"),
		},
		"an ephemeral container is changed to target a container that does not exist": {
			old:    podtest.SetEphemeralContainers(debugger("side")),
			update: tweaks(remove("side"), podtest.SetEphemeralContainers(debugger("other"))),
			wantErrs: []string{
				`spec.ephemeralContainers: Forbidden`,
				`spec.ephemeralContainers[0].targetContainerName: Not found: "other"`,
			},
		},
		"the legacy AppArmor annotation of a removed container is dropped": {
			old:    podtest.SetAnnotations(map[string]string{appArmor("side"): "runtime/default", appArmor("main"): "runtime/default"}),
			update: tweaks(remove("side"), podtest.SetAnnotations(map[string]string{appArmor("main"): "runtime/default"})),
		},
		"the legacy AppArmor annotation of an existing container is dropped": {
			old:      podtest.SetAnnotations(map[string]string{appArmor("side"): "runtime/default", appArmor("main"): "runtime/default"}),
			update:   tweaks(remove("side"), podtest.SetAnnotations(nil)),
			wantErrs: []string{`metadata.annotations[container.apparmor.security.beta.kubernetes.io/main]: Forbidden: may not remove or update AppArmor annotations`},
		},
	})
}

// Removing the target of an ephemeral container must not block later updates to the pod.
func TestValidatePodUpdatesAfterTargetWasRemoved(t *testing.T) {
	pod := runningPod(podtest.SetEphemeralContainers(debugger("removed")))
	opts := PodValidationOptions{}

	relabeled := pod.DeepCopy()
	relabeled.Labels = map[string]string{"a": "b"}
	if errs := ValidatePodUpdate(relabeled, pod, opts); len(errs) != 0 {
		t.Errorf("main resource: unexpected errors: %v", errs)
	}
	if errs := ValidatePodResize(pod.DeepCopy(), pod, opts); len(errs) != 0 {
		t.Errorf("pods/resize: unexpected errors: %v", errs)
	}
	if errs := ValidatePodDynamicUpdate(relabeled, pod, opts, opts); len(errs) != 0 {
		t.Errorf("pods/dynamic: unexpected errors: %v", errs)
	}
	if errs := ValidatePodStatusUpdate(pod.DeepCopy(), pod, opts); len(errs) != 0 {
		t.Errorf("pods/status: unexpected errors: %v", errs)
	}

	debugged := pod.DeepCopy()
	second := debugger("main")
	second.Name = "second"
	debugged.Spec.EphemeralContainers = append(debugged.Spec.EphemeralContainers, second)
	if errs := ValidatePodEphemeralContainersUpdate(debugged, pod, opts); len(errs) != 0 {
		t.Errorf("pods/ephemeralcontainers: unexpected errors: %v", errs)
	}

	debugged.Spec.EphemeralContainers[1].TargetContainerName = "removed"
	errs := ValidatePodEphemeralContainersUpdate(debugged, pod, opts)
	if len(errs) != 1 || errs[0].Error() != `spec.ephemeralContainers[1].targetContainerName: Not found: "removed"` {
		t.Errorf("pods/ephemeralcontainers: want one NotFound error for the removed target, got: %v", errs)
	}
}

// These cases cover existing pods that are invalid under the current validation rules.
func TestValidatePodDynamicUpdateInvalidPods(t *testing.T) {
	runDynamicUpdates(t, map[string]dynamicUpdate{
		"a valid container is removed from an invalid pod": {
			old:    tweaks(change("side", invalidPolicy), podtest.SetDNSPolicy("Odd")),
			update: remove("main"),
		},
		"the invalid container is removed": {old: change("side", invalidPolicy), update: remove("side")},
		"a removal from an invalid pod introduces a new error": {
			old:      change("side", invalidPolicy),
			update:   tweaks(remove("main"), change("side", image(""))),
			wantErrs: []string{`spec.containers[0].image: Required value`},
		},
		"a container is added to an invalid pod": {
			old:      change("side", invalidPolicy),
			update:   add("new"),
			wantErrs: []string{`spec.containers[1].terminationMessagePolicy: Unsupported value: "Odd"`},
		},
	})
}
