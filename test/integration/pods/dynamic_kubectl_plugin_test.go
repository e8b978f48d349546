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
	"context"
	"fmt"
	"regexp"
	"strings"
	"testing"

	v1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"
	clientset "k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/component-helpers/podcontainers"
	"k8s.io/kubectl/pkg/cmd/dynamic"
	rbachelper "k8s.io/kubernetes/pkg/apis/rbac/v1"
	"k8s.io/kubernetes/test/integration/framework"
	"k8s.io/utils/ptr"
)

// simulateKubelet updates the pod's status until the test completes. It reports containers in the
// spec as running and ready, and removed containers as terminated. Containers whose names start
// with "broken" fail to pull their image.
func simulateKubelet(t *testing.T, client clientset.Interface, pod *v1.Pod) {
	t.Helper()
	pods := client.CoreV1().Pods(pod.Namespace)
	ctx, cancel := context.WithCancel(context.Background())
	watcher, err := pods.Watch(ctx, metav1.ListOptions{FieldSelector: fields.OneTermEqualSelector(metav1.ObjectNameField, pod.Name).String()})
	if err != nil {
		t.Fatal(err)
	}
	done := make(chan struct{})
	t.Cleanup(func() {
		cancel()
		<-done
	})
	go func() {
		defer close(done)
		for event := range watcher.ResultChan() {
			pod, ok := event.Object.(*v1.Pod)
			if !ok || pod.Status.ObservedGeneration == pod.Generation {
				continue
			}
			pod.Status.ObservedGeneration = pod.Generation
			for _, container := range pod.Spec.Containers {
				if podcontainers.FindStatus(pod, container.Name) == nil {
					pod.Status.ContainerStatuses = append(pod.Status.ContainerStatuses, v1.ContainerStatus{Name: container.Name})
				}
			}
			for i := range pod.Status.ContainerStatuses {
				status := &pod.Status.ContainerStatuses[i]
				switch {
				case podcontainers.Find(pod.Spec.Containers, status.Name) == nil:
					status.Ready, status.State = false, v1.ContainerState{Terminated: &v1.ContainerStateTerminated{Reason: "Completed"}}
				case strings.HasPrefix(status.Name, "broken"):
					status.State = v1.ContainerState{Waiting: &v1.ContainerStateWaiting{Reason: "ErrImagePull", Message: "manifest unknown"}}
				default:
					status.Ready, status.Started, status.State = true, ptr.To(true), v1.ContainerState{Running: &v1.ContainerStateRunning{}}
				}
			}
			// Ignore conflicts: the watch delivers the newer version next.
			_, _ = pods.UpdateStatus(ctx, pod, metav1.UpdateOptions{})
		}
	}()
}

func kubectlDynamic(t *testing.T, config *rest.Config, namespace string, args ...string) (stdout, stderr string, err error) {
	t.Helper()
	return runCommand(t, config, namespace, dynamic.NewPlugin, args...)
}

func TestKubectlDynamic(t *testing.T) {
	client, config := startDynamicServer(t, true)
	ns := framework.CreateNamespaceOrDie(client, "kubectl-dynamic", t)
	defer framework.DeleteNamespaceOrDie(client, ns, t)
	pod := createRunningPod(t, client, ns.Name, dynamicNode)
	simulateKubelet(t, client, pod)

	// The steps run in order on the same pod.
	for _, step := range []struct {
		command string
		// wantOutput and wantError are regular expressions.
		wantOutput, wantError string
		want                  string
	}{
		{command: "add POD w --image=image --dry-run=client", wantOutput: `^pod/POD container w added \(dry run\)\n$`, want: "a b"},
		{command: "add POD w --image=image --dry-run=server -o jsonpath={.spec.containers[*].name}", wantOutput: `^a b w$`, want: "a b"},
		{command: "add POD w --image=image --env=A=B --wait", wantOutput: `^pod/POD container w added\n$`, want: "a b w"},
		{command: "add POD w --image=image", wantError: `containers "w" already exists in pod POD; use another name`, want: "a b w"},
		{command: "add pod/POD x --image=image --requests=cpu=1", wantError: `QOS|QoS`, want: "a b w"},
		{command: "add POD broken --image=image --wait", wantError: `ErrImagePull: manifest unknown\n.*kubectl dynamic remove POD broken`, want: "a b w broken"},
		{command: "remove POD broken x", wantError: `pod POD has no container "x"; valid names: a, b, w, broken`, want: "a b w broken"},
		{command: "remove POD broken --wait", wantOutput: `^pod/POD container broken removed\n$`, want: "a b w"},
		{command: "swap POD w w2 --image=image:2", wantOutput: `^pod/POD container w replaced by w2\n$`, want: "a b w2"},
		{command: "swap POD w2 w3 --image=image:3 --in-place", wantOutput: `^pod/POD container w2 replaced by w3\n$`, want: "a b w3"},
		{command: "swap POD w3 broken-again", wantError: `ErrImagePull: manifest unknown\n.*container w3 keeps running`, want: "a b w3"},
		{command: "swap POD w3 broken-in-place --in-place", wantError: `was added as a copy of w3`, want: "a b w3-....."},
		{command: "add POD w --image=image", wantError: `use another name`, want: "a b w3-....."},
		{command: "remove POD a b --dry-run=server -o name", wantOutput: `^pod/POD\n$`, want: "a b w3-....."},
		{command: "list POD", wantOutput: `(?s)^NAME .*\na +Running +true .*\nw3-..... +Running +true .* image:3 .*\nw +Removed +false .* Completed`, want: "a b w3-....."},
		{command: "list POD -o name", wantOutput: `^pod/POD\n$`, want: "a b w3-....."},
		{command: "list missing", wantError: `pods "missing" not found`, want: "a b w3-....."},
		{command: "__complete remove POD ", wantOutput: `^a\nb\nw3-.....\n:4\n`, want: "a b w3-....."},
		{command: "__complete list POD", wantOutput: `^POD\n:4\n`, want: "a b w3-....."},
	} {
		replace := strings.NewReplacer("POD", pod.Name)
		if strings.HasPrefix(step.command, "list POD") {
			waitFor(t, func() error {
				current, err := client.CoreV1().Pods(ns.Name).Get(t.Context(), pod.Name, metav1.GetOptions{})
				if err == nil && current.Status.ObservedGeneration != current.Generation {
					err = fmt.Errorf("got observedGeneration %d, want %d", current.Status.ObservedGeneration, current.Generation)
				}
				return err
			})
		}
		stdout, stderr, err := kubectlDynamic(t, config, ns.Name, strings.Split(replace.Replace(step.command), " ")...)
		if (err != nil) != (step.wantError != "") || err != nil && !regexp.MustCompile(replace.Replace(step.wantError)).MatchString(err.Error()) {
			t.Errorf("%s: got error %v, want %q\n%s", step.command, err, step.wantError, stderr)
		}
		if !regexp.MustCompile(replace.Replace(step.wantOutput)).MatchString(stdout) {
			t.Errorf("%s: got output\n%s\nwant %q", step.command, stdout, step.wantOutput)
		}
		got, err := client.CoreV1().Pods(ns.Name).Get(t.Context(), pod.Name, metav1.GetOptions{})
		if err != nil {
			t.Fatal(err)
		}
		if names := strings.Join(containerNames(got), " "); !regexp.MustCompile("^" + step.want + "$").MatchString(names) {
			t.Fatalf("%s: the pod has containers %s, want %s", step.command, names, step.want)
		}
	}
}

func TestKubectlDynamicWithoutPermission(t *testing.T) {
	client, config := startDynamicServer(t, true, "--authorization-mode=RBAC")
	ns := framework.CreateNamespaceOrDie(client, "kubectl-dynamic-rbac", t)
	defer framework.DeleteNamespaceOrDie(client, ns, t)
	pod := createRunningPod(t, client, ns.Name, dynamicNode)
	rule := func(resource string) rbacv1.PolicyRule {
		return rbachelper.NewRule("get", "patch").Groups("").Resources(resource).RuleOrDie()
	}
	grantInNamespace(t, client, ns.Name, "reader", []rbacv1.PolicyRule{rule("pods")})
	grantInNamespace(t, client, ns.Name, "writer", []rbacv1.PolicyRule{rule("pods"), rule("pods/dynamic")})

	add := []string{"add", pod.Name, "w", "--image=image"}
	if _, _, err := kubectlDynamic(t, config, ns.Name, append(add, "--as=reader")...); err == nil || !strings.Contains(err.Error(), "grant the patch verb on pods/dynamic") {
		t.Errorf("got error %v, want an error that names the missing permission", err)
	}
	if _, _, err := kubectlDynamic(t, config, ns.Name, append(add, "--as=writer")...); err != nil {
		t.Error(err)
	}
}

func TestKubectlDynamicWithFeatureDisabled(t *testing.T) {
	client, config := startDynamicServer(t, false)
	ns := framework.CreateNamespaceOrDie(client, "kubectl-dynamic-off", t)
	defer framework.DeleteNamespaceOrDie(client, ns, t)
	pod := createRunningPod(t, client, ns.Name, "")
	if _, _, err := kubectlDynamic(t, config, ns.Name, "add", pod.Name, "w", "--image=image"); err == nil || !strings.Contains(err.Error(), "enable the DynamicContainers feature gate") {
		t.Errorf("got error %v, want an error that names the feature gate", err)
	}
}
