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
	"slices"

	"github.com/spf13/cobra"

	cmdutil "k8s.io/kubectl/pkg/cmd/util"
	"k8s.io/kubectl/pkg/util/completion"
)

// podAndContainersCompletionFunc completes a pod name, followed by up to maxContainers names of its
// regular containers.
func podAndContainersCompletionFunc(f cmdutil.Factory, maxContainers int) cobra.CompletionFunc {
	completePod := completion.PodResourceNameCompletionFunc(f)
	return func(cmd *cobra.Command, args []string, toComplete string) ([]string, cobra.ShellCompDirective) {
		if len(args) == 0 {
			return completePod(cmd, args, toComplete)
		}
		if len(args) > maxContainers {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		template := "{{ range .spec.containers }}{{ .name }} {{ end }}"
		names := completion.CompGetFromTemplate(&template, f, "", []string{"pod", args[0]}, toComplete)
		names = slices.DeleteFunc(names, func(name string) bool { return slices.Contains(args[1:], name) })
		return names, cobra.ShellCompDirectiveNoFileComp
	}
}
