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
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/apimachinery/pkg/util/validation"
	"k8s.io/cli-runtime/pkg/genericiooptions"
	"k8s.io/cli-runtime/pkg/printers"
	cmdutil "k8s.io/kubectl/pkg/cmd/util"
	"k8s.io/kubectl/pkg/util/i18n"
	"k8s.io/kubectl/pkg/util/templates"

	"dynamic-containers/client/internal/swap"
)

var (
	swapLong = templates.LongDesc(i18n.T(`
		Upgrade a container in a running pod, or in all pods of a workload or a selector. The arguments choose the method:

		* Restart (NAME --image=IMAGE) changes the image. It also works for native sidecars, host ports and privileged containers.
		* Overlap (OLD NEW) starts the new container before it removes the old one. The software must be able to run twice. If both would write to the same persistent storage, it needs --overlap.
		* Replace (OLD NEW --in-place) starts the new container after the old one has terminated.

		The container NEW is a copy of OLD, or the container in the file, with the changes that the flags specify.

		Restart and Replace first pull the image and take the pod out of its Services and budgets, using placeholder
		containers. They wait while too many pods are unavailable, or while a PodDisruptionBudget allows no disruption.
		A pod that is the only serving endpoint of a Service is not taken out of it.

		If a pod does not stay healthy under traffic, the command prints the last log lines of the new container, rolls the pod
		back and upgrades no further pods. After an interruption, run the same command again.`))

	swapExample = templates.Examples(i18n.T(`
		# Restart the sidecar proxy with a new image in all pods of a deployment
		kubectl dynamic swap deployment/web proxy --image=proxy:v2

		# Add the container proxy-v2 from a file to the pod web, and remove proxy after proxy-v2 is ready
		kubectl dynamic swap web proxy proxy-v2 -f proxy.yaml

		# Print the plan for changing a variable in the pods with a label, two at a time
		kubectl dynamic swap -l app=web proxy proxy-v2 --in-place --env=LOG=debug --max-concurrency=2 --dry-run=server`))
)

const (
	// logLines is how much of the logs of a failed container the command prints.
	logLines    = 20
	logsTimeout = 2 * time.Second
)

// SwapOptions holds the options for "kubectl dynamic swap".
type SwapOptions struct {
	updateOptions
	containerFlags
	InPlace bool

	Request swap.Request
	Cluster swap.Cluster
}

// NewCmdSwap returns the "kubectl dynamic swap" command.
func NewCmdSwap(f cmdutil.Factory, streams genericiooptions.IOStreams) *cobra.Command {
	o := &SwapOptions{updateOptions: newUpdateOptions(streams, 5*time.Minute)}
	cmd := &cobra.Command{
		Use:                   "swap (POD | TYPE/NAME | -l SELECTOR) (NAME --image=IMAGE | OLD NEW [--in-place] [--image=IMAGE | -f FILE] [-- COMMAND [args...]])",
		DisableFlagsInUseLine: true,
		Short:                 i18n.T("Upgrade a container in running pods"),
		Long:                  swapLong,
		Example:               swapExample,
		ValidArgsFunction:     podAndContainersCompletionFunc(f, 1),
		Run: func(cmd *cobra.Command, args []string) {
			cmdutil.CheckErr(o.Complete(f, cmd, args))
			cmdutil.CheckErr(interruptible(cmd.Context(), o.Run))
		},
	}
	o.containerFlags.addFlags(cmd)
	flags, r := cmd.Flags(), &o.Request
	flags.BoolVar(&o.InPlace, "in-place", false, i18n.T("If true, stop the old container before starting the new container."))
	flags.BoolVar(&r.AllowSharedStorage, "overlap", false, i18n.T("If true, run the old and the new container concurrently even if both can write to the same persistent storage."))
	flags.IntVar(&r.MaxConcurrency, "max-concurrency", 1, i18n.T("The number of pods to upgrade at a time. No pod is taken out of service while this many are unavailable."))
	flags.DurationVar(&r.MinReady, "min-ready", 0, i18n.T("The length of time that an upgraded pod must stay healthy under traffic. The default is the longest of 10s, the time that its liveness probes need to fail, and the workload's minReadySeconds."))
	flags.DurationVar(&r.ReadyTimeout, "ready-timeout", 0, i18n.T("The length of time after which a new container that is not ready is rolled back. If the liveness probe of another container depends on it, the default is half of the time that this probe needs to fail."))
	flags.BoolVar(&r.IgnoreBudgets, "ignore-budgets", false, i18n.T("If true, take pods out of service even if a PodDisruptionBudget allows no disruption."))
	flags.BoolVar(&r.Retain, "retain", false, i18n.T("If true, retain the statuses and logs of the removed containers."))
	flags.DurationVar(&r.DrainDelay, "drain-delay", 5*time.Second, i18n.T("The length of time that proxies and load balancers need to stop using a pod."))
	flags.StringVar(&r.PlaceholderImage, "placeholder-image", "registry.k8s.io/pause:3.10.2", i18n.T("The image of placeholder containers. It must idle until SIGTERM."))
	flags.StringSliceVar(&r.SkipPlaceholders, "skip-placeholders", nil, i18n.T("The placeholder containers to proceed without: ")+strings.Join(swap.Placeholders, ", ")+".")
	flags.BoolVar(&r.AllowPreemption, "allow-preemption", false, i18n.T("If true, raise the requests of a critical pod, although the kubelet can then evict other pods."))
	cmdutil.AddLabelSelectorFlagVar(cmd, &o.Cluster.Selector.LabelSelector)
	o.updateOptions.addFlags(cmd, "The length of time to wait for each step in each pod.")
	o.updateOptions.addOutputFlags(cmd)
	return cmd
}

// Complete parses the arguments, and gets the pod or the workload.
func (o *SwapOptions) Complete(f cmdutil.Factory, cmd *cobra.Command, args []string) error {
	names, command := splitCommand(cmd, args)
	// The first argument names the pod or the workload, unless a selector replaces it.
	target, hasSelector := "", o.Cluster.Selector.LabelSelector != ""
	if !hasSelector && len(names) > 0 {
		target, names = names[0], names[1:]
	}
	hasTarget := hasSelector || target != ""
	if !hasTarget || len(names) < 1 || len(names) > 2 {
		return cmdutil.UsageErrorf(cmd, "expected either a pod, a workload or --selector, followed by one container name, or by the old and the new name")
	}
	if err := o.completeRequest(names, command); err != nil {
		return cmdutil.UsageErrorf(cmd, "%v", err)
	}
	if err := o.completeOutput(cmd); err != nil {
		return err
	}
	o.Request.Timeout, o.Request.DryRun = o.Timeout, o.DryRunStrategy != cmdutil.DryRunNone
	return o.completeCluster(f, target)
}

func (o *SwapOptions) completeRequest(names, command []string) error {
	r := &o.Request
	r.Method, r.Old, r.New = swap.Overlap, names[0], names[len(names)-1]
	onlyImage := len(command) == 0 && reflect.DeepEqual(o.containerFlags, containerFlags{Image: o.Image})
	invalid := slices.IndexFunc(names, func(name string) bool { return len(validation.IsDNS1123Label(name)) > 0 })
	switch {
	case invalid >= 0:
		return fmt.Errorf("%q is not a valid container name; pass an image with --image, and name a workload only without --selector", names[invalid])
	case min(o.Timeout, r.MinReady, r.ReadyTimeout, r.DrainDelay) < 0:
		return errors.New("--timeout, --min-ready, --ready-timeout and --drain-delay cannot be negative")
	case len(names) == 1 && o.InPlace:
		return errors.New("--in-place needs the old and the new container name; to change only the image, omit --in-place")
	case r.MaxConcurrency < 1:
		return fmt.Errorf("invalid --max-concurrency %d: must be at least 1", r.MaxConcurrency)
	case slices.ContainsFunc(r.SkipPlaceholders, func(role string) bool { return !slices.Contains(swap.Placeholders, role) }):
		return fmt.Errorf("invalid --skip-placeholders %v: valid values are %s", r.SkipPlaceholders, strings.Join(swap.Placeholders, ", "))
	case len(names) == 1 && (o.Image == "" || !onlyImage):
		return errors.New("with one container name, specify --image and no other change; for other changes, add a new name and --in-place")
	case len(names) == 1:
		r.Method = swap.Restart
	case r.Old == r.New:
		return errors.New("the new container must have a different name; to change only the image, omit the new name")
	case o.InPlace:
		r.Method = swap.Replace
	}
	if r.AllowSharedStorage && !r.RunsBoth() {
		return errors.New("--overlap runs two containers concurrently, so it needs the old and the new container name, without --in-place")
	}
	if onlyImage && o.Image == "" {
		return nil
	}

	var file *corev1.Container
	flags := &corev1.Container{}
	err := o.applyTo(flags, command)
	if err == nil && o.Filename != "" {
		file, err = o.container(o.In, command)
	}
	if err == nil {
		err = o.mountVolumes(cmp.Or(file, flags), o.Volumes)
	}
	r.Volumes = o.newVolumes
	r.Define = func(c *corev1.Container) {
		if file != nil {
			file.DeepCopyInto(c)
			c.Name = r.New
		} else {
			_ = o.applyTo(c, command) // The flags are valid.
		}
		for _, mount := range flags.VolumeMounts {
			// A mount from a flag replaces the mount at the same path.
			c.VolumeMounts = append(slices.DeleteFunc(c.VolumeMounts, func(m corev1.VolumeMount) bool { return isSamePath(m.MountPath, mount.MountPath) }), mount)
		}
	}
	return err
}

// Run upgrades the selected pods, and prints their progress and a summary.
func (o *SwapOptions) Run(ctx context.Context) error {
	printer := &swapPrinter{o: o, shown: map[types.UID]swap.Progress{}, started: sets.New[types.UID]()}
	defer context.AfterFunc(ctx, func() {
		o.warn("completing or reverting the upgrades in progress; if you interrupt again, a pod can stay out of its Services until you repeat this command")
	})()
	err := o.Cluster.Run(ctx, &o.Request, printer.update)
	if printer.status.Done && len(printer.shown) == 0 {
		return fmt.Errorf("no running pods in namespace %s match %s%s", o.Cluster.Namespace, o.Cluster.Selector.LabelSelector, o.Cluster.Selector.FieldSelector)
	}
	o.printSummary(printer.status)
	return errors.Join(withHint(err, nil), printer.err)
}

// swapPrinter prints what has changed since the previous status.
type swapPrinter struct {
	o      *SwapOptions
	status swap.Status
	shown  map[types.UID]swap.Progress
	// started has the pods whose upgrade has begun.
	started sets.Set[types.UID]
	err     error
}

func (s *swapPrinter) update(status swap.Status) {
	for _, warning := range status.Warnings[len(s.status.Warnings):] {
		s.o.warn("%s", warning)
	}
	s.status = status
	for _, p := range status.Pods {
		last := s.shown[p.Pod.UID]
		if p.State == swap.Upgraded || p.State == swap.Unchanged {
			if last.State != p.State {
				s.err = errors.Join(s.err, s.o.printResult(&p))
			}
			s.shown[p.Pod.UID] = p
			continue
		}
		if p.State.InProgress() && !s.started.Has(p.Pod.UID) {
			s.started.Insert(p.Pod.UID)
			s.o.report(&p, fmt.Sprintf(": pod %d of %d", s.started.Len(), len(status.Pods)), "")
		}
		if p.Message == "" {
			p.Message = last.Message
		}
		// The summary has the reasons of the other states.
		isUnfinished := p.State == swap.Waiting || p.State.InProgress()
		if isUnfinished && p.Message != last.Message {
			s.o.report(&p, ": ", p.Message)
		}
		s.shown[p.Pod.UID] = p
	}
}

// showLogs prints the last log lines of a failed container. The rollback waits for it.
func (o *SwapOptions) showLogs(ctx context.Context, pod *corev1.Pod, container string, previous bool) {
	ctx, cancel := context.WithTimeout(ctx, logsTimeout)
	defer cancel()
	options := &corev1.PodLogOptions{Container: container, Previous: previous, TailLines: new(int64(logLines)), LimitBytes: new(int64(64 << 10))}
	logs, err := o.Client.Pods.Pods(pod.Namespace).GetLogs(pod.Name, options).DoRaw(ctx)
	if err != nil {
		o.warn("failed to get the logs of container %s in pod %s: %v", container, pod.Name, err)
		return
	}
	for line := range strings.Lines(string(logs)) {
		fmt.Fprintf(o.ErrOut, "[pod/%s/%s] %s\n", pod.Name, container, printers.EscapeTerminal(strings.TrimSuffix(line, "\n"))) //nolint:errcheck
	}
}

func (o *SwapOptions) printResult(p *swap.Progress) error {
	pod := p.Pod
	if p.Preview != nil {
		pod = p.Preview
	}
	return o.print(pod.DeepCopy(), "%s", printers.EscapeTerminal(p.Message))
}

// printSummary lists the pods that were skipped or have failed, and counts the pods in each state.
func (o *SwapOptions) printSummary(status swap.Status) {
	var counts []string
	for _, label := range []string{"upgraded", "unchanged", "not started", "in progress", "skipped", "failed"} {
		pods := slices.DeleteFunc(slices.Clone(status.Pods), func(p swap.Progress) bool { return summaryLabel(p.State) != label })
		for _, p := range pods {
			if p.State == swap.Skipped || p.State == swap.Failed {
				o.report(&p, fmt.Sprintf(" %s: ", label), p.Message)
			}
		}
		if len(pods) > 0 {
			counts = append(counts, fmt.Sprintf("%d %s", len(pods), label))
		}
	}
	suffix := ""
	if o.Request.DryRun {
		suffix = " (dry run)"
	}
	if len(status.Pods) > 1 {
		fmt.Fprintf(o.ErrOut, "%d pods: %s%s\n", len(status.Pods), strings.Join(counts, ", "), suffix) //nolint:errcheck
	}
}

func summaryLabel(state swap.State) string {
	switch {
	case state == swap.Waiting:
		return "not started"
	case state.InProgress():
		return "in progress"
	}
	return strings.ToLower(string(state))
}

func (o *SwapOptions) report(p *swap.Progress, prefix, message string) {
	fmt.Fprintf(o.ErrOut, "pod/%s%s%s\n", p.Pod.Name, prefix, printers.EscapeTerminal(message)) //nolint:errcheck
}
