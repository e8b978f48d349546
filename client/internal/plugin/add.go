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
	"k8s.io/utils/ptr"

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
		container while the pod retains its status. Use "kubectl dynamic list" to see which names are in use.`))

	addExample = templates.Examples(i18n.T(`
		# Add a container named shell to the pod web
		kubectl dynamic add web shell --image=busybox -- sleep 3600

		# Add a container that has a port, without taking the pod out of its Services
		kubectl dynamic add web exporter --image=exporter:1.0 --port=9100 --readiness-exempt

		# Add a container with requests, limits and a volume mount, and wait for it to start
		kubectl dynamic add web worker --image=worker:1.2 --requests=cpu=100m,memory=64Mi --limits=memory=128Mi --volume-mount=data:/data --wait

		# Add a container with its own Secret and scratch directory
		kubectl dynamic add web worker --image=worker:1.2 --volume=secret:credentials:/run/credentials --volume=emptydir:/scratch

		# Add a container that is defined in a file, and wait until it is ready
		kubectl dynamic add web -f container.yaml --wait=ready

		# Supply the volume of a mount that the file has at /etc/worker
		kubectl dynamic add web -f container.yaml --volume=configmap:settings:/etc/worker

		# Print the resulting pod without updating it
		kubectl dynamic add web worker -f container.yaml --dry-run=server -o yaml`))
)

// startGrace is how long --wait watches a started container. The kubelet can report a container as
// running although its command fails at once.
const startGrace = time.Second

// AddOptions holds the options for "kubectl dynamic add".
type AddOptions struct {
	updateOptions
	containerFlags
	// Wait waits for the container to start or, with UntilReady, to be ready.
	Wait       bool
	UntilReady bool
	Restart    string

	Container *corev1.Container
	// argsBeforeImage and argsBeforeWait count the arguments that precede --image and --wait.
	argsBeforeImage, argsBeforeWait int
	// isExemptByDefault is true if the container is exempt without --readiness-exempt.
	isExemptByDefault bool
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
		Use:                   "add (POD | TYPE/NAME) (CONTAINER --image=IMAGE | [CONTAINER] -f FILE) [-- COMMAND [args...]]",
		DisableFlagsInUseLine: true,
		Short:                 i18n.T("Add a container to a running pod"),
		Long:                  addLong,
		Example:               addExample,
		ValidArgsFunction:     completion.PodResourceNameCompletionFunc(f),
		Run: func(cmd *cobra.Command, args []string) {
			cmdutil.CheckErr(o.Complete(f, cmd, args))
			cmdutil.CheckErr(o.Run(cmd.Context()))
		},
	}
	cmd.SetFlagErrorFunc(explainFlagError)
	o.containerFlags.addFlags(cmd)
	o.containerFlags.addCommandFlag(cmd)
	beforeSet(cmd, "image", func(string) error {
		o.argsBeforeImage = cmd.Flags().NArg()
		return nil
	})
	cmd.Flags().BoolVar(&o.Client.ReadinessExempt, "readiness-exempt", o.Client.ReadinessExempt, i18n.T("If true, the container does not affect the readiness of the pod. The default is true if the container has neither a readiness probe nor ports."))
	cmd.Flags().String("wait", "false", i18n.T(`Must be "true", "ready" or "false". Wait for the container to start (true) or to be ready (ready), and fail if the kubelet reports an error within the next second.`))
	cmd.Flags().Lookup("wait").NoOptDefVal = "true"
	beforeSet(cmd, "wait", func(value string) error {
		o.argsBeforeWait = cmd.Flags().NArg()
		return o.setWait(value)
	})
	cmd.Flags().StringVar(&o.Restart, "restart", o.Restart, i18n.T("The restart policy of the container: Always, OnFailure or Never. The default is that of the pod."))
	o.updateOptions.addFlags(cmd, "The length of time to wait for a name that is being discarded, for an etcd that is near its quota and, when --wait is set, for the container to start or to be ready.")
	o.updateOptions.addOutputFlags(cmd)
	return cmd
}

// setWait parses a value of --wait.
func (o *AddOptions) setWait(value string) (err error) {
	if o.UntilReady = strings.EqualFold(value, "ready"); o.UntilReady {
		o.Wait = true
	} else if o.Wait, err = strconv.ParseBool(value); err != nil {
		return errors.New("must be true, ready or false")
	}
	return nil
}

// Complete parses the arguments and gets the pod.
func (o *AddOptions) Complete(f cmdutil.Factory, cmd *cobra.Command, args []string) error {
	names, command := splitCommand(cmd, args)
	// The value of --wait is optional, so a separate word would be the container's name.
	if i := slices.Index(names, "ready"); i > 0 && i == o.argsBeforeWait && !o.UntilReady {
		return cmdutil.UsageErrorf(cmd, `to wait until the container is ready, use --wait=ready; to name the container "ready", put that name before --wait`)
	}
	if len(names) < 1 || len(names) > 2 {
		return cmdutil.UsageErrorf(cmd, "expected a pod and a container name; put the command after --")
	}
	// As with "docker run", a word after the image is probably meant as the command.
	if len(names) == 2 && o.argsBeforeImage == 1 && cmd.ArgsLenAtDash() < 0 {
		return cmdutil.UsageErrorf(cmd, "the container's name must precede --image; to run the command %[1]q, use: kubectl dynamic add %[2]s NAME --image=IMAGE -- %[1]s", names[1], names[0])
	}
	if !slices.Contains([]string{"", "Always", "OnFailure", "Never"}, o.Restart) {
		return cmdutil.UsageErrorf(cmd, "invalid --restart %q: must be Always, OnFailure or Never", o.Restart)
	}
	var err error
	if o.Container, err = o.containerFlags.container(o.In, command); err != nil {
		return err
	}
	if err := o.mountVolumes(o.Container, o.Volumes); err != nil {
		return err
	}
	if len(names) == 2 {
		o.Container.Name = names[1]
	} else if o.Container.Name == "" {
		return cmdutil.UsageErrorf(cmd, "a container name is required, after the pod or in the file")
	}
	if o.Restart != "" {
		o.Container.RestartPolicy = new(corev1.ContainerRestartPolicy(o.Restart))
	}
	if !cmd.Flags().Changed("readiness-exempt") {
		o.isExemptByDefault = !servesTraffic(o.Container)
		o.Client.ReadinessExempt = o.isExemptByDefault
	}
	if err := o.completeOutput(cmd); err != nil {
		return err
	}
	if o.Wait && o.DryRunStrategy != cmdutil.DryRunNone {
		return errors.New("--wait cannot be used with --dry-run")
	}
	return o.complete(f, names[0])
}

// Run adds the container.
func (o *AddOptions) Run(ctx context.Context) error {
	effects := o.Client.EffectsOfAdding(o.Pod, o.Container)
	if policy := o.Pod.Spec.RestartPolicy; policy == corev1.RestartPolicyNever || policy == corev1.RestartPolicyOnFailure {
		// The container can outlive the others, and the pod is then neither Ready nor complete.
		effects.Unready = true
	}
	// The default must not bypass the check in a cluster where the exemption has no effect.
	if o.isExemptByDefault && o.upstreamVersion() != "" {
		effects.Unready = true
	}
	if err := o.validate(ctx, o.Pod, effects, o.Container); err != nil {
		return err
	}
	// The library would wait too, but without --timeout and without progress.
	if o.DryRunStrategy != cmdutil.DryRunClient {
		if _, err := o.wait(ctx, o.Pod, o.Container.Name, dynamiccontainers.Discarded); err != nil {
			return fmt.Errorf("the name %s is in use until its removed container is discarded: %w", o.Container.Name, err)
		}
	}
	o.reportThrottling()
	o.Client.ThrottleTimeout = o.Timeout
	pod, err := o.replace(ctx, nil, *o.Container)
	if err != nil {
		return err
	}
	o.warnAboutEffects()
	if o.Wait {
		if pod, err = o.waitForStart(ctx, pod); err != nil {
			return fmt.Errorf("%w%s", err, removalAdvice(err, pod, o.Container.Name))
		}
	}
	var volumes []string
	for _, volume := range o.newVolumes {
		volumes = append(volumes, volume.Name)
	}
	return o.print(pod, "container %s added%s", o.Container.Name, withVolumes(volumes))
}

// warnAboutEffects warns if the addition can affect the pod's Job, or else if it can take the pod
// out of its Services.
func (o *AddOptions) warnAboutEffects() {
	if o.Client.ReadinessExempt && !o.isExemptByDefault {
		o.warnIfExemptionsAreIgnored()
	}
	const effect = "pod %s is not ready whenever container %s is not ready; "
	switch {
	case affectsJob(o.Pod, o.Container):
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

// waitForStart waits for the container to start or to be ready, and fails if its command fails
// within startGrace.
func (o *AddOptions) waitForStart(ctx context.Context, pod *corev1.Pod) (*corev1.Pod, error) {
	name := o.Container.Name
	milestone := dynamiccontainers.Started
	if o.UntilReady {
		milestone = dynamiccontainers.Ready
	}
	pod, err := o.wait(ctx, pod, name, milestone)
	if err != nil {
		if errors.Is(err, errTimeout) {
			err = fmt.Errorf("%w%s", err, timeoutAdvice)
		}
		if status := dynamiccontainers.FindStatus(pod, name); status != nil && status.State.Running != nil {
			err = fmt.Errorf("%w; the container is running, but not ready; to see the results of its probes, run: kubectl describe pod %s -n %s", err, pod.Name, pod.Namespace)
		}
		return pod, err
	}
	ctx, cancel := context.WithTimeout(ctx, startGrace)
	defer cancel()
	if pod, err = o.Client.Wait(ctx, pod, name, dynamiccontainers.Exited); errors.Is(err, context.DeadlineExceeded) {
		return pod, nil
	} else if err != nil {
		return pod, err
	}
	if exit := dynamiccontainers.LastExit(dynamiccontainers.FindStatus(pod, name)); exit.ExitCode != 0 || o.UntilReady {
		return pod, fmt.Errorf("container %s was added, but exited with code %d (%s); to see why, run: kubectl logs %s -c %s -n %s",
			name, exit.ExitCode, exit.Reason, pod.Name, name, pod.Namespace)
	}
	if ptr.Deref(o.Container.RestartPolicy, corev1.ContainerRestartPolicy(pod.Spec.RestartPolicy)) == corev1.ContainerRestartPolicyAlways {
		o.warn("container %s has exited, and the kubelet restarts it; to run a command once, use \"kubectl dynamic run\"", name)
	}
	return pod, nil
}
