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

package dynamiccontainers

import (
	"fmt"
	"time"

	"dynamic-containers/client/internal/stdio"
)

// timeLimit returns a channel that has a value after Command.TimeLimit, or nil without a limit.
func (a *attempt) timeLimit() <-chan time.Time {
	if a.cmd.TimeLimit == 0 {
		return nil
	}
	return time.After(a.cmd.TimeLimit)
}

// warnIfGracePeriodIsIgnored warns if Command.GracePeriod has no effect. The API has no grace
// period for a single container.
func (a *attempt) warnIfGracePeriodIsIgnored() {
	own, ofPod := a.cmd.GracePeriod, seconds(a.pod.Spec.TerminationGracePeriodSeconds)
	switch {
	case own == 0 || own == ofPod:
	case own > ofPod:
		a.warn(fmt.Errorf("the pod's grace period of %v applies, because a command can only shorten it", ofPod))
	case a.plan.holder != stdio.Program:
		a.warn(fmt.Errorf("the pod's grace period of %v applies, because kubelet-hold does not run the command", ofPod))
	case preStopHook(a.container) != nil:
		a.warn(fmt.Errorf("the command's grace period begins after its preStop hook, which can take the pod's grace period of %v", ofPod))
	}
}
