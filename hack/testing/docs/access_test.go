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
	"testing"
)

// TestGrantedAccess runs the commands of the plugin's reference as the user to whom the
// installation page grants access.
func TestGrantedAccess(t *testing.T) {
	root := requireCluster(t)
	scriptOf := func(page string) string {
		text, err := os.ReadFile(filepath.Join(root, "docs", page))
		if err != nil {
			t.Fatal(err)
		}
		script, _ := parsePage(string(text))
		return script
	}
	// The page's quota would deny the reference's containers. The original kubeconfig must still be
	// able to delete the namespace.
	const becomeJane = `
		kubectl delete resourcequota --all
		kubectl create deployment shop --image=registry.k8s.io/e2e-test-images/agnhost:2.66.1
		kubectl rollout status deployment shop --timeout=5m
		cp kubeconfig jane
		export KUBECONFIG=$PWD/jane
		kubectl config set "users.$(kubectl config view --minify -o jsonpath='{.users[0].name}').act-as" jane
		test "$(kubectl auth whoami -o jsonpath='{.status.userInfo.username}')" = jane
	`
	// The reference names no workload, and only events explain some failures.
	const otherCommands = `
		kubectl dynamic list deployment/shop
		kubectl dynamic swap deployment/shop agnhost agnhost-v2 --in-place --min-ready=1s
		kubectl events --for=pod/web
	`
	run(t, root, scriptOf("operations/install.md")+becomeJane+scriptOf("reference/kubectl-dynamic.md")+otherCommands)
}
