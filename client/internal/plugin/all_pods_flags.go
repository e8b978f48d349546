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
	"errors"

	"github.com/spf13/cobra"

	cmdutil "k8s.io/kubectl/pkg/cmd/util"
	"k8s.io/kubectl/pkg/util/i18n"

	"dynamic-containers/client/internal/swap"
)

var errWaitIsImplied = errors.New("--wait=false cannot be used with --all-pods or --selector, because a failure must not reach the next pod")

// allPodsFlags holds the flags with which "add" and "remove" change several pods.
type allPodsFlags struct {
	// AllPods is also true with a selector.
	AllPods bool
	Cluster swap.Cluster
}

func (f *allPodsFlags) addFlags(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&f.AllPods, "all-pods", f.AllPods, i18n.T("If true, change all running pods of the workload, one at a time, and stop at the first failure. --selector implies this flag."))
	cmdutil.AddLabelSelectorFlagVar(cmd, &f.Cluster.Selector.LabelSelector)
	rejectEmptyValue(cmd, "selector", "a label query, such as app=web")
}

// splitTarget returns the argument that names the pod or the workload, and the remaining arguments.
// With a selector, no argument names a target.
func (f *allPodsFlags) splitTarget(cmd *cobra.Command, args []string) (target string, rest []string, _ error) {
	if f.Cluster.Selector.LabelSelector != "" {
		if cmd.Flags().Changed("all-pods") && !f.AllPods {
			return "", nil, cmdutil.UsageErrorf(cmd, "--all-pods=false cannot be used with --selector, which changes all matching pods; name a pod instead")
		}
		f.AllPods = true
		return "", args, nil
	}
	if len(args) == 0 {
		return "", nil, nil
	}
	return args[0], args[1:], nil
}
