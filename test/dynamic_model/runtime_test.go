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
	"errors"
	"math/rand/v2"
	"slices"
	"time"

	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"
	kubelettypes "k8s.io/kubelet/pkg/types"
)

func podLabels(p *pod) map[string]string {
	return map[string]string{kubelettypes.KubernetesPodUIDLabel: string(p.uid)}
}

// containers returns the pod's runtime containers.
func (m *machine) containers(p *pod) ([]*runtimeapi.Container, error) {
	return m.runtime.ListContainers(context.Background(), &runtimeapi.ContainerFilter{LabelSelector: podLabels(p)})
}

func isRunning(runtimeContainer *runtimeapi.Container) bool {
	return runtimeContainer.State == runtimeapi.ContainerState_CONTAINER_RUNNING
}

// forEachRunning calls f for each running runtime container of c. It retries on errors, because the
// runtime may be busy with those containers.
func (m *machine) forEachRunning(p *pod, c *container, f func(ctx context.Context, id string) error) error {
	c.disturbed = true
	return eventually(func() error {
		containers, err := m.containers(p)
		for _, runtimeContainer := range containers {
			if runtimeContainer.Metadata.Name == c.name && isRunning(runtimeContainer) {
				err = errors.Join(err, f(context.Background(), runtimeContainer.Id))
			}
		}
		return err
	})
}

func (m *machine) killContainer(r *rand.Rand, p *pod) error {
	c := p.randomContainer(r, true)
	m.log(p, "kill container %s", c.name)
	return m.forEachRunning(p, c, func(ctx context.Context, id string) error { return m.runtime.StopContainer(ctx, id, 0) })
}

// deleteContainer deletes a container from the runtime, usually while the container is terminating
// after its removal.
func (m *machine) deleteContainer(r *rand.Rand, p *pod) error {
	c := p.randomContainer(r, false)
	if c == nil {
		return nil
	}
	if r.IntN(4) > 0 {
		if err := m.apply(p, "dynamic", removal(c)); err != nil {
			return err
		}
		time.Sleep(time.Duration(r.IntN(2000)) * time.Millisecond)
	}
	m.log(p, "delete container %s from the runtime", c.name)
	return m.forEachRunning(p, c, m.runtime.RemoveContainer)
}

func (m *machine) stopSandbox(_ *rand.Rand, p *pod) error {
	if slices.ContainsFunc(p.containers, func(c *container) bool { return !c.removed && c.behavior == "hanging-pull" }) {
		return nil
	}
	p.inNewSandbox = true
	m.log(p, "stop the sandbox")
	m.disturb(p, time.Now())
	for _, c := range p.containers {
		c.disturbed = c.disturbed || !c.removed
	}
	return eventually(func() error {
		sandboxes, err := m.runtime.ListPodSandbox(context.Background(), &runtimeapi.PodSandboxFilter{LabelSelector: podLabels(p)})
		for _, s := range sandboxes {
			err = errors.Join(err, m.runtime.StopPodSandbox(context.Background(), s.Id))
		}
		return err
	})
}
