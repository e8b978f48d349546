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
	"strings"

	"github.com/spf13/cobra"

	cmdutil "k8s.io/kubectl/pkg/cmd/util"
)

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
