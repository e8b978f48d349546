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

package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/validation"
	"k8s.io/utils/ptr"

	"dynamic-containers/client/dynamiccontainers"
	"dynamic-containers/integrations/internal/untrusted"
)

const (
	workspaceDir = "/workspace"
	homeDir      = "/home/agent"

	// startTimeout limits the time until a command starts, apart from the image pull.
	startTimeout = 2 * time.Minute
	// throttleTimeout limits the wait for etcd's quota, which can last for minutes. Only the result of
	// a call can tell the agent the reason.
	throttleTimeout = 10 * time.Second
	// defaultTimeout begins when the command starts. It leaves time to start and to stop the
	// command within the 60 seconds after which the TypeScript SDK cancels a call.
	defaultTimeout = 45 * time.Second
	maxTimeout     = time.Hour
	// waitDelay limits the time for the remaining output of a command that has timed out.
	waitDelay = 5 * time.Second
)

// mounts are the directories that a command can write to. pool.yaml has their volumes.
var mounts = []v1.VolumeMount{{Name: "workspace", MountPath: workspaceDir}, {Name: "home", MountPath: homeDir}, {Name: "tmp", MountPath: "/tmp"}}

// defaultEnv makes up for a user that the images do not know, and that does not own the volumes.
var defaultEnv = map[string]string{
	"HOME": homeDir,
	"USER": "agent",
	// Git rejects a repository in a directory of another user.
	"GIT_CONFIG_COUNT": "1", "GIT_CONFIG_KEY_0": "safe.directory", "GIT_CONFIG_VALUE_0": "*",
}

const changeDirectory = `cd "$1" 2>/dev/null || { echo "directory: cannot enter $1" >&2; exit 125; }; shift; exec "$@"`

const backgroundAdvice = ". To run a program in the background, use start_process."

// containerInput describes the container of a command or a process.
type containerInput struct {
	workspaceRef
	Command   []string          `json:"command" jsonschema:"the program and its arguments, which no shell interprets; for a script, use sh, -c and the script"`
	Image     string            `json:"image,omitempty"`
	Directory string            `json:"directory,omitempty" jsonschema:"the working directory, relative to /workspace; if it does not exist, the exit code is 125"`
	Env       map[string]string `json:"env,omitempty" jsonschema:"additional environment variables; their values are literal, so extend PATH with sh -c"`
	CPU       string            `json:"cpu,omitempty" jsonschema:"a CPU limit, such as 500m"`
	Memory    string            `json:"memory,omitempty" jsonschema:"a memory limit, such as 128Mi"`
}

type runInput struct {
	containerInput
	TimeoutSeconds int64 `json:"timeoutSeconds,omitempty" jsonschema:"counted from the command's start; the default is 45, and the maximum 3600"`
}

type result struct {
	Stdout   output `json:"stdout"`
	Stderr   output `json:"stderr"`
	ExitCode *int   `json:"exitCode,omitempty" jsonschema:"absent if the command timed out"`
	Reason   string `json:"reason" jsonschema:"Completed, Error, OOMKilled or TimedOut"`
	Note     string `json:"note,omitempty" jsonschema:"says why the end of the output may be missing, or explains a timeout"`
}

// newContainer validates the input, and returns a container without a name. Its values are literal.
func (s *server) newContainer(in containerInput) (*v1.Container, error) {
	image := cmp.Or(in.Image, s.images[0])
	if !slices.Contains(s.images, image) {
		return nil, fmt.Errorf("image: %q is not allowed; use one of %s", image, strings.Join(s.images, ", "))
	}
	if err := untrusted.ValidateCommand(in.Command); err != nil {
		return nil, err
	}
	command := in.Command
	if strings.ContainsRune(in.Directory, 0) {
		return nil, errors.New("directory: must not contain a NUL character")
	}
	if in.Directory != "" {
		// The runtime would create a missing working directory, as root.
		command = slices.Concat([]string{"/bin/sh", "-c", changeDirectory, "sh", absolutePath(in.Directory)}, command)
	}
	for name := range in.Env {
		// The shell of changeDirectory would drop the variable.
		if len(validation.IsCIdentifier(name)) > 0 {
			return nil, fmt.Errorf("env: the name %.40q must consist of letters, digits and underscores", name)
		}
	}
	env := maps.Clone(defaultEnv)
	maps.Copy(env, in.Env)
	variables, err := untrusted.Variables(env)
	if err != nil {
		return nil, err
	}
	requested, err := untrusted.ParseLimits(in.CPU, in.Memory)
	if err != nil {
		return nil, err
	}
	limits := v1.ResourceList{v1.ResourceCPU: s.cpu.Quantity, v1.ResourceMemory: s.memory.Quantity}
	maps.Copy(limits, requested)
	return &v1.Container{
		Image:        image,
		Command:      command,
		Env:          variables,
		WorkingDir:   workspaceDir,
		VolumeMounts: mounts,
		// Commands share the pod's requests, so that any number of them can run concurrently.
		Resources: v1.ResourceRequirements{Limits: limits, Requests: v1.ResourceList{v1.ResourceCPU: {}, v1.ResourceMemory: {}}},
		SecurityContext: &v1.SecurityContext{
			AllowPrivilegeEscalation: new(false),
			Capabilities:             &v1.Capabilities{Drop: []v1.Capability{"ALL"}},
			ReadOnlyRootFilesystem:   new(true),
		},
	}, nil
}

func (s *server) runCommand(ctx context.Context, in runInput) (result, error) {
	if in.TimeoutSeconds < 0 || in.TimeoutSeconds > int64(maxTimeout.Seconds()) {
		return result{}, fmt.Errorf("timeoutSeconds: must be between 1 and %v", maxTimeout.Seconds())
	}
	var stdout, stderr limitedBuffer
	cmd := dynamiccontainers.Command{Stdout: &stdout, Stderr: &stderr}
	var note atomic.Pointer[string]
	var hasExited atomic.Bool
	cmd.Trace.Warning = func(err error) {
		switch {
		case errors.Is(err, dynamiccontainers.ErrOutputCut):
			note.Store(new(err.Error() + backgroundAdvice))
		case errors.Is(err, dynamiccontainers.ErrOutputIncomplete):
			note.Store(new(err.Error()))
		case errors.Is(err, dynamiccontainers.ErrOutputPending):
			hasExited.Store(true)
		}
	}
	exit, err := s.runIn(ctx, in.containerInput, cmd, cmp.Or(time.Duration(in.TimeoutSeconds)*time.Second, defaultTimeout))
	r := result{Stdout: stdout.output(), Stderr: stderr.output(), Note: ptr.Deref(note.Load(), "")}
	switch {
	case errors.Is(err, dynamiccontainers.ErrTimeLimit):
		r.Reason = "TimedOut"
		if exit == nil {
			// The error says that the command may still be running.
			r.Note = err.Error()
		} else if hasExited.Load() {
			r.Note = "the command had exited, but a background process that reads from a pipe had not" + backgroundAdvice
		}
	case err != nil:
		return result{}, err
	default:
		r.ExitCode, r.Reason = &exit.Code, exit.Reason
	}
	return r, nil
}

// runIn runs the command in its workspace. cmd has the streams. A nonzero exit code is no error.
func (s *server) runIn(ctx context.Context, in containerInput, cmd dynamiccontainers.Command, timeout time.Duration) (*dynamiccontainers.ExitStatus, error) {
	container, err := s.newContainer(in)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	pod, err := s.useWorkspace(ctx, in.Workspace)
	if err != nil {
		return nil, err
	}
	container.Name = dynamiccontainers.GenerateName(pod, "command-")
	cmd.Container = *container
	cmd.StartTimeout, cmd.StartTimeoutExcludesPull = startTimeout, true
	cmd.WaitDelay = waitDelay
	cmd.TimeLimit = timeout
	cmd.Trace.Disconnected = func(string, error) { sendProgress(ctx, "lost the connection to the command, reconnecting") }
	cmd.Trace.Reconnected = func(string) { sendProgress(ctx, "restored the connection to the command") }
	exit, err := s.client.Run(ctx, pod, cmd)
	if _, ok := errors.AsType[*dynamiccontainers.ExitError](err); ok {
		return exit, nil
	}
	return exit, err
}
