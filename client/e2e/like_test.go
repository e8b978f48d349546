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
	"strings"
	"testing"

	v1 "k8s.io/api/core/v1"
	"sigs.k8s.io/yaml"

	"dynamic-containers/client/dynamiccontainers"
	"dynamic-containers/client/e2e/framework"
)

// restrictedPod restricts the namespace, and returns a pod whose container main has a variable, a
// mount and a working directory.
func (f *fixture) restrictedPod() *v1.Pod {
	f.kubectl("label", "namespace", f.Namespace, "--overwrite", "pod-security.kubernetes.io/enforce=restricted")
	pod := framework.NewPod("main")
	pod.Spec.Volumes = []v1.Volume{{Name: "data", EmptyDir: &v1.EmptyDirVolumeSource{}}}
	f.Must(yaml.Unmarshal([]byte(`
env: [{name: DATABASE, value: shop}]
workingDir: /data
volumeMounts: [{name: data, mountPath: /data}]
securityContext: {runAsUser: 1000, runAsNonRoot: true, allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}, seccompProfile: {type: RuntimeDefault}}`), &pod.Spec.Containers[0]))
	return pod
}

func TestLike(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	pod := f.Start(f.restrictedPod())
	f.Eventually("the denial by Pod Security", func() bool {
		_, _, exitCode := f.plugin("", "add", pod.Name, "w", imageFlag, "--dry-run=server")
		return exitCode != 0
	})
	f.expectPlugin(125, "violates PodSecurity.*use --like=main", "run", pod.Name, imageFlag, "--", "true")
	f.expectPlugin(1, "violates PodSecurity.*use --like=main", "add", pod.Name, "w", imageFlag)

	f.kubectl("exec", pod.Name, "--", "sh", "-c", "echo shared >file")
	f.expectPlugin(0, "^shop 1000 shared\n", "run", pod.Name, "--like=main", "--", "sh", "-c", "echo $DATABASE $(id -u) $(cat file)")
	f.expectPlugin(0, "^test\n", "run", pod.Name, "--like=main", "--image="+agnhost, "--env=DATABASE=test", "--volume=emptydir:/data", "--", "sh", "-c", "echo $DATABASE; ls")
	f.expectPlugin(125, "put a command after --", "run", pod.Name, "--like=main")
	f.expectPlugin(0, "container pause added", "add", pod.Name, "pause", "--like=main", "--image="+framework.Pause, "--wait")
}

func TestLikeRunsTheImageOfTheContainer(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	registry := startRegistry(f, "")
	stable, _ := registry.push("stable", "busybox")
	pod := framework.NewPod("main")
	pod.Spec.Containers[0].Image, pod.Spec.Containers[0].ImagePullPolicy = stable, v1.PullAlways
	pod = f.Start(pod)
	// The next release has no shell.
	registry.push("stable", "pause")

	f.expectPlugin(0, "^running release\n", "run", pod.Name, "--like=main", "--", "sh", "-c", "echo running release")
	add := slices.Concat([]string{"add", pod.Name, "worker", "--like=main", "--wait"}, sleeperArgs)
	f.expectPlugin(0, "container worker added", add...)
	pod = f.Get(pod)
	if got, want := dynamiccontainers.FindStatus(pod, "worker").ImageID, dynamiccontainers.FindStatus(pod, "main").ImageID; got != want {
		t.Errorf("got the image %s, want %s", got, want)
	}
	f.expectPlugin(0, "^pause.c ", "run", pod.Name, "--like=main", "--image="+stable, "--streams=logs", "--", "/pause", "-v")
}

func TestLikeTakesTheUserOfTheImage(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	pod := f.restrictedPod()
	app := &pod.Spec.Containers[0]
	files := f.hostFiles("busybox")
	files["/etc/passwd"] = []byte("app:x:1234:5678::/:/bin/sh\n")
	app.Image = startRegistry(f, "").pushFiles("app", files, map[string]any{"User": "1234"})
	app.Command, app.SecurityContext.RunAsUser = []string{"/bin/busybox", "sleep", "3600"}, nil
	pod = f.Start(pod)
	if dynamiccontainers.FindStatus(pod, "main").User == nil {
		t.Skip("requires a runtime that reports the user")
	}

	f.expectPlugin(0, "^1234:5678\n", "run", pod.Name, "--like=main", imageFlag, "--", "sh", "-c", "echo $(id -u):$(id -g) | tee file")
	if got := f.kubectl("exec", pod.Name, "--", "/bin/busybox", "sh", "-c", "echo more >>file && /bin/busybox id -g"); strings.TrimSpace(got) != "5678" {
		t.Errorf("the application has the group %s", got)
	}
}

func TestLikeExpandsTheVariablesOfTheFile(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	pod := framework.NewPod("main")
	pod.Spec.Containers[0].Env = []v1.EnvVar{{Name: "URL", Value: "old"}, {Name: "DSN", Value: "$(URL)/shop"}, {Name: "OPTIONS", Value: "-a"}}
	pod = f.Start(pod)
	file := f.writeDefinition(`env: [{name: PASSWORD, value: secret}, {name: URL, value: "admin:$(PASSWORD)"}, {name: OPTIONS, value: $(OPTIONS) -b}]`)
	f.expectPlugin(0, "^admin:secret/shop -a -b\n", "run", pod.Name, "--like=main", "-f", file, "--", "sh", "-c", "echo $DSN $OPTIONS")
	f.expectPlugin(125, "use --env=PATH=", "run", pod.Name, "--like=main", "--env=PATH-", "--", "true")
}

func TestErrorsNameTheResourceFlags(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	start := func(spec string) string {
		pod := framework.NewPod("main")
		f.Must(yaml.Unmarshal([]byte(spec), &pod.Spec))
		return f.Start(pod).Name
	}
	guaranteed := start(`containers: [{name: main, image: "` + framework.Pause + `", command: null, resources: {limits: {cpu: 50m, memory: 32Mi}}}]`)
	f.expectPlugin(125, "--requests and --limits", "run", guaranteed, imageFlag, "--", "true")
	memory := f.writeDefinition("env: [{name: MEMORY, valueFrom: {resourceFieldRef: {resource: limits.memory, divisor: 1Mi}}}]")
	f.expectPlugin(0, "^32\n", "run", guaranteed, imageFlag, "--like=main", "-f", memory, "--", "sh", "-c", "echo $MEMORY")
	f.expectPlugin(0, `^{"cpu":"50m","memory":"64Mi"}`, "add", guaranteed, "w", imageFlag, "--like=main", "--limits=memory=64Mi",
		"--dry-run=server", "-o=jsonpath={.spec.containers[1].resources.requests}")
	f.expectPlugin(1, "--requests and --limits", "add", guaranteed, "w", imageFlag, "--limits=memory=32Mi")

	shared := start(`resources: {requests: {memory: 64Mi}, limits: {memory: 256Mi}}`)
	f.expectPlugin(125, "use --requests=memory=0", "run", shared, imageFlag, "--limits=memory=128Mi", "--", "true")
	f.expectPlugin(0, "", "run", shared, imageFlag, "--limits=memory=128Mi", "--requests=memory=0", "--", "true")
}
