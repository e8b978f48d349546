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

package preflight

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/discovery"
	"k8s.io/client-go/rest"

	"dynamic-containers/client/internal/apiserver"
)

// enforcement is how the API server treats a webhook or policy that intercepts pods but not
// pods/dynamic.
type enforcement int

const (
	unknownEnforcement enforcement = iota
	failClosed
	failOpen
	// createEquivalent means that the webhook or policy receives the equivalent requests.
	createEquivalent
)

// checkAPI reports which subresources the API server serves, and returns its enforcement.
func checkAPI(ctx context.Context, client discovery.DiscoveryInterfaces) ([]Result, enforcement) {
	identity, err := apiserver.Identify(ctx, client)
	if err != nil {
		return failures(err), unknownEnforcement
	}
	// Infer the enforcement from the version, because discovery does not report it.
	var results []Result
	mode := failClosed
	if !identity.IsPatched() {
		mode = failOpen
		results = append(results, Result{
			Status:  Warning,
			Message: fmt.Sprintf("Kubernetes %s is assumed to have no fail-closed admission, like v1.38.0-rc.0", identity.Release),
			Fix:     "Before you grant access to pods/dynamic, verify that every webhook and policy for pods also checks added containers.",
		})
	} else if enabled, err := hasCreateEquivalentAdmission(ctx, client.RESTClient()); err != nil {
		results = append(results, Result{Status: Info, Message: fmt.Sprintf("assuming that create-equivalent admission is disabled: %v", err)})
	} else if enabled {
		mode = createEquivalent
		results = append(results, Result{Status: OK, Message: "create-equivalent admission is enabled"})
	} else {
		results = append(results, Result{Status: OK, Message: "fail-closed admission is enabled"})
	}

	list, err := client.ServerResourcesForGroupVersion("v1")
	if err != nil {
		return append(results, failures(err)...), mode
	}
	serves := func(name string) bool {
		return slices.ContainsFunc(list.APIResources, func(resource metav1.APIResource) bool { return resource.Name == name })
	}
	// For the core group, the discovery client turns some errors into an empty list.
	if !serves("pods") {
		return append(results, failures(errors.New("discovery of /api/v1 does not list pods"))...), mode
	}
	for _, name := range []string{"pods/dynamic", "pods/allocated"} {
		result := Result{Status: OK, Object: name, Message: "served"}
		switch {
		case serves(name):
		case name == "pods/allocated" && mode == failOpen:
			result.Status = Info
			result.Message = "not served; Kubernetes v1.38.0-rc.0 does not implement it"
		default:
			result.Status = Warning
			result.Message = "not served"
			result.Fix = "Enable the DynamicContainers feature gate on the API server, and check --disable-pod-subresources."
		}
		results = append(results, result)
	}
	return results, mode
}

// createEquivalentFlag matches the flag in the text format of /flagz, whose delimiter is random.
var createEquivalentFlag = regexp.MustCompile(`(?m)^enable-create-equivalent-admission\W+true$`)

// hasCreateEquivalentAdmission reads the flags of the API server that handles the request. client
// is nil in a fake clientset.
func hasCreateEquivalentAdmission(ctx context.Context, client rest.Interface) (bool, error) {
	if client == nil {
		return false, nil
	}
	flags, err := client.Get().AbsPath("/flagz").SetHeader("Accept", "text/plain").DoRaw(ctx)
	if err != nil {
		return false, fmt.Errorf("reading /flagz: %w", err)
	}
	return createEquivalentFlag.Match(flags), nil
}
