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

package kuberuntime

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	internalapi "k8s.io/cri-api/pkg/apis"
	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"
	featurestesting "k8s.io/kubernetes/pkg/features/testing"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
)

// slowStatuses takes a second for each status, and fails for the IDs that have an error.
type slowStatuses struct {
	internalapi.RuntimeService
	errs map[string]error
}

func (s slowStatuses) ContainerStatus(_ context.Context, id string, _ bool) (*runtimeapi.ContainerStatusResponse, error) {
	time.Sleep(time.Second)
	if err := s.errs[id]; err != nil {
		return nil, err
	}
	return &runtimeapi.ContainerStatusResponse{Status: &runtimeapi.ContainerStatus{Id: id, Image: &runtimeapi.ImageSpec{}}}, nil
}

func TestGetPodContainerStatuses(t *testing.T) {
	broken := errors.New("broken")
	for name, tc := range map[string]struct {
		featureOff   bool
		errs         map[string]error
		wantStatuses int
		wantErr      error
		wantTime     time.Duration
	}{
		"side by side":                {wantStatuses: 40, wantTime: 3 * time.Second},
		"one is deleted meanwhile":    {errs: map[string]error{"7": status.Error(codes.NotFound, "gone")}, wantStatuses: 39, wantTime: 3 * time.Second},
		"one cannot be read":          {errs: map[string]error{"7": broken}, wantErr: broken, wantTime: 3 * time.Second},
		"one by one without the gate": {featureOff: true, wantStatuses: 40, wantTime: 40 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			featurestesting.SetDynamicContainersDuringTest(t, !tc.featureOff)
			synctest.Test(t, func(t *testing.T) {
				_, _, m, err := createTestRuntimeManager(t.Context())
				require.NoError(t, err)
				m.runtimeService = slowStatuses{errs: tc.errs}
				pod := &kubecontainer.Pod{}
				for i := range 40 {
					pod.Containers = append(pod.Containers, &kubecontainer.Container{ID: kubecontainer.ContainerID{ID: fmt.Sprint(i)}})
				}

				start := time.Now()
				statuses, _, err := m.getPodContainerStatuses(t.Context(), pod, "")
				assert.Equal(t, tc.wantTime, time.Since(start), "time")
				require.ErrorIs(t, err, tc.wantErr)
				ids := map[string]bool{}
				for _, s := range statuses {
					ids[s.ID.ID] = true
				}
				assert.Len(t, ids, tc.wantStatuses, "containers with a status")
			})
		})
	}
}

// countedStatuses counts how often it is asked for a status.
type countedStatuses struct {
	internalapi.RuntimeService
	state      runtimeapi.ContainerState
	finishedAt time.Time
	asked      int
	onAsked    func()
}

func (s *countedStatuses) ContainerStatus(context.Context, string, bool) (*runtimeapi.ContainerStatusResponse, error) {
	s.asked++
	status := &runtimeapi.ContainerStatus{Id: "c", State: s.state, FinishedAt: s.finishedAt.UnixNano(), Image: &runtimeapi.ImageSpec{}}
	if s.onAsked != nil {
		s.onAsked()
	}
	return &runtimeapi.ContainerStatusResponse{Status: status}, nil
}

func TestStatusesThatLastAreAskedForOnce(t *testing.T) {
	const runs, exited = runtimeapi.ContainerState_CONTAINER_RUNNING, runtimeapi.ContainerState_CONTAINER_EXITED
	now := time.Now()
	for name, tc := range map[string]struct {
		featureOff bool
		state      runtimeapi.ContainerState
		finishedAt time.Time
		// meanwhile is called between two relists, onAsked while the runtime answers.
		meanwhile, onAsked func(m *kubeGenericRuntimeManager, s *countedStatuses)
		want               int
	}{
		"running":                             {state: runs, want: 1},
		"without the gate":                    {state: runs, featureOff: true, want: 2},
		"created":                             {state: runtimeapi.ContainerState_CONTAINER_CREATED, want: 2},
		"exited long ago":                     {state: exited, finishedAt: now.Add(-time.Minute), want: 1},
		"exited, when is not known yet":       {state: exited, finishedAt: time.Unix(0, 0), want: 2},
		"exited, then the clock was set back": {state: exited, finishedAt: now.Add(time.Hour), want: 2},
		"resized":                             {state: runs, meanwhile: resize, want: 2},
		"resized while asked":                 {state: runs, onAsked: resize, want: 2},
		"exits between the two":               {state: runs, meanwhile: func(_ *kubeGenericRuntimeManager, s *countedStatuses) { s.state = exited }, want: 2},
	} {
		t.Run(name, func(t *testing.T) {
			featurestesting.SetDynamicContainersDuringTest(t, !tc.featureOff)
			_, _, m, err := createTestRuntimeManager(t.Context())
			require.NoError(t, err)
			service := &countedStatuses{RuntimeService: m.runtimeService, state: tc.state, finishedAt: tc.finishedAt}
			if tc.onAsked != nil {
				service.onAsked = func() { tc.onAsked(m, service) }
			}
			m.runtimeService = service
			for i := range 2 {
				if i == 1 && tc.meanwhile != nil {
					tc.meanwhile(m, service)
				}
				listed := &kubecontainer.Container{ID: kubecontainer.ContainerID{ID: "c"}, State: toKubeContainerState(service.state)}
				statuses, _, err := m.getPodContainerStatuses(t.Context(), &kubecontainer.Pod{Containers: []*kubecontainer.Container{listed}}, "")
				require.NoError(t, err)
				require.Len(t, statuses, 1)
				assert.Equal(t, listed.State, statuses[0].State)
			}
			assert.Equal(t, tc.want, service.asked, "requests")
		})
	}
}

func TestAnEndIsAskedForLessAndLessOften(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var known knownStatuses
		var asked []float64
		end := time.Now()
		for range 600 {
			time.Sleep(100 * time.Millisecond)
			_, err := known.get(&kubecontainer.Container{State: kubecontainer.ContainerStateExited}, func() (*runtimeapi.ContainerStatusResponse, error) {
				asked = append(asked, time.Since(end).Seconds())
				return &runtimeapi.ContainerStatusResponse{Status: &runtimeapi.ContainerStatus{State: runtimeapi.ContainerState_CONTAINER_EXITED, FinishedAt: end.UnixNano()}}, nil
			})
			require.NoError(t, err)
		}
		assert.Equal(t, []float64{0.1, 0.2, 0.4, 0.8, 1.6, 3.2, 6.4, 12.8}, asked, "seconds after the end")
	})
}

func resize(m *kubeGenericRuntimeManager, _ *countedStatuses) {
	pod := &v1.Pod{ObjectMeta: metav1.ObjectMeta{UID: "pod"}, Spec: v1.PodSpec{Containers: []v1.Container{{Name: "c"}}}}
	_ = m.updateContainerResources(context.Background(), pod, &pod.Spec.Containers[0], kubecontainer.ContainerID{ID: "c"})
}
