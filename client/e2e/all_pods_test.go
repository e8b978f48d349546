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
	"slices"
	"testing"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"dynamic-containers/client/e2e/framework"
)

// sleeperArgs ends the arguments of a container that idles and exits on SIGTERM.
var sleeperArgs = append([]string{"--"}, framework.Sleeper("").Command...)

// expectReplicasWith checks how many pods of the Deployment web have the container.
func (f *fixture) expectReplicasWith(name string, want int) {
	f.T.Helper()
	pods := slices.DeleteFunc(f.List("app=web"), func(pod v1.Pod) bool { return !slices.Contains(framework.ContainerNames(&pod), name) })
	if len(pods) != want {
		f.T.Errorf("%d pods have container %s, want %d", len(pods), name, want)
	}
}

func TestAllPodsUnderLoad(t *testing.T) {
	framework.SkipIfShort(t)
	t.Parallel()
	f := newFixture(t)
	pod := framework.NewPod()
	pod.Spec.Containers = []v1.Container{{Name: "main", Image: agnhost, Args: []string{"netexec"}, ReadinessProbe: &v1.Probe{
		TCPSocket: &v1.TCPSocketAction{Port: intstr.FromInt32(8080)}, PeriodSeconds: 1, TimeoutSeconds: 10,
	}}}
	f.deploy(3, pod, nil)
	f.kubectl("expose", "deployment/web", "--port=8080", "--type=NodePort")
	f.kubectl("create", "poddisruptionbudget", "web", "--selector=app=web", "--max-unavailable=1")
	load := startLoad(f, "web", 3)

	// The container is ready only after a while, and its pod is not Ready until then.
	definition := "readinessProbe: {exec: {command: ['true']}, initialDelaySeconds: 2, periodSeconds: 1, timeoutSeconds: 10}"
	add := append([]string{"add", "deployment/web", "exporter", "--all-pods", "-f", "-", imageFlag, slowNodeFlag}, sleeperArgs...)
	if stdout, stderr, exitCode := f.plugin(definition, add...); exitCode != 0 {
		t.Fatalf("got exit code %d:\n%s%s", exitCode, stdout, stderr)
	}
	f.expectReplicasWith("exporter", 3)
	f.expectPlugin(0, "^(pod/\\S+ container exporter removed\n){3}", "remove", "-l", "app=web", "exporter", slowNodeFlag)
	f.expectReplicasWith("exporter", 0)
	load.expectNoFailure(2)
}

func TestAllPods(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	// Admission changes each added container.
	f.apply("{apiVersion: v1, kind: LimitRange, metadata: {name: defaults}, spec: {limits: [{type: Container, defaultRequest: {cpu: 1m}}]}}")
	f.Eventually("the LimitRange to apply", func() bool {
		pod, err := f.Pods.Create(t.Context(), framework.NewPod("main"), metav1.CreateOptions{DryRun: []string{metav1.DryRunAll}})
		return err == nil && len(pod.Spec.Containers[0].Resources.Requests) > 0
	})
	pods := f.deploy(3, f.restrictedPod(), nil)
	add := func(name string, flags ...string) []string {
		return slices.Concat([]string{"add", "deployment/web", name, "--like=main", "--volume=emptydir:/scratch", slowNodeFlag}, flags, sleeperArgs)
	}

	f.expectPlugin(0, "using pod/.*use --all-pods", add("shipper")...)
	f.expectPlugin(0, "^pod/\\S+ container shipper unchanged\n(pod/\\S+ container shipper added.*\n){2}(?s:.*)new replicas follow", add("shipper", "--all-pods")...)
	f.expectPlugin(1, "already exists.*differs in env;", add("shipper", "--all-pods", "--env=A=b")...)
	f.expectPlugin(1, "differs in its exemption", add("shipper", "--all-pods", "--readiness-exempt=false")...)

	f.expectPlugin(1, "3 pods of deployment/web have container shipper.*--all-pods", "remove", "deployment/web", "shipper")
	f.expectReplicasWith("shipper", 3)
	f.expectPlugin(0, "removed", "remove", pods[0].Name, "shipper")
	f.expectPlugin(0, "removed", "remove", pods[2].Name, "shipper")
	f.expectPlugin(0, "^pod/"+pods[1].Name+" container shipper removed", "remove", "deployment/web", "shipper")
	f.expectPlugin(0, "^(pod/\\S+ unchanged\n){3}", "remove", "deployment/web", "shipper", "--all-pods")

	crash := []string{"add", "-l", "app=web", "crash", "--like=main", slowNodeFlag, "--", "sh", "-c", "sleep 1; exit 1"}
	for range 2 {
		f.expectPlugin(1, "Done: <none>\nNot started: \\S+, \\S+\n$", crash...)
		f.expectReplicasWith("crash", 1)
	}
}

// The selector of the Deployment web also matches the older pod, which kubectl would prefer.
func TestCommandsUseOnlyPodsOfTheWorkload(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.apply(`{apiVersion: apps/v1, kind: Deployment, metadata: {name: canary}, spec: {selector: {matchLabels: {app: web, track: canary}},
  template: {metadata: {labels: {app: web, track: canary}}, spec: ` + sleepers + `}}}`)
	f.kubectl("rollout", "status", "deployment/canary", slowNodeFlag)
	f.deploy(1, framework.NewPod("main"), nil)
	f.expectPlugin(0, "^web-", "run", "deployment/web", "--like=main", slowNodeFlag, "--", "hostname")
	f.expectPlugin(1, `pod web-\S+ has no container "sidecar"`, "remove", "deployment/web", "sidecar")
	f.expectReplicasWith("sidecar", 1)
}
