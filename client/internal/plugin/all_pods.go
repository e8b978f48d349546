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
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/resourceversion"
	cmdutil "k8s.io/kubectl/pkg/cmd/util"
	"k8s.io/kubectl/pkg/util/podutils"

	"dynamic-containers/client/dynamiccontainers"
	"dynamic-containers/client/internal/swap"
)

// canaryTime is how long an added container must stay ready in one pod before a second pod gets it.
// It equals the shortest verification of "swap".
const canaryTime = 10 * time.Second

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

	// waiting has the pods that are not done, beginning with the current one.
	waiting []*corev1.Pod
	// done has the other pods, as they were when they were done.
	done []*corev1.Pod
}

// newSequence selects the pods. Its watch ends with the context.
func (o *updateOptions) newSequence(ctx context.Context, cluster *swap.Cluster, change podChange) (*sequence, error) {
	watch, err := cluster.Watch(ctx)
	if err != nil {
		return nil, err
	}
	s := &sequence{o: o, change: change, watch: watch}
	for _, pod := range watch.Pods() {
		if dynamiccontainers.AcceptsUpdates(pod) {
			s.waiting = append(s.waiting, pod)
		} else if !isTerminating(pod) {
			o.warn("pod %s is skipped, because it is not running; repeat this command after it has started", pod.Name)
		}
	}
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

var errNoPods = errors.New("no running pods")

// run changes the pods, and stops at the first failure.
func (s *sequence) run(ctx context.Context) error {
	s.o.warn("only running pods are changed; new replicas follow their pod template")
	hasCanaryPassed := false
	for ; len(s.waiting) > 0; s.waiting = s.waiting[1:] {
		var period time.Duration
		if !hasCanaryPassed && len(s.done) > 0 && !s.change.isInSpec(s.waiting[0]) {
			hasCanaryPassed, period = true, canaryTime
		}
		if err := s.verify(ctx, period); err != nil {
			return s.withSummary(err)
		}
		if err := s.changeNext(ctx); err != nil {
			name := s.waiting[0].Name
			s.waiting = s.waiting[1:]
			return s.withSummary(fmt.Errorf("pod %s: %w", name, err))
		}
	}
	if err := s.verify(ctx, startGrace); err != nil {
		return s.withSummary(err)
	}
	return nil
}

func (s *sequence) isDryRun() bool {
	return s.o.DryRunStrategy != cmdutil.DryRunNone
}

// changeNext changes the first waiting pod.
func (s *sequence) changeNext(ctx context.Context) error {
	pod := s.waiting[0]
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

func (s *sequence) waitForAvailability(ctx context.Context, pod *corev1.Pod) error {
	ctx, cancel := s.o.withTimeout(ctx)
	defer cancel()
	progress := newProgress(s.o.ErrOut)
	defer progress.stop()
	return s.watch.WaitForAvailability(ctx, pod, func(cause string) { progress.set(fmt.Sprintf("pod/%s: waiting, because %s", pod.Name, cause)) })
}

// verify returns an error if a pod that is done has become unhealthy. If a container must stay
// ready, verify keeps watching for the period.
func (s *sequence) verify(ctx context.Context, period time.Duration) error {
	if s.isDryRun() {
		return nil
	}
	if !s.change.mustStayReady {
		period = 0
	}
	if period == canaryTime {
		fmt.Fprintf(s.o.ErrOut, "waiting %v to see that container %s stays ready\n", period, s.change.container) //nolint:errcheck
	}
	for end := time.Now().Add(period); ; {
		for i, pod := range s.done {
			if err := s.change.regression(pod, s.watch.Current(pod)); err != nil {
				s.done = slices.Delete(s.done, i, i+1)
				return fmt.Errorf("pod %s: %w", pod.Name, err)
			}
		}
		if !time.Now().Before(end) {
			return nil
		}
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-s.watch.Changed():
		case <-time.After(time.Until(end)):
		}
	}
}

// regression returns an error if the pod is less healthy than when it was done. current is nil if
// the pod was deleted, which scaling also does.
func (c podChange) regression(done, current *corev1.Pod) error {
	if current == nil || current.DeletionTimestamp != nil || current.Status.Phase == corev1.PodSucceeded {
		return nil
	}
	// The watch can lag behind the requests of the change.
	if order, _ := resourceversion.CompareResourceVersion(current.ResourceVersion, done.ResourceVersion); order < 0 {
		return nil
	}
	if c.mustStayReady {
		before, status := dynamiccontainers.FindStatus(done, c.container), dynamiccontainers.FindStatus(current, c.container)
		if status == nil || before == nil || !status.Ready || status.ContainerID != before.ContainerID {
			return fmt.Errorf("container %s did not stay ready%s%s", c.container, logsAdvice(current, c.container), removalAdvice(nil, current, c.container))
		}
	}
	if podutils.IsPodReady(done) && !podutils.IsPodReady(current) {
		return errors.New("the pod did not stay ready after the update")
	}
	return nil
}

// withSummary appends the state of the other pods to the error of one.
func (s *sequence) withSummary(err error) error {
	list := func(pods []*corev1.Pod) string {
		var names []string
		for _, pod := range pods {
			names = append(names, pod.Name)
		}
		return cmp.Or(strings.Join(names, ", "), none)
	}
	return fmt.Errorf("%w\nDone: %s\nNot started: %s", err, list(s.done), list(s.waiting))
}
