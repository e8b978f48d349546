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

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/component-helpers/podcontainers"
	resourcehelper "k8s.io/component-helpers/resource"
	podutil "k8s.io/kubernetes/pkg/api/v1/pod"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
	"k8s.io/kubernetes/pkg/kubelet/prober"
	"k8s.io/utils/ptr"
)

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
