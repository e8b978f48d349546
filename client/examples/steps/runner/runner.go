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
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	corev1client "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/klog/v2"
	"k8s.io/utils/ptr"

	"dynamic-containers/client/dynamiccontainers"
)

// logTimeout limits the time to fetch the log of a step that has exited.
const logTimeout = time.Minute

// startTimeout is how long the kubelet may retry a step that fails to start, for example during a
// brief registry outage.
const startTimeout = 2 * time.Minute

// cleanUpTimeout limits the time to remove the steps from the pod.
const cleanUpTimeout = 5 * time.Minute

// Step is a container that runs once. Its name must not be in use in the pod.
type Step struct {
	v1.Container `json:",inline"`
	// Timeout is the maximum run time, with a precision of about one second. Zero means no limit.
	Timeout metav1.Duration `json:"timeout"`
}

// Result is the outcome of a step that has exited.
type Result struct {
	Step     string
	ExitCode int32
	Log      []byte
}

// ExitError is returned if a step exits with a nonzero exit code.
type ExitError Result

func (e *ExitError) Error() string {
	return fmt.Sprintf("step %s exited with code %d", e.Step, e.ExitCode)
}

// Runner runs a job in a pod. The progress is stored in the pod, so another Runner can resume the
// job.
type Runner struct {
	Pods corev1client.PodsGetter
	// Pod may be stale. The pod needs a container that keeps running for the duration of the job.
	Pod *v1.Pod
	// Groups run sequentially. The steps within a group run concurrently.
	Groups [][]Step
	// Report is called for each step that has exited.
	Report func(Result)
}

// Run runs the steps until one fails, and leaves their containers in the pod. It returns an
// *ExitError if a step exits with a nonzero code. A second call resumes the job: it waits for and
// reports the steps that have already started, without rerunning them.
func (r *Runner) Run(ctx context.Context) error {
	names := map[string]bool{}
	for _, step := range slices.Concat(r.Groups...) {
		if names[step.Name] {
			return fmt.Errorf("duplicate step name %q: give each step a unique name", step.Name)
		}
		names[step.Name] = true
	}
	for _, group := range r.Groups {
		if err := r.runGroup(ctx, group); err != nil {
			return err
		}
	}
	return nil
}

// runGroup runs the steps concurrently. If a step fails, runGroup stops waiting for the others.
func (r *Runner) runGroup(ctx context.Context, group []Step) error {
	groupCtx, cancel := context.WithCancel(ctx)
	defer cancel()
	type outcome struct {
		result *Result
		err    error
	}
	outcomes := make(chan outcome)
	for i := range group {
		go func() {
			result, err := r.runStep(ctx, groupCtx, &group[i])
			outcomes <- outcome{result, err}
		}()
	}
	var failure error
	for range group {
		o := <-outcomes
		if o.err == nil {
			r.Report(*o.result)
			if o.result.ExitCode != 0 {
				o.err = (*ExitError)(o.result)
			}
		}
		if o.err != nil && failure == nil {
			failure = o.err
			cancel()
		}
	}
	return failure
}

// runStep runs the step and returns its result. It stops waiting when groupCtx is canceled, but
// still returns the result if the step has exited by then.
func (r *Runner) runStep(ctx, groupCtx context.Context, step *Step) (*Result, error) {
	pod, err := r.waitForExit(groupCtx, step)
	if err != nil && groupCtx.Err() != nil && ctx.Err() == nil {
		current, getErr := r.Pods.Pods(r.Pod.Namespace).Get(ctx, r.Pod.Name, metav1.GetOptions{})
		if getErr != nil {
			return nil, errors.Join(err, getErr)
		}
		if exited, _ := dynamiccontainers.Exited(current, step.Name); exited {
			pod = current
			err = nil
		}
	}
	if err != nil {
		return nil, err
	}
	exit := dynamiccontainers.LastExit(dynamiccontainers.FindStatus(pod, step.Name))
	// A missing log does not fail the step. The kubelet might have garbage collected the log.
	logCtx, cancel := context.WithTimeout(ctx, logTimeout)
	defer cancel()
	var log []byte
	err = retryRequest(logCtx, func(ctx context.Context) (err error) {
		log, err = r.Pods.Pods(pod.Namespace).GetLogs(pod.Name, &v1.PodLogOptions{Container: step.Name}).DoRaw(ctx)
		return err
	})
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	if err != nil {
		klog.FromContext(ctx).Error(err, "Failed to read step log", "step", step.Name)
	}
	return &Result{Step: step.Name, ExitCode: exit.ExitCode, Log: log}, nil
}

// waitForExit starts the step if necessary, and returns the pod after the step has exited.
func (r *Runner) waitForExit(ctx context.Context, step *Step) (*v1.Pod, error) {
	container := step.Container.DeepCopy()
	container.RestartPolicy = ptr.To(v1.ContainerRestartPolicyNever)
	client := r.clientFor(step)
	var pod *v1.Pod
	err := retryRequest(ctx, func(ctx context.Context) (err error) {
		// Do not cancel the request. The API server could otherwise add the step after CleanUp runs.
		pod, err = client.Apply(context.WithoutCancel(ctx), r.Pod, *container)
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("step %s: %w", step.Name, err)
	}
	startCtx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	resumed := dynamiccontainers.FindStatus(pod, step.Name) != nil
	if pod, err = client.Wait(startCtx, pod, step.Name, startedIgnoringRetryable); startCtx.Err() != nil && ctx.Err() == nil {
		pod, err = client.Wait(ctx, pod, step.Name, dynamiccontainers.Started)
	}
	if err != nil {
		return nil, err
	}
	if running := dynamiccontainers.FindStatus(pod, step.Name).State.Running; running != nil && step.Timeout.Duration > 0 {
		// If another Runner started the step, use the start time that the kubelet reported.
		startTime := time.Now()
		if resumed {
			startTime = running.StartedAt.Time
		}
		ctx, cancel = context.WithDeadlineCause(ctx, startTime.Add(step.Timeout.Duration), fmt.Errorf("timed out after %s", step.Timeout.Duration))
		defer cancel()
	}
	if pod, err = client.Wait(ctx, pod, step.Name, dynamiccontainers.Exited); err != nil {
		return nil, fmt.Errorf("%w; to see its output, run: kubectl logs %s -c %s -n %s", err, r.Pod.Name, step.Name, r.Pod.Namespace)
	}
	return pod, nil
}

// startedIgnoringRetryable is like the Started milestone, but ignores failures that the kubelet
// retries.
func startedIgnoringRetryable(pod *v1.Pod, name string) (bool, error) {
	reached, err := dynamiccontainers.Started(pod, name)
	if failure := (*dynamiccontainers.Failure)(nil); errors.As(err, &failure) && failure.Retryable {
		err = nil
	}
	return reached, err
}

// retryRequest retries a request until it succeeds or is rejected, so that the job survives an API
// server restart.
func retryRequest(ctx context.Context, request func(context.Context) error) error {
	var err error
	return dynamiccontainers.Retry(ctx, func(ctx context.Context) error {
		if err != nil {
			klog.FromContext(ctx).Info("Retrying request", "err", err)
		}
		err = request(ctx)
		return err
	})
}

// CleanUp removes all steps from the pod, including running steps. Call it only when you no longer
// need to resume the job, because the containers are the only record of the job's progress.
func (r *Runner) CleanUp(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, cleanUpTimeout)
	defer cancel()
	var errs []error
	for _, group := range r.Groups {
		for i := range group {
			errs = append(errs, retryRequest(ctx, func(ctx context.Context) error {
				_, err := r.clientFor(&group[i]).Apply(ctx, r.Pod)
				return err
			}))
		}
	}
	return errors.Join(errs...)
}

// clientFor returns a client with a field manager that is unique to the step. Reapplying the step
// is a no-op. Applying an empty list removes the step, but never another field manager's container
// with the same name.
func (r *Runner) clientFor(step *Step) dynamiccontainers.Client {
	return dynamiccontainers.Client{Pods: r.Pods, FieldManager: "steps/" + step.Name, ReadinessExempt: true}
}
