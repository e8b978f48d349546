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

// Package docs tests the documentation: hack/test-docs.sh runs the commands of its pages on a cluster.
package docs

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// web is the pod that pages speak of which do not create one.
const web = `
apiVersion: v1
kind: Pod
metadata: {name: web, labels: {app: web}}
spec:
  terminationGracePeriodSeconds: 1
  volumes: [{name: data, emptyDir: {}}]
  containers:
  - name: main
    image: registry.k8s.io/e2e-test-images/busybox:1.37.0-2
    command: [sh, -c, "echo hello >/tmp/index.html; httpd -f -p 8080 -h /tmp"]
    resources: {requests: {cpu: 10m}}
  - {name: proxy, image: "registry.k8s.io/e2e-test-images/agnhost:2.66.1"}
`

// proxy is the container in the file that docs/tasks/upgrade-sidecar.md speaks of.
const proxy = `
image: registry.k8s.io/e2e-test-images/agnhost:2.66.1
args: [netexec, --http-port=8082, --udp-port=-1]
readinessProbe: {httpGet: {port: 8082}, periodSeconds: 1}
`

// examples are what the pages name and nobody has, and what is there.
var examples = strings.NewReplacer(
	"--image=busybox", "--image=registry.k8s.io/e2e-test-images/busybox:1.37.0-2",
	"--image=worker:1.2", "--image=registry.k8s.io/e2e-test-images/agnhost:2.66.1",
	"--image=proxy:v2", "--image=registry.k8s.io/e2e-test-images/agnhost:2.66.1",
	"--image=proxy:2", "--image=registry.k8s.io/e2e-test-images/agnhost:2.66.1",
	"--namespace=team", "--namespace=$NAMESPACE",
	"proxy=proxy:2", "proxy=registry.k8s.io/e2e-test-images/agnhost:2.66.1",
	"/usr/local/bin/", ".",
	"/path/to/this/repository", "$PWD",
	"hack/local-up-cluster.sh", `"$LOCAL_UP_CLUSTER"`,
	"kubectl apply --namespace=monitoring -f -", "kubectl label --local -f - a=b -o json | jq --exit-status .spec | promtool check rules",
)

// codeBlock matches the blocks that are run, and the manifests.
var codeBlock = regexp.MustCompile("(?ms)^( *)```(bash|yaml)\n(.*?)^ *```$")

// TestCommands runs the code blocks of each page that are marked as bash, one after another, and applies those that are
// marked as yaml. It passes if none of the commands fails.
func TestCommands(t *testing.T) {
	// Not KUBECONFIG, which is that of the user.
	if os.Getenv("DOCS_KUBECONFIG") == "" {
		t.Skip("run by hack/test-docs.sh, on a cluster")
	}
	root, err := filepath.Abs("../..")
	if err != nil {
		t.Fatal(err)
	}
	pages, err := filepath.Glob(filepath.Join(root, "docs", "*.md"))
	if err != nil {
		t.Fatal(err)
	}
	for _, page := range append(pages, filepath.Join(root, "README.md")) {
		text, err := os.ReadFile(page)
		if err != nil {
			t.Fatal(err)
		}
		var blocks []string
		for _, block := range codeBlock.FindAllStringSubmatch(string(text), -1) {
			commands := strings.ReplaceAll("\n"+block[3], "\n"+block[1], "\n")
			if block[2] == "yaml" {
				commands = apply(commands)
			}
			blocks = append(blocks, examples.Replace(commands))
		}
		name := strings.TrimSuffix(filepath.Base(page), ".md")
		// That page has a way for each situation, and others go on where they were.
		if name != "sidecar-upgrade" && len(blocks) > 0 {
			blocks = []string{strings.Join(blocks, "\n")}
		}
		for i, commands := range blocks {
			t.Run(fmt.Sprintf("%s-%d", strings.ToLower(name), i), func(t *testing.T) { run(t, root, commands) })
		}
	}
}

// apply returns the command that applies the manifest, and waits for its pods.
func apply(manifest string) string {
	command := "kubectl apply -f - <<'MANIFEST'" + manifest + "MANIFEST\n"
	switch {
	case strings.Contains(manifest, "\nkind: Pod\n"):
		command += "kubectl wait --for=condition=Ready pod --all --timeout=5m\n"
	case strings.Contains(manifest, "\nkind: Deployment\n"):
		command += "kubectl rollout status deployment --timeout=5m\n"
	}
	return command
}

// run runs the commands in a namespace with the pod web, and in a folder with the files that the pages speak of.
func run(t *testing.T, root, commands string) {
	dir, namespace := t.TempDir(), "docs-"+strings.ToLower(filepath.Base(t.Name()))
	for name, content := range map[string]string{"web.yaml": web, "proxy.yaml": proxy, "proxy-2.yaml": "name: proxy-2" + proxy, "go.mod": "module controller\n"} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for _, name := range []string{"_output", "docs", "test"} {
		if err := os.Symlink(filepath.Join(root, name), filepath.Join(dir, name)); err != nil {
			t.Fatal(err)
		}
	}
	shell := func(script string) {
		t.Helper()
		// Unlike a context, timeout also ends what the shell has started.
		cmd := exec.CommandContext(t.Context(), "timeout", "--verbose", "--kill-after=5s", "6m", "bash", "-o", "errexit", "-o", "nounset", "-o", "pipefail", "-c", script)
		cmd.Dir = dir
		cmd.Env = append(os.Environ(), "KUBECONFIG="+filepath.Join(dir, "kubeconfig"), "NAMESPACE="+namespace)
		if output, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%v\n%s\n%s", err, script, output)
		}
	}
	// Also after a failure: its pods would take the room of the next page's.
	defer shell(`kubectl delete namespace "$NAMESPACE" --wait=false --ignore-not-found`)
	shell(fmt.Sprintf(`cp '%s' kubeconfig
		kubectl create namespace "$NAMESPACE"
		kubectl config set-context --current --namespace="$NAMESPACE"
		until kubectl get serviceaccount default; do sleep 0.1; done
		kubectl apply -f web.yaml
		kubectl wait --for=condition=Ready pod/web --timeout=5m`, os.Getenv("DOCS_KUBECONFIG")))
	shell(commands)
}
