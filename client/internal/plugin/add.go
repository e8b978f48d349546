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
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/cli-runtime/pkg/genericiooptions"
	cmdutil "k8s.io/kubectl/pkg/cmd/util"
	"k8s.io/kubectl/pkg/util/completion"
	"k8s.io/kubectl/pkg/util/i18n"
	"k8s.io/kubectl/pkg/util/podutils"
	"k8s.io/kubectl/pkg/util/templates"
	uexec "k8s.io/utils/exec"

	"dynamic-containers/client/dynamiccontainers"
)

var (
	addLong = templates.LongDesc(i18n.T(`
		Add a container to a running pod.

		A container that has neither a readiness probe nor ports is exempt from pod readiness, so the pod stays in its
		Services while that container starts, fails or exits. With any other container, the pod is ready only while the
		container is ready. To choose for yourself, use --readiness-exempt or --readiness-exempt=false. You cannot exempt a
		container later.

		The container uses the pod's restart policy unless you use --restart. You cannot reuse the name of a removed
		container while the pod retains its status. Use "kubectl dynamic list" to see which names are in use.

		With --wait=exit, the container is a task. A task never restarts, has no probes, and does not affect the phase of the
		pod. The exit code is the task's, or 125, 126 or 127 as for "kubectl dynamic run". If the name exists in the pod, or in any
		pod of the workload, the command fails. With --all-pods, it skips the pods in which the task has succeeded, but fails if it
		has started none. A task that cannot start, as after a failed image pull, is removed. After a timeout or an interrupt, the
		task stays in the pod, and "kubectl dynamic wait" resumes the wait.

		With --all-pods or --selector, this command changes one running pod at a time, waits until the container is ready, and
		stops at the first failure. The first pod must stay healthy for ten seconds, or for as long as its readiness
		probes need to fail. A pod that has the same container is not changed. If the container can make a pod not ready, the command waits while another pod is unavailable,
		or while a PodDisruptionBudget allows no disruption. New replicas follow their pod template.`))

	addExample = templates.Examples(i18n.T(`
		# Add a container named shell to the pod web
		kubectl dynamic add web shell --image=busybox -- sleep 3600

		# Add a container that has a port, without taking the pod out of its Services
		kubectl dynamic add web exporter --image=exporter:1.0 --port=9100 --readiness-exempt

		# Add a container with requests, limits and a volume mount, and wait for it to start
		kubectl dynamic add web worker --image=worker:1.2 --requests=cpu=100m,memory=64Mi --limits=memory=128Mi --volume-mount=data:/data --wait

		# Add a container with its own Secret and scratch directory
		kubectl dynamic add web worker --image=worker:1.2 --volume=secret:credentials:/run/credentials --volume=emptydir:/scratch

		# Add a container to all pods of a deployment, one at a time
		kubectl dynamic add deployment/shop shipper --all-pods --like=app --image=shipper:2

		# Run a migration that outlasts this command, and exit with its code
		kubectl dynamic add deployment/shop migrate --like=app --wait=exit -- ./manage.py migrate

		# Add a container that is defined in a file, and wait until it is ready
		kubectl dynamic add web -f container.yaml --wait=ready

		# Supply the volume of a mount that the file has at /etc/worker
		kubectl dynamic add web -f container.yaml --volume=configmap:settings:/etc/worker

		# Print the resulting pod without updating it
		kubectl dynamic add web worker -f container.yaml --dry-run=server -o yaml`))
)

// waitMode says what "add" waits for.
type waitMode int

const (
	waitNever waitMode = iota
	waitUntilStarted
	waitUntilReady
	waitUntilExit
)

// AddOptions holds the options for "kubectl dynamic add".
type AddOptions struct {
	updateOptions
	containerFlags
	allPodsFlags
	Wait    waitMode
	Restart string

	// Container lacks the fields that --like supplies.
	Container *corev1.Container
	// argsBeforeImage and argsBeforeWait count the arguments that precede --image and --wait.
	argsBeforeImage, argsBeforeWait int
	// isExemptByDefault is true if the container is exempt without --readiness-exempt.
	isExemptByDefault bool
	// hasWarned is true after the warnings about the first pod, which also apply to the others.
	hasWarned bool
}

// NewAddOptions returns AddOptions with default values.
func NewAddOptions(streams genericiooptions.IOStreams) *AddOptions {
	return &AddOptions{updateOptions: newUpdateOptions(streams, time.Minute)}
}

// NewCmdAdd returns the "kubectl dynamic add" command.
func NewCmdAdd(f cmdutil.Factory, streams genericiooptions.IOStreams) *cobra.Command {
	return NewAddOptions(streams).newCommand(f)
}

func (o *AddOptions) newCommand(f cmdutil.Factory) *cobra.Command {
	cmd := &cobra.Command{
		Use:                   "add (POD | TYPE/NAME [--all-pods] | -l SELECTOR) (CONTAINER (--image=IMAGE | --like=CONTAINER) | [CONTAINER] -f FILE) [-- COMMAND [args...]]",
		DisableFlagsInUseLine: true,
		Short:                 i18n.T("Add a container to a running pod"),
		Long:                  addLong,
		Example:               addExample,
		ValidArgsFunction:     completion.PodResourceNameCompletionFunc(f),
		Run: func(cmd *cobra.Command, args []string) {
			if o.Wait == waitUntilExit {
				// The exit code 1 would look like the container's.
				checkRunErr(o.Complete(f, cmd, args))
				checkRunErr(interruptible(cmd.Context(), o.Run))
				return
			}
			cmdutil.CheckErr(o.Complete(f, cmd, args))
			cmdutil.CheckErr(interruptible(cmd.Context(), o.Run))
		},
	}
	cmd.SetFlagErrorFunc(func(cmd *cobra.Command, err error) error {
		if o.Wait == waitUntilExit {
			return uexec.CodeExitError{Err: explainFlagError(cmd, err), Code: failedExitCode}
		}
		return explainFlagError(cmd, err)
	})
	o.containerFlags.addFlags(cmd)
	o.containerFlags.addCommandFlag(cmd)
	o.containerFlags.addLikeFlag(cmd, f)
	o.allPodsFlags.addFlags(cmd)
	beforeSet(cmd, "image", func(string) error {
		o.argsBeforeImage = cmd.Flags().NArg()
		return nil
	})
	cmd.Flags().BoolVar(&o.Client.ReadinessExempt, "readiness-exempt", o.Client.ReadinessExempt, i18n.T("If true, the container does not affect the readiness of the pod. The default is true with --wait=exit, or if the container has neither a readiness probe nor ports."))
	cmd.Flags().String("wait", "false", i18n.T(`Must be "true", "ready", "exit" or "false". Wait for the container to start (true) or to be ready (ready), and fail if the kubelet reports an error within the next second. With "exit", run the container once as a task, and return its exit code.`))
	cmd.Flags().Lookup("wait").NoOptDefVal = "true"
	beforeSet(cmd, "wait", func(value string) error {
		o.argsBeforeWait = cmd.Flags().NArg()
		return o.setWait(value)
	})
	cmd.Flags().StringVar(&o.Restart, "restart", o.Restart, i18n.T("The restart policy of the container: Always, OnFailure or Never. The default is that of the pod, or Never with --wait=exit."))
	o.updateOptions.addFlags(cmd, "The length of time to wait for a name that is being discarded, for an etcd that is near its quota and, when --wait is set, for the container. With --wait=exit, the default is no timeout.")
	o.updateOptions.addOutputFlags(cmd)
	return cmd
}

// setWait parses a value of --wait.
func (o *AddOptions) setWait(value string) error {
	switch isSet, err := strconv.ParseBool(value); {
	case strings.EqualFold(value, "ready"):
		o.Wait = waitUntilReady
	case strings.EqualFold(value, "exit"):
		o.Wait = waitUntilExit
	case err != nil:
		return errors.New("must be true, ready, exit or false")
	case isSet:
		o.Wait = waitUntilStarted
	default:
		o.Wait = waitNever
	}
	return nil
}

// Complete parses the arguments, and gets the pod or selects the pods.
func (o *AddOptions) Complete(f cmdutil.Factory, cmd *cobra.Command, args []string) error {
	words, command := splitCommand(cmd, args)
	target, names, err := o.splitTarget(cmd, words)
	if err != nil {
		return err
	}
	targets := len(words) - len(names)
	// The value of --wait is optional, so a separate word would be the container's name.
	i := o.argsBeforeWait
	nameFollowsWait := o.Wait == waitUntilStarted && i >= targets && i < len(words)
	if nameFollowsWait && slices.Contains([]string{"ready", "exit"}, words[i]) {
		return cmdutil.UsageErrorf(cmd, "to give --wait a value, use --wait=%[1]s; to name the container %[1]q, put that name before --wait", words[i])
	}
	hasTarget := target != "" || o.Cluster.Selector.LabelSelector != ""
	if !hasTarget || len(names) > 1 {
		return cmdutil.UsageErrorf(cmd, "expected either a pod or --selector, and a container name; put the command after --")
	}
	// As with "docker run", a word after the image is probably meant as the command.
	nameFollowsImage := len(names) == 1 && targets == 1 && o.argsBeforeImage == 1
	if nameFollowsImage && cmd.ArgsLenAtDash() < 0 {
		return cmdutil.UsageErrorf(cmd, "the container's name must precede --image; to run the command %[1]q, use: kubectl dynamic add %[2]s NAME --image=IMAGE -- %[1]s", names[0], target)
	}
	if !slices.Contains([]string{"", "Always", "OnFailure", "Never"}, o.Restart) {
		return cmdutil.UsageErrorf(cmd, "invalid --restart %q: must be Always, OnFailure or Never", o.Restart)
	}
	if o.Container, err = o.containerFlags.container(o.In, command); err != nil {
		return err
	}
	if err := o.mountVolumes(o.Container, o.Volumes); err != nil {
		return err
	}
	if len(names) == 1 {
		o.Container.Name = names[0]
	} else if o.Container.Name == "" {
		return cmdutil.UsageErrorf(cmd, "a container name is required, after the pod or in the file")
	}
	if o.Restart != "" {
		o.Container.RestartPolicy = new(corev1.ContainerRestartPolicy(o.Restart))
	}
	if err := o.completeOutput(cmd); err != nil {
		return err
	}
	if o.DryRunStrategy != cmdutil.DryRunNone && o.Wait != waitNever {
		return errors.New("--wait cannot be used with --dry-run")
	}
	if o.Wait == waitUntilExit {
		return o.completeTask(f, cmd, target)
	}
	return o.completeContainer(f, cmd, target)
}

// defaultExemption sets the exemption from readiness, unless --readiness-exempt does.
func (o *AddOptions) defaultExemption(cmd *cobra.Command, isExempt bool) {
	if !cmd.Flags().Changed("readiness-exempt") {
		o.isExemptByDefault, o.Client.ReadinessExempt = isExempt, isExempt
	}
}

// completeTarget creates the client, and gets the pod or selects the pods.
func (o *AddOptions) completeTarget(f cmdutil.Factory, target string, choice podChoice) error {
	if err := o.completeClient(f); err != nil {
		return err
	}
	if o.AllPods {
		_, err := o.selectPods(f, &o.Cluster, target)
		return err
	}
	return o.completePod(f, target, choice)
}

// Run adds the container.
func (o *AddOptions) Run(ctx context.Context) (err error) {
	switch isTask := o.Wait == waitUntilExit; {
	case isTask && o.AllPods:
		err = o.runTaskInAllPods(ctx)
	case isTask:
		_, err = o.runTask(ctx, o.Pod)
	case o.AllPods:
		err = o.addToAllPods(ctx)
	default:
		_, err = o.addToPod(ctx, o.Pod)
	}
	return err
}

// add adds the container to o.Pod. Every mode makes its update with this function.
func (o *AddOptions) add(ctx context.Context, container *corev1.Container) (*corev1.Pod, error) {
	effects := o.Client.EffectsOfAdding(o.Pod, container)
	policy := o.Pod.Spec.RestartPolicy
	if (policy == corev1.RestartPolicyNever || policy == corev1.RestartPolicyOnFailure) && o.countsForPhase(container) {
		// The container can outlive the others, and the pod is then neither Ready nor complete.
		effects.Unready = true
	}
	// The default must not bypass the check in a cluster where the exemption has no effect.
	if o.isExemptByDefault && o.upstreamVersion() != "" {
		effects.Unready = true
	}
	if err := o.validate(ctx, o.Pod, effects, container); err != nil {
		return nil, err
	}
	// The library would wait too, but without --timeout and without progress.
	if o.DryRunStrategy != cmdutil.DryRunClient {
		if _, err := o.wait(ctx, o.Pod, container.Name, dynamiccontainers.Discarded); err != nil {
			return nil, fmt.Errorf("the name %s is in use until its removed container is discarded: %w", container.Name, err)
		}
	}
	o.reportThrottling()
	o.Client.ThrottleTimeout = o.Timeout
	pod, err := o.replace(ctx, nil, *container)
	if err != nil && o.Wait == waitUntilExit && !dynamiccontainers.IsRejected(err) {
		return nil, fmt.Errorf("%w; the task may have been added%s", err, waitAdvice(o.Pod, container.Name))
	} else if err != nil {
		return nil, o.withDefinitionHint(err, o.Pod, container)
	}
	if !o.hasWarned {
		o.warnAboutEffects(container)
		o.hasWarned = true
	}
	return pod, nil
}

// compareWithExisting returns an error unless the container that o.Pod has under that name is what
// an addition would have stored.
func (o *AddOptions) compareWithExisting(ctx context.Context, container *corev1.Container) error {
	existing := dynamiccontainers.FindContainer(o.Pod.Spec.Containers, container.Name)
	fields, err := differingFields(o.Pod, o.newVolumes, existing, container)
	if len(fields) > 0 && o.DryRunStrategy != cmdutil.DryRunClient {
		// Admission may have made the difference, as a LimitRange or a registry mirror does. A dry run
		// cannot be the only test, because a quota or a completed pod can reject it.
		trial, client := container.DeepCopy(), o.Client
		trial.Name, client.DryRun = dynamiccontainers.GenerateName(o.Pod, "compare-"), true
		if admitted, dryRunErr := client.Replace(ctx, o.Pod, []string{container.Name}, *trial); dryRunErr == nil {
			fields, err = differingFields(o.Pod, admitted.Spec.Volumes, existing, dynamiccontainers.FindContainer(admitted.Spec.Containers, trial.Name))
		}
	}
	// The default does not count, because a container of the template cannot be exempt.
	if !o.isExemptByDefault && o.Client.ReadinessExempt != dynamiccontainers.HasReadinessExemption(o.Pod, container.Name) {
		fields = append(fields, "its exemption from readiness")
	}
	if len(fields) > 0 {
		return fmt.Errorf("container %s already exists in pod %s, and differs in %s; use another name, or first remove it with \"kubectl dynamic remove --discard\"",
			container.Name, o.Pod.Name, strings.Join(fields, ", "))
	}
	return err
}

// warnAboutEffects warns if the addition can affect the pod's Job, or else if it can take the pod
// out of its Services.
func (o *AddOptions) warnAboutEffects(container *corev1.Container) {
	if o.Client.ReadinessExempt && !o.isExemptByDefault {
		o.warnIfExemptionsAreIgnored()
	}
	const effect = "pod %s is not ready whenever container %s is not ready; "
	switch {
	case o.affectsJob(container):
		o.warnAboutJob(o.Container.Name)
	case o.isExemptByDefault:
		o.warnIfExemptionsAreIgnored()
	case o.Client.ReadinessExempt || !podutils.IsPodReady(o.Pod):
	case o.DryRunStrategy != cmdutil.DryRunNone:
		o.warn(effect+"to prevent that, use --readiness-exempt", o.Pod.Name, o.Container.Name)
	default:
		o.warn(effect+"to end that, remove the container, and add it under a new name with --readiness-exempt", o.Pod.Name, o.Container.Name)
	}
}
