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

package stdio

import (
	"bytes"
	"errors"
	"fmt"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
)

// programSource is the directory of kubelet-hold, which is not in this module.
const programSource = "../../../cmd/kubelet-hold"

// shells run hold.sh.
var shells = []string{"dash", "bash --posix", "busybox sh"}

// program is the path of the kubelet-hold that TestMain has built.
var program string

func TestMain(m *testing.M) {
	dir, err := os.MkdirTemp("", "kubelet-hold")
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(dir) //nolint:errcheck
	program = filepath.Join(dir, "kubelet-hold")
	// The program imports only the standard library and x/sys, so it builds without Kubernetes.
	sysDir, err := exec.Command("go", "list", "-m", "-f={{.Dir}}", "golang.org/x/sys").Output()
	if err != nil {
		log.Panic(err)
	}
	build := exec.Command("go", "build", "-C", dir, "-o", program)
	build.Env, build.Stderr = append(os.Environ(), "GOWORK=off"), os.Stderr
	module := fmt.Appendf(nil, "module k8s.io/kubernetes/cmd/kubelet-hold\ngo 1.26.0\nrequire golang.org/x/sys v0.0.0\nreplace golang.org/x/sys => %q\n", bytes.TrimSpace(sysDir))
	if err := errors.Join(os.CopyFS(dir, os.DirFS(programSource)), os.WriteFile(filepath.Join(dir, "go.mod"), module, 0o600), build.Run()); err != nil {
		log.Panic(err)
	}
	m.Run()
}

// holderCommand replaces the first word of a held container. It is a shell or kubelet-hold.
type holderCommand []string

func (h holderCommand) isProgram() bool {
	return h[0] == program
}

// executor holds the container's command, and returns an executor for it.
func (h holderCommand) executor(t *testing.T, container *v1.Container, settings Settings) localExecutor {
	t.Helper()
	holder := Shell
	if h.isProgram() {
		holder = Program
	}
	held, err := holder.Hold(container, settings)
	if err != nil {
		t.Fatal(err)
	}
	return localExecutor{container: held, holder: h}
}

var defaultSettings = Settings{GracePeriod: time.Minute}

func forEachShell(t *testing.T, test func(*testing.T, holderCommand)) {
	for _, shell := range shells {
		t.Run(shell, func(t *testing.T) {
			t.Parallel()
			test(t, strings.Fields(shell))
		})
	}
}

func forEachHolder(t *testing.T, test func(*testing.T, holderCommand)) {
	forEachShell(t, test)
	t.Run("kubelet-hold", func(t *testing.T) {
		t.Parallel()
		test(t, holderCommand{program})
	})
}
