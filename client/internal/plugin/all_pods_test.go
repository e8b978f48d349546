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

package plugin

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/cli-runtime/pkg/genericiooptions"
	"k8s.io/client-go/kubernetes/fake"
	clienttesting "k8s.io/client-go/testing"

	"dynamic-containers/client/dynamiccontainers"
	"dynamic-containers/client/internal/swap"
)

var podsResource = corev1.SchemeGroupVersion.WithResource("pods")

// fakeFleet simulates an API server and the kubelets of many pods.
type fakeFleet struct {
	*fake.Clientset
	t *testing.T
	// lifetime returns how long an added container runs in the pod. Zero means forever.
	lifetime func(pod string) time.Duration

	mutex   sync.Mutex
	version int
	// updated lists the pods in the order of their updates.
	updated []string
	// unready and maxUnready count the pods that are not Ready because of an update.
	unready, maxUnready int
}

func newFakeFleet(t *testing.T, size int) *fakeFleet {
	f := &fakeFleet{Clientset: fake.NewSimpleClientset(), t: t, lifetime: func(string) time.Duration { return 0 }, version: 1}
	for i := range size {
		pod := newPod("main")
		pod.Name, pod.UID, pod.Status.Phase = fmt.Sprintf("p%03d", i), types.UID(strconv.Itoa(i)), corev1.PodRunning
		setReady(pod, true)
		f.must(f.Tracker().Add(pod))
	}
	f.PrependWatchReactor("pods", func(action clienttesting.Action) (bool, watch.Interface, error) {
		all, err := f.Tracker().Watch(podsResource, "ns")
		name, isSingle := action.(clienttesting.WatchAction).GetWatchRestrictions().Fields.RequiresExactMatch("metadata.name")
		filtered := watch.NewRaceFreeFake()
		go func() {
			for event := range all.ResultChan() {
				if !isSingle || event.Object.(*corev1.Pod).Name == name {
					filtered.Action(event.Type, event.Object)
				}
			}
		}()
		context.AfterFunc(t.Context(), all.Stop)
		return true, filtered, err
	})
	f.PrependReactor("patch", "pods", func(action clienttesting.Action) (bool, runtime.Object, error) {
		if _, _, err := clienttesting.ObjectReaction(f.Tracker())(action); err != nil {
			return true, nil, err
		}
		name := action.(clienttesting.PatchAction).GetName()
		go f.sync(name)
		return true, f.update(name, func(pod *corev1.Pod) {
			pod.Generation++
			f.updated = append(f.updated, name)
		}), nil
	})
	return f
}

func (f *fakeFleet) must(err error) {
	if err != nil {
		f.t.Error(err)
	}
}

func setReady(pod *corev1.Pod, isReady bool) {
	pod.Status.Conditions = nil
	if isReady {
		pod.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}}
	}
}

func (f *fakeFleet) update(name string, modify func(*corev1.Pod)) *corev1.Pod {
	f.mutex.Lock()
	defer f.mutex.Unlock()
	object, err := f.Tracker().Get(podsResource, "ns", name)
	f.must(err)
	pod := object.(*corev1.Pod)
	modify(pod)
	f.version++
	pod.ResourceVersion = strconv.Itoa(f.version)
	f.must(f.Tracker().Update(podsResource, pod, "ns"))
	return pod
}

// sync reports the statuses of the container "new" after an update.
func (f *fakeFleet) sync(name string) {
	report := func(delay time.Duration, status corev1.ContainerStatus, isReady bool) (isInSpec bool) {
		select {
		case <-f.t.Context().Done():
			return false
		case <-time.After(delay):
		}
		f.update(name, func(pod *corev1.Pod) {
			pod.Status.ObservedGeneration = pod.Generation
			if isInSpec = hasContainer(pod, "new"); !isInSpec {
				status = exited(0)
			} else if !dynamiccontainers.HasReadinessExemption(pod, "new") {
				setReady(pod, isReady)
				f.unready += map[bool]int{true: -1, false: 1}[isReady]
				f.maxUnready = max(f.maxUnready, f.unready)
			}
			status.Name, status.Ready = "new", isReady
			pod.Status.ContainerStatuses = []corev1.ContainerStatus{status}
		})
		return isInSpec
	}
	if report(time.Second, running, false) && report(time.Second, running, true) && f.lifetime(name) > 0 {
		report(f.lifetime(name), exited(1), false)
	}
}

func (f *fakeFleet) options() (updateOptions, allPodsFlags) {
	o := newUpdateOptions(genericiooptions.NewTestIOStreamsDiscard(), time.Minute)
	o.Clientset, o.Client = f, dynamiccontainers.Client{Pods: f.CoreV1(), Discovery: f.Discovery()}
	return o, allPodsFlags{AllPods: true, Cluster: swap.Cluster{
		Clientset: f, Namespace: "ns", Now: time.Now,
		Selects: func(*corev1.Pod) bool { return true },
		Workload: func() (swap.Workload, error) {
			_, _ = f.AppsV1().Deployments("ns").Get(f.t.Context(), "web", metav1.GetOptions{})
			return swap.Workload{}, nil
		},
	}}
}

func (f *fakeFleet) add(image string, isExempt bool) error {
	o := &AddOptions{Wait: waitUntilReady, Container: &corev1.Container{Name: "new", Image: image}}
	o.updateOptions, o.allPodsFlags = f.options()
	o.Client.ReadinessExempt = isExempt
	return o.Run(f.t.Context())
}

func (f *fakeFleet) remove(name string) error {
	o := &RemoveOptions{Wait: true, Names: []string{name}}
	o.updateOptions, o.allPodsFlags = f.options()
	return o.Run(f.t.Context())
}

// expect checks the error, and the pods that were updated since the last call.
func (f *fakeFleet) expect(err error, wantErr string, wantUpdated ...string) {
	f.t.Helper()
	f.mutex.Lock()
	defer f.mutex.Unlock()
	if !matchesError(err, wantErr) || !slices.Equal(f.updated, wantUpdated) {
		f.t.Errorf("got the error %v and updates of %v, want %q and %v", err, f.updated, wantErr, wantUpdated)
	}
	f.updated = nil
}

func TestRequestsForAllPodsGrowLinearly(t *testing.T) {
	for _, isExempt := range []bool{true, false} {
		requests := func(size int) (count int) {
			synctest.Test(t, func(t *testing.T) {
				f := newFakeFleet(t, size)
				f.must(f.add("new:1", isExempt))
				f.must(f.remove("new"))
				count = len(f.Actions())
				// A list for each pod would be linear in number, but not in size.
				lists := slices.DeleteFunc(f.Actions(), func(action clienttesting.Action) bool { return action.GetVerb() != "list" })
				if len(f.updated) != 2*size || f.maxUnready > 1 || len(lists) > 10 {
					t.Errorf("%d pods: got %d updates, %d lists and %d unready pods at once", size, len(f.updated), len(lists), f.maxUnready)
				}
			})
			return count
		}
		small, large := requests(20), requests(200)
		t.Logf("exempt=%t: %d requests for 20 pods, and %d for 200", isExempt, small, large)
		if large > 10*small {
			t.Error("the number of requests grows faster than that of the pods")
		}
	}
}

func TestAllPodsSkipsPodsThatAreRight(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeFleet(t, 3)
		f.update("p001", func(pod *corev1.Pod) { pod.Status.Phase = corev1.PodPending })
		f.expect(f.add("new:1", true), "lack the change (p001)", "p000", "p002")
		f.update("p001", func(pod *corev1.Pod) { pod.Status.Phase = corev1.PodRunning })
		f.expect(f.add("new:1", true), "", "p001")
		f.expect(f.remove("typo"), `none of the 3 running pods has container "typo"`)
		f.expect(f.remove("new"), "", "p000", "p001", "p002")
		f.expect(f.remove("new"), "")
	})
}

func TestCrashDoesNotReachTheSecondPod(t *testing.T) {
	for _, lifetime := range []time.Duration{time.Millisecond, minCanaryTime - time.Second} {
		synctest.Test(t, func(t *testing.T) {
			f := newFakeFleet(t, 3)
			f.lifetime = func(string) time.Duration { return lifetime }
			f.expect(f.add("new:1", true), "Done: <none>\nNot started: p001, p002", "p000")
			// The first pod has the container, but is not right.
			f.expect(f.add("new:1", true), "pod p000: ")
		})
	}
}

func TestDeletedCanaryProvesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeFleet(t, 3)
		f.lifetime = func(string) time.Duration { return minCanaryTime - time.Second }
		time.AfterFunc(5*time.Second, func() { f.update("p000", func(pod *corev1.Pod) { pod.DeletionTimestamp = new(metav1.Now()) }) })
		f.expect(f.add("new:1", true), "pod p001: container new did not stay ready", "p000", "p001")
	})
}

// The application depends on the removed container, but its probe fails only after 30 seconds.
func TestHarmfulRemovalDoesNotReachTheSecondPod(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeFleet(t, 2)
		f.expect(f.add("new:1", true), "", "p000", "p001")
		f.update("p000", func(pod *corev1.Pod) {
			pod.Spec.Containers[0].ReadinessProbe = &corev1.Probe{PeriodSeconds: 10, FailureThreshold: 3, TimeoutSeconds: 1}
		})
		time.AfterFunc(30*time.Second, func() { f.update("p000", func(pod *corev1.Pod) { setReady(pod, false) }) })
		f.expect(f.remove("new"), "pod p000: the pod did not stay ready", "p000")
	})
}

func TestAllPodsStopsIfAnEarlierPodFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeFleet(t, 4)
		f.lifetime = func(pod string) time.Duration { return map[string]time.Duration{"p001": time.Second}[pod] }
		err := f.add("new:1", true)
		f.expect(err, "Done: p000, p002\nNot started: p003", "p000", "p001", "p002")
		if !strings.HasPrefix(fmt.Sprint(err), "pod p001: container new did not stay ready") {
			t.Errorf("got the error %v", err)
		}
	})
}

func TestAllPodsProtectsAvailability(t *testing.T) {
	t.Run("unavailable pod", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			f := newFakeFleet(t, 3)
			f.update("p002", func(pod *corev1.Pod) { setReady(pod, false); pod.Status.Phase = corev1.PodPending })
			f.expect(f.add("new:1", false), "timed out after 1m0s while waiting, because pods are unavailable (p002)")
			// An exempt container cannot make a pod not Ready.
			f.expect(f.add("new:1", true), "lack the change (p002)", "p000", "p001")
		})
	})
	t.Run("budget", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			f := newFakeFleet(t, 2)
			f.must(f.Tracker().Add(&policyv1.PodDisruptionBudget{
				Namespace: "ns", Name: "all", Spec: policyv1.PodDisruptionBudgetSpec{Selector: &metav1.LabelSelector{}},
				Status: policyv1.PodDisruptionBudgetStatus{ExpectedPods: 2, DesiredHealthy: 2},
			}))
			f.expect(f.add("new:1", false), "PodDisruptionBudget all can never allow a disruption")
		})
	})
}
