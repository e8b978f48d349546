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
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"
	"k8s.io/klog/v2"
	"k8s.io/utils/ptr"

	"dynamic-containers/client/dynamiccontainers"
	"dynamic-containers/integrations/broker/api"
)

const (
	// maxRequestSize exceeds the size of any container that fits in a pod.
	maxRequestSize = 1 << 20
	// expiry lets the containers outlast an outage of the API server. After a restart, the broker
	// removes them without waiting for that.
	expiry = 24 * time.Hour
	// throttleTimeout limits the wait for etcd's quota if the client has no stderr for the reason. Ray
	// kills a launcher whose worker has not registered after a minute.
	throttleTimeout = 20 * time.Second
)

type broker struct {
	*policy
	client dynamiccontainers.Client
	// pod is the version from the broker's start.
	pod *v1.Pod
}

// runBroker serves the clients in the named pod. It returns only if it fails.
func runBroker(ctx context.Context, namespace, name string, p *policy) error {
	config, err := rest.InClusterConfig()
	if err != nil {
		return err
	}
	client, err := dynamiccontainers.NewForConfig(config)
	if err != nil {
		return err
	}
	client.FieldManager = "broker"
	b := &broker{policy: p, client: client}
	b.pod, err = b.getPod(ctx, namespace, name)
	if err != nil {
		return err
	}
	if err := p.validate(b.pod); err != nil {
		return err
	}
	_ = os.Remove(api.SocketPath)
	// All users need write permission to connect.
	syscall.Umask(0)
	listener, err := net.ListenUnix("unix", &net.UnixAddr{Name: api.SocketPath})
	if err != nil {
		return err
	}
	if err := b.removeLeftovers(ctx); err != nil {
		return err
	}
	return b.accept(ctx, listener)
}

// removeLeftovers removes the containers from before a restart, whose clients have failed.
func (b *broker) removeLeftovers(ctx context.Context) error {
	var names []string
	for _, container := range b.pod.Spec.Containers {
		if strings.HasPrefix(container.Name, b.namePrefix) {
			names = append(names, container.Name)
		}
	}
	if len(names) == 0 {
		return nil
	}
	return dynamiccontainers.Retry(ctx, func(ctx context.Context) error {
		_, err := b.client.Remove(ctx, b.pod, names...)
		return err
	})
}

// accept serves each connection in its own goroutine.
func (b *broker) accept(ctx context.Context, listener *net.UnixListener) error {
	slots := map[uint32]chan struct{}{}
	for {
		conn, err := listener.AcceptUnix()
		if err != nil {
			return err
		}
		user, err := peerCredentials(conn)
		if err == nil && int(user.Uid) == os.Getuid() {
			err = fmt.Errorf("the client has the broker's UID %d, and could read its token: give the broker its own runAsUser", user.Uid)
		} else if err == nil && len(slots[user.Uid]) >= b.maxPerUser {
			err = fmt.Errorf("the broker allows %d containers per user: run fewer, or increase its --max-containers-per-user", b.maxPerUser)
		}
		if err != nil {
			reply(conn, api.Result{Error: err.Error()})
			continue
		}
		if slots[user.Uid] == nil {
			slots[user.Uid] = make(chan struct{}, b.maxPerUser)
		}
		userSlots := slots[user.Uid]
		userSlots <- struct{}{}
		go func() {
			result, err := b.serve(ctx, conn, user)
			if err != nil && !errors.Is(err, errCanceled) {
				klog.ErrorS(err, "Failed to run container", "uid", user.Uid)
			}
			if err != nil {
				result.Error = err.Error()
			}
			<-userSlots
			reply(conn, result)
		}()
	}
}

// reply ignores errors, because the client might have been killed.
func reply(conn *net.UnixConn, result api.Result) {
	_ = json.NewEncoder(conn).Encode(result)
	_ = conn.Close()
}

var errCanceled = errors.New("the client canceled the request")

// serve handles the request of one client.
func (b *broker) serve(ctx context.Context, conn *net.UnixConn, user *syscall.Ucred) (api.Result, error) {
	var request api.Request
	decoder := json.NewDecoder(io.LimitReader(conn, maxRequestSize))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(&request); err != nil {
		return api.Result{}, fmt.Errorf("invalid request: %w", err)
	}
	container, err := b.newContainer(b.pod, &request, user)
	if err != nil {
		return api.Result{}, err
	}
	// Without attaching, the logs are the only output.
	cmd := dynamiccontainers.Command{Container: *container, Expiry: expiry, Retain: !request.Attach}
	if request.Attach {
		pipes, err := sendPipes(conn)
		defer closeAll(pipes)
		if err != nil {
			return api.Result{}, err
		}
		cmd.Stdin, cmd.Stdout, cmd.Stderr = pipes[0], pipes[1], pipes[2]
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	go func() {
		_, _ = io.Copy(io.Discard, conn)
		cancel(errCanceled)
	}()
	return b.run(ctx, cmd)
}

// run runs the command until it has terminated, so that its client keeps the slot until then,
// however it has ended the request.
func (b *broker) run(ctx context.Context, cmd dynamiccontainers.Command) (api.Result, error) {
	pod, err := b.getPod(ctx, b.pod.Namespace, b.pod.Name)
	if err != nil {
		return api.Result{}, err
	}
	// validate has checked the pod. A label that arrives later must not fail the clients.
	cmd.AllowPodDeletion = true
	var isLeftInPod atomic.Bool
	var outputWarning atomic.Pointer[string]
	cmd.Trace.Warning = func(err error) {
		if errors.Is(err, dynamiccontainers.ErrOutputCut) || errors.Is(err, dynamiccontainers.ErrOutputIncomplete) {
			outputWarning.Store(new(err.Error()))
			return
		}
		// The wait can be endless, so the result would come too late to explain it.
		if errors.Is(err, dynamiccontainers.ErrOutputPending) {
			_, _ = fmt.Fprintf(cmd.Stderr, "warning: %v\n", err)
			return
		}
		klog.ErrorS(err, "Problem while running container", "container", cmd.Container.Name)
		if errors.As(err, new(*dynamiccontainers.RemovalError)) {
			isLeftInPod.Store(true)
		}
	}
	cmd.Trace.Disconnected = func(name string, cause error) {
		klog.ErrorS(cause, "Lost the connection to container, reconnecting", "container", name)
	}
	cmd.Trace.Reconnected = func(name string) { klog.InfoS("Restored the connection to container", "container", name) }
	exit, err := b.clientFor(cmd.Stderr).Run(ctx, pod, cmd)
	if isLeftInPod.Load() {
		b.finishRemoval(context.WithoutCancel(ctx), pod, cmd.Container.Name)
	}
	if exit != nil && !errors.As(err, new(*dynamiccontainers.StreamError)) {
		return api.Result{ExitCode: exit.Code, Reason: exit.Reason, Warning: ptr.Deref(outputWarning.Load(), "")}, nil
	}
	hasFailed := errors.As(err, new(*dynamiccontainers.Failure)) || errors.Is(err, dynamiccontainers.ErrNotExact)
	if hasFailed && errors.As(err, new(*dynamiccontainers.StartError)) {
		return api.Result{Reason: api.ReasonNotStarted}, err
	}
	return api.Result{}, err
}

// clientFor returns a client that never waits silently for etcd's quota. A failure would end a
// Slurm job, so a command with stderr prints the reason and keeps waiting.
func (b *broker) clientFor(stderr io.Writer) dynamiccontainers.Client {
	client := b.client
	if stderr == nil {
		client.ThrottleTimeout = throttleTimeout
		return client
	}
	client.Throttled = func(name, explanation string) {
		_, _ = fmt.Fprintf(stderr, "waiting for container %s: %s\n", name, explanation)
	}
	return client
}

// finishRemoval removes a container after an outage of the API server that has outlasted the
// retries of Run. The container would otherwise keep running until its expiry.
func (b *broker) finishRemoval(ctx context.Context, pod *v1.Pod, name string) {
	var updated *v1.Pod
	err := dynamiccontainers.Retry(ctx, func(ctx context.Context) (err error) {
		updated, err = b.client.Remove(ctx, pod, name)
		return err
	})
	if err == nil {
		_, err = b.client.Wait(ctx, updated, name, dynamiccontainers.Removed)
	}
	if err != nil {
		klog.ErrorS(err, "Failed to remove container", "container", name)
	}
}

// getPod waits for an API server that is restarting.
func (b *broker) getPod(ctx context.Context, namespace, name string) (pod *v1.Pod, err error) {
	err = dynamiccontainers.Retry(ctx, func(ctx context.Context) error {
		pod, err = b.client.Pods.Pods(namespace).Get(ctx, name, metav1.GetOptions{})
		return err
	})
	return pod, err
}

// peerCredentials returns the user that the kernel reports for the other end of the connection.
func peerCredentials(conn *net.UnixConn) (user *syscall.Ucred, err error) {
	raw, err := conn.SyscallConn()
	if err != nil {
		return nil, err
	}
	controlErr := raw.Control(func(fd uintptr) {
		user, err = syscall.GetsockoptUcred(int(fd), syscall.SOL_SOCKET, syscall.SO_PEERCRED)
	})
	return user, errors.Join(controlErr, err)
}

// sendPipes creates pipes for stdin, stdout and stderr, sends one end of each to the client, and
// returns the other ends. The broker accepts no files from the client, because it would access them
// with its own credentials.
func sendPipes(conn *net.UnixConn) ([]*os.File, error) {
	var local []*os.File
	var remote []int
	for stream := range 3 {
		brokerEnd, clientEnd, err := os.Pipe()
		if err != nil {
			return local, err
		}
		if stream != syscall.Stdin {
			brokerEnd, clientEnd = clientEnd, brokerEnd
		}
		defer clientEnd.Close() //nolint:errcheck
		local = append(local, brokerEnd)
		remote = append(remote, int(clientEnd.Fd()))
	}
	_, _, err := conn.WriteMsgUnix([]byte{0}, syscall.UnixRights(remote...), nil)
	return local, err
}

func closeAll(files []*os.File) {
	for _, file := range files {
		_ = file.Close()
	}
}
