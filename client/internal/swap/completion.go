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
	"fmt"
	"slices"

	v1 "k8s.io/api/core/v1"

	"dynamic-containers/client/dynamiccontainers"
)

// hasSucceeded returns true if the container has completed with exit code 0.
func hasSucceeded(pod *v1.Pod, c *v1.Container) bool {
	return dynamiccontainers.HasCompleted(pod, c) && statusOf(pod, c.Name).State.Terminated.ExitCode == 0
}

// completedError rejects the upgrade of a container that has completed. The new container would
// repeat its work, and so would a rollback.
func completedError(old *v1.Container) error {
	return fmt.Errorf("container %s has completed, so there is nothing to upgrade; to run another task, use kubectl dynamic add", old.Name)
}

// isFinishedTask returns true if the new container, which can be nil, has completed, and if that is
// a success. A rollback would then run the old task after the new one. The completion is a failure
// if it keeps the pod out of its Services permanently (U6).
func (u *upgrade) isFinishedTask(c *v1.Container) bool {
	if c == nil || !hasSucceeded(u.pod, c) {
		return false
	}
	return !u.rollout.endpoints.hasEndpoint(u.pod) || dynamiccontainers.HasReadinessExemption(u.pod, c.Name)
}

// hasWorkEnded returns true if another container that was ready has completed, as in a Job. The pod
// can then never be Ready again, and its sidecar may exit too.
func (u *upgrade) hasWorkEnded() bool {
	current := u.record.current(u.pod)
	return slices.ContainsFunc(u.watched(), func(name string) bool {
		c := find(u.pod, name)
		return c != nil && c != current && hasSucceeded(u.pod, c)
	})
}
