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
	"net/http"
	"os"
	"strings"
	"testing"

	authenticationv1 "k8s.io/api/authentication/v1"
	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"

	"dynamic-containers/client/dynamiccontainers"
	"dynamic-containers/client/e2e/framework"
)

const brokerAccount = "container-broker"

func TestBrokerCanUseOnlyItsOwnPod(t *testing.T) {
	t.Parallel()
	f := framework.New(t)
	// The policy stays after the test, because brokers in other namespaces can depend on it.
	f.Must(f.Command("kubectl", "apply", "--filename=../broker/rbac.yaml").Run())
	template := framework.NewPod("main")
	template.Spec.ServiceAccountName = brokerAccount
	own, other := f.Start(template), f.Start(template)
	login := func(boundTo *authenticationv1.BoundObjectReference) kubernetes.Interface {
		return kubernetes.NewForConfigOrDie(serviceAccountConfig(f, brokerAccount, boundTo))
	}
	broker, unbound := login(&authenticationv1.BoundObjectReference{Kind: "Pod", Name: own.Name}), login(nil)
	isDenied := func(err error) bool {
		return err != nil && strings.Contains(err.Error(), "that its token was issued for")
	}
	add := func(client kubernetes.Interface, pod *v1.Pod) error {
		_, err := dynamiccontainers.Client{Pods: client.CoreV1(), DryRun: true}.Add(t.Context(), pod, framework.Sleeper("task"))
		return err
	}
	// The kubelet rejects this request, because it is no upgrade. Admission comes first.
	attach := func(method string, pod *v1.Pod) error {
		return broker.CoreV1().RESTClient().Verb(method).Namespace(f.Namespace).Resource("pods").Name(pod.Name).SubResource("attach").Param("stdout", "true").Do(t.Context()).Error()
	}

	f.Eventually("the policy to deny an update of another pod", func() bool { return isDenied(add(broker, other)) })
	f.Must(add(broker, own))
	if err := add(unbound, own); !isDenied(err) {
		t.Errorf("a token without a pod got error %v, want a denial", err)
	}
	_, err := broker.CoreV1().Pods(f.Namespace).Patch(t.Context(), own.Name, types.MergePatchType, []byte(`{"metadata": {"labels": {"app": "web"}}}`), metav1.PatchOptions{}, "dynamic")
	if err == nil || !strings.Contains(err.Error(), "cannot change the labels") {
		t.Errorf("a new label got error %v, want a denial", err)
	}
	predecessor, err := clientcmd.BuildConfigFromFlags("", os.Getenv("CLIENT_KUBECONFIG"))
	f.Must(err)
	predecessor.Impersonate = rest.ImpersonationConfig{
		UserName: "system:serviceaccount:" + f.Namespace + ":" + brokerAccount,
		Extra:    map[string][]string{"authentication.kubernetes.io/pod-name": {own.Name}, "authentication.kubernetes.io/pod-uid": {"deleted"}},
	}
	if err := add(kubernetes.NewForConfigOrDie(predecessor), own); !isDenied(err) {
		t.Errorf("the token of an earlier pod with the same name got error %v, want a denial", err)
	}
	for _, method := range []string{http.MethodPost, http.MethodGet} {
		if ownErr, otherErr := attach(method, own), attach(method, other); isDenied(ownErr) || !isDenied(otherErr) {
			t.Errorf("%s: got error %v for the broker's pod and %v for the other, want only the second to be a denial", method, ownErr, otherErr)
		}
	}
}
