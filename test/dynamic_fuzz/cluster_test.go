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

package dynamicfuzz

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
	internalapi "k8s.io/cri-api/pkg/apis"
	cri "k8s.io/cri-client/pkg"
)

// cluster is a running cluster on this machine. LOCAL_UP_CLUSTER names the script that started it.
type cluster struct {
	script    string
	client    kubernetes.Interface
	runtime   internalapi.RuntimeService
	namespace string
	// killed is the component that the test must start again, if any.
	killed atomic.Pointer[string]
	// These count the generated containers that were added, and those that a status showed as running.
	accepted, running atomic.Int64

	Kubeconfig      string `json:"kubeconfig"`
	RuntimeEndpoint string `json:"runtimeEndpoint"`
	KubeletDir      string `json:"kubeletDir"`
	PodLogsDir      string `json:"podLogsDir"`
	CgroupRoot      string `json:"cgroupRoot"`
}

func newCluster(t *testing.T) *cluster {
	c := &cluster{script: os.Getenv("LOCAL_UP_CLUSTER")}
	if c.script == "" {
		t.Skip("LOCAL_UP_CLUSTER is not set: run this test with hack/testing/fuzz.sh")
	}
	status, err := exec.Command(c.script, "status", "-o", "json").Output()
	require.NoError(t, err)
	require.NoError(t, json.Unmarshal(status, c))
	config, err := clientcmd.BuildConfigFromFlags("", c.Kubeconfig)
	require.NoError(t, err)
	config.QPS = -1
	config.WarningHandler = rest.NoWarnings{}
	c.client, err = kubernetes.NewForConfig(config)
	require.NoError(t, err)
	c.runtime, err = cri.NewRemoteRuntimeServiceBuilder().WithEndpoint(c.RuntimeEndpoint).WithConnectionTimeout(time.Minute).WithTracerProvider(nil).Build(t.Context())
	require.NoError(t, err)

	namespace, err := c.client.CoreV1().Namespaces().Create(t.Context(), &v1.Namespace{ObjectMeta: metav1.ObjectMeta{GenerateName: "dynamic-fuzz-"}}, metav1.CreateOptions{})
	require.NoError(t, err)
	c.namespace = namespace.Name
	t.Cleanup(func() { require.NoError(t, c.cleanup()) })
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM)
	go func() {
		<-signals
		fmt.Println("Interrupted. Result of restoring the cluster:", c.cleanup())
		os.Exit(1)
	}()
	return c
}

// cleanup undoes the test's changes, so that a preexisting cluster stays usable.
func (c *cluster) cleanup() error {
	return errors.Join(c.startKilled(), c.client.CoreV1().Namespaces().Delete(context.Background(), c.namespace, metav1.DeleteOptions{}))
}

// kill sends SIGKILL to a component.
func (c *cluster) kill(component string) error {
	c.killed.Store(&component)
	return c.runScript("kill", component)
}

// startKilled starts the killed component, if any. It waits until the container runtime responds
// and the API server accepts writes.
func (c *cluster) startKilled() error {
	component := c.killed.Load()
	if component == nil {
		return nil
	}
	if err := c.runScript("start", *component); err != nil {
		return err
	}
	c.killed.Store(nil)
	return eventually(3*time.Minute, func() error {
		if _, err := c.runtime.Version(context.Background(), ""); err != nil {
			return err
		}
		_, err := c.client.CoreV1().Namespaces().Patch(context.Background(), c.namespace, types.MergePatchType, []byte(`{"metadata": {"labels": {"dry": "run"}}}`),
			metav1.PatchOptions{DryRun: []string{metav1.DryRunAll}})
		return err
	})
}

func (c *cluster) runScript(command, component string) error {
	if output, err := exec.Command(c.script, command, component).CombinedOutput(); err != nil {
		return fmt.Errorf("%s %s: %w: %s", command, component, err, output)
	}
	return nil
}

// eventually polls f until it returns nil. After the timeout, it returns the last error.
func eventually(timeout time.Duration, f func() error) error {
	for start := time.Now(); ; time.Sleep(250 * time.Millisecond) {
		if err := f(); err == nil || time.Since(start) > timeout {
			return err
		}
	}
}
