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

package runner

import (
	"errors"
	"reflect"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/yaml"
	"k8s.io/client-go/kubernetes/fake"
	clienttesting "k8s.io/client-go/testing"

	"dynamic-containers/client/dynamiccontainers"
)

// newClientset returns a fake client that simulates a kubelet. An added container exits immediately
// if it has an entry in exitCodes, and keeps running otherwise. The name of each started container
// is appended to started.
func newClientset(pod *v1.Pod, exitCodes map[string]int32, started *[]string) *fake.Clientset {
	clientset := fake.NewClientset(pod)
	clientset.PrependReactor("patch", "pods", func(action clienttesting.Action) (bool, runtime.Object, error) {
		_, object, err := clienttesting.ObjectReaction(clientset.Tracker())(action)
		if err != nil {
			return true, nil, err
		}
		pod := object.(*v1.Pod)
		for _, container := range pod.Spec.Containers {
			if dynamiccontainers.FindStatus(pod, container.Name) == nil {
				*started = append(*started, container.Name)
				pod.Status.ContainerStatuses = append(pod.Status.ContainerStatuses, v1.ContainerStatus{Name: container.Name, State: stateOf(exitCodes, container.Name)})
			}
		}
		return true, pod, clientset.Tracker().Update(action.GetResource(), pod, pod.Namespace)
	})
	return clientset
}

func stateOf(exitCodes map[string]int32, name string) v1.ContainerState {
	if exitCode, ok := exitCodes[name]; ok {
		return v1.ContainerState{Terminated: &v1.ContainerStateTerminated{ExitCode: exitCode}}
	}
	return v1.ContainerState{Running: &v1.ContainerStateRunning{StartedAt: metav1.Now()}}
}

func newPod() *v1.Pod {
	return &v1.Pod{
		ObjectMeta: metav1.ObjectMeta{Namespace: "ns", Name: "job", UID: "uid", ResourceVersion: "1"},
		Spec:       v1.PodSpec{Containers: []v1.Container{{Name: "idle", Image: "pause"}}},
		Status:     v1.PodStatus{Phase: v1.PodRunning, ContainerStatuses: []v1.ContainerStatus{{Name: "idle"}}},
	}
}

func groups(names ...[]string) [][]Step {
	var groups [][]Step
	for _, group := range names {
		var steps []Step
		for _, name := range group {
			steps = append(steps, Step{Container: v1.Container{Name: name}, Timeout: metav1.Duration{Duration: time.Hour}})
		}
		groups = append(groups, steps)
	}
	return groups
}

func TestRun(t *testing.T) {
	for name, tc := range map[string]struct {
		exitCodes     map[string]int32
		want          []string
		wantStarted   []string
		wantExitError string
	}{
		"all steps succeed": {
			exitCodes: map[string]int32{"a": 0, "b": 0, "c": 0, "d": 0},
			want:      []string{"a", "b", "c", "d"}, wantStarted: []string{"a", "b", "c", "d"},
		},
		"first step fails": {
			exitCodes: map[string]int32{"a": 7},
			want:      []string{"a"}, wantStarted: []string{"a"}, wantExitError: "step a exited with code 7",
		},
		"step fails while another step is running": {
			exitCodes: map[string]int32{"a": 0, "c": 7},
			want:      []string{"a", "c"}, wantStarted: []string{"a", "b", "c"}, wantExitError: "step c exited with code 7",
		},
	} {
		t.Run(name, func(t *testing.T) {
			var reported, started []string
			pod := newPod()
			clientset := newClientset(pod, tc.exitCodes, &started)
			runner := Runner{Pods: clientset.CoreV1(), Pod: pod, Groups: groups([]string{"a"}, []string{"b", "c"}, []string{"d"}), Report: func(result Result) {
				reported = append(reported, result.Step)
				if result.ExitCode != tc.exitCodes[result.Step] || string(result.Log) != "fake logs" {
					t.Errorf("unexpected result %+v", result)
				}
			}}
			// The second run simulates a restart. It must report all steps again without rerunning them.
			for range 2 {
				reported = nil
				err := runner.Run(t.Context())
				var exit *ExitError
				if tc.wantExitError == "" && err != nil || tc.wantExitError != "" && (!errors.As(err, &exit) || err.Error() != tc.wantExitError) {
					t.Errorf("got error %v, want %q", err, tc.wantExitError)
				}
				if slices.Sort(reported); !slices.Equal(reported, tc.want) {
					t.Errorf("reported %v, want %v", reported, tc.want)
				}
				if slices.Sort(started); !slices.Equal(started, tc.wantStarted) {
					t.Errorf("started %v, want %v", started, tc.wantStarted)
				}
			}

			if err := runner.CleanUp(t.Context()); err != nil {
				t.Fatal(err)
			}
			current, err := clientset.CoreV1().Pods("ns").Get(t.Context(), "job", metav1.GetOptions{})
			if err != nil {
				t.Fatal(err)
			}
			if len(current.Spec.Containers) != 1 {
				t.Errorf("got containers %v after CleanUp, want only the idle container", current.Spec.Containers)
			}
		})
	}
}

// TestRunWithTransientServerErrors validates that a job survives an API server restart.
func TestRunWithTransientServerErrors(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var reported, started []string
		pod := newPod()
		clientset := newClientset(pod, map[string]int32{"a": 0, "b": 0}, &started)
		for _, verb := range []string{"patch", "get"} {
			// The Forbidden error simulates an API server whose RBAC caches have not synced.
			responses := []error{apierrors.NewInternalError(errors.New("etcdserver: leader changed")), apierrors.NewForbidden(v1.Resource("pods"), "job", errors.New(`User "u" cannot patch resource "pods/dynamic"`))}
			clientset.PrependReactor(verb, "pods", func(clienttesting.Action) (bool, runtime.Object, error) {
				if len(responses) == 0 {
					return false, nil, nil
				}
				response := responses[0]
				responses = responses[1:]
				return true, nil, response
			})
		}
		runner := Runner{Pods: clientset.CoreV1(), Pod: pod, Groups: groups([]string{"a"}, []string{"b"}), Report: func(result Result) { reported = append(reported, result.Step) }}
		if err := runner.Run(t.Context()); err != nil {
			t.Error(err)
		}
		if want := []string{"a", "b"}; !slices.Equal(reported, want) || !slices.Equal(started, want) {
			t.Errorf("reported %v, and started %v, want %v", reported, started, want)
		}
	})
}

// TestStepExitsAfterAnotherStepFails validates that Run reports a step that exits while its group
// is being canceled. The result would otherwise be lost, because CleanUp removes the step.
func TestStepExitsAfterAnotherStepFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var reported, started []string
		pod := newPod()
		clientset := newClientset(pod, nil, &started)
		// Fail the first step after a minute, when both watches are established. Otherwise, a goroutine
		// could be waiting for the fake client's lock while the reactor below runs.
		time.AfterFunc(time.Minute, func() {
			current, err := clientset.CoreV1().Pods("ns").Get(t.Context(), "job", metav1.GetOptions{})
			if err != nil {
				t.Error(err)
				return
			}
			dynamiccontainers.FindStatus(current, "failing").State = stateOf(map[string]int32{"failing": 7}, "failing")
			if _, err := clientset.CoreV1().Pods("ns").UpdateStatus(t.Context(), current, metav1.UpdateOptions{}); err != nil {
				t.Error(err)
			}
		})
		clientset.PrependReactor("get", "pods", func(action clienttesting.Action) (bool, runtime.Object, error) {
			if action.GetSubresource() == "log" {
				// The second step exits while the log of the first step is read. Its watch is already canceled.
				synctest.Wait()
				current, err := clientset.Tracker().Get(action.GetResource(), "ns", "job")
				if err != nil {
					return true, nil, err
				}
				updated := current.(*v1.Pod).DeepCopy()
				dynamiccontainers.FindStatus(updated, "exiting").State = stateOf(map[string]int32{"exiting": 0}, "exiting")
				if err := clientset.Tracker().Update(action.GetResource(), updated, "ns"); err != nil {
					t.Error(err)
				}
			}
			return false, nil, nil
		})
		runner := Runner{Pods: clientset.CoreV1(), Pod: pod, Groups: groups([]string{"failing", "exiting"}), Report: func(result Result) { reported = append(reported, result.Step) }}
		var exit *ExitError
		if err := runner.Run(t.Context()); !errors.As(err, &exit) {
			t.Errorf("got error %v, want the ExitError of the failed step", err)
		}
		if want := []string{"failing", "exiting"}; !slices.Equal(reported, want) {
			t.Errorf("reported %v, want %v", reported, want)
		}
	})
}

func TestTimeout(t *testing.T) {
	var started []string
	pod := newPod()
	runner := Runner{Pods: newClientset(pod, nil, &started).CoreV1(), Pod: pod, Groups: groups([]string{"a"})}
	runner.Groups[0][0].Timeout.Duration = time.Second
	err := runner.Run(t.Context())
	if want := `timed out after 1s while waiting for container "a"; to see its output, run: kubectl logs job -c a -n ns`; err == nil || err.Error() != want {
		t.Errorf("got error %v, want %s", err, want)
	}
}

func TestTimeoutWithNodeClockSkew(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		pod := newPod()
		clientset := fake.NewClientset(pod)
		report := func(state v1.ContainerState) {
			current, err := clientset.CoreV1().Pods("ns").Get(t.Context(), "job", metav1.GetOptions{})
			if err != nil {
				t.Error(err)
				return
			}
			current.Status.ContainerStatuses = []v1.ContainerStatus{{Name: "a", State: state}}
			if _, err := clientset.CoreV1().Pods("ns").UpdateStatus(t.Context(), current, metav1.UpdateOptions{}); err != nil {
				t.Error(err)
			}
		}
		time.AfterFunc(time.Second, func() {
			report(v1.ContainerState{Running: &v1.ContainerStateRunning{StartedAt: metav1.NewTime(time.Now().Add(-2 * time.Hour))}})
		})
		time.AfterFunc(time.Minute, func() { report(stateOf(map[string]int32{"a": 0}, "a")) })
		runner := Runner{Pods: clientset.CoreV1(), Pod: pod, Groups: groups([]string{"a"}), Report: func(Result) {}}
		if err := runner.Run(t.Context()); err != nil {
			t.Errorf("step with a one-hour timeout failed within a minute: %v", err)
		}
	})
}

func TestStepStartFailure(t *testing.T) {
	for name, tc := range map[string]struct {
		registryRecovers bool
		want             string
	}{
		"registry recovers":    {registryRecovers: true},
		"image does not exist": {want: `container "a" failed: ErrImagePull`},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var started []string
				pod := newPod()
				pod.Status.ContainerStatuses = append(pod.Status.ContainerStatuses, v1.ContainerStatus{Name: "a", State: v1.ContainerState{Waiting: &v1.ContainerStateWaiting{Reason: "ErrImagePull"}}})
				clientset := newClientset(pod, nil, &started)
				if tc.registryRecovers {
					time.AfterFunc(time.Minute, func() {
						current, err := clientset.CoreV1().Pods("ns").Get(t.Context(), "job", metav1.GetOptions{})
						if err != nil {
							t.Error(err)
							return
						}
						dynamiccontainers.FindStatus(current, "a").State = stateOf(map[string]int32{"a": 0}, "a")
						if _, err := clientset.CoreV1().Pods("ns").UpdateStatus(t.Context(), current, metav1.UpdateOptions{}); err != nil {
							t.Error(err)
						}
					})
				}
				runner := Runner{Pods: clientset.CoreV1(), Pod: pod, Groups: groups([]string{"a"}), Report: func(Result) {}}
				if err := runner.Run(t.Context()); tc.want == "" && err != nil || tc.want != "" && (err == nil || err.Error() != tc.want) {
					t.Errorf("got error %v, want %q", err, tc.want)
				}
			})
		})
	}
}

func TestNameConflict(t *testing.T) {
	var started []string
	pod := newPod()
	clientset := newClientset(pod, nil, &started)
	runner := Runner{Pods: clientset.CoreV1(), Pod: pod, Groups: groups([]string{"idle"})}
	runner.Groups[0][0].Image = "another"
	if err := runner.Run(t.Context()); !apierrors.IsConflict(err) {
		t.Errorf("got error %v, want a conflict", err)
	}
	if err := runner.CleanUp(t.Context()); err != nil {
		t.Fatal(err)
	}
	current, err := clientset.CoreV1().Pods("ns").Get(t.Context(), "job", metav1.GetOptions{})
	if err != nil {
		t.Fatal(err)
	}
	if dynamiccontainers.FindContainer(current.Spec.Containers, "idle") == nil {
		t.Error("CleanUp removed a container that the runner did not add")
	}
}

func TestGroupsFromYAML(t *testing.T) {
	var got [][]Step
	if err := yaml.UnmarshalStrict([]byte("- - {name: a, image: image, timeout: 1m}\n  - {name: b}\n- - {name: c}\n"), &got); err != nil {
		t.Fatal(err)
	}
	want := [][]Step{
		{{Container: v1.Container{Name: "a", Image: "image"}, Timeout: metav1.Duration{Duration: time.Minute}}, {Container: v1.Container{Name: "b"}}},
		{{Container: v1.Container{Name: "c"}}},
	}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func TestDuplicateStepNamesAreRejected(t *testing.T) {
	pod := &v1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: "ns", Name: "p", UID: "uid"}}
	var started []string
	group := []Step{{Container: v1.Container{Name: "twice"}}}
	job := Runner{Pods: newClientset(pod, map[string]int32{"twice": 0}, &started).CoreV1(), Pod: pod, Groups: [][]Step{group, group}, Report: func(Result) {}}
	if err := job.Run(t.Context()); err == nil || len(started) > 0 {
		t.Errorf("got error %v and started steps %v, want an error and no started steps", err, started)
	}
}
