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
	"errors"

	v1 "k8s.io/api/core/v1"
)

// PrepareTask turns the container into a task for the pod: a temporary container that has logs and
// no expiry, and whose restart policy defaults to Never. Run prepares its container the same way.
//
// A definition is often a copy of the application's. PrepareTask therefore drops the probes, which
// would stop the task, and calls DropCopiedHook, whose result it returns.
func PrepareTask(pod *v1.Pod, c *v1.Container) (hookSource string) {
	c.RestartPolicy = cmp.Or(c.RestartPolicy, new(v1.ContainerRestartPolicyNever))
	c.LivenessProbe, c.ReadinessProbe, c.StartupProbe = nil, nil, nil
	*c = withTemporaryMode(*c, temporaryLogged)
	return DropCopiedHook(pod, c)
}

// TaskSucceeded returns the milestone for a task that has exited on its own with the code 0. Pass
// the container as the API server has returned it. The milestone's errors are those of Run:
//
//   - *ExitError, after any other exit code.
//   - *StartError, after a failure that precedes any process. Unless you remove the task, the
//     kubelet can still start it later.
//   - *Failure, if Kubernetes has stopped the task, or if the task may have started.
func TaskSucceeded(task *v1.Container) Milestone {
	hasExited := exitedUnchanged(task)
	return func(pod *v1.Pod, name string) (bool, error) {
		exited, err := hasExited(pod, name)
		failure, hasFailed := errors.AsType[*Failure](err)
		if hasFailed && !hasStarted(FindStatus(pod, name)) && failure.precedesStart() {
			return false, &StartError{Err: err}
		}
		if !exited {
			return false, err
		}
		if exit := exitStatusOf(pod, name); exit.Code != 0 {
			return false, &ExitError{Container: name, ExitStatus: *exit}
		}
		return true, nil
	}
}
