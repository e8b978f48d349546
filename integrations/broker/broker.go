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
	"syscall"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes/scheme"
	corev1client "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/remotecommand"
	"k8s.io/klog/v2"

	"dynamic-containers/client/dynamiccontainers"
	"dynamic-containers/client/stdio"
	"dynamic-containers/integrations/broker/api"
)

// maxRequestSize exceeds the size of any container that fits in a pod.
const maxRequestSize = 1 << 20

type broker struct {
	*policy
	config *rest.Config
	core   corev1client.CoreV1Interface
	// pod is the version from the broker's start.
	pod *v1.Pod
}

// runBroker serves the clients in the named pod. It returns only if it fails.
func runBroker(ctx context.Context, namespace, name string, p *policy) error {
	config, err := rest.InClusterConfig()
	if err != nil {
		return err
	}
	// The number of clients is already limited.
	config.QPS = -1
	b := &broker{policy: p, config: config}
	if b.core, err = corev1client.NewForConfig(config); err != nil {
		return err
	}
	err = dynamiccontainers.Retry(ctx, func(ctx context.Context) (err error) {
		b.pod, err = b.core.Pods(namespace).Get(ctx, name, metav1.GetOptions{})
		return err
	})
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
	// If the broker has restarted, the clients of the remaining containers have failed.
	for _, container := range b.pod.Spec.Containers {
		if strings.HasPrefix(container.Name, p.namePrefix) {
			if _, err := b.apply(ctx, container.Name); err != nil {
				return err
			}
		}
	}
	return b.accept(ctx, listener)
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
	var pipes []*os.File
	if request.Attach {
		pipes, err = sendPipes(conn)
		defer closeAll(pipes)
		if err != nil {
			return api.Result{}, err
		}
	}
	clientCtx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	go func() {
		_, _ = io.Copy(io.Discard, conn)
		cancel(errCanceled)
	}()
	return b.run(ctx, clientCtx, container, pipes)
}

// run adds the container, and removes it after it has exited or clientCtx is canceled.
func (b *broker) run(ctx, clientCtx context.Context, container *v1.Container, pipes []*os.File) (api.Result, error) {
	name := container.Name
	client := dynamiccontainers.Client{Pods: b.core}
	pod, err := b.apply(clientCtx, name, *container)
	if err == nil {
		pod, err = client.Wait(clientCtx, pod, name, dynamiccontainers.Started)
	}
	if err != nil {
		var result api.Result
		if errors.As(err, new(*dynamiccontainers.Failure)) {
			result.Reason = api.ReasonNotStarted
		}
		_, removeErr := b.terminate(ctx, name)
		return result, errors.Join(err, removeErr)
	}

	// The stream outlasts clientCtx, because the command can write output while it terminates.
	var streamErr error
	streamed := make(chan struct{})
	go func() {
		defer close(streamed)
		streamErr = b.stream(ctx, name, pipes)
	}()
	select {
	case <-streamed:
		if err = streamErr; err == nil {
			pod, err = client.Wait(clientCtx, pod, name, dynamiccontainers.Exited)
		}
	case <-clientCtx.Done():
	}

	var removeErr error
	if err == nil && clientCtx.Err() == nil {
		// The container has exited.
		_, removeErr = b.apply(ctx, name)
	} else if pod, removeErr = b.terminate(ctx, name); removeErr == nil && clientCtx.Err() != nil {
		<-streamed
		err = streamErr
	}
	if err := errors.Join(err, removeErr); err != nil {
		return api.Result{}, err
	}
	status := dynamiccontainers.FindStatus(pod, name)
	if status == nil || dynamiccontainers.LastExit(status) == nil {
		return api.Result{}, fmt.Errorf("container %q was removed and has no exit code", name)
	}
	exit := dynamiccontainers.LastExit(status)
	return api.Result{ExitCode: int(exit.ExitCode), Reason: exit.Reason}, nil
}

// terminate removes a container that may be running, and waits until it has stopped. Its client
// keeps the slot until then, however it has ended the request.
func (b *broker) terminate(ctx context.Context, name string) (*v1.Pod, error) {
	pod, err := b.apply(ctx, name)
	if err != nil {
		return nil, err
	}
	return dynamiccontainers.Client{Pods: b.core}.Wait(ctx, pod, name, dynamiccontainers.Removed)
}

// stream connects the container to the pipes, if there are any, until its output ends.
func (b *broker) stream(ctx context.Context, name string, pipes []*os.File) error {
	if pipes == nil {
		return nil
	}
	url := b.core.RESTClient().Post().Namespace(b.pod.Namespace).Resource("pods").Name(b.pod.Name).SubResource("attach").
		VersionedParams(&v1.PodAttachOptions{Container: name, Stdin: true, Stdout: true, Stderr: true}, scheme.ParameterCodec).URL()
	return stdio.Stream(ctx, b.config, url, remotecommand.StreamOptions{Stdin: pipes[0], Stdout: pipes[1], Stderr: pipes[2]})
}

// apply sets the containers of a field manager. Each container has its own field manager, which
// has the name of the container.
//
// If ctx is done, apply stops retrying, but lets the current request complete. The API server could
// otherwise add the container after its removal.
func (b *broker) apply(ctx context.Context, name string, containers ...v1.Container) (pod *v1.Pod, err error) {
	err = dynamiccontainers.Retry(ctx, func(ctx context.Context) error {
		pod, err = dynamiccontainers.Client{Pods: b.core, FieldManager: name, ReadinessExempt: true}.Apply(context.WithoutCancel(ctx), b.pod, containers...)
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
