//go:build linux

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

// Command slurm runs the tasks of "srun --container" as containers in the pod that runs slurmd. See
// docs/tasks/run-slurm.md.
//
// Slurm starts the hook as the job's user, so the hook cannot have API credentials. The hook sends
// the task to the broker over a Unix socket. The broker runs in the only container that mounts the
// service account token, and gets the user's identity from the kernel.
package main

import (
	"fmt"
	"os"
)

const (
	socketPath = "/run/broker/socket"
	// exitFailure is the exit code if the task has none, as in "docker run".
	exitFailure = 125
)

// task is the hook's request. Any user can send one, so the broker must not trust the fields.
//
// The broker first sends the pipes for stdin, stdout and stderr. The hook then sends a task, and
// the broker sends a result after it has removed the container. If the hook closes the connection
// for writing or is killed, the broker terminates the container.
type task struct {
	Image       string
	Command     []string
	Env         []string
	Dir         string
	CPUs        int64
	MemoryBytes int64
}

type result struct {
	ExitCode int
	Message  string
}

func main() {
	var r result
	var err error
	switch {
	case len(os.Args) == 4 && os.Args[1] == "hook":
		r, err = runHook(os.Args[2], os.Args[3])
	case len(os.Args) == 4 && os.Args[1] == "broker":
		err = runBroker(os.Args[2], os.Args[3])
	default:
		r = result{ExitCode: 2, Message: "usage: hook ENV_FILE SHELL_COMMAND | broker NAMESPACE POD"}
	}
	if err != nil {
		r = result{ExitCode: exitFailure, Message: err.Error()}
	}
	if r.Message != "" {
		fmt.Fprintln(os.Stderr, "slurm-dynamic:", r.Message)
	}
	os.Exit(r.ExitCode)
}
