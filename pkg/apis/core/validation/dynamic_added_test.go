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

	v1 "k8s.io/api/core/v1"
	podtest "k8s.io/kubernetes/pkg/api/pod/testing"
	"k8s.io/kubernetes/pkg/apis/core"
	"k8s.io/utils/ptr"
)

func TestValidatePodDynamicUpdateAddedContainers(t *testing.T) {
	runDynamicUpdates(t, map[string]dynamicUpdate{
		"an added container is privileged": {
			update:   add("new", privileged(true)),
			wantErrs: []string{`spec.containers[2].securityContext.privileged: Forbidden: privileged containers cannot be added to a running pod`},
		},
		"an added container is explicitly not privileged": {update: add("new", privileged(false))},
		"an existing container is privileged":             {old: change("main", privileged(true)), update: add("new")},
		"an added container has a container port":         {update: add("new", port(80, 0))},
		"an added container has a host port": {
			update:   add("new", port(80, 0), port(81, 81)),
			wantErrs: []string{`spec.containers[2].ports[1].hostPort: Forbidden: containers added to a running pod cannot use host ports, because the scheduler did not reserve them; remove hostPort`},
		},
		"an added container has a port in a pod on the host network": {
			old:      podtest.SetHostNetwork(true),
			update:   add("new", port(81, 81)),
			wantErrs: []string{`spec.containers[2].ports[0].hostPort: Forbidden: containers added to a running pod cannot use host ports, because the scheduler did not reserve them; remove all ports from this container (with hostNetwork, hostPort defaults to containerPort)`},
		},
		"an added container mounts a volume of the pod": {
			old:    podtest.SetVolumes(podtest.MakeEmptyVolume("data")),
			update: add("new", mount("data")),
		},
		"an added container mounts a volume that the pod does not have": {
			update:   add("new", mount("data")),
			wantErrs: []string{`spec.containers[2].volumeMounts[0].name: Not found: "data": an added container can only use volumes in spec.volumes`},
		},
		"a container and its volume are added together": {
			update:   tweaks(add("new", mount("data")), podtest.SetVolumes(podtest.MakeEmptyVolume("data"))),
			wantErrs: []string{`spec.volumes: Forbidden: volumes cannot be added, removed or reordered: the DynamicNodeLocalEphemeralVolumes feature gate is disabled`},
		},
		"an added container uses a block device that the pod does not have": {
			update:   add("new", device("disk")),
			wantErrs: []string{`spec.containers[2].volumeDevices[0].name: Not found: "disk": an added container can only use volumes in spec.volumes`},
		},
		"an added container references a resource claim of the pod": {old: podClaim("gpu"), update: add("new", claim("gpu"))},
		"an added container references a resource claim that the pod does not have": {
			update:   add("new", claim("gpu")),
			wantErrs: []string{`spec.containers[2].resources.claims[0]: Not found: "gpu": an added container can only reference resource claims in spec.resourceClaims`},
		},
		"a container and its resource claim are added together": {
			update:   tweaks(add("new", claim("gpu")), podClaim("gpu")),
			wantErrs: []string{`spec.resourceClaims: Forbidden: cannot be changed on an existing pod`},
		},
		"an added container fails standard container validation": {
			update:   add("new", image("")),
			wantErrs: []string{`spec.containers[2].image: Required value`},
		},
		"an added container uses a value that is tolerated only in existing containers": {
			opts:     func(opts *PodValidationOptions) { opts.AllowSysAdminWhenPrivilegeEscalationFalse = true },
			old:      change("main", sysAdminWithoutEscalation),
			update:   add("new", sysAdminWithoutEscalation),
			wantErrs: []string{`spec.containers[2].securityContext: Invalid value`},
		},
		"the seccomp profile of an added container contradicts an existing annotation": {
			old: podtest.SetAnnotations(map[string]string{v1.SeccompContainerAnnotationKeyPrefix + "new": v1.SeccompProfileNameUnconfined}),
			update: addInFront("new", podtest.SetContainerSecurityContext(core.SecurityContext{
				SeccompProfile: &core.SeccompProfile{Type: core.SeccompProfileTypeRuntimeDefault}})),
			wantErrs: []string{`spec.containers[0].securityContext.seccompProfile.type: Forbidden: seccomp type in annotation and field must match`},
		},
		"a container and its legacy AppArmor annotation are added together": {
			update:   tweaks(add("new"), podtest.SetAnnotations(map[string]string{appArmor("new"): "runtime/default"})),
			wantErrs: []string{`metadata.annotations[container.apparmor.security.beta.kubernetes.io/new]: Forbidden: may not add AppArmor annotations`},
		},
	})
}

func sysAdminWithoutEscalation(c *core.Container) {
	c.SecurityContext = &core.SecurityContext{
		AllowPrivilegeEscalation: ptr.To(false),
		Capabilities:             &core.Capabilities{Add: []core.Capability{"CAP_SYS_ADMIN"}},
	}
}
