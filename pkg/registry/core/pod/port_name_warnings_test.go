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

package pod

import (
	"testing"

	"github.com/stretchr/testify/assert"

	podtest "k8s.io/kubernetes/pkg/api/pod/testing"
	api "k8s.io/kubernetes/pkg/apis/core"
	featurestesting "k8s.io/kubernetes/pkg/features/testing"
)

func TestWarningsForPortNames(t *testing.T) {
	featurestesting.SetDynamicContainersDuringTest(t, true)
	serving := func(name string, port int32, protocol api.Protocol) api.Container {
		container := podtest.MakeContainer(name)
		container.Ports = []api.ContainerPort{{Name: "http", ContainerPort: port, Protocol: protocol}}
		return container
	}
	plain := podtest.MakeContainer("plain")
	web := serving("web", 80, api.ProtocolTCP)
	added := serving("added", 81, api.ProtocolTCP)
	setup := serving("setup", 82, api.ProtocolTCP)
	sidecar := serving("sidecar", 83, api.ProtocolTCP)
	sidecar.RestartPolicy = new(api.ContainerRestartPolicyAlways)
	type list = []api.Container
	for name, tc := range map[string]struct {
		init, old, updated list
		want               []string
	}{
		"a sidecar has the name": {list{sidecar}, list{plain}, list{plain, added}, []string{
			`spec.containers[1].ports[0]: duplicate port name "http" with spec.initContainers[0].ports[0], services that select ports by name will use spec.containers[1].ports[0] while its container is ready`}},
		"an earlier container and a sidecar have the name": {list{sidecar}, list{web}, list{web, added}, []string{
			`spec.containers[1].ports[0]: duplicate port name "http" with spec.containers[0].ports[0], services that select ports by name will use spec.containers[0].ports[0] while its container is ready`}},
		"a later container has the name": {nil, list{web}, list{added, web}, []string{
			`spec.containers[0].ports[0]: duplicate port name "http" with spec.containers[1].ports[0], services that select ports by name will use spec.containers[0].ports[0] while its container is ready`}},
		"a completed init container has the name": {list{setup}, list{plain}, list{plain, added}, nil},
		"the protocols differ":                    {nil, list{web}, list{web, serving("added", 81, api.ProtocolUDP)}, nil},
		"only existing containers share the name": {list{sidecar}, list{web}, list{web, plain}, nil},
	} {
		t.Run(name, func(t *testing.T) {
			old := dynamicTestPod(podtest.SetInitContainers(tc.init...), podtest.SetContainers(tc.old...))
			pod := dynamicTestPod(podtest.SetInitContainers(tc.init...), podtest.SetContainers(tc.updated...)).DeepCopy()
			unchanged := pod.DeepCopy()
			assert.ElementsMatch(t, tc.want, DynamicStrategy.WarningsOnUpdate(t.Context(), pod, old))
			assert.Equal(t, unchanged, pod)
		})
	}
}
