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
	"strings"

	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/client-go/kubernetes"
)

// checkAccess reports the subjects that RBAC allows to update or patch pods/dynamic.
func checkAccess(ctx context.Context, client kubernetes.Interface) []Result {
	type roleKey struct{ namespace, name string }
	// roles holds the names of the pods that each role can write.
	roles := map[roleKey]sets.Set[string]{}
	var results []Result
	binding := func(kind string, meta metav1.ObjectMeta, ref rbacv1.RoleRef, subjects []rbacv1.Subject) {
		key := roleKey{name: ref.Name}
		if ref.Kind == "Role" {
			key.namespace = meta.Namespace
		}
		pods := roles[key]
		if len(pods) == 0 {
			return
		}
		var scope []string
		if meta.Namespace != "" {
			scope = append(scope, "namespace "+meta.Namespace)
		}
		if !pods.Has(unlistedPod) {
			scope = append(scope, "pods named "+strings.Join(sets.List(pods), ","))
		}
		for _, subject := range subjects {
			if subject.Kind == rbacv1.ServiceAccountKind && subject.Namespace == "" {
				subject.Namespace = meta.Namespace
			}
			results = append(results, Result{
				Status:  Info,
				Object:  subject.Kind + "/" + strings.TrimPrefix(subject.Namespace+"/", "/") + subject.Name,
				Message: "can write pods/dynamic through " + kind + "/" + meta.Name,
				Scope:   scope,
			})
		}
	}

	api := client.RbacV1()
	errs := failures(
		each(ctx, api.ClusterRoles().List, func(r *rbacv1.ClusterRole) {
			roles[roleKey{name: r.Name}] = writablePods(r.Rules)
		}),
		each(ctx, api.Roles(metav1.NamespaceAll).List, func(r *rbacv1.Role) {
			roles[roleKey{r.Namespace, r.Name}] = writablePods(r.Rules)
		}),
		each(ctx, api.ClusterRoleBindings().List, func(b *rbacv1.ClusterRoleBinding) {
			binding("ClusterRoleBinding", b.ObjectMeta, b.RoleRef, b.Subjects)
		}),
		each(ctx, api.RoleBindings(metav1.NamespaceAll).List, func(b *rbacv1.RoleBinding) {
			binding("RoleBinding", b.ObjectMeta, b.RoleRef, b.Subjects)
		}),
	)
	return append(results, errs...)
}

// writablePods returns the names of the pods whose dynamic subresource the rules allow writing. The
// set includes unlistedPod if a rule applies to all pods.
func writablePods(rules []rbacv1.PolicyRule) sets.Set[string] {
	pods := sets.New[string]()
	for _, rule := range rules {
		// Unlike in admission rules, "*" matches subresources and "pods/*" is not a wildcard.
		if containsAny(rule.Verbs, "*", "update", "patch") && containsAny(rule.APIGroups, "*", "") &&
			containsAny(rule.Resources, "*", "*/dynamic", "pods/dynamic") {
			pods.Insert(rule.ResourceNames...)
			if len(rule.ResourceNames) == 0 {
				pods.Insert(unlistedPod)
			}
		}
	}
	return pods
}
