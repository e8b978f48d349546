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

	"github.com/spf13/cobra"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	cmdutil "k8s.io/kubectl/pkg/cmd/util"

	"dynamic-containers/client/dynamiccontainers"
	"dynamic-containers/client/internal/transport"
)

// completeTask checks the flags of --wait=exit, and applies its defaults.
func (o *AddOptions) completeTask(f cmdutil.Factory, cmd *cobra.Command, target string) error {
	if o.Restart != "" && o.Restart != string(corev1.ContainerRestartPolicyNever) {
		return cmdutil.UsageErrorf(cmd, "--restart=%s cannot be used with --wait=exit, which implies --restart=Never", o.Restart)
	}
	if len(o.Container.RestartPolicyRules) > 0 {
		return errors.New("--wait=exit runs the container once; delete its restartPolicyRules")
	}
	o.Container.RestartPolicy = new(corev1.ContainerRestartPolicyNever)
	// A task that has exited would keep the pod out of its Services.
	o.defaultExemption(cmd, true)
	if !cmd.Flags().Changed("timeout") {
		o.Timeout = 0
	}
	name := o.Container.Name
	return o.completeTarget(f, target, podChoice{
		check: func(pods []*corev1.Pod) error { return rejectExistingTask(name, pods...) },
		// In that pod, the addition waits until the discarded task has terminated.
		what: "a terminating container " + name,
		has:  func(pod *corev1.Pod) bool { return !isTerminating(pod) && isBeingRemoved(pod, name) },
	})
}

// runTask adds the task to one pod, waits for its exit, and prints the result.
func (o *AddOptions) runTask(ctx context.Context, pod *corev1.Pod) (*corev1.Pod, error) {
	name := o.Container.Name
	if err := rejectExistingTask(name, pod); err != nil {
		return nil, err
	}
	task, err := o.defineTask(pod)
	if err != nil {
		return nil, err
	}
	pod, err = o.add(ctx, task)
	if apierrors.IsAlreadyExists(err) {
		// A concurrent command has added its task first.
		return nil, fmt.Errorf("%w%s%s", err, waitAdvice(o.Pod, name), removalAdvice(nil, o.Pod, name))
	} else if err != nil {
		return nil, err
	}
	pod, err = o.waitForTask(ctx, pod, name)
	if start, ok := errors.AsType[*dynamiccontainers.StartError](err); ok {
		return nil, taskStartError(start, o.withdrawTask(ctx, pod))
	} else if err != nil {
		return nil, err
	}
	return pod, o.print(pod, "container %s completed", name)
}

// runTaskInAllPods runs the task in each selected pod in which it has not succeeded.
func (o *AddOptions) runTaskInAllPods(ctx context.Context) error {
	if !o.Client.ReadinessExempt || o.upstreamVersion() != "" {
		return errors.New("a container that has exited would keep every pod not ready; with --wait=exit, --all-pods and --selector need an exempt container, which Kubernetes 1.38 lacks")
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	name, hasStartedAny := o.Container.Name, false
	s, err := o.newSequence(ctx, &o.Cluster, podChange{
		container:    name,
		isInSpec:     func(pod *corev1.Pod) bool { return hasTaskSucceeded(pod, name) },
		isDisruptive: func(*corev1.Pod) bool { return false },
		apply: func(ctx context.Context, pod *corev1.Pod) (*corev1.Pod, error) {
			if hasTaskSucceeded(pod, name) {
				return pod, o.skipTask(ctx, pod)
			}
			hasStartedAny = true
			return o.runTask(ctx, pod)
		},
	})
	if err != nil {
		return err
	}
	for _, pod := range s.watch.Pods() {
		if hasTask(pod, name) && !hasTaskSucceeded(pod, name) {
			return existingTaskError(pod, name)
		}
	}
	if err := s.run(ctx); err != nil || hasStartedAny {
		return err
	}
	return fmt.Errorf("no task was started, because container %s has already succeeded in every running pod; use another name, or first run \"kubectl dynamic remove\" for the same pods, with %[1]s --all-pods --discard", name)
}

// skipTask prints that the pod needs no task, unless another task has succeeded under its name.
func (o *AddOptions) skipTask(ctx context.Context, pod *corev1.Pod) error {
	task, err := o.defineTask(pod)
	if err != nil {
		return err
	}
	if err := o.compareWithExisting(ctx, task); err != nil {
		return err
	}
	return o.print(pod, "container %s skipped (already succeeded)", task.Name)
}

// defineTask sets o.Pod, and returns the container for that pod.
func (o *AddOptions) defineTask(pod *corev1.Pod) (*corev1.Container, error) {
	o.Pod = pod
	task, err := o.inherit(o.Container.DeepCopy(), pod)
	if err != nil {
		return nil, err
	}
	if source := dynamiccontainers.PrepareTask(pod, task); source != "" && !o.hasWarned {
		o.warn("the task runs without its preStop hook, because container %s has the same hook", source)
	}
	return task, nil
}

// withdrawTask removes and discards a task that has failed to start, because the kubelet would
// start it after this command has reported the failure. It returns what has become of the task.
func (o *AddOptions) withdrawTask(ctx context.Context, pod *corev1.Pod) string {
	name := o.Container.Name
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), transport.RetryTimeout)
	defer cancel()

	// 1. Remove the task, and retain its status.
	err := dynamiccontainers.Retry(ctx, func(ctx context.Context) error {
		updated, err := o.Client.Remove(ctx, pod, name)
		if err == nil {
			pod = updated
		}
		return err
	})
	if err != nil {
		return fmt.Sprintf("the task can still start, because its removal failed: %v%s", err, removalAdvice(nil, pod, name))
	}

	// 2. Check that no retry of the kubelet has overtaken the removal.
	if pod, err = o.Client.Wait(ctx, pod, name, terminated); err != nil {
		return fmt.Sprintf("the task was removed, but may have started meanwhile: %v%s", err, removalAdvice(err, pod, name))
	}
	status := dynamiccontainers.FindStatus(pod, name)
	if status == nil {
		return "the task was removed"
	}
	if exit := dynamiccontainers.LastExit(status); exit != nil && exit.StartedAt.Unix() > 0 {
		return fmt.Sprintf("the task was removed, but had started meanwhile; to see its output, run: kubectl logs %s -c %s -n %s%s",
			pod.Name, name, pod.Namespace, removalAdvice(nil, pod, name))
	}

	// 3. Free the name.
	if _, err := o.Client.Discard(ctx, pod, name); err != nil {
		return fmt.Sprintf("the task was removed, but its name stays in use: %v", err)
	}
	return "the task was removed"
}
