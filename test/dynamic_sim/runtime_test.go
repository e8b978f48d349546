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
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	goruntime "runtime"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"k8s.io/apimachinery/pkg/util/sets"
	internalapi "k8s.io/cri-api/pkg/apis"
	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"
	utilexec "k8s.io/utils/exec"
)

const (
	exitCodeStartError = 128
	exitCodeKilled     = 137
	// exitCodeUnknown is what containerd reports for a container that was running at a reboot.
	exitCodeUnknown = 255
)

// fakeRuntime is the state of an in-memory container runtime that behaves like containerd.
// TestRuntimeContract compares the two.
type fakeRuntime struct {
	sandboxes  []*sandbox
	containers []*container
	// created counts the sandboxes and containers with each ID prefix.
	created map[string]int
	// starts counts the containers that are starting.
	starts int
	pulled sets.Set[string]
	// firstPull is when each image was first requested from the registry.
	firstPull map[string]time.Time
	// process is done while the runtime is down. Containers keep running in the meantime.
	process context.Context
	exit    context.CancelFunc
	// events is the stream of the last call to GetContainerEvents.
	events chan *runtimeapi.ContainerEventResponse
}

type sandbox struct {
	id        string
	config    *runtimeapi.PodSandboxConfig
	state     runtimeapi.PodSandboxState
	createdAt time.Time
}

// container is a runtime container, which is one attempt to run a container of a pod.
type container struct {
	id        string
	sandbox   *sandbox
	config    *runtimeapi.ContainerConfig
	script    script
	resources *runtimeapi.LinuxContainerResources

	state runtimeapi.ContainerState
	// starting is true while the runtime starts the container. The state is still "created".
	starting bool
	exitCode int32
	exited   chan struct{}

	createdAt, startedAt, sigtermAt, finishedAt time.Time
	// killAt is the end of the last stop's timeout.
	killAt time.Time
	// blocksStats is true once CRI-O waits for the container's exit to get its statistics.
	blocksStats bool

	memoryUsage   int64
	failingProbes sets.Set[string]
}

func (s *sandbox) isReady() bool   { return s.state == runtimeapi.PodSandboxState_SANDBOX_READY }
func (c *container) pod() string   { return c.sandbox.config.Metadata.Name }
func (c *container) name() string  { return c.config.Metadata.Name }
func (c *container) image() string { return c.config.Image.UserSpecifiedImage }
func (c *container) logPath() string {
	return filepath.Join(c.sandbox.config.LogDirectory, c.config.LogPath)
}
func (c *container) isRunning() bool { return c.state == runtimeapi.ContainerState_CONTAINER_RUNNING }
func (c *container) hasExited() bool { return c.state == runtimeapi.ContainerState_CONTAINER_EXITED }

// isStartingUp returns true while a startup probe of the container would fail.
func (c *container) isStartingUp() bool {
	return c.image() == imageRepository+slowStartupImage && time.Since(c.startedAt) < slowStartupTime
}

func newFakeRuntime() *fakeRuntime {
	r := &fakeRuntime{created: map[string]int{}, pulled: sets.New[string](), firstPull: map[string]time.Time{}}
	r.start()
	return r
}

func (r *fakeRuntime) start() {
	r.process, r.exit = context.WithCancel(context.Background())
}

// newID returns a readable ID that does not depend on the order of concurrent calls.
func (r *fakeRuntime) newID(pod, name string) string {
	prefix := pod + "." + name
	r.created[prefix]++
	return fmt.Sprintf("%s.%d", prefix, r.created[prefix])
}

func (r *fakeRuntime) sandbox(id string) *sandbox {
	return find(r.sandboxes, func(s *sandbox) bool { return s.id == id })
}

func (r *fakeRuntime) container(id string) *container {
	return find(r.containers, func(c *container) bool { return c.id == id })
}

func (r *fakeRuntime) readySandbox(pod string) *sandbox {
	return find(r.sandboxes, func(s *sandbox) bool { return s.config.Metadata.Name == pod && s.isReady() })
}

// find returns the first item that matches, or nil.
func find[T any](items []*T, matches func(*T) bool) *T {
	if i := slices.IndexFunc(items, matches); i >= 0 {
		return items[i]
	}
	return nil
}

// exit ends the container's process, unless it has already exited.
func (w *world) exit(c *container, exitCode int32) {
	if c.hasExited() {
		return
	}
	c.state = runtimeapi.ContainerState_CONTAINER_EXITED
	c.exitCode = exitCode
	c.finishedAt = time.Now()
	close(c.exited)
	w.checker.containerExited(c)
	// The send does nothing if there is no stream.
	select {
	case w.runtime.events <- &runtimeapi.ContainerEventResponse{
		ContainerEventType: runtimeapi.ContainerEventType_CONTAINER_STOPPED_EVENT,
		PodSandboxStatus:   &runtimeapi.PodSandboxStatus{Metadata: c.sandbox.config.Metadata},
	}:
	default:
	}
}

// kill sends SIGKILL on behalf of the kubelet.
func (w *world) kill(c *container) {
	if c.isRunning() {
		w.checker.containerKilled(c)
		w.exit(c, exitCodeKilled)
	}
}

// runtimeClient is one kubelet's connection to the fake runtime. Calls to the methods that it does
// not implement panic.
type runtimeClient struct {
	internalapi.RuntimeService
	internalapi.ImageManagerService
	w *world
	// connection is done after the kubelet has crashed.
	connection context.Context
}

// serve runs a call. If the call's subject is a container ID, serve looks up the container.
func (r *runtimeClient) serve(ctx context.Context, c *call, effect func() error) error {
	r.w.mu.Lock()
	defer r.w.mu.Unlock()
	r.w.meter.countCall(c)
	c.container = r.w.runtime.container(c.subject)
	if c.container != nil {
		c.pod = c.container.pod()
	} else if s := r.w.runtime.sandbox(c.subject); s != nil {
		c.pod = s.config.Metadata.Name
	}
	// The log manager holds a mutex during its calls, so they cannot take time. See Status.
	if _, caller, _, _ := goruntime.Caller(2); strings.Contains(caller, "/kubelet/logs/") {
		return effect()
	}
	c.client = r.connection
	c.server = r.w.runtime.process
	return r.w.serve(ctx, c, func() error {
		c.container = r.w.runtime.container(c.subject)
		return effect()
	})
}

func notFound(id string) error {
	return status.Errorf(codes.NotFound, "%q: not found", id)
}

// GetContainerEvents reports exits until the runtime or the kubelet crashes. Without an event
// stream, the kubelet depends on the periodic relist.
func (r *runtimeClient) GetContainerEvents(ctx context.Context, events chan *runtimeapi.ContainerEventResponse, _ func(runtimeapi.RuntimeService_GetContainerEventsClient)) error {
	r.w.mu.Lock()
	if r.connection.Err() == nil {
		r.w.checker.checkSubscription()
	}
	r.w.mu.Unlock()
	if r.w.trace.CRIO {
		return io.EOF
	}
	if r.w.trace.hasOldContainerd() {
		return status.Error(codes.Unimplemented, "no event stream")
	}
	stream := make(chan *runtimeapi.ContainerEventResponse, 100)
	r.w.mu.Lock()
	process := r.w.runtime.process
	r.w.runtime.events = stream
	r.w.mu.Unlock()
	for process.Err() == nil && ctx.Err() == nil {
		select {
		case event := <-stream:
			time.Sleep(time.Millisecond)
			events <- event
		case <-process.Done():
		case <-ctx.Done():
		}
	}
	return errUnavailable
}

func (r *runtimeClient) Close(context.Context) error {
	return nil
}

func (r *runtimeClient) Version(context.Context, string) (*runtimeapi.VersionResponse, error) {
	return &runtimeapi.VersionResponse{Version: "0.1.0", RuntimeName: r.w.trace.runtimeName(), RuntimeVersion: "v2.0.0", RuntimeApiVersion: "v1"}, nil
}

// Status has no latency, because the kubelet holds a mutex during the call. Virtual time does not
// advance while a goroutine waits for a mutex.
func (r *runtimeClient) Status(context.Context, bool) (*runtimeapi.StatusResponse, error) {
	r.w.mu.Lock()
	defer r.w.mu.Unlock()
	if r.w.runtime.process.Err() != nil {
		return nil, errUnavailable
	}
	return &runtimeapi.StatusResponse{Status: &runtimeapi.RuntimeStatus{Conditions: []*runtimeapi.RuntimeCondition{
		{Type: runtimeapi.RuntimeReady, Status: true},
		{Type: runtimeapi.NetworkReady, Status: true},
	}}}, nil
}

func (r *runtimeClient) RunPodSandbox(ctx context.Context, config *runtimeapi.PodSandboxConfig, _ string) (id string, err error) {
	runtime := r.w.runtime
	err = r.serve(ctx, &call{method: "RunPodSandbox", pod: config.Metadata.Name}, func() error {
		if other := find(runtime.sandboxes, func(s *sandbox) bool { return proto.Equal(s.config.Metadata, config.Metadata) }); other != nil {
			return fmt.Errorf("failed to reserve sandbox name: name is reserved for %q", other.id)
		}
		id = runtime.newID(config.Metadata.Name, "sandbox")
		runtime.sandboxes = append(runtime.sandboxes, &sandbox{id: id, config: config, createdAt: time.Now()})
		r.w.checker.recordConfig(id, config)
		return nil
	})
	return ifSucceeded(id, err)
}

// ifSucceeded drops the result of a call whose response was lost.
func ifSucceeded[T any](result T, err error) (T, error) {
	if err != nil {
		var zero T
		return zero, err
	}
	return result, nil
}

func (r *runtimeClient) StopPodSandbox(ctx context.Context, id string) error {
	return r.serve(ctx, &call{method: "StopPodSandbox", subject: id}, func() error {
		r.stopSandbox(id)
		return nil
	})
}

func (r *runtimeClient) stopSandbox(id string) {
	for _, c := range r.w.runtime.containers {
		if c.sandbox.id == id {
			r.w.kill(c)
		}
	}
	if s := r.w.runtime.sandbox(id); s != nil {
		s.state = runtimeapi.PodSandboxState_SANDBOX_NOTREADY
	}
}

func (r *runtimeClient) RemovePodSandbox(ctx context.Context, id string) error {
	runtime := r.w.runtime
	call := &call{method: "RemovePodSandbox", subject: id}
	return r.serve(ctx, call, func() error {
		if err := runtime.waitForStatsMutex(call); err != nil {
			return err
		}
		r.stopSandbox(id)
		runtime.containers = slices.DeleteFunc(runtime.containers, func(c *container) bool { return c.sandbox.id == id })
		runtime.sandboxes = slices.DeleteFunc(runtime.sandboxes, func(s *sandbox) bool { return s.id == id })
		return nil
	})
}

func (r *runtimeClient) UpdatePodSandboxResources(context.Context, *runtimeapi.UpdatePodSandboxResourcesRequest) (*runtimeapi.UpdatePodSandboxResourcesResponse, error) {
	r.w.mu.Lock()
	defer r.w.mu.Unlock()
	r.w.meter.count("UpdatePodSandboxResources")
	if r.w.trace.hasOldContainerd() {
		return nil, status.Error(codes.Unimplemented, "unknown method UpdatePodSandboxResources")
	}
	return &runtimeapi.UpdatePodSandboxResourcesResponse{}, nil
}

func (r *runtimeClient) PodSandboxStatus(ctx context.Context, id string, _ bool) (response *runtimeapi.PodSandboxStatusResponse, err error) {
	err = r.serve(ctx, &call{method: "PodSandboxStatus", subject: id}, func() error {
		s := r.w.runtime.sandbox(id)
		if s == nil {
			return notFound(id)
		}
		response = &runtimeapi.PodSandboxStatusResponse{Status: &runtimeapi.PodSandboxStatus{
			Id:          id,
			Metadata:    s.config.Metadata,
			State:       s.state,
			CreatedAt:   s.createdAt.UnixNano(),
			Network:     &runtimeapi.PodSandboxNetworkStatus{Ip: "192.0.2.2"},
			Linux:       &runtimeapi.LinuxPodSandboxStatus{Namespaces: &runtimeapi.Namespace{Options: s.config.GetLinux().GetSecurityContext().GetNamespaceOptions()}},
			Labels:      s.config.Labels,
			Annotations: s.config.Annotations,
		}}
		return nil
	})
	return ifSucceeded(response, err)
}

func (r *runtimeClient) ListPodSandbox(ctx context.Context, filter *runtimeapi.PodSandboxFilter) (list []*runtimeapi.PodSandbox, err error) {
	err = r.serve(ctx, &call{method: "ListPodSandbox", subject: selectorString(filter.GetLabelSelector())}, func() error {
		for _, s := range r.w.runtime.sandboxes {
			matchesState := filter.GetState() == nil || filter.State.State == s.state
			if matchesID(filter.GetId(), s.id) && matchesState && matchesLabels(filter.GetLabelSelector(), s.config.Labels) {
				list = append(list, &runtimeapi.PodSandbox{
					Id: s.id, Metadata: s.config.Metadata, State: s.state, CreatedAt: s.createdAt.UnixNano(),
					Labels: s.config.Labels, Annotations: s.config.Annotations,
				})
			}
		}
		return nil
	})
	return ifSucceeded(list, err)
}

func selectorString(selector map[string]string) string {
	if len(selector) == 0 {
		return ""
	}
	return fmt.Sprint(selector)
}

func matchesID(filter, id string) bool {
	return filter == "" || filter == id
}

func matchesLabels(selector, labels map[string]string) bool {
	for key, value := range selector {
		if labels[key] != value {
			return false
		}
	}
	return true
}

func (r *runtimeClient) CreateContainer(ctx context.Context, sandboxID string, config *runtimeapi.ContainerConfig, sandboxConfig *runtimeapi.PodSandboxConfig) (id string, err error) {
	runtime := r.w.runtime
	pod := sandboxConfig.Metadata.Name
	resources := config.GetLinux().GetResources()
	script := parseScript(config.Command)
	argument := fmt.Sprintf("%s attempt=%d %s", strings.TrimPrefix(config.Image.UserSpecifiedImage, imageRepository), config.Metadata.Attempt, limitsOf(resources))
	err = r.serve(ctx, &call{method: "CreateContainer", pod: pod, subject: script.name, argument: argument}, func() error {
		s := runtime.sandbox(sandboxID)
		if s == nil {
			return notFound(sandboxID)
		}
		if !s.isReady() {
			return fmt.Errorf("sandbox container %q is not running", s.id)
		}
		if other := find(runtime.containers, func(c *container) bool {
			return c.pod() == pod && proto.Equal(c.config.Metadata, config.Metadata)
		}); other != nil {
			return fmt.Errorf("failed to reserve container name: name is reserved for %q", other.id)
		}
		if r.w.trace.CRIO && script.exitCode == exitCodeMissingCommand {
			return errors.New("executable file not found in $PATH")
		}
		id = runtime.newID(pod, config.Metadata.Name)
		c := &container{
			id: id, sandbox: s, config: config, script: script, resources: resources, createdAt: time.Now(),
			exited: make(chan struct{}), memoryUsage: mebibyte, failingProbes: sets.New[string](),
		}
		runtime.containers = append(runtime.containers, c)
		r.w.checker.containerCreated(c)
		r.w.checker.recordConfig(id, config)
		return nil
	})
	return ifSucceeded(id, err)
}

func (r *runtimeClient) StartContainer(ctx context.Context, id string) error {
	call := &call{method: "StartContainer", subject: id}
	return r.serve(ctx, call, func() error {
		c := call.container
		if c == nil {
			return notFound(id)
		}
		if c.state != runtimeapi.ContainerState_CONTAINER_CREATED || c.starting {
			return fmt.Errorf("container is in %s state", c.state)
		}
		c.starting = true
		// Concurrent starts share the node's CPUs.
		r.w.runtime.starts++
		duration, _ := r.w.latency(call.method, id)
		err := call.sleep(duration*time.Duration(r.w.runtime.starts), nil)
		r.w.runtime.starts--
		c.starting = false
		if err == nil && !c.sandbox.isReady() {
			err = fmt.Errorf("sandbox container %q is not running", c.sandbox.id)
		}
		if err == nil && (c.script.exitCode == exitCodeCannotStart || c.script.exitCode == exitCodeMissingCommand) {
			err = errors.New("unable to start container process")
		}
		if err == nil {
			err = errors.Join(os.MkdirAll(filepath.Dir(c.logPath()), 0o755), os.WriteFile(c.logPath(), nil, 0o644))
		}
		if err != nil {
			if r.w.trace.CRIO {
				r.w.checker.containerReset(c)
				r.w.runtime.containers = slices.DeleteFunc(r.w.runtime.containers, func(other *container) bool { return other == c })
			}
			r.w.exit(c, exitCodeStartError)
			return err
		}
		c.state = runtimeapi.ContainerState_CONTAINER_RUNNING
		c.startedAt = time.Now()
		r.w.checker.containerStarted(c)
		r.w.after(c.script.duration, func() {
			// The script's signal handler takes over after SIGTERM.
			if c.sigtermAt.IsZero() {
				r.w.exit(c, c.script.exitCode)
			}
		})
		return nil
	})
}

func (r *runtimeClient) StopContainer(ctx context.Context, id string, timeout int64) error {
	call := &call{method: "StopContainer", subject: id, argument: fmt.Sprintf("timeout=%ds", timeout)}
	return r.serve(ctx, call, func() error {
		c := call.container
		if c == nil || !c.isRunning() {
			return nil
		}
		if timeout > 0 {
			c.killAt = time.Now().Add(time.Duration(timeout) * time.Second)
			// containerd sends the stop signal only once.
			if c.sigtermAt.IsZero() {
				c.sigtermAt = time.Now()
				r.w.checker.containerSignaled(c)
				r.w.after(c.script.stopAfter+time.Millisecond, func() { r.w.exit(c, c.script.stopCode) })
			}
			// If the call is canceled, the container keeps running.
			if err := call.wait(time.Duration(timeout)*time.Second, c.exited); err != nil {
				return err
			}
		}
		r.w.kill(c)
		return nil
	})
}

func (r *runtimeClient) RemoveContainer(ctx context.Context, id string) error {
	call := &call{method: "RemoveContainer", subject: id}
	return r.serve(ctx, call, func() error {
		c := call.container
		if c == nil {
			return nil
		}
		if c.starting {
			return errors.New("container is in starting state, can't be removed")
		}
		r.w.kill(c)
		if err := r.w.runtime.waitForStatsMutex(call); err != nil {
			return err
		}
		r.w.runtime.containers = slices.DeleteFunc(r.w.runtime.containers, func(other *container) bool { return other == c })
		return nil
	})
}

func (r *runtimeClient) UpdateContainerResources(ctx context.Context, id string, resources *runtimeapi.ContainerResources) error {
	call := &call{method: "UpdateContainerResources", subject: id, argument: limitsOf(resources.Linux).String()}
	return r.serve(ctx, call, func() error {
		c := call.container
		if c == nil {
			return notFound(id)
		}
		// Only the values that are set change. Earlier responses still refer to the old message.
		old := c.resources
		c.resources = proto.CloneOf(old)
		proto.Merge(c.resources, resources.Linux)
		r.w.checker.containerResized(c, limitsOf(old))
		return nil
	})
}

func (r *runtimeClient) ExecSync(ctx context.Context, id string, command []string, _ time.Duration) (stdout, stderr []byte, err error) {
	script := parseScript(command)
	call := &call{method: script.name, subject: id}
	return nil, nil, r.serve(ctx, call, func() error {
		c := call.container
		if c == nil {
			return notFound(id)
		}
		if !c.isRunning() {
			return fmt.Errorf("failed to exec in container: container is in %s state", c.state)
		}
		if script.duration > 0 {
			if err := call.wait(script.duration, c.exited); err != nil {
				return err
			}
		}
		switch {
		case c.hasExited():
			script.exitCode = exitCodeKilled
		case script.name == startup && c.isStartingUp():
			script.exitCode = 1
		case c.failingProbes.Has(script.name):
			script.exitCode = 1
			r.w.checker.probeFailed(c, script.name)
		}
		if script.exitCode != 0 {
			return utilexec.CodeExitError{Err: fmt.Errorf("command exited with %d", script.exitCode), Code: int(script.exitCode)}
		}
		return nil
	})
}

func (r *runtimeClient) ContainerStatus(ctx context.Context, id string, _ bool) (response *runtimeapi.ContainerStatusResponse, err error) {
	call := &call{method: "ContainerStatus", subject: id}
	err = r.serve(ctx, call, func() error {
		c := call.container
		if c == nil {
			return notFound(id)
		}
		response = &runtimeapi.ContainerStatusResponse{Status: &runtimeapi.ContainerStatus{
			Id:          id,
			Metadata:    c.config.Metadata,
			State:       c.state,
			CreatedAt:   c.createdAt.UnixNano(),
			StartedAt:   unixNano(c.startedAt),
			FinishedAt:  unixNano(c.finishedAt),
			ExitCode:    c.exitCode,
			Reason:      c.reason(),
			Image:       &runtimeapi.ImageSpec{Image: c.image()},
			ImageRef:    c.config.Image.Image,
			Labels:      c.config.Labels,
			Annotations: c.config.Annotations,
			LogPath:     c.logPath(),
			Resources:   &runtimeapi.ContainerResources{Linux: c.resources},
		}}
		return nil
	})
	return ifSucceeded(response, err)
}

func (c *container) reason() string {
	switch {
	case !c.hasExited():
		return ""
	case c.startedAt.IsZero():
		return "StartError"
	case c.exitCode == 0:
		return "Completed"
	default:
		return "Error"
	}
}

func unixNano(t time.Time) int64 {
	if t.IsZero() {
		return 0
	}
	return t.UnixNano()
}

func (r *runtimeClient) ListContainers(ctx context.Context, filter *runtimeapi.ContainerFilter) (list []*runtimeapi.Container, err error) {
	err = r.serve(ctx, &call{method: "ListContainers", subject: selectorString(filter.GetLabelSelector())}, func() error {
		for _, c := range r.w.runtime.containers {
			matchesIDs := matchesID(filter.GetId(), c.id) && matchesID(filter.GetPodSandboxId(), c.sandbox.id)
			matchesState := filter.GetState() == nil || filter.State.State == c.state
			if matchesIDs && matchesState && matchesLabels(filter.GetLabelSelector(), c.config.Labels) {
				list = append(list, &runtimeapi.Container{
					Id: c.id, PodSandboxId: c.sandbox.id, Metadata: c.config.Metadata, State: c.state, CreatedAt: c.createdAt.UnixNano(),
					Image: c.config.Image, ImageRef: c.config.Image.Image, Labels: c.config.Labels, Annotations: c.config.Annotations,
				})
			}
		}
		return nil
	})
	return ifSucceeded(list, err)
}

// ListContainerStats returns nothing, as CRI-O does for exited containers. For running containers,
// the kubelet uses the statistics of fakeCadvisor. Only a request for one container takes time.
func (r *runtimeClient) ListContainerStats(ctx context.Context, filter *runtimeapi.ContainerStatsFilter) ([]*runtimeapi.ContainerStats, error) {
	if filter.GetId() == "" {
		return nil, nil
	}
	call := &call{method: "ListContainerStats", subject: filter.Id}
	return nil, r.serve(ctx, call, func() error {
		// CRI-O locks a container from its stop signal to its exit.
		if c := call.container; r.w.trace.CRIO && c != nil && !c.sigtermAt.IsZero() {
			c.blocksStats = true
		}
		return r.w.runtime.waitForStatsMutex(call)
	})
}

func (r *runtimeClient) ReopenContainerLog(context.Context, string) error {
	return nil
}

// parseImage returns how long a pull takes, and how long pulls fail. See containerSpec.Image.
func parseImage(image string) (pullTime, outage time.Duration) {
	kind, value, _ := strings.Cut(strings.TrimPrefix(image, imageRepository), "-")
	duration, _ := time.ParseDuration(value)
	if kind == "failing" {
		return 0, duration
	}
	return duration, 0
}

func (r *fakeRuntime) hasImage(image string) bool {
	pullTime, outage := parseImage(image)
	return pullTime+outage == 0 || r.pulled.Has(image)
}

func (r *runtimeClient) ImageStatus(ctx context.Context, image *runtimeapi.ImageSpec, _ bool) (*runtimeapi.ImageStatusResponse, error) {
	response := &runtimeapi.ImageStatusResponse{}
	err := r.serve(ctx, &call{method: "ImageStatus", subject: image.Image}, func() error {
		if r.w.runtime.hasImage(image.Image) {
			response.Image = &runtimeapi.Image{Id: image.Image, RepoTags: []string{image.Image}, Size: mebibyte}
		}
		return nil
	})
	return ifSucceeded(response, err)
}

func (r *runtimeClient) PullImage(ctx context.Context, image *runtimeapi.ImageSpec, _ *runtimeapi.AuthConfig, sandboxConfig *runtimeapi.PodSandboxConfig) (string, error) {
	runtime := r.w.runtime
	call := &call{method: "PullImage", pod: sandboxConfig.Metadata.Name, subject: image.Image}
	err := r.serve(ctx, call, func() error {
		if runtime.firstPull[image.Image].IsZero() {
			runtime.firstPull[image.Image] = time.Now()
		}
		pullTime, outage := parseImage(image.Image)
		if time.Since(runtime.firstPull[image.Image]) < outage {
			return notFound(image.Image)
		}
		if err := call.wait(pullTime, nil); err != nil {
			return err
		}
		runtime.pulled.Insert(image.Image)
		return nil
	})
	return ifSucceeded(image.Image, err)
}

func (r *runtimeClient) ListImages(context.Context, *runtimeapi.ImageFilter) ([]*runtimeapi.Image, error) {
	return nil, nil
}

func (r *runtimeClient) ImageFsInfo(context.Context) (*runtimeapi.ImageFsInfoResponse, error) {
	usage := []*runtimeapi.FilesystemUsage{{FsId: &runtimeapi.FilesystemIdentifier{Mountpoint: "/"}, UsedBytes: &runtimeapi.UInt64Value{}}}
	return &runtimeapi.ImageFsInfoResponse{ImageFilesystems: usage, ContainerFilesystems: usage}, nil
}
