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
	// series matches a metric name and its optional label selector.
	series = regexp.MustCompile(`\b((?:kubelet|apiserver|rest_client|etcd)_\w+)(\{[^}]*\})?`)
	// selected matches a label name in a selector.
	selected = regexp.MustCompile(`(\w+)(?:=|!=|=~|!~)"`)
	// grouped matches the labels of a "by" clause.
	grouped = regexp.MustCompile(`\bby \(([^)]*)\)`)
)

// triggerMetrics is a script that triggers the events that the alerts and the dashboard count,
// where that is safe, because most series do not exist until their first event. The admission
// policy deliberately omits pods/dynamic so that fail-closed admission denies an update.
const triggerMetrics = `
kubelet=https://127.0.0.1:$(kubectl get nodes -o jsonpath='{.items[0].status.daemonEndpoints.kubeletEndpoint.Port}')
metrics() { kubectl get --raw /metrics --server="$kubelet" --insecure-skip-tls-verify; }
image=registry.k8s.io/e2e-test-images/busybox:1.37.0-2

kubectl dynamic add web broken --image="$image" -- /there-is-no-such-program
until metrics | grep '^kubelet_pod_worker_errors_total{' >/dev/null; do sleep 1; done
kubectl dynamic remove web broken

# pod NAME CPU [NODE] creates a pod with the given CPU request.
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

pod rejected 1000 "$(kubectl get nodes -o jsonpath='{.items[0].metadata.name}')"
kubectl wait --for='jsonpath={.status.reason}'=OutOfcpu pod/rejected --timeout=1m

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
kubectl get --raw /metrics --kubeconfig=/dev/null --server="http://127.0.0.1:${ETCD_PORT:-2379}" >>"$METRICS"
`

// TestMetrics verifies that a running cluster reports every metric and label that the alerts and
// the dashboard use.
func TestMetrics(t *testing.T) {
	if os.Getenv("DOCS_KUBECONFIG") == "" {
		t.Skip("requires a cluster; run hack/testing/docs/run.sh")
	}
	root, err := filepath.Abs("../../..")
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(t.TempDir(), "metrics")
	t.Setenv("METRICS", file)
	run(t, root, triggerMetrics)
	metrics, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	queries := readQueries(t, filepath.Join(root, "docs", "operations", "monitoring"))
	if len(queries) < 20 {
		t.Errorf("found %d queries, want at least 20: %q", len(queries), queries)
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
			if !hasSeries(string(metrics), match[1], labels) {
				t.Errorf("the cluster does not report metric %s with labels %v, used by this query:\n%s", match[1], labels, query)
			}
		}
	}
}

// hasSeries returns true if metrics contains a series with the given name and labels. It ignores
// the instance label, which Prometheus adds at scrape time.
func hasSeries(metrics, name string, labels []string) bool {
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

// readQueries returns the PromQL queries of all alerts and dashboard panels.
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
