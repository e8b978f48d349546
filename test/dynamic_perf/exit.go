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
	"strings"
	"time"

	v1 "k8s.io/api/core/v1"
	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"
	"k8s.io/klog/v2"
)

// sleepAndPrintTime prints the time as its last instruction.
var sleepAndPrintTime = []string{"sh", "-c", "sleep 0.5; echo $EPOCHREALTIME"}

// exit measures how long the container runtime and the API need to report that a container exited.
func (b *benchmark) exit(ctx context.Context) error {
	const name = "exit"
	pods, err := b.createPods(ctx, 1, 1)
	if err != nil {
		return err
	}
	// Discard the client's log, which would report the end of the stream as an error.
	streamCtx, cancel := context.WithCancelCause(klog.NewContext(ctx, klog.Logger{}))
	defer cancel(nil)
	events := make(chan *runtimeapi.ContainerEventResponse, 1000)
	go func() { cancel(b.runtime.GetContainerEvents(streamCtx, events, nil)) }()

	err = b.repeat(ctx, name, func() error {
		ctx, cancel := b.withTimeout(streamCtx)
		defer cancel()
		container := b.newContainer("w", sleepAndPrintTime)
		container.RestartPolicy = new(v1.ContainerRestartPolicyNever)
		if _, _, err := b.patch(ctx, pods[0], "dynamic", map[string]any{"spec": map[string]any{"containers": []v1.Container{container}}}); err != nil {
			return err
		}
		seen, err := b.watcher.waitRunning(ctx, pods[0], container.Name)
		if err != nil {
			return err
		}
		reported, err := waitForStopEvent(ctx, events, seen.id)
		if err != nil {
			return err
		}
		if seen, err = b.watcher.waitTerminated(ctx, pods[0], container.Name); err != nil {
			return err
		}
		reached, err := b.runtimeMilestones(ctx, seen.id)
		if err != nil {
			return err
		}
		// The container's only output is from its last instruction.
		s, err := newSample(opExit, reached[milestoneFirstInstruction], map[milestone]time.Time{milestoneStopReturned: reported, milestoneTerminated: seen.terminated})
		if err != nil {
			return err
		}
		b.report.add(name, opExit, s)
		_, _, err = b.requestRemoval(ctx, pods[0], container.Name)
		return err
	})
	if err != nil {
		return err
	}
	return b.deletePods(ctx, pods...)
}

// waitForStopEvent returns the time at which the container's stop event arrived.
func waitForStopEvent(ctx context.Context, events <-chan *runtimeapi.ContainerEventResponse, id string) (time.Time, error) {
	for {
		select {
		case event := <-events:
			if event.ContainerEventType == runtimeapi.ContainerEventType_CONTAINER_STOPPED_EVENT && strings.HasSuffix(id, event.ContainerId) {
				return time.Now(), nil
			}
		case <-ctx.Done():
			return time.Time{}, fmt.Errorf("the container runtime sent no stop event for %s: %w", id, context.Cause(ctx))
		}
	}
}
