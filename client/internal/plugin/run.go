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
	"time"

	"github.com/spf13/cobra"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/cli-runtime/pkg/genericiooptions"
	"k8s.io/cli-runtime/pkg/printers"
	restclient "k8s.io/client-go/rest"
	"k8s.io/kubectl/pkg/cmd/attach"
	cmdutil "k8s.io/kubectl/pkg/cmd/util"
	"k8s.io/kubectl/pkg/util/completion"
	"k8s.io/kubectl/pkg/util/i18n"
	"k8s.io/kubectl/pkg/util/templates"
	uexec "k8s.io/utils/exec"
	"k8s.io/utils/ptr"

	"dynamic-containers/client/dynamiccontainers"
)

var (
	runLong = templates.LongDesc(i18n.T(`
		Run a command in a new container in a running pod.

		This command adds the container, prints its output, and removes the container after it exits. After the kubelet
		allocates the container, the pod is not ready until the container is ready.

		The exit code is the container's exit code, or 1 if the container could not be run. If you interrupt this command,
		it removes the container and exits with code 130.`))

	runExample = templates.Examples(i18n.T(`
		# Run a command in a new container in the pod web
		kubectl dynamic run web --image=busybox -- wget -qO- localhost:8080

		# Start an interactive shell with a memory limit
		kubectl dynamic run web -it --image=busybox --limits=memory=64Mi -- sh

		# Run a script that reads a pod volume, and do not remove the container afterward
		kubectl dynamic run web report --image=python:3 --volume-mount=data:/data:ro --rm=false -- python /data/report.py`))
)

// RunOptions holds the options for "kubectl dynamic run".
type RunOptions struct {
	updateOptions
	containerFlags
	Stdin  bool
	TTY    bool
	Quiet  bool
	Remove bool

	Container *corev1.Container
	Config    *restclient.Config
	Attach    attach.RemoteAttach
}

// NewRunOptions returns RunOptions with default values.
func NewRunOptions(streams genericiooptions.IOStreams) *RunOptions {
	return &RunOptions{updateOptions: newUpdateOptions(streams, time.Minute), Remove: true, Attach: &attach.DefaultRemoteAttach{}}
}

// NewCmdRun returns the "kubectl dynamic run" command.
func NewCmdRun(f cmdutil.Factory, streams genericiooptions.IOStreams) *cobra.Command {
	o := NewRunOptions(streams)
	cmd := &cobra.Command{
		Use:                   "run (POD | TYPE/NAME) [CONTAINER] (--image=IMAGE | -f FILE) [-i] [-t] [-- COMMAND [args...]]",
		DisableFlagsInUseLine: true,
		Short:                 i18n.T("Run a command in a new container in a running pod"),
		Long:                  runLong,
		Example:               runExample,
		ValidArgsFunction:     completion.PodResourceNameCompletionFunc(f),
		Run: func(cmd *cobra.Command, args []string) {
			cmdutil.CheckErr(o.Complete(f, cmd, args))
			cmdutil.CheckErr(interruptible(cmd.Context(), o.Run))
		},
	}
	o.containerFlags.addFlags(cmd)
	o.containerFlags.addFilenameFlag(cmd)
	cmd.Flags().BoolVarP(&o.Stdin, "stdin", "i", o.Stdin, i18n.T("Pass stdin to the container."))
	cmd.Flags().BoolVarP(&o.TTY, "tty", "t", o.TTY, i18n.T("Stdin is a TTY."))
	cmd.Flags().BoolVarP(&o.Quiet, "quiet", "q", o.Quiet, i18n.T("Only print the container's output and errors."))
	cmd.Flags().BoolVar(&o.Remove, "rm", o.Remove, i18n.T("If false, leave the container in the pod, even if the container fails or this command is interrupted."))
	o.updateOptions.addFlags(cmd, "The length of time to wait for the container to start.")
	return cmd
}

// Complete parses the arguments and gets the pod.
func (o *RunOptions) Complete(f cmdutil.Factory, cmd *cobra.Command, args []string) error {
	names, command := splitCommand(cmd, args)
	if len(names) < 1 || len(names) > 2 {
		return cmdutil.UsageErrorf(cmd, "expected a pod and an optional container name; put the command after --")
	}
	if o.TTY && !o.Stdin {
		return errors.New("-i/--stdin is required for containers with -t/--tty=true")
	}
	// A TTY in the container would not forward EOF from redirected input.
	if o.TTY && !printers.IsTerminal(o.In) {
		o.TTY = false
		if !o.Quiet {
			fmt.Fprintln(o.ErrOut, "warning: stdin is not a terminal, so no TTY is allocated for the container") //nolint:errcheck
		}
	}
	var err error
	if o.Container, err = o.containerFlags.container(o.In, command); err != nil {
		return err
	}
	if o.Config, err = f.ToRESTConfig(); err != nil {
		return err
	}
	if err := o.complete(f, names[0]); err != nil {
		return err
	}
	o.Container.Name = dynamiccontainers.GenerateName(o.Pod, "run-")
	if len(names) == 2 {
		o.Container.Name = names[1]
	}
	o.Container.Stdin, o.Container.StdinOnce, o.Container.TTY = o.Stdin, o.Stdin, o.TTY
	if o.Container.RestartPolicy == nil {
		o.Container.RestartPolicy = ptr.To(corev1.ContainerRestartPolicyNever)
	}
	return nil
}

// Run runs the container. If the container exits with a nonzero code, Run returns a CodeExitError
// with that code.
func (o *RunOptions) Run(ctx context.Context) error {
	name := o.Container.Name
	// Do not cancel the request, because cleanup depends on whether the container was added.
	pod, err := o.replace(context.WithoutCancel(ctx), nil, *o.Container)
	if o.Remove && o.mayHaveAdded(name, err) {
		defer o.remove(ctx, name)
	}
	if err != nil {
		return err
	}
	if pod, err = o.wait(ctx, pod, name, dynamiccontainers.Started); err != nil {
		return err
	}
	if pod, err = o.stream(ctx, pod); err != nil {
		return err
	}
	if exit := dynamiccontainers.LastExit(dynamiccontainers.FindStatus(pod, name)); exit.ExitCode != 0 {
		return uexec.CodeExitError{
			Err:  fmt.Errorf("container %s terminated with exit code %d: %s", name, exit.ExitCode, dynamiccontainers.Explain(pod, name)),
			Code: int(exit.ExitCode),
		}
	}
	return nil
}

// remove removes the container, even if the command was interrupted.
func (o *RunOptions) remove(ctx context.Context, name string) {
	err := cleanUp(ctx, func(ctx context.Context) error {
		_, err := o.Client.Remove(ctx, o.Pod, name)
		if err != nil {
			// If the request to add the container failed, the removal can fail for the same reason. Ignore
			// the error if the pod or the container does not exist.
			current, getErr := o.Client.Pods.Pods(o.Pod.Namespace).Get(ctx, o.Pod.Name, metav1.GetOptions{})
			if apierrors.IsNotFound(getErr) || getErr == nil && dynamiccontainers.FindContainer(current.Spec.Containers, name) == nil {
				return nil
			}
		}
		return err
	})
	if err != nil {
		//nolint:errcheck
		fmt.Fprintf(o.ErrOut, "warning: container %s may still be in the pod: %v\nTo remove it, run: kubectl dynamic remove %s %s -n %s\n", name, err, o.Pod.Name, name, o.Pod.Namespace)
	}
}
