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

package swap

import (
	"context"
	"errors"
	"fmt"
	"slices"

	v1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/tools/cache"
)

// Watch caches the selected pods and, after startAll, the objects that describe their availability.
type Watch struct {
	cluster *Cluster
	// ctx ends the informers, some of which start later than the others.
	ctx context.Context

	pods, budgets, services, slices cache.Store
	// changed has a value after any of the objects has changed.
	changed chan struct{}
}

func (c *Cluster) newWatch(ctx context.Context) *Watch {
	return &Watch{cluster: c, ctx: ctx, changed: make(chan struct{}, 1)}
}

// Watch watches the selected pods until the context is done.
func (c *Cluster) Watch(ctx context.Context) (*Watch, error) {
	w := c.newWatch(ctx)
	return w, w.startPods(c.Selector)
}

// Pods returns the selected pods. The caller must not modify them.
func (w *Watch) Pods() []*v1.Pod {
	return slices.DeleteFunc(list[*v1.Pod](w.pods), func(pod *v1.Pod) bool { return !w.cluster.Selects(pod) })
}

// Current returns the cached version of the pod, or nil if it was deleted or is no longer selected.
func (w *Watch) Current(pod *v1.Pod) *v1.Pod {
	object, _, _ := w.pods.Get(pod)
	if current, ok := object.(*v1.Pod); ok && current.UID == pod.UID && w.cluster.Selects(current) {
		return current
	}
	return nil
}

// Changed has a value after any of the objects has changed.
func (w *Watch) Changed() <-chan struct{} {
	return w.changed
}

// observe sets the objects of the observation. It needs startAll.
func (w *Watch) observe(observed *observation) {
	observed.pods, observed.neighbors = w.Pods(), slices.DeleteFunc(list[*v1.Pod](w.pods), w.cluster.Selects)
	observed.budgets = list[*policyv1.PodDisruptionBudget](w.budgets)
	observed.services, observed.slices = list[*v1.Service](w.services), list[*discoveryv1.EndpointSlice](w.slices)
}

func (w *Watch) startPods(selector metav1.ListOptions) (err error) {
	w.pods, err = inform(w, w.cluster.Clientset.CoreV1().Pods(w.cluster.Namespace), &v1.Pod{}, selector)
	return err
}

// startAll starts the watches of all objects that the planner observes.
func (w *Watch) startAll() error {
	client, namespace, all := w.cluster.Clientset, w.cluster.Namespace, metav1.ListOptions{}
	managed := metav1.ListOptions{LabelSelector: discoveryv1.LabelManagedBy + "=endpointslice-controller.k8s.io"}
	var budgetsErr, servicesErr, slicesErr error
	w.budgets, budgetsErr = inform(w, client.PolicyV1().PodDisruptionBudgets(namespace), &policyv1.PodDisruptionBudget{}, all)
	w.services, servicesErr = inform(w, client.CoreV1().Services(namespace), &v1.Service{}, all)
	w.slices, slicesErr = inform(w, client.DiscoveryV1().EndpointSlices(namespace), &discoveryv1.EndpointSlice{}, managed)
	if err := errors.Join(budgetsErr, servicesErr, slicesErr); err != nil {
		return fmt.Errorf("this command needs permission to list and watch poddisruptionbudgets, services and endpointslices: %w", err)
	}
	switch {
	case len(w.budgets.ListKeys()) > 0:
		// Another command can be upgrading other pods of the same budget.
		return w.startPods(all)
	case w.pods == nil:
		return w.startPods(w.cluster.Selector)
	}
	return nil
}

// typedClient is the client of one resource, whose lists have the type L.
type typedClient[L runtime.Object] interface {
	List(context.Context, metav1.ListOptions) (L, error)
	Watch(context.Context, metav1.ListOptions) (watch.Interface, error)
}

// inform caches the selected objects, and signals each change.
func inform[L runtime.Object](w *Watch, client typedClient[L], objectType runtime.Object, selector metav1.ListOptions) (cache.Store, error) {
	filter := func(options metav1.ListOptions) metav1.ListOptions {
		options.LabelSelector, options.FieldSelector = selector.LabelSelector, selector.FieldSelector
		return options
	}
	source := &cache.ListWatch{
		ListWithContextFunc: func(ctx context.Context, options metav1.ListOptions) (runtime.Object, error) {
			return client.List(ctx, filter(options))
		},
		WatchFuncWithContext: func(ctx context.Context, options metav1.ListOptions) (watch.Interface, error) {
			return client.Watch(ctx, filter(options))
		},
	}
	// The informer would retry a missing permission forever.
	if _, err := source.ListWithContext(w.ctx, metav1.ListOptions{Limit: 1}); err != nil {
		return nil, err
	}
	watcher, err := source.WatchWithContext(w.ctx, metav1.ListOptions{})
	if err != nil {
		return nil, err
	}
	watcher.Stop()
	signal := func(any) {
		select {
		case w.changed <- struct{}{}:
		default:
		}
	}
	store, controller := cache.NewInformerWithOptions(cache.InformerOptions{
		ListerWatcher: cache.ToListWatcherWithWatchListSemantics(source, w.cluster.Clientset),
		ObjectType:    objectType,
		Handler:       cache.ResourceEventHandlerFuncs{AddFunc: signal, UpdateFunc: func(_, object any) { signal(object) }, DeleteFunc: signal},
	})
	go controller.RunWithContext(w.ctx)
	select {
	case <-controller.HasSyncedChecker().Done():
		return store, nil
	case <-w.ctx.Done():
		return nil, context.Cause(w.ctx)
	}
}

func list[T any](store cache.Store) (objects []T) {
	for _, object := range store.List() {
		objects = append(objects, object.(T))
	}
	return objects
}
