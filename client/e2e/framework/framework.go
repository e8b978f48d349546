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

// Package framework has the helpers of the tests that run against the cluster that
// CLIENT_KUBECONFIG names.
package framework

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp" //nolint:depguard // Only tests import this package.
	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/kubernetes"
	corev1client "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"

	"dynamic-containers/client/dynamiccontainers"
	"dynamic-containers/client/internal/apiserver"
)

const (
	// Busybox is an image with a shell.
	Busybox = "registry.k8s.io/e2e-test-images/busybox:1.37.0-2"
	// Pause is an image without a shell.
	Pause = "registry.k8s.io/pause:3.10.2"
	// MissingImage fails to pull without any traffic leaving the node.
	MissingImage = "127.0.0.1:1/missing:1"
	// Timeout limits each wait. It is generous because the node can be busy.
	Timeout = 3 * time.Minute
)

// Fixture gives a test its own namespace.
type Fixture struct {
	T         testing.TB
	Config    *rest.Config
	Client    kubernetes.Interface
	Namespace string
	Pods      corev1client.PodInterface
}

// New creates a namespace that is deleted after the test. It skips the test if there is no
// cluster.
func New(t testing.TB) *Fixture {
	t.Helper()
	// KUBECONFIG might point to one of the user's own clusters.
	kubeconfig := os.Getenv("CLIENT_KUBECONFIG")
	if kubeconfig == "" {
		t.Skip("requires a cluster; run hack/testing/client.sh")
	}
	f := &Fixture{T: t}
	config, err := clientcmd.BuildConfigFromFlags("", kubeconfig)
	f.Must(err)
	config.QPS = -1
	f.Config = config
	f.Client, err = kubernetes.NewForConfig(config)
	f.Must(err)
	namespace, err := f.Client.CoreV1().Namespaces().Create(t.Context(), &v1.Namespace{
		GenerateName: "client-", Labels: map[string]string{"pod-security.kubernetes.io/enforce": "baseline"}}, metav1.CreateOptions{})
	f.Must(err)
	f.Namespace, f.Pods = namespace.Name, f.Client.CoreV1().Pods(namespace.Name)
	t.Cleanup(func() {
		f.Must(f.Client.CoreV1().Namespaces().Delete(context.Background(), f.Namespace, metav1.DeleteOptions{}))
	})
	f.Eventually("the default service account", func() bool {
		_, err := f.Client.CoreV1().ServiceAccounts(f.Namespace).Get(t.Context(), "default", metav1.GetOptions{})
		return err == nil
	})
	return f
}

// SkipIfShort leaves a test to 'make test-client'. Call it in a test that generates load, waits for
// a real timeout, or has many slow cases, because 'make test' has a time limit.
func SkipIfShort(t testing.TB) {
	t.Helper()
	if testing.Short() {
		t.Skip("slow; omit -short")
	}
}

// Must fails the test if err is not nil.
func (f *Fixture) Must(err error) {
	f.T.Helper()
	if err != nil {
		f.T.Fatal(err)
	}
}

// Eventually polls the condition, and fails the test after Timeout.
func (f *Fixture) Eventually(what string, condition func() bool) {
	f.T.Helper()
	err := wait.PollUntilContextTimeout(f.T.Context(), 100*time.Millisecond, Timeout, true, func(context.Context) (bool, error) { return condition(), nil })
	if err != nil {
		f.T.Fatalf("waiting for %s: %v", what, err)
	}
}

// HasHeldCommands returns true if Run uses kubelet-hold instead of the script.
func (f *Fixture) HasHeldCommands() bool {
	f.T.Helper()
	identity, err := apiserver.Identify(f.T.Context(), f.Client.Discovery())
	f.Must(err)
	nodes, err := f.Client.CoreV1().Nodes().List(f.T.Context(), metav1.ListOptions{})
	f.Must(err)
	return identity.IsPatched() && slices.ContainsFunc(nodes.Items, func(node v1.Node) bool { return slices.Contains(node.Status.DeclaredFeatures, "HeldCommands") })
}

// Start creates the pod and waits for it to become ready.
func (f *Fixture) Start(pod *v1.Pod) *v1.Pod {
	f.T.Helper()
	pod, err := f.Pods.Create(f.T.Context(), pod, metav1.CreateOptions{})
	f.Must(err)
	f.Eventually("pod "+pod.Name+" to become ready", func() bool { pod = f.Get(pod); return IsReady(pod) })
	return pod
}

// Get returns the current version of the pod.
func (f *Fixture) Get(pod *v1.Pod) *v1.Pod {
	f.T.Helper()
	pod, err := f.Pods.Get(f.T.Context(), pod.Name, metav1.GetOptions{})
	f.Must(err)
	return pod
}

// List returns the pods that match the label selector.
func (f *Fixture) List(selector string) []v1.Pod {
	f.T.Helper()
	pods, err := f.Pods.List(f.T.Context(), metav1.ListOptions{LabelSelector: selector})
	f.Must(err)
	return pods.Items
}

// ExpectUntouched checks that neither the pod nor the named containers have restarted, compared
// with the earlier version of the pod in the before argument.
func (f *Fixture) ExpectUntouched(before *v1.Pod, containers ...string) {
	f.T.Helper()
	identity := func(pod *v1.Pod) []any {
		values := []any{pod.UID, pod.Status.PodIP, pod.Status.Phase}
		for _, name := range containers {
			status := dynamiccontainers.FindStatus(pod, name)
			values = append(values, status.ContainerID, status.RestartCount)
		}
		return values
	}
	if diff := cmp.Diff(identity(before), identity(f.Get(before))); diff != "" {
		f.T.Errorf("pod %s was disrupted (-before +after):\n%s", before.Name, diff)
	}
}

// Command returns a command that runs a binary from GO_OUT in the test's namespace.
func (f *Fixture) Command(binary string, args ...string) *exec.Cmd {
	f.T.Helper()
	ctx, cancel := context.WithTimeout(f.T.Context(), 2*Timeout)
	f.T.Cleanup(cancel)
	// Insert --namespace as the second argument, because it must follow the __complete subcommand and
	// precede "--".
	command := exec.CommandContext(ctx, filepath.Join(os.Getenv("GO_OUT"), binary), slices.Insert(slices.Clone(args), 1, "--namespace="+f.Namespace)...)
	command.Env = append(os.Environ(), "KUBECONFIG="+os.Getenv("CLIENT_KUBECONFIG"))
	return command
}

// ContainerNames returns the names of the regular containers in the spec.
func ContainerNames(pod *v1.Pod) []string {
	var names []string
	for _, container := range pod.Spec.Containers {
		names = append(names, container.Name)
	}
	return names
}

// IsReady returns true if the pod is Ready.
func IsReady(pod *v1.Pod) bool {
	return slices.ContainsFunc(pod.Status.Conditions, func(c v1.PodCondition) bool { return c.Type == v1.PodReady && c.Status == v1.ConditionTrue })
}

// Sleeper returns a container that idles and exits on SIGTERM.
func Sleeper(name string) v1.Container {
	return v1.Container{Name: name, Image: Busybox, Command: []string{"sh", "-c", "trap 'exit 0' TERM; sleep 86400 & wait"}}
}

// NewPod returns a pod with a generated name, and a Sleeper for each of the names.
func NewPod(containers ...string) *v1.Pod {
	pod := &v1.Pod{GenerateName: "pod-", Spec: v1.PodSpec{TerminationGracePeriodSeconds: new(int64(1))}}
	for _, name := range containers {
		pod.Spec.Containers = append(pod.Spec.Containers, Sleeper(name))
	}
	return pod
}
