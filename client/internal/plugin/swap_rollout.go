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
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"
	cmdutil "k8s.io/kubectl/pkg/cmd/util"
	"k8s.io/kubectl/pkg/polymorphichelpers"

	"dynamic-containers/client/dynamiccontainers"
)

// completeWorkload creates the client, and selects the pods of TYPE/NAME unless Selector is set.
func (o *SwapOptions) completeWorkload(f cmdutil.Factory, name string) (err error) {
	if err := o.completeClient(f); err != nil {
		return err
	}
	if o.Namespace, _, err = f.ToRawKubeConfigLoader().Namespace(); err != nil || o.Selector != "" {
		return err
	}
	if o.Workload, err = getObject(f, name); err != nil {
		return err
	}
	if pod, ok := o.Workload.(*corev1.Pod); ok {
		o.Pod, err = o.Client.Pods.Pods(o.Namespace).Get(context.Background(), pod.Name, metav1.GetOptions{})
		return err
	}
	_, selector, err := polymorphichelpers.SelectorsForObject(o.Workload)
	if err != nil {
		return fmt.Errorf("cannot select the pods of %s: %w; use --selector", name, err)
	}
	o.Selector = selector.String()
	// The function only reads the template. It fails for a Service, which has none.
	_, _ = polymorphichelpers.UpdatePodSpecForObjectFn(o.Workload, func(template *corev1.PodSpec) error {
		if dynamiccontainers.FindContainer(template.Containers, o.OldName) != nil {
			o.warn("the pod template of %s is not changed, so new pods still get container %s", name, o.OldName)
		}
		return nil
	})
	return nil
}

// belongsTo returns false if the workload does not control the pod. Selectors can overlap.
func belongsTo(pod *corev1.Pod, workload runtime.Object) bool {
	switch workload := workload.(type) {
	case nil, *corev1.Service:
		return true
	case *appsv1.Deployment:
		// Comparing names needs no permission to list ReplicaSets.
		owner := metav1.GetControllerOf(pod)
		return owner != nil && owner.Name == workload.Name+"-"+pod.Labels[appsv1.DefaultDeploymentUniqueLabelKey]
	default:
		return metav1.IsControlledBy(pod, workload.(metav1.Object))
	}
}

// rollout is the progress of a swap in several pods.
type rollout struct {
	*SwapOptions

	// mutex guards the output streams and the fields below.
	mutex    sync.Mutex
	seen     sets.Set[types.UID]
	started  int
	swapped  int
	failures []error
}

// rollOut replaces the container in every selected pod, including pods that are created meanwhile.
// After a failure, it completes the pods in progress and starts no others.
func (o *SwapOptions) rollOut(ctx context.Context) error {
	r := &rollout{SwapOptions: o, seen: sets.New[types.UID]()}
	for len(r.failures) == 0 {
		pods, err := r.listUnseenPods(ctx)
		if err != nil {
			r.failures = append(r.failures, err)
		} else if r.seen.Len() == 0 {
			return fmt.Errorf("no pods in namespace %s match the selector %s", o.Namespace, o.Selector)
		} else if len(pods) == 0 {
			return nil
		}
		var swaps sync.WaitGroup
		slots := make(chan struct{}, o.MaxConcurrency)
		for i := range pods {
			if slots <- struct{}{}; ctx.Err() != nil || !r.begin(&pods[i]) {
				break
			}
			swaps.Go(func() {
				defer func() { <-slots }()
				r.swap(ctx, &pods[i])
			})
		}
		swaps.Wait()
	}
	return fmt.Errorf("%w\n%d of %d pods have container %s. To resume, run the command again", errors.Join(r.failures...), r.swapped, r.seen.Len(), o.NewName)
}

// listUnseenPods returns the active pods that no earlier call has returned, sorted by name.
func (r *rollout) listUnseenPods(ctx context.Context) ([]corev1.Pod, error) {
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	list, err := r.Client.Pods.Pods(r.Namespace).List(ctx, metav1.ListOptions{LabelSelector: r.Selector})
	if err != nil {
		return nil, err
	}
	pods := slices.DeleteFunc(list.Items, func(pod corev1.Pod) bool {
		return r.seen.Has(pod.UID) || isTerminating(&pod) || !belongsTo(&pod, r.Workload)
	})
	for i := range pods {
		r.seen.Insert(pods[i].UID)
	}
	slices.SortFunc(pods, func(a, b corev1.Pod) int { return cmp.Compare(a.Name, b.Name) })
	return pods, nil
}

// begin reports that the pod is next. It returns false if another pod has failed.
func (r *rollout) begin(pod *corev1.Pod) bool {
	r.mutex.Lock()
	defer r.mutex.Unlock()
	if len(r.failures) > 0 {
		return false
	}
	r.started++
	fmt.Fprintf(r.ErrOut, "pod/%s: pod %d of %d\n", pod.Name, r.started, r.seen.Len()) //nolint:errcheck
	return true
}

// swap replaces the container in the pod, and records the result.
func (r *rollout) swap(ctx context.Context, listed *corev1.Pod) {
	errOut := &podWriter{r, listed.Name}
	var result string
	pod, err := r.waitUntilRunning(ctx, listed, errOut)
	if err == nil {
		pod, result, err = r.swapPod(ctx, pod, errOut)
	}
	// A scale-down is not a failure of the new container.
	if err != nil {
		if _, getErr := r.get(ctx, listed); errors.Is(getErr, errPodDeleted) {
			fmt.Fprintln(errOut, "skipped, because the pod was deleted") //nolint:errcheck
			return
		}
	}

	r.mutex.Lock()
	defer r.mutex.Unlock()
	if err == nil {
		if r.swapped++; r.swapped > 1 && *r.PrintFlags.OutputFormat == "yaml" {
			fmt.Fprintln(r.Out, "---") //nolint:errcheck
		}
		err = r.print(pod, "%s", result)
	}
	if err != nil {
		r.failures = append(r.failures, fmt.Errorf("pod %s: %w", listed.Name, err))
	}
}

var errPodDeleted = errors.New("the pod was deleted")

// get returns the current version of the pod, or errPodDeleted.
func (r *rollout) get(ctx context.Context, pod *corev1.Pod) (*corev1.Pod, error) {
	current, err := r.Client.Pods.Pods(pod.Namespace).Get(ctx, pod.Name, metav1.GetOptions{})
	if apierrors.IsNotFound(err) || err == nil && (current.UID != pod.UID || current.DeletionTimestamp != nil) {
		return nil, errPodDeleted
	}
	return current, err
}

// waitUntilRunning returns the current version of the pod, after its phase allows updates.
func (r *rollout) waitUntilRunning(ctx context.Context, pod *corev1.Pod, errOut io.Writer) (*corev1.Pod, error) {
	pod, err := r.get(ctx, pod)
	if err != nil {
		return nil, err
	}
	options := r.updateOptions
	options.ErrOut = errOut
	return options.wait(ctx, pod, pod.Spec.Containers[0].Name, func(pod *corev1.Pod, _ string) (bool, error) {
		return pod.Status.Phase == corev1.PodRunning, nil
	})
}

// podWriter prefixes each message with the name of a pod.
type podWriter struct {
	*rollout
	name string
}

func (w *podWriter) Write(message []byte) (int, error) {
	w.mutex.Lock()
	defer w.mutex.Unlock()
	_, err := fmt.Fprintf(w.ErrOut, "pod/%s: %s", w.name, message)
	return len(message), err
}
