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
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestSteadyUsage(t *testing.T) {
	for name, tc := range map[string]struct {
		// samples repeats from its start.
		samples     []float64
		wantCores   float64
		wantSamples int
		wantSettled bool
	}{
		"idle":             {samples: []float64{0.02, 0.04}, wantCores: 0.03, wantSamples: 2, wantSettled: true},
		"cleanup at first": {samples: []float64{0.25, 0.10, 0.03, 0.03}, wantCores: 0.03, wantSamples: 4, wantSettled: true},
		"never idle":       {samples: []float64{0.5, 0.1}, wantCores: 0.3, wantSamples: maxIdleSamples},
	} {
		t.Run(name, func(t *testing.T) {
			taken := 0
			cores, settled, err := steadyUsage(func() (map[string]float64, error) {
				taken++
				return map[string]float64{"containerd": tc.samples[(taken-1)%len(tc.samples)], machine: float64(taken)}, nil
			})
			require.NoError(t, err)
			assert.InDelta(t, tc.wantCores, cores["containerd"], 1e-9)
			assert.Equal(t, tc.wantSamples, taken)
			assert.Equal(t, tc.wantSettled, settled)
		})
	}
}
