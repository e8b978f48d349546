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
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/kubernetes/fake"
	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"
	apitest "k8s.io/cri-api/pkg/apis/testing"
)

// fakeKubelet instantly starts and stops containers according to the pod spec, and notifies the
// watcher. Containers with the name prefix "stopping" never stop.
type fakeKubelet struct {
	*benchmark
	runtime *fakeRuntime
	// brokenPrefix is the name prefix of containers that never start.
	brokenPrefix string
	statuses     map[string][]v1.ContainerStatus
}

func (k *fakeKubelet) run(events watch.Interface) {
	for event := range events.ResultChan() {
		pod := event.Object.(*v1.Pod).DeepCopy()
		if event.Type != watch.Deleted {
			k.sync(pod)
		}
		pod.Status.Phase = v1.PodRunning
		for _, status := range k.statuses[pod.Name] {
			if slices.ContainsFunc(pod.Spec.EphemeralContainers, func(c v1.EphemeralContainer) bool { return c.Name == status.Name }) {
				pod.Status.EphemeralContainerStatuses = append(pod.Status.EphemeralContainerStatuses, status)
			} else {
				pod.Status.ContainerStatuses = append(pod.Status.ContainerStatuses, status)
			}
		}
		k.watcher.handle(watch.Event{Type: event.Type, Object: pod}, time.Now())
	}
}

func (k *fakeKubelet) sync(pod *v1.Pod) {
	wanted := sets.New[string]()
	images := map[string]string{}
	for _, c := range pod.Spec.Containers {
		wanted.Insert(c.Name)
		images[c.Name] = c.Image
	}
	for _, c := range pod.Spec.EphemeralContainers {
		wanted.Insert(c.Name)
	}
	k.runtime.Lock()
	defer k.runtime.Unlock()
	statuses := k.statuses[pod.Name]
	for i := range statuses {
		status := &statuses[i]
		if running := status.State.Running != nil; running && !wanted.Has(status.Name) && !strings.HasPrefix(status.Name, "stopping") {
			status.State = v1.ContainerState{Terminated: &v1.ContainerStateTerminated{}}
			container := k.runtime.Containers[status.Name]
			container.State = runtimeapi.ContainerState_CONTAINER_EXITED
			container.FinishedAt = time.Now().UnixNano()
		}
		wanted.Delete(status.Name)
		for _, c := range pod.Spec.Containers {
			if c.Name == status.Name {
				status.Resources = &c.Resources
				status.AllocatedResources = c.Resources.Requests
				if status.Image != c.Image {
					status.Image = c.Image
					status.ContainerID = status.ContainerID + "-again"
				}
			}
		}
	}
	for name := range wanted {
		if k.brokenPrefix != "" && strings.HasPrefix(name, k.brokenPrefix) {
			continue
		}
		now := time.Now()
		logPath := filepath.Join(k.scratch, name+".log")
		if err := os.WriteFile(logPath, fmt.Appendf(nil, "x stdout F %d.%06d\n", now.Unix(), now.Nanosecond()/1000), 0o600); err != nil {
			panic(err)
		}
		k.runtime.Containers[name] = &apitest.FakeContainer{ContainerStatus: runtimeapi.ContainerStatus{
			Id: name, State: runtimeapi.ContainerState_CONTAINER_RUNNING, LogPath: logPath,
			CreatedAt: now.UnixNano(), StartedAt: now.UnixNano(),
		}}
		statuses = append(statuses, v1.ContainerStatus{
			Name: name, Image: images[name], ContainerID: "containerd://" + name, State: v1.ContainerState{Running: &v1.ContainerStateRunning{}},
		})
	}
	k.statuses[pod.Name] = statuses
}

// newFakeBenchmark returns a benchmark with a fake API server, container runtime and kubelet.
func newFakeBenchmark(t *testing.T) (*benchmark, *fakeKubelet) {
	runtime := &fakeRuntime{}
	b := newFakeRuntimeBenchmark(t, runtime)
	b.options.node = "node"
	b.hostname = "node"
	b.client = fake.NewClientset(
		&v1.Node{ObjectMeta: metav1.ObjectMeta{Name: "node"}, Status: v1.NodeStatus{Allocatable: v1.ResourceList{v1.ResourcePods: resource.MustParse("110")}}},
		&v1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: b.namespace}},
	)
	b.options.runs = 2
	b.options.containers = []int{4}
	b.options.fill = 10
	b.options.batch = 5
	b.options.claims = 6
	b.watcher = &watcher{pods: map[string]*watchedPod{}, changed: make(chan struct{})}
	events, err := b.client.CoreV1().Pods(b.namespace).Watch(t.Context(), metav1.ListOptions{})
	if err != nil {
		t.Fatal(err)
	}
	kubelet := &fakeKubelet{benchmark: b, runtime: runtime, statuses: map[string][]v1.ContainerStatus{}}
	done := make(chan struct{})
	go func() {
		kubelet.run(events)
		close(done)
	}()
	t.Cleanup(func() {
		events.Stop()
		<-done
	})
	return b, kubelet
}

func TestScenariosTakeAllSamplesAndDeleteTheirPods(t *testing.T) {
	b, kubelet := newFakeBenchmark(t)
	for _, s := range scenarios {
		if s.name == "churn" || s.name == controlPlane {
			continue // These scenarios read metrics, which the fake API server does not serve.
		}
		if s.name == "statuses" {
			continue // The fake kubelet has no readiness gates.
		}
		if s.name == "exit" {
			continue // The fake runtime sends no events.
		}
		if s.name == "throughput" {
			continue // There is no kubelet to pause. See TestRuntimeCyclesFitEventQueue.
		}
		if err := s.run(b, t.Context()); err != nil {
			t.Fatalf("%s: %v", s.name, err)
		}
		pods, err := b.client.CoreV1().Pods(b.namespace).List(t.Context(), metav1.ListOptions{})
		if err != nil {
			t.Fatal(err)
		}
		if len(pods.Items) > 0 {
			t.Errorf("scenario %s leaked %d pods", s.name, len(pods.Items))
		}
	}
	got := map[string]int{}
	for _, r := range b.report.results {
		got[r.scenario+": "+string(r.operation)] = len(r.samples)
	}
	want := map[string]int{
		"plain: floor": 2, "plain: new pod": 2, "plain: ephemeral": 2, "plain: resize": 2, "plain: image change": 2, "plain: add": 2, "plain: remove": 2,
		"4 containers in the pod: floor": 2, "4 containers in the pod: add": 2, "4 containers in the pod: remove": 2,
		"4 containers in the pod: floor of remove": 2, "4 containers in the pod: label patch": 2, "4 containers in the pod: status patch": 4,
		"fill with 10 containers: floor": 1, "fill with 10 containers: floor of remove": 1, "fill with 10 containers: add": 1, "fill with 10 containers: empty": 1,
		"5 in one request: floor": 2, "5 in one request: add": 2, "5 in one request: remove": 2,
		"6 pods at once: add": 12, "6 pods at once, until the last: add": 2,
		"a sibling stops for 30 s: add":    2,
		"a sibling stops for 30 s: remove": 2,
		"without a volume: add":            2, "without a volume: remove": 2, "with a new Secret volume: add": 2,
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("samples (-want +got):\n%s", diff)
	}

	var summary []string
	for _, row := range b.report.summary {
		summary = append(summary, row.name)
	}
	if diff := cmp.Diff([]string{"RuntimeAlone", "NewPod", "Add", "Remove", "Add/containers=4", "Add/batch=5"}, summary); diff != "" {
		t.Errorf("summary (-want +got):\n%s", diff)
	}

	if err := b.cleanup(t.Context()); err != nil {
		t.Fatal(err)
	}
	namespaces, err := b.client.CoreV1().Namespaces().List(t.Context(), metav1.ListOptions{})
	if err != nil {
		t.Fatal(err)
	}
	if len(namespaces.Items) > 0 || len(kubelet.runtime.Sandboxes) > 0 {
		t.Errorf("cleanup leaked %d namespaces and %d sandboxes", len(namespaces.Items), len(kubelet.runtime.Sandboxes))
	}
	if _, err := os.Stat(b.scratch); !os.IsNotExist(err) {
		t.Errorf("cleanup did not remove the scratch directory: %v", err)
	}
}

func TestPatchAndPutRestoresPodSpec(t *testing.T) {
	b, _ := newFakeBenchmark(t)
	pods, err := b.createPods(t.Context(), 1, 1)
	if err != nil {
		t.Fatal(err)
	}
	patched, put, err := b.patchAndPut(t.Context(), pods[0])
	if err != nil {
		t.Fatal(err)
	}
	if len(patched) != len(milestonesOf[opPatch]) || len(put) != len(milestonesOf[opPut]) {
		t.Errorf("got samples %v and %v, want all milestones of PATCH and PUT", patched, put)
	}
	pod, err := b.client.CoreV1().Pods(b.namespace).Get(t.Context(), pods[0], metav1.GetOptions{})
	if err != nil {
		t.Fatal(err)
	}
	if len(pod.Spec.Containers) != 1 {
		t.Errorf("the pod has %d containers, want only the original container", len(pod.Spec.Containers))
	}
}

func TestRunFailsIfContainerDoesNotStart(t *testing.T) {
	b, kubelet := newFakeBenchmark(t)
	kubelet.brokenPrefix = "w"
	// The timeout applies to every step, so it must be long enough for the steps that succeed.
	b.options.timeout = 5 * time.Second
	err := b.plain(t.Context())
	if err == nil || !strings.Contains(err.Error(), `scenario "plain", run 1: container w`) || !strings.Contains(err.Error(), "was not reported as running: timed out") {
		t.Errorf("got %v, want an error that names the container", err)
	}
}

func TestCancellationStopsRun(t *testing.T) {
	b, _ := newFakeBenchmark(t)
	b.options.pause = time.Hour
	ctx, cancel := context.WithCancel(t.Context())
	time.AfterFunc(10*time.Millisecond, cancel)
	if err := b.plain(ctx); err == nil || !strings.Contains(err.Error(), "canceled") {
		t.Errorf("got %v, want a cancellation error", err)
	}
}
