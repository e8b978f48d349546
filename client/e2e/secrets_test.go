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
	"fmt"
	"strings"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"dynamic-containers/client/dynamiccontainers"
	"dynamic-containers/client/e2e/framework"
)

func TestLateSecret(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	pod := f.Start(framework.NewPod("main", "old-1", "old-2"))
	if !f.hasPatchedKubelet() {
		t.Skip("requires the patched kubelet, which retries a first start early")
	}
	const readSecret = "envFrom: [{secretRef: {name: %s}}]"

	for name, args := range map[string][]string{
		"run":     {"run", pod.Name, "run", imageFlag, "-f", "-", "--", "sh", "-c", `test "$TOKEN" = late`},
		"add":     {"add", pod.Name, "add", imageFlag, "-f", "-", "--wait", "--", "sleep", "3600"},
		"overlap": {"swap", pod.Name, "old-1", "overlap", imageFlag, "-f", "-", "--min-ready=1s", "--", "sleep", "3600"},
		"replace": {"swap", pod.Name, "old-2", "replace", "--in-place", imageFlag, "-f", "-", "--min-ready=1s", "--", "sleep", "3600"},
	} {
		command := f.Command("kubectl-dynamic", args...)
		var output strings.Builder
		command.Stdin, command.Stdout, command.Stderr = strings.NewReader(fmt.Sprintf(readSecret, name)), &output, &output
		f.Must(command.Start())
		f.Eventually("the failed start", func() bool {
			status := dynamiccontainers.FindStatus(f.Get(pod), name)
			return status != nil && status.State.Waiting != nil && status.State.Waiting.Reason == "CreateContainerConfigError"
		})
		// On a busy machine, starting kubectl can take longer than the command waits for the Secret.
		secret := &v1.Secret{Name: name, StringData: map[string]string{"TOKEN": "late"}}
		_, err := f.Client.CoreV1().Secrets(f.Namespace).Create(t.Context(), secret, metav1.CreateOptions{})
		f.Must(err)
		if err := command.Wait(); err != nil {
			t.Errorf("%s: got %v, want success:\n%s", name, err, &output)
		}
	}

	began := time.Now()
	_, stderr, exitCode := f.plugin(fmt.Sprintf(readSecret, "absent"), "run", pod.Name, imageFlag, "-f", "-", "--", "true")
	t.Logf("run failed after %v", time.Since(began))
	if exitCode != 125 || strings.Count(stderr, `secret "absent" not found`) != 2 {
		t.Errorf("got exit code %d, want 125, and the name of the Secret in the progress and the error:\n%s", exitCode, stderr)
	}
}

// This is the recipe in docs/tasks/recipes.md.
func TestPullSecretThatIsCreatedLater(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	registry := startRegistry(f, "user:password")
	image, _ := registry.push("private", "busybox")
	pod := framework.NewPod("main")
	pod.Spec.ImagePullSecrets = []v1.LocalObjectReference{{Name: "registry"}}
	pod = f.Start(pod)
	f.expectPlugin(125, "ErrImagePull|ImagePullBackOff", "run", pod.Name, "--image="+image, "--", "true")

	host, _, _ := strings.Cut(image, "/")
	_, err := f.Client.CoreV1().Secrets(f.Namespace).Create(t.Context(), &v1.Secret{
		Name:       "registry",
		Type:       v1.SecretTypeDockerConfigJson,
		StringData: map[string]string{v1.DockerConfigJsonKey: fmt.Sprintf(`{"auths": {%q: {"username": "user", "password": "password"}}}`, host)},
	}, metav1.CreateOptions{})
	f.Must(err)

	// The first tag is in its pull backoff.
	image, _ = registry.push("later", "busybox")
	f.expectPlugin(0, "^private\n", "run", pod.Name, "--image="+image, "--", "echo", "private")
}
