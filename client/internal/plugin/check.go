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
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"k8s.io/cli-runtime/pkg/genericiooptions"
	"k8s.io/cli-runtime/pkg/printers"
	"k8s.io/client-go/kubernetes"
	cmdutil "k8s.io/kubectl/pkg/cmd/util"
	"k8s.io/kubectl/pkg/util/i18n"
	"k8s.io/kubectl/pkg/util/templates"
	uexec "k8s.io/utils/exec"

	"dynamic-containers/client/internal/preflight"
)

// The exit codes of "kubectl dynamic check" follow those of "kubectl diff".
const (
	findingsExitCode    = 1
	checkFailedExitCode = 2
)

var (
	checkLong = templates.LongDesc(i18n.T(`
		Check whether the cluster is ready to use dynamic containers, and safe to upgrade or downgrade.

		The command reports whether the API server serves pods/dynamic, which nodes declare the feature, which webhooks,
		policies and LimitRanges block it, who can use it, and which pods are unsafe to update, to upgrade to Kubernetes 1.38
		or to downgrade. The command only reads, and always covers all namespaces. It cannot see webhooks and policies in static manifests.

		A pod whose update is in progress or deferred is normal, so it causes a warning only with --upgrade.

		The exit code is 0 if there are no warnings, 1 if there are warnings, and 2 if a check could not run or the usage is
		invalid.`))

	checkExample = templates.Examples(i18n.T(`
		# Check the cluster
		kubectl dynamic check

		# Check whether it is safe to replace the kubelets and the API server now
		kubectl dynamic check --upgrade

		# Print the results as JSON
		kubectl dynamic check -o json`))
)

// CheckOptions holds the options for "kubectl dynamic check".
type CheckOptions struct {
	genericiooptions.IOStreams
	Output  string
	Upgrade bool

	Client kubernetes.Interface
}

// NewCmdCheck returns the "kubectl dynamic check" command.
func NewCmdCheck(f cmdutil.Factory, streams genericiooptions.IOStreams) *cobra.Command {
	o := &CheckOptions{IOStreams: streams}
	cmd := &cobra.Command{
		Use:                   "check [--upgrade] [-o json]",
		DisableFlagsInUseLine: true,
		Short:                 i18n.T("Check the cluster before you enable, upgrade or downgrade the feature"),
		Long:                  checkLong,
		Example:               checkExample,
		ValidArgsFunction:     cobra.NoFileCompletions,
		Run: func(cmd *cobra.Command, args []string) {
			cmdutil.CheckErr(checkFailed(o.Complete(f, cmd, args)))
			cmdutil.CheckErr(o.Run(cmd.Context()))
		},
	}
	cmd.SetFlagErrorFunc(func(cmd *cobra.Command, err error) error {
		return checkFailed(cmdutil.UsageErrorf(cmd, "%v", err))
	})
	cmd.Flags().StringVarP(&o.Output, "output", "o", "", "Output format. The only format is json. The default is a table.")
	cmd.Flags().BoolVar(&o.Upgrade, "upgrade", false, "If true, also warn about pods that are unsafe to upgrade to Kubernetes 1.38 or to downgrade.")
	return cmd
}

// Complete validates the arguments and creates the client.
func (o *CheckOptions) Complete(f cmdutil.Factory, cmd *cobra.Command, args []string) error {
	if len(args) > 0 {
		return cmdutil.UsageErrorf(cmd, "unexpected arguments: %v", args)
	}
	if o.Output != "" && o.Output != "json" {
		return cmdutil.UsageErrorf(cmd, "--output must be json, not %q", o.Output)
	}
	var err error
	o.Client, err = f.KubernetesClientSet()
	return err
}

// Run runs the checks and prints their results. It returns a CodeExitError if a check could not run
// or found a problem.
func (o *CheckOptions) Run(ctx context.Context) error {
	results := preflight.Run(ctx, o.Client, o.Upgrade)
	printResults := printCheckTable
	if o.Output == "json" {
		printResults = printCheckJSON
	}
	if err := printResults(o.Out, results); err != nil {
		return checkFailed(err)
	}
	counts := map[preflight.Status]int{}
	for _, result := range results {
		counts[result.Status]++
	}
	switch {
	case counts[preflight.Error] > 0:
		return checkFailed(errors.New("some checks could not run, so the results are incomplete"))
	case counts[preflight.Warning] > 0:
		return uexec.CodeExitError{Err: fmt.Errorf("warnings: %d", counts[preflight.Warning]), Code: findingsExitCode}
	}
	return nil
}

// checkFailed wraps err with checkFailedExitCode, so that scripts can distinguish a check that
// could not run from a check that reported warnings.
func checkFailed(err error) error {
	if err == nil {
		return nil
	}
	return uexec.CodeExitError{Err: fmt.Errorf("error: %w", err), Code: checkFailedExitCode}
}

func printCheckJSON(out io.Writer, results []preflight.Result) error {
	encoder := json.NewEncoder(out)
	encoder.SetIndent("", "    ")
	return encoder.Encode(map[string]any{"results": results})
}

// printCheckTable prints the fixes as footnotes, because they are long and many results share them.
func printCheckTable(out io.Writer, results []preflight.Result) error {
	var fixes []string
	lines := []string{"CHECK\tSTATUS\tOBJECT\tMESSAGE"}
	for _, result := range results {
		message := result.Message
		if len(result.Scope) > 0 {
			message += " (" + strings.Join(result.Scope, "; ") + ")"
		}
		if result.Fix != "" {
			if !slices.Contains(fixes, result.Fix) {
				fixes = append(fixes, result.Fix)
			}
			message += fmt.Sprintf(" [%d]", slices.Index(fixes, result.Fix)+1)
		}
		lines = append(lines, fmt.Sprintf("%s\t%s\t%s\t%s", result.Check, result.Status, escapeCell(result.Object), escapeCell(message)))
	}
	for i, fix := range fixes {
		lines = append(lines, fmt.Sprintf("\n[%d] %s", i+1, fix))
	}
	table := printers.GetNewTabWriter(out)
	if _, err := fmt.Fprintln(table, strings.Join(lines, "\n")); err != nil {
		return err
	}
	return table.Flush()
}

// escapeCell prevents a value from forging table rows or sending escape sequences to the terminal.
// The names of RBAC subjects can contain any character.
func escapeCell(value string) string {
	return printers.EscapeTerminal(strings.NewReplacer("\n", " ", "\t", " ", "\f", " ", "\v", " ").Replace(value))
}
