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
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"
	cmdutil "k8s.io/kubectl/pkg/cmd/util"
	"k8s.io/kubectl/pkg/util/podutils"

	"dynamic-containers/client/dynamiccontainers"
	"dynamic-containers/client/internal/swap"
)

// podChange is what "add" or "remove" does to each pod.
type podChange struct {
	// container names the change in messages.
	container string
	// mustStayReady is true if that container has to keep running.
	mustStayReady bool
	// isInSpec returns true if the pod needs no update.
	isInSpec func(*corev1.Pod) bool
	// isDisruptive returns true if the update can make the pod not Ready.
	isDisruptive func(*corev1.Pod) bool
	// apply updates the pod if necessary, waits for the kubelet, and prints the result.
	apply func(context.Context, *corev1.Pod) (*corev1.Pod, error)
}

// sequence applies a change to the selected pods, one at a time.
type sequence struct {
	o      *updateOptions
	change podChange
	watch  *swap.Watch

	// waiting has the pods that the sequence has not begun to change.
	waiting []*corev1.Pod
	// done has the changed pods, as they were when they were done.
	done []*corev1.Pod
	// hasCanaryPassed is true after one of those has stayed healthy for long enough.
	hasCanaryPassed bool
}

// newSequence selects the pods. Its watch ends with the context.
func (o *updateOptions) newSequence(ctx context.Context, cluster *swap.Cluster, change podChange) (*sequence, error) {
	watch, err := cluster.Watch(ctx)
	if err != nil {
		return nil, err
	}
	s := &sequence{o: o, change: change, watch: watch}
	s.waiting = slices.DeleteFunc(watch.Pods(), func(pod *corev1.Pod) bool { return !dynamiccontainers.AcceptsUpdates(pod) })
	if len(s.waiting) == 0 {
		return nil, fmt.Errorf("%w in namespace %s match %s%s", errNoPods, cluster.Namespace, cluster.Selector.LabelSelector, cluster.Selector.FieldSelector)
	}
	// A pod that has the change must prove it before another pod gets it. A pod that is not Ready is
	// next, because it would block the others, and the change may be its fix.
	rank := func(pod *corev1.Pod) int {
		return slices.Index([]bool{change.isInSpec(pod), !podutils.IsPodReady(pod), true}, true)
	}
	slices.SortFunc(s.waiting, func(a, b *corev1.Pod) int { return cmp.Or(cmp.Compare(rank(a), rank(b)), cmp.Compare(a.Name, b.Name)) })
	return s, nil
}

// run changes the pods, and stops at the first failure.
func (s *sequence) run(ctx context.Context) error {
	s.o.warn("only running pods are changed; new replicas follow their pod template")
	for len(s.waiting) > 0 {
		pod := s.waiting[0]
		if err := s.verifyBefore(ctx, pod); err != nil {
			return s.withSummary(err)
		}
		s.waiting = s.waiting[1:]
		if err := s.changePod(ctx, pod); err != nil {
			return s.withSummary(fmt.Errorf("pod %s: %w", pod.Name, err))
		}
	}
	if err := s.verify(ctx, startGrace); err != nil {
		return s.withSummary(err)
	}
	return s.incomplete()
}

func (s *sequence) isDryRun() bool {
	return s.o.DryRunStrategy != cmdutil.DryRunNone
}

func (s *sequence) changePod(ctx context.Context, pod *corev1.Pod) error {
	// 1. Wait until the pod may leave its Services.
	if !s.isDryRun() && !s.change.isInSpec(pod) && s.change.isDisruptive(pod) {
		if err := s.waitForAvailability(ctx, pod); err != nil {
			return fmt.Errorf("the pod was not updated, because the update can make it not ready: %w", err)
		}
	}

	// 2. Skip a pod that has terminated since the command began.
	before := s.watch.Current(pod)
	if before == nil || isTerminating(before) {
		return nil
	}

	// 3. Update the pod.
	pod, err := s.change.apply(ctx, before)
	if err != nil {
		return err
	}

	// 4. Wait until the status is current, and the pod is as ready as before.
	if !s.isDryRun() {
		pod, err = s.o.wait(ctx, pod, s.change.container, func(pod *corev1.Pod, _ string) (bool, error) {
			isAsReady := podutils.IsPodReady(pod) || !podutils.IsPodReady(before)
			isCurrent := pod.Status.ObservedGeneration >= pod.Generation
			// A removal can complete the pod.
			return (isAsReady && isCurrent) || pod.Status.Phase == corev1.PodSucceeded, nil
		})
		if err != nil {
			return fmt.Errorf("the pod is not ready after the update: %w", err)
		}
	}
	s.done = append(s.done, pod)
	return nil
}

// incomplete returns an error if a pod lacks the change because it was not running when the command
// began. During a rollout, that can be true of every pod.
func (s *sequence) incomplete() error {
	done := sets.New[types.UID]()
	for _, pod := range s.done {
		done.Insert(pod.UID)
	}
	missed := slices.DeleteFunc(s.watch.Pods(), func(pod *corev1.Pod) bool { return done.Has(pod.UID) || isTerminating(pod) || s.change.isInSpec(pod) })
	if len(missed) == 0 {
		return nil
	}
	return fmt.Errorf("pods that were not running when this command began lack the change (%s); after they have started, repeat the command", podNames(missed))
}

func (s *sequence) waitForAvailability(ctx context.Context, pod *corev1.Pod) error {
	ctx, cancel := s.o.withTimeout(ctx)
	defer cancel()
	progress := newProgress(s.o.ErrOut)
	defer progress.stop()
	return s.watch.WaitForAvailability(ctx, pod, func(cause string) { progress.set(fmt.Sprintf("pod/%s: waiting, because %s", pod.Name, cause)) })
}

// withSummary appends the state of the other pods to the error of one.
func (s *sequence) withSummary(err error) error {
	return fmt.Errorf("%w\nDone: %s\nNot started: %s", err, podNames(s.done), podNames(s.waiting))
}
