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

	"github.com/spf13/cobra"

	corev1 "k8s.io/api/core/v1"
	cmdutil "k8s.io/kubectl/pkg/cmd/util"
)

// addOutputFlags adds the output and dry-run flags, for commands that print the pod.
func (o *updateOptions) addOutputFlags(cmd *cobra.Command) {
	o.PrintFlags.AddFlags(cmd)
	cmdutil.AddDryRunFlag(cmd)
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

// print prints the pod in the requested output format. The default is the pod name followed by the
// formatted message.
func (o *updateOptions) print(pod *corev1.Pod, format string, args ...any) error {
	o.PrintFlags.NamePrintFlags.Operation = fmt.Sprintf(format, args...)
	printer, err := cmdutil.PrintFlagsWithDryRunStrategy(o.PrintFlags, o.DryRunStrategy).ToPrinter()
	if err != nil {
		return err
	}
	if o.hasPrinted && *o.PrintFlags.OutputFormat == "yaml" {
		fmt.Fprintln(o.Out, "---") //nolint:errcheck
	}
	o.hasPrinted = true
	return printer.PrintObj(pod, o.Out)
}
