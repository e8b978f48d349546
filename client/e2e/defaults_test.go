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
	"strings"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"dynamic-containers/client/dynamiccontainers"
	"dynamic-containers/client/e2e/framework"
)

// slowNodeFlag replaces the default timeout, because the node can be busy.
var slowNodeFlag = "--timeout=" + framework.Timeout.String()

func (f *fixture) requireExemptions() {
	f.T.Helper()
	if !f.canDiscard() {
		f.T.Skip("Kubernetes 1.38 has no exemptions")
	}
}

// serveOneReplica starts a pod that has the containers and serves port 8080, and the Service web.
func (f *fixture) serveOneReplica(containers ...v1.Container) *v1.Pod {
	f.T.Helper()
	pod := framework.NewPod()
	pod.Labels, pod.Spec.Containers = map[string]string{"app": "web"}, containers
	f.apply(`{apiVersion: v1, kind: Service, metadata: {name: web}, spec: {type: NodePort, selector: {app: web}, ports: [{port: 8080}]}}`)
	return f.Start(pod)
}

func TestAddExemptsByDefault(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	pod := f.Start(framework.NewPod("main"))
	probe := f.writeDefinition(`readinessProbe: {exec: {command: ["true"]}}`)
	for flags, want := range map[string]bool{
		"":                             true,
		"--readiness-exempt=false":     false,
		"--port=80":                    false,
		"--port=80 --readiness-exempt": true,
		"-f " + probe:                  false,
	} {
		args := append([]string{"add", pod.Name, "w", imageFlag, "--dry-run=server", "-o=jsonpath={.metadata.annotations}"}, strings.Fields(flags)...)
		stdout, stderr, exitCode := f.plugin("", args...)
		if got := strings.Contains(stdout, dynamiccontainers.ReadinessExemptAnnotationPrefix+"w"); exitCode != 0 || got != want {
			t.Errorf("%q: got exit code %d and the annotations %s, want exempt=%t:\n%s", flags, exitCode, stdout, want, stderr)
		}
	}
}

func TestAddKeepsThePodInService(t *testing.T) {
	f := newFixture(t)
	f.requireExemptions()
	pod := f.serveOneReplica(v1.Container{
		Name: "main", Image: agnhost, Args: []string{"netexec", "--http-port=8080", "--udp-port=-1"},
		ReadinessProbe: &v1.Probe{PeriodSeconds: 1, TimeoutSeconds: 30, TCPSocket: &v1.TCPSocketAction{Port: intstr.FromInt32(8080)}},
	})
	defer startLoad(f, "web", 1).expectNoFailure(1)

	f.expectPlugin(0, "added", "add", pod.Name, "task", imageFlag, "--restart=Never", "--", "true")
	f.expectPlugin(0, "added", "add", pod.Name, "crashing", imageFlag, "--", "false")
	f.expectPlugin(0, "added", "add", pod.Name, "broken", "--image="+framework.MissingImage)
	f.waitFor(pod, "task", dynamiccontainers.Exited)
	f.waitFor(pod, "crashing", dynamiccontainers.Exited)
	time.Sleep(reactionTime)
	f.expectPlugin(0, "removed", "remove", pod.Name, "task", "crashing", "broken")
	f.ExpectUntouched(pod, "main")
}

func TestReplacingTheMainContainerKeepsThePodInService(t *testing.T) {
	f := newFixture(t)
	f.requireExemptions()
	// The server is exempt and can expire, so the pod's readiness depends only on main and next.
	pod := f.serveOneReplica(framework.Sleeper("main"))
	client := dynamiccontainers.NewForConfigOrDie(f.Config)
	client.ReadinessExempt = true
	_, err := client.Add(t.Context(), pod, v1.Container{
		Name: "server", Image: agnhost, Args: []string{"netexec", "--http-port=8080", "--udp-port=-1"},
		Env: []v1.EnvVar{dynamiccontainers.ExpiryMarker},
	})
	f.Must(err)
	_, err = client.Renew(t.Context(), pod, "server", time.Now().Add(time.Hour))
	f.Must(err)
	f.waitFor(pod, "server", dynamiccontainers.Started)
	defer startLoad(f, "web", 1).expectNoFailure(1)

	f.expectPlugin(0, "added", "add", pod.Name, "task", imageFlag, "--restart=Never", "--", "true")
	f.waitFor(pod, "task", dynamiccontainers.Exited)
	// The hook keeps the container from running until "remove" has begun.
	slowStart := f.writeDefinition("lifecycle: {postStart: {exec: {command: [sleep, '3']}}}")
	f.expectPlugin(0, "added", "add", pod.Name, "next", imageFlag, "-f", slowStart, "--", "sleep", "3600")
	f.expectPlugin(0, "(?s)container main removed\n.*ends the readiness exemption of container next,", "remove", pod.Name, "main")
	time.Sleep(reactionTime)

	pod = f.Get(pod)
	allocated, err := dynamiccontainers.GetAllocated(t.Context(), f.Client.CoreV1().RESTClient(), pod)
	f.Must(err)
	for name, want := range map[string]bool{"server": true, "task": true, "next": false} {
		if got := dynamiccontainers.HasReadinessExemption(allocated, name); got != want {
			t.Errorf("container %s: got exempt=%t, want %t", name, got, want)
		}
	}
	if !framework.IsReady(pod) {
		t.Errorf("the pod is not Ready: %v", pod.Status.Conditions)
	}
}

// Unlike the tests with a Service, this one needs no exemptions, which Kubernetes 1.38 lacks.
func TestPodIsReadyAfterItsMainContainerIsReplaced(t *testing.T) {
	t.Parallel()
	for _, wait := range []string{"--wait", "--wait=false"} {
		t.Run(wait, func(t *testing.T) {
			t.Parallel()
			f := newFixture(t)
			pod := f.Start(framework.NewPod("main"))
			f.expectPlugin(0, "added", "add", pod.Name, "next", imageFlag, "--", "sleep", "3600")
			f.expectPlugin(0, "ends the readiness exemption of container next,", "remove", pod.Name, "main", wait)
			f.waitFor(pod, "main", dynamiccontainers.Removed)
			f.Eventually("the pod to be Ready", func() bool { return framework.IsReady(f.Get(pod)) })
		})
	}
}

func TestAddWaitsUntilReady(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	pod := f.Start(framework.NewPod("main"))
	probe := f.writeDefinition("readinessProbe: {periodSeconds: 1, timeoutSeconds: 30, exec: {command: [test, -e, /tmp/ready]}}")
	f.expectPlugin(0, "added", "add", pod.Name, "slow", imageFlag, "-f", probe, "--wait=ready", slowNodeFlag, "--", "sh", "-c", "sleep 5; touch /tmp/ready; sleep 3600")
	if !dynamiccontainers.FindStatus(f.Get(pod), "slow").Ready {
		t.Error("the container is not ready")
	}
	f.expectPlugin(0, "added", "add", pod.Name, "never", imageFlag, "-f", probe, "--wait", slowNodeFlag, "--", "sleep", "3600")
	f.expectPlugin(1, "exit code 0 .* before it was ready", "add", pod.Name, "exits", imageFlag, "-f", probe, "--wait=ready", slowNodeFlag, "--", "true")
}

func TestRemoveWaitsByDefault(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	spec := framework.NewPod("main", "writer", "stuck")
	spec.Spec.TerminationGracePeriodSeconds = new(int64(3600))
	const untilTerminated = "; touch /dev/shm/$0; while sleep 0.1; do :; done"
	spec.Spec.Containers[1].Command = []string{"sh", "-c", "trap 'sleep 3; echo flushed >/dev/shm/data; exit' TERM" + untilTerminated, "writer"}
	spec.Spec.Containers[2].Command = []string{"sh", "-c", "trap 'until [ -e /dev/shm/exit ]; do sleep 0.1; done; exit' TERM" + untilTerminated, "stuck"}
	pod := f.Start(spec)
	inMain := func(script string) string { return f.kubectl("exec", pod.Name, "-c", "main", "--", "sh", "-c", script) }
	defer inMain("touch /dev/shm/exit")
	inMain("until [ -e /dev/shm/writer -a -e /dev/shm/stuck ]; do sleep 0.1; done")

	f.expectPlugin(0, `^pod/\S+ container writer removed\n$`, "remove", pod.Name, "writer")
	if got := inMain("cat /dev/shm/data || true"); got != "flushed\n" {
		t.Errorf("got %q, want the last write of the container", got)
	}

	// This container does not terminate until the test ends.
	f.expectPlugin(0, `^pod/\S+ removal of container stuck requested \(dry run\)\n$`, "remove", pod.Name, "stuck", "--dry-run=client")
	f.expectPlugin(0, `^pod/\S+ removal of container stuck requested \(server dry run\)\n$`, "remove", pod.Name, "stuck", "--dry-run=server", "--wait")
	f.expectPlugin(0, `^pod/\S+ removal of container stuck requested\n$`, "remove", pod.Name, "stuck", "--wait=false")
	f.expectPlugin(1, "may still be running: timed out after 1s", "remove", pod.Name, "stuck", "--ignore-not-found", "--timeout=1s")
}

func TestRemoveSucceedsIfThePodCompletes(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	spec := framework.NewPod("main", "helper")
	spec.Spec.RestartPolicy = v1.RestartPolicyNever
	spec.Spec.Containers[0].Command = []string{"true"}
	pod, err := f.Pods.Create(t.Context(), spec, metav1.CreateOptions{})
	f.Must(err)
	f.waitFor(pod, "main", dynamiccontainers.Exited)
	f.waitFor(pod, "helper", dynamiccontainers.Started)
	f.expectPlugin(0, "container helper removed", "remove", pod.Name, "helper")
}

func TestErrorsNameTheFlag(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.requireExemptions()
	pod := f.Start(framework.NewPod("main", "old"))
	file := f.writeDefinition("volumeMounts: [{name: missing, mountPath: /data}]")
	f.expectPlugin(1, "Not found.*use --volume", "add", pod.Name, "new", imageFlag, "-f", file)
	f.expectPlugin(0, "removed", "remove", pod.Name, "old")
	f.expectPlugin(1, "kubectl dynamic remove --discard", "add", pod.Name, "old", imageFlag)
}

func TestRemoveFailsIfTheNextContainerFails(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	pod := f.Start(framework.NewPod("main"))
	f.expectPlugin(0, "added", "add", pod.Name, "broken", "--image="+framework.MissingImage)
	f.expectPlugin(1, "was not updated.*--wait=false", "remove", pod.Name, "main")
	f.expectPlugin(0, "added", "add", pod.Name, "crashing", imageFlag, "--", "false")
	f.waitFor(pod, "crashing", dynamiccontainers.Exited)
	f.expectPlugin(1, "was not updated.*swap --in-place", "remove", pod.Name, "main", "broken")
	f.ExpectUntouched(pod, "main")
}

// This test takes half of the node's memory, so it does not run concurrently with others.
func TestRemoveWaitsForADeferredSuccessor(t *testing.T) {
	f := newFixture(t)
	f.requireExemptions()
	// Two such containers fit the node only if no other pod has a request, and the neighbor has one.
	node, err := f.Client.CoreV1().Nodes().List(t.Context(), metav1.ListOptions{})
	f.Must(err)
	half := resource.NewQuantity(node.Items[0].Status.Allocatable.Memory().Value()/2, resource.BinarySI)
	start := func(request resource.Quantity) *v1.Pod {
		pod := framework.NewPod("main")
		pod.Spec.NodeName = node.Items[0].Name
		pod.Spec.Containers[0].Resources.Requests = v1.ResourceList{v1.ResourceMemory: request}
		return f.Start(pod)
	}
	start(resource.MustParse("16Mi"))
	pod := start(*half)
	f.expectPlugin(0, "added", "add", pod.Name, "next", "--image="+framework.MissingImage, "--requests=memory="+half.String())
	f.expectPlugin(1, "(?s)is deferred.*the removal of container main is complete, but.*(ErrImagePull|ImagePullBackOff)", "remove", pod.Name, "main")
}

func TestErrorNamesTheCauseOfATerminalPhase(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	pod := f.Start(framework.NewPod("main"))
	f.kubectl("patch", "pod", pod.Name, "--patch={\"spec\":{\"activeDeadlineSeconds\":1}}")
	f.Eventually("the pod to fail", func() bool { return f.Get(pod).Status.Phase == v1.PodFailed })
	f.expectPlugin(125, "DeadlineExceeded: Pod was active", "run", pod.Name, imageFlag, "--", "true")
}
