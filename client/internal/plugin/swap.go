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
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/validation"
	"k8s.io/cli-runtime/pkg/genericiooptions"
	cmdutil "k8s.io/kubectl/pkg/cmd/util"
	"k8s.io/kubectl/pkg/util/i18n"
	"k8s.io/kubectl/pkg/util/templates"

	"dynamic-containers/client/dynamiccontainers"
)

var (
	swapLong = templates.LongDesc(i18n.T(`
		Replace a container in a running pod, or in all pods of a workload or a selector.

		The new container is a copy of the old container, or the container in the file, with a new name and the changes that
		the flags specify. By default, this command adds the new container as exempt from pod readiness. After the new
		container is ready, one update removes the old container and ends the exemption, so the pod stays ready. If the new
		container fails or does not become ready in time, the command removes it, and the old container keeps running.

		The containers in a pod share their ports. If the new container has an HTTP, TCP or gRPC probe, use -f to give that
		probe a port that the old container does not use.

		With --in-place, a single update removes the old container and adds the new one, so the pod does not need capacity for
		both. The pod is not ready until the new container is ready. The new container can start while the old container is
		terminating. If it exits because its port is still in use, the kubelet restarts it according to its restart policy.

		The old container can answer the probes of the new container. The command therefore waits until the old container
		has terminated and the probes had time to fail. If the new container does not stay ready, the command rolls back to
		a copy of the old container.

		The command stops at the first pod that fails. To resume, run it again. If a name cannot be reused yet, the container
		gets the suffix -swap-xxxxx. OLD and NEW also match a container with that suffix.

		In a pod that uses the host network, an added container can listen on ports but cannot declare them. In such a pod,
		you cannot replace a container that has a named port.`))

	swapExample = templates.Examples(i18n.T(`
		# Add the container proxy-v2 to the pod web, and remove proxy after proxy-v2 is ready
		kubectl dynamic swap web proxy proxy-v2 --image=proxy:v2

		# Replace the container in all pods of a deployment, two at a time, with the container in a file
		kubectl dynamic swap deployment/web proxy proxy-v2 -f proxy.yaml --max-concurrency=2

		# Replace the container in the pods with a label, in a single update each
		kubectl dynamic swap -l app=web proxy proxy-v2 --image=proxy:v2 --in-place`))
)

// SwapOptions holds the options for "kubectl dynamic swap".
type SwapOptions struct {
	updateOptions
	containerFlags
	InPlace        bool
	Selector       string
	MaxConcurrency int

	OldName, NewName string
	Command          []string
	// Definition is the container from the file, or nil.
	Definition *corev1.Container
	// Namespace, Selector and Workload select the pods if Pod is nil. Workload can be nil.
	Namespace string
	Workload  runtime.Object
}

// NewSwapOptions returns SwapOptions with default values.
func NewSwapOptions(streams genericiooptions.IOStreams) *SwapOptions {
	return &SwapOptions{updateOptions: newUpdateOptions(streams, 5*time.Minute), MaxConcurrency: 1}
}

// NewCmdSwap returns the "kubectl dynamic swap" command.
func NewCmdSwap(f cmdutil.Factory, streams genericiooptions.IOStreams) *cobra.Command {
	o := NewSwapOptions(streams)
	cmd := &cobra.Command{
		Use:                   "swap (POD | TYPE/NAME | -l SELECTOR) OLD NEW [--image=IMAGE | -f FILE] [--in-place] [-- COMMAND [args...]]",
		DisableFlagsInUseLine: true,
		Short:                 i18n.T("Replace a container in running pods"),
		Long:                  swapLong,
		Example:               swapExample,
		ValidArgsFunction:     podAndContainersCompletionFunc(f, 1),
		Run: func(cmd *cobra.Command, args []string) {
			cmdutil.CheckErr(o.Complete(f, cmd, args))
			cmdutil.CheckErr(interruptible(cmd.Context(), o.Run))
		},
	}
	o.containerFlags.addFlags(cmd)
	cmd.Flags().BoolVar(&o.InPlace, "in-place", o.InPlace, i18n.T("If true, remove the old container and add the new container in a single update."))
	cmd.Flags().IntVar(&o.MaxConcurrency, "max-concurrency", o.MaxConcurrency, i18n.T("The number of pods to update at a time."))
	cmdutil.AddLabelSelectorFlagVar(cmd, &o.Selector)
	o.updateOptions.addFlags(cmd, "The length of time to wait for the new container to become ready in each pod.")
	o.updateOptions.addOutputFlags(cmd)
	return cmd
}

// Complete parses the arguments, and gets the pod or the workload.
func (o *SwapOptions) Complete(f cmdutil.Factory, cmd *cobra.Command, args []string) (err error) {
	var names []string
	if names, o.Command = splitCommand(cmd, args); o.Selector != "" {
		names = slices.Insert(names, 0, "")
	}
	if len(names) != 3 {
		return cmdutil.UsageErrorf(cmd, "expected either a pod, a workload or --selector, followed by the old and the new container name")
	}
	if o.MaxConcurrency < 1 {
		return cmdutil.UsageErrorf(cmd, "invalid --max-concurrency %d: must be at least 1", o.MaxConcurrency)
	}
	if o.OldName, o.NewName = names[1], names[2]; o.OldName == o.NewName {
		target := names[0]
		if o.Selector != "" {
			target = fmt.Sprintf("pods -l %q", o.Selector)
		} else if !strings.Contains(target, "/") {
			target = "pod/" + target
		}
		return fmt.Errorf("the new container must have a different name; to change only the image, run: kubectl set image %s %s=IMAGE", target, o.OldName)
	}
	if o.Filename != "" {
		if o.Definition, err = o.containerFlags.container(o.In, o.Command); err != nil {
			return err
		}
		o.Definition.Name = o.NewName
	}
	if err := o.completeOutput(cmd); err != nil {
		return err
	}
	if o.Selector != "" || strings.Contains(names[0], "/") {
		err = o.completeWorkload(f, names[0])
	} else {
		err = o.complete(f, names[0])
	}
	if err == nil && !o.InPlace {
		o.warnIfExemptionsAreIgnored()
	}
	return err
}

// Run replaces the container in the selected pods.
func (o *SwapOptions) Run(ctx context.Context) error {
	if o.Pod == nil {
		return o.rollOut(ctx)
	}
	pod, result, err := o.swapPod(ctx, o.Pod, o.ErrOut)
	if err != nil {
		return err
	}
	return o.print(pod, "%s", result)
}

// swapPod continues the replacement from the state that the pod is in. It returns the updated pod
// and a description of the result. swapPod is safe for concurrent use.
func (o *SwapOptions) swapPod(ctx context.Context, pod *corev1.Pod, errOut io.Writer) (_ *corev1.Pod, result string, err error) {
	s := &podSwap{updateOptions: o.updateOptions, InPlace: o.InPlace, OldName: o.OldName, Old: findSwapped(pod, o.OldName, nil)}
	s.Pod = pod
	s.ErrOut = errOut
	existing := findSwapped(pod, o.NewName, s.Old)
	if s.Old == nil && existing == nil {
		_, err := findContainer(pod, o.OldName)
		return nil, "", err
	}
	if s.Old == nil {
		return s.confirm(ctx, existing, o.requestedImage())
	}
	if err := o.buildNew(s); err != nil {
		return nil, "", err
	}
	s.OldIsExempt = s.isExempt(ctx, s.Old.Name)
	if existing != nil {
		if isLeftover, err := s.isLeftover(ctx, existing); err != nil {
			return nil, "", err
		} else if !isLeftover {
			return nil, "", fmt.Errorf("pod %s already has a different container %s; use another name%s", pod.Name, existing.Name, removalAdvice(nil, pod, existing.Name))
		}
		s.New = existing
		s.newVolumes = nil
	}
	if err := s.validate(); err != nil {
		return nil, "", err
	}
	if err := s.checkRollback(ctx); err != nil {
		return nil, "", err
	}
	pod, err = s.run(ctx)
	return pod, fmt.Sprintf("container %s replaced by %s", s.Old.Name, s.New.Name), err
}

// requestedImage returns the image of the new container, or "" if it is that of the old container.
func (o *SwapOptions) requestedImage() string {
	if o.Definition != nil {
		return o.Definition.Image
	}
	return o.Image
}

// buildNew sets the new container and its volumes.
func (o *SwapOptions) buildNew(s *podSwap) error {
	name := o.NewName
	if dynamiccontainers.FindStatus(s.Pod, name) != nil {
		name = generateSwapName(s.Pod, name)
	}
	if o.Definition != nil {
		s.New = copyAs(name, o.Definition)
	} else {
		s.New = copyAs(name, s.Old)
		if err := o.containerFlags.applyTo(s.New, o.Command); err != nil {
			return err
		}
	}
	if err := s.mountVolumes(s.New, o.Volumes); err != nil {
		return err
	}
	// A mount from a flag replaces the copied mount at the same path.
	mounts := s.New.VolumeMounts
	s.New.VolumeMounts = nil
	for i, mount := range mounts {
		if !slices.ContainsFunc(mounts[i+1:], func(later corev1.VolumeMount) bool { return later.MountPath == mount.MountPath }) {
			s.New.VolumeMounts = append(s.New.VolumeMounts, mount)
		}
	}
	return nil
}

// swapNamePrefix returns the start of the names that stand in for the given name. The result leaves
// space for the five characters of GenerateName.
func swapNamePrefix(name string) string {
	const infix = "-swap-"
	return name[:min(len(name), validation.DNS1123LabelMaxLength-5-len(infix))] + infix
}

// generateSwapName returns an unused name that stands in for the given name. A retained status
// reserves the name of a removed container.
func generateSwapName(pod *corev1.Pod, name string) string {
	return dynamiccontainers.GenerateName(pod, swapNamePrefix(name))
}

// findSwapped returns the container with the name or with a name from generateSwapName, or nil. It
// never returns except.
func findSwapped(pod *corev1.Pod, name string, except *corev1.Container) *corev1.Container {
	if c := dynamiccontainers.FindContainer(pod.Spec.Containers, name); c != nil && c != except {
		return c
	}
	for i := range pod.Spec.Containers {
		if c := &pod.Spec.Containers[i]; c != except && strings.HasPrefix(c.Name, swapNamePrefix(name)) {
			return c
		}
	}
	return nil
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
