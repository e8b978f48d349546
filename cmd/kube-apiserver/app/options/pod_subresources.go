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
	"strings"

	"github.com/spf13/pflag"

	"k8s.io/apimachinery/pkg/util/sets"
	api "k8s.io/kubernetes/pkg/apis/core"
)

// optionalPodSubresources are the pod subresources that can be disabled.
var optionalPodSubresources = sets.New(
	api.PodSubresourceAllocated,
	"attach",
	api.PodSubresourceDynamic,
	"ephemeralcontainers",
	"eviction",
	"exec",
	"log",
	"portforward",
	"proxy",
	"resize",
)

// requiredPodSubresources maps each pod subresource that cannot be disabled to the reason.
var requiredPodSubresources = map[string]string{
	"binding": "the scheduler uses it to assign pods to nodes",
	"status":  "kubelets use it to report pod status",
}

func addDisablePodSubresourcesFlag(fs *pflag.FlagSet, disabled *[]string) {
	fs.StringSliceVar(disabled, "disable-pod-subresources", *disabled, ""+
		"A comma-separated list of pod subresources to disable for all clients, regardless of their permissions. "+
		"Requests to a disabled subresource return 404, and discovery and OpenAPI omit it. Some subresources overlap: "+
		"for example, dynamic can change container resources even if resize is disabled. Possible values: "+
		strings.Join(sets.List(optionalPodSubresources), ", ")+".")
}

// validateDisabledPodSubresources returns an error for each name that cannot be disabled.
func validateDisabledPodSubresources(disabled []string) []error {
	var errs []error
	for _, name := range disabled {
		if optionalPodSubresources.Has(name) {
			continue
		}
		if reason, required := requiredPodSubresources[name]; required {
			errs = append(errs, fmt.Errorf("--disable-pod-subresources: %q cannot be disabled: %s", name, reason))
			continue
		}
		errs = append(errs, fmt.Errorf("--disable-pod-subresources: %q is not a pod subresource; valid values: %s",
			name, strings.Join(sets.List(optionalPodSubresources), ", ")))
	}
	return errs
}
