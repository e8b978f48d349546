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
	"regexp"
	"slices"
	"strings"
	"testing"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	"dynamic-containers/client/dynamiccontainers"
	"dynamic-containers/client/e2e/framework"
)

// createSecret creates a Secret whose only key and value are its name.
func (f *fixture) createSecret(name string) {
	secret := &v1.Secret{Name: name, StringData: map[string]string{name: name}}
	_, err := f.Client.CoreV1().Secrets(f.Namespace).Create(f.T.Context(), secret, metav1.CreateOptions{})
	f.Must(err)
}

// expectOriginalVolumes checks that the pod has the same volumes as before, and waits until the
// status lists no others.
func (f *fixture) expectOriginalVolumes(before *v1.Pod) {
	f.T.Helper()
	if volumes := f.Get(before).Spec.Volumes; len(volumes) != len(before.Spec.Volumes) {
		f.T.Errorf("got volumes %v, want %v", volumes, before.Spec.Volumes)
	}
	f.Eventually("the unmount of the volumes", func() bool {
		statuses, err := dynamiccontainers.GetVolumeStatuses(f.T.Context(), f.Client.CoreV1().RESTClient(), before)
		f.Must(err)
		return len(statuses) == len(before.Spec.Volumes)
	})
}

func TestPluginBringsVolumes(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	spec := framework.NewPod("main")
	spec.Spec.AutomountServiceAccountToken = new(false)
	pod := f.Start(spec)
	f.createSecret("mine")
	succeed := func(args ...string) string {
		t.Helper()
		stdout, stderr, exitCode := f.plugin("", args...)
		if exitCode != 0 {
			t.Fatalf("%v exited with %d: %s", args, exitCode, stderr)
		}
		return stdout
	}

	if out := succeed("run", pod.Name, imageFlag, "--volume=secret:mine:/secret", "--volume=memory:1Mi:/scratch", "--volume=image:"+framework.Pause+":/image", "--",
		"sh", "-c", "touch /scratch/a && ls /image/pause && cat /secret/mine"); out != "/image/pause\nmine" {
		t.Errorf("got output %q", out)
	}
	f.expectOriginalVolumes(pod)

	// The plugin retries an image without a shell in a second container.
	succeed("run", pod.Name, "--image="+framework.Pause, "--streams=auto", "--volume=emptydir:/scratch", "--", "/pause", "-v")
	f.expectOriginalVolumes(pod)

	succeed("add", pod.Name, "w", imageFlag, "--volume=secret:mine:/secret", "--wait", "--", "sleep", "3600")
	f.Eventually("the volume in the list", func() bool {
		return regexp.MustCompile(`dynamic-volume-\w+ +HostMounted +secret:mine +w:/secret\n`).MatchString(succeed("list", pod.Name))
	})
	if out := succeed("list", pod.Name, "-o=jsonpath={.status.volumeStatuses[*].hostPhase}"); out != "HostMounted" {
		t.Errorf("got phases %q, want HostMounted", out)
	}
	succeed("remove", pod.Name, "w")
	f.expectOriginalVolumes(pod)
}

func TestClientManagesVolumes(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	pod := f.Start(framework.NewPod("main"))
	client := dynamiccontainers.Client{Pods: f.Client.CoreV1(), FieldManager: "test"}
	withScratch := func(name string) (dynamiccontainers.Client, v1.Container) {
		container := framework.Sleeper(name)
		return client.WithVolumes(dynamiccontainers.Mount(&container, "/scratch", v1.VolumeSource{EmptyDir: &v1.EmptyDirVolumeSource{}})), container
	}

	applier, applied := withScratch("applied")
	_, err := applier.Apply(t.Context(), pod, applied)
	f.Must(err)
	f.waitFor(pod, "applied", dynamiccontainers.Started)
	_, err = client.Apply(t.Context(), pod)
	f.Must(err)
	f.expectOriginalVolumes(pod)

	// A shared volume is removed with its last container, even if the caller's pod is stale.
	adder, first := withScratch("first")
	stale, err := adder.Add(t.Context(), pod, first)
	f.Must(err)
	second := first
	second.Name = "second"
	_, err = client.Add(t.Context(), pod, second)
	f.Must(err)
	_, err = client.Remove(t.Context(), stale, "first")
	f.Must(err)
	f.waitFor(pod, "second", dynamiccontainers.Started)
	_, err = client.Remove(t.Context(), pod, "second")
	f.Must(err)
	f.expectOriginalVolumes(pod)
}

func TestWarmPoolClaimsDoNotShareVolumes(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	pool := newPool(f, 1, labels.Set{"app": "warm"})
	before := f.List("app=warm")[0]
	for _, name := range []string{"alice", "bob"} {
		f.createSecret(name)
		workload := v1.Container{Name: name, Image: framework.Busybox, Command: []string{"sh", "-c", "touch /scratch/" + name + "; ls /secret /scratch"}}
		volumes := []v1.Volume{
			dynamiccontainers.Mount(&workload, "/secret", v1.VolumeSource{Secret: &v1.SecretVolumeSource{SecretName: name}}),
			dynamiccontainers.Mount(&workload, "/scratch", v1.VolumeSource{EmptyDir: &v1.EmptyDirVolumeSource{}}),
		}
		pod, err := pool.Claim(t.Context(), workload, volumes...)
		f.Must(err)
		f.waitFor(pod, name, dynamiccontainers.Exited)
		log, err := f.Pods.GetLogs(pod.Name, &v1.PodLogOptions{Container: name}).DoRaw(t.Context())
		f.Must(err)
		if want := []string{"/scratch:", name, "/secret:", name}; !slices.Equal(strings.Fields(string(log)), want) || pod.UID != before.UID {
			t.Errorf("pod %s has the files %q, want %q in pod %s", pod.Name, log, want, before.Name)
		}
		f.Must(pool.Release(t.Context(), pod, name))
	}
	f.expectOriginalVolumes(&before)
}
