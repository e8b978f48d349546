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

// Package e2e tests the library, the plugin and the examples against the cluster that
// CLIENT_KUBECONFIG names. hack/test-client.sh runs these tests.
package e2e

import (
	"bytes"
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/kubernetes"
	corev1client "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/utils/ptr"

	"dynamic-containers/client/dynamiccontainers"
)

const (
	busybox = "registry.k8s.io/e2e-test-images/busybox:1.37.0-2"
	// agnhost has the same shell as busybox.
	agnhost = "registry.k8s.io/e2e-test-images/agnhost:2.66.1"
	// pause has no shell.
	pause = "registry.k8s.io/pause:3.10.2"
	// missingImage fails to pull without any traffic leaving the node.
	missingImage = "127.0.0.1:1/missing:1"
	// timeout limits each wait. It is generous because the node can be busy.
	timeout = 3 * time.Minute
)

// fixture gives a test its own namespace.
type fixture struct {
	t         testing.TB
	client    kubernetes.Interface
	namespace string
	pods      corev1client.PodInterface
}

// newFixture creates a namespace that is deleted after the test. It skips the test if there is no
// cluster.
func newFixture(t testing.TB) *fixture {
	t.Helper()
	// KUBECONFIG might point to one of the user's own clusters.
	kubeconfig := os.Getenv("CLIENT_KUBECONFIG")
	if kubeconfig == "" {
		t.Skip("requires a cluster; run hack/test-client.sh")
	}
	f := &fixture{t: t}
	config, err := clientcmd.BuildConfigFromFlags("", kubeconfig)
	f.must(err)
	config.QPS = -1
	f.client, err = kubernetes.NewForConfig(config)
	f.must(err)
	namespace, err := f.client.CoreV1().Namespaces().Create(t.Context(), &v1.Namespace{ObjectMeta: metav1.ObjectMeta{
		GenerateName: "client-", Labels: map[string]string{"pod-security.kubernetes.io/enforce": "baseline"},
	}}, metav1.CreateOptions{})
	f.must(err)
	f.namespace, f.pods = namespace.Name, f.client.CoreV1().Pods(namespace.Name)
	t.Cleanup(func() {
		f.must(f.client.CoreV1().Namespaces().Delete(context.Background(), f.namespace, metav1.DeleteOptions{}))
	})
	f.eventually("the default service account", func() bool {
		_, err := f.client.CoreV1().ServiceAccounts(f.namespace).Get(t.Context(), "default", metav1.GetOptions{})
		return err == nil
	})
	return f
}

func (f *fixture) must(err error) {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err)
	}
}

// eventually polls the condition, and fails the test after the timeout.
func (f *fixture) eventually(what string, condition func() bool) {
	f.t.Helper()
	err := wait.PollUntilContextTimeout(f.t.Context(), 100*time.Millisecond, timeout, true, func(context.Context) (bool, error) { return condition(), nil })
	if err != nil {
		f.t.Fatalf("waiting for %s: %v", what, err)
	}
}

// exemptionWarning returns the line that the plugin prints if it exempts a container on Kubernetes
// 1.38. With this project's API server, it returns "".
func (f *fixture) exemptionWarning() string {
	info, err := f.client.Discovery().ServerVersion()
	f.must(err)
	if strings.Contains(info.GitVersion, "+dynamic") {
		return ""
	}
	return "warning: Kubernetes " + info.GitVersion + " cannot exempt containers from pod readiness; on a node with that version, a pod leaves its Services while an added container is not ready\n"
}

// sleeper returns a container that idles and exits on SIGTERM.
func sleeper(name string) v1.Container {
	return v1.Container{Name: name, Image: busybox, Command: []string{"sh", "-c", "trap 'exit 0' TERM; sleep 86400 & wait"}}
}

func newPod(containers ...string) *v1.Pod {
	pod := &v1.Pod{ObjectMeta: metav1.ObjectMeta{GenerateName: "pod-"}, Spec: v1.PodSpec{TerminationGracePeriodSeconds: ptr.To[int64](1)}}
	for _, name := range containers {
		pod.Spec.Containers = append(pod.Spec.Containers, sleeper(name))
	}
	return pod
}

// start creates the pod and waits for it to become ready.
func (f *fixture) start(pod *v1.Pod) *v1.Pod {
	f.t.Helper()
	pod, err := f.pods.Create(f.t.Context(), pod, metav1.CreateOptions{})
	f.must(err)
	f.eventually("pod "+pod.Name+" to become ready", func() bool { pod = f.get(pod); return isReady(pod) })
	return pod
}

func (f *fixture) get(pod *v1.Pod) *v1.Pod {
	f.t.Helper()
	pod, err := f.pods.Get(f.t.Context(), pod.Name, metav1.GetOptions{})
	f.must(err)
	return pod
}

func (f *fixture) list(selector string) []v1.Pod {
	f.t.Helper()
	pods, err := f.pods.List(f.t.Context(), metav1.ListOptions{LabelSelector: selector})
	f.must(err)
	return pods.Items
}

// waitFor waits for a container to reach the milestone, ignoring failures.
func (f *fixture) waitFor(pod *v1.Pod, name string, milestone dynamiccontainers.Milestone) *v1.Pod {
	f.t.Helper()
	f.eventually("container "+name, func() bool {
		pod = f.get(pod)
		reached, _ := milestone(pod, name)
		return reached
	})
	return pod
}

// expectContainers checks the names in the current spec of the pod.
func (f *fixture) expectContainers(pod *v1.Pod, want ...string) {
	f.t.Helper()
	if diff := cmp.Diff(want, containerNames(f.get(pod))); diff != "" {
		f.t.Errorf("unexpected containers (-want +got):\n%s", diff)
	}
}

// expectUntouched checks that neither the pod nor the named containers have restarted, compared
// with the earlier version of the pod in the before argument.
func (f *fixture) expectUntouched(before *v1.Pod, containers ...string) {
	f.t.Helper()
	identity := func(pod *v1.Pod) []any {
		values := []any{pod.UID, pod.Status.PodIP, pod.Status.Phase}
		for _, name := range containers {
			status := dynamiccontainers.FindStatus(pod, name)
			values = append(values, status.ContainerID, status.RestartCount)
		}
		return values
	}
	if diff := cmp.Diff(identity(before), identity(f.get(before))); diff != "" {
		f.t.Errorf("pod %s was disrupted (-before +after):\n%s", before.Name, diff)
	}
}

// command returns a command that runs a binary from GO_OUT in the test's namespace.
func (f *fixture) command(binary string, args ...string) *exec.Cmd {
	f.t.Helper()
	ctx, cancel := context.WithTimeout(f.t.Context(), 2*timeout)
	f.t.Cleanup(cancel)
	// Insert --namespace as the second argument, because it must follow the __complete subcommand and
	// precede "--".
	command := exec.CommandContext(ctx, filepath.Join(os.Getenv("GO_OUT"), binary), slices.Insert(slices.Clone(args), 1, "--namespace="+f.namespace)...)
	command.Env = append(os.Environ(), "KUBECONFIG="+os.Getenv("CLIENT_KUBECONFIG"))
	return command
}

// plugin runs kubectl-dynamic until it exits.
func (f *fixture) plugin(stdin string, args ...string) (stdout, stderr string, exitCode int) {
	f.t.Helper()
	command := f.command("kubectl-dynamic", args...)
	var out, errOut bytes.Buffer
	command.Stdin = strings.NewReader(stdin)
	command.Stdout = &out
	command.Stderr = &errOut
	if err := command.Run(); command.ProcessState == nil {
		f.t.Fatal(err)
	}
	return out.String(), errOut.String(), command.ProcessState.ExitCode()
}

func containerNames(pod *v1.Pod) []string {
	var names []string
	for _, container := range pod.Spec.Containers {
		names = append(names, container.Name)
	}
	return names
}

func isReady(pod *v1.Pod) bool {
	return slices.ContainsFunc(pod.Status.Conditions, func(c v1.PodCondition) bool { return c.Type == v1.PodReady && c.Status == v1.ConditionTrue })
}
