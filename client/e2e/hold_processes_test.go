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
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	admissionv1 "k8s.io/api/admissionregistration/v1"
	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"dynamic-containers/client/dynamiccontainers"
	"dynamic-containers/client/e2e/framework"
)

func TestOutputOfAFilterIsComplete(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	pod := f.Start(framework.NewPod("main"))
	// The filter begins only after the command has exited.
	const filtered = `exec > >(while kill -0 $$ 2>/dev/null; do sleep 0.01; done; exec awk '{ printf "%%-%ds\n", $0 }'); seq 100`
	widths := map[int]time.Duration{9: 0}
	if f.HasHeldCommands() {
		// This output fills all buffers, and the reader stalls for longer than any wait of the holder.
		widths[299999] = 15 * time.Second
	}
	for width, delay := range widths {
		var stdout countingWriter
		cmd := shellCommand(fmt.Sprintf(filtered, width))
		cmd.Stdout = &stallingWriter{&stdout, delay}
		cmd.Trace.Warning = func(err error) { t.Error(err) }
		if _, err := dynamiccontainers.NewForConfigOrDie(f.Config).Run(t.Context(), pod, cmd); err != nil || stdout.bytes != 100*(width+1) {
			t.Errorf("got %d bytes and error %v, want 100 lines of %d bytes", stdout.bytes, err, width+1)
		}
	}
}

func TestRunWarnsAboutKilledWriters(t *testing.T) {
	f, pod := startHeldPod(t)
	f.expectRun(outcome{stdout: "a\n", stderr: warningLine(dynamiccontainers.ErrOutputCut)}, pod, imageFlag, "--", "sh", "-c", "sleep 3600 & echo a")
	// The holder cannot tell a reload from the stop signal.
	f.expectPlugin(0, "output may be missing", "run", pod.Name, imageFlag, "--", "sh", "-c", "trap 'n=1' HUP; kill -HUP 1; until [ $n ]; do sleep 0.1; done; sleep 3600 &")
	f.expectRun(outcome{stdout: "a\n"}, pod, imageFlag, "--", "sh", "-c", "sleep 3600 >/dev/null 2>&1 & echo a")
}

func TestCancellationSignalsAToolOnce(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	pod := f.startPodWithLongGracePeriod()
	const tool = `sh -c 'trap "echo signal; n=1" TERM; sleep 1; echo started; until [ $n ]; do sleep 0.1; done; sleep 3'`
	for _, script := range []string{
		`trap 'sleep 1; kill $tool' TERM; ` + tool + ` & tool=$!; wait $tool; wait $tool`,
		tool + "; echo next",
	} {
		ctx, cancel := context.WithCancel(t.Context())
		var stdout bytes.Buffer
		cmd := shellCommand(script)
		cmd.Stdout = cancelingWriter{&stdout, cancel}
		if _, err := dynamiccontainers.NewForConfigOrDie(f.Config).Run(ctx, pod, cmd); !errors.Is(err, context.Canceled) || stdout.String() != "started\nsignal\n" {
			t.Errorf("%s: got the output %q and error %v, want one signal", script, &stdout, err)
		}
		cancel()
	}
}

func TestOrphansAreReaped(t *testing.T) {
	for _, sharePIDs := range []bool{false, true} {
		t.Run(fmt.Sprint("sharePIDs=", sharePIDs), func(t *testing.T) {
			f, pod := startHeldPod(t, func(pod *v1.Pod) { pod.Spec.ShareProcessNamespace = &sharePIDs })
			const step = `pid=$(sleep 3600 >/dev/null & echo $!); kill $pid; for i in $(seq 300); do kill -0 $pid 2>/dev/null || exit 0; sleep 0.1; done; exit 1`
			f.expectRun(outcome{}, pod, imageFlag, "--", "sh", "-c", step)
		})
	}
}

func TestProcessOneHasTheVariablesOfTheContainer(t *testing.T) {
	f, pod := startHeldPod(t)
	f.expectRun(outcome{stdout: "A=1\n1GiB\n"}, pod, imageFlag, "--env=A=1", "--env=GOMEMLIMIT=1GiB", "--",
		"sh", "-c", `tr '\0' '\n' </proc/1/environ | grep -e ^A= -e ^GOMEMLIMIT=; echo $GOMEMLIMIT`)
}

// The runtime executes a container's first word while it has CAP_DAC_OVERRIDE.
func TestRunAdvisesLogsIfOnlyTheRuntimeMayExecuteAFile(t *testing.T) {
	f, pod := startHeldPod(t, func(pod *v1.Pod) {
		pod.Spec.Volumes = []v1.Volume{{Name: "data"}}
		pod.Spec.Containers[0].VolumeMounts = []v1.VolumeMount{{Name: "data", MountPath: "/data"}}
	})
	f.kubectl("exec", pod.Name, "--", "sh", "-c", "cd /data; mkdir -m 700 private; for f in true false private/true; do cp /bin/busybox $f; done; chmod 700 true; chmod 644 false")
	for _, tc := range []struct {
		file, capabilities string
		helps              bool
	}{{"true", "{}", true}, {"private/true", "{}", true}, {"true", "{drop: [ALL]}", false}, {"false", "{}", false}} {
		run := func(streams string) (string, int) {
			definition := "securityContext: {runAsUser: 1234, capabilities: " + tc.capabilities + "}"
			_, stderr, exitCode := f.plugin(definition, "run", pod.Name, imageFlag, streams, "--volume-mount=data:/data", "-f", "-", "--", "/data/"+tc.file)
			return stderr, exitCode
		}
		if stderr, exitCode := run("--streams=exact"); exitCode != 126 || strings.Contains(stderr, "--streams=logs") != tc.helps {
			t.Errorf("%+v: got exit code %d:\n%s", tc, exitCode, stderr)
		}
		if stderr, exitCode := run("--streams=logs"); (exitCode == 0) != tc.helps {
			t.Errorf("%+v: with logs, got exit code %d:\n%s", tc, exitCode, stderr)
		}
	}
}

// Starting that many commands would take minutes, so a dry run adds copies of a real one.
func TestTwoHundredCommandsFitInAPod(t *testing.T) {
	f, pod := startHeldPod(t)
	command, stderr := f.startScript(pod, "echo started; until [ -e /dev/shm/exit ]; do sleep 0.1; done")
	pod = f.Get(pod)
	var copies []v1.Container
	for i := range 199 {
		copies = append(copies, *dynamiccontainers.FindContainer(pod.Spec.Containers, "w"))
		copies[i].Name = fmt.Sprintf("run-%05d", i)
	}
	full := pod.DeepCopy()
	full.Spec.Containers = append(full.Spec.Containers, copies...)
	for _, c := range copies {
		for _, prefix := range []string{dynamiccontainers.ExpiryAnnotationPrefix, dynamiccontainers.ReadinessExemptAnnotationPrefix} {
			full.Annotations[prefix+c.Name] = pod.Annotations[prefix+"w"]
		}
	}
	if _, err := (dynamiccontainers.Client{Pods: f.Client.CoreV1(), DryRun: true}).Update(t.Context(), pod, full); err != nil {
		t.Errorf("%.1000v", err)
	}
	f.kubectl("exec", pod.Name, "--container=main", "--", "touch", "/dev/shm/exit")
	f.expectExit(command, stderr, 0)
}

func TestPolicySeesTheCommand(t *testing.T) {
	f, pod := startHeldPod(t)
	// docs/operations/admission.md has this expression.
	const deniesShells = `object.spec.containers.all(c, oldObject.spec.containers.exists(old, old.name == c.name) ||
		!(c.?command.orValue([]).filter(word, word != '/dev/kubelet-hold') + c.?args.orValue([]))[?0].orValue('').matches('(^|/)(sh|bash)$'))`
	api, meta := f.Client.AdmissionregistrationV1(), metav1.ObjectMeta{Name: f.Namespace}
	createForTest(f, api.ValidatingAdmissionPolicies(), &admissionv1.ValidatingAdmissionPolicy{ObjectMeta: meta, Spec: admissionv1.ValidatingAdmissionPolicySpec{
		MatchConstraints: &admissionv1.MatchResources{
			NamespaceSelector: &metav1.LabelSelector{MatchLabels: map[string]string{v1.LabelMetadataName: f.Namespace}},
			ResourceRules:     admissionRule("UPDATE", "pods/dynamic"),
		},
		Validations: []admissionv1.Validation{{Expression: deniesShells, Message: "no shells"}},
	}})
	createForTest(f, api.ValidatingAdmissionPolicyBindings(), &admissionv1.ValidatingAdmissionPolicyBinding{ObjectMeta: meta, Spec: admissionv1.ValidatingAdmissionPolicyBindingSpec{
		PolicyName: meta.Name, ValidationActions: []admissionv1.ValidationAction{admissionv1.Deny},
	}})
	f.Eventually("the policy", func() bool {
		_, stderr, _ := f.plugin("", "add", pod.Name, "w", imageFlag, "--dry-run=server", "--", "sh")
		return strings.Contains(stderr, "no shells")
	})
	f.expectRun(outcome{stdout: "a\n"}, pod, imageFlag, "--", "echo", "a")
	f.expectPlugin(125, "no shells", "run", pod.Name, imageFlag, "--", "sh", "-c", "echo a")
	f.expectPlugin(125, "no shells", "run", pod.Name, imageFlag, "--command=false", "--", "sh", "-c", "echo a")
}

func TestHeldCommandNeedsNoPrivileges(t *testing.T) {
	securityContext := &v1.SecurityContext{
		RunAsNonRoot: new(true), RunAsUser: new(int64(1234)), ReadOnlyRootFilesystem: new(true), AllowPrivilegeEscalation: new(false),
		Capabilities: &v1.Capabilities{Drop: []v1.Capability{"ALL"}}, SeccompProfile: &v1.SeccompProfile{Type: v1.SeccompProfileTypeRuntimeDefault},
	}
	f, pod := startHeldPod(t, func(pod *v1.Pod) {
		pod.Spec.Containers[0].SecurityContext = securityContext
		pod.Spec.Containers[0].Resources.Requests = v1.ResourceList{v1.ResourceMemory: resource.MustParse("16Mi")}
	})
	data, err := json.Marshal(map[string]any{"securityContext": securityContext})
	f.Must(err)
	definition := string(data)
	f.kubectl("label", "--overwrite", "namespace", f.Namespace, "pod-security.kubernetes.io/enforce=restricted")
	run := []string{"run", pod.Name, imageFlag, "--timeout=" + framework.Timeout.String(), "--limits=memory=16Mi", "-f", "-", "--"}
	if stdout, stderr, exitCode := f.plugin(definition, append(run, "id", "-u")...); stdout != "1234\n" || exitCode != 0 {
		t.Errorf("got exit code %d and the output %q:\n%s", exitCode, stdout, stderr)
	}
	if _, stderr, exitCode := f.plugin(definition, append(run, "dd", "if=/dev/zero", "of=/dev/null", "bs=64M", "count=1")...); exitCode != 137 {
		t.Errorf("got exit code %d, want an OOM kill:\n%s", exitCode, stderr)
	}
}
