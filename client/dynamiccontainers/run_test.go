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

package dynamiccontainers

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/version"
	"k8s.io/apimachinery/pkg/watch"
	fakediscovery "k8s.io/client-go/discovery/fake"
	"k8s.io/client-go/kubernetes/fake"
	"k8s.io/client-go/rest"
	clienttesting "k8s.io/client-go/testing"
)

// fakeCluster has one running pod, whose watches are silent.
type fakeCluster struct {
	*fake.Clientset
	client Client
	pod    *v1.Pod

	mutex sync.Mutex
	// onPatch can fail a patch before it is stored.
	onPatch func(patch clienttesting.PatchAction) error
}

// newFakeCluster reports the state for each named container in advance.
func newFakeCluster(state v1.ContainerState, names ...string) *fakeCluster {
	pod := newPod("main")
	pod.ResourceVersion, pod.Status.Phase = "1", v1.PodRunning
	pod.Annotations = map[string]string{"other": ""}
	for _, name := range names {
		pod.Status.ContainerStatuses = append(pod.Status.ContainerStatuses, v1.ContainerStatus{Name: name, State: state})
	}
	c := &fakeCluster{Clientset: fake.NewSimpleClientset(pod), pod: pod, client: NewForConfigOrDie(&rest.Config{Host: "http://localhost"})}
	c.client.Pods, c.client.Discovery = c.CoreV1(), c.Discovery()
	c.PrependWatchReactor("pods", func(clienttesting.Action) (bool, watch.Interface, error) { return true, watch.NewFake(), nil })
	c.PrependReactor("patch", "pods", func(action clienttesting.Action) (bool, runtime.Object, error) {
		c.mutex.Lock()
		defer c.mutex.Unlock()
		if c.onPatch != nil {
			if err := c.onPatch(action.(clienttesting.PatchAction)); err != nil {
				return true, nil, err
			}
		}
		return clienttesting.ObjectReaction(c.Tracker())(action)
	})
	return c
}

// start runs the named commands until the end of the test.
func (c *fakeCluster) start(t *testing.T, names ...string) {
	var runs sync.WaitGroup
	t.Cleanup(runs.Wait)
	for _, name := range names {
		runs.Go(func() {
			cmd := Command{Container: v1.Container{Name: name}, Trace: Trace{Warning: func(error) {}}}
			if _, err := c.client.Run(t.Context(), c.pod, cmd); !errors.Is(err, context.Canceled) {
				t.Errorf("command %s has ended: %v", name, err)
			}
		})
	}
}

func (c *fakeCluster) current(t *testing.T) *v1.Pod {
	t.Helper()
	pod, err := c.client.get(t.Context(), c.pod)
	if err != nil {
		t.Fatal(err)
	}
	return pod
}

func TestLongCommandsRenewRarely(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var names []string
		for i := range 100 {
			names = append(names, fmt.Sprint("w", i))
		}
		cluster := newFakeCluster(running, names...)
		renewals := map[string]int{}
		cluster.onPatch = func(patch clienttesting.PatchAction) error {
			if _, rest, ok := strings.Cut(string(patch.GetPatch()), ExpiryAnnotationPrefix); ok && patch.GetPatchType() == types.MergePatchType {
				name, _, _ := strings.Cut(rest, `"`)
				renewals[name]++
			}
			return nil
		}
		cluster.start(t, names...)
		time.Sleep(10 * time.Minute)
		synctest.Wait()
		for _, name := range names {
			if renewals[name] == 0 || renewals[name] > 6 {
				t.Fatalf("command %s has renewed its expiry %d times, want 1 to 6", name, renewals[name])
			}
		}
		if _, removed := expired(cluster.current(t), time.Now()); len(removed) > 0 {
			t.Errorf("live commands have expired: %v", removed)
		}
	})
}

func TestLiveCommandOutlastsAnOutage(t *testing.T) {
	// The ages include those just before a renewal.
	for _, age := range []int{1, 9, 39, 41, 79, 159, 319, 639, 1279, 2479, 7279} {
		synctest.Test(t, func(t *testing.T) {
			cluster := newFakeCluster(running, "w")
			begins := time.Now().Add(time.Duration(age) * time.Second)
			ends := begins.Add(40 * time.Second)
			cluster.onPatch = func(clienttesting.PatchAction) error {
				if now := time.Now(); now.After(begins) && now.Before(ends) {
					return apierrors.NewInternalError(errors.New("etcdserver: request timed out"))
				}
				return nil
			}
			cluster.start(t, "w")
			for time.Sleep(time.Until(ends) - time.Millisecond); time.Since(ends) < time.Minute; time.Sleep(time.Second) {
				if _, removed := expired(cluster.current(t), time.Now()); len(removed) > 0 {
					t.Fatalf("after an outage at the age of %d seconds, the command has expired", age)
				}
			}
		})
	}
}

func TestPruneRemovesTerminatedAttachedCommands(t *testing.T) {
	now := time.Now()
	terminated := func(ago time.Duration) v1.ContainerState {
		return v1.ContainerState{Terminated: &v1.ContainerStateTerminated{FinishedAt: metav1.NewTime(now.Add(-ago))}}
	}
	for name, tc := range map[string]struct {
		mode  string
		state v1.ContainerState
		want  bool
	}{
		"terminated":      {temporaryAttached, terminated(31 * time.Second), true},
		"just terminated": {temporaryAttached, terminated(29 * time.Second), false},
		"running":         {temporaryAttached, running, false},
		"logged":          {temporaryLogged, terminated(time.Minute), false},
	} {
		cluster := newFakeCluster(tc.state, "w")
		pod, err := addUntil(t.Context(), cluster.client, cluster.pod, now.Add(time.Hour), withTemporaryMode(v1.Container{Name: "w"}, tc.mode))
		if err != nil {
			t.Fatal(err)
		}
		if _, removed, err := cluster.client.Prune(t.Context(), pod, now); err != nil || slices.Contains(removed, "w") != tc.want {
			t.Errorf("%s: got %v and error %v", name, removed, err)
		}
	}
}

func TestRunSetsTheTemporaryMode(t *testing.T) {
	for name, tc := range map[string]struct {
		modify func(*Command)
		want   []string
	}{
		"held":       {func(*Command) {}, []string{temporaryAttached}},
		"no streams": {func(cmd *Command) { cmd.Stdout = nil }, []string{temporaryLogged}},
		"logs":       {func(cmd *Command) { cmd.Streams = StreamsLogs }, []string{temporaryLogged}},
		"retained":   {func(cmd *Command) { cmd.Retain = true }, []string{temporaryLogged}},
		"restarts":   {func(cmd *Command) { cmd.Container.RestartPolicy = new(v1.ContainerRestartPolicyOnFailure) }, []string{temporaryLogged}},
		"kept":       {func(cmd *Command) { cmd.Keep = true }, nil},
	} {
		synctest.Test(t, func(t *testing.T) {
			cluster := newFakeCluster(waiting("ErrImagePull"), "w")
			cmd := Command{Stdout: &bytes.Buffer{}, Container: v1.Container{
				Name: "w", Command: []string{"true"}, Env: []v1.EnvVar{{Name: temporaryVariable, Value: "mine"}}, LivenessProbe: &v1.Probe{}, StartupProbe: &v1.Probe{},
			}}
			var added string
			cluster.onPatch = func(patch clienttesting.PatchAction) error {
				if patch.GetPatchType() == types.JSONPatchType {
					added = string(patch.GetPatch())
				}
				return nil
			}
			tc.modify(&cmd)
			cmd.Trace.Warning = func(error) {}
			_, _ = cluster.client.Run(t.Context(), cluster.pod, cmd)
			var got []string
			for _, rest := range strings.Split(added, temporaryVariable+`","value":"`)[1:] {
				value, _, _ := strings.Cut(rest, `"`)
				got = append(got, value)
			}
			if added == "" || !slices.Equal(got, tc.want) || strings.Contains(added, "Probe") {
				t.Errorf("%s: got the modes %v, want %v and no probe, in %s", name, got, tc.want, added)
			}
		})
	}
}

func TestRunIsLoggedOnlyIfAPolicyRequiresIt(t *testing.T) {
	denial := apierrors.NewForbidden(v1.Resource("pods"), "p", errors.New("denied"))
	for name, tc := range map[string]struct {
		isDenied   func(request int, isAttached bool) bool
		wantLogged bool
	}{
		"policy denies attached": {func(_ int, isAttached bool) bool { return isAttached }, true},
		"rejection passes":       {func(request int, _ bool) bool { return request == 1 }, false},
		"policy denies both":     {func(int, bool) bool { return true }, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			cluster := newFakeCluster(waiting("ErrImagePull"), "w")
			requests, isLogged, hasWarned := 0, false, false
			// The fake would store a dry run, so this reactor stores nothing.
			cluster.PrependReactor("patch", "pods", func(action clienttesting.Action) (bool, runtime.Object, error) {
				patch := action.(clienttesting.PatchActionImpl)
				if patch.PatchType != types.JSONPatchType {
					return true, cluster.pod, nil
				}
				isAttached := bytes.Contains(patch.Patch, []byte(`"attached"`))
				if requests++; tc.isDenied(requests, isAttached) {
					return true, nil, denial
				}
				isLogged = isLogged || (!isAttached && len(patch.PatchOptions.DryRun) == 0)
				return true, cluster.pod, nil
			})
			_, _ = cluster.client.Run(t.Context(), cluster.pod, Command{
				Container: v1.Container{Name: "w", Command: []string{"true"}}, Stdout: &bytes.Buffer{},
				Trace: Trace{Warning: func(err error) { hasWarned = hasWarned || errors.Is(err, denial) }},
			})
			if isLogged != tc.wantLogged || hasWarned != tc.wantLogged {
				t.Errorf("%s: got a logged container: %t, and a warning: %t", name, isLogged, hasWarned)
			}
		})
	}
}

func TestStartErrorMeansThatTheCommandHasNotStarted(t *testing.T) {
	failedStart := func(message string) v1.ContainerState {
		return v1.ContainerState{Terminated: &v1.ContainerStateTerminated{Reason: "StartError", ExitCode: 128, Message: message}}
	}
	for name, tc := range map[string]struct {
		state    v1.ContainerState
		patchErr error
		// mayHaveStarted applies to a command that is not held.
		mayHaveStarted bool
	}{
		"failed pull":         {state: waiting("ErrImagePull")},
		"configuration error": {state: waiting("CreateContainerConfigError")},
		"missing command":     {state: failedStart(`exec: "x": executable file not found in $PATH`)},
		"missing directory":   {state: failedStart(`OCI runtime create failed: chdir to cwd ("/x")`)},
		"rejected addition":   {patchErr: apierrors.NewForbidden(v1.Resource("pods"), "p", errors.New("denied"))},
		"runtime restarted":   {state: failedStart("failed to start containerd task: context canceled"), mayHaveStarted: true},
		"lost runtime":        {state: waiting("RunContainerError"), mayHaveStarted: true},
		"timeout":             {state: waiting("ContainerCreating"), mayHaveStarted: true},
		"unanswered addition": {patchErr: apierrors.NewInternalError(errors.New("etcd")), mayHaveStarted: true},
	} {
		for _, mode := range []StreamMode{StreamsExact, StreamsLogs} {
			synctest.Test(t, func(t *testing.T) {
				cluster := newFakeCluster(tc.state, "w")
				cluster.onPatch = func(clienttesting.PatchAction) error { return tc.patchErr }
				_, err := cluster.client.Run(t.Context(), cluster.pod, Command{
					Container: v1.Container{Name: "w", Command: []string{"true"}}, Stdout: &bytes.Buffer{}, Streams: mode,
					StartTimeout: time.Minute, Trace: Trace{Warning: func(error) {}},
				})
				want := mode == StreamsExact || !tc.mayHaveStarted
				if err == nil || errors.As(err, new(*StartError)) != want {
					t.Errorf("%s, %s: got %T (%[3]v), want a StartError: %t", name, mode, err, want)
				}
			})
		}
	}
}

func TestRunTriesTheScriptOnlyIfTheProgramIsMissing(t *testing.T) {
	unavailable := apierrors.NewForbidden(v1.Resource("pods"), "p", errors.New("unavailable"))
	unavailable.ErrStatus.Details.Causes = []metav1.StatusCause{{Type: causeHeldCommandsUnavailable}}
	denial := apierrors.NewForbidden(v1.Resource("pods"), "p", errors.New("denied"))
	failedStart := v1.ContainerState{Terminated: &v1.ContainerStateTerminated{Reason: "StartError", ExitCode: 128, Message: "no /dev/kubelet-hold"}}
	for name, tc := range map[string]struct {
		state v1.ContainerState
		minor string
		// rejections has the answers to some additions, and want lists all additions.
		rejections map[string]error
		want       string
	}{
		"node lacks the program": {state: waiting("ErrImagePull"), rejections: map[string]error{"program/attached": unavailable}, want: "program/attached script/attached"},
		"program does not start": {state: failedStart, want: "program/attached script/attached"},
		"failed pull":            {state: waiting("ErrImagePull"), want: "program/attached"},
		"timeout":                {state: waiting("ContainerCreating"), want: "program/attached"},
		"denial":                 {rejections: map[string]error{"program/attached": denial, "program/logged": denial}, want: "program/attached program/logged"},
		"denial hides the missing program": {
			state: waiting("ErrImagePull"), rejections: map[string]error{"program/attached": denial, "program/logged": unavailable},
			want: "program/attached program/logged script/attached",
		},
		"Kubernetes 1.38": {state: failedStart, minor: "38", want: "script/attached"},
	} {
		synctest.Test(t, func(t *testing.T) {
			cluster := newFakeCluster(tc.state, "w")
			cluster.client.Discovery = &fakediscovery.FakeDiscovery{Fake: &clienttesting.Fake{}, FakedServerVersion: &version.Info{Major: "1", Minor: cmp.Or(tc.minor, "37")}}
			var additions []string
			cluster.onPatch = func(patch clienttesting.PatchAction) error {
				if patch.GetPatchType() != types.JSONPatchType {
					return nil
				}
				has := func(text string) bool { return bytes.Contains(patch.GetPatch(), []byte(text)) }
				addition := map[bool]string{true: "program", false: "script"}[has(`"/dev/kubelet-hold"`)] + "/" + map[bool]string{true: "attached", false: "logged"}[has(`"attached"`)]
				additions = append(additions, addition)
				return tc.rejections[addition]
			}
			terminations := 0
			_, err := cluster.client.Run(t.Context(), cluster.pod, Command{
				Container: v1.Container{Name: "w", Command: []string{"true"}}, Stdout: &bytes.Buffer{},
				StartTimeout: time.Minute, Trace: Trace{Warning: func(error) {}, Terminating: func(string) { terminations++ }},
			})
			if terminations > 1 {
				t.Errorf("%s: Run has reported the termination of a container that it replaced", name)
			}
			if got := strings.Join(additions, " "); got != tc.want || !errors.As(err, new(*StartError)) {
				t.Errorf("%s: got the additions %q and error %v, want %q and a StartError", name, got, err, tc.want)
			}
		})
	}
}

func TestHasWorkloadCompleted(t *testing.T) {
	exitedWith := func(code int32) v1.ContainerState {
		return v1.ContainerState{Terminated: &v1.ContainerStateTerminated{ExitCode: code}}
	}
	for name, tc := range map[string]struct {
		policy v1.RestartPolicy
		state  v1.ContainerState
		reason string
		want   bool
	}{
		"running":           {policy: v1.RestartPolicyNever, state: running},
		"succeeded":         {policy: v1.RestartPolicyOnFailure, state: exitedWith(0), want: true},
		"failed":            {policy: v1.RestartPolicyNever, state: exitedWith(1), want: true},
		"restarts":          {policy: v1.RestartPolicyAlways, state: exitedWith(0)},
		"failed, restarts":  {policy: v1.RestartPolicyOnFailure, state: exitedWith(1)},
		"stopped by a node": {policy: v1.RestartPolicyNever, state: exitedWith(0), reason: "Evicted"},
	} {
		pod := newPod("main")
		pod.Spec.RestartPolicy, pod.Status.Reason = tc.policy, tc.reason
		pod.Spec.Containers = append(pod.Spec.Containers, withTemporaryMode(v1.Container{Name: "w"}, temporaryAttached))
		pod.Status.ContainerStatuses = []v1.ContainerStatus{{Name: "main", State: tc.state}, {Name: "w", State: running}}
		if got := hasWorkloadCompleted(pod); got != tc.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}

func TestCanceledRunMakesNoOtherAttempt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := newFakeCluster(v1.ContainerState{Terminated: &v1.ContainerStateTerminated{Reason: "StartError", Message: "no /dev/kubelet-hold"}}, "w")
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		additions := 0
		cluster.onPatch = func(patch clienttesting.PatchAction) error {
			if patch.GetPatchType() == types.JSONPatchType {
				additions++
			} else if additions > 0 {
				cancel()
			}
			return nil
		}
		_, err := cluster.client.Run(ctx, cluster.pod, Command{
			Container: v1.Container{Name: "w", Command: []string{"true"}}, Stdout: &bytes.Buffer{}, Trace: Trace{Warning: func(error) {}},
		})
		if additions != 1 || !errors.Is(err, context.Canceled) {
			t.Errorf("got %d additions and error %v, want one and the cancellation", additions, err)
		}
	})
}

func TestRunHoldsNoKeptContainerThatRestarts(t *testing.T) {
	cluster := newFakeCluster(waiting("ErrImagePull"), "w")
	_, err := cluster.client.Run(t.Context(), cluster.pod, Command{
		Container: v1.Container{Name: "w", RestartPolicy: new(v1.ContainerRestartPolicyOnFailure)}, Stdout: &bytes.Buffer{}, Keep: true,
	})
	if !errors.Is(err, ErrNotExact) || len(cluster.current(t).Spec.Containers) != 1 {
		t.Errorf("got error %v, want ErrNotExact and no addition", err)
	}
}
