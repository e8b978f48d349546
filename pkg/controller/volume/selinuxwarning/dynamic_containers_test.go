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

package selinuxwarning

import (
	"testing"

	v1 "k8s.io/api/core/v1"
	"k8s.io/client-go/tools/cache"
	"k8s.io/client-go/util/workqueue"
	"k8s.io/kubernetes/test/utils/ktesting"
)

// Adding or removing a container can change the mounted volumes and their SELinux labels.
func TestUpdatePodWithDynamicContainers(t *testing.T) {
	podWith := func(phase v1.PodPhase, names ...string) *v1.Pod {
		pod := &v1.Pod{Status: v1.PodStatus{Phase: phase}}
		pod.Name = "pod"
		pod.Namespace = "ns"
		for _, name := range names {
			pod.Spec.Containers = append(pod.Spec.Containers, v1.Container{Name: name})
		}
		return pod
	}
	for name, tc := range map[string]struct {
		oldPod, newPod *v1.Pod
		want           bool
	}{
		"a container is added":     {podWith(v1.PodRunning, "a"), podWith(v1.PodRunning, "a", "b"), true},
		"a container is removed":   {podWith(v1.PodRunning, "a", "b"), podWith(v1.PodRunning, "a"), true},
		"containers are reordered": {podWith(v1.PodRunning, "a", "b"), podWith(v1.PodRunning, "b", "a"), false},
		"the pod starts":           {podWith(v1.PodPending, "a"), podWith(v1.PodRunning, "a"), false},
		"the pod completes":        {podWith(v1.PodRunning, "a"), podWith(v1.PodSucceeded, "a"), true},
	} {
		t.Run(name, func(t *testing.T) {
			c := &Controller{queue: workqueue.NewTypedRateLimitingQueue(workqueue.DefaultTypedControllerRateLimiter[cache.ObjectName]())}
			defer c.queue.ShutDown()
			c.updatePod(ktesting.Init(t).Logger(), tc.oldPod, tc.newPod)
			if got := c.queue.Len() > 0; got != tc.want {
				t.Errorf("pod enqueued: got %v, want %v", got, tc.want)
			}
		})
	}
}
