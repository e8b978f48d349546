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
	"testing"

	rbacv1 "k8s.io/api/rbac/v1"
	"k8s.io/client-go/kubernetes/fake"
)

func policyRules(verb, group, resource string, names ...string) []rbacv1.PolicyRule {
	return []rbacv1.PolicyRule{{Verbs: []string{verb}, APIGroups: []string{group}, Resources: []string{resource}, ResourceNames: names}}
}

func TestCheckAccessRules(t *testing.T) {
	const allowed = "Info|User/jane|can write pods/dynamic through ClusterRoleBinding/b"
	for name, tc := range map[string]struct {
		rules []rbacv1.PolicyRule
		want  []string
	}{
		"patch":                    {policyRules("patch", "", "pods/dynamic"), []string{allowed}},
		"update of any resource":   {policyRules("update", "", "*/dynamic"), []string{allowed}},
		"wildcards":                {policyRules("*", "*", "*"), []string{allowed}},
		"named pods":               {policyRules("patch", "", "pods/dynamic", "b", "a"), []string{allowed + "|pods named a,b"}},
		"named pods and all pods":  {append(policyRules("patch", "", "*", "a"), policyRules("update", "", "*")...), []string{allowed}},
		"read-only":                {policyRules("get", "", "pods/dynamic"), nil},
		"other group":              {policyRules("*", "apps", "*"), nil},
		"main resource":            {policyRules("*", "", "pods"), nil},
		"pods/* is not a wildcard": {policyRules("*", "", "pods/*"), nil},
	} {
		t.Run(name, func(t *testing.T) {
			client := fake.NewSimpleClientset(
				&rbacv1.ClusterRole{Name: "r", Rules: tc.rules},
				&rbacv1.ClusterRoleBinding{
					Name:     "b",
					RoleRef:  rbacv1.RoleRef{Kind: "ClusterRole", Name: "r"},
					Subjects: []rbacv1.Subject{{Kind: "User", Name: "jane"}},
				})
			expectResults(t, tc.want, checkAccess(t.Context(), client))
		})
	}
}

func TestCheckAccessRoleBindings(t *testing.T) {
	binding := func(namespace, kind, role string) *rbacv1.RoleBinding {
		return &rbacv1.RoleBinding{
			Namespace: namespace, Name: "b",
			RoleRef:  rbacv1.RoleRef{Kind: kind, Name: role},
			Subjects: []rbacv1.Subject{{Kind: "ServiceAccount", Name: "sa"}},
		}
	}
	rules := policyRules("patch", "", "pods/dynamic")
	client := fake.NewSimpleClientset(
		&rbacv1.ClusterRole{Name: "global", Rules: rules},
		&rbacv1.Role{Namespace: "a", Name: "local", Rules: rules},
		binding("a", "Role", "local"),
		binding("b", "ClusterRole", "global"),
		// These bindings refer to Roles that do not exist in their namespaces.
		binding("c", "Role", "local"),
		binding("d", "Role", "global"),
	)
	expectResults(t, []string{
		"Info|ServiceAccount/a/sa|can write pods/dynamic through RoleBinding/b|namespace a",
		"Info|ServiceAccount/b/sa|can write pods/dynamic through RoleBinding/b|namespace b",
	}, checkAccess(t.Context(), client))
}
