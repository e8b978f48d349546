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
	_ "embed"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/util/retry"
	"k8s.io/klog/v2"
	"k8s.io/kubernetes/pkg/features"
	"k8s.io/utils/ptr"
)

const (
	// simulatedLabel marks the simulated nodes. Its value is the namespace of the run.
	simulatedLabel = "dynamic-perf"
	// podsPerNode is the number of pods on each simulated node.
	podsPerNode = 5
	// writeLatencySLO is the Kubernetes SLO for the 99th percentile latency of single-object writes.
	writeLatencySLO = time.Second
	// maxConcurrentRequests limits concurrent requests while the nodes and pods are created.
	maxConcurrentRequests = 20
)

// kwokConfig makes kwok update the pod status when the containers change, as a kubelet would.
//
//go:embed kwok.yaml
var kwokConfig []byte

// controlPlane measures writes to pods/dynamic in a cluster with many nodes. kwok simulates the
// nodes, and reports containers as running without starting them.
func (b *benchmark) controlPlane(ctx context.Context) error {
	return b.withKwok(ctx, func(ctx context.Context) (err error) {
		defer func() { err = errors.Join(err, b.deleteSimulated(context.WithoutCancel(ctx))) }()
		pods, err := b.createSimulated(ctx)
		if err != nil {
			return err
		}
		highest := 0.0
		for _, rate := range b.options.churnRates {
			sustained, err := b.writeAt(ctx, fmt.Sprintf("changes of %g/s in %d nodes", rate, b.options.nodes), pods, rate)
			if err != nil {
				return err
			}
			if sustained {
				highest = max(highest, rate)
			}
		}
		b.report.measure(fmt.Sprintf("changes in %d nodes", b.options.nodes), fmt.Sprintf("highest rate with p99 under %v", writeLatencySLO), highest, "cycles/s")
		return nil
	})
}

// withKwok starts kwok and calls run. If kwok exits, the context passed to run is canceled.
func (b *benchmark) withKwok(ctx context.Context, run func(ctx context.Context) error) error {
	config := filepath.Join(b.scratch, "kwok.yaml")
	if err := os.WriteFile(config, kwokConfig, 0o644); err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error {
		kwok := exec.CommandContext(ctx, "kwok", "--kubeconfig="+b.options.kubeconfig, "--config="+config, "--v=ERROR", "--node-lease-duration-seconds=40",
			"--manage-nodes-with-label-selector="+simulatedLabel+"="+b.namespace)
		kwok.Stdout = os.Stderr
		kwok.Stderr = os.Stderr
		if err := kwok.Run(); ctx.Err() == nil {
			return fmt.Errorf("kwok exited or is missing (build it with hack/build.sh kwok): %v", err)
		}
		return nil
	})
	group.Go(func() error {
		defer cancel()
		return run(ctx)
	})
	return group.Wait()
}

// createSimulated creates simulated nodes and pods, waits until all pods are running, and returns
// the pod names.
func (b *benchmark) createSimulated(ctx context.Context) ([]string, error) {
	klog.FromContext(ctx).Info("Creating simulated nodes", "nodes", b.options.nodes, "pods", b.options.nodes*podsPerNode)
	capacity := v1.ResourceList{v1.ResourceCPU: resource.MustParse("32"), v1.ResourceMemory: resource.MustParse("256Gi"), v1.ResourcePods: resource.MustParse("110")}
	pods := make([]string, b.options.nodes*podsPerNode)
	group, groupCtx := errgroup.WithContext(ctx)
	group.SetLimit(maxConcurrentRequests)
	for i := range b.options.nodes {
		group.Go(func() error {
			node, err := b.client.CoreV1().Nodes().Create(groupCtx, &v1.Node{
				ObjectMeta: metav1.ObjectMeta{Name: fmt.Sprintf("%s-%d", b.namespace, i), Labels: map[string]string{simulatedLabel: b.namespace}},
				Spec:       v1.NodeSpec{Taints: []v1.Taint{{Key: simulatedLabel, Effect: v1.TaintEffectNoSchedule}}},
				Status: v1.NodeStatus{
					Capacity: capacity, Allocatable: capacity, DeclaredFeatures: []string{string(features.DynamicContainers)},
					Conditions: []v1.NodeCondition{{Type: v1.NodeReady, Status: v1.ConditionTrue, LastHeartbeatTime: metav1.Now(), LastTransitionTime: metav1.Now()}},
				},
			}, metav1.CreateOptions{})
			if err != nil {
				return fmt.Errorf("create a simulated node: %w", err)
			}
			for j := range podsPerNode {
				pod := b.newPod(1)
				pod.Spec.NodeSelector = nil
				pod.Spec.NodeName = node.Name
				pods[i*podsPerNode+j] = pod.Name
				if _, err := b.client.CoreV1().Pods(b.namespace).Create(groupCtx, pod, metav1.CreateOptions{}); err != nil {
					return fmt.Errorf("create pod %s: %w", pod.Name, err)
				}
			}
			return nil
		})
	}
	if err := group.Wait(); err != nil {
		return nil, err
	}
	ctx, cancel := b.withTimeout(ctx)
	defer cancel()
	for _, pod := range pods {
		err := b.watcher.wait(ctx, pod, func(seen *watchedPod) bool { return seen.latest.Status.Phase == v1.PodRunning })
		if err != nil {
			return nil, fmt.Errorf("simulated pod %s is not running: %w", pod, err)
		}
	}
	return pods, nil
}

// deleteSimulated force-deletes the simulated nodes and their pods, so it does not depend on kwok.
func (b *benchmark) deleteSimulated(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, cleanupTimeout)
	defer cancel()
	immediately := metav1.DeleteOptions{GracePeriodSeconds: ptr.To[int64](0)}
	return errors.Join(
		deleteAll(ctx, func(ctx context.Context) error {
			return b.client.CoreV1().Pods(b.namespace).DeleteCollection(ctx, immediately, metav1.ListOptions{})
		}),
		deleteAll(ctx, func(ctx context.Context) error {
			return b.client.CoreV1().Nodes().DeleteCollection(ctx, immediately, metav1.ListOptions{LabelSelector: simulatedLabel + "=" + b.namespace})
		}),
	)
}

// writeAt starts cycles at a mean rate. Each cycle adds a container with PATCH, waits until it is
// reported as running, and removes it with PUT. About once per second, a cycle also measures the
// scheduling of a new pod.
func (b *benchmark) writeAt(ctx context.Context, name string, pods []string, rate float64) (sustained bool, err error) {
	var lock sync.Mutex
	samples := map[operation][]sample{}
	var arrivals []arrival
	sustained, err = b.atRate(ctx, name, rate, len(pods), func(ctx context.Context, i int, at time.Duration) error {
		ctx, cancel := b.withTimeout(ctx)
		defer cancel()
		cycleSamples := map[operation]sample{}
		var err error
		if cycleSamples[opPatch], cycleSamples[opPut], err = b.patchAndPut(ctx, pods[i%len(pods)]); err != nil {
			return err
		}
		if i%max(int(rate), 1) == 0 {
			if cycleSamples[opSchedule], err = b.schedule(ctx); err != nil {
				return err
			}
		}
		lock.Lock()
		defer lock.Unlock()
		arrivals = append(arrivals, arrival{at: at, sample: cycleSamples[opPatch]})
		for op, s := range cycleSamples {
			samples[op] = append(samples[op], s)
		}
		return nil
	})
	if err != nil {
		return false, err
	}
	for _, op := range []operation{opPatch, opPut, opSchedule} {
		b.report.add(name, op, samples[op]...)
	}
	b.report.windows(name, opPatch, milestoneRunning, arrivals)
	// Use the time until the container is reported as running. The response time alone would accept a
	// rate at which the API server responds quickly but status updates fall behind.
	return sustained && percentile(durations(samples[opPatch], milestoneRunning), 99) < writeLatencySLO, nil
}

// patchAndPut adds a container to a simulated pod and removes it again.
func (b *benchmark) patchAndPut(ctx context.Context, pod string) (patched, put sample, err error) {
	container := b.newContainer("w", nil)
	start, accepted, err := b.patch(ctx, pod, "dynamic", map[string]any{"spec": map[string]any{"containers": []v1.Container{container}}})
	if err != nil {
		return nil, nil, err
	}
	seen, err := b.watcher.waitRunning(ctx, pod, container.Name)
	if err != nil {
		return nil, nil, err
	}
	if patched, err = newSample(opPatch, start, map[milestone]time.Time{milestoneAccepted: accepted, milestoneRunning: seen.running}); err != nil {
		return nil, nil, err
	}
	if err := sleep(ctx, b.options.churnDwell); err != nil {
		return nil, nil, err
	}
	start = time.Now()
	err = retry.RetryOnConflict(retry.DefaultBackoff, func() error {
		updated := b.watcher.latest(pod).DeepCopy()
		updated.Spec.Containers = slices.DeleteFunc(updated.Spec.Containers, func(c v1.Container) bool { return c.Name == container.Name })
		_, err := b.client.CoreV1().Pods(b.namespace).UpdateDynamic(ctx, pod, updated, metav1.UpdateOptions{})
		return err
	})
	if err != nil {
		return nil, nil, fmt.Errorf("put pods/dynamic of %s: %w", pod, err)
	}
	put, err = newSample(opPut, start, map[milestone]time.Time{milestoneAccepted: time.Now()})
	return patched, put, err
}

// schedule creates a pod, waits until it is bound to a simulated node, and deletes it.
func (b *benchmark) schedule(ctx context.Context) (sample, error) {
	pod := b.newPod(1)
	pod.Spec.NodeSelector = map[string]string{simulatedLabel: b.namespace}
	pod.Spec.Tolerations = []v1.Toleration{{Key: simulatedLabel, Operator: v1.TolerationOpExists}}
	start := time.Now()
	if _, err := b.client.CoreV1().Pods(b.namespace).Create(ctx, pod, metav1.CreateOptions{}); err != nil {
		return nil, fmt.Errorf("create pod %s: %w", pod.Name, err)
	}
	accepted := time.Now()
	if err := b.watcher.wait(ctx, pod.Name, func(seen *watchedPod) bool { return seen.latest.Spec.NodeName != "" }); err != nil {
		return nil, fmt.Errorf("pod %s was not bound to a node: %w", pod.Name, err)
	}
	bound := time.Now()
	if err := b.client.CoreV1().Pods(b.namespace).Delete(ctx, pod.Name, metav1.DeleteOptions{GracePeriodSeconds: ptr.To[int64](0)}); err != nil {
		return nil, fmt.Errorf("delete pod %s: %w", pod.Name, err)
	}
	return newSample(opSchedule, start, map[milestone]time.Time{milestoneAccepted: accepted, milestoneBound: bound})
}
