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
	"encoding/gob"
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
)

// rlimitRSS is RLIMIT_RSS, which package syscall lacks.
const rlimitRSS = 5

// runHook runs the task through the broker, and copies its standard streams.
func runHook(envFile, shellCommand string) (result, error) {
	t, err := readTask(envFile, shellCommand)
	if err != nil {
		return result{}, err
	}
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, syscall.SIGTERM, syscall.SIGINT)
	conn, err := net.DialUnix("unix", nil, &net.UnixAddr{Name: socketPath})
	if err != nil {
		return result{}, err
	}
	pipes, err := receivePipes(conn)
	if err != nil {
		return result{}, fmt.Errorf("the broker, which allows %d tasks per user, sent no pipes: %w", maxTasksPerUser, err)
	}
	if err := gob.NewEncoder(conn).Encode(t); err != nil {
		return result{}, fmt.Errorf("failed to send the task to the broker: %w", err)
	}
	go func() {
		// Keep running, so that Slurm does not reuse the resources before the container has terminated.
		<-signals
		_ = conn.CloseWrite()
	}()
	go func() {
		// A command does not have to read all of its input.
		_, _ = io.Copy(pipes[0], os.Stdin)
		_ = pipes[0].Close()
	}()
	var output sync.WaitGroup
	var stdoutErr, stderrErr error
	output.Go(func() { _, stdoutErr = io.Copy(os.Stdout, pipes[1]); _ = pipes[1].Close() })
	output.Go(func() { _, stderrErr = io.Copy(os.Stderr, pipes[2]); _ = pipes[2].Close() })
	output.Wait()
	var r result
	if err := gob.NewDecoder(conn).Decode(&r); err != nil {
		return result{}, fmt.Errorf("lost the connection to the broker: %w", err)
	}
	return r, errors.Join(stdoutErr, stderrErr)
}

func receivePipes(conn *net.UnixConn) ([]*os.File, error) {
	control := make([]byte, syscall.CmsgSpace(3*4))
	_, n, _, _, err := conn.ReadMsgUnix(make([]byte, 1), control)
	if err != nil {
		return nil, err
	}
	messages, err := syscall.ParseSocketControlMessage(control[:n])
	if err != nil || len(messages) != 1 {
		return nil, errors.Join(errors.New("expected one control message"), err)
	}
	fds, err := syscall.ParseUnixRights(&messages[0])
	if err != nil || len(fds) != 3 {
		return nil, errors.Join(errors.New("expected three file descriptors"), err)
	}
	var pipes []*os.File
	for _, fd := range fds {
		pipes = append(pipes, os.NewFile(uintptr(fd), "pipe"))
	}
	return pipes, nil
}

// readTask describes the task that Slurm has started this process for.
func readTask(envFile, shellCommand string) (*task, error) {
	t := &task{}
	var err error
	if t.Command, t.Image, err = parseShellCommand(shellCommand); err != nil {
		return nil, err
	}
	if t.Dir, err = os.Getwd(); err != nil {
		return nil, err
	}
	data, err := os.ReadFile(envFile)
	if err != nil {
		return nil, err
	}
	// The hook adopts the task's environment for the lookups below.
	os.Clearenv()
	for variable := range strings.SplitSeq(string(data), "\x00") {
		if name, value, ok := strings.Cut(variable, "="); ok && os.Setenv(name, value) == nil && name != "PATH" {
			t.Env = append(t.Env, variable)
		}
	}
	// Slurm has looked up the command outside the image. Revert that, so the image's PATH applies.
	// The container shares /home.
	name := filepath.Base(t.Command[0])
	if path, _ := exec.LookPath(name); path == t.Command[0] && !strings.HasPrefix(path, "/home/") {
		t.Command[0] = name
	}

	// SLURM_MEM_PER_NODE is the memory of the job. Only this limit has the memory of the step.
	var stepMemory syscall.Rlimit
	if err := syscall.Getrlimit(rlimitRSS, &stepMemory); err != nil {
		return nil, err
	}
	tasksOnNode := strings.Count(os.Getenv("SLURM_GTIDS"), ",") + 1
	t.MemoryBytes = int64(stepMemory.Max) / int64(tasksOnNode)
	cpus := os.Getenv("SLURM_CPUS_PER_TASK")
	if os.Getenv("SLURM_STEP_ID") == "" {
		// A batch script can use all CPUs of the job.
		cpus = os.Getenv("SLURM_CPUS_ON_NODE")
	}
	if t.CPUs, err = strconv.ParseInt(cpus, 10, 32); err != nil {
		t.CPUs = 1
	}
	return t, nil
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
		arg, rest = arg+rest[:i], rest[i:]
		if rest, ok = strings.CutPrefix(rest, escapedApostrophe); ok {
			arg += "'"
			continue
		}
		args, arg = append(args, arg), ""
		if image, ok := strings.CutPrefix(rest, "':"); ok {
			return args, image, nil
		}
		rest, ok = strings.CutPrefix(rest, "' '")
	}
	return nil, "", fmt.Errorf("cannot parse %q: use Slurm 24.11, and end RunTimeRun in oci.conf with %q", shellCommand, "# %@:%b")
}
