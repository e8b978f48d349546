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

package main

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"unicode/utf8"

	"dynamic-containers/integrations/broker/api"
)

// rlimitRSS is RLIMIT_RSS, which package syscall lacks.
const rlimitRSS = 5

// runHook runs the task through the broker, and copies its standard streams.
func runHook(envFile, shellCommand string) (*api.Result, error) {
	request, input, err := readTask(envFile, shellCommand)
	if err != nil {
		return nil, err
	}
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, syscall.SIGTERM, syscall.SIGINT)
	conn, err := net.DialUnix("unix", nil, &net.UnixAddr{Name: api.SocketPath})
	if err != nil {
		return nil, err
	}
	// If the broker has already closed the connection, its result has the reason.
	_ = json.NewEncoder(conn).Encode(request)
	go func() {
		// Keep running, so that Slurm does not reuse the resources before the container has terminated.
		<-signals
		_ = conn.CloseWrite()
	}()
	firstByte, pipes, err := receivePipes(conn)
	if err != nil {
		return nil, fmt.Errorf("lost the connection to the broker: %w", err)
	}
	if len(pipes) == 0 {
		return readResult(io.MultiReader(bytes.NewReader(firstByte), conn))
	}
	go func() {
		// A command does not have to read all of its input.
		_, _ = io.Copy(pipes[0], io.MultiReader(strings.NewReader(input), os.Stdin))
		_ = pipes[0].Close()
	}()
	var output sync.WaitGroup
	var stdoutErr, stderrErr error
	output.Go(func() { _, stdoutErr = io.Copy(os.Stdout, pipes[1]); _ = pipes[1].Close() })
	output.Go(func() { _, stderrErr = io.Copy(os.Stderr, pipes[2]); _ = pipes[2].Close() })
	output.Wait()
	result, err := readResult(conn)
	return result, errors.Join(err, stdoutErr, stderrErr)
}

func readResult(conn io.Reader) (*api.Result, error) {
	var result api.Result
	if err := json.NewDecoder(conn).Decode(&result); err != nil {
		return nil, fmt.Errorf("lost the connection to the broker: %w", err)
	}
	if result.Error != "" {
		return nil, errors.New(result.Error)
	}
	return &result, nil
}

// receivePipes reads the broker's first byte. If the broker has rejected the request, that byte has
// no pipes and begins the result.
func receivePipes(conn *net.UnixConn) ([]byte, []*os.File, error) {
	firstByte := make([]byte, 1)
	control := make([]byte, syscall.CmsgSpace(3*4))
	_, n, _, _, err := conn.ReadMsgUnix(firstByte, control)
	if err != nil {
		return nil, nil, err
	}
	messages, err := syscall.ParseSocketControlMessage(control[:n])
	if err != nil || len(messages) == 0 {
		return firstByte, nil, err
	}
	fds, err := syscall.ParseUnixRights(&messages[0])
	if err != nil || len(fds) != 3 {
		return nil, nil, errors.Join(errors.New("expected three file descriptors"), err)
	}
	var pipes []*os.File
	for _, fd := range fds {
		pipes = append(pipes, os.NewFile(uintptr(fd), "pipe"))
	}
	return firstByte, pipes, nil
}

// readTask describes the task that Slurm has started this process for. input must precede the
// task's own input.
func readTask(envFile, shellCommand string) (_ *api.Request, input string, _ error) {
	command, image, err := parseShellCommand(shellCommand)
	if err != nil {
		return nil, "", err
	}
	dir, err := os.Getwd()
	if err != nil {
		return nil, "", err
	}
	data, err := os.ReadFile(envFile)
	if err != nil {
		return nil, "", err
	}
	request := &api.Request{Image: image, Attach: true}
	// The hook adopts the task's environment for the lookups below.
	os.Clearenv()
	var variables []string
	for variable := range strings.SplitSeq(string(data), "\x00") {
		if name, value, ok := strings.Cut(variable, "="); ok && os.Setenv(name, value) == nil {
			variables = append(variables, variable)
		}
	}
	// Slurm has looked up the command outside the image. Revert that, so the image's PATH applies.
	// The container shares /home.
	name := filepath.Base(command[0])
	if path, _ := exec.LookPath(name); path == command[0] && !strings.HasPrefix(path, "/home/") {
		command[0] = name
	}
	command = append([]string{"/bin/sh", "-c", `cd "$1" && shift && exec "$@"`, "sh", dir}, command...)
	request.Command, input = withVariables(command, variables)
	// JSON would replace the invalid bytes.
	for _, value := range request.Command {
		if !utf8.ValidString(value) {
			return nil, "", fmt.Errorf("%q is not valid UTF-8, which the Kubernetes API requires", value)
		}
	}

	// SLURM_MEM_PER_NODE is the memory of the job. Only this limit has the memory of the step.
	var stepMemory syscall.Rlimit
	if err := syscall.Getrlimit(rlimitRSS, &stepMemory); err != nil {
		return nil, "", err
	}
	tasksOnNode := strings.Count(os.Getenv("SLURM_GTIDS"), ",") + 1
	memory := int64(stepMemory.Max) / int64(tasksOnNode)
	if memory <= 0 {
		return nil, "", errors.New("the task has no memory limit: specify --mem")
	}
	request.Memory = strconv.FormatInt(memory>>10, 10) + "Ki"
	request.CPU = cmp.Or(os.Getenv("SLURM_CPUS_PER_TASK"), "1")
	if os.Getenv("SLURM_STEP_ID") == "" {
		// A batch script can use all CPUs of the job.
		request.CPU = cmp.Or(os.Getenv("SLURM_CPUS_ON_NODE"), "1")
	}
	return request, input, nil
}

// parseShellCommand returns the arguments and the image from the expansion of RunTimeRun, which
// ends with the comment "# %@:%b". A shell must not evaluate these patterns: Slurm 24.11 does not
// quote %b, and escapes an apostrophe in %@ with one apostrophe too many.
func parseShellCommand(shellCommand string) (args []string, image string, err error) {
	const escapedApostrophe = `'"'"''`
	_, rest, ok := strings.Cut(shellCommand, "# '")
	for arg := ""; ok; {
		i := strings.IndexByte(rest, '\'')
		if i < 0 {
			break
		}
		arg = arg + rest[:i]
		rest = rest[i:]
		if rest, ok = strings.CutPrefix(rest, escapedApostrophe); ok {
			arg += "'"
			continue
		}
		args = append(args, arg)
		arg = ""
		if image, ok := strings.CutPrefix(rest, "':"); ok {
			return args, image, nil
		}
		rest, ok = strings.CutPrefix(rest, "' '")
	}
	return nil, "", fmt.Errorf("cannot parse %q: use Slurm 24.11, and end RunTimeRun in oci.conf with %q", shellCommand, "# %@:%b")
}
