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
	return nil
}

// checkRollback uses dry runs to verify that an in-place swap can be rolled back. An admission
// policy that is newer than the old container might deny a copy of that container.
func (o *SwapOptions) checkRollback(ctx context.Context) error {
	if !o.InPlace || o.DryRunStrategy == cmdutil.DryRunClient {
		return nil
	}
	dryRun := o.Client
	dryRun.DryRun = true
	if _, err := dryRun.Replace(ctx, o.Pod, []string{o.Old.Name}, *o.New); err != nil {
		return withHint(err, o.Pod)
	}
	if _, err := dryRun.Replace(ctx, o.Pod, []string{o.Old.Name}, *o.copyOfOld()); err != nil {
		return fmt.Errorf("container %s could not be restored if %s fails: %w\nThe pod was not updated. Omit --in-place, or remove the old container and add the new container separately", o.Old.Name, o.New.Name, err)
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
			return o.rollBack(ctx, err)
		}
		return err
	}
	if o.DryRunStrategy == cmdutil.DryRunNone {
		if pod, err = o.wait(ctx, pod, o.New.Name, o.ready); err != nil {
			return o.rollBack(ctx, err)
		}
	}
	if len(removed) == 0 {
		if pod, err = o.removeOld(ctx); err != nil {
			return err
		}
	}
	return o.print(pod, "container %s replaced by %s", o.Old.Name, o.New.Name)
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
		return nil, o.rollBack(ctx, err)
	}
	return nil, fmt.Errorf("container %s is ready, but %s may still be in the pod: %w\nTo remove it, run: kubectl dynamic remove %s %s -n %s",
		o.New.Name, o.Old.Name, err, o.Pod.Name, o.Old.Name, o.Pod.Namespace)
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

// rollBack removes the new container and, after an in-place swap, adds a copy of the old container.
// It returns an error that wraps cause and describes the result.
func (o *SwapOptions) rollBack(ctx context.Context, cause error) error {
	oldCopy := o.copyOfOld()
	var pod *corev1.Pod
	err := cleanUp(ctx, func(ctx context.Context) (err error) {
		pod, err = o.Client.Pods.Pods(o.Pod.Namespace).Get(ctx, o.Pod.Name, metav1.GetOptions{})
		if err != nil || !hasContainer(pod, o.New.Name) {
			return err
		}
		var restored []corev1.Container
		if o.InPlace && !hasContainer(pod, o.Old.Name) {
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
