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

package plugin

import (
	"context"
	"errors"
	"fmt"

	corev1 "k8s.io/api/core/v1"

	"dynamic-containers/client/dynamiccontainers"
)

// errTimeout is wrapped by the error of a wait after --timeout.
var errTimeout = errors.New("timed out")

// wait waits up to --timeout for the milestone, and reports progress if the wait is long.
func (o *updateOptions) wait(ctx context.Context, pod *corev1.Pod, name string, milestone dynamiccontainers.Milestone) (*corev1.Pod, error) {
	ctx, cancel := o.withTimeout(ctx)
	defer cancel()
	progress := newProgress(o.ErrOut)
	defer progress.stop()
	return o.Client.Wait(ctx, pod, name, func(pod *corev1.Pod, name string) (bool, error) {
		reached, err := milestone(pod, name)
		explanation := ""
		isWaiting := !reached && (err == nil || dynamiccontainers.IsTolerated(err))
		if isWaiting && !o.Quiet {
			explanation = explainWait(pod, name)
		}
		progress.report(name, explanation)
		return reached, err
	})
}

// withTimeout returns the context for one wait.
func (o *updateOptions) withTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	if o.Timeout == 0 {
		return context.WithCancel(ctx)
	}
	return context.WithTimeoutCause(ctx, o.Timeout, fmt.Errorf("%w after %v", errTimeout, o.Timeout))
}

// explainWait returns why a command is waiting for the container, or "" if the pod does not say.
func explainWait(pod *corev1.Pod, name string) string {
	// The exit reason of a removed container does not explain why the command is waiting.
	status := dynamiccontainers.FindStatus(pod, name)
	if status != nil && dynamiccontainers.StateOf(pod, status) == dynamiccontainers.StateRemoved {
		return ""
	}
	return dynamiccontainers.Explain(pod, name)
}

// reportThrottling makes the client say at once that an addition has to wait for etcd. The figures
// in that message change, so only the first one is printed.
func (o *updateOptions) reportThrottling() {
	isSilent := o.Quiet
	o.Client.Throttled = func(name, explanation string) {
		if !isSilent {
			fmt.Fprintln(o.ErrOut, waitingMessage(name, explanation)) //nolint:errcheck
		}
		isSilent = true
	}
}
