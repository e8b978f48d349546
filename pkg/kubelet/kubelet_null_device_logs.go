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

package kubelet

import (
	"k8s.io/klog/v2"
	"k8s.io/kubernetes/pkg/kubelet/kuberuntime"
	"k8s.io/kubernetes/pkg/kubelet/logs"
)

// setUpNullDeviceLogs lets the runtime manager mount null devices, and detaches those of a kubelet
// that crashed during a start. That kubelet may have had other feature gates.
func (kl *Kubelet) setUpNullDeviceLogs(logger klog.Logger, runtime kuberuntime.KubeGenericRuntime, endpoint string) {
	kl.runtimeEndpoint = endpoint
	kuberuntime.SetRuntimeEndpoint(runtime, endpoint)
	if err := logs.DetachNullDevices(kl.getPodLogsDir()); err != nil {
		logger.Error(err, "Failed to detach null devices from container logs", "path", kl.getPodLogsDir())
	}
}
