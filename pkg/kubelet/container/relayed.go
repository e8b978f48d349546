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

package container

import (
	"errors"

	v1 "k8s.io/api/core/v1"
	"k8s.io/component-helpers/nodedeclaredfeatures/features/heldcommands"
	"k8s.io/component-helpers/podcontainers"
)

// ErrOutputLogged means that the runtime would write the output of a relayed container to disk.
var ErrOutputLogged = errors.New("failed to discard the container's log")

// IsRelayed returns true if kubelet-hold relays the streams of the named container. The command
// then survives a lost connection, and its client attaches again. Without stdinOnce, the runtime
// does not close the container's stdin when a connection ends.
func IsRelayed(pod *v1.Pod, name string) bool {
	if !podcontainers.IsTemporaryAttached(pod, name) {
		return false
	}
	container := podcontainers.Find(pod.Spec.Containers, name)
	return heldcommands.IsHeld(container.Command) && container.Stdin && !container.StdinOnce
}
