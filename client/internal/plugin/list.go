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
	"strings"

	"github.com/spf13/cobra"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/cli-runtime/pkg/genericclioptions"
	"k8s.io/cli-runtime/pkg/genericiooptions"
	"k8s.io/cli-runtime/pkg/printers"
	corev1client "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/client-go/tools/cache"
	"k8s.io/client-go/tools/pager"
	watchtools "k8s.io/client-go/tools/watch"
	"k8s.io/klog/v2"
	cmdutil "k8s.io/kubectl/pkg/cmd/util"
	"k8s.io/kubectl/pkg/scheme"
	"k8s.io/kubectl/pkg/util/completion"
	"k8s.io/kubectl/pkg/util/i18n"
	"k8s.io/kubectl/pkg/util/templates"

	"dynamic-containers/client/dynamiccontainers"
)

var (
	listLong = templates.LongDesc(i18n.T(`
		List the regular containers of a pod or of all pods, including removed containers.

		The state is Unallocated if the kubelet has not allocated an added container yet, Removing if a removed container has
		not terminated yet, and Removed after it has terminated. The kubelet retains the statuses and logs of up to ten removed
		containers. You cannot reuse their names.

		EXEMPT is true if the container does not affect the readiness of the pod, and unknown if pods/allocated cannot confirm
		the annotation. AGE is the time since the container started or exited. For a single pod, a second table shows the volumes
		in status.volumeStatuses, and those that no container mounts.

		With --output=wide, the table also has the requests and limits. Any other format needs a single pod, and prints it instead of the tables.`))

	listExample = templates.Examples(i18n.T(`
		# List the containers of the pod web
		kubectl dynamic list web

		# List the containers of all pods in all namespaces, and watch for changes
		kubectl dynamic list --all-namespaces --watch`))
)

// ListOptions holds the options for "kubectl dynamic list".
type ListOptions struct {
	genericiooptions.IOStreams
	PrintFlags    *genericclioptions.PrintFlags
	AllNamespaces bool
	Watch         bool

	Client corev1client.CoreV1Interface
	// Pod is nil for all pods of Namespace.
	Pod       *corev1.Pod
	Namespace string
	// Printer is nil for the tables.
	Printer printers.ResourcePrinter
}

// NewListOptions returns ListOptions with default values.
func NewListOptions(streams genericiooptions.IOStreams) *ListOptions {
	return &ListOptions{IOStreams: streams, PrintFlags: genericclioptions.NewPrintFlags("").WithTypeSetter(scheme.Scheme)}
}

// NewCmdList returns the "kubectl dynamic list" command.
func NewCmdList(f cmdutil.Factory, streams genericiooptions.IOStreams) *cobra.Command {
	o := NewListOptions(streams)
	cmd := &cobra.Command{
		Use:                   "list [POD | TYPE/NAME | --all-namespaces] [--watch] [-o wide]",
		DisableFlagsInUseLine: true,
		Short:                 i18n.T("List the containers of pods, including removed containers"),
		Long:                  listLong,
		Example:               listExample,
		ValidArgsFunction:     completion.PodResourceNameCompletionFunc(f),
		Run: func(cmd *cobra.Command, args []string) {
			cmdutil.CheckErr(o.Complete(f, cmd, args))
			cmdutil.CheckErr(o.Run(cmd.Context()))
		},
	}
	cmd.Flags().BoolVarP(&o.AllNamespaces, "all-namespaces", "A", o.AllNamespaces, i18n.T("If true, list the pods of all namespaces. The default is all pods of the current namespace."))
	cmd.Flags().BoolVarP(&o.Watch, "watch", "w", o.Watch, i18n.T("If true, print another row whenever a container changes."))
	o.PrintFlags.AddFlags(cmd)
	output := cmd.Flags().Lookup("output")
	output.Usage = strings.Replace(output.Usage, "(", "(wide, ", 1)
	return cmd
}

// Complete parses the arguments, and gets the pod if one is specified.
func (o *ListOptions) Complete(f cmdutil.Factory, cmd *cobra.Command, args []string) (err error) {
	if len(args) > 1 || (len(args) == 1 && o.AllNamespaces) {
		return cmdutil.UsageErrorf(cmd, "expected at most one pod, or --all-namespaces")
	}
	format := *o.PrintFlags.OutputFormat
	isTable := format == "" || format == "wide"
	if !isTable || cmd.Flags().Changed("template") {
		if o.Printer, err = o.PrintFlags.ToPrinter(); err != nil {
			return err
		}
		if len(args) == 0 || o.Watch {
			return errors.New(`this output format needs a single pod and no --watch; use "kubectl get pods" instead`)
		}
	}
	config, err := streamingConfig(f)
	if err != nil {
		return err
	}
	config.QPS = -1
	if o.Client, err = corev1client.NewForConfig(config); err != nil || o.AllNamespaces {
		return err
	}
	if o.Namespace, _, err = f.ToRawKubeConfigLoader().Namespace(); err == nil && len(args) == 1 {
		single := updateOptions{IOStreams: o.IOStreams}
		err = single.complete(f, args[0])
		o.Pod = single.Pod
	}
	return err
}

// Run prints the tables, or the pod in the requested output format.
func (o *ListOptions) Run(ctx context.Context) error {
	table := newContainerTable(o.Out, func(pod *corev1.Pod) (*corev1.Pod, error) {
		return dynamiccontainers.GetAllocated(ctx, o.Client.RESTClient(), pod)
	})
	table.withNamespace, table.withPod, table.wide = o.AllNamespaces, o.Pod == nil, *o.PrintFlags.OutputFormat == "wide"
	if o.Pod == nil || o.Watch {
		return o.printPods(ctx, table)
	}
	volumes, err := dynamiccontainers.GetVolumeStatuses(ctx, o.Client.RESTClient(), o.Pod)
	if err != nil {
		return err
	}
	if o.Printer != nil {
		return o.printObject(volumes)
	}
	if err := table.print(o.Pod); err != nil {
		return err
	}
	// The table does not show a pending update to a running container, such as a resize.
	if pending := dynamiccontainers.PendingUpdate(o.Pod); pending != nil {
		if _, err := fmt.Fprintf(o.Out, "\nThe kubelet has not allocated the latest update: %s: %s\n", pending.Reason, printers.EscapeTerminal(pending.Message)); err != nil {
			return err
		}
	}
	return printVolumes(o.Pod, volumes, o.Out)
}

// printPods prints the containers of the selected pods, and with --watch also their changes.
func (o *ListOptions) printPods(ctx context.Context, table *containerTable) error {
	selector := fields.Everything()
	if o.Pod != nil {
		selector = fields.OneTermEqualSelector(metav1.ObjectNameField, o.Pod.Name)
	}
	source := cache.NewListWatchFromClient(o.Client.RESTClient(), "pods", o.Namespace, selector)
	list, _, err := pager.New(source.ListWithContext).List(ctx, metav1.ListOptions{})
	if err != nil {
		return err
	}
	var pods []*corev1.Pod
	if err := meta.EachListItem(list, func(pod runtime.Object) error {
		pods = append(pods, pod.(*corev1.Pod))
		return nil
	}); err != nil {
		return err
	}
	if len(pods) == 0 && !o.Watch {
		fmt.Fprintln(o.ErrOut, "No pods found.") //nolint:errcheck
	}
	if err := table.print(pods...); err != nil || !o.Watch {
		return err
	}
	// The retrying watcher would also log the error that it returns.
	_, err = watchtools.Until(klog.NewContext(ctx, klog.Logger{}), list.(metav1.ListInterface).GetResourceVersion(), source, func(event watch.Event) (bool, error) {
		if event.Type == watch.Error {
			return false, apierrors.FromObject(event.Object)
		}
		pod := event.Object.(*corev1.Pod)
		if event.Type != watch.Deleted {
			return false, table.print(pod)
		}
		table.evict(pod)
		fmt.Fprintf(o.ErrOut, "pod/%s was deleted\n", pod.Name) //nolint:errcheck
		return o.Pod != nil, nil
	})
	return err
}

// printObject prints the pod with its volume statuses, which the released API types lack.
func (o *ListOptions) printObject(statuses []dynamiccontainers.VolumeStatus) error {
	content, err := runtime.DefaultUnstructuredConverter.ToUnstructured(o.Pod)
	if err != nil {
		return err
	}
	if status, ok := content["status"].(map[string]any); ok && len(statuses) > 0 {
		var volumes []any
		for _, volume := range statuses {
			volumes = append(volumes, map[string]any{"name": volume.Name, "hostPhase": volume.HostPhase})
		}
		status["volumeStatuses"] = volumes
	}
	pod := &unstructured.Unstructured{Object: content}
	pod.SetGroupVersionKind(corev1.SchemeGroupVersion.WithKind("Pod"))
	return o.Printer.PrintObj(pod, o.Out)
}
