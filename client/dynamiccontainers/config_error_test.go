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
	"testing"
	"testing/synctest"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/kubernetes/fake"
	clienttesting "k8s.io/client-go/testing"
)

func TestWaitOutlastsTheThirdRetryOfAStart(t *testing.T) {
	for startsAfter, wantError := range map[time.Duration]bool{11 * time.Second: false, 13 * time.Second: true} {
		synctest.Test(t, func(t *testing.T) {
			pod := newPod("w")
			pod.Status.ContainerStatuses = []v1.ContainerStatus{{Name: "w"}}
			started := pod.DeepCopy()
			started.ResourceVersion = "2"
			started.Status.ContainerStatuses[0].State.Running = &v1.ContainerStateRunning{}
			pod.Status.ContainerStatuses[0].State.Waiting = &v1.ContainerStateWaiting{Reason: "CreateContainerConfigError"}
			watcher := watch.NewRaceFreeFake()
			defer time.AfterFunc(startsAfter, func() { watcher.Modify(started) }).Stop()
			clientset := fake.NewClientset()
			clientset.PrependWatchReactor("pods", clienttesting.DefaultWatchReactor(watcher, nil))

			_, err := Client{Pods: clientset.CoreV1()}.Wait(t.Context(), pod, "w", Started)

			if (err != nil) != wantError {
				t.Errorf("with a start after %v, got the error %v", startsAfter, err)
			}
		})
	}
}
