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
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	v1 "k8s.io/api/core/v1"
	"sigs.k8s.io/yaml"

	"dynamic-containers/client/dynamiccontainers"
	"dynamic-containers/client/e2e/framework"
)

const (
	haproxyExample = "../examples/haproxy/"
	// notHAProxy exits before it binds a port, because it does not know HAProxy's flags.
	notHAProxy = agnhost
)

// kubectl runs kubectl, and returns its output. The test fails if the command fails.
func (f *fixture) kubectl(args ...string) string {
	f.T.Helper()
	output, err := f.Command("kubectl", args...).CombinedOutput()
	if err != nil {
		f.T.Fatalf("kubectl %v: %v\n%s", args, err, output)
	}
	return string(output)
}

// expectPlugin runs kubectl-dynamic. The test fails unless the exit code is wantExitCode, and the
// regular expression wantOutput matches stdout followed by stderr.
func (f *fixture) expectPlugin(wantExitCode int, wantOutput string, args ...string) {
	f.T.Helper()
	stdout, stderr, exitCode := f.plugin("", args...)
	if exitCode != wantExitCode || !regexp.MustCompile(wantOutput).MatchString(stdout+stderr) {
		f.T.Fatalf("%v: got exit code %d, want %d and output %q:\n%s%s", args, exitCode, wantExitCode, wantOutput, stdout, stderr)
	}
}

// sidecarFiles writes a version of the example's sidecar as a PodTemplate and as a container.
// Consecutive versions differ in their image and health port.
func sidecarFiles(f *fixture, version int) (templateFile, containerFile string) {
	data, err := os.ReadFile(haproxyExample + "proxy.yaml")
	f.Must(err)
	text := strings.ReplaceAll(string(data), "proxy-1", fmt.Sprint("proxy-", version))
	if version%2 == 0 {
		text = strings.NewReplacer("haproxy:2.6", "haproxy:3.0", "8404", "8405").Replace(text)
	}
	var template v1.PodTemplate
	f.Must(yaml.UnmarshalStrict([]byte(text), &template))
	container, err := yaml.Marshal(template.Template.Spec.Containers[0])
	f.Must(err)
	dir := f.T.TempDir()
	templateFile = filepath.Join(dir, "template.yaml")
	containerFile = filepath.Join(dir, "container.yaml")
	f.Must(os.WriteFile(templateFile, []byte(text), 0o600))
	f.Must(os.WriteFile(containerFile, container, 0o600))
	return templateFile, containerFile
}

// applySidecar sets the sidecar of new pods, and waits until admission adds it.
func applySidecar(f *fixture, version int) {
	template, _ := sidecarFiles(f, version)
	f.kubectl("apply", "-f", template)
	f.Eventually("the policy to add the sidecar", func() bool {
		output, _ := f.Command("kubectl", "run", "test", "--image=none", "--labels=example.com/sidecar=proxy", "--dry-run=server", "-o=yaml",
			`--overrides={"spec":{"volumes":[{"name":"haproxy-config"},{"name":"haproxy-socket"}]}}`).Output()
		return strings.Contains(string(output), fmt.Sprint("name: proxy-", version))
	})
}

func scaleShop(f *fixture, replicas int) []v1.Pod {
	f.kubectl("scale", "deployment/shop", fmt.Sprint("--replicas=", replicas))
	f.kubectl("rollout", "status", "deployment/shop", "--timeout=3m")
	return f.List("app=shop")
}

// TestHAProxy validates that the Service of client/examples/haproxy loses no request while
// containers are added to its pods. It needs the images from 'hack/build.sh haproxy'.
func TestHAProxy(t *testing.T) {
	framework.SkipIfShort(t)
	const upgrades, runs, replicas = 20, 50, 5
	cluster := newFixture(t)
	if !cluster.hasPatchedKubelet() {
		t.Skip("requires the patched kubelet; with that of Kubernetes 1.38, an addition takes the pod out of its Service")
	}
	cluster.kubectl("apply", "-f", haproxyExample+"policy.yaml")
	defer cluster.kubectl("delete", "-f", haproxyExample+"policy.yaml")
	deploy := func(t *testing.T, replicas int) (*fixture, []v1.Pod) {
		f := newFixture(t)
		applySidecar(f, 1)
		f.kubectl("apply", "-f", haproxyExample+"shop.yaml")
		return f, scaleShop(f, replicas)
	}
	swap := func(f *fixture, version int, flags ...string) []string {
		_, container := sidecarFiles(f, version)
		return append([]string{"swap", "deployment/shop", fmt.Sprint("proxy-", version-1), fmt.Sprint("proxy-", version), "-f", container, "--min-ready=1s"}, flags...)
	}

	t.Run("one replica", func(t *testing.T) {
		f, pods := deploy(t, 1)
		pod := &pods[0]
		f.kubectl("create", "poddisruptionbudget", "shop", "--selector=app=shop", "--min-available=1")
		defer startLoad(f, "shop", 1).expectNoFailure(1)
		last := upgrades + 1
		for version := 2; version <= last; version++ {
			f.expectPlugin(0, "replaced by", swap(f, version)...)
		}
		f.expectPlugin(1, "keeps running", swap(f, last+1, "--image="+notHAProxy)...)
		for i := range runs {
			f.expectPlugin(i%2, "^hello\n(?s:.*)using pod/"+pod.Name, "run", "deployment/shop", "--image="+framework.Busybox, "--", "sh", "-c", fmt.Sprint("echo hello; exit ", i%2))
		}
		f.expectPlugin(125, "ErrImagePull|ImagePullBackOff", "run", pod.Name, "--image="+framework.MissingImage, "--", "true")

		f.expectPlugin(0, "^pod/.* added\n"+regexp.QuoteMeta(f.exemptionWarning())+"$", "add", pod.Name, "crashing", "--image="+framework.Busybox, "--readiness-exempt", "--", "false")
		f.Eventually("a restart", func() bool {
			status := dynamiccontainers.FindStatus(f.Get(pod), "crashing")
			return status != nil && status.RestartCount > 0 && !status.Ready
		})
		for want, args := range map[string][]string{
			"1":     {"get", "poddisruptionbudget/shop", "-o=jsonpath={.status.currentHealthy}"},
			" 1/1 ": {"get", "deployment/shop"},
			" 2/3 ": {"get", "pods"},
		} {
			f.Eventually(fmt.Sprintf("%q in the output of kubectl %v", want, args), func() bool { return strings.Contains(f.kubectl(args...), want) })
		}
		f.expectPlugin(0, "removed", "remove", pod.Name, "crashing", "--wait")

		f.expectContainers(pod, "app", fmt.Sprint("proxy-", last))
		f.ExpectUntouched(pod, "app")
		for key := range f.Get(pod).Annotations {
			if strings.HasPrefix(key, dynamiccontainers.ReadinessExemptAnnotationPrefix) {
				t.Errorf("the pod still has the annotation %s", key)
			}
		}
	})

	t.Run("several replicas", func(t *testing.T) {
		f, pods := deploy(t, replicas)
		defer startLoad(f, "shop", replicas).expectNoFailure(replicas)
		f.expectPlugin(0, fmt.Sprintf("pod %d of %d", replicas, replicas), swap(f, 2, "--max-concurrency=2")...)
		applySidecar(f, 2)
		for _, pod := range scaleShop(f, replicas+1) {
			f.expectContainers(&pod, "app", "proxy-2")
		}
		for _, pod := range pods {
			f.ExpectUntouched(&pod, "app")
		}
	})

	// With the policy installed, admission must also allow restoring a sidecar that was removed.
	t.Run("rollback after the removal", func(t *testing.T) {
		f, pods := deploy(t, 1)
		applySidecar(f, 2)
		f.expectPlugin(1, "rolled back to container proxy-1", swap(f, 2, "--in-place", "--image="+notHAProxy)...)
		f.expectPlugin(0, "container proxy-1(-swap-.....)? replaced by proxy-2", swap(f, 2)...)
		f.ExpectUntouched(&pods[0], "app")
	})
}
