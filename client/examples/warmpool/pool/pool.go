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

// Package pool starts workloads in idle pods. A Deployment maintains the size of the pool.
package pool

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"
	"time"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	utilcache "k8s.io/apimachinery/pkg/util/cache"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/cache"

	"dynamic-containers/client/dynamiccontainers"
)

const (
	// Label is the key of the label that marks a pod as Idle or Claimed.
	Label = "pool"
	// Idle is the label value of a pod that can be claimed.
	Idle = "idle"
	// Claimed is the label value of a pod that has a workload. If the Deployment selects only Idle
	// pods, it creates a replacement for each claimed pod.
	Claimed = "claimed"

	// startTimeout limits the time for a workload to start, including the image pull. A timeout is
	// needed because the pods on a failed node are still reported as ready for some time.
	startTimeout = 2 * time.Minute
)

// ErrNotStarted indicates that the workload did not start. If FirstOutput returns an error that
// does not wrap ErrNotStarted, the workload might be running.
var ErrNotStarted = errors.New("the workload did not start")

// Pool assigns workloads to idle pods.
type Pool struct {
	client kubernetes.Interface
	pods   cache.SharedIndexInformer
	// claiming has the name of each workload for which an attempt to claim is in progress.
	claiming sync.Map
	// recentClaims maps the name of a workload to its pod, because the informer sees a claim late.
	recentClaims *utilcache.Expiring
}

// New returns a pool of the pods in the namespace that have Label. The pool watches the pods until
// the context is done.
func New(ctx context.Context, client kubernetes.Interface, namespace string) (*Pool, error) {
	factory := informers.NewSharedInformerFactoryWithOptions(client, 0, informers.WithNamespace(namespace),
		informers.WithTweakListOptions(func(options *metav1.ListOptions) { options.LabelSelector = Label }))
	pool := &Pool{client: client, pods: factory.Core().V1().Pods().Informer(), recentClaims: utilcache.NewExpiring()}
	factory.StartWithContext(ctx)
	if err := factory.WaitForCacheSyncWithContext(ctx).AsError(); err != nil {
		return nil, err
	}
	return pool, nil
}

func (p *Pool) get(ctx context.Context, pod *v1.Pod) (current *v1.Pod, err error) {
	err = dynamiccontainers.Retry(ctx, func(ctx context.Context) (err error) {
		current, err = p.client.CoreV1().Pods(pod.Namespace).Get(ctx, pod.Name, metav1.GetOptions{})
		return err
	})
	return current, err
}

// FirstOutput waits for the first output of a container in a claimed pod, and returns its timestamp
// according to the node's clock.
//
// If the container does not start, FirstOutput deletes the pod and returns an error that wraps
// ErrNotStarted. The kubelet would otherwise keep retrying, and could start the workload after the
// caller has run it elsewhere.
func (p *Pool) FirstOutput(ctx context.Context, pod *v1.Pod, container string) (time.Time, error) {
	client := dynamiccontainers.Client{Pods: p.client.CoreV1()}
	startCtx, cancel := context.WithTimeoutCause(ctx, startTimeout, fmt.Errorf("not started after %s", startTimeout))
	defer cancel()
	if _, err := client.Wait(startCtx, pod, container, dynamiccontainers.Started); err != nil {
		options := metav1.NewPreconditionDeleteOptions(string(pod.UID))
		return time.Time{}, errors.Join(ErrNotStarted, err, p.client.CoreV1().Pods(pod.Namespace).Delete(context.WithoutCancel(ctx), pod.Name, *options))
	}
	options := &v1.PodLogOptions{Container: container, Follow: true, Timestamps: true}
	var log io.ReadCloser
	err := dynamiccontainers.Retry(ctx, func(ctx context.Context) (err error) {
		log, err = p.client.CoreV1().Pods(pod.Namespace).GetLogs(pod.Name, options).Stream(ctx)
		return err
	})
	if err != nil {
		return time.Time{}, err
	}
	defer log.Close()
	timestamp, err := bufio.NewReader(log).ReadString(' ')
	if err != nil {
		return time.Time{}, fmt.Errorf("container %s produced no output: %w", container, err)
	}
	return time.Parse(time.RFC3339Nano, strings.TrimSpace(timestamp))
}
