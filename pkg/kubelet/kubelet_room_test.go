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
	"context"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/util/flowcontrol"
	podutil "k8s.io/kubernetes/pkg/api/v1/pod"
	featurestesting "k8s.io/kubernetes/pkg/features/testing"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
	containertest "k8s.io/kubernetes/pkg/kubelet/container/testing"
	"k8s.io/kubernetes/pkg/kubelet/prober"
	kubetypes "k8s.io/kubernetes/pkg/kubelet/types"
	"k8s.io/kubernetes/test/utils/ktesting"
)

// syncedRuntime records what it is to run.
type syncedRuntime struct {
	*containertest.FakeRuntime
	pod       *v1.Pod
	podStatus *kubecontainer.PodStatus
}

func (r *syncedRuntime) SyncPod(_ context.Context, pod *v1.Pod, podStatus *kubecontainer.PodStatus, _ []v1.Secret, _ *flowcontrol.Backoff, _ bool) (result kubecontainer.PodSyncResult) {
	r.pod, r.podStatus = pod, podStatus
	return result
}

// On a node of 2 CPUs, the container x is replaced by y, which is as large, and main grows into the rest of
// what x had.
func TestSwapOnAFullNode(t *testing.T) {
	for name, restart := range map[string]bool{"the kubelet goes on": false, "the kubelet is restarted meanwhile": true} {
		t.Run(name, func(t *testing.T) {
			featurestesting.SetDynamicContainersDuringTest(t, true)
			tCtx := ktesting.Init(t)
			start := func() (*Kubelet, *syncedRuntime, *removingRuntime) {
				testKubelet := newTestKubeletWithImageList(t, nil, false, true, true, false /* excludeAdmitHandlers */, true /* enableResizing */)
				t.Cleanup(testKubelet.Cleanup)
				kl := testKubelet.kubelet
				kl.nodeLister = testNodeLister{nodes: []*v1.Node{{
					ObjectMeta: metav1.ObjectMeta{Name: string(kl.nodeName)},
					Status: v1.NodeStatus{Allocatable: v1.ResourceList{
						v1.ResourceCPU: resource.MustParse("2"), v1.ResourceMemory: resource.MustParse("1Gi"), v1.ResourcePods: resource.MustParse("10"),
					}},
				}}}
				testKubelet.fakeRuntime.SwapBehavior = map[string]kubetypes.SwapBehavior{"x": kubetypes.NoSwap, "y": kubetypes.NoSwap}
				runtime := &syncedRuntime{FakeRuntime: testKubelet.fakeRuntime}
				removing := &removingRuntime{FakeRuntime: testKubelet.fakeRuntime, actuated: map[string]v1.ResourceRequirements{"main": cpuRequest("100m"), "x": cpuRequest("1900m")}}
				kl.containerRuntime, kl.dynamicRuntime = runtime, removing
				kl.probeManager = prober.NewManager(kl.statusManager, kl.livenessManager, kl.readinessManager, kl.startupManager, kl.runner, kl.recorder)
				// The test syncs the pod itself.
				noSync := func(context.Context, kubetypes.SyncPodType, *v1.Pod, *v1.Pod, *kubecontainer.PodStatus) (bool, func(), error) {
					return false, nil, nil
				}
				kl.podWorkers = &fakePodWorkers{syncPodFn: noSync, cache: kl.podCache, t: t}
				return kl, runtime, removing
			}
			kl, runtime, removing := start()

			pod := podOfContainers("main", "x")
			pod.Spec.NodeName, pod.Spec.RestartPolicy = string(kl.nodeName), v1.RestartPolicyAlways
			pod.Spec.Containers[0].Resources, pod.Spec.Containers[1].Resources = cpuRequest("100m"), cpuRequest("1900m")
			kl.podManager.SetPods([]*v1.Pod{pod})
			require.NoError(t, kl.allocationManager.SetAllocatedResources(tCtx.Logger(), pod))
			desired := pod.DeepCopy()
			desired.Spec.Containers[0].Resources = cpuRequest("150m")
			desired.Spec.Containers[1] = v1.Container{Name: "y", Image: "i", Resources: cpuRequest("1850m")}
			kl.HandlePodUpdates(tCtx, []*v1.Pod{desired})

			// sync syncs the pod while x is in the state, and returns the reported status of y.
			sync := func(x kubecontainer.State) *v1.ContainerStatus {
				t.Helper()
				allocated, pending := kl.allocationManager.UpdatePodFromAllocation(desired)
				require.False(t, pending, "the change is not allocated: %v", kl.statusManager.GetPodResizeConditions(pod.UID))
				podStatus := statusOfMain()
				podStatus.ContainerStatuses = append(podStatus.ContainerStatuses, &kubecontainer.Status{Name: "x", ID: kubecontainer.ContainerID{Type: "test", ID: "x"}, State: x})
				_, _, err := kl.SyncPod(tCtx, kubetypes.SyncPodSync, allocated, nil, podStatus)
				require.NoError(t, err)
				status, _ := kl.statusManager.GetPodStatus(pod.UID)
				assert.Equal(t, v1.PodRunning, status.Phase)
				assert.False(t, podutil.IsPodReadyConditionTrue(status), "the pod is ready without y")
				desired.Status = status
				y, ok := podutil.GetContainerStatus(status.ContainerStatuses, "y")
				require.True(t, ok)
				return &y
			}

			wantWaiting := &v1.ContainerStatus{Name: "y", Image: "i", Started: new(bool), AllocatedResources: cpuRequest("1850m").Requests, State: v1.ContainerState{Waiting: &v1.ContainerStateWaiting{
				Reason:  "WaitingForResources",
				Message: `Insufficient cpu: waiting for removed containers to terminate: "x"`,
			}}}
			if diff := cmp.Diff(wantWaiting, sync(kubecontainer.ContainerStateRunning)); diff != "" {
				t.Errorf("status of y while x stops (-want +got):\n%s", diff)
			}
			assert.Equal(t, []string{"x"}, removing.killed)
			if restart {
				kl, runtime, _ = start()
				require.NoError(t, kl.allocationManager.SetAllocatedResources(tCtx.Logger(), desired))
				kl.HandlePodAdditions(tCtx, []*v1.Pod{desired})
				if diff := cmp.Diff(wantWaiting, sync(kubecontainer.ContainerStateRunning)); diff != "" {
					t.Errorf("status of y after the restart (-want +got):\n%s", diff)
				}
			}
			assert.True(t, runtime.podStatus.Containers.Has("y", kubecontainer.ContainerWaiting), "y starts while x runs: %v", runtime.podStatus.Containers)
			assert.Equal(t, "100m", runtime.pod.Spec.Containers[0].Resources.Requests.Cpu().String(), "main, while x runs")

			y := sync(kubecontainer.ContainerStateExited)
			assert.Equal(t, &v1.ContainerStateWaiting{Reason: ContainerCreating}, y.State.Waiting)
			assert.True(t, runtime.podStatus.Containers.Has("y", kubecontainer.ContainerToStart), "y starts when x has stopped: %v", runtime.podStatus.Containers)
			assert.Equal(t, "150m", runtime.pod.Spec.Containers[0].Resources.Requests.Cpu().String(), "main, when x has stopped")
		})
	}
}
