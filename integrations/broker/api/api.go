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

// Package api defines the protocol of the broker.
//
// A client connects to SocketPath and sends a Request as JSON. The broker adds the container, waits
// for its exit, removes it, and sends a Result as JSON. If the client closes the connection for
// writing or is killed, the broker terminates the container.
package api

// SocketPath is the broker's Unix socket.
const SocketPath = "/run/broker/socket"

// Request describes a container. Anyone who can read the pod sees these values.
type Request struct {
	// Image defaults to the image of the pod's first container.
	Image   string   `json:"image,omitempty"`
	Command []string `json:"command"`
	// Env has entries of the form NAME=value. If a name repeats, its last value applies. There can be
	// 1,000 names. The broker drops those that begin with DYNAMIC_CONTAINER_. Pass secrets through
	// stdin or a socket instead.
	Env []string `json:"env,omitempty"`
	// CPU and Memory are limits, as Kubernetes quantities. They default to the pod-level limits.
	CPU    string `json:"cpu,omitempty"`
	Memory string `json:"memory,omitempty"`
	// Attach makes the broker first send one byte with pipes to the container's stdin, stdout and
	// stderr. On a node without kubelet-hold, the image then needs a shell, and a restart of the
	// kubelet or of the API server fails the request. The Result follows the output, so read or close
	// the pipes.
	Attach bool `json:"attach,omitempty"`
}

// Result describes how a container exited.
type Result struct {
	// Error is set if the container has no exit code.
	Error    string `json:"error,omitempty"`
	ExitCode int    `json:"exitCode"`
	// Reason is the reason from the container's status, such as OOMKilled, or else ReasonNotStarted.
	Reason string `json:"reason,omitempty"`
	// Warning is set if the end of the output may be missing. Show it to the user.
	Warning string `json:"warning,omitempty"`
}

// ReasonNotStarted means that the container was added, but the kubelet could not start it.
const ReasonNotStarted = "NotStarted"
