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
	"strconv"
	"time"

	"github.com/spf13/cobra"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/cli-runtime/pkg/genericiooptions"
	cmdutil "k8s.io/kubectl/pkg/cmd/util"
	"k8s.io/kubectl/pkg/util/i18n"
	"k8s.io/kubectl/pkg/util/templates"
	"k8s.io/utils/ptr"

	"dynamic-containers/client/dynamiccontainers"
)

var (
	swapLong = templates.LongDesc(i18n.T(`
		Replace a container in a running pod.

		The new container is a copy of the old container, with a new name and the changes that the flags specify. By default,
		this command adds the new container, waits for it to become ready, and then removes the old container. If the new
		container fails or does not become ready in time, the command removes it, and the old container keeps running.

		With --in-place, a single update removes the old container and adds the new one, so the pod does not need capacity for
		both. The new container can start while the old container is terminating. If the new container exits because its port
		is still in use, the kubelet restarts it according to its restart policy. If the new container does not become ready in
		time, the command rolls back to a copy of the old container. The copy has a generated name, because the old name cannot
		be reused immediately.

		The old container can answer the probes of the new container. The command therefore waits until the old container
		has terminated and the probes had time to fail. If the new container does not stay ready, the command rolls back to
		a copy of the old container.

		If the old container has an HTTP, TCP or gRPC probe, you must use --in-place. The containers in a pod share their
		ports, so the old container would answer the probes of the new container.

		In a pod that uses the host network, an added container can listen on ports but cannot declare them. In such a pod,
		you cannot replace a container that has a named port.`))

	swapExample = templates.Examples(i18n.T(`
		# Add the container proxy-v2 to the pod web, and remove proxy after proxy-v2 is ready
		kubectl dynamic swap web proxy proxy-v2 --image=proxy:v2

		# Replace the container in a single update
		kubectl dynamic swap web proxy proxy-v2 --image=proxy:v2 --in-place`))
)

// minReadyTime is how long a new container must stay ready even without probes. It also covers the
// delay of the pod status.
const minReadyTime = 3 * time.Second

// SwapOptions holds the options for "kubectl dynamic swap".
type SwapOptions struct {
	updateOptions
	containerFlags
	InPlace bool

	Old, New *corev1.Container
}

// NewSwapOptions returns SwapOptions with default values.
func NewSwapOptions(streams genericiooptions.IOStreams) *SwapOptions {
	return &SwapOptions{updateOptions: newUpdateOptions(streams, 5*time.Minute)}
}

// NewCmdSwap returns the "kubectl dynamic swap" command.
func NewCmdSwap(f cmdutil.Factory, streams genericiooptions.IOStreams) *cobra.Command {
	o := NewSwapOptions(streams)
	cmd := &cobra.Command{
		Use:                   "swap (POD | TYPE/NAME) OLD NEW [--image=IMAGE] [--in-place] [-- COMMAND [args...]]",
		DisableFlagsInUseLine: true,
		Short:                 i18n.T("Replace a container in a running pod"),
		Long:                  swapLong,
		Example:               swapExample,
		ValidArgsFunction:     podAndContainersCompletionFunc(f, 1),
		Run: func(cmd *cobra.Command, args []string) {
			cmdutil.CheckErr(o.Complete(f, cmd, args))
			cmdutil.CheckErr(o.Validate())
			cmdutil.CheckErr(o.checkRollback(cmd.Context()))
			cmdutil.CheckErr(interruptible(cmd.Context(), o.Run))
		},
	}
	o.containerFlags.addFlags(cmd)
	cmd.Flags().BoolVar(&o.InPlace, "in-place", o.InPlace, i18n.T("If true, remove the old container and add the new container in a single update."))
	o.updateOptions.addFlags(cmd, "The length of time to wait for the new container to become ready.")
	o.updateOptions.addOutputFlags(cmd)
	return cmd
}

// Complete parses the arguments, gets the pod, and builds the new container.
func (o *SwapOptions) Complete(f cmdutil.Factory, cmd *cobra.Command, args []string) error {
	names, command := splitCommand(cmd, args)
	if len(names) != 3 {
		return cmdutil.UsageErrorf(cmd, "a pod, the old container name and the new container name are required")
	}
	if err := o.completeOutput(cmd); err != nil {
		return err
	}
	if err := o.complete(f, names[0]); err != nil {
		return err
	}
	var err error
	if o.Old, err = findContainer(o.Pod, names[1]); err != nil {
		return err
	}
	o.New = copyAs(names[2], o.Old)
	return o.containerFlags.applyTo(o.New, command)
}

// Validate returns an error if the name does not change, or if a copy of the old container cannot
// take over its ports.
func (o *SwapOptions) Validate() error {
	if o.New.Name == o.Old.Name {
		return fmt.Errorf("the new container must have a different name; to change only the image, run: kubectl set image pod/%s %s=IMAGE", o.Pod.Name, o.Old.Name)
	}
	if port := probedPort(o.Old); port != "" && !o.InPlace {
		return fmt.Errorf("container %s has a probe on port %s and would also answer the probes of the new container; use --in-place, or add a container that uses a different port and then remove %s",
			o.Old.Name, port, o.Old.Name)
	}
	if o.Old.StartupProbe != nil && o.Old.ReadinessProbe == nil && o.Old.LivenessProbe == nil {
		return fmt.Errorf("container %s could answer the startup probe of the new container, and no other probe would detect a failure; remove %s with --wait, and then add the new container", o.Old.Name, o.Old.Name)
	}
	return nil
}

// checkRollback uses dry runs to verify that the old container can be restored. An admission policy
// that is newer than the old container might deny a copy of that container.
func (o *SwapOptions) checkRollback(ctx context.Context) error {
	if o.DryRunStrategy == cmdutil.DryRunClient {
		return nil
	}
	dryRun := o.Client
	dryRun.DryRun = true
	if _, err := dryRun.Replace(ctx, o.Pod, []string{o.Old.Name}, *o.New); err != nil {
		return withHint(err, o.Pod)
	}
	if _, err := dryRun.Replace(ctx, o.Pod, []string{o.Old.Name}, *o.copyOfOld()); err != nil {
		return fmt.Errorf("container %s could not be restored if %s fails: %w\nThe pod was not updated. Add the new container and remove the old container separately", o.Old.Name, o.New.Name, err)
	}
	return nil
}

// copyOfOld returns a copy of the old container with an unused name.
func (o *SwapOptions) copyOfOld() *corev1.Container {
	return copyAs(dynamiccontainers.GenerateName(o.Pod, o.Old.Name+"-"), o.Old)
}

// copyAs returns a copy of the container that can be added to the same pod with the given name.
func copyAs(name string, container *corev1.Container) *corev1.Container {
	result := container.DeepCopy()
	result.Name = name
	for _, env := range result.Env {
		if env.ValueFrom != nil && env.ValueFrom.ResourceFieldRef != nil && env.ValueFrom.ResourceFieldRef.ContainerName == container.Name {
			env.ValueFrom.ResourceFieldRef.ContainerName = name
		}
	}
	return result
}

// probedPort returns the port of the container's first network probe, or "" if there is none.
func probedPort(container *corev1.Container) string {
	for _, probe := range []*corev1.Probe{container.ReadinessProbe, container.StartupProbe, container.LivenessProbe} {
		switch {
		case probe == nil:
		case probe.HTTPGet != nil:
			return probe.HTTPGet.Port.String()
		case probe.TCPSocket != nil:
			return probe.TCPSocket.Port.String()
		case probe.GRPC != nil:
			return strconv.Itoa(int(probe.GRPC.Port))
		}
	}
	return ""
}

// Run replaces the container, and rolls back if the new container does not become ready.
func (o *SwapOptions) Run(ctx context.Context) error {
	var removed []string
	if o.InPlace || o.DryRunStrategy != cmdutil.DryRunNone {
		removed = []string{o.Old.Name}
	}
	// Do not cancel the request, because rollback depends on whether the pod was updated.
	pod, err := o.replace(context.WithoutCancel(ctx), removed, *o.New)
	if err != nil {
		if o.DryRunStrategy == cmdutil.DryRunNone && o.mayHaveAdded(o.New.Name, err) {
			return o.rollBack(ctx, err, o.InPlace)
		}
		return err
	}
	if o.DryRunStrategy == cmdutil.DryRunNone {
		if pod, err = o.wait(ctx, pod, o.New.Name, o.ready); err == nil && !o.InPlace {
			// A container without a readiness probe is ready even if it is about to crash.
			pod, err = o.staysReadyFor(ctx, pod, minReadyTime)
		}
		if err != nil {
			return o.rollBack(ctx, err, o.InPlace)
		}
	}
	if len(removed) == 0 {
		if pod, err = o.removeOld(ctx); err != nil {
			return err
		}
	}
	if o.DryRunStrategy == cmdutil.DryRunNone {
		if pod, err = o.verify(ctx, pod); err != nil {
			return o.rollBack(ctx, err, true)
		}
	}
	return o.print(pod, "container %s replaced by %s", o.Old.Name, o.New.Name)
}

// verify checks that the new container stays ready without the old container, which may have
// answered its probes so far.
func (o *SwapOptions) verify(ctx context.Context, pod *corev1.Pod) (_ *corev1.Pod, err error) {
	window := probeWindow(pod, o.New)
	fmt.Fprintf(o.ErrOut, "verifying that container %s stays ready for %v after %s has terminated\n", o.New.Name, window, o.Old.Name) //nolint:errcheck
	terminating, staysReady := o.updateOptions, o.staysReady(pod)
	if terminating.Timeout > 0 {
		terminating.Timeout += gracePeriod(pod)
	}
	pod, err = terminating.wait(ctx, pod, o.Old.Name, func(pod *corev1.Pod, name string) (bool, error) {
		// In an in-place swap, the new container may fail until the old container releases its port.
		if _, err := staysReady(pod, o.New.Name); err != nil && !o.InPlace {
			return false, err
		}
		return dynamiccontainers.Removed(pod, name)
	})
	if err == nil {
		pod, err = o.wait(ctx, pod, o.New.Name, o.ready)
	}
	if err != nil {
		return nil, err
	}
	return o.staysReadyFor(ctx, pod, window)
}

// staysReady returns a milestone that is never reached, and that fails if the new container is not
// ready or has restarted since the given version of the pod.
func (o *SwapOptions) staysReady(since *corev1.Pod) dynamiccontainers.Milestone {
	restarts := ptr.Deref(dynamiccontainers.FindStatus(since, o.New.Name), corev1.ContainerStatus{}).RestartCount
	return func(pod *corev1.Pod, name string) (bool, error) {
		status := ptr.Deref(dynamiccontainers.FindStatus(pod, name), corev1.ContainerStatus{})
		if status.Ready && status.RestartCount == restarts {
			return false, nil
		}
		explanation := "it did not stay ready"
		if exit := dynamiccontainers.LastExit(&status); exit != nil {
			explanation += fmt.Sprintf("; its last exit code is %d", exit.ExitCode)
		}
		return false, &dynamiccontainers.Failure{Container: name, Explanation: explanation}
	}
}

// staysReadyFor returns an error unless the new container stays ready for the duration.
func (o *SwapOptions) staysReadyFor(ctx context.Context, pod *corev1.Pod, duration time.Duration) (*corev1.Pod, error) {
	elapsed, staysReady := errors.New("the duration has elapsed"), o.staysReady(pod)
	waitCtx, cancel := context.WithTimeoutCause(ctx, duration, elapsed)
	defer cancel()
	if _, err := o.Client.Wait(waitCtx, pod, o.New.Name, staysReady); !errors.Is(err, elapsed) {
		return nil, err
	}
	// The watch may have been disconnected.
	if err := cleanUp(ctx, func(ctx context.Context) (err error) {
		pod, err = o.Client.Pods.Pods(o.Pod.Namespace).Get(ctx, o.Pod.Name, metav1.GetOptions{})
		return err
	}); err != nil {
		return nil, err
	}
	_, err := staysReady(pod, o.New.Name)
	return pod, err
}

// probeWindow returns the longest time until the pod status shows that a container fails.
func probeWindow(pod *corev1.Pod, container *corev1.Container) time.Duration {
	toFail := func(probe *corev1.Probe) time.Duration {
		return time.Duration(probe.FailureThreshold*max(probe.PeriodSeconds, probe.TimeoutSeconds)+probe.TimeoutSeconds) * time.Second
	}
	var window time.Duration
	if container.ReadinessProbe != nil {
		window = toFail(container.ReadinessProbe)
	}
	if liveness := container.LivenessProbe; liveness != nil {
		// The container stays ready until the kubelet has stopped it.
		window = max(window, time.Duration(liveness.InitialDelaySeconds)*time.Second+toFail(liveness)+gracePeriod(pod))
	}
	return window + minReadyTime
}

func gracePeriod(pod *corev1.Pod) time.Duration {
	return time.Duration(ptr.Deref(pod.Spec.TerminationGracePeriodSeconds, 0)) * time.Second
}

// removeOld removes the old container and moves the new container to its position. The position
// matters because kubectl exec and kubectl logs default to the first container.
func (o *SwapOptions) removeOld(ctx context.Context) (pod *corev1.Pod, err error) {
	// Unless every attempt was rejected, one of them might have removed the old container.
	allRejected := true
	err = cleanUp(ctx, func(ctx context.Context) (err error) {
		pod, err = o.replace(ctx, []string{o.Old.Name, o.New.Name}, *o.New)
		allRejected = allRejected && dynamiccontainers.IsRejected(err)
		return err
	})
	if err == nil {
		return pod, nil
	}
	getErr := cleanUp(ctx, func(ctx context.Context) (err error) {
		pod, err = o.Client.Pods.Pods(o.Pod.Namespace).Get(ctx, o.Pod.Name, metav1.GetOptions{})
		return err
	})
	switch onlyNew := getErr == nil && hasContainer(pod, o.New.Name) && !hasContainer(pod, o.Old.Name); {
	case onlyNew && !allRejected:
		return pod, nil
	case onlyNew:
		return nil, fmt.Errorf("container %s is ready, but another client removed or replaced %s\nTo check the containers, run: kubectl dynamic list %s -n %s",
			o.New.Name, o.Old.Name, o.Pod.Name, o.Pod.Namespace)
	case allRejected && getErr == nil:
		return nil, o.rollBack(ctx, err, false)
	}
	return nil, fmt.Errorf("container %s is ready, but %s may still be in the pod: %w%s", o.New.Name, o.Old.Name, err, removalAdvice(err, o.Pod, o.Old.Name))
}

// hasContainer returns true if the pod spec has a regular container with the given name.
func hasContainer(pod *corev1.Pod, name string) bool {
	return dynamiccontainers.FindContainer(pod.Spec.Containers, name) != nil
}

// ready is the milestone for the new container. In an in-place swap, an exit of the new container
// is not a failure, because the terminating old container might still hold a port that the new
// container needs.
func (o *SwapOptions) ready(pod *corev1.Pod, name string) (bool, error) {
	ready, err := dynamiccontainers.Ready(pod, name)
	if ready || !o.InPlace || !hasContainer(pod, name) {
		return ready, err
	}
	_, err = dynamiccontainers.Started(pod, name)
	return false, err
}

// rollBack removes the new container and, if this command has removed the old container, adds a
// copy of it. It returns an error that wraps cause and describes the result.
func (o *SwapOptions) rollBack(ctx context.Context, cause error, removedOld bool) error {
	oldCopy := o.copyOfOld()
	var pod *corev1.Pod
	err := cleanUp(ctx, func(ctx context.Context) (err error) {
		pod, err = o.Client.Pods.Pods(o.Pod.Namespace).Get(ctx, o.Pod.Name, metav1.GetOptions{})
		if err != nil || !hasContainer(pod, o.New.Name) {
			return err
		}
		var restored []corev1.Container
		if removedOld && !hasContainer(pod, o.Old.Name) {
			restored = append(restored, *oldCopy)
		}
		pod, err = o.Client.Replace(ctx, o.Pod, []string{o.New.Name}, restored...)
		return err
	})
	if err != nil {
		return fmt.Errorf("%w\nFailed to roll back: %w\nTo check the containers, run: kubectl dynamic list %s -n %s", cause, err, o.Pod.Name, o.Pod.Namespace)
	}
	outcome := fmt.Sprintf("container %s is also missing, because another client updated the pod", o.Old.Name)
	if hasContainer(pod, o.Old.Name) {
		outcome = fmt.Sprintf("container %s keeps running", o.Old.Name)
	} else if hasContainer(pod, oldCopy.Name) {
		outcome = fmt.Sprintf("container %s was added as a copy of %s", oldCopy.Name, o.Old.Name)
	}
	return fmt.Errorf("%w\nContainer %s was removed; %s", cause, o.New.Name, outcome)
}
