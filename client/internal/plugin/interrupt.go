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

package plugin

import (
	"context"
	"os"
	"os/signal"
	"slices"
	"syscall"

	uexec "k8s.io/utils/exec"
)

// interruptedExitCode is the conventional exit code of an interrupted command (128 + SIGINT).
const interruptedExitCode = 130

// interruptible calls run with a context that is canceled by a termination signal, so that run can
// clean up. A second signal terminates the process immediately.
func interruptible(ctx context.Context, run func(context.Context) error) error {
	// Do not handle signals that are already ignored, such as SIGHUP under nohup.
	signals := slices.DeleteFunc([]os.Signal{os.Interrupt, syscall.SIGTERM, syscall.SIGHUP}, signal.Ignored)
	ctx, stop := signal.NotifyContext(ctx, signals...)
	defer stop()
	context.AfterFunc(ctx, stop)
	// Handle SIGPIPE so that cleanup still runs if stdout is closed.
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE)
	err := run(ctx)
	if err != nil && ctx.Err() != nil {
		return uexec.CodeExitError{Err: err, Code: interruptedExitCode}
	}
	return err
}
