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
)

// fillConcurrency is the number of concurrent requests that fill and empty a pod.
const fillConcurrency = 8

// manyContainers measures a cycle in pods of each size, along with the floors that the container
// runtime and the API server set at that size.
func (b *benchmark) manyContainers(ctx context.Context) error {
	for _, size := range b.options.containers {
		name := fmt.Sprintf("%d containers in the pod", size)
		pods, err := b.createPods(ctx, 1, size)
		if err != nil {
			return err
		}
		err = b.repeat(ctx, name, func() error {
			started, stopped, err := b.baselineInPod(ctx, pods[0], 1)
			if err != nil {
				return err
			}
			b.report.add(name, opBaseline, started)
			b.report.add(name, opStopBaseline, stopped)
			if err := b.pause(ctx); err != nil {
				return err
			}
			if err := b.addAndRemove(ctx, name, pods[0]); err != nil {
				return err
			}
			return b.smallestWrites(ctx, name, pods[0])
		})
		if err != nil {
			return err
		}
		// This is the serialized size in etcd, including retained statuses.
		b.report.measure(name, "size of the pod", float64(b.watcher.latest(pods[0]).Size()), "bytes")
		b.report.summarizeLatency(fmt.Sprintf("Add/containers=%d", size), name, opAdd, milestoneFirstInstruction)
		if err := b.emptyInBatches(ctx, pods[0]); err != nil {
			return err
		}
		if err := b.deletePods(ctx, pods...); err != nil {
			return err
		}
	}
	return nil
}

// emptyInBatches removes all containers of a pod but the first. The deletion of a large pod can
// hang on Kubernetes 1.38, which stops all containers at once.
func (b *benchmark) emptyInBatches(ctx context.Context, pod string) error {
	var names []string
	for _, c := range b.watcher.latest(pod).Spec.Containers[1:] {
		names = append(names, c.Name)
	}
	for batch := range slices.Chunk(names, fillConcurrency) {
		if _, err := b.remove(ctx, pod, batch...); err != nil {
			return err
		}
	}
	return nil
}

// smallestWrites measures a label patch, and status patches that change one container and change it
// back. Like the kubelet's, they have the whole list of statuses, which has no merge key.
func (b *benchmark) smallestWrites(ctx context.Context, scenario, pod string) error {
	statuses := b.watcher.latest(pod).Status.ContainerStatuses
	changed := slices.Clone(statuses)
	changed[0].Image = "changed"
	for _, write := range []struct {
		op          operation
		subresource string
		patch       map[string]any
	}{
		{opLabel, "", map[string]any{"metadata": map[string]any{"labels": map[string]string{"sample": b.newName("s")}}}},
		{opStatus, "status", map[string]any{"status": map[string]any{"containerStatuses": changed}}},
		{opStatus, "status", map[string]any{"status": map[string]any{"containerStatuses": statuses}}},
	} {
		if err := b.pause(ctx); err != nil {
			return err
		}
		start, accepted, err := b.patch(ctx, pod, write.subresource, write.patch)
		if err != nil {
			return err
		}
		b.report.add(scenario, write.op, sample{milestoneAccepted: accepted.Sub(start)})
	}
	return nil
}

// fill adds containers to a pod with one request each, as Ray and Slurm do, and then removes them
// in the same way. Each milestone is measured until the last container reaches it.
func (b *benchmark) fill(ctx context.Context) error {
	name := fmt.Sprintf("fill with %d containers", b.options.fill)
	pods, err := b.createPods(ctx, 2, 1)
	if err != nil {
		return err
	}
	if err := b.fillBaseline(ctx, name, pods[0]); err != nil {
		return fmt.Errorf("scenario %q, runtime baseline: %w", name, err)
	}
	if err := b.deletePods(ctx, pods[0]); err != nil {
		return err
	}
	if err := b.pause(ctx); err != nil {
		return err
	}

	pod := pods[1]
	ctx, cancel := b.withTimeout(ctx)
	defer cancel()
	containers := b.newSmallContainers(b.options.fill)
	start, accepted, err := forEachConcurrently(containers, func(c v1.Container) error {
		_, _, err := b.patch(ctx, pod, "dynamic", map[string]any{"spec": map[string]any{"containers": []v1.Container{c}}})
		return err
	})
	if err != nil {
		return err
	}
	var added []sample
	for _, c := range containers {
		s, err := b.observeStart(ctx, opAdd, start, accepted, pod, c.Name)
		if err != nil {
			return err
		}
		added = append(added, s)
	}
	b.report.add(name, opAdd, slowest(added))
	if err := b.pause(ctx); err != nil {
		return err
	}

	start, accepted, err = forEachConcurrently(containers, func(c v1.Container) error {
		_, _, err := b.requestRemoval(ctx, pod, c.Name)
		return err
	})
	if err != nil {
		return err
	}
	isRunning := func(s v1.ContainerStatus) bool { return s.State.Running != nil }
	err = b.watcher.wait(ctx, pod, func(seen *watchedPod) bool {
		// The statuses are sorted by name, and the original container is the first.
		return !slices.ContainsFunc(seen.latest.Status.ContainerStatuses[1:], isRunning)
	})
	if err != nil {
		return fmt.Errorf("pod %s was not reported as empty: %w", pod, err)
	}
	b.report.add(name, opEmpty, sample{milestoneAccepted: accepted.Sub(start), milestoneTerminated: time.Since(start)})
	return b.deletePods(ctx, pod)
}

// fillBaseline measures what the container runtime alone needs to fill and empty a pod. The kubelet
// cannot be paused for that long, so the baseline is the sum of one round at each size.
func (b *benchmark) fillBaseline(ctx context.Context, scenario, pod string) error {
	filled, emptied := sample{}, sample{}
	for containers := range slices.Chunk(b.newSmallContainers(b.options.fill), fillConcurrency) {
		if err := b.pause(ctx); err != nil {
			return err
		}
		started, stopped, err := b.baselineInPod(ctx, pod, len(containers))
		if err != nil {
			return err
		}
		for milestone, d := range started {
			filled[milestone] += d
		}
		for milestone, d := range stopped {
			emptied[milestone] += d
		}
		if _, _, err := b.addContainers(ctx, pod, containers); err != nil {
			return err
		}
	}
	b.report.add(scenario, opBaseline, filled)
	b.report.add(scenario, opStopBaseline, emptied)
	return nil
}

func (b *benchmark) newSmallContainers(count int) (containers []v1.Container) {
	for range count {
		containers = append(containers, b.newSmallContainer("w"))
	}
	return containers
}

// forEachConcurrently sends a request for each container, fillConcurrency at a time. It returns the
// times before the first request and after the last response.
func forEachConcurrently(containers []v1.Container, request func(v1.Container) error) (start, accepted time.Time, err error) {
	var group errgroup.Group
	group.SetLimit(fillConcurrency)
	start = time.Now()
	for _, c := range containers {
		group.Go(func() error { return request(c) })
	}
	err = group.Wait()
	return start, time.Now(), err
}
