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

// Package preflight implements the read-only checks of "kubectl dynamic check".
package preflight

import (
	"context"
	"fmt"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/pager"
)

// Status classifies a Result.
type Status string

const (
	// OK means that the check passed.
	OK Status = "OK"
	// Info means that the result neither passes nor fails the check.
	Info Status = "Info"
	// Warning means that the check found a problem.
	Warning Status = "Warning"
	// Error means that the check could not run, so its other results are incomplete.
	Error Status = "Error"
)

// Result is the outcome of a check for one object, or for the whole cluster if Object is empty.
type Result struct {
	Check   string `json:"check"`
	Status  Status `json:"status"`
	Object  string `json:"object,omitempty"`
	Message string `json:"message"`
	// Scope lists the conditions that limit the result to some pods. All of them must hold.
	Scope []string `json:"scope,omitempty"`
	Fix   string   `json:"fix,omitempty"`
}

// Run runs all checks in all namespaces. Each check returns at least one result. A check that
// cannot run returns an Error result and does not prevent the other checks from running. If
// upgrade is true, a pod that is unsafe to upgrade or downgrade is a Warning instead of an Info.
func Run(ctx context.Context, client kubernetes.Interface, upgrade bool) []Result {
	api, enforcement := checkAPI(ctx, client.Discovery())
	return slices.Concat(
		finish("api", api, ""),
		finish("nodes", checkNodes(ctx, client), "the cluster has no nodes"),
		finish("admission", checkAdmission(ctx, client, enforcement), "no webhook or policy in the API intercepts pods"),
		finish("limitranges", checkLimitRanges(ctx, client), "no LimitRange blocks additions"),
		finish("access", checkAccess(ctx, client), "no RBAC binding allows writing pods/dynamic"),
		finish("pods", checkPods(ctx, client, upgrade), "no pod is unsafe to update, upgrade or downgrade"),
	)
}

// finish sets the name of the check in its results. If there are none, it returns an OK result.
func finish(check string, results []Result, okMessage string) []Result {
	if len(results) == 0 {
		results = []Result{{Status: OK, Message: okMessage}}
	}
	for i := range results {
		results[i].Check = check
	}
	return results
}

// failures returns an Error result for each error that is not nil.
func failures(errs ...error) []Result {
	var results []Result
	for _, err := range errs {
		if err != nil {
			results = append(results, Result{Status: Error, Message: fmt.Sprintf("could not run: %v", err)})
		}
	}
	return results
}

// each lists objects in pages, to bound memory use in large clusters, and calls visit for each one.
func each[T, L runtime.Object](ctx context.Context, list func(context.Context, metav1.ListOptions) (L, error), visit func(T)) error {
	pages := pager.New(func(ctx context.Context, options metav1.ListOptions) (runtime.Object, error) {
		return list(ctx, options)
	})
	return pages.EachListItem(ctx, metav1.ListOptions{}, func(object runtime.Object) error {
		visit(object.(T))
		return nil
	})
}

// containsAny returns true if the list contains at least one of the values.
func containsAny[T comparable](list []T, values ...T) bool {
	return slices.ContainsFunc(values, func(value T) bool { return slices.Contains(list, value) })
}
