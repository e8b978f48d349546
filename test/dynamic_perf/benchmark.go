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

package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
	internalapi "k8s.io/cri-api/pkg/apis"
	cri "k8s.io/cri-client/pkg"
	"k8s.io/klog/v2"
	podutil "k8s.io/kubernetes/pkg/api/v1/pod"
	"k8s.io/utils/ptr"
)

// cleanupTimeout bounds the cleanup after a run, including a failed or interrupted run.
const cleanupTimeout = 5 * time.Minute

// benchmark holds the state of one benchmark run.
type benchmark struct {
	options options
	client  kubernetes.Interface
	config  *rest.Config
	// kubelet connects directly to the kubelet, because not every API server can proxy to nodes.
	kubelet kubernetes.Interface
	runtime internalapi.RuntimeService
	watcher *watcher
	report  report
	// checkpoints counts the kubelet's checkpoint writes. It is nil unless --kubelet-dir is set.
	checkpoints *checkpointCounter

	// namespace holds all objects of the run. scratch is a temporary directory, mainly for the logs of
	// baseline containers.
	namespace string
	scratch   string
	// hostname is the hostname label of the node under test.
	hostname string
	names    atomic.Int64
}

// newBenchmark connects to the API server and to the container runtime.
func newBenchmark(ctx context.Context, o options) (*benchmark, error) {
	rules := clientcmd.NewDefaultClientConfigLoadingRules()
	rules.ExplicitPath = o.kubeconfig
	config, err := clientcmd.NewNonInteractiveDeferredLoadingClientConfig(rules, &clientcmd.ConfigOverrides{}).ClientConfig()
	if err != nil {
		return nil, fmt.Errorf("load the kubeconfig (see --kubeconfig): %w", err)
	}
	// Disable client-side rate limiting, which would distort the results.
	config.QPS = -1
	client, err := kubernetes.NewForConfig(config)
	if err != nil {
		return nil, err
	}
	runtime, err := cri.NewRemoteRuntimeServiceBuilder().
		WithEndpoint(o.runtimeEndpoint).WithConnectionTimeout(time.Minute).WithTracerProvider(nil).Build(ctx)
	if err != nil {
		return nil, fmt.Errorf("connect to the container runtime (see --runtime-endpoint): %w", err)
	}
	return &benchmark{options: o, client: client, config: config, runtime: runtime}, nil
}

// run performs the common setup and runs the selected scenarios. The caller must call cleanup, even
// if run fails.
func (b *benchmark) run(ctx context.Context) (err error) {
	if err := b.findNode(ctx); err != nil {
		return err
	}
	if err := b.checkServed(); err != nil {
		return err
	}
	for name, count := range map[string]int{"claims": b.options.claims, "churn": slices.Max(append(b.options.churnPods, 1)), "statuses": b.options.churnPods[0] + 1} {
		if b.options.scenarios.Has(name) {
			if err := b.checkPodCapacity(ctx, name, count); err != nil {
				return err
			}
		}
	}
	if b.scratch, err = os.MkdirTemp("", "dynamic-perf-"); err != nil {
		return err
	}
	if err := b.createNamespace(ctx); err != nil {
		return err
	}
	if b.watcher, err = startWatcher(ctx, b.client, b.namespace); err != nil {
		return err
	}
	klog.FromContext(ctx).Info("Waiting for the node to settle")
	if _, err := b.settle(ctx, "all scenarios"); err != nil {
		return err
	}
	for _, s := range scenarios {
		if !b.options.scenarios.Has(s.name) {
			continue
		}
		klog.FromContext(ctx).Info("Running scenario", "scenario", s.name)
		if err := s.run(b, ctx); err != nil {
			return err
		}
	}
	return nil
}

// checkServed returns an error if the API server does not serve pods/dynamic.
func (b *benchmark) checkServed() error {
	list, err := b.client.Discovery().ServerResourcesForGroupVersion("v1")
	if err != nil {
		return fmt.Errorf("list the resources of the API server: %w", err)
	}
	if !slices.ContainsFunc(list.APIResources, func(r metav1.APIResource) bool { return r.Name == "pods/dynamic" }) {
		return errors.New("the API server does not serve pods/dynamic: enable the DynamicContainers feature gate")
	}
	return nil
}

// findNode finds the node under test, which is either --node or the only node of the cluster.
func (b *benchmark) findNode(ctx context.Context) error {
	if b.options.node == "" {
		nodes, err := b.client.CoreV1().Nodes().List(ctx, metav1.ListOptions{})
		if err != nil {
			return fmt.Errorf("list the nodes: %w", err)
		}
		if len(nodes.Items) != 1 {
			return fmt.Errorf("the cluster has %d nodes: set --node to the node that runs the benchmark", len(nodes.Items))
		}
		b.options.node = nodes.Items[0].Name
	}
	node, err := b.client.CoreV1().Nodes().Get(ctx, b.options.node, metav1.GetOptions{})
	if err != nil {
		return fmt.Errorf("get the node: %w", err)
	}
	b.hostname = node.Labels[v1.LabelHostname]
	config := rest.CopyConfig(b.config)
	config.Host = "https://" + net.JoinHostPort("127.0.0.1", strconv.Itoa(int(node.Status.DaemonEndpoints.KubeletEndpoint.Port)))
	config.TLSClientConfig.Insecure = true
	config.TLSClientConfig.CAData = nil
	config.TLSClientConfig.CAFile = ""
	b.kubelet, err = kubernetes.NewForConfig(config)
	return err
}

// checkPodCapacity returns an error if the node lacks capacity for count more pods.
func (b *benchmark) checkPodCapacity(ctx context.Context, scenario string, count int) error {
	node, err := b.client.CoreV1().Nodes().Get(ctx, b.options.node, metav1.GetOptions{})
	if err != nil {
		return fmt.Errorf("get the node: %w", err)
	}
	pods, err := b.client.CoreV1().Pods("").List(ctx, metav1.ListOptions{FieldSelector: "spec.nodeName=" + b.options.node})
	if err != nil {
		return fmt.Errorf("list the pods of the node: %w", err)
	}
	capacity := int(node.Status.Allocatable.Pods().Value())
	for i := range pods.Items {
		if !podutil.IsPodTerminal(&pods.Items[i]) {
			capacity--
		}
	}
	if capacity < count {
		return fmt.Errorf("node %s has capacity for %d more pods, but scenario %s needs %d: reduce its pod count, or omit it from --scenarios", b.options.node, capacity, scenario, count)
	}
	return nil
}

func (b *benchmark) createNamespace(ctx context.Context) error {
	namespace, err := b.client.CoreV1().Namespaces().Create(ctx, &v1.Namespace{ObjectMeta: metav1.ObjectMeta{GenerateName: "dynamic-perf-"}}, metav1.CreateOptions{})
	if err != nil {
		return fmt.Errorf("create a namespace: %w", err)
	}
	b.namespace = namespace.Name
	ctx, cancel := b.withTimeout(ctx)
	defer cancel()
	// The API server rejects pods until the default service account exists.
	err = wait.PollUntilContextCancel(ctx, 100*time.Millisecond, true, func(ctx context.Context) (bool, error) {
		_, err := b.client.CoreV1().ServiceAccounts(b.namespace).Get(ctx, "default", metav1.GetOptions{})
		return err == nil, ignoreNotFound(err)
	})
	if err != nil {
		return fmt.Errorf("wait for the default service account of namespace %s: %w", b.namespace, err)
	}
	return nil
}

// cleanup removes everything that the run created.
func (b *benchmark) cleanup(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, cleanupTimeout)
	defer cancel()
	klog.FromContext(ctx).Info("Cleaning up", "namespace", b.namespace)
	var errs []error
	if b.namespace != "" {
		errs = append(errs, b.removeSandboxes(ctx), b.removeNamespace(ctx))
		b.removeCgroups()
	}
	if err := errors.Join(append(errs, os.RemoveAll(b.scratch))...); err != nil {
		return fmt.Errorf("clean up: %w", err)
	}
	return nil
}

func (b *benchmark) removeNamespace(ctx context.Context) error {
	err := deleteAll(ctx, func(ctx context.Context) error {
		return b.client.CoreV1().Pods(b.namespace).DeleteCollection(ctx, metav1.DeleteOptions{GracePeriodSeconds: ptr.To[int64](1)}, metav1.ListOptions{})
	})
	if err != nil {
		return fmt.Errorf("delete the pods of namespace %s: %w", b.namespace, err)
	}
	namespaces := b.client.CoreV1().Namespaces()
	if err := namespaces.Delete(ctx, b.namespace, metav1.DeleteOptions{}); err != nil {
		return fmt.Errorf("delete namespace %s: %w", b.namespace, err)
	}
	err = wait.PollUntilContextCancel(ctx, time.Second, true, func(ctx context.Context) (bool, error) {
		_, err := namespaces.Get(ctx, b.namespace, metav1.GetOptions{})
		return apierrors.IsNotFound(err), ignoreNotFound(err)
	})
	if err != nil {
		return fmt.Errorf("wait for the deletion of namespace %s: %w", b.namespace, err)
	}
	return nil
}

// deleteAll retries deleteCollection on timeouts, because the API server cancels requests that take
// longer than a minute.
func deleteAll(ctx context.Context, deleteCollection func(ctx context.Context) error) error {
	return wait.PollUntilContextCancel(ctx, time.Second, true, func(ctx context.Context) (bool, error) {
		err := deleteCollection(ctx)
		if apierrors.IsTimeout(err) || apierrors.IsServerTimeout(err) {
			return false, nil
		}
		return err == nil, err
	})
}

func ignoreNotFound(err error) error {
	if apierrors.IsNotFound(err) {
		return nil
	}
	return err
}

func (b *benchmark) withTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeoutCause(ctx, b.options.timeout, fmt.Errorf("timed out after %v (see --timeout)", b.options.timeout))
}
