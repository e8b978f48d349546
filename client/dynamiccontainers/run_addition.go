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

package dynamiccontainers

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"dynamic-containers/client/internal/stdio"
	"dynamic-containers/client/internal/transport"
)

const (
	// causeHeldCommandsUnavailable is in the rejection of a container for a node without kubelet-hold.
	causeHeldCommandsUnavailable metav1.CauseType = "HeldCommandsUnavailable"
	// scriptsPerPod is about the number of containers with hold.sh that fit in a pod's size limit.
	scriptsPerPod = 85
)

// unknownOutcome is the error for an addition that the API server may have stored.
type unknownOutcome struct {
	error
}

func (e *unknownOutcome) Unwrap() error { return e.error }

// add adds the container. If it returns an obstacle, the error is the rejection.
func (a *attempt) add(ctx context.Context, container *v1.Container) (*v1.Pod, obstacle, error) {
	pod, err := a.addPersistently(ctx, *container)
	next := a.plan.next[logsRequired]
	if next == nil || !mayBeDeniedByPolicy(err) {
		return a.explainRejection(pod, err)
	}
	// A policy can require that each container has logs. But a rejection can also pass, as when the
	// pod starts, so it must occur both before and after admission has accepted the logged
	// container.
	logged, _ := a.define(next)
	dryRun := *a
	dryRun.client.DryRun = true
	_, dryRunErr := a.client.retryThrottled(ctx, a.pod, logged.Name, func() (*v1.Pod, error) { return dryRun.addOnce(ctx, *logged) })
	if IsStorageNearQuota(dryRunErr) || lacksHolder(dryRunErr) {
		return a.explainRejection(nil, dryRunErr)
	} else if dryRunErr != nil {
		return a.explainRejection(nil, err)
	}
	if pod, err = a.addPersistently(ctx, *container); mayBeDeniedByPolicy(err) {
		return nil, logsRequired, err
	}
	return a.explainRejection(pod, err)
}

// explainRejection completes the result of an addition that no policy has denied.
func (a *attempt) explainRejection(pod *v1.Pod, err error) (*v1.Pod, obstacle, error) {
	switch {
	case lacksHolder(err):
		return nil, holderUnusable, fmt.Errorf("node %s lacks kubelet-hold", a.pod.Spec.NodeName)
	case a.plan.holder == stdio.Shell && exceedsPodSize(err):
		err = fmt.Errorf("%w; without kubelet-hold on the node, each command adds a script to the pod, so only about %d fit at once", err, scriptsPerPod)
	}
	return pod, "", err
}

// lacksHolder returns true if the API server has rejected an addition because the pod's node has no
// kubelet-hold.
func lacksHolder(err error) bool {
	return apierrors.HasStatusCause(err, causeHeldCommandsUnavailable) && !errors.As(err, new(*unknownOutcome))
}

// exceedsPodSize returns true for the only rejection of an addition that forbids the whole spec.
func exceedsPodSize(err error) bool {
	cause, ok := apierrors.StatusCause(err, metav1.CauseTypeForbidden)
	return ok && cause.Field == "spec"
}

// mayBeDeniedByPolicy returns true for a rejection that has no other known cause.
func mayBeDeniedByPolicy(err error) bool {
	if errors.As(err, new(*unknownOutcome)) {
		return false
	}
	isDenied := apierrors.IsForbidden(err) || apierrors.IsInvalid(err) || apierrors.IsBadRequest(err)
	otherCauses := []func(error) bool{isTransientRejection, exceedsQuota, isNameInUse, lacksHolder, exceedsPodSize}
	return isDenied && !slices.ContainsFunc(otherCauses, func(matches func(error) bool) bool { return matches(err) })
}

// addPersistently retries the addition after transient errors. Unless the error is an
// *unknownOutcome, the container was not added.
func (a *attempt) addPersistently(ctx context.Context, container v1.Container) (*v1.Pod, error) {
	isUnknown := false
	pod, err := a.client.retryAddition(ctx, a.pod, []v1.Container{container}, func() (*v1.Pod, error) {
		pod, err := a.addOnce(ctx, container)
		// A container that the pod already had is not this one.
		if err == nil || IsRejected(err) || FindContainer(a.pod.Spec.Containers, container.Name) != nil {
			return pod, err
		}
		isUnknown = true
		return a.repeatAddition(ctx, container, err)
	})
	if err != nil && isUnknown {
		return nil, &unknownOutcome{err}
	}
	return pod, err
}

// repeatAddition repeats an addition that has failed with err, until it knows the result. The
// command may already be running, so the name stays the same.
func (a *attempt) repeatAddition(ctx context.Context, container v1.Container, err error) (*v1.Pod, error) {
	ctx, cancel := context.WithTimeout(ctx, transport.RetryTimeout)
	defer cancel()
	var pod *v1.Pod
	_ = afterASecond.Until(ctx, false, true, func(ctx context.Context) (bool, error) {
		if pod, err = a.addOnce(ctx, container); err == nil {
			return true, nil
		}
		// The repetition fails if an earlier request has succeeded.
		current, getErr := a.client.get(context.WithoutCancel(ctx), a.pod)
		if getErr == nil && FindContainer(current.Spec.Containers, container.Name) != nil {
			pod, err = current, nil
			return true, nil
		}
		err = cmp.Or(getErr, err)
		// The caller waits for etcd's quota, because that can take minutes.
		return IsStorageNearQuota(err) || (IsRejected(err) && !isTransientRejection(err)), nil
	})
	return pod, err
}

func (a *attempt) addOnce(ctx context.Context, container v1.Container) (*v1.Pod, error) {
	// Do not cancel the request, because the removal could overtake it.
	ctx = context.WithoutCancel(ctx)
	if a.plan.ending == keepContainer {
		return a.client.replace(ctx, a.pod, nil, []v1.Container{container}, nil)
	}
	expiry := a.client.Now().Add(a.lease(0))
	return a.client.replace(ctx, a.pod, nil, []v1.Container{withExpiryMarker(container)}, &expiry)
}
