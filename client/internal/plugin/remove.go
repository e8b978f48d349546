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
		It waits for a deferred container after the removal instead. The containers of "kubectl dynamic run" stay exempt, unless
		they were added with --rm=false.

		For a workload, this command changes the one pod that has the containers, and fails if several pods have them. With
		--all-pods or --selector, it changes one running pod at a time, and stops at the first failure. The first pod must stay ready for
		ten seconds, or for as long as its readiness probes need to fail. New replicas follow their pod template.`))

	removeExample = templates.Examples(i18n.T(`
		# Remove the container shell from the pod web
		kubectl dynamic remove web shell

		# Remove two containers in a single update, without waiting for them to terminate
		kubectl dynamic remove web worker-1 worker-2 --wait=false

		# Remove a container from all pods of a deployment, one at a time
		kubectl dynamic remove deployment/shop shipper --all-pods`))
)

// RemoveOptions holds the options for "kubectl dynamic remove".
type RemoveOptions struct {
	updateOptions
	allPodsFlags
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
		Use:                   "remove (POD | TYPE/NAME [--all-pods] | -l SELECTOR) CONTAINER...",
		DisableFlagsInUseLine: true,
		Short:                 i18n.T("Remove containers from a running pod"),
		Long:                  removeLong,
		Example:               removeExample,
		ValidArgsFunction:     podAndContainersCompletionFunc(f, math.MaxInt),
		Run: func(cmd *cobra.Command, args []string) {
			cmdutil.CheckErr(o.Complete(f, cmd, args))
			cmdutil.CheckErr(interruptible(cmd.Context(), o.Run))
		},
	}
	cmd.Flags().BoolVar(&o.Wait, "wait", o.Wait, i18n.T("If true, wait for the containers to terminate. A dry run never waits."))
	cmd.Flags().BoolVar(&o.IgnoreNotFound, "ignore-not-found", o.IgnoreNotFound, i18n.T("If true, treat a missing pod or container as already removed."))
	cmd.Flags().BoolVar(&o.Discard, "discard", o.Discard, i18n.T("If true, delete the statuses and logs of the containers after they have terminated. This also applies to containers that were removed earlier."))
	o.allPodsFlags.addFlags(cmd)
	o.updateOptions.addFlags(cmd, "The length of time to wait for each container, unless you use --wait=false.")
	o.updateOptions.addOutputFlags(cmd)
	return cmd
}

// Complete parses the arguments, and gets the pod or selects the pods.
func (o *RemoveOptions) Complete(f cmdutil.Factory, cmd *cobra.Command, args []string) error {
	target, names, err := o.splitTarget(cmd, args)
	if err != nil {
		return err
	}
	o.Names = names
	if len(o.Names) == 0 {
		return cmdutil.UsageErrorf(cmd, "either a pod or --selector, and at least one container name are required")
	}
	if i := slices.IndexFunc(o.Names, func(name string) bool { return strings.Contains(name, "/") }); i >= 0 {
		return cmdutil.UsageErrorf(cmd, "%q is not the name of a container; name one pod or workload, or use --selector instead", o.Names[i])
	}
	if o.AllPods && !o.Wait {
		return errWaitIsImplied
	}
	if err := o.completeOutput(cmd); err != nil {
		return err
	}
	if o.DryRunStrategy != cmdutil.DryRunNone {
		o.Wait = false
	}
	err = o.completeTarget(f, target)
	if o.IgnoreNotFound && (apierrors.IsNotFound(err) || errors.Is(err, errNoPods)) {
		o.Pod, o.AllPods = nil, false
		return nil
	}
	return err
}

func (o *RemoveOptions) completeTarget(f cmdutil.Factory, target string) error {
	if err := o.completeClient(f); err != nil {
		return err
	}
	if o.AllPods {
		_, err := o.selectPods(f, &o.Cluster, target)
		return err
	}
	return o.completePod(f, target, podChoice{what: containerList(o.Names), has: func(pod *corev1.Pod) bool {
		return !isTerminating(pod) && (o.needsUpdate(pod) || o.isRemoving(pod))
	}})
}

// needsUpdate returns true if the pod has one of the containers, or a status to discard.
func (o *RemoveOptions) needsUpdate(pod *corev1.Pod) bool {
	return slices.ContainsFunc(o.Names, func(name string) bool {
		return hasContainer(pod, name) || (o.Discard && dynamiccontainers.FindStatus(pod, name) != nil)
	})
}

// isRemoving returns true if one of the containers is terminating after an earlier removal.
func (o *RemoveOptions) isRemoving(pod *corev1.Pod) bool {
	return slices.ContainsFunc(o.Names, func(name string) bool { return isBeingRemoved(pod, name) })
}

// Run removes the containers.
func (o *RemoveOptions) Run(ctx context.Context) (err error) {
	switch {
	case o.AllPods:
		err = o.removeFromAllPods(ctx)
	case o.Pod != nil:
		_, err = o.removeFrom(ctx, o.Pod)
	}
	return err
}

func (o *RemoveOptions) removeFromAllPods(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	s, err := o.newSequence(ctx, &o.Cluster, podChange{
		container:    o.Names[0],
		isInSpec:     func(pod *corev1.Pod) bool { return !o.needsUpdate(pod) },
		isDisruptive: func(pod *corev1.Pod) bool { return dynamiccontainers.EffectsOfRemoving(pod, o.Names...).Unready },
		apply:        o.removeFrom,
	})
	if o.IgnoreNotFound && errors.Is(err, errNoPods) {
		return nil
	} else if err != nil {
		return err
	}
	// A misspelled name must not count as a success.
	for _, name := range o.Names {
		isKnown := func(pod *corev1.Pod) bool {
			return dynamiccontainers.FindContainer(slices.Concat(pod.Spec.Containers, pod.Spec.InitContainers), name) != nil || dynamiccontainers.FindStatus(pod, name) != nil
		}
		if !o.IgnoreNotFound && !slices.ContainsFunc(s.waiting, isKnown) {
			return fmt.Errorf("none of the %d running pods has container %q; to ignore that, use --ignore-not-found", len(s.waiting), name)
		}
	}
	return s.run(ctx)
}

// removeFrom removes the containers from one pod, waits for them, and prints the result.
func (o *RemoveOptions) removeFrom(ctx context.Context, pod *corev1.Pod) (*corev1.Pod, error) {
	o.Pod = pod
	names, err := o.existingNames()
	if err != nil {
		return nil, err
	}
	var deferred []string
	if len(names) > 0 {
		if err := o.validate(ctx, o.Pod, dynamiccontainers.EffectsOfRemoving(o.Pod, names...), nil); err != nil {
			return nil, err
		}
		if deferred, err = o.waitForSuccessors(ctx, names); err != nil {
			return nil, err
		}
		if pod, err = o.remove(ctx, names); err != nil {
			return nil, err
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
				return nil, fmt.Errorf("container %s is removed from the spec, but may still be running: %w", name, err)
			}
		}
	}
	for _, name := range deferred {
		if pod, err = o.waitUntilStable(ctx, pod, name); err != nil {
			return nil, fmt.Errorf("the removal of %s is complete, but pod %s is not ready until container %s is ready: %w", containerList(names), o.Pod.Name, name, err)
		}
	}
	return pod, o.printResult(pod, names)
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

func (o *RemoveOptions) printResult(pod *corev1.Pod, names []string) error {
	volumes := withVolumes(dynamiccontainers.OrphanedVolumes(o.Pod, names...))
	switch {
	case len(names) == 0 && o.AllPods:
		return o.print(pod, "unchanged")
	case len(names) == 0:
		return nil
	case !o.Wait:
		return o.print(pod, "removal of %s%s requested", containerList(names), volumes)
	}
	return o.print(pod, "%s removed%s", containerList(names), volumes)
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
		case o.IgnoreNotFound, o.AllPods:
		case dynamiccontainers.FindStatus(o.Pod, name) != nil:
			return nil, fmt.Errorf("container %q was already removed from pod %s; to ignore that, use --ignore-not-found", name, o.Pod.Name)
		default:
			return nil, fmt.Errorf("pod %s has no container %q; valid names: %s", o.Pod.Name, name, containerNames(o.Pod.Spec.Containers))
		}
	}
	return names, nil
}
