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

package e2e

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	appsv1 "k8s.io/api/apps/v1"
	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/rand"
	"k8s.io/apimachinery/pkg/util/sets"

	"dynamic-containers/client/dynamiccontainers"
	"dynamic-containers/client/e2e/framework"
	steps "dynamic-containers/client/examples/steps/runner"
	warmpool "dynamic-containers/client/examples/warmpool/pool"
)

var workMount = v1.VolumeMount{Name: "work", MountPath: "/work"}

func step(name, script string) steps.Step {
	return steps.Step{
		Name: name, Image: framework.Busybox, Command: []string{"sh", "-c", script}, WorkingDir: workMount.MountPath, VolumeMounts: []v1.VolumeMount{workMount}}
}

// newRunner returns a runner for a new pod, and the results that the runner has reported.
func newRunner(f *fixture, groups ...[]steps.Step) (*steps.Runner, *[]steps.Result) {
	pod := framework.NewPod("idle")
	pod.Spec.Volumes = []v1.Volume{{Name: workMount.Name, EmptyDir: &v1.EmptyDirVolumeSource{}}}
	pod.Spec.Containers[0].VolumeMounts = []v1.VolumeMount{workMount}
	var results []steps.Result
	report := func(result steps.Result) { results = append(results, result) }
	return &steps.Runner{Client: dynamiccontainers.NewForConfigOrDie(f.Config), Pod: f.Start(pod), Groups: groups, Report: report}, &results
}

func TestRunExample(t *testing.T) {
	framework.SkipIfShort(t)
	t.Parallel()
	f := newFixture(t)
	pod := f.Start(framework.NewPod("main"))
	binary := filepath.Join(t.TempDir(), "run")
	if output, err := exec.Command("go", "build", "-o", binary, "../examples/run").CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, output)
	}
	kubeconfig := filepath.Join(t.TempDir(), "kubeconfig")
	f.Must(os.WriteFile(kubeconfig, []byte(f.kubectl("config", "view", "--flatten")), 0o600))
	f.kubectl("config", "set-context", "--current", "--kubeconfig="+kubeconfig)

	command := exec.CommandContext(t.Context(), binary, pod.Name, framework.Busybox, "sh", "-c", `echo 'pa$$word'; exit 3`)
	command.Env = append(os.Environ(), "KUBECONFIG="+kubeconfig)
	command.Stderr = t.Output()
	if output, _ := command.Output(); string(output) != "pa$$word\n" || command.ProcessState.ExitCode() != 3 {
		t.Errorf("got the output %q and exit code %d", output, command.ProcessState.ExitCode())
	}
}

func TestSteps(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	runner, results := newRunner(f,
		[]steps.Step{step("first", "echo first >>runs")},
		// These steps wait for each other, so they must run concurrently.
		[]steps.Step{step("ping", "touch ping; until [ -e pong ]; do sleep 0.1; done"), step("pong", "touch pong; until [ -e ping ]; do sleep 0.1; done")},
		[]steps.Step{step("endless", "cat runs; touch started; exec sleep 3600"), step("failing", "until [ -e started ]; do sleep 0.1; done; echo sorry >&2; exit 7")},
		[]steps.Step{step("never", "true")},
	)
	if exit, ok := errors.AsType[*dynamiccontainers.ExitError](runner.Run(t.Context())); !ok || exit.Code != 7 {
		t.Errorf("got the error %v, want the exit code 7", exit)
	}
	want := []steps.Result{{Step: "failing", ExitCode: 7, Output: "sorry\n"}, {Step: "endless", ExitCode: 143, Output: "first\n"}}
	if diff := cmp.Diff(want, (*results)[3:]); diff != "" {
		t.Errorf("unexpected results (-want +got):\n%s", diff)
	}

	late := step("late", "sleep 3600")
	late.Timeout.Duration = time.Second
	runner.Groups = [][]steps.Step{{late}}
	if err := runner.Run(t.Context()); err == nil || !strings.Contains(err.Error(), "timed out after 1s") {
		t.Errorf("got error %v, want a timeout", err)
	}
	f.expectContainers(runner.Pod, "idle")
}

var idle = labels.Set{warmpool.Label: warmpool.Idle}

// newPool creates a Deployment with the given selector, and waits for its pods.
func newPool(f *fixture, size int, selector labels.Set) *warmpool.Pool {
	_, err := f.Client.AppsV1().Deployments(f.Namespace).Create(f.T.Context(), &appsv1.Deployment{
		Name: "warm",
		Spec: appsv1.DeploymentSpec{
			Replicas: new(int32(size)),
			Selector: &metav1.LabelSelector{MatchLabels: selector},
			Template: v1.PodTemplateSpec{ObjectMeta: metav1.ObjectMeta{Labels: labels.Merge(selector, idle)}, Spec: framework.NewPod("idle").Spec},
		},
	}, metav1.CreateOptions{})
	f.Must(err)
	waitForIdlePods(f, size)
	pool, err := warmpool.New(f.T.Context(), f.Client, f.Namespace)
	f.Must(err)
	return pool
}

func waitForIdlePods(f *fixture, size int) {
	f.T.Helper()
	f.Eventually("the idle pods", func() bool {
		return len(slices.DeleteFunc(f.List(idle.String()), func(pod v1.Pod) bool { return !framework.IsReady(&pod) })) == size
	})
}

// claim runs the script in a pod of the pool, and returns the time until its first output.
func claim(ctx context.Context, pool *warmpool.Pool, name, script string) (*v1.Pod, time.Duration, error) {
	ctx, cancel := context.WithTimeout(ctx, framework.Timeout)
	defer cancel()
	start := time.Now()
	pod, err := pool.Claim(ctx, v1.Container{Name: name, Image: framework.Busybox, Command: []string{"sh", "-c", script}})
	if err != nil {
		return nil, 0, err
	}
	started, err := pool.FirstOutput(ctx, pod, name)
	return pod, started.Sub(start), err
}

func TestWarmPoolIsRefilled(t *testing.T) {
	framework.SkipIfShort(t)
	t.Parallel()
	f := newFixture(t)
	const size = 2
	pool := newPool(f, size, idle)

	// Claim more pods than are idle.
	var pods [size + 1]*v1.Pod
	var errs [size + 1]error
	var wg sync.WaitGroup
	for i := range pods {
		wg.Go(func() {
			pods[i], _, errs[i] = claim(t.Context(), pool, fmt.Sprintf("work-%d", i), "echo working; sleep 3600")
		})
	}
	wg.Wait()
	f.Must(errors.Join(errs[:]...))
	waitForIdlePods(f, size)
	claimed := sets.New[string]()
	for i, pod := range pods {
		claimed.Insert(pod.Name)
		f.waitFor(pod, fmt.Sprintf("work-%d", i), dynamiccontainers.Ready)
		f.ExpectUntouched(pod, "idle")
	}
	if len(claimed) != len(pods) {
		t.Errorf("%d claims got only the pods %v", len(pods), sets.List(claimed))
	}

	// A completed workload must not be restarted.
	pod, _, err := claim(t.Context(), pool, "work", "echo working")
	f.Must(err)
	completed := f.waitFor(pod, "work", dynamiccontainers.Exited)
	time.Sleep(5 * time.Second)
	f.ExpectUntouched(completed, "idle", "work")
}

// claimAndRelease claims a pod from the pool at each interval and releases the pod after the first
// output. It verifies that no claim causes a new pod to be created.
func claimAndRelease(f *fixture, pool *warmpool.Pool, claims int, interval time.Duration) {
	before := f.List("app=warm")
	latencies := make([]time.Duration, claims)
	errs := make([]error, claims)
	var wg sync.WaitGroup
	for i := range claims {
		wg.Go(func() {
			name := "work-" + rand.String(8)
			var pod *v1.Pod
			if pod, latencies[i], errs[i] = claim(f.T.Context(), pool, name, "echo working"); errs[i] == nil {
				errs[i] = pool.Release(f.T.Context(), pod, name)
			}
		})
		time.Sleep(interval)
	}
	wg.Wait()
	f.Must(errors.Join(errs...))
	slices.Sort(latencies)
	f.T.Logf("Latency from claim to first output: median %s, 95th percentile %s, maximum %s", latencies[claims/2], latencies[claims*95/100], latencies[claims-1])
	if after := f.List("app=warm"); len(after) != len(before) {
		f.T.Errorf("got %d pods, want %d", len(after), len(before))
	}
	for _, pod := range before {
		f.ExpectUntouched(&pod, "idle")
	}
}

func TestWarmPoolIsReused(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	pool := newPool(f, 2, labels.Set{"app": "warm"})
	claimAndRelease(f, pool, 6, 0)

	// Release a pod before the kubelet can report a status for the workload.
	pod, err := pool.Claim(t.Context(), framework.Sleeper("canceled"))
	f.Must(err)
	f.Must(pool.Release(t.Context(), pod, "canceled"))
	f.expectContainers(pod, "idle")
}

func TestWarmPoolUnderLoad(t *testing.T) {
	framework.SkipIfShort(t)
	f := newFixture(t)
	const size = 30
	pool := newPool(f, size, labels.Set{"app": "warm"})
	claimAndRelease(f, pool, size, 0)
	claimAndRelease(f, pool, 180, time.Second/3)
}
