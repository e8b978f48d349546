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

package main

import (
	"context"
	"math"
	"time"

	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"
	kubelettypes "k8s.io/kubelet/pkg/types"
)

const (
	// idleSampleDuration is half the period of the node lease and of the eviction manager, so two
	// samples cover each of them once.
	idleSampleDuration = 5 * time.Second
	// idleTolerance is the number of cores by which an idle process can differ between two samples.
	idleTolerance = 0.03
	// maxIdleSamples limits the wait for the node to settle to two minutes.
	maxIdleSamples = 24
)

// settle waits until the node has finished the work that its start or earlier scenarios have left,
// and returns the number of cores that each process then uses. If the node does not settle, the
// report gets a note.
func (b *benchmark) settle(ctx context.Context, scenario string) (map[string]float64, error) {
	if err := b.removeStoppedSandboxes(ctx); err != nil {
		return nil, err
	}
	cores, settled, err := steadyUsage(func() (map[string]float64, error) { return b.coresUsed(ctx, idleSampleDuration) })
	if err == nil && !settled {
		b.report.note(scenario + ": results are unreliable, because the node did not become idle")
	}
	return cores, err
}

// removeStoppedSandboxes removes what is left of the pods that the run has deleted. Otherwise, the
// kubelet's garbage collection would remove it during a later measurement.
func (b *benchmark) removeStoppedSandboxes(ctx context.Context) error {
	return b.removeMatchingSandboxes(ctx, &runtimeapi.PodSandboxFilter{
		State:         &runtimeapi.PodSandboxStateValue{State: runtimeapi.PodSandboxState_SANDBOX_NOTREADY},
		LabelSelector: map[string]string{kubelettypes.KubernetesPodNamespaceLabel: b.namespace},
	})
}

// steadyUsage takes samples until two in a row agree, or up to maxIdleSamples. It returns the mean
// of the last two. Each sample has the number of cores that each process has used.
func steadyUsage(sample func() (map[string]float64, error)) (cores map[string]float64, settled bool, err error) {
	previous, err := sample()
	if err != nil {
		return nil, false, err
	}
	for range maxIdleSamples - 1 {
		current, err := sample()
		if err != nil {
			return nil, false, err
		}
		cores = map[string]float64{}
		settled = true
		for name := range current {
			cores[name] = (previous[name] + current[name]) / 2
			// The machine's usage includes the noise of all its processes.
			if name != machine && math.Abs(current[name]-previous[name]) > idleTolerance {
				settled = false
			}
		}
		if settled {
			break
		}
		previous = current
	}
	return cores, settled, nil
}
