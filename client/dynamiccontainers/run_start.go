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
	"context"
	"errors"
	"regexp"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"

	"dynamic-containers/client/internal/stdio"
)

func (a *attempt) awaitStart(ctx context.Context, pod *v1.Pod, timer *startTimer) (*v1.Pod, error) {
	trace := &a.cmd.Trace
	return a.client.Wait(ctx, pod, a.container.Name, func(pod *v1.Pod, name string) (bool, error) {
		timer.observe(pod, name)
		started, err := Started(pod, name)
		if started && trace.Started != nil {
			trace.Started(name)
		}
		isWaiting := !started && (err == nil || IsTolerated(err))
		if isWaiting && trace.Waiting != nil {
			trace.Waiting(name, Explain(pod, name))
		}
		return started, err
	})
}

// precedesStart returns true if the failure occurs before a process runs. In contrast, a runtime
// that restarts reports a failed start even for a container that has run.
func (f *Failure) precedesStart() bool {
	switch f.reason {
	case "", reasonStartError, "RunContainerError":
		return cannotCreate.MatchString(f.Explanation) || cannotExecute.MatchString(f.Explanation)
	case "PostStartHookError":
		return false
	}
	return true
}

// isAboutExecutable returns true if the runtime could not execute the container's first word, or
// could not provide kubelet-hold. The CRI has no code for that, but the message names the file.
func (f *Failure) isAboutExecutable() bool {
	if !slices.Contains([]string{reasonStartError, "RunContainerError", "CreateContainerError"}, f.reason) {
		return false
	}
	return cannotExecute.MatchString(f.Explanation) || strings.Contains(f.Explanation, string(stdio.Program))
}

// These patterns match the messages of the runtime. The CRI has no code for these failures.
var (
	cannotCreate  = regexp.MustCompile(`OCI runtime create failed|container create failed`)
	cannotExecute = regexp.MustCompile(`exec: "|executable|not a regular file`)
	doesNotExist  = regexp.MustCompile(`not found|[Nn]o such file`)
)

// ShellCode returns the exit code that a shell would report: 127 if the runtime did not find the
// command, and 126 if it could not execute the command. For other failures, it returns 0.
func (e *StartError) ShellCode() int {
	failure, ok := errors.AsType[*Failure](e.Err)
	switch {
	case !ok || !cannotExecute.MatchString(failure.Explanation):
		return 0
	case doesNotExist.MatchString(failure.Explanation):
		return 127
	}
	return 126
}
