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

// Package controller upgrades a sidecar in all pods that match a selector, without recreating them.
package controller

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	utilruntime "k8s.io/apimachinery/pkg/util/runtime"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/cache"
	"k8s.io/client-go/util/workqueue"
	"k8s.io/klog/v2"

	"dynamic-containers/client/dynamiccontainers"
)

// FailedAnnotation marks a pod in which an upgrade failed. The value is the name of the container
// that did not become ready.
const FailedAnnotation = "sidecar-upgrade.example.com/failed"

// Upgrade specifies the new sidecar and the pods to upgrade.
type Upgrade struct {
	Namespace string
	// Selector is a label selector.
	Selector string
	// Prefix is the name prefix that all versions of the sidecar share. The sidecar must be a regular
	// container.
	Prefix string
	// Container is the new sidecar. Each attempt needs a new name, because a name cannot be reused
	// while the pod has a retained status for it.
	Container v1.Container
	// MaxUnavailable is the maximum number of pods that may be not ready at the same time. A pod is
	// not ready while the new sidecar starts.
	MaxUnavailable int
	// Timeout is how long to wait for the new sidecar to become ready in each pod.
	Timeout time.Duration
}

// Controller performs an upgrade. The progress is stored in the pods, so the controller can be
// restarted at any time.
type Controller struct {
	Upgrade
	client        kubernetes.Interface
	dynamicClient dynamiccontainers.Client
	queue         workqueue.TypedRateLimitingInterface[string]
	factory       informers.SharedInformerFactory
	informer      cache.SharedIndexInformer
	// podCache overlays this controller's writes on the informer cache. Stale reads could otherwise
	// cause the controller to exceed MaxUnavailable.
	podCache cache.MutationCache
	// startTimes holds, for each pod, when the controller first saw that the kubelet had observed the
	// new sidecar.
	startTimes map[types.UID]time.Time
	// lastLogged prevents the same summary from being logged repeatedly.
	lastLogged *summary
}

// summary is logged so that users can see why an upgrade is not progressing.
type summary struct {
	selected, remaining int
	failedPod           string
}

// New returns a controller for the upgrade.
func New(ctx context.Context, client kubernetes.Interface, upgrade Upgrade) *Controller {
	factory := informers.NewSharedInformerFactoryWithOptions(client, 0, informers.WithNamespace(upgrade.Namespace),
		informers.WithTweakListOptions(func(options *metav1.ListOptions) { options.LabelSelector = upgrade.Selector }))
	informer := factory.Core().V1().Pods().Informer()
	return &Controller{
		Upgrade: upgrade,
		client:  client,
		// Each version has its own field manager. With a shared field manager, applying the new sidecar
		// would immediately remove the old one.
		dynamicClient: dynamiccontainers.Client{Pods: client.CoreV1(), FieldManager: "sidecar-upgrade/" + upgrade.Container.Name},
		queue:         workqueue.NewTypedRateLimitingQueue(workqueue.DefaultTypedControllerRateLimiter[string]()),
		factory:       factory,
		informer:      informer,
		podCache:      cache.NewIntegerResourceVersionMutationCacheWithOptions(klog.FromContext(ctx), informer.GetStore(), cache.MutationCacheOptions{}),
		startTimes:    map[types.UID]time.Time{},
	}
}

// Run upgrades existing and newly created pods until the context is done.
func (c *Controller) Run(ctx context.Context) error {
	// Use a single key, because MaxUnavailable applies across all pods.
	enqueue := func(any) { c.queue.Add("pods") }
	if _, err := c.informer.AddEventHandler(cache.ResourceEventHandlerFuncs{
		AddFunc: enqueue, UpdateFunc: func(_, pod any) { enqueue(pod) }, DeleteFunc: enqueue,
	}); err != nil {
		return err
	}
	c.factory.StartWithContext(ctx)
	defer c.factory.Shutdown()
	if !cache.WaitForNamedCacheSyncWithContext(ctx, c.informer.HasSynced) {
		return nil
	}
	context.AfterFunc(ctx, c.queue.ShutDown)
	// Sync at least once, so that the summary is logged even if no pods match.
	enqueue(nil)
	for {
		key, shutdown := c.queue.Get()
		if shutdown {
			return nil
		}
		next, err := c.sync(ctx, c.pods())
		if err == nil {
			c.queue.Forget(key)
		} else if ctx.Err() == nil {
			utilruntime.HandleErrorWithContext(ctx, err, "Sync failed, will retry")
			c.queue.AddRateLimited(key)
		}
		if next > 0 {
			c.queue.AddAfter(key, next)
		}
		c.queue.Done(key)
	}
}

// pods returns the latest cached versions of the matching pods, sorted by key.
func (c *Controller) pods() []*v1.Pod {
	var pods []*v1.Pod
	for _, key := range slices.Sorted(slices.Values(c.informer.GetStore().ListKeys())) {
		if pod, exists, err := c.podCache.GetByKey(key); exists && err == nil {
			pods = append(pods, pod.(*v1.Pod))
		}
	}
	return pods
}

// sync advances the upgrade in each pod. It returns the delay until the next sync, or 0 if the next
// sync can wait for a pod event.
func (c *Controller) sync(ctx context.Context, pods []*v1.Pod) (next time.Duration, err error) {
	var errs []error
	var toUpgrade []*v1.Pod
	unavailable, failed := 0, false
	state := summary{selected: len(pods)}
	for _, pod := range pods {
		if pod.Status.Phase == v1.PodSucceeded || pod.Status.Phase == v1.PodFailed {
			continue
		}
		available, old := isReady(pod), c.oldSidecars(pod)
		switch {
		case len(old) == 0 || pod.DeletionTimestamp != nil || pod.Status.Phase != v1.PodRunning:
			// The pod does not need an upgrade or cannot be updated.
		case dynamiccontainers.FindContainer(pod.Spec.Containers, c.Container.Name) != nil:
			ready, remaining, failure := c.progress(pod)
			if ready {
				err := c.removeOldSidecars(ctx, pod, old)
				errs = append(errs, err)
				// If the removal is rejected, halt the upgrade. Otherwise every pod could end up running both
				// sidecars.
				failed = failed || dynamiccontainers.IsRejected(err)
			} else if failure != nil {
				failed = true
				errs = append(errs, c.rollBack(ctx, pod, failure))
			} else if next == 0 || remaining < next {
				next = remaining
			}
			available = available && ready
		case pod.Annotations[FailedAnnotation] == c.Container.Name:
			failed, state.failedPod = true, pod.Name
		default:
			toUpgrade = append(toUpgrade, pod)
		}
		if !available {
			unavailable++
		}
	}
	if state.remaining = len(toUpgrade); c.lastLogged == nil || *c.lastLogged != state {
		c.lastLogged = &state
		klog.FromContext(ctx).Info("Upgrade progress", "selectedPods", state.selected, "remainingPods", state.remaining, "failedPod", state.failedPod)
	}
	for _, pod := range toUpgrade {
		// Upgrade no more pods after a failure, because it is likely to repeat. MaxUnavailable limits
		// only ready pods, because upgrading a pod that is not ready does not reduce availability.
		if failed || isReady(pod) && unavailable >= c.MaxUnavailable {
			continue
		}
		err := c.addNewSidecar(ctx, pod)
		errs = append(errs, err)
		if isReady(pod) && !dynamiccontainers.IsRejected(err) {
			unavailable++
		}
	}
	return next, errors.Join(errs...)
}

// progress returns whether the new sidecar is ready. If it is not, progress also returns the time
// left until the timeout, or the cause of the failure.
func (c *Controller) progress(pod *v1.Pod) (ready bool, remaining time.Duration, failure error) {
	remaining = c.Timeout
	// The timeout applies only after the kubelet has observed the update, so that an unreachable node
	// does not cause a rollback.
	if pod.Status.ObservedGeneration >= pod.Generation {
		if _, ok := c.startTimes[pod.UID]; !ok {
			c.startTimes[pod.UID] = time.Now()
		}
		remaining -= time.Since(c.startTimes[pod.UID])
	}
	ready, failure = dynamiccontainers.Ready(pod, c.Container.Name)
	if f := (*dynamiccontainers.Failure)(nil); errors.As(failure, &f) && f.Retryable {
		// Let the kubelet retry until the timeout.
		failure = nil
	}
	if !ready && failure == nil && remaining <= 0 {
		failure = fmt.Errorf("container %q is not ready after %s: %s", c.Container.Name, c.Timeout, cmp.Or(dynamiccontainers.Explain(pod, c.Container.Name), "its probes have not succeeded"))
	}
	return ready, remaining, failure
}

// addNewSidecar adds the new sidecar and leaves the old sidecar running.
func (c *Controller) addNewSidecar(ctx context.Context, pod *v1.Pod) error {
	klog.FromContext(ctx).Info("Adding the new sidecar", "pod", klog.KObj(pod), "container", c.Container.Name)
	return c.cacheResult(c.dynamicClient.Apply(ctx, pod, c.Container))
}

func (c *Controller) removeOldSidecars(ctx context.Context, pod *v1.Pod, old []string) error {
	klog.FromContext(ctx).Info("New sidecar is ready, removing the old sidecar", "pod", klog.KObj(pod), "containers", old)
	return c.cacheResult(c.dynamicClient.Remove(ctx, pod, old...))
}

// rollBack removes the new sidecar and annotates the pod in a single update, so that a restarted
// controller does not retry the upgrade.
func (c *Controller) rollBack(ctx context.Context, pod *v1.Pod, cause error) error {
	klog.FromContext(ctx).Error(cause, "Failed to upgrade the sidecar, rolling back", "pod", klog.KObj(pod))
	patch, err := json.Marshal(map[string]any{
		"metadata": map[string]any{"uid": pod.UID, "annotations": map[string]string{FailedAnnotation: c.Container.Name}},
		"spec":     map[string]any{"containers": []any{map[string]string{"name": c.Container.Name, "$patch": "delete"}}},
	})
	if err != nil {
		return err
	}
	options := metav1.PatchOptions{FieldManager: c.dynamicClient.FieldManager}
	return c.cacheResult(c.client.CoreV1().Pods(pod.Namespace).Patch(ctx, pod.Name, types.StrategicMergePatchType, patch, options, "dynamic"))
}

// cacheResult adds the result of a successful update to podCache, and returns err.
func (c *Controller) cacheResult(pod *v1.Pod, err error) error {
	if err == nil {
		c.podCache.Mutation(pod)
	}
	return err
}

// oldSidecars returns the names of the previous sidecar versions in the pod. It excludes sidecars
// that are listed after the new sidecar, because they belong to a later upgrade.
func (c *Controller) oldSidecars(pod *v1.Pod) []string {
	var names []string
	for _, container := range pod.Spec.Containers {
		if container.Name == c.Container.Name {
			break
		}
		if strings.HasPrefix(container.Name, c.Prefix) {
			names = append(names, container.Name)
		}
	}
	return names
}

func isReady(pod *v1.Pod) bool {
	return slices.ContainsFunc(pod.Status.Conditions, func(condition v1.PodCondition) bool {
		return condition.Type == v1.PodReady && condition.Status == v1.ConditionTrue
	})
}
