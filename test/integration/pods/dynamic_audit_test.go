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

package pods

import (
	"bufio"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	auditv1 "k8s.io/apiserver/pkg/apis/audit/v1"
	"k8s.io/kubernetes/test/integration/framework"
)

// The audit policy in docs/operations/admission.md logs request bodies for pods/dynamic and only
// metadata for other requests.
func TestDynamicAuditPolicy(t *testing.T) {
	auditLog := filepath.Join(t.TempDir(), "audit.log")
	client, _ := startDynamicServer(t, true, "--audit-policy-file=testdata/audit-policy.yaml", "--audit-log-path="+auditLog, "--audit-log-mode=blocking")
	ns := framework.CreateNamespaceOrDie(client, "dynamic-audit", t)
	defer framework.DeleteNamespaceOrDie(client, ns, t)
	pod := createRunningPod(t, client, ns.Name, dynamicNode)

	if _, err := patchPod(t, client, pod, removeContainerB, metav1.PatchOptions{FieldManager: "test"}, "dynamic"); err != nil {
		t.Fatal(err)
	}
	if _, err := patchPod(t, client, pod, `{"metadata":{"labels":{"some":"label"}}}`, metav1.PatchOptions{FieldManager: "test"}); err != nil {
		t.Fatal(err)
	}

	file, err := os.Open(auditLog)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	var got []string
	for lines := bufio.NewScanner(file); lines.Scan(); {
		var event auditv1.Event
		if err := json.Unmarshal(lines.Bytes(), &event); err != nil {
			t.Fatal(err)
		}
		if strings.HasSuffix(event.RequestURI, "?fieldManager=test") {
			request := ""
			if event.RequestObject != nil {
				request = string(event.RequestObject.Raw)
			}
			got = append(got, fmt.Sprintf("%s %s %s of %s/%s: %s", event.Stage, event.Level, event.Verb, event.ObjectRef.Resource, event.ObjectRef.Subresource, request))
		}
	}
	want := []string{
		"RequestReceived Request patch of pods/dynamic: ",
		"ResponseComplete Request patch of pods/dynamic: " + removeContainerB,
		"RequestReceived Metadata patch of pods/: ",
		"ResponseComplete Metadata patch of pods/: ",
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("unexpected audit events (-want +got):\n%s", diff)
	}
}
