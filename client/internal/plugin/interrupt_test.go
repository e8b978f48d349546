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
	"errors"
	"os"
	"testing"

	uexec "k8s.io/utils/exec"
)

func TestInterruptible(t *testing.T) {
	failure := errors.New("failure")
	if err := interruptible(t.Context(), func(context.Context) error { return failure }); err != failure {
		t.Errorf("not interrupted: got error %v, want the command's error", err)
	}
	err := interruptible(t.Context(), func(ctx context.Context) error {
		process, err := os.FindProcess(os.Getpid())
		if err != nil {
			return err
		}
		if err := process.Signal(os.Interrupt); err != nil {
			return err
		}
		<-ctx.Done()
		return failure
	})
	var exit uexec.CodeExitError
	if !errors.As(err, &exit) || exit.Code != 130 || exit.Err != failure {
		t.Errorf("interrupted: got error %v, want the command's error with exit code 130", err)
	}
}
