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

// Package docs tests the documentation. hack/testing/docs/run.sh runs these tests against a
// cluster.
package docs

import (
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// placeholders replaces the example values in the pages with values that work in the test.
var placeholders = strings.NewReplacer(
	"/usr/local/bin/", ".",
	"python3 ", "_output/python/bin/python3 ",
	"hack/local-up-cluster.sh", `"$LOCAL_UP_CLUSTER"`,
	"kubectl apply --namespace=monitoring -f -", "kubectl label --local -f - a=b -o json | jq --exit-status .spec | promtool check rules",
)

// codeBlock matches a code block, with its indentation, its language and its content.
var codeBlock = regexp.MustCompile("(?ms)^( *)```(\\w*)\n(.*?)^ *```$")

// blockEnd is the line that the script prints after each code block.
const blockEnd = "=== end of the code block\n"

// parsePage returns a script that runs the page's bash blocks and applies its yaml blocks. It also
// returns the expected output for each of those blocks, which is "" unless a text block follows.
func parsePage(page string) (script string, expected []string) {
	hasRun := false
	for _, block := range codeBlock.FindAllStringSubmatch(page, -1) {
		language, content := block[2], strings.ReplaceAll("\n"+block[3], "\n"+block[1], "\n")
		if language == "text" && hasRun {
			expected[len(expected)-1] = content
		}
		if hasRun = language == "bash" || language == "yaml"; !hasRun {
			continue
		}
		if language == "yaml" {
			content = apply(content)
		}
		script += placeholders.Replace(content) + "echo " + blockEnd
		expected = append(expected, "")
	}
	return script, expected
}

// requireCluster skips the test if there is no cluster, and returns the root of the repository.
func requireCluster(t *testing.T) string {
	// KUBECONFIG might point to one of the user's own clusters.
	if os.Getenv("DOCS_KUBECONFIG") == "" {
		t.Skip("requires a cluster; run hack/testing/docs/run.sh")
	}
	root, err := filepath.Abs("../../..")
	if err != nil {
		t.Fatal(err)
	}
	return root
}

// demoPod creates the pod that 'make demo' leaves running, which the README's examples use.
const demoPod = "```bash\n" + `kubectl run demo --image=registry.k8s.io/e2e-test-images/busybox:1.37.0-2 -- sleep 3600
kubectl wait --for=condition=Ready pod/demo --timeout=5m` + "\n```\n"

// walkthroughs returns the texts whose commands a reader runs in one shell, by name. Each page is
// one such text, except that the recipes are independent of each other.
func walkthroughs(t *testing.T, root string) map[string]string {
	t.Helper()
	read := func(path string) string {
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		return string(text)
	}
	pages, err := filepath.Glob(filepath.Join(root, "docs", "*", "*.md"))
	if err != nil || len(pages) == 0 {
		t.Fatalf("found no pages in the subdirectories of docs (error: %v)", err)
	}
	texts := map[string]string{
		"readme": demoPod + read(filepath.Join(root, "README.md")),
		"mcp":    read(filepath.Join(root, "integrations", "mcp", "README.md")),
	}
	for _, page := range pages {
		name := strings.TrimSuffix(filepath.Base(page), ".md")
		if name != "recipes" {
			texts[name] = read(page)
			continue
		}
		for recipe := range strings.SplitSeq(read(page), "\n## ") {
			heading, _, _ := strings.Cut(recipe, "\n")
			texts[strings.ReplaceAll(strings.ToLower(heading), " ", "-")] = recipe
		}
	}
	return texts
}

// TestCommands runs each walkthrough as one script. The test fails if any command fails, or if the
// output of a code block differs from the text block that follows it.
func TestCommands(t *testing.T) {
	root := requireCluster(t)
	texts := walkthroughs(t, root)
	for _, name := range slices.Sorted(maps.Keys(texts)) {
		script, expected := parsePage(texts[name])
		if script == "" {
			continue
		}
		t.Run(name, func(t *testing.T) {
			if strings.Contains(script, "agents.x-k8s.io") && os.Getenv("CONTROLLERS") == "" {
				t.Skip("requires agent-sandbox; run make test-controllers")
			}
			outputs := strings.Split(run(t, root, script), blockEnd)
			for i, want := range expected {
				if want != "" && !matchesOutput(want, outputs[i]) {
					t.Errorf("code block %d printed:\n%s\nThe page shows:%s", i+1, outputs[i], want)
				}
			}
		})
	}
}

// apply returns the commands that apply the manifest and wait for its pods.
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

// run runs the commands in a new namespace that has the pod web. The working directory has links to
// the parts of the repository that the pages use. It returns the commands' stdout and stderr.
func run(t *testing.T, root, commands string) string {
	dir := t.TempDir()
	namespace := "docs-" + strings.ToLower(filepath.Base(t.Name()))
	for _, name := range []string{"_output", "client", "docs", "hack", "integrations", "test"} {
		if err := os.Symlink(filepath.Join(root, name), filepath.Join(dir, name)); err != nil {
			t.Fatal(err)
		}
	}
	shell := func(script string) string {
		t.Helper()
		// Unlike a context deadline, timeout also terminates the shell's child processes.
		cmd := exec.CommandContext(t.Context(), "timeout", "--verbose", "--kill-after=5s", "6m", "bash", "-o", "errexit", "-o", "nounset", "-o", "pipefail", "-c", script)
		cmd.Dir = dir
		cmd.Env = append(os.Environ(), "KUBECONFIG="+filepath.Join(dir, "kubeconfig"), "NAMESPACE="+namespace)
		output, err := cmd.CombinedOutput()
		if err != nil {
			t.Fatalf("%v\n%s\n%s", err, script, output)
		}
		return string(output)
	}
	// Clean up after a failure too, so that the next page's pods fit on the node.
	defer shell(`kubectl delete namespace "$NAMESPACE" --wait=false --ignore-not-found`)
	// After several restarts of the API server, each informer backs off for up to a minute. The next
	// page would time out, for example while it waits for the status of a ResourceQuota.
	if strings.Contains(commands, "restart kube-apiserver") {
		defer shell(`"$LOCAL_UP_CLUSTER" restart kube-controller-manager kube-scheduler kubelet kube-proxy`)
	}
	shell(fmt.Sprintf(`cp '%s' kubeconfig
		kubectl create namespace "$NAMESPACE"
		kubectl config set-context --current --namespace="$NAMESPACE"
		until kubectl get serviceaccount default; do sleep 0.1; done
		kubectl apply -f docs/web.yaml
		kubectl wait --for=condition=Ready pod/web --timeout=5m`, os.Getenv("DOCS_KUBECONFIG")))
	return shell(commands)
}
