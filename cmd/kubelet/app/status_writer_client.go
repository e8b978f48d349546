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

package app

import (
	utilfeature "k8s.io/apiserver/pkg/util/feature"
	clientset "k8s.io/client-go/kubernetes"
	restclient "k8s.io/client-go/rest"
	"k8s.io/kubernetes/pkg/features"
)

// newStatusWriterClient returns the client for the statuses of dynamically updated pods, or nil if
// the feature gates are disabled. The client has no rate limit, because the status manager limits
// whole updates, before it reads the status.
func newStatusWriterClient(config *restclient.Config) (clientset.Interface, error) {
	if !features.AnyDynamicPodGateEnabled(utilfeature.DefaultFeatureGate) {
		return nil, nil
	}
	unlimited := *config
	unlimited.QPS = -1
	return clientset.NewForConfig(&unlimited)
}
