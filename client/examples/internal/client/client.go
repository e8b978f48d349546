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

// Package client creates the Kubernetes client that the examples use.
package client

import (
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"

	"dynamic-containers/client/internal/transport"
)

// Config returns the configuration and the current namespace. It loads them from KUBECONFIG, from
// ~/.kube/config, or from the pod's service account.
func Config() (config *rest.Config, namespace string, err error) {
	clientConfig := clientcmd.NewNonInteractiveDeferredLoadingClientConfig(clientcmd.NewDefaultClientConfigLoadingRules(), &clientcmd.ConfigOverrides{})
	namespace, _, err = clientConfig.Namespace()
	if err != nil {
		return nil, "", err
	}
	config, err = clientConfig.ClientConfig()
	return config, namespace, err
}

// New returns a client and the current namespace.
func New() (kubernetes.Interface, string, error) {
	config, namespace, err := Config()
	if err != nil {
		return nil, "", err
	}
	// The default limit of 5 QPS would throttle a warm pool at three claims per second.
	config.QPS = 50
	config.Burst = 100
	// client-go would silently retry a claim for 20 seconds if etcd is near its quota.
	config.Wrap(transport.WrapForStorageQuota)
	client, err := kubernetes.NewForConfig(config)
	return client, namespace, err
}
