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
	"fmt"
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"
)

// WaitForAvailability applies U2 for a command that changes one pod at a time. It returns when the
// pod may become not Ready, and until then calls report with the cause.
func (w *Watch) WaitForAvailability(ctx context.Context, pod *v1.Pod, report func(cause string)) (err error) {
	if w.budgets == nil {
		if err := w.startAll(); err != nil {
			return err
		}
	}
	var observed observation
	var workloadTime time.Time
	for {
		if time.Since(workloadTime) > workloadInterval {
			if observed.workload, err = w.cluster.Workload(); err != nil {
				return err
			}
			workloadTime = time.Now()
		}
		w.observe(&observed)
		observed.now = w.cluster.Now()
		cause, err := disruptionBlocker(&observed, pod)
		if cause == "" || err != nil {
			return err
		}
		report(cause)
		select {
		case <-ctx.Done():
			return fmt.Errorf("%w while waiting, because %s", context.Cause(ctx), cause)
		case <-w.changed:
		case <-time.After(tick):
		}
	}
}

// disruptionBlocker returns why the pod must not become not Ready now, or "". The error means that
// it never may.
func disruptionBlocker(observed *observation, pod *v1.Pod) (string, error) {
	r := &rollout{request: &Request{MaxConcurrency: 1}, observed: observed, endpoints: indexEndpoints(observed.services, observed.slices)}
	r.selectPods(Status{})
	i := slices.IndexFunc(r.upgrades, func(u *upgrade) bool { return u.pod.UID == pod.UID })
	if i < 0 {
		return "", nil
	}
	u := r.upgrades[i]
	if u.record != nil && u.record.isLive(u.now) {
		return "swap is upgrading the pod", nil
	}
	u.record = nil
	return u.blocker(), u.budgetError()
}

// ReadinessTime returns how long the pod can stay Ready although one of its containers has broken.
func ReadinessTime(pod *v1.Pod) time.Duration {
	var names []string
	for _, c := range slices.Concat(pod.Spec.InitContainers, pod.Spec.Containers) {
		names = append(names, c.Name)
	}
	return readinessTime(pod, pod.Spec.Containers[0].Name, names)
}
