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
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"testing"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/fake"
	clienttesting "k8s.io/client-go/testing"
)

// Containers a and b share a volume, and another client removes b just before the removal of a.
func TestRemovalDeletesASharedVolume(t *testing.T) {
	const shared, unmounted = ContainerVolumePrefix + "shared", ContainerVolumePrefix + "unmounted"
	user := func(name string) v1.Container {
		return v1.Container{Name: name, VolumeMounts: []v1.VolumeMount{{Name: shared}}}
	}
	methods := map[string]func(Client, *v1.Pod) (*v1.Pod, error){
		"Remove":  func(c Client, pod *v1.Pod) (*v1.Pod, error) { return c.Remove(t.Context(), pod, "a") },
		"Discard": func(c Client, pod *v1.Pod) (*v1.Pod, error) { return c.Discard(t.Context(), pod, "a") },
		"Replace": func(c Client, pod *v1.Pod) (*v1.Pod, error) { return c.Replace(t.Context(), pod, []string{"a"}) },
	}
	for name, tc := range map[string]struct {
		// meanwhile changes the pod between the removal and the deletion of the volume.
		meanwhile   func(*v1.Pod)
		isDenied    bool
		wantVolumes []string
	}{
		"no other update":  {wantVolumes: []string{unmounted}},
		"unrelated update": {meanwhile: func(*v1.Pod) {}, wantVolumes: []string{unmounted}},
		"new user": {
			meanwhile:   func(pod *v1.Pod) { pod.Spec.Containers = append(pod.Spec.Containers, user("c")) },
			wantVolumes: []string{shared, unmounted},
		},
		"denial": {isDenied: true},
	} {
		for method, remove := range methods {
			t.Run(name+"/"+method, func(t *testing.T) {
				pod := newPod("main")
				pod.Status.Phase = v1.PodRunning
				pod.Spec.Containers = append(pod.Spec.Containers, user("a"), user("b"))
				pod.Spec.Volumes = []v1.Volume{{Name: shared}, {Name: unmounted}}
				clientset := fake.NewSimpleClientset(pod)
				pods, patches := v1.SchemeGroupVersion.WithResource("pods"), 0
				clientset.PrependReactor("patch", "pods", func(action clienttesting.Action) (bool, runtime.Object, error) {
					object, err := clientset.Tracker().Get(pods, "ns", "p")
					if err != nil {
						return true, nil, err
					}
					current := object.(*v1.Pod)
					switch patches++; {
					case patches == 1:
						current.Spec.Containers = current.Spec.Containers[:2]
					case tc.isDenied:
						return true, nil, apierrors.NewForbidden(pods.GroupResource(), "p", errors.New("denied"))
					case patches == 2 && tc.meanwhile != nil:
						tc.meanwhile(current)
						current.ResourceVersion = "2"
					}
					if err := clientset.Tracker().Update(pods, current, "ns"); err != nil {
						return true, nil, err
					}
					// The fake client ignores preconditions. A JSON patch does not decode, and has none.
					var patch v1.Pod
					_ = json.Unmarshal(action.(clienttesting.PatchAction).GetPatch(), &patch)
					isStale := patch.ResourceVersion != "" && patch.ResourceVersion != current.ResourceVersion
					return isStale, nil, apierrors.NewConflict(pods.GroupResource(), "p", errors.New("stale"))
				})

				updated, err := remove(Client{Pods: clientset.CoreV1()}, pod)

				if tc.isDenied {
					if err == nil || IsRejected(err) || !strings.Contains(err.Error(), shared) {
						t.Errorf("got the error %v, want one that names the volume and is no rejection", err)
					}
					return
				}
				if err != nil {
					t.Fatal(err)
				}
				if !slices.EqualFunc(updated.Spec.Volumes, tc.wantVolumes, func(v v1.Volume, name string) bool { return v.Name == name }) {
					t.Errorf("got the volumes %v, want %v", updated.Spec.Volumes, tc.wantVolumes)
				}
			})
		}
	}
}

func TestRemovalKeepsTheVolumesOfARollback(t *testing.T) {
	pod := newPod("main", "new", "task")
	pod.Spec.Containers[1].Env = []v1.EnvVar{{Name: "DYNAMIC_CONTAINER_REPLACES"}}
	volume := Mount(&pod.Spec.Containers[2], "/data", v1.VolumeSource{})
	pod.Spec.Volumes = []v1.Volume{volume}
	pod.Annotations = map[string]string{"swap.dynamic-containers/record": `{"old": {"volumeMounts": [{"name": "` + volume.Name + `"}]}}`}

	if got := OrphanedVolumes(pod, "task"); len(got) > 0 {
		t.Errorf("got %v, want the volume to stay for the rollback", got)
	}
	// Without the new container, swap ignores its record.
	if got := OrphanedVolumes(pod, "task", "new"); len(got) != 1 {
		t.Errorf("got %v, want %s", got, volume.Name)
	}
}
