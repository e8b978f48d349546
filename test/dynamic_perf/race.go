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
	"math/rand/v2"
	"time"

	"golang.org/x/sync/errgroup"
	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	resourcehelper "k8s.io/component-helpers/resource"
	"k8s.io/klog/v2"
	podutil "k8s.io/kubernetes/pkg/api/v1/pod"
)

// raceSpread is the maximum time between the two racing requests.
const raceSpread = 50 * time.Millisecond

// race measures how often the kubelet rejects a scheduled pod because an update to another pod
// consumed the capacity that the scheduler considered free. In each round, a new pod and a running
// pod both request all free CPU on the node at nearly the same time.
func (b *benchmark) race(ctx context.Context) error {
	for _, change := range []struct {
		name string
		// acquire requests additional CPU for the pod and waits until the kubelet has applied the update.
		// It returns a function that releases the CPU.
		acquire func(ctx context.Context, pod string, cpu resource.Quantity) (release func(ctx context.Context) error, err error)
	}{
		{"an added container", b.acquireByContainer},
		{"a resize", b.acquireByResize},
	} {
		target, err := b.createPods(ctx, 1, 1)
		if err != nil {
			return err
		}
		free, err := b.freeCPU(ctx)
		if err != nil {
			return err
		}
		name := "race with " + change.name
		klog.FromContext(ctx).Info("Measuring", "scenario", name, "freeCPU", free.String())
		rounds := 0
		bound := 0
		rejected := 0
		for end := time.Now().Add(b.options.churnDuration); time.Now().Before(end); rounds++ {
			var release func(ctx context.Context) error
			var isBound, isRejected bool
			podFirst := rand.N(2*raceSpread) - raceSpread
			group, groupCtx := errgroup.WithContext(ctx)
			group.Go(func() (err error) {
				time.Sleep(podFirst)
				release, err = change.acquire(groupCtx, target[0], free)
				return err
			})
			group.Go(func() (err error) {
				time.Sleep(-podFirst)
				isBound, isRejected, err = b.tryPod(groupCtx, free)
				return err
			})
			if err := group.Wait(); err != nil {
				return fmt.Errorf("scenario %q: %w", name, err)
			}
			if err := release(ctx); err != nil {
				return fmt.Errorf("scenario %q: %w", name, err)
			}
			if isBound {
				bound++
			}
			if isRejected {
				rejected++
			}
		}
		b.report.measure(name, "rounds", float64(rounds), "")
		b.report.measure(name, "pods bound", float64(bound), "")
		b.report.measure(name, "pods rejected by the node", float64(rejected), "")
		if err := b.deletePods(ctx, target...); err != nil {
			return err
		}
	}
	return nil
}

// tryPod creates a pod, waits until it is running, rejected or unschedulable, and deletes it.
func (b *benchmark) tryPod(ctx context.Context, cpu resource.Quantity) (isBound, isRejected bool, err error) {
	ctx, cancel := b.withTimeout(ctx)
	defer cancel()
	pod := b.newPod(1)
	pod.Spec.Containers[0].Resources.Requests[v1.ResourceCPU] = cpu
	if _, err := b.client.CoreV1().Pods(b.namespace).Create(ctx, pod, metav1.CreateOptions{}); err != nil {
		return false, false, fmt.Errorf("create pod %s: %w", pod.Name, err)
	}
	err = b.watcher.wait(ctx, pod.Name, func(seen *watchedPod) bool {
		isBound = seen.latest.Spec.NodeName != ""
		isRejected = seen.latest.Status.Phase == v1.PodFailed
		_, scheduled := podutil.GetPodCondition(&seen.latest.Status, v1.PodScheduled)
		isUnschedulable := scheduled != nil && scheduled.Reason == v1.PodReasonUnschedulable
		return isRejected || isUnschedulable || seen.latest.Status.Phase == v1.PodRunning
	})
	if err != nil {
		return false, false, fmt.Errorf("wait for pod %s: %w", pod.Name, err)
	}
	return isBound, isRejected, b.deletePods(ctx, pod.Name)
}

func (b *benchmark) acquireByContainer(ctx context.Context, pod string, cpu resource.Quantity) (func(ctx context.Context) error, error) {
	container := b.newContainer("w", printTimeAndSleep)
	container.Resources.Requests[v1.ResourceCPU] = cpu
	if _, _, err := b.addContainers(ctx, pod, []v1.Container{container}); err != nil {
		return nil, err
	}
	return func(ctx context.Context) error {
		_, err := b.remove(ctx, pod, container.Name)
		return err
	}, nil
}

func (b *benchmark) acquireByResize(ctx context.Context, pod string, cpu resource.Quantity) (func(ctx context.Context) error, error) {
	original := resource.MustParse(cpuRequest)
	total := original.DeepCopy()
	total.Add(cpu)
	release := func(ctx context.Context) error {
		_, err := b.resize(ctx, pod, original)
		return err
	}
	_, err := b.resize(ctx, pod, total)
	return release, err
}

// freeCPU returns the node's allocatable CPU minus the requests of its pods.
func (b *benchmark) freeCPU(ctx context.Context) (resource.Quantity, error) {
	node, err := b.client.CoreV1().Nodes().Get(ctx, b.options.node, metav1.GetOptions{})
	if err != nil {
		return resource.Quantity{}, fmt.Errorf("get the node: %w", err)
	}
	pods, err := b.client.CoreV1().Pods("").List(ctx, metav1.ListOptions{FieldSelector: "spec.nodeName=" + b.options.node})
	if err != nil {
		return resource.Quantity{}, fmt.Errorf("list the pods of the node: %w", err)
	}
	free := node.Status.Allocatable.Cpu().DeepCopy()
	for i := range pods.Items {
		if !podutil.IsPodTerminal(&pods.Items[i]) {
			requests := resourcehelper.PodRequests(&pods.Items[i], resourcehelper.PodResourcesOptions{UseStatusResources: true})
			free.Sub(*requests.Cpu())
		}
	}
	return free, nil
}
