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
	"context"
	"fmt"
	"time"

	"dynamic-containers/client/internal/stdio"
)

const (
	// backstopMargin is the time that a holder gets beyond the time limit and the grace period.
	backstopMargin = 10 * time.Second
	backstopTick   = time.Second
)

// watchTimeLimit returns a channel that is closed if Run itself must stop the command because of
// Command.TimeLimit. If the holder enforces the limit, that is only a backstop.
func (a *attempt) watchTimeLimit(ctx context.Context, s *stream) <-chan struct{} {
	limit, grace := a.cmd.TimeLimit, seconds(a.pod.Spec.TerminationGracePeriodSeconds)
	if limit == 0 {
		return nil
	}
	if a.cmd.GracePeriod > 0 {
		grace = min(grace, a.cmd.GracePeriod)
	}
	due := make(chan struct{})
	go func() {
		select {
		case <-s.started:
		case <-ctx.Done():
			return
		}
		// The backstop counts ticks, because a suspended process misses those. After it resumes, a timer
		// would fire before the result of a command that has exited in time has arrived.
		ticks, timer := time.Tick(backstopTick), time.After(limit)
		for counted := time.Duration(0); counted-grace-backstopMargin < limit; {
			select {
			case <-ctx.Done():
				return
			case <-timer:
				// Each holder with a relay enforces the limit, but an outage can delay its confirmation.
				if !a.plan.isRelayed && !s.isLimitConfirmed.Load() {
					close(due)
					return
				}
			case <-ticks:
				if s.isDisconnected.Load() {
					// The command can have exited in time, so its result gets the whole margin to arrive.
					counted -= max(counted-grace-limit, 0)
				} else if s.writes.Load() == 0 || s.isOverLimit() {
					counted += backstopTick
				}
			}
		}
		close(due)
	}()
	return due
}

// isOverLimit returns true if the holder has reported that the command exceeded its time limit.
func (s *stream) isOverLimit() bool {
	select {
	case <-s.overLimit:
		return true
	default:
		return false
	}
}

func (a *attempt) timeLimitError() error {
	return fmt.Errorf("%w of %v", ErrTimeLimit, a.cmd.TimeLimit)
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
