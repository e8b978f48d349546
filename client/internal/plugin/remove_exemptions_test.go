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
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/cli-runtime/pkg/genericiooptions"
	clienttesting "k8s.io/client-go/testing"
	cmdutil "k8s.io/kubectl/pkg/cmd/util"

	"dynamic-containers/client/dynamiccontainers"
)

// podWithExemptions returns a pod whose containers have the state that their names begin with. All
// but "main" and "other" are exempt.
func podWithExemptions(names ...string) *corev1.Pod {
	crashing := failing("CrashLoopBackOff", "")
	crashing.LastTerminationState = exited(1).State
	statuses := map[string]corev1.ContainerStatus{
		"main": running, "other": running, "running": running, "expiring": running,
		"exited": exited(0), "crashing": crashing, "starting": unallocated,
	}
	pod := newPod(names...)
	pod.Status.Phase = corev1.PodRunning
	for i, name := range names {
		state, _, _ := strings.Cut(name, "-")
		status := statuses[state]
		status.Name = name
		pod.Status.ContainerStatuses = append(pod.Status.ContainerStatuses, status)
		if state == "expiring" {
			pod.Spec.Containers[i].Env = []corev1.EnvVar{dynamiccontainers.ExpiryMarker}
		}
		if state != "main" && state != "other" {
			metav1.SetMetaDataAnnotation(&pod.ObjectMeta, dynamiccontainers.ReadinessExemptAnnotationPrefix+name, "true")
		}
	}
	return pod
}

func countedContainers(pod *corev1.Pod) string {
	var names []string
	for _, c := range pod.Spec.Containers {
		if !dynamiccontainers.HasReadinessExemption(pod, c.Name) {
			names = append(names, c.Name)
		}
	}
	return strings.Join(names, " ")
}

func TestRemoveEndsExemptions(t *testing.T) {
	for containers, tc := range map[string]struct{ wantCounted, wantWarning string }{
		"running":             {"running", "ends the readiness exemption of container running,"},
		"running-1 running-2": {"running-1 running-2", "exemption of containers running-1, running-2,"},
		"running exited crashing starting expiring": {"running", "exemption of container running,"},
		"exited crashing starting expiring":         {"starting", "exemption of container starting,"},
		"exited crashing expiring":                  {"", "pod p is not ready with only exempt containers"},
		"expiring":                                  {"", "pod p is not ready with only exempt containers"},
		"other running exited starting expiring":    {"other", ""},
	} {
		for _, mode := range []string{"retain", "discard", "dry run"} {
			t.Run(containers+"/"+mode, func(t *testing.T) {
				node := newFakeNode(t, podWithExemptions(strings.Fields("main "+containers)...))
				streams, _, _, errOut := genericiooptions.NewTestIOStreams()
				o := &RemoveOptions{updateOptions: node.options(streams), Names: []string{"main"}, Discard: mode == "discard"}
				wantCounted, wantUpdates := tc.wantCounted, 1
				if mode == "dry run" {
					o.DryRunStrategy = cmdutil.DryRunClient
					wantCounted, wantUpdates = countedContainers(o.Pod), 0
				}
				if err := o.Run(t.Context()); err != nil {
					t.Fatal(err)
				}
				pod := node.pod()
				if got := countedContainers(pod); got != wantCounted {
					t.Errorf("got the counted containers %q, want %q", got, wantCounted)
				}
				if got := errOut.String(); !strings.Contains(got, tc.wantWarning) || (got == "") != (tc.wantWarning == "") {
					t.Errorf("got stderr %q, want %q", got, tc.wantWarning)
				}
				if isDiscarded := pod.Annotations[dynamiccontainers.DiscardAnnotationPrefix+"main"] != ""; isDiscarded != o.Discard {
					t.Errorf("got the annotations %v", pod.Annotations)
				}
				updates := slices.DeleteFunc(node.Actions(), func(a clienttesting.Action) bool { return a.GetVerb() != "patch" })
				if len(updates) != wantUpdates {
					t.Errorf("got %d updates, want %d", len(updates), wantUpdates)
				}
			})
		}
	}
}

func TestConcurrentRemovalsEndExemptions(t *testing.T) {
	node := newFakeNode(t, podWithExemptions("main", "other", "running"))
	node.PrependReactor("patch", "pods", func(action clienttesting.Action) (bool, runtime.Object, error) {
		if !strings.Contains(string(action.(clienttesting.PatchAction).GetPatch()), `"resourceVersion":"1"`) {
			return false, nil, nil
		}
		// Another client has removed "other", and has relied on "main".
		pod := podWithExemptions("main", "running")
		pod.ResourceVersion = "2"
		if err := node.Tracker().Update(action.GetResource(), pod, pod.Namespace); err != nil {
			t.Error(err)
		}
		return true, nil, apierrors.NewConflict(corev1.Resource("pods"), pod.Name, nil)
	})
	o := &RemoveOptions{updateOptions: node.options(genericiooptions.NewTestIOStreamsDiscard()), Names: []string{"main"}}
	if err := o.Run(t.Context()); err != nil {
		t.Fatal(err)
	}
	if got := countedContainers(node.pod()); got != "running" {
		t.Errorf("got the counted containers %q, want running", got)
	}
}

func TestRemoveWaitsForTheNextContainerToStart(t *testing.T) {
	for name, tc := range map[string]struct {
		// change is what the kubelet reports after a second.
		change               func(*corev1.PodStatus)
		wantCounted, wantErr string
	}{
		"starts":       {func(s *corev1.PodStatus) { s.ContainerStatuses[1].State = running.State }, "starting", ""},
		"cannot start": {func(s *corev1.PodStatus) { s.ContainerStatuses[1].State = failing("ErrImagePull", "").State }, "starting", ""},
		"is deferred": {func(s *corev1.PodStatus) {
			s.Conditions = []corev1.PodCondition{{Type: corev1.PodResizePending, Reason: corev1.PodReasonDeferred}}
		}, "starting", ""},
		"is too slow": {func(*corev1.PodStatus) {}, "main", "pod p was not updated, because it would not be ready until container starting starts"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				pod := podWithExemptions("main", "starting")
				node := newFakeNode(t, pod)
				node.PrependWatchReactor("pods", func(action clienttesting.Action) (bool, watch.Interface, error) {
					watcher := watch.NewRaceFreeFake()
					time.AfterFunc(time.Second, func() {
						pod := node.pod()
						pod.ResourceVersion += "0"
						if hasContainer(pod, "main") {
							tc.change(&pod.Status)
						} else {
							pod.Status.ContainerStatuses[0].State = exited(0).State
						}
						if err := node.Tracker().Update(action.GetResource(), pod, pod.Namespace); err != nil {
							t.Error(err)
						}
						watcher.Modify(pod)
					})
					return true, watcher, nil
				})
				began := time.Now()
				node.PrependReactor("patch", "pods", func(clienttesting.Action) (bool, runtime.Object, error) {
					if time.Since(began) < time.Second {
						t.Error("the removal did not wait")
					}
					return false, nil, nil
				})
				o := &RemoveOptions{updateOptions: node.options(genericiooptions.NewTestIOStreamsDiscard()), Wait: true, Names: []string{"main"}}
				err := o.Run(t.Context())
				if got := countedContainers(node.pod()); got != tc.wantCounted || !matchesError(err, tc.wantErr) {
					t.Errorf("got the counted containers %q and error %v, want %q and %q", got, err, tc.wantCounted, tc.wantErr)
				}
			})
		})
	}
}
