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
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"
)

// The kubelet interprets these values of the variable. See docs/reference/api.md.
const (
	temporaryVariable = "DYNAMIC_CONTAINER_TEMPORARY"
	temporaryAttached = "attached"
	temporaryLogged   = "logged"

	// reasonInterrupted is the reason of a temporary container that the kubelet has stopped.
	reasonInterrupted = "Interrupted"
)

// abandonedAfter is how long the caller of an attached command has to see its exit.
const abandonedAfter = 30 * time.Second

// withTemporaryMode replaces the container's mode. An empty mode makes it an ordinary container.
func withTemporaryMode(container v1.Container, mode string) v1.Container {
	container.Env = slices.DeleteFunc(slices.Clone(container.Env), func(variable v1.EnvVar) bool { return variable.Name == temporaryVariable })
	if mode != "" {
		container.Env = append(container.Env, v1.EnvVar{Name: temporaryVariable, Value: mode})
	}
	return container
}

// isAbandoned returns true if the container is an attached command that has terminated, and that
// its caller would have removed by now.
func isAbandoned(pod *v1.Pod, name string, now time.Time) bool {
	container := FindContainer(pod.Spec.Containers, name)
	if container == nil || !slices.Contains(container.Env, v1.EnvVar{Name: temporaryVariable, Value: temporaryAttached}) {
		return false
	}
	status := FindStatus(pod, name)
	if status == nil || status.State.Terminated == nil || status.State.Terminated.FinishedAt.Unix() <= 0 {
		return false
	}
	return now.Sub(status.State.Terminated.FinishedAt.Time) > abandonedAfter
}
