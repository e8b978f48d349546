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

// Package runner runs the steps of a job in one pod, each in its own container.
package runner

import (
	"bytes"
	"context"
	"fmt"
	"sync"
	"time"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"dynamic-containers/client/dynamiccontainers"
)

// startTimeout limits the time until a step starts, apart from the image pull.
const startTimeout = 2 * time.Minute

// Step is a container that runs once. Its name must not be in use in the pod.
type Step struct {
	v1.Container `json:",inline"`
	// Timeout is the maximum time, including the start. Zero means no limit.
	Timeout metav1.Duration `json:"timeout"`
}

// Result is the outcome of a step that has exited.
type Result struct {
	Step     string
	ExitCode int
	// Output has both stdout and stderr.
	Output string
}

// Runner runs a job in a pod.
type Runner struct {
	Client dynamiccontainers.Client
	// Pod needs a container that keeps running for the duration of the job.
	Pod *v1.Pod
	// Groups run sequentially. The steps within a group run concurrently.
	Groups [][]Step
	// Report is called for each step that has exited, one at a time.
	Report func(Result)
}

// Run runs the steps until one fails. It then terminates the other steps of that group, and returns
// the first error. For a nonzero exit code, that is a *dynamiccontainers.ExitError.
func (r *Runner) Run(ctx context.Context) error {
	for _, group := range r.Groups {
		if err := r.runGroup(ctx, group); err != nil {
			return err
		}
	}
	return nil
}

func (r *Runner) runGroup(ctx context.Context, group []Step) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var steps sync.WaitGroup
	var reporting sync.Mutex
	for _, step := range group {
		steps.Go(func() {
			result, err := r.runStep(ctx, step)
			if err != nil {
				cancel(fmt.Errorf("step %s: %w", step.Name, err))
			}
			if result != nil {
				reporting.Lock()
				defer reporting.Unlock()
				r.Report(*result)
			}
		})
	}
	steps.Wait()
	return context.Cause(ctx)
}

// runStep returns a result if the step has exited, even if it was terminated.
func (r *Runner) runStep(ctx context.Context, step Step) (*Result, error) {
	if timeout := step.Timeout.Duration; timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeoutCause(ctx, timeout, fmt.Errorf("timed out after %v", timeout))
		defer cancel()
	}
	var output bytes.Buffer
	exit, err := r.Client.Run(ctx, r.Pod, dynamiccontainers.Command{
		Container: step.Container,
		Stdout:    &output,
		Stderr:    &output,
		// A step can have an image without a shell.
		Streams:                  dynamiccontainers.StreamsAuto,
		StartTimeout:             startTimeout,
		StartTimeoutExcludesPull: true,
	})
	if exit == nil {
		return nil, err
	}
	return &Result{Step: step.Name, ExitCode: exit.Code, Output: output.String()}, err
}
