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

package dynamicsim

import (
	"context"
	"flag"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-logr/logr"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	internalapi "k8s.io/cri-api/pkg/apis"
	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"
	cri "k8s.io/cri-client/pkg"
	"k8s.io/klog/v2"
	imageutils "k8s.io/kubernetes/test/utils/image"
	utilexec "k8s.io/utils/exec"
)

var (
	runtimeEndpoint = flag.String("runtime-endpoint", "", "Run TestRuntimeContract against this CRI endpoint instead of the fake runtime. No kubelet may use it.")
	cgroupParent    = flag.String("cgroup-parent", "", "With -runtime-endpoint, the cgroup for the sandboxes.")
)

const (
	created = runtimeapi.ContainerState_CONTAINER_CREATED
	running = runtimeapi.ContainerState_CONTAINER_RUNNING
	exited  = runtimeapi.ContainerState_CONTAINER_EXITED
)

// runtimeContract is the behavior of containerd on which the simulator's results depend.
var runtimeContract = map[string]func(*testSandbox){
	"a created container does not run": func(s *testSandbox) {
		id := s.create(containerSpec{})
		s.NoError(s.runtime.StopContainer(s.ctx, id, 1))
		s.Equal(created, s.status(id).State)
		s.Zero(s.status(id).StartedAt)
		s.Error(s.exec(id, script{}))
	},
	"a container starts only once": func(s *testSandbox) {
		id := s.run(containerSpec{})
		s.Error(s.runtime.StartContainer(s.ctx, id))
		s.Equal(running, s.status(id).State)
		s.FileExists(s.status(id).LogPath)
	},
	"exit code 0": func(s *testSandbox) {
		s.exitsWith(s.run(containerSpec{ExitAfter: time.Second}), 0, "Completed")
	},
	"exit code 3": func(s *testSandbox) {
		s.exitsWith(s.run(containerSpec{ExitAfter: time.Second, ExitCode: 3}), 3, "Error")
	},
	"a stop returns when the container has handled SIGTERM": func(s *testSandbox) {
		id := s.run(containerSpec{StopAfter: time.Second})
		s.takes(time.Second, func() { s.NoError(s.runtime.StopContainer(s.ctx, id, 60)) })
		s.Equal(exited, s.status(id).State)
		s.exitsWith(id, 0, "Completed")
	},
	"a container chooses its exit code after SIGTERM": func(s *testSandbox) {
		id := s.run(containerSpec{StopCode: exitCodeTerminated})
		s.NoError(s.runtime.StopContainer(s.ctx, id, 60))
		s.exitsWith(id, exitCodeTerminated, "Error")
	},
	"a stop sends SIGKILL after the timeout": func(s *testSandbox) {
		id := s.run(containerSpec{StopAfter: time.Hour})
		s.takes(2*time.Second, func() { s.NoError(s.runtime.StopContainer(s.ctx, id, 2)) })
		s.exitsWith(id, exitCodeKilled, "Error")
	},
	"a stop without timeout skips SIGTERM": func(s *testSandbox) {
		id := s.run(containerSpec{})
		s.NoError(s.runtime.StopContainer(s.ctx, id, 0))
		s.exitsWith(id, exitCodeKilled, "Error")
	},
	"a canceled stop does not send SIGKILL": func(s *testSandbox) {
		id := s.run(containerSpec{StopAfter: time.Hour})
		ctx, cancel := context.WithCancel(s.ctx)
		time.AfterFunc(time.Second, cancel)
		s.Equal(codes.Canceled, status.Code(s.runtime.StopContainer(ctx, id, 2)))
		time.Sleep(2 * time.Second)
		s.Equal(running, s.status(id).State)
	},
	"a second stop can shorten the first": func(s *testSandbox) {
		id := s.run(containerSpec{StopAfter: time.Hour})
		first := make(chan error, 1)
		go func() { first <- s.runtime.StopContainer(s.ctx, id, 60) }()
		s.takes(time.Second, func() {
			s.NoError(s.runtime.StopContainer(s.ctx, id, 1))
			s.NoError(<-first)
		})
	},
	"a name is reserved until the container is removed": func(s *testSandbox) {
		id := s.run(containerSpec{})
		s.NoError(s.runtime.StopContainer(s.ctx, id, 0))
		_, err := s.tryCreate(containerSpec{}, 0)
		s.ErrorContains(err, "failed to reserve container name")
		_, err = s.tryCreate(containerSpec{}, 1)
		s.NoError(err, "another attempt has another name")
		s.NoError(s.runtime.RemoveContainer(s.ctx, id))
		s.create(containerSpec{})
	},
	"a sandbox name is reserved": func(s *testSandbox) {
		s.NoError(s.runtime.StopPodSandbox(s.ctx, s.id))
		_, err := s.runtime.RunPodSandbox(s.ctx, s.config, "")
		s.ErrorContains(err, "failed to reserve sandbox name")
	},
	"removing a running container kills it": func(s *testSandbox) {
		id := s.run(containerSpec{StopAfter: time.Hour})
		s.takes(0, func() { s.NoError(s.runtime.RemoveContainer(s.ctx, id)) })
		_, err := s.runtime.ContainerStatus(s.ctx, id, false)
		s.Equal(codes.NotFound, status.Code(err))
	},
	"stopping or removing a missing container succeeds": func(s *testSandbox) {
		id := s.create(containerSpec{})
		s.NoError(s.runtime.RemoveContainer(s.ctx, id))
		s.NoError(s.runtime.RemoveContainer(s.ctx, id))
		s.NoError(s.runtime.StopContainer(s.ctx, id, 1))
		s.Equal(codes.NotFound, status.Code(s.runtime.StartContainer(s.ctx, id)))
	},
	"stopping a sandbox kills its containers": func(s *testSandbox) {
		id := s.run(containerSpec{})
		s.NoError(s.runtime.StopPodSandbox(s.ctx, s.id))
		s.exitsWith(id, exitCodeKilled, "Error")
		response, err := s.runtime.PodSandboxStatus(s.ctx, s.id, false)
		s.NoError(err)
		s.Equal(runtimeapi.PodSandboxState_SANDBOX_NOTREADY, response.Status.State)
	},
	"a container fails to start in a stopped sandbox": func(s *testSandbox) {
		id := s.create(containerSpec{})
		s.NoError(s.runtime.StopPodSandbox(s.ctx, s.id))
		s.Error(s.runtime.StartContainer(s.ctx, id))
		s.exitsWith(id, exitCodeStartError, "StartError")
		s.Zero(s.status(id).StartedAt)
	},
	"a container cannot be created in a stopped sandbox": func(s *testSandbox) {
		s.NoError(s.runtime.StopPodSandbox(s.ctx, s.id))
		// containerd can still create a container just after the stop. That container fails to start.
		id, err := s.tryCreate(containerSpec{}, 0)
		if err == nil {
			s.Error(s.runtime.StartContainer(s.ctx, id))
			time.Sleep(2 * time.Second)
			_, err = s.tryCreate(containerSpec{}, 1)
		}
		s.Error(err)
	},
	"removing a sandbox removes its containers": func(s *testSandbox) {
		s.run(containerSpec{})
		s.NoError(s.runtime.RemovePodSandbox(s.ctx, s.id))
		containers, err := s.runtime.ListContainers(s.ctx, &runtimeapi.ContainerFilter{PodSandboxId: s.id})
		s.NoError(err)
		s.Empty(containers)
	},
	"a hook returns its exit code": func(s *testSandbox) {
		id := s.run(containerSpec{})
		s.takes(time.Second, func() { s.NoError(s.exec(id, script{duration: time.Second})) })
		s.failedWith(s.exec(id, script{exitCode: 2}), 2)
	},
	"a hook is killed with its container": func(s *testSandbox) {
		id := s.run(containerSpec{ExitAfter: 3 * time.Second})
		s.failedWith(s.exec(id, script{duration: time.Hour}), exitCodeKilled)
	},
	"an update changes only the values that it sets": func(s *testSandbox) {
		id := s.run(containerSpec{CPU: 125, Memory: 100})
		update := &runtimeapi.ContainerResources{Linux: &runtimeapi.LinuxContainerResources{MemoryLimitInBytes: 50 * mebibyte}}
		s.NoError(s.runtime.UpdateContainerResources(s.ctx, id, update))
		s.Equal(limits{cpuRequest: 125, memoryLimit: 50}, limitsOf(s.status(id).Resources.Linux))
	},
}

// TestRuntimeContract runs runtimeContract against the fake runtime or, with -runtime-endpoint,
// against containerd.
func TestRuntimeContract(t *testing.T) {
	for name, test := range runtimeContract {
		t.Run(name, func(t *testing.T) {
			if *runtimeEndpoint == "" {
				synctest.Test(t, func(t *testing.T) {
					test(newTestSandbox(t, &runtimeClient{w: newWorld(trace{}, options{}, ""), connection: context.Background()}))
				})
				return
			}
			t.Parallel()
			runtime, err := cri.NewRemoteRuntimeServiceBuilder().WithEndpoint(*runtimeEndpoint).WithConnectionTimeout(time.Minute).WithTracerProvider(nil).Build(t.Context())
			require.NoError(t, err)
			test(newTestSandbox(t, runtime))
		})
	}
}

// testSandbox is a running sandbox in either runtime.
type testSandbox struct {
	*require.Assertions
	ctx     context.Context
	runtime internalapi.RuntimeService
	id      string
	config  *runtimeapi.PodSandboxConfig
}

func newTestSandbox(t *testing.T, runtime internalapi.RuntimeService) *testSandbox {
	// The client would log the errors that the tests expect.
	ctx := klog.NewContext(t.Context(), logr.Discard())
	s := &testSandbox{Assertions: require.New(t), ctx: ctx, runtime: runtime, config: &runtimeapi.PodSandboxConfig{
		Metadata:     &runtimeapi.PodSandboxMetadata{Name: "contract", Namespace: "contract", Uid: t.Name() + time.Now().String()},
		LogDirectory: t.TempDir(),
		Linux: &runtimeapi.LinuxPodSandboxConfig{
			CgroupParent:    *cgroupParent,
			SecurityContext: &runtimeapi.LinuxSandboxSecurityContext{NamespaceOptions: namespaces},
		},
	}}
	var err error
	s.id, err = runtime.RunPodSandbox(s.ctx, s.config, "")
	s.NoError(err)
	t.Cleanup(func() { s.NoError(runtime.RemovePodSandbox(context.WithoutCancel(s.ctx), s.id)) })
	return s
}

// namespaces need no CNI plugin. As in a pod, each container has its own PID namespace.
var namespaces = &runtimeapi.NamespaceOption{Network: runtimeapi.NamespaceMode_NODE, Pid: runtimeapi.NamespaceMode_CONTAINER}

func (s *testSandbox) tryCreate(spec containerSpec, attempt uint32) (string, error) {
	return s.runtime.CreateContainer(s.ctx, s.id, &runtimeapi.ContainerConfig{
		Metadata: &runtimeapi.ContainerMetadata{Name: "c", Attempt: attempt},
		Image:    &runtimeapi.ImageSpec{Image: imageutils.GetE2EImage(imageutils.BusyBox)},
		Command:  spec.build(0).Command,
		LogPath:  "c.log",
		Linux: &runtimeapi.LinuxContainerConfig{
			Resources:       &runtimeapi.LinuxContainerResources{CpuShares: spec.CPU * 1024 / 1000, MemoryLimitInBytes: spec.Memory * mebibyte},
			SecurityContext: &runtimeapi.LinuxContainerSecurityContext{NamespaceOptions: namespaces},
		},
	}, s.config)
}

func (s *testSandbox) create(spec containerSpec) string {
	id, err := s.tryCreate(spec, 0)
	s.NoError(err)
	return id
}

// run starts a container, and waits until it has set up its signal handler.
func (s *testSandbox) run(spec containerSpec) string {
	id := s.create(spec)
	s.NoError(s.runtime.StartContainer(s.ctx, id))
	time.Sleep(500 * time.Millisecond)
	return id
}

func (s *testSandbox) exec(id string, hook script) error {
	hook.name = postStart
	_, _, err := s.runtime.ExecSync(s.ctx, id, hook.command(hookScript), 0)
	return err
}

func (s *testSandbox) status(id string) *runtimeapi.ContainerStatus {
	response, err := s.runtime.ContainerStatus(s.ctx, id, false)
	s.NoError(err)
	return response.Status
}

func (s *testSandbox) exitsWith(id string, exitCode int32, reason string) {
	for deadline := time.Now().Add(30 * time.Second); s.status(id).State != exited && time.Now().Before(deadline); {
		time.Sleep(100 * time.Millisecond)
	}
	status := s.status(id)
	s.Equal([]any{exited, exitCode, reason}, []any{status.State, status.ExitCode, status.Reason})
	s.NotZero(status.FinishedAt)
}

func (s *testSandbox) failedWith(err error, exitCode int) {
	var exit utilexec.ExitError
	s.ErrorAs(err, &exit)
	s.Equal(exitCode, exit.ExitStatus())
}

// takes checks that f takes at least the duration, and much less than the timeouts that it must not
// wait for.
func (s *testSandbox) takes(duration time.Duration, f func()) {
	began := time.Now()
	f()
	s.WithinRange(time.Now(), began.Add(duration), began.Add(duration+20*time.Second))
}
