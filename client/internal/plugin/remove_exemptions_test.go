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
// but "main" and "other" are exempt, and a name that ends with "-task" has the restart policy
// Never.
func podWithExemptions(names ...string) *corev1.Pod {
	crashing := failing("CrashLoopBackOff", "")
	crashing.LastTerminationState = exited(1).State
	statuses := map[string]corev1.ContainerStatus{
		"main": running, "other": running, "running": running, "expiring": running,
		"exited": exited(0), "crashing": crashing, "starting": unallocated,
	}
	pod := newPod(names...)
	pod.Spec.RestartPolicy = corev1.RestartPolicyAlways
	pod.Status.Phase = corev1.PodRunning
	for i, name := range names {
		state, _, _ := strings.Cut(name, "-")
		status := statuses[state]
		status.Name = name
		pod.Status.ContainerStatuses = append(pod.Status.ContainerStatuses, status)
		if strings.HasSuffix(name, "-task") {
			pod.Spec.Containers[i].RestartPolicy = new(corev1.ContainerRestartPolicyNever)
		}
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
		"running":                                {"running", "ends the readiness exemption of container running,"},
		"running-1 running-2":                    {"running-1 running-2", "exemption of containers running-1, running-2,"},
		"running exited-task starting expiring":  {"running starting", "exemption of containers running, starting,"},
		"running-task starting":                  {"starting", "exemption of container starting,"},
		"running-task exited-task":               {"running-task", "exemption of container running-task,"},
		"exited crashing expiring":               {"exited crashing", "exemption of containers exited, crashing,"},
		"exited-task":                            {"", "pod p completes"},
		"expiring":                               {"", "pod p is not ready with only exempt containers"},
		"other running exited starting expiring": {"other", ""},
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

func TestRemoveWaitsForTheNextContainer(t *testing.T) {
	const interval, rejected = 700 * time.Millisecond, "pod p was not updated, because it would not be ready until container starting is ready"
	ready, lateSecret := running, failing("CreateContainerConfigError", "")
	ready.Ready = true
	for name, tc := range map[string]struct {
		// The kubelet reports one of the statuses for each watch, and then repeats the last one.
		statuses                            []corev1.ContainerStatus
		pendingReason, wantCounted, wantErr string
		// afterRemoval is the status of a deferred container after the removal.
		afterRemoval corev1.ContainerStatus
	}{
		"becomes ready":           {statuses: []corev1.ContainerStatus{ready}, wantCounted: "starting"},
		"has a late Secret":       {statuses: []corev1.ContainerStatus{lateSecret, ready}, wantCounted: "starting"},
		"is deferred":             {statuses: []corev1.ContainerStatus{unallocated}, pendingReason: corev1.PodReasonDeferred, afterRemoval: ready, wantCounted: "starting"},
		"fails after the removal": {statuses: []corev1.ContainerStatus{unallocated}, pendingReason: corev1.PodReasonDeferred, afterRemoval: exited(1), wantCounted: "starting", wantErr: "the removal of container main is complete, but"},
		"is infeasible":           {statuses: []corev1.ContainerStatus{unallocated}, pendingReason: corev1.PodReasonInfeasible, wantCounted: "main", wantErr: rejected},
		"cannot start":            {statuses: []corev1.ContainerStatus{failing("ErrImagePull", "")}, wantCounted: "main", wantErr: "use --wait=false"},
		"is never ready":          {statuses: []corev1.ContainerStatus{running}, wantCounted: "main", wantErr: rejected},
		"crashes":                 {statuses: []corev1.ContainerStatus{exited(1)}, wantCounted: "main", wantErr: `before it was ready; if that container cannot run together with container main, use "kubectl dynamic swap --in-place"`},
		"is ready briefly":        {statuses: []corev1.ContainerStatus{ready, exited(1)}, wantCounted: "main", wantErr: "did not stay ready"},
		"is too slow":             {statuses: []corev1.ContainerStatus{unallocated}, wantCounted: "main", wantErr: rejected},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				pod := podWithExemptions("main", "starting")
				node := newFakeNode(t, pod)
				reports := 0
				node.PrependWatchReactor("pods", func(action clienttesting.Action) (bool, watch.Interface, error) {
					watcher := watch.NewRaceFreeFake()
					time.AfterFunc(interval, func() {
						pod := node.pod()
						pod.ResourceVersion += "0"
						if hasContainer(pod, "main") {
							pod.Status.ContainerStatuses[1] = tc.statuses[min(reports, len(tc.statuses)-1)]
							pod.Status.ContainerStatuses[1].Name = "starting"
							reports++
							if tc.pendingReason != "" {
								pod.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodResizePending, Reason: tc.pendingReason}}
							}
						} else {
							pod.Status.ContainerStatuses[0].State = exited(0).State
							if tc.pendingReason != "" {
								pod.Status.ContainerStatuses[1] = tc.afterRemoval
								pod.Status.ContainerStatuses[1].Name = "starting"
							}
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
					if time.Since(began) < interval*time.Duration(len(tc.statuses)) {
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
