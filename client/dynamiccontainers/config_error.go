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
	"errors"
	"time"

	v1 "k8s.io/api/core/v1"
)

// ConfigErrorGrace is how long a CreateContainerConfigError must last to count as a failure. A new
// Secret or ConfigMap can reach the node after the container that reads it. The time covers the
// kubelet's third retry of the start, which comes after about ten seconds.
const ConfigErrorGrace = 12 * time.Second

const reasonConfigError = "CreateContainerConfigError"

// HasConfigError returns true if the container waits because of a CreateContainerConfigError.
func HasConfigError(status *v1.ContainerStatus) bool {
	return status.State.Waiting != nil && status.State.Waiting.Reason == reasonConfigError
}

// IsTolerated returns true if a milestone has failed because of a CreateContainerConfigError, which
// Wait gives ConfigErrorGrace to resolve.
func IsTolerated(err error) bool {
	failure, ok := errors.AsType[*Failure](err)
	return ok && failure.reason == reasonConfigError
}
