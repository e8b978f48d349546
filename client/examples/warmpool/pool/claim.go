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

package pool

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/wait"

	"dynamic-containers/client/dynamiccontainers"
)

// recentClaimTTL is much longer than the informer needs to see a claim.
const recentClaimTTL = 5 * time.Minute

// ErrTerminated indicates that the pod of a claim has terminated, for example after an eviction.
var ErrTerminated = errors.New("the claimed pod has terminated")

// Claim adds the container and its volumes to an idle pod, and labels the pod as Claimed, in a
// single update. If no pod is idle and ready, Claim waits for one. The container's restart policy
// defaults to Never. Create the volumes with dynamiccontainers.Mount.
//
// The container name identifies the claim. Until the pod is released or deleted, later and
// concurrent calls with that name get the same pod, also in a restarted caller. If that pod has
// terminated, the error wraps ErrTerminated.
//
// Separate processes try the idle pods in the same order, so their concurrent claims of one name
// collide on one pod. However, if another pod becomes idle at that moment, the processes can choose
// different pods, and the workload runs twice. If that is not acceptable, elect a leader.
//
// While etcd is near its quota, no pod can be claimed, and Claim returns an error for which
// dynamiccontainers.IsStorageNearQuota is true.
func (p *Pool) Claim(ctx context.Context, container v1.Container, volumes ...v1.Volume) (*v1.Pod, error) {
	if container.RestartPolicy == nil {
		container.RestartPolicy = new(v1.ContainerRestartPolicyNever)
	}
	for _, volume := range volumes {
		if !strings.HasPrefix(volume.Name, dynamiccontainers.ContainerVolumePrefix) {
			return nil, fmt.Errorf("volume %s could be one that outlasts the claim; create it with dynamiccontainers.Mount", volume.Name)
		}
	}
	var claimed *v1.Pod
	err := wait.PollUntilContextCancel(ctx, 100*time.Millisecond, true, func(ctx context.Context) (done bool, err error) {
		if _, isBusy := p.claiming.LoadOrStore(container.Name, nil); isBusy {
			return false, nil
		}
		defer p.claiming.Delete(container.Name)
		if claimed, err = p.claimOnce(ctx, container, volumes); claimed != nil {
			p.recentClaims.Set(container.Name, claimed, recentClaimTTL)
		}
		return claimed != nil, err
	})
	if err != nil {
		return nil, err
	}
	if status := claimed.Status; status.Phase == v1.PodFailed || status.Phase == v1.PodSucceeded {
		cause := slices.DeleteFunc([]string{string(status.Phase), status.Reason, strings.TrimRight(status.Message, ". ")}, func(s string) bool { return s == "" })
		return nil, fmt.Errorf("%w: %s; to claim %s again, delete pod %s", ErrTerminated, strings.Join(cause, ": "), container.Name, claimed.Name)
	}
	return claimed, nil
}

// claimOnce returns the pod that has the workload, or claims an idle pod. If it returns neither a
// pod nor an error, the caller must try again.
func (p *Pool) claimOnce(ctx context.Context, container v1.Container, volumes []v1.Volume) (*v1.Pod, error) {
	// Use one snapshot for both steps. A claim that arrived between two would hide its pod from both.
	var pods []*v1.Pod
	for _, pod := range p.pods.GetStore().List() {
		pods = append(pods, pod.(*v1.Pod))
	}
	if pod := p.findClaimed(pods, container.Name); pod != nil {
		// The cached pod can be stale, and might have been released.
		current, err := p.get(ctx, pod)
		if err != nil && !apierrors.IsNotFound(err) {
			return nil, err
		}
		if err == nil && hasWorkload(current, container.Name) {
			return current, nil
		}
		p.recentClaims.Delete(container.Name)
		return nil, nil
	}

	shouldRetry := false
	var lastErr error
	for _, pod := range candidates(pods, container.Name) {
		claimed, err := p.claimPod(ctx, pod, container, volumes)
		skipped, isSkipped := errors.AsType[*skipError](err)
		if !isSkipped {
			return claimed, err
		}
		shouldRetry = shouldRetry || skipped.isTransient
		lastErr = skipped.err
	}
	if shouldRetry {
		return nil, nil
	}
	return nil, lastErr
}

// findClaimed returns the pod that was last seen with the workload, or nil.
func (p *Pool) findClaimed(pods []*v1.Pod, workload string) *v1.Pod {
	if pod, ok := p.recentClaims.Get(workload); ok {
		return pod.(*v1.Pod)
	}
	if i := slices.IndexFunc(pods, func(pod *v1.Pod) bool { return hasWorkload(pod, workload) }); i >= 0 {
		return pods[i]
	}
	return nil
}

// candidates returns the idle pods in an order that depends only on the names. Claims of one
// workload therefore collide, and those of different workloads rarely do.
func candidates(pods []*v1.Pod, workload string) []*v1.Pod {
	rank := func(pod *v1.Pod) []byte {
		sum := sha256.Sum256([]byte(workload + "/" + pod.Name))
		return sum[:]
	}
	idle := slices.DeleteFunc(slices.Clone(pods), func(pod *v1.Pod) bool { return !isIdle(pod) })
	slices.SortFunc(idle, func(a, b *v1.Pod) int { return bytes.Compare(rank(a), rank(b)) })
	return idle
}

// skipError means that a pod does not have the workload, so it is safe to try another pod.
type skipError struct {
	err error
	// isTransient is true if a later attempt can succeed, even if no other pod accepts the claim.
	isTransient bool
}

func (e *skipError) Error() string { return e.err.Error() }

// claimPod claims the pod, unless another caller has already claimed it for the same workload.
func (p *Pool) claimPod(ctx context.Context, pod *v1.Pod, container v1.Container, volumes []v1.Volume) (*v1.Pod, error) {
	pods := p.client.CoreV1().Pods(pod.Namespace)
	for {
		patch, err := claimPatch(pod, container, volumes)
		if err != nil {
			return nil, err
		}
		// Do not cancel the request. The pod could otherwise be claimed without the caller's knowledge.
		claimed, patchErr := pods.Patch(context.WithoutCancel(ctx), pod.Name, types.StrategicMergePatchType, patch, metav1.PatchOptions{}, "dynamic")
		switch {
		case patchErr == nil:
			return claimed, nil
		case apierrors.IsForbidden(patchErr), apierrors.IsInvalid(patchErr):
			// The rejection can be specific to this pod, for example during a rollout of the pool.
			return nil, &skipError{err: patchErr}
		case apierrors.IsConflict(patchErr), apierrors.IsNotFound(patchErr):
			// The current pod shows the cause.
		case dynamiccontainers.IsRejected(patchErr):
			return nil, patchErr
		}

		// Another process, or an update whose response was lost, might have added the workload. Check
		// before trying another pod, so that the workload does not run twice.
		current, err := p.get(ctx, pod)
		switch {
		case apierrors.IsNotFound(err):
			return nil, &skipError{err: err, isTransient: true}
		case err != nil:
			return nil, fmt.Errorf("pod %s may have been claimed: %w", pod.Name, errors.Join(patchErr, err))
		case hasWorkload(current, container.Name):
			return current, nil
		case apierrors.IsNotFound(patchErr):
			return nil, dynamiccontainers.ErrNotServed
		case mayStillCommit(patchErr) && ctx.Err() != nil:
			return nil, fmt.Errorf("pod %s may have been claimed: %w", pod.Name, patchErr)
		case mayStillCommit(patchErr):
			// Repeat the update. Its precondition lets at most one of the two succeed.
			time.Sleep(100 * time.Millisecond)
			continue
		case !apierrors.IsConflict(patchErr):
			return nil, &skipError{err: patchErr}
		case !isIdle(current):
			return nil, &skipError{err: patchErr, isTransient: true}
		}
		// Only the cache was stale. Stay with this pod, which a process with a current cache chooses too.
		pod = current
	}
}

// mayStillCommit returns true if the API server can still be working on the failed request.
func mayStillCommit(err error) bool {
	return apierrors.IsTimeout(err) || !errors.As(err, new(apierrors.APIStatus))
}

func claimPatch(pod *v1.Pod, container v1.Container, volumes []v1.Volume) ([]byte, error) {
	claim, err := newClaim(pod, container.Name)
	if err != nil {
		return nil, err
	}
	spec := map[string]any{"containers": []v1.Container{container}}
	if len(volumes) > 0 {
		spec["volumes"] = volumes
	}
	return json.Marshal(map[string]any{
		"metadata": map[string]any{
			// This precondition prevents two clients from claiming the same pod.
			"resourceVersion": pod.ResourceVersion,
			"labels":          map[string]string{Label: Claimed},
			"annotations":     map[string]string{claimAnnotation: claim},
		},
		"spec": spec,
	})
}

// hasWorkload returns true if the pod is claimed for the named workload and is not being deleted.
func hasWorkload(pod *v1.Pod, workload string) bool {
	c, err := claimOf(pod)
	return err == nil && c.Workload == workload && pod.Labels[Label] == Claimed && pod.DeletionTimestamp == nil
}
