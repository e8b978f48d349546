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

package kuberuntime

import (
	"path"
	"slices"

	"github.com/opencontainers/selinux/go-selinux"

	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"
)

// mountPodFile adds a mount for a file in the pod's directory, with the container's SELinux label
// and the pod's ID mapping.
func mountPodFile(config *runtimeapi.ContainerConfig, hostPath, containerPath string, readOnly bool) {
	userNamespace := config.GetLinux().GetSecurityContext().GetNamespaceOptions().GetUsernsOptions()
	config.Mounts = append(config.Mounts, &runtimeapi.Mount{
		HostPath:       hostPath,
		ContainerPath:  containerPath,
		Readonly:       readOnly,
		SelinuxRelabel: selinux.GetEnabled(),
		UidMappings:    userNamespace.GetUids(),
		GidMappings:    userNamespace.GetGids(),
	})
}

// hasMountAt returns true if the config has a mount at the absolute path. A mount at a parent
// directory does not count, because the runtime mounts parent directories first.
func hasMountAt(config *runtimeapi.ContainerConfig, containerPath string) bool {
	return slices.ContainsFunc(config.Mounts, func(m *runtimeapi.Mount) bool { return path.Join("/", m.ContainerPath) == containerPath })
}
