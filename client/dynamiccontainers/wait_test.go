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
	"cmp"
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/kubernetes/fake"
	clienttesting "k8s.io/client-go/testing"
	"k8s.io/utils/ptr"
)

// withStatus returns a running pod in which container w has the given state.
func withStatus(state v1.ContainerState) *v1.Pod {
	pod := newPod("main", "w")
	pod.Status.Phase = v1.PodRunning
	pod.Status.ContainerStatuses = []v1.ContainerStatus{{Name: "main", State: running, Ready: true}, {Name: "w", State: state}}
	return pod
}

func with(pod *v1.Pod, change func(pod *v1.Pod, w *v1.ContainerStatus)) *v1.Pod {
	change(pod, &pod.Status.ContainerStatuses[1])
	return pod
}

func removed(pod *v1.Pod, _ *v1.ContainerStatus) { pod.Spec.Containers = pod.Spec.Containers[:1] }

func allocated(_ *v1.Pod, w *v1.ContainerStatus) { w.Resources = &v1.ResourceRequirements{} }

func deleted(pod *v1.Pod, _ *v1.ContainerStatus) { pod.DeletionTimestamp = new(metav1.Now()) }

func pending(reason string, generation int64) func(*v1.Pod, *v1.ContainerStatus) {
	return func(pod *v1.Pod, _ *v1.ContainerStatus) {
		pod.Generation = 2
		pod.Status.Conditions = append(pod.Status.Conditions, v1.PodCondition{
			Type: v1.PodResizePending, Status: v1.ConditionTrue, Reason: reason, Message: "no cpu", ObservedGeneration: generation,
		})
	}
}

func waiting(reason string) v1.ContainerState {
	return v1.ContainerState{Waiting: &v1.ContainerStateWaiting{Reason: reason}}
}

var (
	running = v1.ContainerState{Running: &v1.ContainerStateRunning{}}
	exited  = v1.ContainerState{Terminated: &v1.ContainerStateTerminated{ExitCode: 7, Reason: "Error", StartedAt: metav1.Now()}}
	// The kubelet reports this state if the runtime provides no start time.
	notStarted = v1.ContainerState{Terminated: &v1.ContainerStateTerminated{ExitCode: 128, Reason: "StartError", StartedAt: metav1.Unix(0, 0)}}
)

func TestMilestones(t *testing.T) {
	milestones := map[string]Milestone{"started": Started, "ready": Ready, "exited": Exited, "removed": Removed}
	unallocated := func() *v1.Pod { return withStatus(waiting(ReasonUnallocated)) }
	for name, tc := range map[string]struct {
		pod *v1.Pod
		// reached and failed are space-separated lists of milestone names.
		reached, failed string
	}{
		"no status": {pod: with(withStatus(running), func(pod *v1.Pod, _ *v1.ContainerStatus) {
			pod.Status.ContainerStatuses = pod.Status.ContainerStatuses[:1]
		})},
		"unallocated":                       {pod: unallocated()},
		"deferred":                          {pod: with(unallocated(), pending(v1.PodReasonDeferred, 2))},
		"infeasible":                        {pod: with(unallocated(), pending(v1.PodReasonInfeasible, 2)), failed: "started ready exited"},
		"infeasible in an older generation": {pod: with(unallocated(), pending(v1.PodReasonInfeasible, 1))},
		"being created":                     {pod: withStatus(waiting("ContainerCreating"))},
		"waiting for resources":             {pod: withStatus(waiting("WaitingForResources"))},
		"image pull failure":                {pod: withStatus(waiting("ErrImagePull")), failed: "started ready exited"},
		"waiting after a start failure":     {pod: withStatus(waiting("RunContainerError")), failed: "started ready exited"},
		"terminated after a start failure":  {pod: withStatus(notStarted), failed: "started ready exited"},
		"terminated after a start failure, without a start time": {
			pod:    withStatus(v1.ContainerState{Terminated: &v1.ContainerStateTerminated{ExitCode: 128, Reason: "StartError"}}),
			failed: "started ready exited",
		},
		"backing off after a start failure": {
			pod:    with(withStatus(waiting("CrashLoopBackOff")), func(_ *v1.Pod, w *v1.ContainerStatus) { w.LastTerminationState = notStarted }),
			failed: "started ready exited",
		},
		"being created in a pod that is being deleted": {pod: with(withStatus(waiting("ContainerCreating")), deleted), failed: "started ready exited"},
		"no status in a pod that is being deleted": {
			pod: with(withStatus(running), func(pod *v1.Pod, w *v1.ContainerStatus) {
				deleted(pod, w)
				pod.Status.ContainerStatuses = pod.Status.ContainerStatuses[:1]
			}),
			failed: "started ready exited",
		},
		"running in a pod that is being deleted": {pod: with(withStatus(running), deleted), reached: "started", failed: "exited"},
		"terminated by pod deletion": {
			pod: with(withStatus(exited), func(pod *v1.Pod, w *v1.ContainerStatus) {
				deleted(pod, w)
				pod.DeletionGracePeriodSeconds = ptr.To[int64](30)
				w.State.Terminated = &v1.ContainerStateTerminated{StartedAt: metav1.Now(), FinishedAt: metav1.Now()}
			}),
			reached: "started", failed: "ready exited",
		},
		"terminated by pod eviction": {
			pod: with(withStatus(exited), func(pod *v1.Pod, w *v1.ContainerStatus) {
				pod.Status.Conditions = []v1.PodCondition{{Type: v1.DisruptionTarget, Status: v1.ConditionTrue, LastTransitionTime: metav1.Now()}}
				w.State.Terminated = &v1.ContainerStateTerminated{StartedAt: metav1.Now(), FinishedAt: metav1.Now()}
			}),
			reached: "started", failed: "ready exited",
		},
		"exited in a pod that is being deleted": {pod: with(withStatus(exited), deleted), reached: "started exited", failed: "ready"},
		"running":                               {pod: withStatus(running), reached: "started"},
		"ready":                                 {pod: with(withStatus(running), func(_ *v1.Pod, w *v1.ContainerStatus) { w.Ready = true }), reached: "started ready"},
		"exited":                                {pod: withStatus(exited), reached: "started exited", failed: "ready"},
		"restarted":                             {pod: with(withStatus(running), func(_ *v1.Pod, w *v1.ContainerStatus) { w.LastTerminationState = exited }), reached: "started exited", failed: "ready"},
		"terminating":                           {pod: with(withStatus(running), removed), reached: "started", failed: "ready exited"},
		"removed":                               {pod: with(withStatus(exited), removed), reached: "started removed", failed: "ready exited"},
		"exited with a deferred removal": {
			pod:     with(with(with(withStatus(exited), removed), allocated), pending(v1.PodReasonDeferred, 2)),
			reached: "started", failed: "ready exited",
		},
		"removal blocked by an infeasible update": {
			pod:     with(with(with(withStatus(running), removed), allocated), pending(v1.PodReasonInfeasible, 2)),
			reached: "started", failed: "ready exited removed",
		},
		"terminating while a later update is infeasible": {
			pod: with(with(with(withStatus(running), removed), allocated), func(pod *v1.Pod, w *v1.ContainerStatus) {
				pending(v1.PodReasonInfeasible, 2)(pod, w)
				pod.Status.Conditions = append(pod.Status.Conditions, v1.PodCondition{Type: v1.PodResizeInProgress, Status: v1.ConditionTrue})
			}),
			reached: "started", failed: "ready exited",
		},
		"removed before it was started": {pod: with(unallocated(), removed), reached: "removed", failed: "started ready exited"},
		"removal not yet observed by the kubelet": {
			pod:    with(unallocated(), func(pod *v1.Pod, w *v1.ContainerStatus) { removed(pod, w); pod.Generation = 2 }),
			failed: "started ready exited",
		},
	} {
		for milestone, f := range milestones {
			reached, err := f(tc.pod, "w")
			if want := strings.Contains(tc.reached, milestone); reached != want {
				t.Errorf("%s: %s: got reached %t, want %t", name, milestone, reached, want)
			}
			var failure *Failure
			failed := errors.As(err, &failure)
			if err != nil && !failed {
				t.Errorf("%s: %s: got error %v, which is not a Failure", name, milestone, err)
			}
			if want := strings.Contains(tc.failed, milestone); failed != want {
				t.Errorf("%s: %s: got error %v, want a failure: %t", name, milestone, err, want)
			}
		}
	}
}

func TestWait(t *testing.T) {
	version := func(pod *v1.Pod, version string) *v1.Pod {
		pod.ResourceVersion = version
		return pod
	}
	creating, configError := waiting("ContainerCreating"), waiting("CreateContainerConfigError")
	for name, tc := range map[string]struct {
		pod     *v1.Pod
		current *v1.Pod
		// watchErr is the error that the first watch request returns.
		watchErr error
		events   []watch.Event
		// want is the resource version of the returned pod.
		want      string
		wantError string
		timeout   time.Duration
	}{
		"already reached":          {pod: withStatus(running), want: "1"},
		"reached during the watch": {pod: withStatus(creating), events: []watch.Event{{Type: watch.Modified, Object: version(withStatus(creating), "2")}, {Type: watch.Modified, Object: version(withStatus(running), "3")}}, want: "3"},
		"container fails to start": {pod: withStatus(creating), events: []watch.Event{{Type: watch.Modified, Object: version(withStatus(waiting("ErrImagePull")), "2")}}, want: "2", wantError: `container "w" failed: ErrImagePull`},
		"pod deleted":              {pod: withStatus(creating), events: []watch.Event{{Type: watch.Deleted, Object: version(withStatus(creating), "2")}}, want: "1", wantError: `pods "p" not found`},
		"configuration error resolves": {
			pod:    withStatus(configError),
			events: []watch.Event{{Type: watch.Modified, Object: version(withStatus(configError), "2")}, {Type: watch.Modified, Object: version(withStatus(running), "3")}},
			want:   "3",
		},
		"configuration error lasts": {pod: withStatus(configError), want: "1", wantError: `container "w" failed: CreateContainerConfigError`},
		"container removed during a configuration error": {
			pod:    withStatus(configError),
			events: []watch.Event{{Type: watch.Modified, Object: version(with(withStatus(configError), removed), "2")}},
			want:   "2", wantError: `container "w" failed: the container is no longer in the pod spec`,
		},
		"pod terminated": {
			pod:    withStatus(creating),
			events: []watch.Event{{Type: watch.Modified, Object: version(with(withStatus(creating), func(pod *v1.Pod, _ *v1.ContainerStatus) { pod.Status.Phase = v1.PodFailed }), "2")}},
			want:   "2", wantError: `container "w" failed: the pod is in the terminal phase Failed`,
		},
		"resource version too old": {
			pod: withStatus(creating), current: version(withStatus(running), "9"),
			events: []watch.Event{{Type: watch.Error, Object: &apierrors.NewResourceExpired("too old").ErrStatus}},
			want:   "9",
		},
		"watch denied during API server startup": {
			pod: withStatus(creating), current: version(withStatus(running), "9"), watchErr: apierrors.NewForbidden(v1.Resource("pods"), "p", errors.New(`User "u" cannot watch resource "pods"`)), want: "9",
		},
		"watch falls silent": {pod: withStatus(creating), current: version(withStatus(running), "5"), want: "5"},
		"timeout": {
			timeout: 10 * time.Second,
			pod:     withStatus(creating),
			events:  []watch.Event{{Type: watch.Modified, Object: version(with(withStatus(waiting(ReasonUnallocated)), pending(v1.PodReasonDeferred, 2)), "2")}},
			want:    "2", wantError: `context deadline exceeded while waiting for container "w": Deferred: no cpu`,
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				clientset := fake.NewClientset()
				if tc.current != nil {
					clientset = fake.NewClientset(tc.current)
				}
				clientset.PrependWatchReactor("pods", func(action clienttesting.Action) (bool, watch.Interface, error) {
					if selector := action.(clienttesting.WatchAction).GetWatchRestrictions().Fields.String(); selector != "metadata.name=p" {
						t.Errorf("unexpected field selector %q", selector)
					}
					if err := tc.watchErr; err != nil {
						tc.watchErr = nil
						return true, nil, err
					}
					watcher := watch.NewFake()
					go func() {
						for _, event := range tc.events {
							time.Sleep(time.Second)
							watcher.Action(event.Type, event.Object)
						}
					}()
					return true, watcher, nil
				})
				ctx, cancel := context.WithTimeout(t.Context(), cmp.Or(tc.timeout, time.Minute))
				defer cancel()
				got, err := Client{Pods: clientset.CoreV1()}.Wait(ctx, tc.pod, "w", Started)
				if tc.wantError == "" && err != nil {
					t.Errorf("got error %v, want none", err)
				}
				if tc.wantError != "" && (err == nil || err.Error() != tc.wantError) {
					t.Errorf("got error %v, want %q", err, tc.wantError)
				}
				if got.ResourceVersion != tc.want {
					t.Errorf("got version %s, want %s", got.ResourceVersion, tc.want)
				}
			})
		})
	}
}
