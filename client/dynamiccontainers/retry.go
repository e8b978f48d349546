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
	"context"
	"errors"
	"fmt"
	"math"
	"regexp"
	"strings"
	"time"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/util/wait"

	"dynamic-containers/client/internal/transport"
)

// requestTimeout ends a request that a proxy never answers. The API server's own limit is a minute.
const requestTimeout = 65 * time.Second

// afterASecond is the pause between the attempts of a request.
var afterASecond = wait.DelayFunc(func() time.Duration { return time.Second })

// Retry calls request once per second until it succeeds, the API server rejects it permanently, or
// the context is done. Retry returns the error of the last attempt. That error can be a rejection
// even though an earlier attempt succeeded and its response was lost.
func Retry(ctx context.Context, request func(context.Context) error) (err error) {
	var firstRejection time.Time
	_ = afterASecond.Until(ctx, true, true, func(ctx context.Context) (bool, error) {
		err = request(ctx)
		switch {
		case err == nil:
			return true, nil
		case !IsRejected(err):
			firstRejection = time.Time{}
		case firstRejection.IsZero() && isTransientRejection(err):
			firstRejection = time.Now()
		case !isTransientRejection(err) || time.Since(firstRejection) > transport.RetryTimeout:
			return true, nil
		}
		return false, nil
	})
	return err
}

// quotaReleaseTimeout covers the time from a container's termination until the quota controller has
// released its resources.
const quotaReleaseTimeout = 3 * time.Second

// retryQuota calls request until it returns anything but a quota denial, the context is done, or
// quotaReleaseTimeout has passed. It returns the last result. A dry run is not retried.
func (c Client) retryQuota(ctx context.Context, request func() error) (err error) {
	deadline := time.Now().Add(quotaReleaseTimeout)
	backoff := wait.Backoff{Duration: 20 * time.Millisecond, Factor: 2, Steps: math.MaxInt32}
	// The last attempt is at the deadline.
	delay := wait.DelayFunc(func() time.Duration { return min(backoff.Step(), time.Until(deadline)) })
	_ = delay.Until(ctx, true, true, func(context.Context) (bool, error) {
		err = request()
		return !exceedsQuota(err) || c.DryRun || !time.Now().Before(deadline), nil
	})
	return err
}

// exceedsQuota recognizes the denial by its text, because it has no reason or cause of its own.
// TestExceededQuotaOnReplacement in pkg/quota/v1/evaluator/core pins that text.
func exceedsQuota(err error) bool {
	return apierrors.IsForbidden(err) && strings.Contains(err.Error(), "exceeded quota: ")
}

// explainQuotaDenial adds the pod's terminating containers and its resize error, if any, to a
// denial. Quota releases nothing while that error lasts, for example because of files in memory.
func (c Client) explainQuotaDenial(ctx context.Context, pod *v1.Pod, denial error) error {
	var status *apierrors.StatusError
	current, err := c.get(ctx, pod)
	if err != nil || !errors.As(denial, &status) {
		return denial
	}
	explained := *status
	for i := range current.Status.ContainerStatuses {
		if removed := &current.Status.ContainerStatuses[i]; StateOf(current, removed) == StateRemoving {
			explained.ErrStatus.Message += fmt.Sprintf("; removed container %q is charged until it has terminated", removed.Name)
		}
	}
	for _, condition := range current.Status.Conditions {
		if condition.Type == v1.PodResizeInProgress && condition.Message != "" {
			explained.ErrStatus.Message += "; " + explain("the pod is still charged for an incomplete resize", condition.Message)
		}
	}
	return &explained
}

// transientForbidden matches the errors of authorization, and of an admission plugin that is not
// ready. They have no reason or cause of their own, so TestErrorTextThatClientsMatch in
// pkg/kubeapiserver/admission pins their text.
var transientForbidden = regexp.MustCompile(`User ".*" cannot \w+ resource "|not yet ready to handle request`)

// isTransientRejection returns true if a rejected request might succeed shortly. An API server that
// has just started can deny all requests until its RBAC caches have synced.
func isTransientRejection(err error) bool {
	if apierrors.IsForbidden(err) {
		return transientForbidden.MatchString(err.Error())
	}
	return apierrors.IsUnauthorized(err) || apierrors.IsTooManyRequests(err)
}
