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

package controller

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/fake"
	clienttesting "k8s.io/client-go/testing"
)

var (
	running = v1.ContainerState{Running: &v1.ContainerStateRunning{}}
	exited  = v1.ContainerState{Terminated: &v1.ContainerStateTerminated{ExitCode: 1, Reason: "Error"}}
)

// newPod returns a running pod with two ready containers, main and proxy-1.
func newPod(name string, changes ...func(*v1.Pod)) *v1.Pod {
	pod := &v1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: "ns", Name: name, UID: "uid"}, Status: v1.PodStatus{Phase: v1.PodRunning}}
	for _, container := range []string{"main", "proxy-1"} {
		withContainer(container, running, true)(pod)
	}
	for _, change := range changes {
		change(pod)
	}
	ready := v1.ConditionTrue
	for _, status := range pod.Status.ContainerStatuses {
		if !status.Ready {
			ready = v1.ConditionFalse
		}
	}
	pod.Status.Conditions = []v1.PodCondition{{Type: v1.PodReady, Status: ready}}
	return pod
}

func withContainer(name string, state v1.ContainerState, ready bool) func(*v1.Pod) {
	return func(pod *v1.Pod) {
		pod.Spec.Containers = append(pod.Spec.Containers, v1.Container{Name: name})
		pod.Status.ContainerStatuses = append(pod.Status.ContainerStatuses, v1.ContainerStatus{Name: name, State: state, Ready: ready})
	}
}

func notReady(pod *v1.Pod) { pod.Status.ContainerStatuses[0].Ready = false }

func withFailedAnnotation(pod *v1.Pod) {
	pod.Annotations = map[string]string{FailedAnnotation: "proxy-2"}
}

func withoutSidecar(pod *v1.Pod) {
	pod.Spec.Containers, pod.Status.ContainerStatuses = pod.Spec.Containers[:1], pod.Status.ContainerStatuses[:1]
}

func notObserved(pod *v1.Pod) { pod.Generation = 1 }

func TestSync(t *testing.T) {
	starting, ready, failed := withContainer("proxy-2", running, false), withContainer("proxy-2", running, true), withContainer("proxy-2", exited, false)
	for name, tc := range map[string]struct {
		pods []*v1.Pod
		// want lists the sidecars of each pod, followed by "failed" if the pod has FailedAnnotation.
		want     []string
		wantNext bool
		// waited is how long the controller has been waiting for the new sidecar of the first pod.
		waited time.Duration
	}{
		"upgrades one pod at a time":                          {pods: []*v1.Pod{newPod("a"), newPod("b")}, want: []string{"proxy-1 proxy-2", "proxy-1"}},
		"new sidecar is starting":                             {pods: []*v1.Pod{newPod("a"), newPod("b", starting)}, want: []string{"proxy-1", "proxy-1 proxy-2"}, wantNext: true},
		"new sidecar is ready":                                {pods: []*v1.Pod{newPod("a", ready), newPod("b")}, want: []string{"proxy-2", "proxy-1 proxy-2"}},
		"later upgrade has started":                           {pods: []*v1.Pod{newPod("a", ready, withContainer("proxy-3", running, false))}, want: []string{"proxy-2 proxy-3"}},
		"unready pod without a sidecar counts as unavailable": {pods: []*v1.Pod{newPod("a", withoutSidecar, notReady), newPod("b")}, want: []string{"", "proxy-1"}},
		"unready pods are upgraded immediately":               {pods: []*v1.Pod{newPod("a", notReady), newPod("b", notReady), newPod("c")}, want: []string{"proxy-1 proxy-2", "proxy-1 proxy-2", "proxy-1"}},
		"new sidecar fails":                                   {pods: []*v1.Pod{newPod("a", failed), newPod("b")}, want: []string{"proxy-1 failed", "proxy-1"}},
		"earlier failure halts the upgrade":                   {pods: []*v1.Pod{newPod("a"), newPod("b", withFailedAnnotation)}, want: []string{"proxy-1", "proxy-1 failed"}},
		"new sidecar is within the timeout":                   {pods: []*v1.Pod{newPod("a", starting)}, waited: 50 * time.Second, want: []string{"proxy-1 proxy-2"}, wantNext: true},
		"new sidecar times out":                               {pods: []*v1.Pod{newPod("a", starting)}, waited: 70 * time.Second, want: []string{"proxy-1 failed"}},
		"kubelet has not observed the update":                 {pods: []*v1.Pod{newPod("a", starting, notObserved)}, waited: 70 * time.Second, want: []string{"proxy-1 proxy-2"}, wantNext: true},
	} {
		t.Run(name, func(t *testing.T) {
			clientset := fake.NewClientset()
			for _, pod := range tc.pods {
				if err := clientset.Tracker().Add(pod); err != nil {
					t.Fatal(err)
				}
			}
			controller := New(t.Context(), clientset, Upgrade{Prefix: "proxy", Container: v1.Container{Name: "proxy-2", Image: "proxy:2"}, MaxUnavailable: 1, Timeout: time.Minute})
			if tc.waited > 0 {
				controller.startTimes[tc.pods[0].UID] = time.Now().Add(-tc.waited)
			}
			next, err := controller.sync(t.Context(), tc.pods)
			if err != nil {
				t.Fatal(err)
			}
			if (next > 0) != tc.wantNext || next > time.Minute {
				t.Errorf("unexpected requeue delay %s", next)
			}
			var got []string
			for _, pod := range tc.pods {
				pod, err := clientset.CoreV1().Pods("ns").Get(t.Context(), pod.Name, metav1.GetOptions{})
				if err != nil {
					t.Fatal(err)
				}
				var words []string
				for _, container := range pod.Spec.Containers[1:] {
					words = append(words, container.Name)
				}
				if pod.Annotations[FailedAnnotation] == "proxy-2" {
					words = append(words, "failed")
				}
				got = append(got, strings.Join(words, " "))
			}
			if !slices.Equal(got, tc.want) {
				t.Errorf("got %q, want %q", got, tc.want)
			}
		})
	}
}

func TestRejectedUpdates(t *testing.T) {
	for name, tc := range map[string]struct {
		// a is the pod whose updates are rejected.
		a    *v1.Pod
		want []string
	}{
		"rejected addition skips the pod":    {a: newPod("a"), want: []string{"a", "b"}},
		"rejected removal halts the upgrade": {a: newPod("a", withContainer("proxy-2", running, true)), want: []string{"a"}},
	} {
		t.Run(name, func(t *testing.T) {
			pods := []*v1.Pod{tc.a, newPod("b"), newPod("c")}
			clientset := fake.NewClientset(pods[0], pods[1], pods[2])
			var tried []string
			clientset.PrependReactor("patch", "pods", func(action clienttesting.Action) (bool, runtime.Object, error) {
				name := action.(clienttesting.PatchAction).GetName()
				tried = append(tried, name)
				return name == "a", nil, apierrors.NewForbidden(v1.Resource("pods"), name, errors.New("no"))
			})
			controller := New(t.Context(), clientset, Upgrade{Prefix: "proxy", Container: v1.Container{Name: "proxy-2", Image: "proxy:2"}, MaxUnavailable: 1, Timeout: time.Minute})
			if _, err := controller.sync(t.Context(), pods); !apierrors.IsForbidden(err) {
				t.Errorf("got error %v", err)
			}
			if !slices.Equal(tried, tc.want) {
				t.Errorf("tried pods %v, want %v", tried, tc.want)
			}
		})
	}
}

// TestMaxUnavailableWithStaleInformer validates that the controller honors MaxUnavailable before
// the informer has observed the controller's own updates.
func TestMaxUnavailableWithStaleInformer(t *testing.T) {
	clientset := fake.NewClientset()
	var changed []string
	clientset.PrependReactor("patch", "pods", func(action clienttesting.Action) (bool, runtime.Object, error) {
		_, pod, err := clienttesting.ObjectReaction(clientset.Tracker())(action)
		if err != nil {
			return true, nil, err
		}
		changed = append(changed, pod.(*v1.Pod).Name)
		pod.(*v1.Pod).ResourceVersion = "2"
		return true, pod, nil
	})
	controller := New(t.Context(), clientset, Upgrade{Prefix: "proxy", Container: v1.Container{Name: "proxy-2", Image: "proxy:2"}, MaxUnavailable: 1, Timeout: time.Minute})
	// The controller processes pods in name order, so add them in reverse order.
	for _, name := range []string{"b", "a"} {
		pod := newPod(name)
		pod.ResourceVersion = "1"
		if err := clientset.Tracker().Add(pod); err != nil {
			t.Fatal(err)
		}
		if err := controller.informer.GetStore().Add(pod); err != nil {
			t.Fatal(err)
		}
		if _, err := controller.sync(t.Context(), controller.pods()); err != nil {
			t.Fatal(err)
		}
	}
	if want := []string{"b"}; !slices.Equal(changed, want) {
		t.Errorf("changed pods %v, want %v", changed, want)
	}
}
