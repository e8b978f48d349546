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
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	authorizationv1 "k8s.io/api/authorization/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/cli-runtime/pkg/genericclioptions"
	"k8s.io/cli-runtime/pkg/genericiooptions"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	cmdutil "k8s.io/kubectl/pkg/cmd/util"
	"k8s.io/kubectl/pkg/polymorphichelpers"
	"k8s.io/kubectl/pkg/scheme"

	"dynamic-containers/client/dynamiccontainers"
	"dynamic-containers/client/internal/transport"
)

// getPodTimeout is how long to wait for a workload that is specified as TYPE/NAME to have a pod.
const getPodTimeout = 20 * time.Second

// getPod returns the named pod, or one of the pods of a workload that is specified as TYPE/NAME. In
// the latter case, it prints the pod's name to errOut.
func getPod(f cmdutil.Factory, name string, errOut io.Writer) (*corev1.Pod, error) {
	namespace, _, err := f.ToRawKubeConfigLoader().Namespace()
	if err != nil {
		return nil, err
	}
	object, err := f.NewBuilder().
		WithScheme(scheme.Scheme, scheme.Scheme.PrioritizedVersionsAllGroups()...).
		NamespaceParam(namespace).DefaultNamespace().
		ResourceNames("pods", name).
		Do().Object()
	if err != nil {
		return nil, err
	}
	pod, err := polymorphichelpers.AttachablePodForObjectFn(f, object, getPodTimeout)
	if _, isPod := object.(*corev1.Pod); err == nil && !isPod {
		fmt.Fprintf(errOut, "using pod/%s of %s\n", pod.Name, name) //nolint:errcheck
	}
	return pod, err
}

// updateOptions holds the options that are common to the commands that update a pod.
type updateOptions struct {
	genericiooptions.IOStreams
	PrintFlags     *genericclioptions.PrintFlags
	DryRunStrategy cmdutil.DryRunStrategy
	Timeout        time.Duration
	// Quiet suppresses the messages that do not affect the result.
	Quiet bool
	// AllowPodDeletion allows an update that the pod's controller answers by deleting the pod.
	AllowPodDeletion bool

	Clientset kubernetes.Interface
	Clock     *transport.ServerClock
	Client    dynamiccontainers.Client
	Pod       *corev1.Pod

	// newVolumes are the volumes that Client adds.
	newVolumes []corev1.Volume
}

func newUpdateOptions(streams genericiooptions.IOStreams, timeout time.Duration) updateOptions {
	return updateOptions{
		IOStreams:  streams,
		PrintFlags: genericclioptions.NewPrintFlags("").WithTypeSetter(scheme.Scheme),
		Timeout:    timeout,
	}
}

// addFlags adds the flags of a command that updates a pod and can wait for the result.
func (o *updateOptions) addFlags(cmd *cobra.Command, timeoutUsage string) {
	cmd.Flags().DurationVar(&o.Timeout, "timeout", o.Timeout, timeoutUsage+" Zero means no timeout.")
	o.addWriteFlags(cmd)
}

// addWriteFlags adds the flags of every command that updates a pod.
func (o *updateOptions) addWriteFlags(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&o.AllowPodDeletion, "allow-pod-deletion", o.AllowPodDeletion,
		"If true, update the pod even if its controller, such as Kueue, can then delete the pod.")
	cmdutil.AddFieldManagerFlagVar(cmd, &o.Client.FieldManager, "kubectl-dynamic")
}

// addOutputFlags adds the output and dry-run flags, for commands that print the pod.
func (o *updateOptions) addOutputFlags(cmd *cobra.Command) {
	o.PrintFlags.AddFlags(cmd)
	cmdutil.AddDryRunFlag(cmd)
}

// completeClient creates the client.
func (o *updateOptions) completeClient(f cmdutil.Factory) (err error) {
	if o.Timeout < 0 {
		return errors.New("--timeout cannot be negative; for no timeout, use 0")
	}
	config, err := streamingConfig(f)
	if err != nil {
		return err
	}
	config.QPS = -1
	config.WarningHandler = nil
	config.WarningHandlerWithContext = warningFilter{rest.NewWarningWriter(o.ErrOut, rest.WarningWriterOptions{Deduplicate: true})}
	client, err := dynamiccontainers.NewForConfig(config)
	if err != nil {
		return err
	}
	// The flags have set these fields.
	client.FieldManager, client.DryRun, client.ReadinessExempt = o.Client.FieldManager, o.Client.DryRun, o.Client.ReadinessExempt
	o.Client = client.WithVolumes(o.newVolumes...)
	o.Clock = &transport.ServerClock{}
	config.Wrap(o.Clock.Wrap)
	o.Clientset, err = kubernetes.NewForConfig(config)
	return err
}

// streamingConfig returns the user's client configuration, in which --request-timeout does not end
// watches, logs and attachments.
func streamingConfig(f cmdutil.Factory) (*rest.Config, error) {
	config, err := f.ToRESTConfig()
	if err != nil {
		return nil, err
	}
	return transport.ForStreams(config), nil
}

// warningFilter drops the API server's advice about JSON merge patches, which the plugin never
// sends. It applies to any update that replaces all containers, as in a pod with one container.
type warningFilter struct {
	next rest.WarningHandler
}

// HandleWarningHeaderWithContext implements rest.WarningHandlerWithContext. A warning has only a
// text, which TestDynamicStrategyWarningsOnUpdate in pkg/registry/core/pod pins.
func (f warningFilter) HandleWarningHeaderWithContext(_ context.Context, code int, agent, text string) {
	if !strings.HasPrefix(text, "spec.containers: this update removes every existing container") {
		f.next.HandleWarningHeader(code, agent, text)
	}
}

// complete creates the client and gets the pod.
func (o *updateOptions) complete(f cmdutil.Factory, podName string) error {
	if err := o.completeClient(f); err != nil {
		return err
	}
	namespace, _, err := f.ToRawKubeConfigLoader().Namespace()
	if err != nil {
		return err
	}
	// Resolving a type needs discovery, which is slow.
	if strings.Contains(podName, "/") {
		errOut := o.ErrOut
		if o.Quiet {
			errOut = io.Discard
		}
		pod, err := getPod(f, podName, errOut)
		if err != nil {
			return err
		}
		podName = pod.Name
	}
	o.Pod, err = o.Clientset.CoreV1().Pods(namespace).Get(context.Background(), podName, metav1.GetOptions{})
	return err
}

// isAllowed returns false if the API server says that the user cannot use the pod's subresource.
func (o *updateOptions) isAllowed(ctx context.Context, verb, subresource string) bool {
	review, err := o.Clientset.AuthorizationV1().SelfSubjectAccessReviews().Create(ctx, &authorizationv1.SelfSubjectAccessReview{
		Spec: authorizationv1.SelfSubjectAccessReviewSpec{ResourceAttributes: &authorizationv1.ResourceAttributes{
			Verb: verb, Resource: "pods", Subresource: subresource, Namespace: o.Pod.Namespace, Name: o.Pod.Name,
		}},
	}, metav1.CreateOptions{})
	return err != nil || review.Status.Allowed
}

func (o *updateOptions) warn(format string, args ...any) {
	fmt.Fprintf(o.ErrOut, "warning: "+format+"\n", args...) //nolint:errcheck
}

// completeOutput parses the flags that addOutputFlags adds.
func (o *updateOptions) completeOutput(cmd *cobra.Command) error {
	// Reject an invalid output format before the pod is updated.
	_, err := o.PrintFlags.ToPrinter()
	if err != nil {
		return err
	}
	o.DryRunStrategy, err = cmdutil.GetDryRunStrategy(cmd)
	o.Client.DryRun = o.DryRunStrategy == cmdutil.DryRunServer
	return err
}

// validate returns an error for an update that the API server would accept, but that would not do
// what the user expects. added can be nil.
func (o *updateOptions) validate(ctx context.Context, pod *corev1.Pod, effects dynamiccontainers.Effects, added *corev1.Container) error {
	if err := o.rejectRisk(pod, dynamiccontainers.FindDeletionRisk(pod, effects)); err != nil {
		return err
	}
	if added == nil {
		return nil
	}
	return o.validateClaims(ctx, pod, added)
}

// rejectRisk returns an error unless risk is nil, or the user has accepted it.
func (o *updateOptions) rejectRisk(pod *corev1.Pod, risk *dynamiccontainers.DeletionRisk) error {
	if risk == nil || o.AllowPodDeletion {
		return nil
	}
	return fmt.Errorf("pod %s was not updated: %w; to proceed anyway, use --allow-pod-deletion", pod.Name, risk)
}

// replace removes and adds containers in a single update. A client-side dry run returns a modified
// copy of the pod instead.
func (o *updateOptions) replace(ctx context.Context, removed []string, added ...corev1.Container) (*corev1.Pod, error) {
	if o.DryRunStrategy == cmdutil.DryRunClient {
		pod := o.Pod.DeepCopy()
		isRemoved := func(c corev1.Container) bool { return slices.Contains(removed, c.Name) }
		insertAt := slices.IndexFunc(pod.Spec.Containers, isRemoved)
		pod.Spec.Containers = slices.DeleteFunc(pod.Spec.Containers, isRemoved)
		if insertAt < 0 {
			insertAt = len(pod.Spec.Containers)
		}
		pod.Spec.Containers = slices.Insert(pod.Spec.Containers, insertAt, added...)
		for _, name := range removed {
			delete(pod.Annotations, dynamiccontainers.ReadinessExemptAnnotationPrefix+name)
		}
		for i := range added {
			if o.Client.ReadinessExempt {
				metav1.SetMetaDataAnnotation(&pod.ObjectMeta, dynamiccontainers.ReadinessExemptAnnotationPrefix+added[i].Name, "true")
			}
		}
		both := o.Pod.DeepCopy()
		both.Spec.Containers = append(both.Spec.Containers, added...)
		orphaned := dynamiccontainers.OrphanedVolumes(both, removed...)
		pod.Spec.Volumes = slices.DeleteFunc(append(pod.Spec.Volumes, o.newVolumes...), func(v corev1.Volume) bool { return slices.Contains(orphaned, v.Name) })
		return pod, nil
	}
	pod, err := o.Client.Replace(ctx, o.Pod, removed, added...)
	return pod, withHint(err, o.Pod)
}

// wait waits up to --timeout for the milestone, and reports progress if the wait is long.
func (o *updateOptions) wait(ctx context.Context, pod *corev1.Pod, name string, milestone dynamiccontainers.Milestone) (*corev1.Pod, error) {
	if o.Timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeoutCause(ctx, o.Timeout, fmt.Errorf("timed out after %v", o.Timeout))
		defer cancel()
	}
	progress := newProgress(o.ErrOut)
	defer progress.stop()
	return o.Client.Wait(ctx, pod, name, func(pod *corev1.Pod, name string) (bool, error) {
		reached, err := milestone(pod, name)
		explanation := ""
		isWaiting := !reached && (err == nil || dynamiccontainers.IsTolerated(err))
		if isWaiting && !o.Quiet {
			explanation = explainWait(pod, name)
		}
		progress.report(name, explanation)
		return reached, err
	})
}

// explainWait returns why a command is waiting for the container, or "" if the pod does not say.
func explainWait(pod *corev1.Pod, name string) string {
	// The exit reason of a removed container does not explain why the command is waiting.
	status := dynamiccontainers.FindStatus(pod, name)
	if status != nil && dynamiccontainers.StateOf(pod, status) == dynamiccontainers.StateRemoved {
		return ""
	}
	return dynamiccontainers.Explain(pod, name)
}

// print prints the pod in the requested output format. The default is the pod name followed by the
// formatted message.
func (o *updateOptions) print(pod *corev1.Pod, format string, args ...any) error {
	o.PrintFlags.NamePrintFlags.Operation = fmt.Sprintf(format, args...)
	printer, err := cmdutil.PrintFlagsWithDryRunStrategy(o.PrintFlags, o.DryRunStrategy).ToPrinter()
	if err != nil {
		return err
	}
	return printer.PrintObj(pod, o.Out)
}

// withHint appends a suggested fix to API errors that do not include one.
func withHint(err error, pod *corev1.Pod) error {
	var status *apierrors.StatusError
	if !errors.As(err, &status) {
		return err
	}
	hinted := *status
	switch {
	case apierrors.IsForbidden(err) && strings.Contains(status.ErrStatus.Message, `cannot patch resource "pods/dynamic"`):
		hinted.ErrStatus.Message += "; by default, only roles with wildcard permissions allow this; ask your cluster administrator to grant the patch verb on pods/dynamic"
	case strings.Contains(status.ErrStatus.Message, "kueue.x-k8s.io/managed=true"):
		hinted.ErrStatus.Message += "; do not add that label, because Kueue deletes such a pod after any change to its containers"
	case apierrors.IsForbidden(err) && strings.Contains(status.ErrStatus.Message, "exceeded quota: "):
		hinted.ErrStatus.Message += "; lower the requests and limits, or first release quota with kubectl dynamic remove"
	case apierrors.IsAlreadyExists(err):
		hinted.ErrStatus.Message += fmt.Sprintf(" in pod %s; use another name", pod.Name)
	case err.Error() != status.Error():
		// The library has added its own explanation, such as a timeout.
		return err
	case apierrors.IsInvalid(err) && status.ErrStatus.Details != nil:
		// kubectl prints the causes of such an error, unless another error wraps it.
		hinted.ErrStatus.Details = status.ErrStatus.Details.DeepCopy()
		for i, cause := range status.ErrStatus.Details.Causes {
			text, hint := cause.Field+": "+cause.Message, hintFor(cause)
			hinted.ErrStatus.Details.Causes[i].Message += hint
			hinted.ErrStatus.Message = strings.Replace(hinted.ErrStatus.Message, text, text+hint, 1)
		}
		if hinted.ErrStatus.Message == status.ErrStatus.Message {
			return err
		}
	default:
		return err
	}
	return &hinted
}

// hintFor returns the suffix that names the flag for fixing an invalid field, or "".
func hintFor(cause metav1.StatusCause) string {
	switch {
	case !strings.HasPrefix(cause.Field, "spec.containers["):
		return ""
	case cause.Type == metav1.CauseTypeFieldValueNotFound && strings.Contains(cause.Field, ".volumeMounts["):
		return "; to add a volume, use --volume with the path of the mount"
	case cause.Type == metav1.CauseTypeForbidden && strings.Count(cause.Field, ".") == 2 && strings.HasSuffix(cause.Field, ".name"):
		return "; to free the name of a removed container, use kubectl dynamic remove --discard"
	}
	return ""
}

// removalAdvice returns a line with the command that removes the container, or "" if that command
// cannot succeed. err is the last error.
func removalAdvice(err error, pod *corev1.Pod, name string) string {
	if dynamiccontainers.IsRejected(err) || isTerminating(pod) {
		return ""
	}
	return fmt.Sprintf("\nTo remove container %s, run: kubectl dynamic remove %s %s -n %s", name, pod.Name, name, pod.Namespace)
}

// isTerminating returns true if the pod's containers can never be changed again.
func isTerminating(pod *corev1.Pod) bool {
	return pod.DeletionTimestamp != nil || pod.Status.Phase == corev1.PodSucceeded || pod.Status.Phase == corev1.PodFailed
}

// hasContainer returns true if the pod spec has a regular container with the given name.
func hasContainer(pod *corev1.Pod, name string) bool {
	return dynamiccontainers.FindContainer(pod.Spec.Containers, name) != nil
}

// explainFlagError returns the usage error for a flag that might belong to the container's command.
func explainFlagError(cmd *cobra.Command, err error) error {
	if strings.HasPrefix(err.Error(), "unknown ") {
		return cmdutil.UsageErrorf(cmd, "%v; if it belongs to the container's command, put the command after --", err)
	}
	return cmdutil.UsageErrorf(cmd, "%v", err)
}

// splitCommand returns the arguments before and after "--".
func splitCommand(cmd *cobra.Command, args []string) ([]string, []string) {
	if dash := cmd.ArgsLenAtDash(); dash >= 0 {
		// Limit the capacity, so that adding a name cannot overwrite the command.
		return args[:dash:dash], args[dash:]
	}
	return args, nil
}
