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
	"bufio"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"dynamic-containers/client/dynamiccontainers"
)

// TestSwapWorkloads validates that swap updates the pods of a workload, and no other pod that has
// the same labels.
func TestSwapWorkloads(t *testing.T) {
	t.Parallel()
	meta := metav1.ObjectMeta{Name: "web"}
	labels := map[string]string{"app": "web"}
	selector := &metav1.LabelSelector{MatchLabels: labels}
	template := v1.PodTemplateSpec{ObjectMeta: metav1.ObjectMeta{Labels: labels}, Spec: newPod("main", "old").Spec}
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
			f := newFixture(t)
			other := newPod("main", "old")
			// The owner keeps the workload from adopting the pod. A namespace exists as long as the test.
			namespace, err := f.client.CoreV1().Namespaces().Get(t.Context(), f.namespace, metav1.GetOptions{})
			f.must(err)
			other.Labels = labels
			other.OwnerReferences = []metav1.OwnerReference{*metav1.NewControllerRef(namespace, v1.SchemeGroupVersion.WithKind("Namespace"))}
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
		pod.Name = name
		pod.Labels = map[string]string{"app": "web"}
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
	// The rollback does not wait for the removal. Until that completes, the container can restart, and
	// a 1.38 API server then briefly has no status for it.
	f.waitFor(f.get(pods[0]), "new", func(pod *v1.Pod, name string) (bool, error) {
		removed, err := dynamiccontainers.Removed(pod, name)
		return removed && dynamiccontainers.FindStatus(pod, name) != nil, err
	})

	killed := f.command("kubectl-dynamic", swap...)
	f.must(killed.Start())
	f.eventually("the second pod to have both containers", func() bool { return names(pods[1]) == "main old new" })
	f.must(killed.Process.Kill())
	_ = killed.Wait()
	expect("new-swap-.....", "old new", "old")

	f.expectPlugin(1, "pod b already has a different container new", append(swap, "--", "sleep", "1")...)
	f.expectPlugin(1, "pod b already has a different container new", append(swap, "--env=A=b")...)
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

// An annotation that the kubelet has ignored must not exempt the replacement of a main container.
func TestSwapKeepsOnlyEffectiveExemptions(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	pod := newPod("old")
	pod.Annotations = map[string]string{dynamiccontainers.ReadinessExemptAnnotationPrefix + "old": "true"}
	pod = f.start(pod)
	f.expectPlugin(0, "replaced by new", "swap", pod.Name, "old", "new")
	if dynamiccontainers.HasReadinessExemption(f.get(pod), "new") {
		t.Error("the replacement of a container that counts is exempt")
	}

	f.expectPlugin(0, "added", "add", pod.Name, "exempt", imageFlag, "--readiness-exempt", "--wait", "--", "sleep", "3600")
	_, stderr, exitCode := f.plugin("", "swap", pod.Name, "exempt", "next")
	// Kubernetes 1.38 has no exemptions.
	if exitCode != 0 || dynamiccontainers.HasReadinessExemption(f.get(pod), "next") == strings.Contains(stderr, "cannot exempt") {
		t.Errorf("got exit code %d and the annotations %v, want an exempt replacement:\n%s", exitCode, f.get(pod).Annotations, stderr)
	}
}

// An interruption must not replace a healthy container, and the next run must complete the check.
func TestSwapIsInterruptedWhileVerifying(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	pod := newPod("main", "old")
	pod.Spec.Containers[1].Command = []string{"httpd", "-f", "-p", "9001", "-h", "/etc"}
	pod = f.start(pod)
	// Only the old container answers this probe. The API server defaults its failure threshold.
	definition := filepath.Join(t.TempDir(), "new.yaml")
	f.must(os.WriteFile(definition, []byte("readinessProbe: {periodSeconds: 4, httpGet: {path: /passwd, port: 9001}}"), 0o600))
	swap := []string{"swap", pod.Name, "old", "new", "-f", definition, imageFlag, "--", "sleep", "3600"}

	command := f.command("kubectl-dynamic", swap...)
	stderr, err := command.StderrPipe()
	f.must(err)
	f.must(command.Start())
	lines := bufio.NewScanner(stderr)
	for lines.Scan() && !strings.HasPrefix(lines.Text(), "verifying") {
	}
	if want := "stays ready for 16s"; !strings.Contains(lines.Text(), want) {
		t.Errorf("got %q, want %q", lines.Text(), want)
	}
	f.must(command.Process.Signal(os.Interrupt))
	if err := command.Wait(); command.ProcessState.ExitCode() != 130 {
		t.Errorf("got %v, want exit code 130", err)
	}
	f.expectContainers(pod, "main", "new")

	f.expectPlugin(1, "did not stay ready|timed out", slices.Insert(swap, 1, "--timeout=20s")...)
}
