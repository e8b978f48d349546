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
	"strings"

	"github.com/spf13/cobra"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/cli-runtime/pkg/genericiooptions"
	"k8s.io/client-go/tools/pager"
	cmdutil "k8s.io/kubectl/pkg/cmd/util"
	"k8s.io/kubectl/pkg/util/completion"
	"k8s.io/kubectl/pkg/util/i18n"
	"k8s.io/kubectl/pkg/util/templates"

	"dynamic-containers/client/dynamiccontainers"
)

var (
	pruneLong = templates.LongDesc(i18n.T(`
		Remove expired containers from running pods.

		The container of "kubectl dynamic run" expires about a minute after that command was killed or lost its connection. If
		the node logs its output, that takes 2 to 60 minutes. The placeholders of "kubectl dynamic swap" expire after 30 seconds.
		Until it is removed, a placeholder can keep its pod from being ready.

		With --discard, the command also deletes the retained statuses and logs of all removed containers. Some software treats
		a pod with such a status as not ready.`))

	pruneExample = templates.Examples(i18n.T(`
		# Remove the expired containers of the pod web
		kubectl dynamic prune web

		# Remove the expired containers of all pods in all namespaces
		kubectl dynamic prune --all-namespaces

		# Also delete the statuses and logs of the containers that were removed from the pod web
		kubectl dynamic prune web --discard`))
)

// PruneOptions holds the options for "kubectl dynamic prune".
type PruneOptions struct {
	updateOptions
	AllNamespaces bool
	Discard       bool

	// Namespace is the namespace to list if Pod is nil.
	Namespace string
}

// NewCmdPrune returns the "kubectl dynamic prune" command.
func NewCmdPrune(f cmdutil.Factory, streams genericiooptions.IOStreams) *cobra.Command {
	o := &PruneOptions{updateOptions: newUpdateOptions(streams, 0)}
	cmd := &cobra.Command{
		Use:                   "prune [POD | TYPE/NAME | --all-namespaces]",
		DisableFlagsInUseLine: true,
		Short:                 i18n.T("Remove expired containers from running pods"),
		Long:                  pruneLong,
		Example:               pruneExample,
		ValidArgsFunction:     completion.PodResourceNameCompletionFunc(f),
		Run: func(cmd *cobra.Command, args []string) {
			cmdutil.CheckErr(o.Complete(f, cmd, args))
			cmdutil.CheckErr(o.Run(cmd.Context()))
		},
	}
	cmd.Flags().BoolVarP(&o.AllNamespaces, "all-namespaces", "A", o.AllNamespaces, i18n.T("If true, prune the pods of all namespaces. The default is all pods of the current namespace."))
	cmd.Flags().BoolVar(&o.Discard, "discard", o.Discard, i18n.T("If true, also delete the retained statuses and logs of removed containers."))
	o.addWriteFlags(cmd)
	return cmd
}

// Complete parses the arguments, and gets the pod if one is specified.
func (o *PruneOptions) Complete(f cmdutil.Factory, cmd *cobra.Command, args []string) (err error) {
	switch {
	case len(args) > 1 || (len(args) == 1 && o.AllNamespaces):
		return cmdutil.UsageErrorf(cmd, "expected at most one pod, or --all-namespaces")
	case len(args) == 1:
		return o.complete(f, args[0])
	case !o.AllNamespaces:
		if o.Namespace, _, err = f.ToRawKubeConfigLoader().Namespace(); err != nil {
			return err
		}
	}
	return o.completeClient(f)
}

// Run removes the expired containers. A failure in one pod does not affect the other pods.
func (o *PruneOptions) Run(ctx context.Context) error {
	var errs []error
	found := false
	prune := func(object runtime.Object) error {
		pod := object.(*corev1.Pod)
		changes, err := o.prune(ctx, pod)
		if err != nil && !apierrors.IsNotFound(err) {
			errs = append(errs, fmt.Errorf("pod %s/%s: %w", pod.Namespace, pod.Name, withHint(err, pod)))
		}
		if len(changes) == 0 {
			return nil
		}
		found = true
		return o.print(pod, "%s", strings.Join(changes, "; "))
	}
	var err error
	if o.Pod != nil {
		err = prune(o.Pod)
	} else {
		err = pager.New(func(ctx context.Context, options metav1.ListOptions) (runtime.Object, error) {
			return o.Clientset.CoreV1().Pods(o.Namespace).List(ctx, options)
		}).EachListItem(ctx, metav1.ListOptions{}, prune)
	}
	if err = errors.Join(append(errs, err)...); err == nil && !found {
		what := "expired containers"
		if o.Discard {
			what += " or retained statuses"
		}
		fmt.Fprintf(o.ErrOut, "No %s found.\n", what) //nolint:errcheck
	}
	return err
}

// prune prunes one pod, and describes the changes that it has made.
func (o *PruneOptions) prune(ctx context.Context, pod *corev1.Pod) (changes []string, err error) {
	if slices.ContainsFunc(pod.Spec.Containers, canExpire) {
		if err := o.validate(ctx, pod, dynamiccontainers.Effects{}, nil); err != nil {
			return nil, err
		}
	}
	pod, removed, err := o.Client.Prune(ctx, pod, o.Clock.Now())
	if err != nil {
		return nil, err
	}
	if len(removed) > 0 {
		changes = append(changes, "expired containers removed: "+strings.Join(removed, ", "))
	}
	if !o.Discard {
		return changes, nil
	}
	_, discarded, err := o.Client.DiscardRetained(ctx, pod)
	if len(discarded) > 0 {
		changes = append(changes, "statuses marked for deletion: "+strings.Join(discarded, ", "))
	}
	return changes, err
}

func canExpire(container corev1.Container) bool {
	return slices.Contains(container.Env, dynamiccontainers.ExpiryMarker)
}
