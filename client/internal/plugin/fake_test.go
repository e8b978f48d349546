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
	"strconv"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/cli-runtime/pkg/genericiooptions"
	"k8s.io/client-go/kubernetes/fake"
	"k8s.io/client-go/rest"
	clienttesting "k8s.io/client-go/testing"

	"dynamic-containers/client/dynamiccontainers"
)

var (
	unallocated = corev1.ContainerStatus{State: corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: dynamiccontainers.ReasonUnallocated}}}
	running     = corev1.ContainerStatus{State: corev1.ContainerState{Running: &corev1.ContainerStateRunning{}}}
)

func failing(reason, message string) corev1.ContainerStatus {
	return corev1.ContainerStatus{State: corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: reason, Message: message}}}
}

func exited(code int32) corev1.ContainerStatus {
	return corev1.ContainerStatus{State: corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{ExitCode: code, Reason: "Error"}}}
}

// matchesError returns true if err contains want. An empty want matches only the absence of errors.
func matchesError(err error, want string) bool {
	if want == "" {
		return err == nil
	}
	return err != nil && strings.Contains(err.Error(), want)
}

func newPod(containers ...string) *corev1.Pod {
	pod := &corev1.Pod{Namespace: "ns", Name: "p", UID: "uid", ResourceVersion: "1"}
	for _, name := range containers {
		pod.Spec.Containers = append(pod.Spec.Containers, corev1.Container{Name: name, Image: name + ":1"})
	}
	return pod
}

// fakeNode is a fake client that simulates an API server and a kubelet with a single pod.
type fakeNode struct {
	*fake.Clientset
	t *testing.T
	// interval is the time between statuses.
	interval time.Duration
}

// newFakeNode returns a fakeNode that reports the given statuses for each added container, one
// status per second.
func newFakeNode(t *testing.T, pod *corev1.Pod, statuses ...corev1.ContainerStatus) *fakeNode {
	node := &fakeNode{Clientset: fake.NewClientset(pod), t: t, interval: time.Second}
	start := time.Now()
	original := pod.DeepCopy()
	node.PrependWatchReactor("pods", func(action clienttesting.Action) (bool, watch.Interface, error) {
		// The resource version starts at 1 and increases by 1 with each status update.
		seen, err := strconv.Atoi(action.(clienttesting.WatchActionImpl).ListOptions.ResourceVersion)
		if err != nil {
			t.Error(err)
		}
		watcher := watch.NewRaceFreeFake()
		go func() {
			for i := seen - 1; i < len(statuses); i++ {
				// The millisecond prevents an update from coinciding with a timer of the command.
				time.Sleep(time.Until(start.Add(time.Duration(i+1) * (node.interval + time.Millisecond))))
				// A stopped watcher could overwrite the command's reaction to the same status.
				if watcher.IsStopped() {
					return
				}
				pod := node.pod()
				pod.ResourceVersion = strconv.Itoa(i + 2)
				pod.Status.ContainerStatuses = nil
				for _, container := range pod.Spec.Containers {
					if dynamiccontainers.FindContainer(original.Spec.Containers, container.Name) == nil {
						status := statuses[i]
						status.Name = container.Name
						pod.Status.ContainerStatuses = append(pod.Status.ContainerStatuses, status)
					}
				}
				if err := node.Tracker().Update(corev1.SchemeGroupVersion.WithResource("pods"), pod, "ns"); err != nil {
					t.Error(err)
				}
				watcher.Modify(pod)
			}
			// After the last status, a removed container terminates at once.
			pod := node.pod()
			if count := len(pod.Status.ContainerStatuses); seen > len(statuses) && count > 0 && !hasContainer(pod, pod.Status.ContainerStatuses[count-1].Name) {
				pod.Status.ContainerStatuses = pod.Status.ContainerStatuses[:count-1]
				watcher.Modify(pod)
			}
		}()
		return true, watcher, nil
	})
	return node
}

// logs sets the response to log requests.
func (n *fakeNode) logs(output string) {
	n.PrependReactor("get", "pods", func(action clienttesting.Action) (bool, runtime.Object, error) {
		return action.GetSubresource() == "log", &runtime.Unknown{Raw: []byte(output)}, nil
	})
}

func (n *fakeNode) pod() *corev1.Pod {
	pod, err := n.CoreV1().Pods("ns").Get(n.t.Context(), "p", metav1.GetOptions{})
	if err != nil {
		n.t.Error(err)
		return &corev1.Pod{}
	}
	return pod.DeepCopy()
}

// containers returns the names of the containers in the pod spec.
func (n *fakeNode) containers() []string {
	var names []string
	for _, container := range n.pod().Spec.Containers {
		names = append(names, container.Name)
	}
	return names
}

// options returns updateOptions for the fake pod.
func (n *fakeNode) options(streams genericiooptions.IOStreams) updateOptions {
	options := newUpdateOptions(streams, 10*time.Second)
	options.Client = dynamiccontainers.NewForConfigOrDie(&rest.Config{Host: "http://localhost"})
	options.Client.Pods = n.CoreV1()
	options.Client.Discovery = n.Discovery()
	options.Clientset = n
	options.Pod = n.pod()
	return options
}
