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
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	v1 "k8s.io/api/core/v1"
	"k8s.io/klog/v2"
	podutil "k8s.io/kubernetes/pkg/api/v1/pod"
	"k8s.io/kubernetes/pkg/kubelet/cm"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
)

func largestGroups(count int) (groups []int64) {
	for i := range count {
		groups = append(groups, math.MaxUint32-int64(i))
	}
	return groups
}

func deviceHealth(count int, message string) v1.ResourceStatus {
	health := v1.ResourceStatus{Name: "claim:gpus"}
	for i := range count {
		health.Resources = append(health.Resources, v1.ResourceHealth{
			ResourceID: v1.ResourceID(fmt.Sprintf("example.com/gpu=%03d", i)), Health: v1.ResourceHealthStatusHealthy, Message: &message,
		})
	}
	return health
}

// fixedHealthManager reports the same devices for every container.
type fixedHealthManager struct {
	cm.ContainerManager
	health v1.ResourceStatus
}

func (m fixedHealthManager) UpdateAllocatedResourcesStatus(_ klog.Logger, _ *v1.Pod, status *v1.PodStatus) {
	for i := range status.ContainerStatuses {
		status.ContainerStatuses[i].AllocatedResourcesStatus = []v1.ResourceStatus{m.health}
	}
}

func TestStatusesOfAddedContainersAreLimited(t *testing.T) {
	podGroups := largestGroups(100)
	for name, tc := range map[string]struct {
		imageGroups int
		wantUser    bool
	}{
		"32 groups from the image": {imageGroups: 32, wantUser: true},
		"a huge /etc/group":        {imageGroups: 60000},
	} {
		t.Run(name, func(t *testing.T) {
			tCtx, testKubelet := newDynamicKubelet(t, true)
			kl := testKubelet.kubelet
			health := deviceHealth(64, strings.Repeat("x", v1.ResourceHealthMessageMaxLength))
			kl.containerManager = fixedHealthManager{kl.containerManager, health}
			pod := podOfContainers("original", "added")
			pod.Spec.SecurityContext = &v1.PodSecurityContext{SupplementalGroups: podGroups}
			groups := largestGroups(len(podGroups) + tc.imageGroups)
			podStatus := &kubecontainer.PodStatus{ID: pod.UID}
			for _, name := range []string{"original", "added", "removed"} {
				podStatus.ContainerStatuses = append(podStatus.ContainerStatuses, &kubecontainer.Status{
					ID: kubecontainer.ContainerID{Type: "test", ID: name}, Name: name, State: kubecontainer.ContainerStateRunning, Generation: new(int64(2)),
					User: &kubecontainer.ContainerUser{Linux: &kubecontainer.LinuxContainerUser{SupplementalGroups: groups}},
				})
			}

			statuses := kl.generateAPIPodStatus(tCtx, pod, asDynamic(pod, podStatus, map[string]int64{"added": 2}), false).ContainerStatuses

			original := podutil.GetExistingContainerStatus(statuses, "original")
			assert.Equal(t, groups, original.User.Linux.SupplementalGroups)
			assert.Equal(t, []v1.ResourceStatus{health}, original.AllocatedResourcesStatus)
			for _, name := range []string{"added", "removed"} {
				s := podutil.GetExistingContainerStatus(statuses, name)
				require.NotNil(t, s.State.Running, name)
				assert.Equal(t, tc.wantUser, s.User != nil, name)
				require.Len(t, s.AllocatedResourcesStatus, 1, name)
				assert.LessOrEqual(t, s.AllocatedResourcesStatus[0].Size(), maxResourceHealthSize, name)
			}
		})
	}
}

func TestLimitResourceHealth(t *testing.T) {
	t.Run("a status that fits is unchanged", func(t *testing.T) {
		health := deviceHealth(1, strings.Repeat("x", 900))
		assert.Equal(t, health, limitResourceHealth(health))
	})
	t.Run("messages are shortened first", func(t *testing.T) {
		// The limit is in the middle of a character.
		health := deviceHealth(4, strings.Repeat("€", 300))
		original := health.DeepCopy()
		assert.Equal(t, deviceHealth(4, strings.Repeat("€", 42)+"..."), limitResourceHealth(health))
		assert.Equal(t, *original, health)
	})
	t.Run("healthy devices are omitted first, in any order", func(t *testing.T) {
		health := deviceHealth(100, "message")
		health.Resources[70].Health = v1.ResourceHealthStatusUnknown
		health.Resources[90].Health = v1.ResourceHealthStatusUnhealthy
		limited := limitResourceHealth(health)
		assert.LessOrEqual(t, limited.Size(), maxResourceHealthSize)
		assert.Equal(t, []v1.ResourceHealth{health.Resources[90], health.Resources[70], health.Resources[0]}, limited.Resources[:3])
		slices.Reverse(health.Resources)
		assert.Equal(t, limited, limitResourceHealth(health))
	})
}
