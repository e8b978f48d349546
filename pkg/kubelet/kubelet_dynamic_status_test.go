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

package kubelet

import (
	"fmt"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/component-helpers/podcontainers"
	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"
	podutil "k8s.io/kubernetes/pkg/api/v1/pod"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
	"k8s.io/kubernetes/pkg/kubelet/prober"
	"k8s.io/utils/ptr"
)

func TestDynamicContainersInPodStatus(t *testing.T) {
	now := time.Now()
	runtimeStatus := func(name string, state kubecontainer.State) *kubecontainer.Status {
		return &kubecontainer.Status{
			ID: kubecontainer.ContainerID{Type: "test", ID: name}, Name: name, Image: "i", State: state,
			CreatedAt: now, StartedAt: now, FinishedAt: now, ExitCode: 3,
		}
	}
	running := func(names ...string) []*kubecontainer.Status {
		var statuses []*kubecontainer.Status
		for _, name := range names {
			statuses = append(statuses, runtimeStatus(name, kubecontainer.ContainerStateRunning))
		}
		return statuses
	}
	exited := func(name string) *kubecontainer.Status {
		return runtimeStatus(name, kubecontainer.ContainerStateExited)
	}

	succeeded := exited("main")
	succeeded.ExitCode = 0

	for name, tc := range map[string]struct {
		allocated []string
		desired   []string
		runtime   []*kubecontainer.Status
		// pendingRestart is the container that the kubelet has stopped in order to restart it.
		pendingRestart string
		// newSandbox is true if the runtime's containers were in a sandbox that has died.
		newSandbox bool
		// isTerminal is true if the pod was terminated.
		isTerminal bool
		// oldPhase defaults to Running.
		oldPhase      v1.PodPhase
		restartPolicy v1.RestartPolicy
		wantStates    map[string]string
		wantReady     []string
		wantPhase     v1.PodPhase
		wantPodReady  v1.ConditionStatus
	}{
		"a failed removed container does not prevent the pod from succeeding": {
			allocated:     []string{"main"},
			desired:       []string{"main"},
			runtime:       []*kubecontainer.Status{succeeded, exited("w")},
			restartPolicy: v1.RestartPolicyNever,
			wantStates:    map[string]string{"main": "Terminated: 0", "w": "Terminated: 3"},
			wantPhase:     v1.PodSucceeded,
			wantPodReady:  v1.ConditionFalse,
		},
		"an unallocated container does not make the pod unready": {
			allocated:    []string{"main"},
			desired:      []string{"main", "w"},
			runtime:      running("main"),
			wantStates:   map[string]string{"main": "Running", "w": "Waiting: Unallocated"},
			wantReady:    []string{"main"},
			wantPhase:    v1.PodRunning,
			wantPodReady: v1.ConditionTrue,
		},
		"an allocated container that has not started makes the pod unready but not Pending": {
			allocated:    []string{"main", "w"},
			desired:      []string{"main", "w"},
			runtime:      running("main"),
			wantStates:   map[string]string{"main": "Running", "w": "Waiting: ContainerCreating"},
			wantReady:    []string{"main"},
			wantPhase:    v1.PodRunning,
			wantPodReady: v1.ConditionFalse,
		},
		"a pod that has run before returns to Running while an added container is waiting": {
			allocated:    []string{"main", "w"},
			desired:      []string{"main", "w"},
			runtime:      running("main"),
			oldPhase:     v1.PodPending,
			wantStates:   map[string]string{"main": "Running", "w": "Waiting: ContainerCreating"},
			wantReady:    []string{"main"},
			wantPhase:    v1.PodRunning,
			wantPodReady: v1.ConditionFalse,
		},
		"a container stays ready until its removal is allocated": {
			allocated:    []string{"main", "w"},
			desired:      []string{"main"},
			runtime:      running("main", "w"),
			wantStates:   map[string]string{"main": "Running", "w": "Running"},
			wantReady:    []string{"main", "w"},
			wantPhase:    v1.PodRunning,
			wantPodReady: v1.ConditionTrue,
		},
		"a terminating container is Running but not ready": {
			allocated:    []string{"main"},
			desired:      []string{"main"},
			runtime:      running("main", "w"),
			wantStates:   map[string]string{"main": "Running", "w": "Running"},
			wantReady:    []string{"main"},
			wantPhase:    v1.PodRunning,
			wantPodReady: v1.ConditionTrue,
		},
		"a retained status does not affect phase or readiness": {
			allocated:     []string{"main"},
			desired:       []string{"main"},
			runtime:       append(running("main"), exited("w")),
			restartPolicy: v1.RestartPolicyNever,
			wantStates:    map[string]string{"main": "Running", "w": "Terminated: 3"},
			wantReady:     []string{"main"},
			wantPhase:     v1.PodRunning,
			wantPodReady:  v1.ConditionTrue,
		},
		"all containers replaced: the pod stays Running while the new one starts": {
			allocated:    []string{"new"},
			desired:      []string{"new"},
			runtime:      []*kubecontainer.Status{exited("main")},
			wantStates:   map[string]string{"main": "Terminated: 3", "new": "Waiting: ContainerCreating"},
			wantPhase:    v1.PodRunning,
			wantPodReady: v1.ConditionFalse,
		},
		"the sandbox dies before an added container has started: the pod stays Running": {
			allocated:    []string{"main", "new"},
			desired:      []string{"main", "new"},
			runtime:      []*kubecontainer.Status{exited("main")},
			newSandbox:   true,
			wantStates:   map[string]string{"main": "Terminated: 3", "new": "Waiting: ContainerCreating"},
			wantPhase:    v1.PodRunning,
			wantPodReady: v1.ConditionFalse,
		},
		"the sandbox dies before an added container has started and is not recreated: the pod fails": {
			allocated:     []string{"main", "new"},
			desired:       []string{"main", "new"},
			runtime:       []*kubecontainer.Status{exited("main")},
			newSandbox:    true,
			restartPolicy: v1.RestartPolicyNever,
			wantStates:    map[string]string{"main": "Terminated: 3", "new": "Waiting: ContainerCreating"},
			wantPhase:     v1.PodFailed,
			wantPodReady:  v1.ConditionFalse,
		},
		"the sandbox dies after all started containers were removed: the pod stays Running": {
			allocated:     []string{"new"},
			desired:       []string{"new"},
			runtime:       []*kubecontainer.Status{exited("main")},
			newSandbox:    true,
			restartPolicy: v1.RestartPolicyNever,
			wantStates:    map[string]string{"main": "Terminated: 3", "new": "Waiting: ContainerCreating"},
			wantPhase:     v1.PodRunning,
			wantPodReady:  v1.ConditionFalse,
		},
		"the sandbox dies and is not recreated for a container that needs a restart: the pod fails": {
			allocated:     []string{"main", "restarting"},
			desired:       []string{"main", "restarting"},
			runtime:       []*kubecontainer.Status{exited("main"), exited("restarting")},
			newSandbox:    true,
			restartPolicy: v1.RestartPolicyNever,
			wantStates:    map[string]string{"main": "Terminated: 3", "restarting": "Terminated: 3"},
			wantPhase:     v1.PodFailed,
			wantPodReady:  v1.ConditionFalse,
		},
		"the pod is terminated before an added container has started: the pod fails": {
			allocated:    []string{"main", "new"},
			desired:      []string{"main", "new"},
			runtime:      []*kubecontainer.Status{exited("main")},
			isTerminal:   true,
			wantStates:   map[string]string{"main": "Terminated: 3", "new": "Waiting: ContainerCreating"},
			wantPhase:    v1.PodFailed,
			wantPodReady: v1.ConditionFalse,
		},
		"a terminal phase does not change": {
			allocated:    []string{"main", "new"},
			desired:      []string{"main", "new"},
			runtime:      running("main", "w"),
			oldPhase:     v1.PodSucceeded,
			wantStates:   map[string]string{"main": "Running", "new": "Waiting: ContainerCreating", "w": "Running"},
			wantReady:    []string{"main"},
			wantPhase:    v1.PodSucceeded,
			wantPodReady: v1.ConditionFalse,
		},
		"the pod stays Running until a removed container terminates": {
			allocated:     []string{"main"},
			desired:       []string{"main"},
			runtime:       append(running("w"), exited("main")),
			restartPolicy: v1.RestartPolicyNever,
			wantStates:    map[string]string{"main": "Terminated: 3", "w": "Running"},
			wantPhase:     v1.PodRunning,
			wantPodReady:  v1.ConditionFalse,
		},
		"a container that was killed for a restart is not ready, and the pod stays Running": {
			allocated:      []string{"main"},
			desired:        []string{"main"},
			runtime:        []*kubecontainer.Status{exited("main")},
			pendingRestart: "main",
			restartPolicy:  v1.RestartPolicyNever,
			wantStates:     map[string]string{"main": "Waiting: ContainerCreating"},
			wantPhase:      v1.PodRunning,
			wantPodReady:   v1.ConditionFalse,
		},
		"the allocated containers succeed while another one is unallocated: the pod fails": {
			allocated:     []string{"main"},
			desired:       []string{"main", "w"},
			runtime:       []*kubecontainer.Status{succeeded},
			restartPolicy: v1.RestartPolicyNever,
			wantStates:    map[string]string{"main": "Terminated: 0", "w": "Waiting: Unallocated"},
			wantPhase:     v1.PodFailed,
			wantPodReady:  v1.ConditionFalse,
		},
	} {
		t.Run(name, func(t *testing.T) {
			tCtx, testKubelet := newDynamicKubelet(t, true)
			kl := testKubelet.kubelet
			kl.probeManager = prober.NewManager(kl.statusManager, kl.livenessManager, kl.readinessManager, kl.startupManager, kl.runner, nil)

			newPod := func(names []string) *v1.Pod {
				pod := podWithUIDNameNsSpec("uid", "p", "ns", v1.PodSpec{NodeName: testKubeletHostname, RestartPolicy: tc.restartPolicy})
				if tc.restartPolicy == "" {
					pod.Spec.RestartPolicy = v1.RestartPolicyAlways
				}
				for _, name := range names {
					pod.Spec.Containers = append(pod.Spec.Containers, v1.Container{Name: name, Image: "i"})
				}
				if c := podcontainers.Find(pod.Spec.Containers, "restarting"); c != nil {
					c.RestartPolicy = ptr.To(v1.ContainerRestartPolicyAlways)
				}
				pod.Status.Phase = v1.PodRunning
				if tc.oldPhase != "" {
					pod.Status.Phase = tc.oldPhase
				}
				return pod
			}
			allocatedPod := newPod(tc.allocated)
			desiredPod := newPod(tc.desired)
			kl.podManager.SetPods([]*v1.Pod{desiredPod})
			kl.statusManager.SetPodStatus(tCtx.Logger(), desiredPod, desiredPod.Status)

			podStatus := &kubecontainer.PodStatus{ID: desiredPod.UID, ContainerStatuses: tc.runtime}
			if tc.newSandbox {
				podStatus.SandboxStatuses = []*runtimeapi.PodSandboxStatus{{Metadata: &runtimeapi.PodSandboxMetadata{}, State: runtimeapi.PodSandboxState_SANDBOX_NOTREADY}}
			} else {
				podStatus.ActiveContainerStatuses = tc.runtime
			}
			podStatus = asDynamic(allocatedPod, podStatus, nil)
			if tc.pendingRestart != "" {
				podStatus.PendingRestarts = sets.New(tc.pendingRestart)
			}
			got := kl.generateAPIPodStatus(tCtx, allocatedPod, podStatus, tc.isTerminal)

			states := map[string]string{}
			for _, s := range got.ContainerStatuses {
				_, seen := states[s.Name]
				assert.False(t, seen, "more than one status of %s", s.Name)
				switch {
				case s.State.Waiting != nil:
					states[s.Name] = "Waiting: " + s.State.Waiting.Reason
				case s.State.Running != nil:
					states[s.Name] = "Running"
				case s.State.Terminated != nil:
					states[s.Name] = fmt.Sprintf("Terminated: %d", s.State.Terminated.ExitCode)
				}
			}
			var ready []string
			for _, s := range got.ContainerStatuses {
				if s.Ready {
					ready = append(ready, s.Name)
				}
			}
			if diff := cmp.Diff(tc.wantStates, states); diff != "" {
				t.Errorf("states (-want +got):\n%s", diff)
			}
			assert.Equal(t, tc.wantReady, ready, "ready containers")
			assert.Equal(t, tc.wantPhase, got.Phase, "phase")
			_, cond := podutil.GetPodCondition(&got, v1.PodReady)
			require.NotNil(t, cond)
			assert.Equal(t, tc.wantPodReady, cond.Status, "condition Ready: %s", cond.Message)
		})
	}
}
