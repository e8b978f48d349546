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

// The tests in this file roll back a native sidecar from each state in which a bad version can be
// stuck.

import (
	"testing"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"dynamic-containers/client/e2e/framework"
)

// istioProbe goes through the sidecar, as a probe that Istio has rewritten does.
var istioProbe = v1.ProbeHandler{HTTPGet: &v1.HTTPGetAction{Path: "/passwd", Port: intstr.FromInt32(15020)}}

// newIstioPod returns a pod whose sidecar has Istio's startup probe. The sidecar serves in busybox,
// and runs the script in agnhost.
func newIstioPod(inAgnhost string) *v1.Pod {
	pod := framework.NewPod("main")
	pod.Spec.InitContainers = []v1.Container{{
		Name: "istio-proxy", Image: framework.Busybox, Command: byImage("httpd -f -p 15020 -h /etc", inAgnhost),
		RestartPolicy: new(v1.ContainerRestartPolicyAlways),
		StartupProbe:  &v1.Probe{ProbeHandler: istioProbe, PeriodSeconds: 1, FailureThreshold: 600},
	}}
	return pod
}

// This test does not run in parallel, because the default liveness probe can fail 5 seconds after
// the rollback has begun.
func TestSwapRollsBackASidecarThatNeverStartsUp(t *testing.T) {
	framework.SkipIfShort(t)
	f := newFixture(t)
	if !f.canDiscard() {
		t.Skip("requires this project's kubelet")
	}
	pod := newIstioPod("sleep 3600")
	pod.Spec.Containers[0].LivenessProbe = &v1.Probe{ProbeHandler: istioProbe}
	pod = f.Start(pod)

	f.expectPlugin(1, "not ready within 15s.*rolled back to container istio-proxy with image "+framework.Busybox+"\n",
		"swap", pod.Name, "istio-proxy", "--image="+agnhost, "--timeout=40s")

	f.expectSwapped(pod, framework.Busybox)
}

func TestSwapRollsBackAStuckSidecar(t *testing.T) {
	framework.SkipIfShort(t)
	t.Parallel()
	const rolledBack = "rolled back to container istio-proxy with image " + framework.Busybox
	const noPlaceholder = "--skip-placeholders=pull"
	for name, tc := range map[string]struct {
		script, hook string
		flags        []string
		want         string
		// waits is true if "kubectl set image" would wait too.
		waits bool
	}{
		"crash loop": {script: "exit 1", want: "exit code is 1 .*" + rolledBack + "\n"},
		"failed pull": {
			script: "true", flags: []string{"--image=" + framework.MissingImage, noPlaceholder, "--timeout=30s"},
			want: rolledBack + "\n",
		},
		"startup probe without a placeholder": {
			script: "sleep 3600", flags: []string{noPlaceholder}, waits: true,
			want: "warning: a rollback of container istio-proxy can take up to 10m1s(?s:.*)which is not ready: .*startup probe",
		},
		"postStart hook": {
			script: "sleep 3600", hook: "sleep 120", waits: true,
			want: "which is not ready: .*postStart hook",
		},
		"postStart hook without a placeholder": {
			script: "sleep 3600", hook: "sleep 120", flags: []string{noPlaceholder}, waits: true,
			want: "which is not ready: .*postStart hook",
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newFixture(t)
			if !f.canDiscard() {
				t.Skip("requires this project's kubelet")
			}
			pod := newIstioPod(tc.script)
			if tc.hook != "" {
				pod.Spec.InitContainers[0].Lifecycle = &v1.Lifecycle{PostStart: &v1.LifecycleHandler{Exec: &v1.ExecAction{Command: byImage("true", tc.hook)}}}
			}
			pod = f.Start(pod)
			swap := []string{"swap", pod.Name, "istio-proxy", "--image=" + agnhost}
			if tc.waits {
				swap = append(swap, "--timeout=15s")
			}

			f.expectPlugin(1, tc.want, append(swap, tc.flags...)...)

			if !tc.waits {
				f.expectSwapped(pod, framework.Busybox)
			} else if image := f.Get(pod).Spec.InitContainers[0].Image; image != framework.Busybox {
				t.Errorf("the spec has the image %s, want the old one", image)
			}
		})
	}
}
