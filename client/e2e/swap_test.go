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

package e2e

import (
	"regexp"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// TestSwapWorkloads validates that swap updates the pods of a workload, and no other pod that has
// the same labels.
func TestSwapWorkloads(t *testing.T) {
	t.Parallel()
	meta, labels := metav1.ObjectMeta{Name: "web"}, map[string]string{"app": "web"}
	selector, template := &metav1.LabelSelector{MatchLabels: labels}, v1.PodTemplateSpec{ObjectMeta: metav1.ObjectMeta{Labels: labels}, Spec: newPod("main", "old").Spec}
	for kind, create := range map[string]func(f *fixture) (any, error){
		"deployment": func(f *fixture) (any, error) {
			return f.client.AppsV1().Deployments(f.namespace).Create(f.t.Context(), &appsv1.Deployment{ObjectMeta: meta, Spec: appsv1.DeploymentSpec{Replicas: new(int32(2)), Selector: selector, Template: template}}, metav1.CreateOptions{})
		},
		"statefulset": func(f *fixture) (any, error) {
			return f.client.AppsV1().StatefulSets(f.namespace).Create(f.t.Context(), &appsv1.StatefulSet{ObjectMeta: meta, Spec: appsv1.StatefulSetSpec{Replicas: new(int32(2)), Selector: selector, Template: template}}, metav1.CreateOptions{})
		},
		"daemonset": func(f *fixture) (any, error) {
			return f.client.AppsV1().DaemonSets(f.namespace).Create(f.t.Context(), &appsv1.DaemonSet{ObjectMeta: meta, Spec: appsv1.DaemonSetSpec{Selector: selector, Template: template}}, metav1.CreateOptions{})
		},
	} {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			f, other := newFixture(t), newPod("main", "old")
			// The owner keeps the workload from adopting the pod. A namespace exists as long as the test.
			namespace, err := f.client.CoreV1().Namespaces().Get(t.Context(), f.namespace, metav1.GetOptions{})
			f.must(err)
			other.Labels, other.OwnerReferences = labels, []metav1.OwnerReference{*metav1.NewControllerRef(namespace, v1.SchemeGroupVersion.WithKind("Namespace"))}
			other = f.start(other)
			_, err = create(f)
			f.must(err)
			f.kubectl("rollout", "status", kind+"/web", "--timeout=3m")

			f.expectPlugin(0, "new pods still get container old", "swap", kind+"/web", "old", "new", "--max-concurrency=2")

			f.expectContainers(other, "main", "old")
			for _, pod := range f.list("app=web") {
				if pod.UID != other.UID {
					f.expectContainers(&pod, "main", "new")
				}
			}
		})
	}
}

// TestSwapResumes validates that swap stops at the first failure, and continues from the states
// that a failed or killed swap leaves.
func TestSwapResumes(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	var pods []*v1.Pod
	for _, name := range []string{"a", "b", "c"} {
		pod := newPod("main", "old")
		pod.Name, pod.Labels = name, map[string]string{"app": "web"}
		pods = append(pods, f.start(pod))
	}
	names := func(pod *v1.Pod) string { return strings.Join(containerNames(f.get(pod)), " ") }
	expect := func(want ...string) {
		t.Helper()
		for i, pod := range pods {
			if got := names(pod); !regexp.MustCompile("^main " + want[i] + "$").MatchString(got) {
				t.Fatalf("pod %s has the containers %s, want main %s", pod.Name, got, want[i])
			}
		}
	}
	swap := []string{"swap", "--selector=app=web", "old", "new"}

	// Both containers run and are removed, so their retained statuses reserve both names.
	f.expectPlugin(1, "0 of 3 pods have container new", append(swap, "--in-place", "--timeout=10s", "--", "false")...)
	expect("old-swap-.....", "old", "old")

	killed := f.command("kubectl-dynamic", swap...)
	f.must(killed.Start())
	f.eventually("the second pod to have both containers", func() bool { return names(pods[1]) == "main old new" })
	f.must(killed.Process.Kill())
	_ = killed.Wait()
	expect("new-swap-.....", "old new", "old")

	f.expectPlugin(1, "pod b already has a different container new", append(swap, "--", "sleep", "1")...)
	f.expectPlugin(0, "^pod/a already has container new-swap-.....\npod/b container old replaced by new\npod/c container old replaced by new\n", swap...)
	expect("new-swap-.....", "new", "new")

	f.expectPlugin(0, "", "swap", "--selector=app=web", "new", "next", "--max-concurrency=3", "--volume=emptydir:/scratch")
	expect("next", "next", "next")
	for _, pod := range pods {
		f.expectUntouched(pod, "main")
		if current := f.get(pod); len(current.Spec.Volumes) != len(pod.Spec.Volumes)+1 || len(current.Annotations) > 0 {
			t.Errorf("pod %s has the volumes %v and the annotations %v, want one more volume and no annotation", pod.Name, current.Spec.Volumes, current.Annotations)
		}
	}
}
