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

package pods

import (
	"fmt"
	"strings"
	"testing"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/kubernetes/test/integration/framework"
)

func TestDynamicLimits(t *testing.T) {
	client, _ := startDynamicServer(t, true)
	ns := framework.CreateNamespaceOrDie(client, "dynamic-limits", t)
	defer framework.DeleteNamespaceOrDie(client, ns, t)

	add := func(prefix string, count int) func(*v1.Pod) {
		return func(pod *v1.Pod) {
			for i := range count {
				pod.Spec.Containers = append(pod.Spec.Containers, v1.Container{Name: fmt.Sprint(prefix, i), Image: "image"})
			}
		}
	}
	addPadded := func(kibibytes int) func(*v1.Pod) {
		return withAddedContainer(func(w *v1.Container) { w.Args = []string{strings.Repeat("x", kibibytes<<10)} })
	}
	removeB := func(pod *v1.Pod) { pod.Spec.Containers = append(pod.Spec.Containers[:1], pod.Spec.Containers[2:]...) }
	annotate := func(pod *v1.Pod) { pod.Annotations = map[string]string{"padding": strings.Repeat("x", 200<<10)} }
	both := func(a, b func(*v1.Pod)) func(*v1.Pod) { return func(pod *v1.Pod) { a(pod); b(pod) } }
	for name, tc := range map[string]struct {
		create, update func(*v1.Pod)
		wantErr        string
	}{
		"256 containers":               {add("c", 0), add("w", 254), ""},
		"257 containers":               {add("c", 0), add("w", 255), "257 regular containers"},
		"12,000 containers":            {add("c", 0), add("w", 11998), "12000 regular containers"},
		"terminating containers count": {add("c", 254), both(removeB, add("w", 1)), "257 regular containers"},
		"removal from a big pod":       {add("c", 300), removeB, ""},
		"large container":              {add("c", 0), addPadded(380), ""},
		"too large a container":        {add("c", 0), addPadded(384), "allows at most 393216"},
		"annotations count":            {addPadded(200), annotate, "allows at most 393216"},
		"removal from a large pod":     {addPadded(800), removeB, ""},
		"removal with padding":         {addPadded(800), both(removeB, annotate), "allows at most 393216"},
		"sum of limits":                {withCPURequests("1", "1"), withAddedContainer(func(w *v1.Container) { w.Resources.Limits = cpuRequests("1G").Requests }), "the cpu limits would add up to 1G, but pods/dynamic allows at most 10M"},
		"long quantity":                {withCPURequests("1", "1"), withAddedContainer(func(w *v1.Container) { w.Resources.Limits = cpuRequests(strings.Repeat("1", 3000)).Requests }), "must be less than 2^63"},
		"long image":                   {add("c", 0), func(pod *v1.Pod) { pod.Spec.Containers[0].Image = strings.Repeat("x", 1025) }, "spec.containers[0].image: Too long"},
	} {
		t.Run(name, func(t *testing.T) {
			pod := createRunningPodWith(t, client, ns.Name, dynamicNode, tc.create)
			tc.update(pod)
			_, err := client.CoreV1().Pods(ns.Name).UpdateDynamic(t.Context(), pod.Name, pod, metav1.UpdateOptions{})
			if tc.wantErr == "" && err != nil || tc.wantErr != "" && (!apierrors.IsInvalid(err) || !strings.Contains(err.Error(), tc.wantErr)) {
				t.Errorf("got error %.500v, want %q", err, tc.wantErr)
			}
		})
	}

	t.Run("the largest status fits", func(t *testing.T) {
		pod := createRunningPod(t, client, ns.Name, dynamicNode)
		add(strings.Repeat("w", 60), 254)(pod)
		pod.ManagedFields = []metav1.ManagedFieldsEntry{{}}
		for i := range pod.Spec.Containers {
			pod.Spec.Containers[i].Image = strings.Repeat("x", 1024)
		}
		pod, err := client.CoreV1().Pods(ns.Name).UpdateDynamic(t.Context(), pod.Name, pod, metav1.UpdateOptions{})
		if err != nil {
			t.Fatal(err)
		}
		id := "containerd://" + strings.Repeat("0", 64)
		pod.Status.ContainerStatuses = nil
		for _, c := range pod.Spec.Containers {
			pod.Status.ContainerStatuses = append(pod.Status.ContainerStatuses, v1.ContainerStatus{
				Name: c.Name, Image: c.Image, ImageID: strings.Repeat("x", 330), ContainerID: id,
				State:                v1.ContainerState{Waiting: &v1.ContainerStateWaiting{Reason: "CreateContainerConfigError", Message: strings.Repeat("x", 1027)}},
				LastTerminationState: v1.ContainerState{Terminated: &v1.ContainerStateTerminated{Reason: "Error", ContainerID: id, Message: strings.Repeat("x", 48)}},
			})
		}
		if _, err := client.CoreV1().Pods(ns.Name).UpdateStatus(t.Context(), pod, metav1.UpdateOptions{}); err != nil {
			t.Error(err)
		}
	})
}
