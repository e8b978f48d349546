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
	"fmt"
	"io"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/duration"
	"k8s.io/cli-runtime/pkg/genericclioptions"
	"k8s.io/cli-runtime/pkg/genericiooptions"
	"k8s.io/cli-runtime/pkg/printers"
	cmdutil "k8s.io/kubectl/pkg/cmd/util"
	"k8s.io/kubectl/pkg/scheme"
	"k8s.io/kubectl/pkg/util/completion"
	"k8s.io/kubectl/pkg/util/i18n"
	"k8s.io/kubectl/pkg/util/templates"

	"dynamic-containers/client/dynamiccontainers"
)

var (
	listLong = templates.LongDesc(i18n.T(`
		List the regular containers of a pod, including removed containers.

		The state is Unallocated if the kubelet has not allocated an added container yet, Removing if a removed container has
		not terminated yet, and Removed after it has terminated. The kubelet retains the statuses and logs of up to ten removed
		containers. You cannot reuse their names.

		AGE is the time since the container started or exited. A second table shows the volumes in status.volumeStatuses, and
		those that no container mounts. With --output, the command prints the pod instead of the tables.`))

	listExample = templates.Examples(i18n.T(`
		# List the containers of the pod web
		kubectl dynamic list web`))
)

// ListOptions holds the options for "kubectl dynamic list".
type ListOptions struct {
	genericiooptions.IOStreams
	PrintFlags *genericclioptions.PrintFlags

	Pod     *corev1.Pod
	Volumes []dynamiccontainers.VolumeStatus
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
		Use:                   "list (POD | TYPE/NAME)",
		DisableFlagsInUseLine: true,
		Short:                 i18n.T("List the containers of a pod, including removed containers"),
		Long:                  listLong,
		Example:               listExample,
		ValidArgsFunction:     completion.PodResourceNameCompletionFunc(f),
		Run: func(cmd *cobra.Command, args []string) {
			cmdutil.CheckErr(o.Complete(f, cmd, args))
			cmdutil.CheckErr(o.Run())
		},
	}
	o.PrintFlags.AddFlags(cmd)
	return cmd
}

// Complete parses the arguments and gets the pod.
func (o *ListOptions) Complete(f cmdutil.Factory, cmd *cobra.Command, args []string) error {
	if len(args) != 1 {
		return cmdutil.UsageErrorf(cmd, "exactly one pod is required")
	}
	var err error
	if cmd.Flags().Changed("output") || cmd.Flags().Changed("template") {
		if o.Printer, err = o.PrintFlags.ToPrinter(); err != nil {
			return err
		}
	}
	if o.Pod, err = getPod(f, args[0], o.ErrOut); err != nil {
		return err
	}
	client, err := f.KubernetesClientSet()
	if err != nil {
		return err
	}
	o.Volumes, err = dynamiccontainers.GetVolumeStatuses(cmd.Context(), client.CoreV1().RESTClient(), o.Pod)
	return err
}

// Run prints the containers and volumes as tables, or the pod in the requested output format.
func (o *ListOptions) Run() error {
	if o.Printer == nil {
		if err := printContainers(o.Pod, o.Out); err != nil {
			return err
		}
		return printVolumes(o.Pod, o.Volumes, o.Out)
	}
	fields, err := runtime.DefaultUnstructuredConverter.ToUnstructured(o.Pod)
	if err != nil {
		return err
	}
	if status, ok := fields["status"].(map[string]any); ok && len(o.Volumes) > 0 {
		var volumes []any
		for _, volume := range o.Volumes {
			volumes = append(volumes, map[string]any{"name": volume.Name, "hostPhase": volume.HostPhase})
		}
		status["volumeStatuses"] = volumes
	}
	pod := &unstructured.Unstructured{Object: fields}
	pod.SetGroupVersionKind(corev1.SchemeGroupVersion.WithKind("Pod"))
	return o.Printer.PrintObj(pod, o.Out)
}

// printContainers prints a table of the pod's regular containers. The containers in the spec come
// first, followed by the removed containers that still have a status.
func printContainers(pod *corev1.Pod, out io.Writer) error {
	table := &metav1.Table{ColumnDefinitions: []metav1.TableColumnDefinition{
		{Name: "Name", Type: "string", Format: "name"},
		{Name: "State", Type: "string"},
		{Name: "Ready", Type: "boolean"},
		{Name: "Restarts", Type: "integer"},
		{Name: "Exit Code", Type: "string"},
		{Name: "Age", Type: "string"},
		{Name: "Image", Type: "string"},
		{Name: "Reason", Type: "string"},
	}}
	for _, container := range pod.Spec.Containers {
		status := dynamiccontainers.FindStatus(pod, container.Name)
		if status == nil {
			status = &corev1.ContainerStatus{Name: container.Name}
		}
		table.Rows = append(table.Rows, containerRow(pod, status, container.Image))
	}
	for _, status := range pod.Status.ContainerStatuses {
		if !hasContainer(pod, status.Name) {
			table.Rows = append(table.Rows, containerRow(pod, &status, status.Image))
		}
	}
	if err := printers.NewTablePrinter(printers.PrintOptions{}).PrintObj(table, out); err != nil {
		return err
	}
	// The table does not show a pending update to a running container, such as a resize.
	if pending := dynamiccontainers.PendingUpdate(pod); pending != nil {
		_, err := fmt.Fprintf(out, "\nThe kubelet has not allocated the latest update: %s: %s\n", pending.Reason, printers.EscapeTerminal(pending.Message))
		return err
	}
	return nil
}

func containerRow(pod *corev1.Pod, status *corev1.ContainerStatus, image string) metav1.TableRow {
	exitCode := ""
	age := ""
	if exit := dynamiccontainers.LastExit(status); exit != nil {
		exitCode = strconv.Itoa(int(exit.ExitCode))
		age = ageOf(exit.FinishedAt)
	}
	if status.State.Running != nil {
		age = ageOf(status.State.Running.StartedAt)
	}
	return metav1.TableRow{Cells: []any{
		status.Name, stateOf(pod, status), status.Ready, status.RestartCount, exitCode, age, image, dynamiccontainers.Explain(pod, status.Name),
	}}
}

// stateOf returns the value of the STATE column. An allocated container is shown as Running,
// Terminated or Waiting.
func stateOf(pod *corev1.Pod, status *corev1.ContainerStatus) string {
	state := dynamiccontainers.StateOf(pod, status)
	switch {
	case state != dynamiccontainers.StateAllocated:
		return string(state)
	case status.State.Running != nil:
		return "Running"
	case status.State.Terminated != nil:
		return "Terminated"
	default:
		return "Waiting"
	}
}

func ageOf(timestamp metav1.Time) string {
	if timestamp.IsZero() {
		return ""
	}
	return duration.HumanDuration(time.Since(timestamp.Time))
}
