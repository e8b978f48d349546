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

package swap

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/resourceversion"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/client-go/kubernetes"

	"dynamic-containers/client/dynamiccontainers"
	"dynamic-containers/client/internal/apiserver"
)

const (
	// tick is the resolution of the planner's timers.
	tick = 250 * time.Millisecond
	// workloadInterval is how often Run gets the workload, which can be scaled at any time.
	workloadInterval = 5 * time.Second
	// rejectionDelay is the pause after a rejected update.
	rejectionDelay = time.Second
	// outageTimeout is how long Run tolerates an API server that does not answer.
	outageTimeout = time.Minute
)

// Cluster is where an upgrade runs.
type Cluster struct {
	Clientset kubernetes.Interface
	Client    dynamiccontainers.Client
	// Offline skips the dry runs, for a client-side dry run.
	Offline bool
	// Now returns the API server's time.
	Now func() time.Time

	// Selects chooses the pods in Namespace. Selector only limits the watch.
	Namespace string
	Selector  metav1.ListOptions
	Selects   func(*v1.Pod) bool
	// Workload gets the pods' controller.
	Workload func() (Workload, error)
	// Validate runs before the dry runs of each pod. If it returns an error, the pod is skipped.
	// added is nil if the method adds no container. Validate also runs before each update, because a
	// resumed upgrade has no dry runs. An error then ends Run.
	Validate func(ctx context.Context, pod *v1.Pod, effects dynamiccontainers.Effects, added *v1.Container) error
	// ShowLogs is called before an update stops a container that has failed, and discards its logs.
	// previous is true if the failed attempt is not the latest one.
	ShowLogs func(ctx context.Context, pod *v1.Pod, container string, previous bool)

	// isPatched is true if the API server is that of this project.
	isPatched bool
}

// Run performs the upgrade, and calls report with each new status. If the context is canceled, Run
// first completes or withdraws the upgrades in progress. It returns the Err of the last status, or
// the error that kept it from reaching the API server.
func (c *Cluster) Run(interrupt context.Context, request *Request, report func(Status)) error {
	ctx, cancel := context.WithCancel(context.WithoutCancel(interrupt))
	defer cancel()
	identity, err := apiserver.Identify(ctx, c.Clientset.Discovery())
	if err != nil {
		return err
	}
	c.isPatched = identity.IsPatched()
	if !c.isPatched {
		// Kubernetes 1.38 cannot discard a status, and would keep the annotations forever.
		request.Retain = true
	}
	w := c.newWatch(ctx)
	if err := w.startAll(); err != nil {
		return err
	}

	// The API server's time has whole seconds, which would make the timers jump.
	serverTime, began := c.Now(), time.Now()
	var status Status
	var observed observation
	var workloadTime time.Time
	// latest has the pods that requests have returned, which can be newer than those of the watch.
	latest := map[string]*v1.Pod{}
	shownLogs := sets.New[string]()
	for {
		if time.Since(workloadTime) > workloadInterval {
			if workload, err := c.Workload(); err == nil {
				observed.workload = workload
			} else if workloadTime.IsZero() {
				return err
			}
			workloadTime = time.Now()
		}
		w.observe(&observed)
		for i, pod := range observed.pods {
			if other := latest[pod.Name]; other != nil {
				if order, _ := resourceversion.CompareResourceVersion(other.ResourceVersion, pod.ResourceVersion); order > 0 {
					observed.pods[i] = other
				}
			}
		}
		observed.now, observed.interruption = serverTime.Add(time.Since(began)), context.Cause(interrupt)
		var next *step
		status, next = plan(request, status, &observed)
		report(status)
		observed.result = nil
		if status.Done {
			return status.Err
		}
		if next == nil {
			select {
			case <-w.changed:
			case <-time.After(tick):
			}
			continue
		}
		if failed, previous := failedContainer(next); failed != "" && !shownLogs.Has(next.pod.Name) {
			shownLogs.Insert(next.pod.Name)
			c.ShowLogs(ctx, next.pod, failed, previous)
		}
		observed.result, latest[next.pod.Name], err = c.perform(ctx, request, next)
		if err != nil {
			return err
		}
	}
}

// failedContainer returns the name of the new container if the step begins its withdrawal or
// rollback after a failure, and if it has run. previous is true if it has restarted since it
// failed.
func failedContainer(next *step) (name string, previous bool) {
	if next.updated == nil {
		return "", false
	}
	before, after := readRecord(next.pod), readRecord(next.updated)
	if before == nil || after == nil {
		return "", false
	}
	current := before.current(next.pod)
	if current == nil || before.Failure != "" || after.Failure == "" {
		return "", false
	}
	// In a Restart, the container also has the attempts of the old image.
	if before.Method == Restart && before.State.canWithdraw() {
		return "", false
	}
	isNew := func(id string) bool { return id != "" && id != before.ContainerID }
	status := statusOf(next.pod, current.Name)
	if !isNew(status.ContainerID) {
		return "", false
	}
	last := status.LastTerminationState.Terminated
	return current.Name, status.State.Running != nil && last != nil && isNew(last.ContainerID)
}

// perform makes the requests of a step. It returns the result, which is nil if the pod has changed,
// and the current pod, which is nil if the pod was deleted.
func (c *Cluster) perform(ctx context.Context, request *Request, next *step) (_ *result, pod *v1.Pod, _ error) {
	ctx, cancel := context.WithTimeout(ctx, outageTimeout)
	defer cancel()
	if next.checks == nil {
		canRestart := request.Method == Restart || changesImage(next.pod, next.updated)
		if err := c.Validate(ctx, next.pod, effects(canRestart), nil); err != nil {
			return nil, nil, err
		}
	}
	r := &result{step: next}
	// The resource version keeps a retry from repeating an update whose response was lost.
	err := dynamiccontainers.Retry(ctx, func(ctx context.Context) (err error) {
		if next.checks == nil {
			pod, r.err = c.Client.Update(ctx, next.pod, next.updated)
		} else if pod, r.err = next.pod, c.check(ctx, request, r); apierrors.IsForbidden(r.err) {
			// Report a missing permission at once.
			return nil
		}
		if dynamiccontainers.IsStorageNearQuota(r.err) {
			// That can last for minutes, and would block the rollbacks and the leases of all pods.
			return nil
		}
		return r.err
	})
	if r.err == nil {
		return r, pod, nil
	}
	if dynamiccontainers.IsStorageNearQuota(r.err) {
		time.Sleep(rejectionDelay)
		return r, next.pod, nil
	}
	if errors.Is(r.err, dynamiccontainers.ErrNotServed) || strings.Contains(r.err.Error(), `cannot patch resource "pods/dynamic"`) {
		return nil, nil, r.err
	}
	if dynamiccontainers.IsRejected(r.err) {
		err = dynamiccontainers.Retry(ctx, func(ctx context.Context) (err error) {
			pod, err = c.Clientset.CoreV1().Pods(c.Namespace).Get(ctx, next.pod.Name, metav1.GetOptions{})
			return err
		})
	}
	switch {
	case apierrors.IsNotFound(err):
		time.Sleep(tick)
		return nil, nil, nil
	case err != nil:
		return nil, nil, fmt.Errorf("pod %s: %w; to resume, run the command again", next.pod.Name, err)
	case pod.ResourceVersion != next.pod.ResourceVersion:
		return nil, pod, nil
	case next.checks == nil:
		time.Sleep(rejectionDelay)
	}
	return r, pod, nil
}

// effects returns the effects of an upgrade. With every method, a bad version can make the pod not
// Ready until the rollback.
func effects(canRestart bool) dynamiccontainers.Effects {
	return dynamiccontainers.Effects{Restart: canRestart, Unready: true, Reverts: true}
}

// changesImage returns true if the update restarts a container. Anyone who can patch the pod can
// forge the record of a Restart, so that record does not prove that the user has accepted the risk.
func changesImage(pod, updated *v1.Pod) bool {
	after := slices.Concat(updated.Spec.InitContainers, updated.Spec.Containers)
	return slices.ContainsFunc(slices.Concat(pod.Spec.InitContainers, pod.Spec.Containers), func(before v1.Container) bool {
		c := dynamiccontainers.FindContainer(after, before.Name)
		return c != nil && c.Image != before.Image
	})
}

// check performs the dry runs of a step, and looks up the exemptions from pod readiness.
func (c *Cluster) check(ctx context.Context, request *Request, r *result) (err error) {
	client, pod := c.Client, r.step.pod
	client.DryRun = true
	r.admitted = nil
	var added *v1.Container
	if request.Method != Restart {
		added = find(r.step.checks[0].pod, request.New)
	}
	// A bad version restarts, unless its restart policy forbids that.
	canRestart := added == nil || client.EffectsOfAdding(pod, added).Restart
	if err := c.Validate(ctx, pod, effects(canRestart), added); err != nil {
		// Retry would repeat any error but a rejection.
		return apierrors.NewBadRequest(err.Error())
	}
	for _, check := range r.step.checks {
		admitted := check.pod
		if !c.Offline {
			if admitted, err = client.Update(ctx, pod, check.pod); err != nil {
				return err
			}
		}
		r.admitted = append(r.admitted, admitted)
	}
	if r.hasExemptions = c.isPatched; !c.isPatched {
		node, err := c.Clientset.CoreV1().Nodes().Get(ctx, pod.Spec.NodeName, metav1.GetOptions{})
		r.hasExemptions = err == nil && slices.Contains(node.Status.DeclaredFeatures, "DynamicContainersReadinessExemption")
	}
	// The annotation alone proves nothing, because the kubelet ignores one that was set later.
	if old := find(pod, request.Old); old != nil && dynamiccontainers.HasReadinessExemption(pod, old.Name) {
		allocated, err := dynamiccontainers.GetAllocated(ctx, c.Clientset.CoreV1().RESTClient(), pod)
		r.isExempt = err == nil && dynamiccontainers.HasReadinessExemption(allocated, old.Name)
	}
	return nil
}
