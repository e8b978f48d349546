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

// These cases cover containers that the update neither adds nor removes.
func TestValidatePodDynamicUpdateExistingContainers(t *testing.T) {
	runDynamicUpdates(t, map[string]dynamicUpdate{
		"the image of a container changes": {update: change("side", image("other"))},
		"the image of a container is dropped": {
			update:   change("side", image("")),
			wantErrs: []string{`spec.containers[1].image: Required value`},
		},
		"the image of a container gets a trailing space": {
			update:   change("side", image("image ")),
			wantErrs: []string{`spec.containers[1].image: Invalid value: "image ": must not have leading or trailing whitespace`},
		},
		"the cpu of a container changes together with images and order": {
			old:    change("main", requests("cpu=100m")),
			update: tweaks(change("main", requests("cpu=200m"), image("other")), reverse),
		},
		"a request of a container is removed": {
			old:      tweaks(change("main", requests("cpu=100m,memory=100Mi")), change("side", requests("cpu=100m"))),
			update:   tweaks(change("main", requests("cpu=100m")), reverse),
			wantErrs: []string{`spec.containers[1].resources.requests: Forbidden: resource requests cannot be removed`},
		},
		"the extended resource of a container changes": {
			old:    change("main", limits("example.com/gpu=1")),
			update: change("main", limits("example.com/gpu=2")),
			wantErrs: []string{
				`spec.containers[0].resources.limits[example.com/gpu]: Forbidden: only cpu and memory can be changed`,
				`spec.containers[0].resources.requests[example.com/gpu]: Forbidden: only cpu and memory can be changed`,
			},
		},
		"a claim is added to an existing container": {
			old:      podClaim("gpu"),
			update:   change("main", claim("gpu")),
			wantErrs: []string{`spec.containers[0].resources.claims: Forbidden: resource claims cannot be changed`},
		},
		"a container is resized on a node without in-place resize": {
			old: tweaks(change("main", requests("cpu=100m")), func(pod *core.Pod) {
				pod.Status.ContainerStatuses[0].Resources = nil
			}),
			update:   change("main", requests("cpu=200m")),
			wantErrs: []string{`spec: Forbidden: resources cannot be changed: the node of this pod does not support in-place resize`},
		},
		"a container is resized while the status of a removed one has no resources": {
			old:    tweaks(change("main", requests("cpu=100m")), withTerminatingContainer, dynamicallyUpdated(true)),
			update: change("main", requests("cpu=200m")),
		},
		"the environment and the command of a container change": {
			update: tweaks(change("main", func(c *core.Container) { c.Env = []core.EnvVar{{Name: "A", Value: "b"}} }, command("sh")), reverse),
			wantErrs: []string{
				`spec.containers[1].command: Forbidden: only the image and the cpu and memory resources of existing container "main" can be changed; to change other fields, remove the container and add one with another name`,
				`spec.containers[1].env: Forbidden: only the image and`,
			},
		},
		"the tty and the resize policy of a container change": {
			update: change("main", tty, resizeCPU(core.NotRequired)),
			wantErrs: []string{
				`spec.containers[0].resizePolicy: Forbidden`,
				`spec.containers[0].tty: Forbidden`,
			},
		},
		"a container becomes privileged": {
			update:   change("main", privileged(true)),
			wantErrs: []string{`spec.containers[0].securityContext: Forbidden`},
		},
	})
}

func TestValidatePodDynamicUpdateInitAndEphemeralContainers(t *testing.T) {
	runDynamicUpdates(t, map[string]dynamicUpdate{
		"the image of an init container changes": {old: initContainer("init"), update: initContainer("init", image("other"))},
		"an init container is added": {
			update:   initContainer("init"),
			wantErrs: []string{`spec.initContainers: Forbidden: init containers cannot be added, removed, renamed or reordered`},
		},
		"an init container is removed": {
			old:      initContainer("init"),
			update:   podtest.SetInitContainers(),
			wantErrs: []string{`spec.initContainers: Forbidden: init containers cannot be added, removed, renamed or reordered`},
		},
		"init containers are reordered": {
			old:      tweaks(initContainer("a"), initContainer("b")),
			update:   podtest.SetInitContainers(podtest.MakeContainer("b"), podtest.MakeContainer("a")),
			wantErrs: []string{`spec.initContainers: Forbidden: init containers cannot be added, removed, renamed or reordered`},
		},
		"the command of an init container changes": {
			old:      initContainer("init"),
			update:   initContainer("init", command("sh")),
			wantErrs: []string{`spec.initContainers[0].command: Forbidden: only the image and`},
		},
		"a sidecar is resized": {
			old:    initContainer("sidecar", requests("cpu=100m"), restartAlways),
			update: initContainer("sidecar", requests("cpu=200m"), restartAlways),
		},
		"an init container that is not a sidecar is resized": {
			old:    initContainer("init", requests("cpu=100m")),
			update: initContainer("init", requests("cpu=200m")),
		},
		"an init container that is not a sidecar is resized but would have to restart": {
			opts:     func(opts *PodValidationOptions) { opts.AllowExistingRestartContainerForNonSidecarInitContainer = true },
			old:      initContainer("init", requests("cpu=100m"), resizeCPU(core.RestartContainer)),
			update:   initContainer("init", requests("cpu=200m"), resizeCPU(core.RestartContainer)),
			wantErrs: []string{`spec.initContainers[0].resources: Forbidden: non-sidecar init containers with a resize policy of RestartContainer cannot be resized`},
		},
		"an ephemeral container is added": {
			update:   podtest.SetEphemeralContainers(debugger("")),
			wantErrs: []string{`spec.ephemeralContainers: Forbidden: ephemeral containers cannot be changed through pods/dynamic; add them through pods/ephemeralcontainers`},
		},
		"an ephemeral container is removed": {
			old:      podtest.SetEphemeralContainers(debugger("")),
			update:   podtest.SetEphemeralContainers(),
			wantErrs: []string{`spec.ephemeralContainers: Forbidden`},
		},
	})
}
