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
	"strings"
	"testing"

	authenticationv1 "k8s.io/api/authentication/v1"
	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"

	"dynamic-containers/client/dynamiccontainers"
	"dynamic-containers/client/e2e/framework"
)

// serviceAccountConfig returns a config whose only credential is a token of the service account.
func serviceAccountConfig(f *framework.Fixture, account string, boundTo *authenticationv1.BoundObjectReference) *rest.Config {
	request := &authenticationv1.TokenRequest{Spec: authenticationv1.TokenRequestSpec{BoundObjectRef: boundTo}}
	token, err := f.Client.CoreV1().ServiceAccounts(f.Namespace).CreateToken(f.T.Context(), account, request, metav1.CreateOptions{})
	f.Must(err)
	config := rest.AnonymousClientConfig(f.Config)
	config.BearerToken = token.Status.Token
	return config
}

// Unlike SPDY, a WebSocket needs the verb get on pods/attach.
func TestMCPBehindGatewayWithoutSPDY(t *testing.T) {
	t.Parallel()
	f := newMCPFixture(t)
	gateway := f.StartGateway(serviceAccountConfig(f, "mcp", nil), framework.RejectSPDY)
	a := startAgentFor(f, &clientcmdapi.Cluster{Server: gateway})
	id, _ := a.createWorkspace()

	r := a.call("run_command", shell(id, "echo out; echo err >&2; exit 3"))
	if r.Stdout.Text != "out\n" || r.Stderr.Text != "err\n" || r.ExitCode != 3 {
		t.Errorf("got %+v", r)
	}
}

// The broker runs only in a pod, so this test makes its call with its token.
func TestBrokerRoleBehindGatewayWithoutSPDY(t *testing.T) {
	t.Parallel()
	f := framework.New(t)
	f.Must(f.Command("kubectl", "apply", "--filename=../broker/rbac.yaml").Run())
	pod := framework.NewPod("main")
	pod.Spec.ServiceAccountName = brokerAccount
	pod = f.Start(pod)
	config := serviceAccountConfig(f, brokerAccount, &authenticationv1.BoundObjectReference{Kind: "Pod", Name: pod.Name})
	client := dynamiccontainers.NewForConfigOrDie(&rest.Config{Host: f.StartGateway(config, framework.RejectSPDY)})

	var stdout, stderr strings.Builder
	_, err := client.Run(t.Context(), pod, dynamiccontainers.Command{
		Container: v1.Container{Name: "task", Image: framework.Busybox, Command: []string{"sh", "-c", "cat; echo err >&2"}},
		Stdin:     strings.NewReader("in\n"), Stdout: &stdout, Stderr: &stderr,
	})
	if err != nil || stdout.String() != "in\n" || stderr.String() != "err\n" {
		t.Errorf("got error %v, the stdout %q and the stderr %q", err, &stdout, &stderr)
	}
}
