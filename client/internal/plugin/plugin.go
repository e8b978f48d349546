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
	"io"
	"strings"

	"github.com/spf13/cobra"

	"k8s.io/cli-runtime/pkg/genericclioptions"
	"k8s.io/cli-runtime/pkg/genericiooptions"
	"k8s.io/client-go/rest"
	"k8s.io/kubectl/pkg/cmd/options"
	cmdutil "k8s.io/kubectl/pkg/cmd/util"
	"k8s.io/kubectl/pkg/util/completion"
	"k8s.io/kubectl/pkg/util/templates"
)

// NewPlugin returns "kubectl dynamic" as a standalone root command with kubectl's global flags.
func NewPlugin(streams genericiooptions.IOStreams) *cobra.Command {
	rest.SetDefaultWarningHandler(rest.NewWarningWriter(streams.ErrOut, rest.WarningWriterOptions{Deduplicate: true}))
	configFlags := genericclioptions.NewConfigFlags(true).WithDeprecatedPasswordFlag().WithWarningPrinter(streams)
	matchVersionFlags := cmdutil.NewMatchVersionFlags(configFlags)
	f := cmdutil.NewFactory(matchVersionFlags)

	command := NewCmdDynamic(f, streams)
	command.Use = "kubectl-dynamic SUBCOMMAND"
	command.Annotations = map[string]string{cobra.CommandDisplayNameAnnotation: "kubectl dynamic"}
	// The completion script of kubectl also covers plugins.
	command.CompletionOptions.DisableDefaultCmd = true
	configFlags.AddFlags(command.PersistentFlags())
	matchVersionFlags.AddFlags(command.PersistentFlags())
	templates.ActsAsRootCommand(command, []string{"options"})
	// kubectl's template ignores the display name in its hint about --help.
	usage := command.UsageFunc()
	command.SetUsageFunc(func(c *cobra.Command) error {
		var text strings.Builder
		out := c.OutOrStderr()
		c.SetOut(&text)
		defer c.SetOut(out)
		if err := usage(c); err != nil {
			return err
		}
		_, err := io.WriteString(out, strings.ReplaceAll(text.String(), `Use "`+command.Name(), `Use "`+command.DisplayName()))
		return err
	})
	command.AddCommand(options.NewCmdOptions(streams.Out))

	completion.SetFactoryForCompletion(f)
	for flag, complete := range map[string]func(toComplete string) []string{
		"namespace": func(toComplete string) []string { return completion.CompGetResource(f, "namespace", toComplete) },
		"context":   completion.ListContextsInConfig,
		"cluster":   completion.ListClustersInConfig,
		"user":      completion.ListUsersInConfig,
	} {
		cmdutil.CheckErr(command.RegisterFlagCompletionFunc(flag, func(_ *cobra.Command, _ []string, toComplete string) ([]string, cobra.ShellCompDirective) {
			return complete(toComplete), cobra.ShellCompDirectiveNoFileComp
		}))
	}
	return command
}
