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

package validation

import (
	"fmt"
	"testing"

	podtest "k8s.io/kubernetes/pkg/api/pod/testing"
	"k8s.io/kubernetes/pkg/apis/core"
	featurestesting "k8s.io/kubernetes/pkg/features/testing"
)

func terminated(name string) core.ContainerStatus {
	return core.ContainerStatus{Name: name, State: core.ContainerState{Terminated: &core.ContainerStateTerminated{ExitCode: 0, Reason: "Completed", ContainerID: "docker://x"}}}
}

func running(name string) core.ContainerStatus {
	return core.ContainerStatus{Name: name, State: core.ContainerState{Running: &core.ContainerStateRunning{}}}
}

func waiting(name string) core.ContainerStatus {
	return core.ContainerStatus{Name: name, State: core.ContainerState{Waiting: &core.ContainerStateWaiting{Reason: "RestartingAllContainers"}}}
}

func withID(status core.ContainerStatus, id string) core.ContainerStatus {
	status.ContainerID = "docker://" + id
	return status
}

func TestValidatePodStatusUpdateOfRemovedContainers(t *testing.T) {
	type statuses = []core.ContainerStatus
	type options = map[string]PodValidationOptions
	withOrWithoutRules := options{
		", restart rules disabled": {},
		", restart rules enabled":  {AllowContainerRestartPolicyRules: true},
	}
	restartAll := options{"": {AllowContainerRestartPolicyRules: true, AllowRestartAllContainers: true}}
	firstIsForbidden := []string{"status.containerStatuses[0].state: Forbidden"}

	for name, tc := range map[string]struct {
		// The case runs once for each entry in opts.
		opts       options
		old, new   statuses
		conditions []core.PodCondition
		// wantUpdated and wantPlain are the expected error prefixes with and without the condition
		// DynamicallyUpdated.
		wantUpdated, wantPlain []string
	}{
		"a removed container restarts under its own restart policy": {
			opts:      withOrWithoutRules,
			old:       statuses{running("main"), terminated("removed")},
			new:       statuses{running("main"), running("removed")},
			wantPlain: []string{"status.containerStatuses[1].state: Forbidden"},
		},
		"the status of a removed container is dropped": {
			opts: withOrWithoutRules,
			old:  statuses{running("main"), terminated("removed")},
			new:  statuses{running("main")},
		},
		"an added container that reuses a name is running": {
			opts:      withOrWithoutRules,
			old:       statuses{withID(terminated("main"), "old")},
			new:       statuses{withID(running("main"), "new")},
			wantPlain: firstIsForbidden,
		},
		"an added container that reuses a name is waiting": {
			opts:      withOrWithoutRules,
			old:       statuses{withID(terminated("main"), "old")},
			new:       statuses{waiting("main")},
			wantPlain: firstIsForbidden,
		},
		"a container that is in the spec may not be restarted": {
			opts:        withOrWithoutRules,
			old:         statuses{terminated("main")},
			new:         statuses{running("main")},
			wantUpdated: firstIsForbidden,
			wantPlain:   firstIsForbidden,
		},
		"all containers restart because of the rule of a removed container": {
			opts:      restartAll,
			old:       statuses{terminated("main"), terminated("side"), terminated("removed")},
			new:       statuses{waiting("main"), running("side"), terminated("removed")},
			wantPlain: []string{"status.containerStatuses[0].state: Forbidden", "status.containerStatuses[1].state: Forbidden"},
		},
		"all containers restart and the status of the container with the rule is gone": {
			opts:       restartAll,
			old:        statuses{terminated("main"), running("side")},
			new:        statuses{running("main"), running("side")},
			conditions: []core.PodCondition{{Type: core.AllContainersRestarting, Status: core.ConditionTrue}},
			wantPlain:  firstIsForbidden,
		},
		"no container was removed": {
			opts:        restartAll,
			old:         statuses{terminated("main"), running("side")},
			new:         statuses{running("main"), running("side")},
			wantUpdated: firstIsForbidden,
			wantPlain:   firstIsForbidden,
		},
	} {
		for optsName, opts := range tc.opts {
			for isDynamicallyUpdated, want := range map[bool][]string{true: tc.wantUpdated, false: tc.wantPlain} {
				t.Run(fmt.Sprintf("%s%s, dynamically updated %v", name, optsName, isDynamicallyUpdated), func(t *testing.T) {
					// Only the condition decides.
					featurestesting.SetDynamicContainersDuringTest(t, !isDynamicallyUpdated)
					oldPod := runningPod(podtest.SetRestartPolicy(core.RestartPolicyNever), dynamicallyUpdated(isDynamicallyUpdated))
					oldPod.Status.Conditions = append(oldPod.Status.Conditions, tc.conditions...)
					newPod := oldPod.DeepCopy()
					oldPod.Status.ContainerStatuses = tc.old
					newPod.Status.ContainerStatuses = tc.new
					expectErrors(t, want, ValidatePodStatusUpdate(newPod, oldPod, opts))
				})
			}
		}
	}
}
