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
	"runtime/debug"
	"strings"

	"github.com/spf13/cobra"

	"k8s.io/cli-runtime/pkg/genericiooptions"
	"k8s.io/client-go/pkg/version"
	cmdutil "k8s.io/kubectl/pkg/cmd/util"
	"k8s.io/kubectl/pkg/util/i18n"
)

// NewCmdVersion returns the "kubectl dynamic version" command.
func NewCmdVersion(streams genericiooptions.IOStreams) *cobra.Command {
	return &cobra.Command{
		Use:                   "version",
		DisableFlagsInUseLine: true,
		Short:                 i18n.T("Print the version of this plugin"),
		Long:                  i18n.T(`Print the version of this plugin. For the version of the cluster, use "kubectl version".`),
		ValidArgsFunction:     cobra.NoFileCompletions,
		Run: func(cmd *cobra.Command, args []string) {
			cmdutil.RequireNoArguments(cmd, args)
			_, err := fmt.Fprintln(streams.Out, "Plugin Version:", pluginVersion())
			cmdutil.CheckErr(err)
		},
	}
}

// pluginVersion returns the version that hack/build.sh has set, or else the one that Go records.
func pluginVersion() string {
	stamp := version.Get()
	build, ok := debug.ReadBuildInfo()
	if !ok || !strings.HasPrefix(stamp.GitVersion, "v0.0.0-master") {
		return fmt.Sprintf("%s (commit %.12s)", stamp.GitVersion, stamp.GitCommit)
	}
	for _, setting := range build.Settings {
		if setting.Key == "vcs.revision" {
			return fmt.Sprintf("%s (commit %.12s)", build.Main.Version, setting.Value)
		}
	}
	return build.Main.Version
}
