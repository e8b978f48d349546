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
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/cli-runtime/pkg/genericiooptions"
	cmdutil "k8s.io/kubectl/pkg/cmd/util"
	"k8s.io/kubectl/pkg/util/i18n"
	"k8s.io/kubectl/pkg/util/templates"
	uexec "k8s.io/utils/exec"

	"dynamic-containers/client/dynamiccontainers"
	"dynamic-containers/client/internal/stdio"
)

var (
	waitLong = templates.LongDesc(i18n.T(`
		Wait for a task to exit, and exit with its code.

		A task is a container that cannot restart, such as that of "kubectl dynamic add --wait=exit". If the task has already
		exited, this command returns at once. It never adds or removes a container, so you can repeat it. For a workload, it waits in
		the one pod that has the task, and ignores terminating pods in which the task has exited.

		The exit code is the task's exit code, 125 if the task does not exist, could not be run or was stopped from outside, or
		after --timeout, 126 if the command cannot be executed, 127 if it was not found, and 130 if you interrupt the wait.`))

	waitExample = templates.Examples(i18n.T(`
		# Wait for the task migrate in the pod web
		kubectl dynamic wait web migrate

		# Wait up to ten minutes, in the pod of a deployment that has the task
		kubectl dynamic wait deployment/shop migrate --timeout=10m`))
)

// WaitOptions holds the options for "kubectl dynamic wait".
type WaitOptions struct {
	updateOptions
	Name string
}

// NewCmdWait returns the "kubectl dynamic wait" command.
func NewCmdWait(f cmdutil.Factory, streams genericiooptions.IOStreams) *cobra.Command {
	o := &WaitOptions{updateOptions: newUpdateOptions(streams, 0)}
	cmd := &cobra.Command{
		Use:                   "wait (POD | TYPE/NAME) CONTAINER",
		DisableFlagsInUseLine: true,
		Short:                 i18n.T("Wait for a task to exit, and exit with its code"),
		Long:                  waitLong,
		Example:               waitExample,
		ValidArgsFunction:     podAndContainersCompletionFunc(f, 1),
		Run: func(cmd *cobra.Command, args []string) {
			checkRunErr(o.Complete(f, cmd, args))
			checkRunErr(interruptible(cmd.Context(), o.Run))
		},
	}
	cmd.SetFlagErrorFunc(func(cmd *cobra.Command, err error) error {
		return uexec.CodeExitError{Err: cmdutil.UsageErrorf(cmd, "%v", err), Code: failedExitCode}
	})
	cmd.Flags().DurationVar(&o.Timeout, "timeout", o.Timeout, i18n.T("The length of time to wait. The task keeps running afterward. Zero means no timeout."))
	return cmd
}

// Complete parses the arguments and gets the pod.
func (o *WaitOptions) Complete(f cmdutil.Factory, cmd *cobra.Command, args []string) error {
	if len(args) != 2 {
		return cmdutil.UsageErrorf(cmd, "expected a pod and a container name")
	}
	target := args[0]
	o.Name = args[1]
	if err := o.completeClient(f); err != nil {
		return err
	}
	has := func(pod *corev1.Pod) bool { return hasContainer(pod, o.Name) && hasTask(pod, o.Name) }
	return o.completePod(f, target, podChoice{has: has, check: func(pods []*corev1.Pod) error {
		matching := slices.DeleteFunc(slices.Clone(pods), func(pod *corev1.Pod) bool { return !has(pod) })
		switch len(matching) {
		case 0:
			return fmt.Errorf("no pod of %s has container %q; if the task has exited in a pod that is terminating, name that pod", target, o.Name)
		case 1:
			return nil
		}
		return fmt.Errorf("%d pods of %s have container %s (%s); name one of them", len(matching), target, o.Name, podNames(matching))
	}})
}

// Run waits for the task. If the task fails, Run returns a CodeExitError with its exit code.
func (o *WaitOptions) Run(ctx context.Context) error {
	task := dynamiccontainers.FindContainer(o.Pod.Spec.Containers, o.Name)
	switch {
	case task == nil && dynamiccontainers.FindStatus(o.Pod, o.Name) != nil:
		return fmt.Errorf("container %s was removed from pod %s, so its result is unknown", o.Name, o.Pod.Name)
	case task == nil:
		return fmt.Errorf("pod %s has no container %q; valid names: %s", o.Pod.Name, o.Name, containerNames(o.Pod.Spec.Containers))
	case len(task.Command) > 0 && task.Command[0] == string(stdio.Program):
		// The holder reports a time limit or a stop only to the attached client.
		return fmt.Errorf("container %s of pod %s belongs to \"kubectl dynamic run\", which alone gets its result; to start a task, use \"kubectl dynamic add --wait=exit\"", o.Name, o.Pod.Name)
	case canRestart(o.Pod, task):
		return fmt.Errorf("container %s of pod %s can restart, so it has no final exit code; to start a task, use \"kubectl dynamic add --wait=exit\"", o.Name, o.Pod.Name)
	}
	hasProbe := task.LivenessProbe != nil || task.StartupProbe != nil
	if hasProbe && o.countsForPhase(task) {
		o.warn("if a probe stops container %s, this command cannot tell that from the container's own exit; \"kubectl dynamic add --wait=exit\" drops probes", o.Name)
	}
	pod, err := o.waitForTask(ctx, o.Pod, o.Name)
	if start, ok := errors.AsType[*dynamiccontainers.StartError](err); ok {
		return taskStartError(start, "the task is still in the pod"+removalAdvice(err, pod, o.Name))
	} else if err != nil {
		return err
	}
	return o.print(pod, "container %s completed", o.Name)
}

// waitForTask waits until the task has succeeded, and returns the last version of the pod. The
// caller must act on a StartError. Any other error is ready for the user.
func (o *updateOptions) waitForTask(ctx context.Context, pod *corev1.Pod, name string) (*corev1.Pod, error) {
	task := dynamiccontainers.FindContainer(pod.Spec.Containers, name)
	if !dynamiccontainers.HasCompleted(pod, task) {
		fmt.Fprintf(o.ErrOut, "waiting for container %[2]s to exit; to follow its output, run: kubectl logs -f %[1]s -c %[2]s -n %[3]s\n", pod.Name, name, pod.Namespace) //nolint:errcheck
	}
	pod, err := o.wait(ctx, pod, name, dynamiccontainers.TaskSucceeded(task))
	if exit, ok := errors.AsType[*dynamiccontainers.ExitError](err); ok {
		err := fmt.Errorf("container %s exited with code %d (%s)%s", name, exit.Code, exit.Reason, logsAdvice(pod, name))
		return pod, uexec.CodeExitError{Err: err, Code: exit.Code}
	}
	switch {
	case err == nil, errors.As(err, new(*dynamiccontainers.StartError)), apierrors.IsNotFound(err), !hasContainer(pod, name):
		return pod, err
	case errors.As(err, new(*dynamiccontainers.Failure)):
		return pod, fmt.Errorf("%w%s", err, removalAdvice(err, pod, name))
	}
	// Only the wait has ended, as after a timeout, an interrupt or a denied watch.
	return pod, fmt.Errorf("%w; the task is still in the pod%s", err, waitAdvice(pod, name))
}

// taskStartError has the exit code that "run" would report. fate says what has become of the task.
func taskStartError(start *dynamiccontainers.StartError, fate string) error {
	return uexec.CodeExitError{Err: fmt.Errorf("%w; %s", start, fate), Code: cmp.Or(start.ShellCode(), failedExitCode)}
}
