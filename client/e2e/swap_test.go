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
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"dynamic-containers/client/dynamiccontainers"
	"dynamic-containers/client/e2e/framework"
)

// TestSwapWorkloads validates that swap updates the pods of a workload, and no other pod that has
// the same labels.
func TestSwapWorkloads(t *testing.T) {
	t.Parallel()
	meta := metav1.ObjectMeta{Name: "web"}
	labels := map[string]string{"app": "web"}
	selector := &metav1.LabelSelector{MatchLabels: labels}
	template := v1.PodTemplateSpec{Labels: labels, Spec: framework.NewPod("main", "old").Spec}
	for kind, create := range map[string]func(f *fixture) (any, error){
		"deployment": func(f *fixture) (any, error) {
			return f.Client.AppsV1().Deployments(f.Namespace).Create(f.T.Context(), &appsv1.Deployment{ObjectMeta: meta, Spec: appsv1.DeploymentSpec{Replicas: new(int32(2)), Selector: selector, Template: template}}, metav1.CreateOptions{})
		},
		"statefulset": func(f *fixture) (any, error) {
			return f.Client.AppsV1().StatefulSets(f.Namespace).Create(f.T.Context(), &appsv1.StatefulSet{ObjectMeta: meta, Spec: appsv1.StatefulSetSpec{Replicas: new(int32(2)), Selector: selector, Template: template}}, metav1.CreateOptions{})
		},
		"daemonset": func(f *fixture) (any, error) {
			return f.Client.AppsV1().DaemonSets(f.Namespace).Create(f.T.Context(), &appsv1.DaemonSet{ObjectMeta: meta, Spec: appsv1.DaemonSetSpec{Selector: selector, Template: template}}, metav1.CreateOptions{})
		},
	} {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			f := newFixture(t)
			other := framework.NewPod("main", "old")
			// The owner keeps the workload from adopting the pod. A namespace exists as long as the test.
			namespace, err := f.Client.CoreV1().Namespaces().Get(t.Context(), f.Namespace, metav1.GetOptions{})
			f.Must(err)
			other.Labels = labels
			other.OwnerReferences = []metav1.OwnerReference{*metav1.NewControllerRef(namespace, v1.SchemeGroupVersion.WithKind("Namespace"))}
			other = f.Start(other)
			_, err = create(f)
			f.Must(err)
			f.kubectl("rollout", "status", kind+"/web", "--timeout=3m")

			f.expectPlugin(0, "new pods still get container old", "swap", kind+"/web", "old", "new", "--in-place", "--max-concurrency=2", "--min-ready=1s")

			f.expectContainers(other, "main", "old")
			for _, pod := range f.List("app=web") {
				if pod.UID != other.UID {
					f.expectContainers(&pod, "main", "new")
				}
			}
		})
	}
}

func TestSwapFindsThePodsOfAnAdoptedReplicaSet(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	labels, template := map[string]string{"app": "web"}, framework.NewPod("main", "old")
	_, err := f.Client.AppsV1().ReplicaSets(f.Namespace).Create(t.Context(), &appsv1.ReplicaSet{
		Name: "legacy", Labels: labels,
		Spec: appsv1.ReplicaSetSpec{
			Selector: &metav1.LabelSelector{MatchLabels: labels},
			Template: v1.PodTemplateSpec{ObjectMeta: metav1.ObjectMeta{Labels: labels}, Spec: template.Spec},
		},
	}, metav1.CreateOptions{})
	f.Must(err)
	pods := f.deploy(1, template, nil)

	f.expectPlugin(0, "pod/legacy-..... container old replaced by new", "swap", "deployment/web", "old", "new", "--in-place", "--min-ready=1s")

	f.expectContainers(&pods[0], "main", "new")
}

// A custom resource names its pods in its scale subresource.
func TestSwapCustomWorkload(t *testing.T) {
	framework.SkipIfShort(t)
	t.Parallel()
	f := newFixture(t)
	group := f.Namespace + ".example.com"
	f.apply(`
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: pools.` + group + `}
spec:
  group: ` + group + `
  scope: Namespaced
  names: {plural: pools, kind: Pool}
  versions:
  - name: v1
    served: true
    storage: true
    schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}
    subresources: {scale: {specReplicasPath: .spec.size, statusReplicasPath: .status.size, labelSelectorPath: .status.pods}}`)
	defer f.kubectl("delete", "crd/pools."+group, "--wait=false")
	f.kubectl("wait", "--for=condition=Established", "crd/pools."+group)
	for name, selector := range map[string]string{"web": "app=web", "unknown": ""} {
		f.apply(fmt.Sprintf(`{apiVersion: %s/v1, kind: Pool, metadata: {name: %s}, spec: {size: 1}, status: {pods: %q}}`, group, name, selector))
	}
	pod := framework.NewPod("main", "old")
	pod.Labels = map[string]string{"app": "web"}
	pod = f.Start(pod)

	f.expectPlugin(1, "use --selector", "swap", "pools."+group+"/unknown", "old", imageFlag)
	f.expectPlugin(0, "restarted with image", "swap", "pools."+group+"/web", "old", "--image="+agnhost)
	f.ExpectUntouched(pod, "main")
}

// TestSwapIsKilled kills the command after each of its updates, as the generated cases of the
// planner do.
func TestSwapIsKilled(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		args      []string
		wantImage string
		isSlow    bool
	}{
		"Restart":             {args: []string{"--image=" + agnhost}, wantImage: agnhost, isSlow: true},
		"Restart, bad image":  {args: []string{"--image=" + framework.Pause}, wantImage: framework.Busybox, isSlow: true},
		"Overlap":             {args: []string{"new", "--image=" + agnhost, "--volume=emptydir:/scratch"}, wantImage: agnhost, isSlow: true},
		"Overlap, late crash": {args: []string{"new", "--image=" + agnhost, "--min-ready=30s", "--", "sleep", "20"}, wantImage: framework.Busybox, isSlow: true},
		"Replace":             {args: []string{"new", "--in-place", "--image=" + agnhost, "--volume=emptydir:/scratch"}, wantImage: agnhost, isSlow: true},
		"Replace, bad image":  {args: []string{"new", "--in-place", "--image=" + framework.Pause, "--volume=emptydir:/scratch"}, wantImage: framework.Busybox},
	} {
		t.Run(name, func(t *testing.T) {
			if tc.isSlow {
				framework.SkipIfShort(t)
			}
			t.Parallel()
			f := newFixture(t)
			pods := f.deploy(2, framework.NewPod("main", "old"), nil)
			f.expose(2)
			generations := func() (sum int64) {
				unready := 0
				for _, pod := range f.List("app=web") {
					if sum += pod.Generation; !framework.IsReady(&pod) {
						unready++
					}
				}
				if unready > 1 {
					t.Errorf("%d pods are not Ready", unready)
				}
				return sum
			}
			kills, exitCode := -1, -1
			for ; exitCode < 0; kills++ {
				before := generations()
				command := f.Command("kubectl-dynamic", append([]string{"swap", "deployment/web", "--drain-delay=1s", "--min-ready=1s", "old"}, tc.args...)...)
				command.Stderr = t.Output()
				f.Must(command.Start())
				exited := make(chan error, 1)
				go func() { exited <- command.Wait() }()
				f.Eventually("an update", func() bool { return len(exited) > 0 || generations() > before })
				_ = command.Process.Kill()
				<-exited
				exitCode = command.ProcessState.ExitCode()
				// After a rollback, the same command would try again.
				if tc.wantImage == framework.Busybox && !slices.ContainsFunc(f.List("app=web"), func(pod v1.Pod) bool { return countAnnotations(&pod) > 0 }) {
					exitCode = max(exitCode, 0)
				}
			}
			mustSucceed := tc.wantImage != framework.Busybox
			if kills < 2 || (mustSucceed && exitCode != 0) {
				t.Errorf("got exit code %d after %d kills", exitCode, kills)
			}
			for _, pod := range pods {
				f.expectSwapped(&pod, tc.wantImage)
				wantVolumes := len(pod.Spec.Volumes)
				if tc.wantImage == agnhost && len(tc.args) > 1 {
					wantVolumes++
				}
				if got := f.Get(&pod).Spec.Volumes; len(got) != wantVolumes {
					t.Errorf("pod %s has the volumes %v", pod.Name, got)
				}
			}
		})
	}
}

// prune must return a pod to its Services, but must leave the only way to restore a container.
func TestSwapAndPrune(t *testing.T) {
	framework.SkipIfShort(t)
	t.Parallel()
	for placeholder, isPruned := range map[string]bool{"swap-drain-": true, "swap-stop-": false} {
		t.Run(placeholder, func(t *testing.T) {
			t.Parallel()
			f := newFixture(t)
			template := framework.NewPod("main", "old")
			template.Spec.Containers[1].Command = []string{"sleep", "3600"}
			template.Spec.TerminationGracePeriodSeconds = new(int64(5))
			pods := f.deploy(2, template, nil)
			f.expose(2)
			hasPlaceholder := func() bool {
				return strings.Contains(fmt.Sprint(framework.ContainerNames(f.Get(&pods[0]))), placeholder)
			}
			swap := []string{"swap", "deployment/web", "old", "new", "--in-place", "--image=" + agnhost}
			command := f.Command("kubectl-dynamic", swap...)
			f.Must(command.Start())
			f.Eventually("the placeholder", hasPlaceholder)
			f.Must(command.Process.Kill())
			_ = command.Wait()
			time.Sleep(32 * time.Second)

			f.expectPlugin(0, "", "prune")
			if hasPlaceholder() == isPruned {
				t.Errorf("got the containers %v", framework.ContainerNames(f.Get(&pods[0])))
			}
			f.expectPlugin(0, "2 upgraded", swap...)
			f.expectSwapped(&pods[0], agnhost)
		})
	}
}

// An annotation that the kubelet has ignored must not exempt the replacement of a main container.
func TestSwapKeepsOnlyEffectiveExemptions(t *testing.T) {
	framework.SkipIfShort(t)
	t.Parallel()
	f := newFixture(t)
	pod := framework.NewPod("old")
	pod.Annotations = map[string]string{dynamiccontainers.ReadinessExemptAnnotationPrefix + "old": "true"}
	pod = f.Start(pod)
	f.expectPlugin(0, "replaced by new", "swap", pod.Name, "old", "new", "--in-place", "--min-ready=1s")
	if dynamiccontainers.HasReadinessExemption(f.Get(pod), "new") {
		t.Error("the replacement of a container that counts is exempt")
	}

	f.expectPlugin(0, "added", "add", pod.Name, "exempt", imageFlag, "--readiness-exempt", "--wait", "--", "sleep", "3600")
	_, stderr, exitCode := f.plugin("", "swap", pod.Name, "exempt", "next", "--min-ready=1s")
	// Kubernetes 1.38 has no exemptions.
	if exitCode != 0 || dynamiccontainers.HasReadinessExemption(f.Get(pod), "next") == strings.Contains(stderr, "cannot exempt") {
		t.Errorf("got exit code %d and the annotations %v, want an exempt replacement:\n%s", exitCode, f.Get(pod).Annotations, stderr)
	}
}

// After an interrupt, the command completes the pod in progress and begins no other.
func TestSwapIsInterrupted(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	pods := f.deploy(2, framework.NewPod("main", "old"), nil)
	command := f.Command("kubectl-dynamic", "swap", "deployment/web", "old", "--image="+agnhost, "--min-ready=1s")
	stderr, err := command.StderrPipe()
	f.Must(err)
	f.Must(command.Start())
	lines := bufio.NewScanner(stderr)
	for lines.Scan() && !strings.Contains(lines.Text(), "verifying") {
	}
	f.Must(command.Process.Signal(os.Interrupt))
	for lines.Scan() {
	}
	if err := command.Wait(); command.ProcessState.ExitCode() != 130 {
		t.Errorf("got %v, want exit code 130", err)
	}
	f.expectSwapped(&pods[0], agnhost)
	f.ExpectUntouched(&pods[1], "main", "old")
}

// apply applies a manifest in the test's namespace.
func (f *fixture) apply(manifest string) {
	f.T.Helper()
	command := f.Command("kubectl", "apply", "-f", "-")
	command.Stdin = strings.NewReader("# Not JSON.\n" + manifest)
	if output, err := command.CombinedOutput(); err != nil {
		f.T.Fatalf("%v\n%s", err, output)
	}
}

// deploy creates the Deployment web, and returns its pods by name after they are available. modify
// can be nil.
func (f *fixture) deploy(replicas int32, pod *v1.Pod, modify func(*appsv1.DeploymentSpec)) []v1.Pod {
	f.T.Helper()
	labels := map[string]string{"app": "web"}
	deployment := &appsv1.Deployment{Name: "web", Spec: appsv1.DeploymentSpec{
		Replicas: &replicas, Selector: &metav1.LabelSelector{MatchLabels: labels},
		Template: v1.PodTemplateSpec{ObjectMeta: metav1.ObjectMeta{Labels: labels}, Spec: pod.Spec},
	}}
	if modify != nil {
		modify(&deployment.Spec)
	}
	_, err := f.Client.AppsV1().Deployments(f.Namespace).Create(f.T.Context(), deployment, metav1.CreateOptions{})
	f.Must(err)
	f.kubectl("rollout", "status", "deployment/web", "--timeout=3m")
	return f.List("app=web")
}

// expose creates a Service for the Deployment web, and waits until it has the replicas.
func (f *fixture) expose(replicas int) {
	f.T.Helper()
	f.kubectl("expose", "deployment/web", "--port=80")
	f.waitForEndpoints(replicas)
}

// waitForEndpoints waits until all Services together have that many serving endpoints.
func (f *fixture) waitForEndpoints(count int) {
	f.T.Helper()
	f.Eventually("the endpoints", func() bool {
		return strings.Count(f.kubectl("get", "endpointslices", "-o=jsonpath={..serving}"), "true") == count
	})
}

// countAnnotations ignores the discard annotations, of which the last few remain.
func countAnnotations(pod *v1.Pod) (count int) {
	for key := range pod.Annotations {
		if !strings.HasPrefix(key, dynamiccontainers.DiscardAnnotationPrefix) {
			count++
		}
	}
	return count
}

// expectSwapped checks that the pod is Ready with the image in the only container other than main,
// that main has kept running, and that swap has left nothing behind.
func (f *fixture) expectSwapped(before *v1.Pod, image string) {
	f.T.Helper()
	f.Eventually("pod "+before.Name+" to be Ready", func() bool { return framework.IsReady(f.Get(before)) })
	f.expectAllReady(before)
	pod := f.Get(before)
	var images []string
	for _, c := range slices.Concat(pod.Spec.InitContainers, pod.Spec.Containers) {
		if c.Name == "main" {
			f.ExpectUntouched(before, c.Name)
		} else {
			images = append(images, c.Image)
		}
	}
	if !slices.Equal(images, []string{image}) || countAnnotations(pod) != countAnnotations(before) || pod.UID != before.UID {
		f.T.Errorf("pod %s has the images %v and the annotations %v, want only %s", pod.Name, images, pod.Annotations, image)
	}
}
