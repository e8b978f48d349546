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
	"encoding/gob"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"slices"
	"strings"
	"syscall"
	"unicode/utf8"

	"github.com/distribution/reference"
	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/rand"
	"k8s.io/client-go/kubernetes/scheme"
	corev1client "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/remotecommand"
	"k8s.io/klog/v2"
	"k8s.io/utils/ptr"

	"dynamic-containers/client/dynamiccontainers"
	"dynamic-containers/client/internal/stdio"
)

const (
	containerPrefix = "task-"
	// maxTaskSize exceeds the size of any task that fits in a pod.
	maxTaskSize = 1 << 20
	// maxTasksPerUser keeps one user from exhausting the broker's file descriptors.
	maxTasksPerUser = 32
)

type broker struct {
	config *rest.Config
	core   corev1client.CoreV1Interface
	// pod is stale. It only identifies the pod.
	pod *v1.Pod
}

// runBroker runs the tasks of all hooks in the named pod. It returns only if it fails.
func runBroker(namespace, name string) error {
	ctx := context.Background()
	config, err := rest.InClusterConfig()
	if err != nil {
		return err
	}
	// Slurm limits the number of concurrent tasks.
	config.QPS = -1
	b := &broker{config: config}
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
	_ = os.Remove(socketPath)
	// All users need write permission to connect.
	syscall.Umask(0)
	listener, err := net.ListenUnix("unix", &net.UnixAddr{Name: socketPath})
	if err != nil {
		return err
	}
	// If the broker has restarted, the hooks of the remaining containers have failed.
	for _, container := range b.pod.Spec.Containers {
		if strings.HasPrefix(container.Name, containerPrefix) {
			if _, err := b.apply(ctx, container.Name); err != nil {
				return err
			}
		}
	}
	slots := map[uint32]chan struct{}{}
	for {
		conn, err := listener.AcceptUnix()
		if err != nil {
			return err
		}
		user, err := peerCredentials(conn)
		if err != nil || len(slots[user.Uid]) == maxTasksPerUser {
			_ = conn.Close()
			continue
		}
		if slots[user.Uid] == nil {
			slots[user.Uid] = make(chan struct{}, maxTasksPerUser)
		}
		userSlots := slots[user.Uid]
		userSlots <- struct{}{}
		go func() {
			defer func() { _ = conn.Close(); <-userSlots }()
			r, err := b.serve(ctx, conn, user)
			if err != nil {
				klog.ErrorS(err, "Failed to run task")
				r = result{ExitCode: exitFailure, Message: err.Error()}
			}
			// The hook might have been killed.
			_ = gob.NewEncoder(conn).Encode(r)
		}()
	}
}

// serve runs the task of one hook.
func (b *broker) serve(ctx context.Context, conn *net.UnixConn, user *syscall.Ucred) (result, error) {
	pipes, err := sendPipes(conn)
	defer closeAll(pipes)
	if err != nil {
		return result{}, err
	}
	var t task
	if err := gob.NewDecoder(io.LimitReader(conn, maxTaskSize)).Decode(&t); err != nil {
		return result{}, err
	}
	container, err := newContainer(&t, user)
	if err != nil {
		return result{}, err
	}
	taskCtx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	go func() {
		_, _ = conn.Read(make([]byte, 1))
		cancel(errors.New("the task was canceled"))
	}()
	return b.run(ctx, taskCtx, container, remotecommand.StreamOptions{Stdin: pipes[0], Stdout: pipes[1], Stderr: pipes[2]})
}

// run adds the container, and removes it after it has exited or taskCtx is canceled.
func (b *broker) run(ctx, taskCtx context.Context, container *v1.Container, streams remotecommand.StreamOptions) (result, error) {
	name, client := container.Name, dynamiccontainers.Client{Pods: b.core}
	// Do not cancel the request. The API server could otherwise add the container after the removal.
	pod, err := b.apply(ctx, name, *container)
	if err == nil {
		pod, err = client.Wait(taskCtx, pod, name, dynamiccontainers.Started)
	}
	if err != nil {
		_, removeErr := b.apply(ctx, name)
		return result{}, errors.Join(err, removeErr)
	}

	// The stream outlasts taskCtx, because the command can write output while it terminates.
	url := b.core.RESTClient().Post().Namespace(pod.Namespace).Resource("pods").Name(pod.Name).SubResource("attach").
		VersionedParams(&v1.PodAttachOptions{Container: name, Stdin: true, Stdout: true, Stderr: true}, scheme.ParameterCodec).URL()
	var streamErr error
	streamed := make(chan struct{})
	go func() {
		defer close(streamed)
		streamErr = stdio.Stream(ctx, b.config, url, streams)
	}()
	select {
	case <-streamed:
		if err = streamErr; err == nil {
			pod, err = client.Wait(taskCtx, pod, name, dynamiccontainers.Exited)
		}
	case <-taskCtx.Done():
	}

	updated, removeErr := b.apply(ctx, name)
	if taskCtx.Err() != nil && removeErr == nil {
		if pod, err = client.Wait(ctx, updated, name, dynamiccontainers.Removed); err == nil {
			<-streamed
			err = streamErr
		}
	}
	if err := errors.Join(err, removeErr); err != nil {
		return result{}, err
	}
	status := dynamiccontainers.FindStatus(pod, name)
	if status == nil || dynamiccontainers.LastExit(status) == nil {
		return result{}, fmt.Errorf("container %q was removed and has no exit code", name)
	}
	exit := dynamiccontainers.LastExit(status)
	r := result{ExitCode: int(exit.ExitCode)}
	if exit.Reason == "OOMKilled" {
		r.Message = "the task exceeded its memory limit (OOMKilled): increase --mem"
	}
	return r, nil
}

// apply sets the containers of a field manager. Each task has its own field manager, which has the
// name of the container.
func (b *broker) apply(ctx context.Context, name string, containers ...v1.Container) (pod *v1.Pod, err error) {
	err = dynamiccontainers.Retry(ctx, func(ctx context.Context) error {
		pod, err = dynamiccontainers.Client{Pods: b.core, FieldManager: name, ReadinessExempt: true}.Apply(ctx, b.pod, containers...)
		return err
	})
	return pod, err
}

// newContainer returns a container that has no more privileges than the user has next to slurmd.
func newContainer(t *task, user *syscall.Ucred) (*v1.Container, error) {
	if _, err := reference.ParseNormalizedNamed(t.Image); err != nil {
		return nil, fmt.Errorf("--container=%q is not an image name: %w", t.Image, err)
	}
	if t.CPUs <= 0 || t.MemoryBytes <= 0 {
		return nil, errors.New("the task has no CPU or memory limit: specify --cpus-per-task and --mem")
	}
	for _, value := range slices.Concat(t.Command, t.Env, []string{t.Dir}) {
		if !utf8.ValidString(value) {
			return nil, fmt.Errorf("%q is not valid UTF-8, which the Kubernetes API requires", value)
		}
	}
	// The kubelet would expand $(NAME).
	escape := strings.NewReplacer("$", "$$").Replace
	container := &v1.Container{
		Name:  fmt.Sprintf("%s%d-%s", containerPrefix, user.Uid, rand.String(10)),
		Image: t.Image,
		// The runtime would create and enter a working directory as root, so the shell enters it instead.
		WorkingDir:    "/",
		Stdin:         true,
		Command:       []string{stdio.Shell, "-c", `cd "$1" && shift && exec "$@"`, "sh", escape(t.Dir)},
		RestartPolicy: ptr.To(v1.ContainerRestartPolicyNever),
		Resources: v1.ResourceRequirements{
			Limits: v1.ResourceList{
				v1.ResourceCPU:    *resource.NewQuantity(t.CPUs, resource.DecimalSI),
				v1.ResourceMemory: *resource.NewQuantity(t.MemoryBytes, resource.BinarySI),
			},
			// The pod-level requests reserve the capacity, and Slurm allocates it.
			Requests: v1.ResourceList{v1.ResourceCPU: {}, v1.ResourceMemory: {}},
		},
		SecurityContext: &v1.SecurityContext{
			RunAsUser:                ptr.To(int64(user.Uid)),
			RunAsGroup:               ptr.To(int64(user.Gid)),
			AllowPrivilegeEscalation: ptr.To(false),
			Capabilities:             &v1.Capabilities{Drop: []v1.Capability{"ALL"}},
		},
		VolumeMounts: []v1.VolumeMount{
			{Name: "home", MountPath: "/home"},
			// The script of "sbatch --container" is in this directory.
			{Name: "spool", MountPath: "/var/spool/slurmd", ReadOnly: true},
		},
	}
	for _, arg := range t.Command {
		container.Args = append(container.Args, escape(arg))
	}
	for _, variable := range t.Env {
		name, value, _ := strings.Cut(variable, "=")
		container.Env = append(container.Env, v1.EnvVar{Name: name, Value: escape(value)})
	}
	return stdio.Hold(container)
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

// sendPipes creates pipes for stdin, stdout and stderr, sends one end of each to the hook, and
// returns the other ends. The broker accepts no files from the hook, because it would access them
// with its own credentials.
func sendPipes(conn *net.UnixConn) ([]*os.File, error) {
	var local []*os.File
	var remote []int
	for stream := range 3 {
		brokerEnd, hookEnd, err := os.Pipe()
		if err != nil {
			return local, err
		}
		if stream != syscall.Stdin {
			brokerEnd, hookEnd = hookEnd, brokerEnd
		}
		defer hookEnd.Close() //nolint:errcheck
		local, remote = append(local, brokerEnd), append(remote, int(hookEnd.Fd()))
	}
	_, _, err := conn.WriteMsgUnix([]byte{0}, syscall.UnixRights(remote...), nil)
	return local, err
}

func closeAll(files []*os.File) {
	for _, file := range files {
		_ = file.Close()
	}
}
