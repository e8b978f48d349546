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
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/cli-runtime/pkg/genericiooptions"
	"k8s.io/cli-runtime/pkg/printers"
	"k8s.io/klog/v2"
	cmdutil "k8s.io/kubectl/pkg/cmd/util"
	"k8s.io/kubectl/pkg/util/completion"
	"k8s.io/kubectl/pkg/util/i18n"
	"k8s.io/kubectl/pkg/util/templates"
	uexec "k8s.io/utils/exec"

	"dynamic-containers/client/dynamiccontainers"
	"dynamic-containers/client/internal/stdio"
)

var (
	runLong = templates.LongDesc(i18n.T(`
		Run a command in a new container in a running pod.

		This command adds the container, prints its output, and removes the container, with its status and logs, after it
		exits. The command replaces the ENTRYPOINT of the image, unless you use --command=false. Without a command, the image's
		own command runs. The container does not affect the readiness of the pod, nor, unless you use --rm=false, the result of
		its Job.

		As with "kubectl exec", stdout and stderr are separate and byte-exact, and by default, the node does not log them. This
		requires permission to create and get pods/attach. On a node without kubelet-hold, as in Kubernetes 1.38, it also requires
		a command, and /bin/sh and basic utilities in the image. If the streams cannot be exact, the command does not start.

		If kubelet-hold runs the command and the node does not log it, the command outlasts a lost connection, such as from a
		restart of the API server. This command then attaches again for up to five minutes, and no input or output is lost.
		If the kubelet sees the connection close while the cluster is available, it waits only 30 seconds.

		The exit code is the container's exit code, 124 after --time-limit, 125 if the container could not be run or was stopped
		from outside, 126 if the command cannot be executed, and 127 if it was not found. If you interrupt this command, it removes the container,
		waits until the container has terminated, and exits with code 130. If this command is killed, the kubelet stops a
		container whose output it does not log after 30 seconds. The input of a command that outlasts a lost connection does not end before that. A later run or "kubectl dynamic prune" removes any expired
		container.`))

	runExample = templates.Examples(i18n.T(`
		# Run a command in a new container in the pod web
		kubectl dynamic run web --image=busybox -- wget -qO- localhost:8080

		# Start an interactive shell with a memory limit
		kubectl dynamic run web -it --image=busybox --limits=memory=64Mi -- sh

		# Run a command with the image, variables, mounts and security context of the container app
		kubectl dynamic run deployment/shop --like=app -- ./manage.py check

		# Pass arguments to the ENTRYPOINT of the image
		kubectl dynamic run web --image=curlimages/curl --command=false -- -s localhost:8080

		# Stop a command after a minute, and kill it five seconds later
		kubectl dynamic run web --image=python:3 --time-limit=1m --grace-period=5s -- python -m http.server

		# Run a command with the device of the request first in the pod's claim gpus
		kubectl dynamic run worker --image=cuda:13 --claim=gpus/first -- nvidia-smi

		# Run a script that reads a pod volume, and do not remove the container afterward
		kubectl dynamic run web report --image=python:3 --volume-mount=data:/data:ro --rm=false -- python /data/report.py`))
)

const (
	// timeLimitExitCode follows the convention of timeout(1).
	timeLimitExitCode = 124
	// failedExitCode follows the convention of "docker run".
	failedExitCode = 125
)

// waitDelay is how long an interrupted command waits for a reader that blocks.
const waitDelay = 2 * time.Second

// RunOptions holds the options for "kubectl dynamic run".
type RunOptions struct {
	updateOptions
	containerFlags
	Stdin   bool
	TTY     bool
	Remove  bool
	Retain  bool
	Streams dynamiccontainers.StreamMode

	TimeLimit, GracePeriod time.Duration

	Container *corev1.Container
	// CanAttach returns false if the user is not allowed to attach.
	CanAttach func() bool

	// hasExplicitTimeout is true if --timeout is set, which then also limits the image pull.
	hasExplicitTimeout bool
	// disconnected has the container's name while its connection is reported as lost.
	disconnected atomic.Pointer[string]
}

// NewRunOptions returns RunOptions with default values.
func NewRunOptions(streams genericiooptions.IOStreams) *RunOptions {
	return &RunOptions{updateOptions: newUpdateOptions(streams, time.Minute), Remove: true}
}

// NewCmdRun returns the "kubectl dynamic run" command.
func NewCmdRun(f cmdutil.Factory, streams genericiooptions.IOStreams) *cobra.Command {
	o := NewRunOptions(streams)
	cmd := &cobra.Command{
		Use:                   "run (POD | TYPE/NAME) [CONTAINER] (--image=IMAGE | --like=CONTAINER | -f FILE) [-i] [-t] [-- COMMAND [args...]]",
		DisableFlagsInUseLine: true,
		Short:                 i18n.T("Run a command in a new container in a running pod"),
		Long:                  runLong,
		Example:               runExample,
		ValidArgsFunction:     completion.PodResourceNameCompletionFunc(f),
		Run: func(cmd *cobra.Command, args []string) {
			checkRunErr(o.Complete(f, cmd, args))
			checkRunErr(interruptible(cmd.Context(), o.Run))
		},
	}
	cmd.SetFlagErrorFunc(func(cmd *cobra.Command, err error) error {
		return uexec.CodeExitError{Err: explainFlagError(cmd, err), Code: failedExitCode}
	})
	o.containerFlags.addFlags(cmd)
	o.containerFlags.addCommandFlag(cmd)
	o.containerFlags.addLikeFlag(cmd, f)
	cmd.Flags().BoolVarP(&o.Stdin, "stdin", "i", o.Stdin, i18n.T("Pass stdin to the container."))
	cmd.Flags().BoolVarP(&o.TTY, "tty", "t", o.TTY, i18n.T("Stdin is a TTY."))
	cmd.Flags().BoolVarP(&o.Quiet, "quiet", "q", o.Quiet, i18n.T("Only print the container's output and errors."))
	cmd.Flags().BoolVar(&o.Remove, "rm", o.Remove, i18n.T("If false, add an ordinary container, which has logs and counts for the phase of the pod, and leave it in the pod, even if it fails or this command is interrupted."))
	cmd.Flags().BoolVar(&o.Retain, "retain", o.Retain, i18n.T("If true, let the node log the output, and retain the status and logs of the container after its removal."))
	cmd.Flags().StringVar((*string)(&o.Streams), "streams", string(o.Streams), i18n.T(`How to get the output. "exact" attaches before the command starts, or fails. "logs" reads the container's logs. "auto" tries "exact" first. The default is "exact". On Kubernetes 1.38, it is "auto" if stdout is a terminal and no input is piped.`))
	cmd.Flags().Var(secondsValue{duration: &o.TimeLimit}, "time-limit", i18n.T("The length of time that the command can run, as a duration or in seconds. The command then gets SIGTERM from kubelet-hold, or else its stop signal, and the exit code is 124. Zero means no limit."))
	// The flag's zero means "at once", but the library's means the pod's grace period.
	cmd.Flags().Var(secondsValue{duration: &o.GracePeriod, minimum: time.Nanosecond}, "grace-period", i18n.T("The length of time between the stop signal and SIGKILL, as a duration or in seconds. It can only shorten the grace period of the pod, and needs kubelet-hold on the node. Any signal to process 1 of the container, except SIGHUP, counts as the stop signal."))
	o.updateOptions.addFlags(cmd, "The length of time to wait for the container to start. Unless you set this flag, the image pull does not count. To limit the command, use --time-limit.")
	return cmd
}

// checkRunErr is cmdutil.CheckErr with failedExitCode as the default exit code.
func checkRunErr(err error) {
	code := failedExitCode
	if exit, ok := errors.AsType[uexec.CodeExitError](err); ok {
		code = exit.Code
	}
	cmdutil.BehaviorOnFatal(func(message string, _ int) {
		if message != "" {
			fmt.Fprintln(os.Stderr, strings.TrimSuffix(message, "\n")) //nolint:errcheck
		}
		os.Exit(code)
	})
	cmdutil.CheckErr(err)
}

// Complete parses the arguments and gets the pod.
func (o *RunOptions) Complete(f cmdutil.Factory, cmd *cobra.Command, args []string) error {
	names, command := splitCommand(cmd, args)
	if len(names) < 1 || len(names) > 2 {
		return cmdutil.UsageErrorf(cmd, "expected a pod and an optional container name; put the command after --")
	}
	// Otherwise, a command without "--" would name the container, and the image's command would run.
	if len(names) == 2 && cmd.ArgsLenAtDash() < 0 {
		return cmdutil.UsageErrorf(cmd, "to run the command %[1]q, use \"-- %[1]s\"; to name the container and run its default command, use \"%[1]s --\"", names[1])
	}
	if cmd.Flags().Changed("streams") && !slices.Contains([]string{"auto", "exact", "logs"}, string(o.Streams)) {
		return cmdutil.UsageErrorf(cmd, "invalid --streams %q: must be auto, exact or logs", o.Streams)
	}
	o.hasExplicitTimeout = cmd.Flags().Changed("timeout")
	if o.TimeLimit > 0 && !o.Remove {
		return errors.New("--time-limit stops the command by removing its container, so it cannot be used with --rm=false; to keep the logs, use --retain")
	}
	if o.TTY && !o.Stdin {
		return errors.New("-i/--stdin is required for containers with -t/--tty=true")
	}
	// A TTY in the container would not forward EOF from redirected input.
	if o.TTY && !printers.IsTerminal(o.In) {
		o.TTY = false
		if !o.Quiet {
			o.warn("stdin is not a terminal, so no TTY is allocated for the container")
		}
	}
	var err error
	definition := o.In
	if o.Stdin && o.Filename == "-" {
		// Without a buffer, each byte of the definition would take a system call.
		if !printers.IsTerminal(o.In) {
			o.In = bufio.NewReader(o.In)
		}
		if definition, err = firstDocument(o.In); err != nil {
			return err
		}
	}
	if o.Container, err = o.containerFlags.container(definition, command); err != nil {
		return err
	}
	if err := o.mountVolumes(o.Container, o.Volumes); err != nil {
		return err
	}
	if err := o.complete(f, names[0]); err != nil {
		return err
	}
	if o.Container, err = o.inherit(o.Container, o.Pod); err != nil {
		return err
	}
	if o.Streams == "" {
		o.Streams = o.defaultStreams()
	}
	o.warnIfExemptionsAreIgnored()
	o.CanAttach = func() bool { return o.isAllowed(cmd.Context(), "create", "attach") }
	if len(names) == 2 {
		o.Container.Name = names[1]
	}
	return nil
}

// defaultStreams allows the fallback to logs only on Kubernetes 1.38, which logs all output anyway,
// and only if a person reads the output. A program would miss the warning, and use altered data.
func (o *RunOptions) defaultStreams() dynamiccontainers.StreamMode {
	hasPipedInput := o.Stdin && !printers.IsTerminal(o.In)
	if printers.IsTerminal(o.Out) && !hasPipedInput && o.upstreamVersion() != "" {
		return dynamiccontainers.StreamsAuto
	}
	return dynamiccontainers.StreamsExact
}

// Run runs the container. If the command fails, Run returns a CodeExitError with its exit code.
func (o *RunOptions) Run(ctx context.Context) error {
	// The library has the same defaults, but its error would not name --allow-pod-deletion.
	if o.Container.RestartPolicy == nil {
		o.Container.RestartPolicy = new(corev1.ContainerRestartPolicyNever)
	}
	o.Client.ReadinessExempt = true
	if err := o.validate(ctx, o.Pod, o.Client.EffectsOfAdding(o.Pod, o.Container), o.Container); err != nil {
		return err
	}
	o.warnIfJobIsAffected()
	o.reportThrottling()
	progress := newProgress(o.ErrOut)
	defer progress.stop()
	cmd := dynamiccontainers.Command{
		Container: *o.Container,
		Stdout:    o.Out,
		Stderr:    o.ErrOut,
		Streams:   o.Streams,
		Trace:     o.trace(ctx, progress),
		// The flags are already escaped, and a file means the same as in a manifest.
		ExpandReferences: true,
		StartTimeout:     o.Timeout,
		TimeLimit:        o.TimeLimit,
		GracePeriod:      o.GracePeriod,
		WaitDelay:        waitDelay,
		Retain:           o.Retain,
		Keep:             !o.Remove,
		AllowPodDeletion: o.AllowPodDeletion,
	}
	cmd.StartTimeoutExcludesPull = !o.hasExplicitTimeout
	if o.TTY {
		o.useTerminal(&cmd)
	} else if o.Stdin {
		cmd.Stdin = o.In
	}
	// The attempt to attach would fail too, but only after it has added a container.
	if o.Streams != dynamiccontainers.StreamsLogs && !o.CanAttach() {
		err := fmt.Errorf("%w: you are not allowed to create pods/attach", dynamiccontainers.ErrNotExact)
		if o.Streams == dynamiccontainers.StreamsExact {
			return o.withExitCode(err)
		}
		o.warn("%v; using %s", err, stdio.LogsCaveat)
		cmd.Streams = dynamiccontainers.StreamsLogs
	}
	// client-go logs some errors that Run then retries, which would alter the command's stderr.
	if !klog.V(1).Enabled() {
		ctx = klog.NewContext(ctx, klog.Logger{})
	}
	defer context.AfterFunc(ctx, o.reportInterruption)()
	_, err := o.Client.Run(ctx, o.Pod, cmd)
	return o.withExitCode(err)
}

// trace prints the progress and the warnings of the command.
func (o *RunOptions) trace(ctx context.Context, progress *progress) dynamiccontainers.Trace {
	trace := dynamiccontainers.Trace{
		Started: func(string) { progress.set("") },
		Terminating: func(name string) {
			advice := "to kill it sooner, use --grace-period"
			if ctx.Err() != nil {
				advice = "interrupt again to stop waiting"
			}
			progress.restart(fmt.Sprintf("warning: waiting for container %s to terminate; %s", name, advice))
		},
		Warning: func(err error) {
			progress.set("")
			if removal, ok := errors.AsType[*dynamiccontainers.RemovalError](err); ok {
				err = fmt.Errorf("%w%s", err, removalAdvice(removal.Err, o.Pod, removal.Container))
			}
			o.warn("%v", err)
		},
	}
	if !o.Quiet {
		trace.Pruned = func(names []string) { o.warn("removed expired containers: %s", strings.Join(names, ", ")) }
		trace.Waiting = progress.report
		trace.Disconnected, trace.Reconnected = o.reportDisconnection, o.reportReconnection
	}
	return trace
}

// withExitCode gives an error of the library the exit code that a shell would report.
func (o *RunOptions) withExitCode(err error) error {
	if exit, ok := errors.AsType[*dynamiccontainers.ExitError](err); ok {
		// A script must get the command's stderr unchanged. OOMKilled is worth a message anyway.
		if o.Quiet && exit.Reason == "Error" {
			err = errors.New("")
		} else if command := o.Container.Command; exit.Code == 127 && len(command) > 0 && strings.HasPrefix(command[0], "-") {
			err = fmt.Errorf("%w; to pass %s to the image's ENTRYPOINT, use --command=false", err, command[0])
		}
		return uexec.CodeExitError{Err: err, Code: exit.Code}
	}
	if errors.Is(err, dynamiccontainers.ErrTimeLimit) {
		return uexec.CodeExitError{Err: err, Code: timeLimitExitCode}
	}
	// Ctrl-C in a raw terminal sends no signal.
	if o.TTY && errors.Is(err, context.Canceled) {
		return uexec.CodeExitError{Err: err, Code: interruptedExitCode}
	}
	if errors.Is(err, dynamiccontainers.ErrNotExact) {
		return fmt.Errorf("%w; the command has not started; with --streams=logs, run reads %s", err, stdio.LogsCaveat)
	}
	if errors.Is(err, dynamiccontainers.ErrStartTimeout) {
		return fmt.Errorf("%w%s", err, timeoutAdvice)
	}
	start, ok := errors.AsType[*dynamiccontainers.StartError](err)
	switch {
	case !ok:
		return err
	case start.ShellCode() != 0:
		return uexec.CodeExitError{Err: err, Code: start.ShellCode()}
	}
	// kubectl formats an error of the API server only if nothing wraps it.
	return o.withDefinitionHint(withHint(start.Err, o.Pod), o.Pod, o.Container)
}
