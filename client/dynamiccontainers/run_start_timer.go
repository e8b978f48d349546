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

	v1 "k8s.io/api/core/v1"
)

// reasonPullingImage is the waiting reason of a temporary container during its image pull.
const reasonPullingImage = "PullingImage"

// startTimer implements Command.StartTimeout. Only one goroutine can use it.
type startTimer struct {
	// timer is nil without a timeout.
	timer  *time.Timer
	cancel context.CancelCauseFunc
	// excludesPull is Command.StartTimeoutExcludesPull.
	excludesPull bool

	deadline time.Time
	// pausedAt is zero while the timer runs.
	pausedAt time.Time
}

// withStartTimer returns a context that ends when the timer expires or is stopped.
func withStartTimer(ctx context.Context, cmd *Command) (context.Context, *startTimer) {
	ctx, cancel := context.WithCancelCause(ctx)
	t := &startTimer{cancel: cancel, excludesPull: cmd.StartTimeoutExcludesPull}
	if timeout := cmd.StartTimeout; timeout > 0 {
		t.deadline = time.Now().Add(timeout)
		t.timer = time.AfterFunc(timeout, func() { cancel(fmt.Errorf("%w after %v", ErrStartTimeout, timeout)) })
	}
	return ctx, t
}

// observe pauses the timer during a pull, and resumes it afterward.
func (t *startTimer) observe(pod *v1.Pod, name string) {
	if t.timer == nil || !t.excludesPull {
		return
	}
	isPaused := !t.pausedAt.IsZero()
	switch pulling := isPulling(pod, name); {
	case pulling && !isPaused:
		t.pausedAt = time.Now()
		t.timer.Stop()
	case !pulling && isPaused:
		t.deadline = t.deadline.Add(time.Since(t.pausedAt))
		t.pausedAt = time.Time{}
		t.timer.Reset(time.Until(t.deadline))
	}
}

func (t *startTimer) stop() {
	if t.timer != nil {
		t.timer.Stop()
	}
	t.cancel(nil)
}

// isPulling returns true if the kubelet pulls the container's image. If the node fails meanwhile,
// the reason stays until the pod is evicted, which also ends the wait.
func isPulling(pod *v1.Pod, name string) bool {
	status := FindStatus(pod, name)
	return status != nil && status.State.Waiting != nil && status.State.Waiting.Reason == reasonPullingImage
}
