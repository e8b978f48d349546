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
	"math"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/cli-runtime/pkg/genericiooptions"
	cmdutil "k8s.io/kubectl/pkg/cmd/util"
	"k8s.io/kubectl/pkg/util/i18n"
	"k8s.io/kubectl/pkg/util/templates"

	"dynamic-containers/client/dynamiccontainers"
)

var (
	removeLong = templates.LongDesc(i18n.T(`
		Remove containers from a running pod.

		The kubelet terminates the containers gracefully, using the pod's termination grace period. This command waits until
		they have terminated, unless you use --wait=false. The kubelet retains the statuses and logs of up to ten removed
		containers, unless you use --discard. A volume that was added with --volume is removed together with the last
		container that mounts it.

		A pod whose containers are all exempt from pod readiness is not ready. If the removal would leave such a pod, the same
		update ends the exemptions of the containers that always restart or, if there are none, of those that have not
		completed. This command first waits until these containers are ready, and fails without a change if one of them fails.
		It does not wait for a deferred container. The containers of "kubectl dynamic run" stay exempt, unless they were added
		with --rm=false.`))

	removeExample = templates.Examples(i18n.T(`
		# Remove the container shell from the pod web
		kubectl dynamic remove web shell

		# Remove two containers in a single update, without waiting for them to terminate
		kubectl dynamic remove web worker-1 worker-2 --wait=false`))
)

// RemoveOptions holds the options for "kubectl dynamic remove".
type RemoveOptions struct {
	updateOptions
	Wait           bool
	IgnoreNotFound bool
	Discard        bool

	Names []string
}

// NewRemoveOptions returns RemoveOptions with default values.
func NewRemoveOptions(streams genericiooptions.IOStreams) *RemoveOptions {
	return &RemoveOptions{updateOptions: newUpdateOptions(streams, 5*time.Minute), Wait: true}
}

// NewCmdRemove returns the "kubectl dynamic remove" command.
func NewCmdRemove(f cmdutil.Factory, streams genericiooptions.IOStreams) *cobra.Command {
	o := NewRemoveOptions(streams)
	cmd := &cobra.Command{
		Use:                   "remove (POD | TYPE/NAME) CONTAINER...",
		DisableFlagsInUseLine: true,
		Short:                 i18n.T("Remove containers from a running pod"),
		Long:                  removeLong,
		Example:               removeExample,
		ValidArgsFunction:     podAndContainersCompletionFunc(f, math.MaxInt),
		Run: func(cmd *cobra.Command, args []string) {
			cmdutil.CheckErr(o.Complete(f, cmd, args))
			cmdutil.CheckErr(o.Run(cmd.Context()))
		},
	}
	cmd.Flags().BoolVar(&o.Wait, "wait", o.Wait, i18n.T("If true, wait for the containers to terminate. A dry run never waits."))
	cmd.Flags().BoolVar(&o.IgnoreNotFound, "ignore-not-found", o.IgnoreNotFound, i18n.T("If true, treat a missing pod or container as already removed."))
	cmd.Flags().BoolVar(&o.Discard, "discard", o.Discard, i18n.T("If true, delete the statuses and logs of the containers after they have terminated. This also applies to containers that were removed earlier."))
	o.updateOptions.addFlags(cmd, "The length of time to wait for each container, unless you use --wait=false.")
	o.updateOptions.addOutputFlags(cmd)
	return cmd
}

// Complete parses the arguments and gets the pod.
func (o *RemoveOptions) Complete(f cmdutil.Factory, cmd *cobra.Command, args []string) error {
	if len(args) < 2 {
		return cmdutil.UsageErrorf(cmd, "a pod and at least one container name are required")
	}
	o.Names = args[1:]
	if err := o.completeOutput(cmd); err != nil {
		return err
	}
	if o.DryRunStrategy != cmdutil.DryRunNone {
		o.Wait = false
	}
	err := o.complete(f, args[0])
	if o.IgnoreNotFound && apierrors.IsNotFound(err) {
		o.Pod = nil
		return nil
	}
	return err
}

// Run removes the containers.
func (o *RemoveOptions) Run(ctx context.Context) error {
	if o.Pod == nil {
		return nil
	}
	names, err := o.existingNames()
	if err != nil {
		return err
	}
	pod := o.Pod
	if len(names) > 0 {
		if err := o.validate(ctx, o.Pod, dynamiccontainers.EffectsOfRemoving(o.Pod, names...), nil); err != nil {
			return err
		}
		if pod, err = o.remove(ctx, names); err != nil {
			return err
		}
		o.warnIfAllAreExempt(pod)
		o.warnAboutRetainedSecrets(names)
	}
	if o.Wait {
		// A container that is no longer in the spec can still be terminating.
		for _, name := range o.Names {
			if pod, err = o.wait(ctx, pod, name, terminated); o.IgnoreNotFound && apierrors.IsNotFound(err) {
				break
			} else if err != nil {
				return fmt.Errorf("container %s is removed from the spec, but may still be running: %w", name, err)
			}
		}
	}
	if len(names) == 0 {
		return nil
	}
	volumes := withVolumes(dynamiccontainers.OrphanedVolumes(o.Pod, names...))
	if !o.Wait {
		return o.print(pod, "removal of %s%s requested", containerList(names), volumes)
	}
	return o.print(pod, "%s removed%s", containerList(names), volumes)
}

func (o *RemoveOptions) remove(ctx context.Context, names []string) (*corev1.Pod, error) {
	if dynamiccontainers.MayEndExemptions(o.Pod, names...) {
		return o.removeAndEndExemptions(ctx, names)
	}
	if !o.Discard || o.DryRunStrategy == cmdutil.DryRunClient {
		return o.replace(ctx, names)
	}
	pod, err := o.Client.Discard(ctx, o.Pod, names...)
	return pod, withHint(err, o.Pod)
}

// terminated is the milestone Removed, which a container also reaches if its pod has not started or
// has completed without it. The kubelet might never report the removal for such a pod.
func terminated(pod *corev1.Pod, name string) (bool, error) {
	status := dynamiccontainers.FindStatus(pod, name)
	switch pod.Status.Phase {
	case corev1.PodPending:
		if status == nil {
			return true, nil
		}
	case corev1.PodSucceeded, corev1.PodFailed:
		if status == nil || status.State.Running == nil {
			return true, nil
		}
	}
	return dynamiccontainers.Removed(pod, name)
}

// containerList returns "container a" or "containers a, b".
func containerList(names []string) string {
	if len(names) == 1 {
		return "container " + names[0]
	}
	return "containers " + strings.Join(names, ", ")
}

// existingNames returns the names of the containers to remove from the spec.
func (o *RemoveOptions) existingNames() (names []string, err error) {
	others := slices.Concat(o.Pod.Spec.InitContainers, ephemeralContainers(o.Pod))
	for _, name := range o.Names {
		switch {
		case slices.Contains(names, name):
		case hasContainer(o.Pod, name):
			names = append(names, name)
		case dynamiccontainers.FindContainer(others, name) != nil:
			return nil, fmt.Errorf("container %q of pod %s is an init, sidecar or ephemeral container; only regular containers can be removed", name, o.Pod.Name)
		case o.Discard && dynamiccontainers.FindStatus(o.Pod, name) != nil:
			names = append(names, name)
		case o.IgnoreNotFound:
		case dynamiccontainers.FindStatus(o.Pod, name) != nil:
			return nil, fmt.Errorf("container %q was already removed from pod %s; to ignore that, use --ignore-not-found", name, o.Pod.Name)
		default:
			var valid []string
			for _, container := range o.Pod.Spec.Containers {
				valid = append(valid, container.Name)
			}
			return nil, fmt.Errorf("pod %s has no container %q; valid names: %s", o.Pod.Name, name, strings.Join(valid, ", "))
		}
	}
	return names, nil
}
