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
	"time"

	"github.com/spf13/cobra"

	authorizationv1 "k8s.io/api/authorization/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/cli-runtime/pkg/genericclioptions"
	"k8s.io/cli-runtime/pkg/genericiooptions"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	cmdutil "k8s.io/kubectl/pkg/cmd/util"
	"k8s.io/kubectl/pkg/scheme"

	"dynamic-containers/client/dynamiccontainers"
	"dynamic-containers/client/internal/transport"
)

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
	// hasPrinted is true after the first pod was printed.
	hasPrinted bool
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

// isAllowed returns false if the API server says that the user cannot use the pod's subresource.
func (o *updateOptions) isAllowed(ctx context.Context, verb, subresource string) bool {
	review, err := o.Clientset.AuthorizationV1().SelfSubjectAccessReviews().Create(ctx, &authorizationv1.SelfSubjectAccessReview{
		Spec: authorizationv1.SelfSubjectAccessReviewSpec{ResourceAttributes: &authorizationv1.ResourceAttributes{
			Verb: verb, Resource: "pods", Subresource: subresource, Namespace: o.Pod.Namespace, Name: o.Pod.Name,
		}},
	}, metav1.CreateOptions{})
	return err != nil || review.Status.Allowed
}
