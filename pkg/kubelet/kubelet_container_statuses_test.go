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
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/component-helpers/podcontainers"
	resourcehelper "k8s.io/component-helpers/resource"
	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"
	klogtesting "k8s.io/klog/v2/ktesting"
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

func TestRemovedContainerHoldsResourcesUntilTerminated(t *testing.T) {
	reported := cpuRequest("1")
	for name, tc := range map[string]struct {
		previous []v1.ContainerStatus
		state    kubecontainer.State
		wantCPU  string
	}{
		"resized since the last status": {
			previous: []v1.ContainerStatus{{
				Name: "w", ContainerID: "test://w", State: v1.ContainerState{Running: &v1.ContainerStateRunning{}},
				Resources: &reported, AllocatedResources: reported.Requests,
			}},
			state:   kubecontainer.ContainerStateRunning,
			wantCPU: "3",
		},
		"removed before any status was reported": {
			state:   kubecontainer.ContainerStateRunning,
			wantCPU: "3",
		},
		"removed while reported as ContainerCreating": {
			previous: []v1.ContainerStatus{{Name: "w", State: v1.ContainerState{Waiting: &v1.ContainerStateWaiting{Reason: ContainerCreating}}}},
			state:    kubecontainer.ContainerStateRunning,
			wantCPU:  "3",
		},
		"state is unknown": {
			state:   kubecontainer.ContainerStateUnknown,
			wantCPU: "3",
		},
		"exited": {
			state:   kubecontainer.ContainerStateExited,
			wantCPU: "1",
		},
	} {
		t.Run(name, func(t *testing.T) {
			tCtx, testKubelet := newDynamicKubelet(t, true)
			kl := testKubelet.kubelet
			kl.dynamicRuntime = &fakeDynamicRuntime{held: []v1.Container{{Name: "w", Resources: cpuRequest("2")}}}
			pod := podWithUIDNameNsSpec("uid", "p", "ns", v1.PodSpec{
				NodeName: testKubeletHostname, Containers: []v1.Container{{Name: "main", Image: "i", Resources: cpuRequest("1")}},
			})
			pod.Status = v1.PodStatus{Phase: v1.PodRunning, ContainerStatuses: tc.previous}
			pod.Status.Conditions = []v1.PodCondition{{Type: v1.DynamicallyUpdated, Status: v1.ConditionTrue}}
			kl.podManager.SetPods([]*v1.Pod{pod})
			kl.statusManager.SetPodStatus(tCtx.Logger(), pod, pod.Status)

			pod.Status = kl.generateAPIPodStatus(tCtx, pod, asDynamic(pod, &kubecontainer.PodStatus{ID: pod.UID, ContainerStatuses: []*kubecontainer.Status{
				{Name: "main", State: kubecontainer.ContainerStateRunning},
				{Name: "w", ID: kubecontainer.ContainerID{Type: "test", ID: "w"}, State: tc.state},
			}}, nil), false)

			got := resourcehelper.PodRequests(pod, resourcehelper.PodResourcesOptions{UseStatusResources: true})
			assert.Equal(t, tc.wantCPU, got.Cpu().String(), "CPU that the pod requests")
			_, found := podutil.GetContainerStatus(pod.Status.ContainerStatuses, "w")
			assert.True(t, found, "the container should have a status")
		})
	}
}

func TestPodLimitsExcludeRemovedContainers(t *testing.T) {
	limits := func(cpu string) v1.ResourceRequirements {
		return v1.ResourceRequirements{Limits: v1.ResourceList{v1.ResourceCPU: resource.MustParse(cpu)}}
	}
	for name, tc := range map[string]struct {
		dynamic bool
		want    string
	}{
		"a container with a limit was removed": {dynamic: true, want: "0"},
		"no container was removed":             {want: "3"},
	} {
		t.Run(name, func(t *testing.T) {
			tCtx, testKubelet := newDynamicKubelet(t, true)
			kl := testKubelet.kubelet
			// One container has no limit, so the pod cgroup has none either.
			pod := podOfContainers("limited", "unlimited")
			pod.Spec.Containers[0].Resources = limits("1")
			pod.Status.Resources = ptr.To(limits("3"))
			kl.podManager.SetPods([]*v1.Pod{pod})
			kl.statusManager.SetPodStatus(tCtx.Logger(), pod, pod.Status)

			podStatus := &kubecontainer.PodStatus{ID: pod.UID}
			podStatus.Dynamic = tc.dynamic
			got := kl.generateAPIPodStatus(tCtx, pod, podStatus, false)

			require.NotNil(t, got.Resources)
			assert.Equal(t, tc.want, got.Resources.Limits.Cpu().String())
		})
	}
}

func TestRetainedStatusesHaveTheirOwnMessageBudget(t *testing.T) {
	tCtx, testKubelet := newDynamicKubelet(t, true)
	kl := testKubelet.kubelet
	pod := podOfContainers("main")
	pod.Spec.RestartPolicy = v1.RestartPolicyNever
	kl.podManager.SetPods([]*v1.Pod{pod})
	podStatus := &kubecontainer.PodStatus{ID: pod.UID}
	for i := range podcontainers.MaxRemovedContainerStatuses + 1 {
		podStatus.ContainerStatuses = append(podStatus.ContainerStatuses, &kubecontainer.Status{
			Name: fmt.Sprintf("w%d", i), State: kubecontainer.ContainerStateExited,
			Message: strings.Repeat("x", kubecontainer.MaxContainerTerminationMessageLength),
		})
	}
	podStatus.ContainerStatuses[0].Name = "main"

	kl.statusManager.SetPodStatus(tCtx.Logger(), pod, kl.generateAPIPodStatus(tCtx, pod, asDynamic(pod, podStatus, nil), false))

	got, _ := kl.statusManager.GetPodStatus(pod.UID)
	require.Len(t, got.ContainerStatuses, podcontainers.MaxRemovedContainerStatuses+1)
	for _, s := range got.ContainerStatuses {
		want := kubecontainer.MaxPodTerminationMessageLogLength / podcontainers.MaxRemovedContainerStatuses
		if s.Name == "main" {
			want = kubecontainer.MaxContainerTerminationMessageLength
		}
		assert.Len(t, s.State.Terminated.Message, want, "message of container %s", s.Name)
	}
}

func TestStatusAfterRemovalOrNameReuse(t *testing.T) {
	now := time.Now()
	runtimeStatus := func(name, id string, state kubecontainer.State) *kubecontainer.Status {
		return &kubecontainer.Status{
			ID: kubecontainer.ContainerID{Type: "test", ID: id}, Name: name, Image: "i", State: state, RestartCount: 4,
			CreatedAt: now, StartedAt: now, FinishedAt: now, ExitCode: 3,
		}
	}
	main := runtimeStatus("main", "main", kubecontainer.ContainerStateRunning)
	for name, tc := range map[string]struct {
		spec         []string
		removed      *kubecontainer.Status
		previous     v1.ContainerState
		reason       error
		wantState    string
		wantRestarts int32
		wantID       string
	}{
		"a name is reused while the old container runs": {
			spec:         []string{"main", "w"},
			removed:      runtimeStatus("w", "old", kubecontainer.ContainerStateRunning),
			previous:     v1.ContainerState{Running: &v1.ContainerStateRunning{}},
			wantState:    "Running",
			wantRestarts: 4,
			wantID:       "test://old",
		},
		"a name is reused after the old container has exited": {
			spec:      []string{"main", "w"},
			removed:   runtimeStatus("w", "old", kubecontainer.ContainerStateExited),
			previous:  v1.ContainerState{Terminated: &v1.ContainerStateTerminated{ContainerID: "test://old"}},
			wantState: "Waiting: ContainerCreating",
		},
		"a container is removed during CrashLoopBackOff": {
			spec:         []string{"main"},
			removed:      runtimeStatus("w", "old", kubecontainer.ContainerStateExited),
			previous:     v1.ContainerState{Waiting: &v1.ContainerStateWaiting{Reason: "CrashLoopBackOff"}},
			reason:       kubecontainer.ErrCrashLoopBackOff,
			wantState:    "Terminated",
			wantRestarts: 4,
			wantID:       "test://old",
		},
	} {
		t.Run(name, func(t *testing.T) {
			tCtx, testKubelet := newDynamicKubelet(t, true)
			kl := testKubelet.kubelet
			pod := podWithUIDNameNsSpec("uid", "p", "ns", v1.PodSpec{
				NodeName: testKubeletHostname, RestartPolicy: v1.RestartPolicyAlways, InitContainers: []v1.Container{{Name: "init"}},
			})
			pod.Generation = 2
			for _, name := range tc.spec {
				pod.Spec.Containers = append(pod.Spec.Containers, v1.Container{Name: name, Image: "i"})
			}
			pod.Status = v1.PodStatus{Phase: v1.PodRunning, ContainerStatuses: []v1.ContainerStatus{
				{Name: "w", ContainerID: "test://old", RestartCount: 4, State: tc.previous},
			}}
			kl.podManager.SetPods([]*v1.Pod{pod})
			kl.statusManager.SetPodStatus(tCtx.Logger(), pod, pod.Status)
			kl.probeManager = prober.NewManager(kl.statusManager, kl.livenessManager, kl.readinessManager, kl.startupManager, kl.runner, nil)
			if tc.reason != nil {
				kl.reasonCache.add(pod.UID, "w", tc.reason, "")
			}

			statuses := []*kubecontainer.Status{main, tc.removed}
			podStatus := asDynamic(pod, &kubecontainer.PodStatus{ID: pod.UID, ContainerStatuses: statuses, ActiveContainerStatuses: statuses}, map[string]int64{"w": 2})
			kl.prepareDynamicPodSync(tCtx, pod, podStatus)
			got := kl.generateAPIPodStatus(tCtx, pod, podStatus, false)

			require.Len(t, got.ContainerStatuses, 2)
			w, _ := podutil.GetContainerStatus(got.ContainerStatuses, "w")
			var state string
			switch {
			case w.State.Waiting != nil:
				state = "Waiting: " + w.State.Waiting.Reason
			case w.State.Running != nil:
				state = "Running"
			case w.State.Terminated != nil:
				state = "Terminated"
			}
			assert.Equal(t, tc.wantState, state)
			assert.Equal(t, tc.wantRestarts, w.RestartCount, "restart count")
			assert.Equal(t, tc.wantID, w.ContainerID, "container ID")
			assert.Equal(t, v1.ContainerState{}, w.LastTerminationState, "last state")
			assert.False(t, w.Ready, "ready")
			assert.Equal(t, v1.PodRunning, got.Phase)
		})
	}
}

func TestWaitingMessagesAreTruncated(t *testing.T) {
	// The limit falls inside the first multibyte character.
	prefix := strings.Repeat("x", maxWaitingMessageLength-1)
	message := prefix + strings.Repeat("\u00e9", 100)
	for dynamic, want := range map[bool]string{false: message, true: prefix + "..."} {
		statuses := []v1.ContainerStatus{{Name: "w", State: v1.ContainerState{Waiting: &v1.ContainerStateWaiting{Message: message}}}}
		reportPendingStarts(podOfContainers("w"), &kubecontainer.PodStatus{DynamicStatus: kubecontainer.DynamicStatus{Dynamic: dynamic}}, &v1.PodStatus{ContainerStatuses: statuses})
		assert.Equal(t, want, statuses[0].State.Waiting.Message, "dynamic: %t", dynamic)
	}
}

// Otherwise, a user could grow the status without limit by adding and removing large containers.
func TestRemovedContainerStatusesOmitLargeFields(t *testing.T) {
	tCtx, testKubelet := newDynamicKubelet(t, true)
	pod := podOfContainers("main")
	podStatus := &kubecontainer.PodStatus{ID: pod.UID}
	old := &v1.PodStatus{}
	for _, state := range []kubecontainer.State{kubecontainer.ContainerStateRunning, kubecontainer.ContainerStateExited} {
		s := &kubecontainer.Status{Name: string(state), ID: kubecontainer.ContainerID{Type: "test", ID: string(state)}, State: state, StartedAt: time.Now()}
		podStatus.ContainerStatuses = append(podStatus.ContainerStatuses, s)
		old.ContainerStatuses = append(old.ContainerStatuses, v1.ContainerStatus{
			Name: s.Name, ContainerID: s.ID.String(), VolumeMounts: slices.Repeat([]v1.VolumeMountStatus{{Name: "volume"}}, 100),
			Resources: &v1.ResourceRequirements{Claims: []v1.ResourceClaim{{Name: "claim"}}},
		})
	}

	statuses := testKubelet.kubelet.removedContainerStatuses(tCtx, pod, asDynamic(pod, podStatus, nil), old)

	require.Len(t, statuses, 2)
	for _, s := range statuses {
		assert.Empty(t, s.VolumeMounts, s.Name)
		assert.Empty(t, ptr.Deref(s.Resources, v1.ResourceRequirements{}).Claims, s.Name)
	}

	for i := range old.ContainerStatuses {
		old.ContainerStatuses[i].VolumeMounts = old.ContainerStatuses[i].VolumeMounts[:1]
	}
	for _, s := range testKubelet.kubelet.removedContainerStatuses(tCtx, pod, asDynamic(pod, podStatus, nil), old) {
		assert.Equal(t, s.State.Running != nil, len(s.VolumeMounts) == 1, "only a terminating container keeps its mounts: %s", s.Name)
	}
}

func TestWaitingContainersAreLogged(t *testing.T) {
	_, testKubelet := newDynamicKubelet(t, true)
	kl := testKubelet.kubelet
	pod := podOfContainers("main")
	kl.podManager.SetPods([]*v1.Pod{pod})
	kl.statusManager.SetPodResizePendingCondition(pod.UID, "OutOfcpu", "not enough cpu", pod.Generation)
	waiting := func(name, reason, message string) v1.ContainerStatus {
		return v1.ContainerStatus{Name: name, State: v1.ContainerState{Waiting: &v1.ContainerStateWaiting{Reason: reason, Message: message}}}
	}
	statuses := []v1.ContainerStatus{
		waiting("unallocated", v1.ContainerReasonUnallocated, ""),
		waiting("volume", ContainerCreating, "volume is not mounted"),
		waiting("failed", "CreateContainerError", "secret-value"),
	}
	logAt := func(level int, podStatus *kubecontainer.PodStatus) string {
		logger := klogtesting.NewLogger(t, klogtesting.NewConfig(klogtesting.BufferLogs(true), klogtesting.Verbosity(level)))
		kl.logWaitingContainers(logger, pod, podStatus, statuses)
		return logger.GetSink().(klogtesting.Underlier).GetBuffer().String()
	}
	dynamic := asDynamic(pod, statusOfMain(), nil)

	log := logAt(4, dynamic)
	assert.Contains(t, log, `containerName="unallocated" reason="Unallocated" message="the pod update is Deferred: not enough cpu"`)
	assert.Contains(t, log, `containerName="volume" reason="ContainerCreating" message="volume is not mounted"`)
	assert.Contains(t, log, `containerName="failed" reason="CreateContainerError"`)
	assert.NotContains(t, log, "secret-value")

	log = logAt(4, statusOfMain())
	assert.Contains(t, log, `containerName="unallocated"`)
	assert.NotContains(t, log, `containerName="volume"`, "the pod is not dynamic")

	assert.Empty(t, logAt(3, dynamic))
}
