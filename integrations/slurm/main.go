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

// Command slurm is a hook that runs the tasks of "srun --container" as containers in the pod that
// runs slurmd. See integrations/slurm/README.md.
//
// Slurm starts the hook as the job's user, so the hook cannot have API credentials. The hook sends
// the task to the broker in integrations/broker.
package main

import (
	"fmt"
	"os"
)

// exitFailure is the exit code if the task has none, as in "docker run".
const exitFailure = 125

func main() {
	if len(os.Args) != 3 {
		fmt.Fprintln(os.Stderr, "usage: slurm-dynamic ENV_FILE SHELL_COMMAND")
		os.Exit(2)
	}
	result, err := runHook(os.Args[1], os.Args[2])
	if err != nil {
		fmt.Fprintln(os.Stderr, "slurm-dynamic:", err)
		os.Exit(exitFailure)
	}
	if result.Warning != "" {
		fmt.Fprintln(os.Stderr, "slurm-dynamic: warning:", result.Warning)
	}
	if result.Reason == "OOMKilled" {
		fmt.Fprintln(os.Stderr, "slurm-dynamic: the task exceeded its memory limit (OOMKilled): increase --mem")
	}
	os.Exit(result.ExitCode)
}
