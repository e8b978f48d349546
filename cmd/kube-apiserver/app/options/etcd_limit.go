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

package options

import (
	"fmt"

	"github.com/spf13/pflag"

	podstore "k8s.io/kubernetes/pkg/registry/core/pod/storage"
)

const defaultEtcdLimitPercent = podstore.DefaultEtcdLimitPercent

func addEtcdLimitFlag(fs *pflag.FlagSet, percent *int) {
	fs.IntVar(percent, "dynamic-containers-etcd-limit-percent", *percent, ""+
		"The percentage of etcd's quota in use at which pods/dynamic responds with 429 to an update that raises the number of containers. "+
		"If etcd's file has reached 90% of the quota, the limit is five sevenths of this value. 0 disables the limit. "+
		"Has no effect if etcd does not report its quota, as before version 3.6.")
}

func validateEtcdLimit(percent int) []error {
	if percent < 0 || percent > 100 {
		return []error{fmt.Errorf("--dynamic-containers-etcd-limit-percent: %d is not a percentage; use 1 to 100, or 0 to disable the limit", percent)}
	}
	return nil
}
