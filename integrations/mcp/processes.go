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
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"

	"dynamic-containers/client/dynamiccontainers"
)

// A process is a container that stays in the workspace until the agent stops it. It outlasts the
// server, so its output comes from its logs.
const (
	processPrefix = "process-"
	maxProcesses  = 10
	defaultLines  = 200
)

type processRef struct {
	Process string `json:"process" jsonschema:"the ID that start_process returned"`
}

type processInput struct {
	workspaceRef
	processRef
	Lines int64 `json:"lines,omitempty" jsonschema:"how many of the last lines of output to return; the default is 200"`
}

type processResult struct {
	Output   output `json:"output" jsonschema:"both stdout and stderr"`
	ExitCode *int   `json:"exitCode,omitempty" jsonschema:"absent while the process runs"`
	Reason   string `json:"reason" jsonschema:"Running, Stopped, Completed, Error or OOMKilled"`
	Note     string `json:"note,omitempty" jsonschema:"why output is missing"`
}

func processNames(pod *v1.Pod) (names []string) {
	for _, c := range pod.Spec.Containers {
		if strings.HasPrefix(c.Name, processPrefix) {
			names = append(names, c.Name)
		}
	}
	return names
}

func (s *server) startProcess(ctx context.Context, in containerInput) (processRef, error) {
	container, err := s.newContainer(in)
	if err != nil {
		return processRef{}, err
	}
	container.RestartPolicy = new(v1.ContainerRestartPolicyNever)
	container.Command = withMarker(in, container.Command)
	for i, arg := range container.Command {
		container.Command[i] = dynamiccontainers.EscapeReferences(arg)
	}
	for i, variable := range container.Env {
		container.Env[i].Value = dynamiccontainers.EscapeReferences(variable.Value)
	}

	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	pod, err := s.addProcess(ctx, in.Workspace, container)
	if err != nil {
		return processRef{}, err
	}
	if _, err = s.client.Wait(ctx, pod, container.Name, dynamiccontainers.Started); err == nil {
		err = s.awaitMarker(ctx, pod, container.Name, in.Command[0])
	}
	if err != nil {
		_, discardErr := s.client.Discard(context.WithoutCancel(ctx), pod, container.Name)
		return processRef{}, errors.Join(err, discardErr)
	}
	return processRef{Process: container.Name}, nil
}

// addProcess names the container, and adds it unless the workspace has too many processes.
func (s *server) addProcess(ctx context.Context, workspace string, container *v1.Container) (*v1.Pod, error) {
	s.processLock.Lock()
	defer s.processLock.Unlock()
	pod, err := s.useWorkspace(ctx, workspace)
	if err != nil {
		return nil, err
	}
	if names := processNames(pod); len(names) >= maxProcesses {
		return nil, fmt.Errorf("the limit of %d processes is reached; call stop_process for one of %s", maxProcesses, strings.Join(names, ", "))
	}
	container.Name = dynamiccontainers.GenerateName(pod, processPrefix)
	// Do not cancel the request, because the cleanup depends on its result.
	ctx = context.WithoutCancel(ctx)
	added, err := s.client.Add(ctx, pod, *container)
	if err != nil && !dynamiccontainers.IsRejected(err) {
		// The response can have been lost, and the agent would not know the process.
		_, _ = s.client.Discard(ctx, pod, container.Name)
	}
	return added, err
}

func (s *server) readProcess(ctx context.Context, in processInput) (processResult, error) {
	ctx, cancel := context.WithTimeout(ctx, defaultTimeout)
	defer cancel()
	pod, err := s.findProcess(ctx, in)
	if err != nil {
		return processResult{}, err
	}
	return s.describeProcess(ctx, pod, in)
}

// stopProcess discards the container only after it has read the exit code and the logs.
func (s *server) stopProcess(ctx context.Context, in processInput) (processResult, error) {
	// A canceled call must not leave half of the work.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), startTimeout)
	defer cancel()
	pod, err := s.findProcess(ctx, in)
	if err != nil {
		return processResult{}, err
	}
	hasExited, _ := dynamiccontainers.Exited(pod, in.Process)
	pod, err = s.client.Remove(ctx, pod, in.Process)
	if err != nil {
		return processResult{}, err
	}
	pod, err = s.client.Wait(ctx, pod, in.Process, dynamiccontainers.Removed)
	if err != nil {
		return processResult{}, err
	}
	r, err := s.describeProcess(ctx, pod, in)
	if !hasExited {
		r.Reason = "Stopped"
	}
	_, discardErr := s.client.Discard(ctx, pod, in.Process)
	return r, errors.Join(err, discardErr)
}

// findProcess returns the workspace's pod, if that has the process.
func (s *server) findProcess(ctx context.Context, in processInput) (*v1.Pod, error) {
	if in.Lines < 0 {
		return nil, errors.New("lines: must be positive")
	}
	pod, err := s.useWorkspace(ctx, in.Workspace)
	if err != nil {
		return nil, err
	}
	if names := processNames(pod); !slices.Contains(names, in.Process) {
		return nil, fmt.Errorf("process: %q does not exist or was stopped; the workspace has %d processes: %s", in.Process, len(names), strings.Join(names, ", "))
	}
	return pod, nil
}

func (s *server) describeProcess(ctx context.Context, pod *v1.Pod, in processInput) (processResult, error) {
	tail, isRotated, err := s.readLog(ctx, pod, in.Process, cmp.Or(in.Lines, defaultLines))
	if err != nil {
		return processResult{}, err
	}
	r := processResult{Output: tail, Reason: "Running"}
	if isRotated {
		r.Output.Truncated, r.Note = true, rotationNote
	}
	if status := dynamiccontainers.FindStatus(pod, in.Process); status != nil && status.State.Terminated != nil {
		r.ExitCode, r.Reason = new(int(status.State.Terminated.ExitCode)), status.State.Terminated.Reason
	}
	return r, nil
}
