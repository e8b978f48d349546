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

// Package plugin implements the kubectl-dynamic plugin, which adds and removes containers in
// running pods.
package plugin

import (
	"github.com/spf13/cobra"

	"k8s.io/cli-runtime/pkg/genericiooptions"
	cmdutil "k8s.io/kubectl/pkg/cmd/util"
	"k8s.io/kubectl/pkg/util/i18n"
	"k8s.io/kubectl/pkg/util/templates"
)

var dynamicLong = templates.LongDesc(i18n.T(`
	Add and remove containers in running pods.

	The other containers in the pod keep running. The DynamicContainers feature gate must be enabled in the cluster, and
	you need permission to get and watch pods and to patch pods/dynamic.`))

// NewCmdDynamic returns the "kubectl dynamic" command with its subcommands.
func NewCmdDynamic(f cmdutil.Factory, streams genericiooptions.IOStreams) *cobra.Command {
	cmd := &cobra.Command{
		Use:                   "dynamic SUBCOMMAND",
		DisableFlagsInUseLine: true,
		Short:                 i18n.T("Add and remove containers in running pods"),
		Long:                  dynamicLong,
		Run:                   cmdutil.DefaultSubCommandRun(streams.ErrOut),
	}
	cmd.AddCommand(
		NewCmdRun(f, streams),
		NewCmdAdd(f, streams),
		NewCmdWait(f, streams),
		NewCmdRemove(f, streams),
		NewCmdSwap(f, streams),
		NewCmdPrune(f, streams),
		NewCmdList(f, streams),
		NewCmdCheck(f, streams),
		NewCmdVersion(streams),
	)
	return cmd
}
