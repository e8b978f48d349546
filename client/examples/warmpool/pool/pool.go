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
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/cache"
	"k8s.io/utils/ptr"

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
}

// New returns a pool of the pods in the namespace that have Label. The pool watches the pods until
// the context is done.
func New(ctx context.Context, client kubernetes.Interface, namespace string) (*Pool, error) {
	factory := informers.NewSharedInformerFactoryWithOptions(client, 0, informers.WithNamespace(namespace),
		informers.WithTweakListOptions(func(options *metav1.ListOptions) { options.LabelSelector = Label }))
	pool := &Pool{client: client, pods: factory.Core().V1().Pods().Informer()}
	factory.StartWithContext(ctx)
	if err := factory.WaitForCacheSyncWithContext(ctx).AsError(); err != nil {
		return nil, err
	}
	return pool, nil
}

// Claim adds the container and its volumes to an idle pod, and labels the pod as Claimed, in a
// single update. If no pod is idle and ready, Claim waits for one. The container's restart policy
// defaults to Never. Create the volumes with dynamiccontainers.Mount.
//
// The container name identifies the claim. A restarted caller that claims with the same name gets
// the same pod. While etcd is near its quota, no pod can be claimed, and Claim returns an error for
// which dynamiccontainers.IsStorageNearQuota is true.
func (p *Pool) Claim(ctx context.Context, container v1.Container, volumes ...v1.Volume) (*v1.Pod, error) {
	if container.RestartPolicy == nil {
		container.RestartPolicy = ptr.To(v1.ContainerRestartPolicyNever)
	}
	for _, volume := range volumes {
		if !strings.HasPrefix(volume.Name, dynamiccontainers.ContainerVolumePrefix) {
			return nil, fmt.Errorf("volume %s could be one that outlasts the claim; create it with dynamiccontainers.Mount", volume.Name)
		}
	}
	spec := map[string]any{"containers": []v1.Container{container}}
	if len(volumes) > 0 {
		spec["volumes"] = volumes
	}
	var claimed *v1.Pod
	err := wait.PollUntilContextCancel(ctx, 100*time.Millisecond, true, func(ctx context.Context) (bool, error) {
		pods := p.pods.GetStore().List()
		for _, pod := range pods {
			if !hasWorkload(pod.(*v1.Pod), container.Name) {
				continue
			}
			// The cache can be stale, and the pod might have been released.
			current, err := p.get(ctx, pod.(*v1.Pod))
			if err != nil && !apierrors.IsNotFound(err) {
				return false, err
			}
			claimed = current
			return err == nil && hasWorkload(current, container.Name), nil
		}
		shouldRetry := false
		var lastErr error
		for _, i := range rand.Perm(len(pods)) {
			pod := pods[i].(*v1.Pod)
			if !isIdle(pod) {
				continue
			}
			claim, err := newClaim(pod, container.Name)
			if err != nil {
				return false, err
			}
			patch, err := json.Marshal(map[string]any{
				"metadata": map[string]any{
					// This precondition prevents two clients from claiming the same pod.
					"resourceVersion": pod.ResourceVersion,
					"labels":          map[string]string{Label: Claimed},
					"annotations":     map[string]string{claimAnnotation: claim},
				},
				"spec": spec,
			})
			if err != nil {
				return false, err
			}
			// Do not cancel the request. The pod could otherwise be claimed without the caller's knowledge.
			claimed, err = p.client.CoreV1().Pods(pod.Namespace).Patch(context.WithoutCancel(ctx), pod.Name, types.StrategicMergePatchType, patch, metav1.PatchOptions{}, "dynamic")
			switch {
			case err == nil:
				return true, nil
			case apierrors.IsConflict(err):
				shouldRetry = true
			case apierrors.IsNotFound(err):
				if _, err := p.client.CoreV1().Pods(pod.Namespace).Get(ctx, pod.Name, metav1.GetOptions{}); err == nil {
					return false, dynamiccontainers.ErrNotServed
				}
				shouldRetry = true
			case apierrors.IsForbidden(err), apierrors.IsInvalid(err):
				// The rejection can be specific to this pod, for example during a rollout of the pool.
				lastErr = err
			case dynamiccontainers.IsRejected(err):
				return false, err
			default:
				// The update might have succeeded. Check before trying another pod, so that the workload does
				// not run twice.
				lastErr = err
				current, err := p.get(ctx, pod)
				if err != nil && !apierrors.IsNotFound(err) {
					return false, fmt.Errorf("pod %s may have been claimed: %w", pod.Name, errors.Join(lastErr, err))
				}
				if err == nil && hasWorkload(current, container.Name) {
					claimed = current
					return true, nil
				}
				// The pod was not claimed. If the patch failed with a connection error, retry, because the get
				// request shows that the API server is reachable again.
				var status apierrors.APIStatus
				shouldRetry = shouldRetry || !errors.As(lastErr, &status)
			}
		}
		if shouldRetry {
			return false, nil
		}
		return false, lastErr
	})
	return claimed, err
}

// hasWorkload returns true if the pod is claimed for the named workload and is not being deleted.
func hasWorkload(pod *v1.Pod, workload string) bool {
	c, err := claimOf(pod)
	return err == nil && c.Workload == workload && pod.Labels[Label] == Claimed && pod.DeletionTimestamp == nil
}

// hasAdditions returns true if the pod has a container that was added after its creation. The API
// server attributes such a container to the subresource through which it was added.
func hasAdditions(pod *v1.Pod) bool {
	for _, entry := range pod.ManagedFields {
		if entry.Subresource != "dynamic" || entry.FieldsV1 == nil {
			continue
		}
		var fields struct {
			Spec struct {
				Containers map[string]map[string]any `json:"f:containers"`
			} `json:"f:spec"`
		}
		if data, err := entry.FieldsV1.MarshalJSON(); err != nil || json.Unmarshal(data, &fields) != nil {
			return true
		}
		for _, container := range fields.Spec.Containers {
			// A manager that has only changed a container does not own its name.
			if _, ownsName := container["f:name"]; ownsName {
				return true
			}
		}
	}
	return len(pod.Spec.EphemeralContainers) > 0
}

// isIdle returns true if the pod can be claimed.
func isIdle(pod *v1.Pod) bool {
	if pod.Labels[Label] != Idle || pod.DeletionTimestamp != nil {
		return false
	}
	// Such a container could read the next workload's data, and would outlast every release.
	if hasAdditions(pod) {
		return false
	}
	// Until the kubelet observes the latest update, the status is stale.
	if pod.Status.ObservedGeneration < pod.Generation {
		return false
	}
	// The previous workload holds its resources until it has terminated, and has logs until it has
	// been discarded.
	for _, status := range pod.Status.ContainerStatuses {
		isDiscarded, _ := dynamiccontainers.Discarded(pod, status.Name)
		if !isDiscarded || dynamiccontainers.StateOf(pod, &status) == dynamiccontainers.StateRemoving {
			return false
		}
	}
	return slices.ContainsFunc(pod.Status.Conditions, func(condition v1.PodCondition) bool {
		return condition.Type == v1.PodReady && condition.Status == v1.ConditionTrue
	})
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
