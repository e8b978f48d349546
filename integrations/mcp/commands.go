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
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"log"
	"strings"
	"sync"
	"time"
	"unicode/utf8"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/client-go/kubernetes/scheme"
	"k8s.io/client-go/tools/remotecommand"

	"dynamic-containers/client/dynamiccontainers"
	"dynamic-containers/client/stdio"
)

const (
	workspaceDir = "/workspace"
	// maxOutput limits each output stream in a result, in bytes.
	maxOutput = 64 * 1024
	// startTimeout limits the time until a command starts, including the image pull.
	startTimeout   = 2 * time.Minute
	removalTimeout = time.Minute
	// statusDelay is how long the exit of a command can take to appear in the pod's status.
	statusDelay = 10 * time.Second
)

var errTimedOut = errors.New("the command timed out")

type command struct {
	image   string
	args    []string
	limits  v1.ResourceList
	timeout time.Duration
	stdin   []byte
}

type result struct {
	Stdout   output `json:"stdout"`
	Stderr   output `json:"stderr"`
	ExitCode *int32 `json:"exitCode,omitempty" jsonschema:"absent if the command timed out"`
	Reason   string `json:"reason" jsonschema:"Completed, Error, OOMKilled or TimedOut"`
}

type output struct {
	Text      string `json:"text"`
	Base64    bool   `json:"base64,omitempty" jsonschema:"true if text is base64-encoded, because the data is not UTF-8"`
	Truncated bool   `json:"truncated,omitempty" jsonschema:"true if text is only the first 64 KiB"`
}

func (s *server) newCommand(args ...string) command {
	return command{image: s.images[0], args: args, timeout: defaultTimeout, limits: v1.ResourceList{v1.ResourceCPU: s.cpu.Quantity, v1.ResourceMemory: s.memory.Quantity}}
}

// container returns a container that waits for stdio.Stream, and then executes the command.
func (c command) container(name string) (*v1.Container, error) {
	container := &v1.Container{
		Name:          name,
		Image:         c.image,
		WorkingDir:    workspaceDir,
		Stdin:         len(c.stdin) > 0,
		RestartPolicy: new(v1.ContainerRestartPolicyNever),
		VolumeMounts:  []v1.VolumeMount{{Name: "workspace", MountPath: workspaceDir}, {Name: "tmp", MountPath: "/tmp"}},
		// Commands share the pod's requests, so that any number of them can run concurrently.
		Resources: v1.ResourceRequirements{Limits: c.limits, Requests: v1.ResourceList{v1.ResourceCPU: {}, v1.ResourceMemory: {}}},
		SecurityContext: &v1.SecurityContext{
			AllowPrivilegeEscalation: new(false),
			Capabilities:             &v1.Capabilities{Drop: []v1.Capability{"ALL"}},
			ReadOnlyRootFilesystem:   new(true),
		},
	}
	for _, arg := range c.args {
		if strings.ContainsRune(arg, 0) {
			return nil, fmt.Errorf("%q must not contain a NUL character", arg)
		}
		// The kubelet would expand $(NAME), and replace $$ with $.
		container.Command = append(container.Command, strings.ReplaceAll(arg, "$", "$$"))
	}
	return stdio.Hold(container)
}

// runIn adds a container for the command to the workspace, and removes it before it returns.
func (s *server) runIn(ctx context.Context, workspace string, c command) (r result, err error) {
	pod, err := s.getWorkspace(ctx, workspace)
	if err != nil {
		return result{}, err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go s.keepAlive(ctx, pod)

	name := dynamiccontainers.GenerateName(pod, "command-")
	container, err := c.container(name)
	if err != nil {
		return result{}, err
	}
	// Do not cancel the request, because the removal could overtake it.
	added, err := s.client.AddUntil(context.WithoutCancel(ctx), pod, time.Now().Add(startTimeout+c.timeout), *container)
	if !dynamiccontainers.IsRejected(err) {
		defer func() { s.remove(ctx, cmp.Or(added, pod), name, r.ExitCode == nil) }()
	}
	if err != nil {
		return result{}, err
	}
	startCtx, cancelStart := context.WithTimeout(ctx, startTimeout)
	defer cancelStart()
	if pod, err = s.client.Wait(startCtx, added, name, dynamiccontainers.Started); err != nil {
		return result{}, err
	}
	return s.stream(ctx, pod, name, c)
}

// stream lets a started container execute the command, and returns the result.
func (s *server) stream(ctx context.Context, pod *v1.Pod, name string, c command) (result, error) {
	var stdout, stderr limitedBuffer
	url := s.clientset.CoreV1().RESTClient().Post().Namespace(pod.Namespace).Resource("pods").Name(pod.Name).SubResource("attach").
		VersionedParams(&v1.PodAttachOptions{Container: name, Stdin: true, Stdout: true, Stderr: true}, scheme.ParameterCodec).URL()
	waitCtx, cancelWait := context.WithCancelCause(ctx)
	defer cancelWait(nil)
	streamCtx, cancelStream := context.WithCancelCause(waitCtx)
	defer cancelStream(nil)
	// Stream begins to read stdin when the command starts.
	stdin := io.MultiReader(onRead(func() {
		time.AfterFunc(c.timeout, func() { cancelStream(errTimedOut) })
		time.AfterFunc(c.timeout+statusDelay, func() { cancelWait(errTimedOut) })
	}), bytes.NewReader(c.stdin))
	err := stdio.Stream(streamCtx, s.config, url, remotecommand.StreamOptions{Stdin: stdin, Stdout: &stdout, Stderr: &stderr})
	if err == nil {
		pod, err = s.client.Wait(waitCtx, pod, name, dynamiccontainers.Exited)
	}
	r := result{Stdout: stdout.output(), Stderr: stderr.output()}
	switch {
	case errors.Is(err, errTimedOut):
		r.Reason = "TimedOut"
	case err != nil:
		return result{}, err
	default:
		exit := dynamiccontainers.LastExit(dynamiccontainers.FindStatus(pod, name))
		r.ExitCode = &exit.ExitCode
		r.Reason = exit.Reason
	}
	return r, nil
}

// onRead is an empty reader that calls the function.
type onRead func()

func (f onRead) Read([]byte) (int, error) {
	f()
	return 0, io.EOF
}

// remove removes the container, even if the call was canceled. If the container may be running,
// remove waits until it has terminated, so that it cannot affect the next command.
func (s *server) remove(ctx context.Context, pod *v1.Pod, name string, mayBeRunning bool) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), removalTimeout)
	defer cancel()
	err := dynamiccontainers.Retry(ctx, func(ctx context.Context) error {
		removed, err := s.client.Remove(ctx, pod, name)
		if err == nil && mayBeRunning {
			_, err = s.client.Wait(ctx, removed, name, dynamiccontainers.Removed)
		}
		return err
	})
	if err != nil && !apierrors.IsNotFound(err) {
		log.Printf("Failed to remove container %s from workspace %s: %v", name, pod.Name, err)
	}
}

// limitedBuffer retains the first maxOutput bytes. A canceled stream can still write to it.
type limitedBuffer struct {
	mu        sync.Mutex
	data      []byte
	truncated bool
}

func (b *limitedBuffer) Write(data []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	n := min(len(data), maxOutput-len(b.data))
	b.data = append(b.data, data[:n]...)
	b.truncated = b.truncated || n < len(data)
	return len(data), nil
}

func (b *limitedBuffer) output() output {
	b.mu.Lock()
	defer b.mu.Unlock()
	// The limit can split the last character.
	for cut := 0; cut == 0 || b.truncated && cut < utf8.UTFMax; cut++ {
		if text := b.data[:len(b.data)-cut]; utf8.Valid(text) {
			return output{Text: string(text), Truncated: b.truncated}
		}
	}
	return output{Text: base64.StdEncoding.EncodeToString(b.data), Base64: true, Truncated: b.truncated}
}
