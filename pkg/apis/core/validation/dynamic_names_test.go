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

func TestValidatePodDynamicUpdateNames(t *testing.T) {
	runDynamicUpdates(t, map[string]dynamicUpdate{
		"the last container cannot be removed": {
			update:   remove("main", "side"),
			wantErrs: []string{`spec.containers: Required value: a pod must have at least one regular container`},
		},
		"all containers can be replaced": {update: tweaks(remove("main", "side"), add("new"))},
		"two added containers have the same name": {
			update:   tweaks(add("new"), add("new")),
			wantErrs: []string{`spec.containers[3].name: Duplicate value: "new"`},
		},
		"an added container has the name of an existing one": {
			update:   add("main"),
			wantErrs: []string{`spec.containers[2].name: Duplicate value: "main"`},
		},
		"a duplicate name is the only error, even if other fields differ": {
			update:   add("main", image("other"), command("sleep"), requests("cpu=1"), mount("none"), privileged(true)),
			wantErrs: []string{`spec.containers[2].name: Duplicate value: "main"`},
		},
		"an added container has the name of an init container": {
			old:      initContainer("init"),
			update:   add("init"),
			wantErrs: []string{`spec.containers[2].name: Invalid value: "init": is the name of an init container`},
		},
		"an added container has the name of an ephemeral container": {
			old:      podtest.SetEphemeralContainers(debugger("")),
			update:   add("debugger"),
			wantErrs: []string{`spec.containers[2].name: Invalid value: "debugger": is the name of an ephemeral container`},
		},
		"an added container reuses the target name of an ephemeral container that has not started": {
			old:      podtest.SetEphemeralContainers(debugger("gone")),
			update:   add("gone"),
			wantErrs: []string{`spec.containers[2].name: Invalid value: "gone": ephemeral container "debugger" has not started and targets a removed container with this name`},
		},
		"an added container reuses the target name of an ephemeral container that has started": {
			old: tweaks(podtest.SetEphemeralContainers(debugger("gone")), func(pod *core.Pod) {
				pod.Status.EphemeralContainerStatuses = []core.ContainerStatus{{Name: "debugger", State: core.ContainerState{Terminated: &core.ContainerStateTerminated{}}}}
			}),
			update: add("gone"),
		},
		"an added container reuses a name that has a retained status": {
			old: func(pod *core.Pod) {
				pod.Status.ContainerStatuses = append(pod.Status.ContainerStatuses, core.ContainerStatus{
					Name: "gone", State: core.ContainerState{Terminated: &core.ContainerStateTerminated{}}})
			},
			update:   add("gone"),
			wantErrs: []string{`spec.containers[2].name: Forbidden: "gone" is in use: a container with this name still has an entry in status.containerStatuses; use another name, or first discard`},
		},
		"an added container reuses a name that is being discarded": {
			old:      tweaks(withTerminatingContainer, podtest.SetAnnotations(map[string]string{"discard.dynamic-containers/gone": "true"})),
			update:   add("gone"),
			wantErrs: []string{`spec.containers[2].name: Forbidden: "gone" is in use: a removed container with this name is being discarded; wait`},
		},
		"an added container reuses the name of a terminating container": {
			old:      withTerminatingContainer,
			update:   add("gone"),
			wantErrs: []string{`spec.containers[2].name: Forbidden: "gone" is in use: a removed container with this name is still terminating; use another name (a removal cannot be reverted`},
		},
		"an added container has a name that is in the init container statuses": {
			old:      func(pod *core.Pod) { pod.Status.InitContainerStatuses = []core.ContainerStatus{{Name: "new"}} },
			update:   add("new"),
			wantErrs: []string{`spec.containers[2].name: Forbidden: "new" is in use: a container with this name still has an entry in status.initContainerStatuses`},
		},
		"an added container has a name that is in the ephemeral container statuses": {
			old:      func(pod *core.Pod) { pod.Status.EphemeralContainerStatuses = []core.ContainerStatus{{Name: "new"}} },
			update:   add("new"),
			wantErrs: []string{`spec.containers[2].name: Forbidden: "new" is in use: a container with this name still has an entry in status.ephemeralContainerStatuses`},
		},
	})
}
