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
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/version"
	fakediscovery "k8s.io/client-go/discovery/fake"
	"k8s.io/client-go/kubernetes/fake"
	clienttesting "k8s.io/client-go/testing"
)

// newCluster returns a client for a cluster with the given minor version and core resources.
func newCluster(minor string, resources []string, objects ...runtime.Object) *fake.Clientset {
	client := fake.NewSimpleClientset(objects...)
	client.Discovery().(*fakediscovery.FakeDiscovery).FakedServerVersion = &version.Info{Major: "1", Minor: minor}
	client.Resources = []*metav1.APIResourceList{{GroupVersion: "v1"}}
	for _, name := range resources {
		client.Resources[0].APIResources = append(client.Resources[0].APIResources, metav1.APIResource{Name: name})
	}
	return client
}

var allResources = []string{"pods", "pods/dynamic", "pods/allocated"}

// expectResults compares the results, each formatted as "status|object|message|scope...".
func expectResults(t *testing.T, want []string, results []Result) {
	t.Helper()
	var got []string
	for _, r := range results {
		got = append(got, strings.Join(append([]string{string(r.Status), r.Object, r.Message}, r.Scope...), "|"))
		if (r.Status == Warning) != (r.Fix != "") {
			t.Errorf("exactly the warnings must have a fix: %+v", r)
		}
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("unexpected results (-want +got):\n%s", diff)
	}
}

func TestRunReportsChecksThatCannotRun(t *testing.T) {
	for resource, wantCheck := range map[string]string{
		"version":                           "api",
		"resource":                          "api",
		"nodes":                             "nodes",
		"validatingwebhookconfigurations":   "admission",
		"mutatingwebhookconfigurations":     "admission",
		"validatingadmissionpolicies":       "admission",
		"validatingadmissionpolicybindings": "admission",
		"mutatingadmissionpolicies":         "admission",
		"mutatingadmissionpolicybindings":   "admission",
		"limitranges":                       "limitranges",
		"clusterroles":                      "access",
		"roles":                             "access",
		"clusterrolebindings":               "access",
		"rolebindings":                      "access",
		"pods":                              "pods",
	} {
		t.Run(resource, func(t *testing.T) {
			client := newCluster("37", allResources)
			client.PrependReactor("*", resource, func(action clienttesting.Action) (bool, runtime.Object, error) {
				return true, nil, apierrors.NewForbidden(action.GetResource().GroupResource(), "", errors.New("denied"))
			})
			got := map[string]Status{}
			for _, result := range Run(t.Context(), client, false) {
				if result.Message == "fail-closed admission is enabled" {
					continue
				}
				if previous, found := got[result.Check]; found && previous != result.Status {
					t.Errorf("check %s is both %s and %s", result.Check, previous, result.Status)
				}
				got[result.Check] = result.Status
			}
			want := map[string]Status{"api": OK, "nodes": OK, "admission": OK, "limitranges": OK, "access": OK, "pods": OK}
			want[wantCheck] = Error
			if diff := cmp.Diff(want, got); diff != "" {
				t.Errorf("unexpected statuses (-want +got):\n%s", diff)
			}
			for _, action := range client.Actions() {
				if !slices.Contains([]string{"get", "list"}, action.GetVerb()) {
					t.Errorf("request is not read-only: %v", action)
				}
			}
		})
	}
}

func TestCheckAPI(t *testing.T) {
	const noFailClosed = "Warning||Kubernetes 1.38 is assumed to have no fail-closed admission, like v1.38.0-rc.0"
	const mode = "OK||fail-closed admission is enabled"
	const noAllocated = "Info|pods/allocated|not served; Kubernetes v1.38.0-rc.0 does not implement it"
	for name, tc := range map[string]struct {
		minor     string
		resources []string
		want      []string
		wantMode  enforcement
	}{
		"enabled":                 {"37+", allResources, []string{mode, "OK|pods/dynamic|served", "OK|pods/allocated|served"}, failClosed},
		"not enabled yet":         {"37", allResources[:1], []string{mode, "Warning|pods/dynamic|not served", "Warning|pods/allocated|not served"}, failClosed},
		"pods/allocated disabled": {"37", allResources[:2], []string{mode, "OK|pods/dynamic|served", "Warning|pods/allocated|not served"}, failClosed},
		"1.38":                    {"38", allResources[:2], []string{noFailClosed, "OK|pods/dynamic|served", noAllocated}, failOpen},
		"1.38, not enabled yet":   {"38", allResources[:1], []string{noFailClosed, "Warning|pods/dynamic|not served", noAllocated}, failOpen},
		"empty discovery":         {"37", nil, []string{mode, "Error||could not run: discovery of /api/v1 does not list pods"}, failClosed},
	} {
		t.Run(name, func(t *testing.T) {
			results, got := checkAPI(t.Context(), newCluster(tc.minor, tc.resources).Discovery())
			expectResults(t, tc.want, results)
			if got != tc.wantMode {
				t.Errorf("enforcement is %v, want %v", got, tc.wantMode)
			}
		})
	}
}

func TestCheckNodes(t *testing.T) {
	node := func(name string, features ...string) *corev1.Node {
		return &corev1.Node{Name: name, Status: corev1.NodeStatus{DeclaredFeatures: features}}
	}
	for name, tc := range map[string]struct {
		features []string
		want     []string
	}{
		"one node pool has the feature": {
			features: []string{"Other", "DynamicContainers", "HeldCommands"},
			want:     []string{"Info|a|does not declare DynamicContainers", "OK|b|declares DynamicContainers and HeldCommands"},
		},
		"a patched node lacks kubelet-hold": {
			features: []string{"DynamicContainers", "DynamicContainersReadinessExemption"},
			want:     []string{"Info|a|does not declare DynamicContainers", "Warning|b|declares DynamicContainers, but not HeldCommands"},
		},
		"a node has Kubernetes 1.38": {
			features: []string{"DynamicContainers"},
			want:     []string{"Info|a|does not declare DynamicContainers", "Info|b|declares DynamicContainers, but not HeldCommands"},
		},
		"no node has the feature": {
			want: []string{"Warning|a|does not declare DynamicContainers", "Warning|b|does not declare DynamicContainers"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			client := fake.NewSimpleClientset(node("a", "Other"), node("b", tc.features...))
			expectResults(t, tc.want, checkNodes(t.Context(), client))
		})
	}
}
