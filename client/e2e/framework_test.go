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
// CLIENT_KUBECONFIG names. hack/testing/client.sh runs these tests.
package e2e

import (
	"bytes"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	v1 "k8s.io/api/core/v1"

	"dynamic-containers/client/dynamiccontainers"
	"dynamic-containers/client/e2e/framework"
	"dynamic-containers/client/internal/apiserver"
)

// agnhost has the same shell as busybox.
const agnhost = "registry.k8s.io/e2e-test-images/agnhost:2.66.1"

// fixture adds the helpers for the plugin.
type fixture struct{ *framework.Fixture }

func newFixture(t testing.TB) *fixture {
	t.Helper()
	return &fixture{framework.New(t)}
}

// exemptionWarning returns the line that the plugin prints if it exempts a container on Kubernetes
// 1.38. With this project's API server, it returns "".
func (f *fixture) exemptionWarning() string {
	identity, err := apiserver.Identify(f.T.Context(), f.Client.Discovery())
	f.Must(err)
	if identity.IsPatched() {
		return ""
	}
	return "warning: Kubernetes " + identity.GitVersion + " cannot exempt containers from pod readiness; on a node with that version, a pod leaves its Services while an added container is not ready\n"
}

// hasPatchedKubelet returns true if the nodes run this project's kubelet.
func (f *fixture) hasPatchedKubelet() bool {
	return strings.Contains(f.kubectl("get", "nodes", "-o=jsonpath={..kubeletVersion}"), "+dynamic")
}

// waitFor waits for a container to reach the milestone, ignoring failures.
func (f *fixture) waitFor(pod *v1.Pod, name string, milestone dynamiccontainers.Milestone) *v1.Pod {
	f.T.Helper()
	f.Eventually("container "+name, func() bool {
		pod = f.Get(pod)
		reached, _ := milestone(pod, name)
		return reached
	})
	return pod
}

// expectContainers checks the names in the current spec of the pod.
func (f *fixture) expectContainers(pod *v1.Pod, want ...string) {
	f.T.Helper()
	if diff := cmp.Diff(want, framework.ContainerNames(f.Get(pod))); diff != "" {
		f.T.Errorf("unexpected containers (-want +got):\n%s", diff)
	}
}

// plugin runs kubectl-dynamic until it exits.
func (f *fixture) plugin(stdin string, args ...string) (stdout, stderr string, exitCode int) {
	f.T.Helper()
	command := f.Command("kubectl-dynamic", args...)
	var out, errOut bytes.Buffer
	command.Stdin = strings.NewReader(stdin)
	command.Stdout = &out
	command.Stderr = &errOut
	if err := command.Run(); command.ProcessState == nil {
		f.T.Fatal(err)
	}
	return out.String(), errOut.String(), command.ProcessState.ExitCode()
}
