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

package dynamicmodel

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"sync/atomic"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/clientcmd"
	internalapi "k8s.io/cri-api/pkg/apis"
	cri "k8s.io/cri-client/pkg"
)

// cluster is a running cluster on this machine. LOCAL_UP_CLUSTER names the script that started it,
// either hack/local-up-cluster.sh or hack/kind.sh.
type cluster struct {
	script    string
	client    kubernetes.Interface
	runtime   internalapi.RuntimeService
	namespace string
	history   *history
	// restore undoes the currently injected failure, if any.
	restore atomic.Pointer[func() error]
	// nodeCPU is the node's allocatable CPU, in millicores.
	nodeCPU int64

	Kubeconfig      string `json:"kubeconfig"`
	RuntimeEndpoint string `json:"runtimeEndpoint"`
	KubeletDir      string `json:"kubeletDir"`
	CgroupRoot      string `json:"cgroupRoot"`
}

func newCluster(t *testing.T) *cluster {
	c := &cluster{script: os.Getenv("LOCAL_UP_CLUSTER")}
	if c.script == "" {
		t.Skip("LOCAL_UP_CLUSTER is not set: run this test with hack/test-model.sh")
	}
	c.restoreOnInterrupt()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	status, err := exec.Command(c.script, "status", "-o", "json").Output()
	must(err)
	must(json.Unmarshal(status, c))
	config, err := clientcmd.BuildConfigFromFlags("", c.Kubeconfig)
	must(err)
	config.QPS = -1
	c.client, err = kubernetes.NewForConfig(config)
	must(err)
	c.runtime, err = cri.NewRemoteRuntimeServiceBuilder().WithEndpoint(c.RuntimeEndpoint).WithConnectionTimeout(time.Minute).WithTracerProvider(nil).Build(t.Context())
	must(err)

	nodes, err := c.client.CoreV1().Nodes().List(t.Context(), metav1.ListOptions{})
	must(err)
	c.nodeCPU = nodes.Items[0].Status.Allocatable.Cpu().MilliValue()
	namespace, err := c.client.CoreV1().Namespaces().Create(t.Context(), &v1.Namespace{ObjectMeta: metav1.ObjectMeta{GenerateName: "dynamic-model-"}}, metav1.CreateOptions{})
	must(err)
	c.namespace = namespace.Name
	t.Cleanup(func() { must(c.cleanup()) })
	c.history = newHistory()
	must(c.history.watch(t, c))
	must(c.createStatusRejectionPolicy())
	return c
}

// cleanup deletes the objects that the test created. Deleting the namespace also deletes the pods,
// which frees their capacity on the node.
func (c *cluster) cleanup() error {
	if c.namespace == "" {
		return nil
	}
	var errs []error
	for _, remove := range []func(context.Context, string, metav1.DeleteOptions) error{
		c.client.AdmissionregistrationV1().ValidatingAdmissionPolicyBindings().Delete,
		c.client.AdmissionregistrationV1().ValidatingAdmissionPolicies().Delete,
		c.client.CoreV1().Namespaces().Delete,
	} {
		if err := remove(context.Background(), c.namespace, metav1.DeleteOptions{}); !apierrors.IsNotFound(err) {
			errs = append(errs, err)
		}
	}
	return errors.Join(errs...)
}

// daemon runs the cluster script to start, stop or kill a component.
func (c *cluster) daemon(command, name string, env ...string) error {
	cmd := exec.Command(c.script, command, name)
	cmd.Env = append(os.Environ(), env...)
	if output, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%s %s: %w: %s", command, name, err, output)
	}
	return nil
}

// pollTimeout bounds every wait for the cluster to converge. Passing tests never wait this long, so
// the value is generous even for a busy machine.
const pollTimeout = 3 * time.Minute

// eventually polls f until it returns nil. After pollTimeout, it returns the last error.
func eventually(f func() error) error {
	start := time.Now()
	for {
		err := f()
		if err == nil {
			return nil
		}
		if time.Since(start) > pollTimeout {
			return fmt.Errorf("after %v: %w", pollTimeout, err)
		}
		time.Sleep(200 * time.Millisecond)
	}
}
