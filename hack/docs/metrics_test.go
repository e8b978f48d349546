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

package docs

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"sigs.k8s.io/yaml"
)

var (
	// series matches a metric in a query, with what it selects.
	series = regexp.MustCompile(`\b((?:kubelet|apiserver)_\w+)(\{[^}]*\})?`)
	// selected matches the label of a selector.
	selected = regexp.MustCompile(`(\w+)(?:=|!=|=~|!~)"`)
	// grouped matches the labels by which a query adds up.
	grouped = regexp.MustCompile(`\bby \(([^)]*)\)`)
)

// happen has everything happen once that the metrics of the monitoring count, as far as that can be had without harm: most of them
// are not there before. The policy is one that does not know of pods/dynamic.
const happen = `
kubelet=https://127.0.0.1:$(kubectl get nodes -o jsonpath='{.items[0].status.daemonEndpoints.kubeletEndpoint.Port}')
metrics() { kubectl get --raw /metrics --server="$kubelet" --insecure-skip-tls-verify; }
image=registry.k8s.io/e2e-test-images/busybox:1.37.0-2

kubectl dynamic add web broken --image="$image" -- /there-is-no-such-program
until metrics | grep '^kubelet_pod_worker_errors_total{' >/dev/null; do sleep 1; done
kubectl dynamic remove web broken

# pod NAME CPU [NODE] creates a pod that requests so much.
pod() {
  kubectl apply -f - <<MANIFEST
{"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "$1"}, "spec": {"nodeName": "${3:-}", "terminationGracePeriodSeconds": 0, "containers": [
  {"name": "main", "image": "$image", "command": ["sleep", "3600"], "resources": {"requests": {"cpu": "$2"}}}]}}
MANIFEST
}
pod large 1
kubectl wait --for=condition=Ready pod/large --timeout=5m
cpus=$(kubectl get nodes -o jsonpath='{.items[0].status.allocatable.cpu}')
kubectl dynamic add web other --image="$image" --requests=cpu=$((cpus * 1000 - 500))m
kubectl wait --for='jsonpath={.status.conditions[?(@.type=="PodResizePending")].reason}'=Deferred pod/web --timeout=1m

pod refused 1000 "$(kubectl get nodes -o jsonpath='{.items[0].metadata.name}')"
kubectl wait --for='jsonpath={.status.reason}'=OutOfcpu pod/refused --timeout=1m

kubectl apply -f - <<MANIFEST
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: $NAMESPACE}
spec:
  matchConstraints:
    namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: $NAMESPACE}}
    resourceRules: [{apiGroups: [""], apiVersions: [v1], operations: [UPDATE], resources: [pods]}]
  validations: [{expression: "true"}]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: $NAMESPACE}
spec: {policyName: $NAMESPACE, validationActions: [Deny]}
MANIFEST
until ! kubectl dynamic remove web proxy --dry-run=server; do sleep 1; done
kubectl delete validatingadmissionpolicybinding,validatingadmissionpolicy "$NAMESPACE"

metrics >"$METRICS"
kubectl get --raw /metrics >>"$METRICS"
`

// TestMetrics looks for the metrics of the alerts and of the dashboard, with the labels that these use, in what a cluster reports.
func TestMetrics(t *testing.T) {
	if os.Getenv("DOCS_KUBECONFIG") == "" {
		t.Skip("run by hack/test-docs.sh, on a cluster")
	}
	root, err := filepath.Abs("../..")
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(t.TempDir(), "metrics")
	t.Setenv("METRICS", file)
	run(t, root, happen)
	metrics, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	queries := readQueries(t, filepath.Join(root, "docs", "operations", "monitoring"))
	if len(queries) < 20 {
		t.Errorf("only %d queries were found: %q", len(queries), queries)
	}
	for _, query := range queries {
		var groups []string
		for _, match := range grouped.FindAllStringSubmatch(query, -1) {
			groups = append(groups, strings.Split(match[1], ", ")...)
		}
		for _, match := range series.FindAllStringSubmatch(query, -1) {
			labels := groups
			for _, label := range selected.FindAllStringSubmatch(match[2], -1) {
				labels = append(labels, label[1])
			}
			if !reports(string(metrics), match[1], labels) {
				t.Errorf("the cluster has no metric %s with labels %v, for the query\n%s", match[1], labels, query)
			}
		}
	}
}

// reports returns whether a series of that name has all the labels. Prometheus adds the instance.
func reports(metrics, name string, labels []string) bool {
next:
	for line := range strings.Lines(metrics) {
		rest, ok := strings.CutPrefix(line, name)
		if !ok || rest[0] != '{' && rest[0] != ' ' {
			continue
		}
		for _, label := range labels {
			if label != "instance" && !strings.Contains(rest, "{"+label+`="`) && !strings.Contains(rest, ","+label+`="`) {
				continue next
			}
		}
		return true
	}
	return false
}

// readQueries returns the queries of all alerts and of all panels.
func readQueries(t *testing.T, directory string) []string {
	var alerts struct {
		Groups []struct {
			Rules []struct{ Expr string }
		}
	}
	var dashboard struct {
		Panels []struct {
			Targets []struct{ Expr string }
		}
	}
	for name, content := range map[string]any{"alerts.yaml": &alerts, "dashboard.json": &dashboard} {
		data, err := os.ReadFile(filepath.Join(directory, name))
		if err != nil {
			t.Fatal(err)
		}
		if err := yaml.Unmarshal(data, content); err != nil {
			t.Fatalf("%s: %v", name, err)
		}
	}
	var queries []string
	for _, group := range alerts.Groups {
		for _, rule := range group.Rules {
			queries = append(queries, rule.Expr)
		}
	}
	for _, panel := range dashboard.Panels {
		for _, target := range panel.Targets {
			queries = append(queries, target.Expr)
		}
	}
	return queries
}
