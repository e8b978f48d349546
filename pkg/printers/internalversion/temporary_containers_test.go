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

package internalversion

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	v1 "k8s.io/api/core/v1"
	utilfeature "k8s.io/apiserver/pkg/util/feature"
	featuregatetesting "k8s.io/component-base/featuregate/testing"
	"k8s.io/component-helpers/podcontainers"
	api "k8s.io/kubernetes/pkg/apis/core"
	"k8s.io/kubernetes/pkg/features"
	"k8s.io/kubernetes/pkg/printers"
)

func TestPrintPodWithTemporaryContainer(t *testing.T) {
	running := &api.ContainerState{Running: &api.ContainerStateRunning{}}
	exited := func(reason string, code int32) *api.ContainerState {
		return &api.ContainerState{Terminated: &api.ContainerStateTerminated{Reason: reason, ExitCode: code}}
	}
	for name, tc := range map[string]struct {
		main, command         *api.ContainerState
		isDisabled, isPlain   bool
		wantReady, wantStatus string
	}{
		"the command runs":            {main: running, command: running, wantReady: "1/1", wantStatus: "Running"},
		"the command has failed":      {main: running, command: exited("Error", 1), wantReady: "1/1", wantStatus: "Running"},
		"the command was cut":         {main: exited("Completed", 0), command: exited("Interrupted", 143), wantReady: "0/1", wantStatus: "Completed"},
		"only the command remains":    {command: exited("Error", 1), wantReady: "0/1", wantStatus: "Error"},
		"the gate is disabled":        {main: running, command: exited("Error", 1), isDisabled: true, wantReady: "1/2", wantStatus: "Error"},
		"the pod lacks the condition": {main: running, command: exited("Error", 1), isPlain: true, wantReady: "1/2", wantStatus: "Error"},
	} {
		t.Run(name, func(t *testing.T) {
			featuregatetesting.SetFeatureGateDuringTest(t, utilfeature.DefaultFeatureGate, features.DynamicContainers, !tc.isDisabled)
			pod := &api.Pod{Status: api.PodStatus{Phase: api.PodRunning}}
			if !tc.isPlain {
				pod.Status.Conditions = []api.PodCondition{{Type: api.PodConditionType(v1.DynamicallyUpdated), Status: api.ConditionTrue}}
			}
			add := func(name string, state *api.ContainerState, env ...api.EnvVar) {
				pod.Spec.Containers = append(pod.Spec.Containers, api.Container{Name: name, Env: env})
				pod.Status.ContainerStatuses = append(pod.Status.ContainerStatuses, api.ContainerStatus{Name: name, State: *state, Ready: state.Running != nil})
			}
			add("command", tc.command, api.EnvVar{Name: podcontainers.TemporaryEnvName, Value: podcontainers.TemporaryLogged})
			if tc.main != nil {
				add("main", tc.main)
			}

			rows, err := printPod(pod, printers.GenerateOptions{})
			require.NoError(t, err)
			assert.Equal(t, []any{tc.wantReady, tc.wantStatus}, rows[0].Cells[1:3])
		})
	}
}
