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
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/resourceversion"
	"k8s.io/kubectl/pkg/util/podutils"

	"dynamic-containers/client/dynamiccontainers"
	"dynamic-containers/client/internal/swap"
)

// minCanaryTime is how long one pod must stay healthy with a change before a second pod gets it,
// unless the pod's readiness probes need longer to fail. "swap" has the same minimum.
const minCanaryTime = 10 * time.Second

// verifyBefore returns nil if the pods that are done allow the change of the next pod.
func (s *sequence) verifyBefore(ctx context.Context, next *corev1.Pod) error {
	needsCanary := !s.hasCanaryPassed && !s.isDryRun() && !s.change.isInSpec(next)
	if !needsCanary || len(s.done) == 0 {
		return s.verify(ctx, 0)
	}
	canary := s.done[len(s.done)-1]
	period := max(minCanaryTime, swap.ReadinessTime(canary))
	fmt.Fprintf(s.o.ErrOut, "waiting %v to see that pod %s stays healthy\n", period, canary.Name) //nolint:errcheck
	if err := s.verify(ctx, period); err != nil {
		return err
	}
	// A pod that was deleted proves nothing, so the next one takes its place.
	current := s.watch.Current(canary)
	s.hasCanaryPassed = current != nil && current.DeletionTimestamp == nil
	return nil
}

// verify watches the pods that are done for the period, and fails if one becomes unhealthy.
func (s *sequence) verify(ctx context.Context, period time.Duration) error {
	if s.isDryRun() {
		return nil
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
		if status != nil && status.State.Terminated != nil && status.State.Terminated.ExitCode == 0 {
			return fmt.Errorf("container %s has exited with code 0; for a task, use --wait=exit%s", c.container, removalAdvice(nil, current, c.container))
		}
		isSameAttempt := status != nil && before != nil && status.ContainerID == before.ContainerID
		if !isSameAttempt || !status.Ready {
			return fmt.Errorf("container %s did not stay ready%s%s", c.container, logsAdvice(current, c.container), removalAdvice(nil, current, c.container))
		}
	}
	if podutils.IsPodReady(done) && !podutils.IsPodReady(current) {
		return errors.New("the pod did not stay ready after the update")
	}
	return nil
}
