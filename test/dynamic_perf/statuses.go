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

package main

import (
	"context"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"
	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	podutil "k8s.io/kubernetes/pkg/api/v1/pod"
)

const (
	readinessGate v1.PodConditionType = "example.com/benchmark"
	// readinessPeriod is long, because each change of readiness uses the kubelet's rate limit too.
	readinessPeriod = 7 * time.Second
)

// statuses raises the rate of churn until the additions miss the SLO. Meanwhile, it measures how
// long the kubelet takes to report the readiness of a pod that does not use the feature.
func (b *benchmark) statuses(ctx context.Context) error {
	pods, err := b.createPods(ctx, b.options.churnPods[0], b.options.churnSize)
	if err != nil {
		return err
	}
	ordinary := b.newPod(1)
	ordinary.Spec.ReadinessGates = []v1.PodReadinessGate{{ConditionType: readinessGate}}
	if _, err := b.create(ctx, ordinary); err != nil {
		return err
	}
	// The creation of the pods has used up the kubelet's burst.
	if _, err := b.settle(ctx, "statuses"); err != nil {
		return err
	}
	highest := 0.0
	for _, rate := range slices.Sorted(slices.Values(b.options.churnRates)) {
		sustained, err := b.statusesAt(ctx, pods, ordinary.Name, rate)
		if err != nil {
			return err
		}
		if !sustained {
			break
		}
		highest = rate
	}
	b.report.summary = append(b.report.summary, summaryRow{"HighestRate", highest, unitRate})
	return b.deletePods(ctx, append(pods, ordinary.Name)...)
}

func (b *benchmark) statusesAt(ctx context.Context, pods []string, ordinary string, rate float64) (sustained bool, err error) {
	name := fmt.Sprintf("statuses at %g/s", rate)
	cycles := b.newCycles(pods)
	times := poisson(rate, b.options.churnDuration)
	var started int
	var readiness []time.Duration
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() (err error) {
		started, _, err = runOpenLoop(ctx, times, cycles.inFlightLimit(rate), cycles.run, func(int) error { return nil })
		return err
	})
	group.Go(func() error {
		for start := time.Now(); len(readiness) == 0 || time.Since(start)+readinessPeriod < b.options.churnDuration; {
			if err := sleep(ctx, min(readinessPeriod, b.options.churnDuration)); err != nil {
				return err
			}
			took, err := b.toggleReadiness(ctx, ordinary)
			if err != nil {
				return err
			}
			readiness = append(readiness, took)
		}
		return nil
	})
	if err := group.Wait(); err != nil {
		return false, fmt.Errorf("scenario %q: %w", name, err)
	}
	cycles.report(name)
	b.report.summarizeLatency(fmt.Sprintf("Running/rate=%g", rate), name, opAdd, milestoneRunning)
	b.report.summary = append(b.report.summary, summaryRow{fmt.Sprintf("OrdinaryReadinessMax/rate=%g", rate), slices.Max(readiness).Seconds(), unitLatency})
	return started == len(times) && cycles.meetSLO(), nil
}

// toggleReadiness inverts the pod's readiness gate, and returns the time until its condition Ready
// has followed. Unlike a probe, a gate has no period.
func (b *benchmark) toggleReadiness(ctx context.Context, pod string) (time.Duration, error) {
	ctx, cancel := b.withTimeout(ctx)
	defer cancel()
	wasReady := podutil.IsPodReady(b.watcher.latest(pod))
	status := v1.ConditionTrue
	if wasReady {
		status = v1.ConditionFalse
	}
	patch := fmt.Appendf(nil, `{"status":{"conditions":[{"type":%q,"status":%q}]}}`, readinessGate, status)
	start := time.Now()
	if _, err := b.client.CoreV1().Pods(b.namespace).Patch(ctx, pod, types.StrategicMergePatchType, patch, metav1.PatchOptions{}, "status"); err != nil {
		return 0, fmt.Errorf("set the readiness gate of pod %s: %w", pod, err)
	}
	if err := b.watcher.wait(ctx, pod, func(seen *watchedPod) bool { return podutil.IsPodReady(seen.latest) != wasReady }); err != nil {
		return 0, fmt.Errorf("the readiness of pod %s has not followed its gate: %w", pod, err)
	}
	return time.Since(start), nil
}
