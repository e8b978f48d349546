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
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/cli-runtime/pkg/genericiooptions"
	"k8s.io/cli-runtime/pkg/printers"
	"k8s.io/kubectl/pkg/cmd/attach"
	cmdutil "k8s.io/kubectl/pkg/cmd/util"
	"k8s.io/kubectl/pkg/util/completion"
	"k8s.io/kubectl/pkg/util/i18n"
	"k8s.io/kubectl/pkg/util/templates"
	uexec "k8s.io/utils/exec"
	"k8s.io/utils/ptr"

	"dynamic-containers/client/dynamiccontainers"
	"dynamic-containers/client/stdio"
)

var (
	runLong = templates.LongDesc(i18n.T(`
		Run a command in a new container in a running pod.

		This command adds the container, prints its output, and removes the container, with its status and logs, after it
		exits. The container is exempt from pod readiness, so the pod keeps receiving traffic.

		As with "kubectl exec", stdout and stderr are separate and byte-exact. This requires a command, /bin/sh and basic
		utilities in the image, and permission to create pods/attach. Otherwise, the output comes from the container's logs, with
		a warning.

		The exit code is the container's exit code, 125 if the container could not be run or was stopped from outside, 126 if
		the command cannot be executed, and 127 if it was not found. If you interrupt this command, it removes the container,
		waits until the container has terminated, and exits with code 130. If this command is killed, a later run or "kubectl
		dynamic prune" removes the container.`))

	runExample = templates.Examples(i18n.T(`
		# Run a command in a new container in the pod web
		kubectl dynamic run web --image=busybox -- wget -qO- localhost:8080

		# Start an interactive shell with a memory limit
		kubectl dynamic run web -it --image=busybox --limits=memory=64Mi -- sh

		# Run a command with the device of the request first in the pod's claim gpus
		kubectl dynamic run worker --image=cuda:13 --claim=gpus/first -- nvidia-smi

		# Run a script that reads a pod volume, and do not remove the container afterward
		kubectl dynamic run web report --image=python:3 --volume-mount=data:/data:ro --rm=false -- python /data/report.py`))
)

// These exit codes follow the convention of shells and "docker run".
const (
	failedExitCode        = 125
	notExecutableExitCode = 126
	notFoundExitCode      = 127
)

// These are the values of --streams.
const (
	streamsAuto  = "auto"
	streamsExact = "exact"
	streamsLogs  = "logs"
)

const (
	// expiryPeriod is how long a container outlives the last renewal of its expiry.
	expiryPeriod = 30 * time.Second
	renewPeriod  = expiryPeriod / 3
)

// errNotExact is wrapped by the errors after which the container can still run with its output from
// the logs.
var errNotExact = errors.New("cannot stream the output exactly")

// RunOptions holds the options for "kubectl dynamic run".
type RunOptions struct {
	updateOptions
	containerFlags
	Stdin   bool
	TTY     bool
	Remove  bool
	Retain  bool
	Streams string

	Container *corev1.Container
	// Attach attaches to a container that is not held.
	Attach attach.RemoteAttach
	// CanAttach returns false if the user is not allowed to attach.
	CanAttach func() bool
}

// NewRunOptions returns RunOptions with default values.
func NewRunOptions(streams genericiooptions.IOStreams) *RunOptions {
	return &RunOptions{updateOptions: newUpdateOptions(streams, time.Minute), Remove: true, Streams: streamsAuto, Attach: &attach.DefaultRemoteAttach{}}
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
			checkRunErr(o.Complete(f, cmd, args))
			checkRunErr(interruptible(cmd.Context(), o.Run))
		},
	}
	cmd.SetFlagErrorFunc(func(cmd *cobra.Command, err error) error {
		return uexec.CodeExitError{Err: explainFlagError(cmd, err), Code: failedExitCode}
	})
	o.containerFlags.addFlags(cmd)
	cmd.Flags().BoolVarP(&o.Stdin, "stdin", "i", o.Stdin, i18n.T("Pass stdin to the container."))
	cmd.Flags().BoolVarP(&o.TTY, "tty", "t", o.TTY, i18n.T("Stdin is a TTY."))
	cmd.Flags().BoolVarP(&o.Quiet, "quiet", "q", o.Quiet, i18n.T("Only print the container's output and errors."))
	cmd.Flags().BoolVar(&o.Remove, "rm", o.Remove, i18n.T("If false, leave the container in the pod, even if the container fails or this command is interrupted."))
	cmd.Flags().BoolVar(&o.Retain, "retain", o.Retain, i18n.T("If true, retain the status and logs of the container after its removal."))
	cmd.Flags().StringVar(&o.Streams, "streams", o.Streams, i18n.T(`How to get the output. "exact" attaches before the command starts, or fails. "logs" reads the container's logs. "auto" tries "exact" first.`))
	o.updateOptions.addFlags(cmd, "The length of time to wait for the container to start.")
	return cmd
}

// checkRunErr is cmdutil.CheckErr with failedExitCode as the default exit code.
func checkRunErr(err error) {
	code := failedExitCode
	if exit, ok := errors.AsType[uexec.CodeExitError](err); ok {
		code = exit.Code
	}
	cmdutil.BehaviorOnFatal(func(message string, _ int) {
		fmt.Fprintln(os.Stderr, strings.TrimSuffix(message, "\n")) //nolint:errcheck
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
	if !slices.Contains([]string{streamsAuto, streamsExact, streamsLogs}, o.Streams) {
		return cmdutil.UsageErrorf(cmd, "invalid --streams %q: must be auto, exact or logs", o.Streams)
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
	o.Client.ReadinessExempt = true
	o.warnIfExemptionsAreIgnored()
	o.CanAttach = func() bool { return o.isAllowed(cmd.Context(), "create", "attach") }
	if len(names) == 2 {
		o.Container.Name = names[1]
	} else if o.Container.Name == "" {
		o.Container.Name = dynamiccontainers.GenerateName(o.Pod, "run-")
	}
	o.Container.Stdin = o.Stdin
	o.Container.StdinOnce = o.Stdin
	o.Container.TTY = o.TTY
	if o.Container.RestartPolicy == nil {
		o.Container.RestartPolicy = ptr.To(corev1.ContainerRestartPolicyNever)
	}
	return nil
}

// firstDocument reads up to the line "---" that ends a YAML document. It reads single bytes,
// because the rest is the command's input.
func firstDocument(in io.Reader) (io.Reader, error) {
	var document []byte
	for next := make([]byte, 1); !bytes.HasSuffix(document, []byte("\n---\n")); document = append(document, next...) {
		if _, err := io.ReadFull(in, next); errors.Is(err, io.EOF) {
			return nil, errors.New(`with -i and -f -, stdin must have the container definition, then the line "---", then the command's input`)
		} else if err != nil {
			return nil, err
		}
	}
	return bytes.NewReader(document), nil
}

// Run runs the container. If the command fails, Run returns a CodeExitError with its exit code.
func (o *RunOptions) Run(ctx context.Context) error {
	if err := o.validate(ctx, o.Pod, o.Client.EffectsOfAdding(o.Pod, o.Container), o.Container); err != nil {
		return err
	}
	if pod, removed, err := o.Client.Prune(ctx, o.Pod, o.Clock.now()); err != nil {
		o.warn("failed to remove expired containers: %v", err)
	} else if o.Pod = pod; len(removed) > 0 && !o.Quiet {
		o.warn("removed expired containers: %s", strings.Join(removed, ", "))
	}
	if o.Streams != streamsLogs {
		err := o.runExactly(ctx)
		if !errors.Is(err, errNotExact) || o.Streams == streamsExact || ctx.Err() != nil {
			return err
		}
		o.warn("%v; using the container's logs, which merge stderr into stdout and can alter or lose output", err)
	}
	return o.run(ctx, o.Container, o.logStreamer)
}

// runExactly runs the container with exact streams. If that is impossible, the command does not
// start, and the error wraps errNotExact.
func (o *RunOptions) runExactly(ctx context.Context) error {
	held, err := stdio.Hold(o.Container)
	if err != nil {
		return fmt.Errorf("%w: %w", errNotExact, err)
	}
	if !o.CanAttach() {
		return fmt.Errorf("%w: you are not allowed to create pods/attach", errNotExact)
	}
	err = o.run(ctx, held, o.exactStreamer(held))
	if exit, ok := errors.AsType[uexec.CodeExitError](err); ok && errors.As(exit.Err, new(*dynamiccontainers.Failure)) {
		err = fmt.Errorf("the image has no usable %s", stdio.Shell)
	} else if !errors.Is(err, stdio.ErrNotStarted) {
		return err
	}
	if o.Streams == streamsAuto {
		if releaseErr := o.releaseName(ctx); releaseErr != nil {
			return errors.Join(err, releaseErr)
		}
	}
	return fmt.Errorf("%w: %w", errNotExact, err)
}

// releaseName removes the held container. If the kubelet retains its status, releaseName renames
// the container to run.
func (o *RunOptions) releaseName(ctx context.Context) error {
	name := o.Container.Name
	pod, err := o.removeOnce(ctx, name)
	if err == nil {
		pod, err = o.wait(ctx, pod, name, dynamiccontainers.Removed)
	}
	if err != nil {
		return err
	}
	// The names of the removed volumes are still in use.
	o.Container.VolumeMounts = o.Container.VolumeMounts[:len(o.Container.VolumeMounts)-len(o.Volumes)]
	if err := o.mountVolumes(o.Container, o.Volumes); err != nil {
		return err
	}
	if o.Pod = pod; dynamiccontainers.FindStatus(pod, name) != nil {
		o.Container.Name = dynamiccontainers.GenerateName(pod, name+"-")
		o.warn("the name %s is no longer available, so the container is named %s", name, o.Container.Name)
	}
	return nil
}

// run adds the container, streams its output until it exits, and removes it.
func (o *RunOptions) run(ctx context.Context, container *corev1.Container, stream streamer) error {
	name := container.Name
	pod, err := o.add(ctx, container)
	if err == nil {
		// With this version, Remove does not need to look up the container's volumes.
		o.Pod = pod
	}
	mayBeRunning := true
	if o.Remove && o.mayHaveAdded(name, err) {
		defer func() { o.remove(ctx, name, mayBeRunning) }()
		defer o.renewExpiry(ctx, name)()
	}
	if err != nil {
		return withHint(err, o.Pod)
	}
	added := dynamiccontainers.FindContainer(pod.Spec.Containers, name)
	if pod, err = o.wait(ctx, pod, name, dynamiccontainers.Started); err != nil {
		return withStartExitCode(err)
	}
	if pod, err = o.stream(ctx, pod, cmp.Or(added, container), stream); err != nil {
		return err
	}
	mayBeRunning = ptr.Deref(container.RestartPolicy, "") != corev1.ContainerRestartPolicyNever || len(container.RestartPolicyRules) > 0
	if pod == nil {
		return nil
	}
	if exit := dynamiccontainers.LastExit(dynamiccontainers.FindStatus(pod, name)); exit.ExitCode != 0 {
		return uexec.CodeExitError{
			Err:  fmt.Errorf("container %s terminated with exit code %d: %s", name, exit.ExitCode, dynamiccontainers.Explain(pod, name)),
			Code: int(exit.ExitCode),
		}
	}
	return nil
}

func (o *RunOptions) add(ctx context.Context, container *corev1.Container) (*corev1.Pod, error) {
	// Do not cancel the request, because cleanup depends on whether the container was added.
	ctx = context.WithoutCancel(ctx)
	if o.Remove {
		return o.Client.AddUntil(ctx, o.Pod, o.Clock.now().Add(expiryPeriod), *container)
	}
	return o.Client.Add(ctx, o.Pod, *container)
}

// renewExpiry keeps the container from expiring until stop is called.
func (o *RunOptions) renewExpiry(ctx context.Context, name string) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var renewing sync.WaitGroup
	renewing.Go(func() {
		for delay := renewPeriod; ; {
			select {
			case <-ctx.Done():
				return
			case <-time.After(delay):
			}
			requestCtx, cancel := context.WithTimeout(ctx, renewPeriod)
			if _, err := o.Client.Renew(requestCtx, o.Pod, name, o.Clock.now().Add(expiryPeriod)); err != nil {
				delay = time.Second
			} else {
				delay = renewPeriod
			}
			cancel()
		}
	})
	return func() {
		cancel()
		renewing.Wait()
	}
}

// exitedUnchanged returns the milestone Exited, but fails if an update makes the kubelet stop the
// added container.
func exitedUnchanged(added *corev1.Container) dynamiccontainers.Milestone {
	return func(pod *corev1.Pod, name string) (bool, error) {
		c := dynamiccontainers.FindContainer(pod.Spec.Containers, name)
		if c != nil && (c.Image != added.Image || slices.ContainsFunc(c.ResizePolicy, func(policy corev1.ContainerResizePolicy) bool {
			resource := policy.ResourceName
			return policy.RestartPolicy == corev1.RestartContainer &&
				!(c.Resources.Requests[resource].Equal(added.Resources.Requests[resource]) && c.Resources.Limits[resource].Equal(added.Resources.Limits[resource]))
		})) {
			return false, &dynamiccontainers.Failure{Container: name, Explanation: "its image or resources were updated, which restarts it"}
		}
		return dynamiccontainers.Exited(pod, name)
	}
}

// withStartExitCode returns the exit code of a shell if the runtime could not execute the command.
func withStartExitCode(err error) error {
	failure, ok := errors.AsType[*dynamiccontainers.Failure](err)
	// The patterns match the messages of runc and crun.
	if !ok || !regexp.MustCompile(`exec: "|executable|not a regular file`).MatchString(failure.Explanation) {
		return err
	}
	if regexp.MustCompile(`not found|[Nn]o such file`).MatchString(failure.Explanation) {
		return uexec.CodeExitError{Err: err, Code: notFoundExitCode}
	}
	return uexec.CodeExitError{Err: err, Code: notExecutableExitCode}
}

// removeOnce makes one attempt to remove the container.
func (o *RunOptions) removeOnce(ctx context.Context, name string) (*corev1.Pod, error) {
	if !o.Retain {
		// A policy that only forbids discarding must not leave the container in the pod.
		if pod, err := o.Client.Discard(ctx, o.Pod, name); !dynamiccontainers.IsRejected(err) {
			return pod, err
		}
	}
	return o.Client.Remove(ctx, o.Pod, name)
}

// remove removes the container, even if the command was interrupted. If the container may be
// running, remove waits until it has terminated, so that it cannot affect the user's next command.
func (o *RunOptions) remove(ctx context.Context, name string, mayBeRunning bool) {
	var pod *corev1.Pod
	err := cleanUp(ctx, func(ctx context.Context) error {
		var err error
		if pod, err = o.removeOnce(ctx, name); err != nil {
			// If the request to add the container failed, the removal can fail for the same reason. Ignore
			// the error if the container does not exist, or if its pod is terminating.
			current, getErr := o.Client.Pods.Pods(o.Pod.Namespace).Get(ctx, o.Pod.Name, metav1.GetOptions{})
			if apierrors.IsNotFound(getErr) || getErr == nil && (current.UID != o.Pod.UID || !hasContainer(current, name) || isTerminating(current)) {
				return nil
			}
		}
		return err
	})
	if err != nil {
		o.warn("container %s may still be in the pod: %v%s", name, err, removalAdvice(err, o.Pod, name))
	}
	if pod == nil || err != nil || !mayBeRunning {
		return
	}
	timeout := time.Duration(min(ptr.Deref(pod.Spec.TerminationGracePeriodSeconds, 0), math.MaxInt32))*time.Second + cleanUpTimeout
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), timeout)
	defer cancel()
	defer time.AfterFunc(progressDelay, func() { o.warn("waiting for container %s to terminate; interrupt again to stop waiting", name) }).Stop()
	if _, err := o.Client.Wait(ctx, pod, name, dynamiccontainers.Removed); err != nil && !apierrors.IsNotFound(err) {
		o.warn("container %s may still be running: %v", name, err)
	}
}
