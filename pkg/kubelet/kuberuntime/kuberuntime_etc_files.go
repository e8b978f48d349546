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
	"fmt"
	"os"
	"path"
	"path/filepath"
	"strings"

	v1 "k8s.io/api/core/v1"
	"k8s.io/component-helpers/podcontainers"
	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"
	"k8s.io/kubernetes/pkg/kubelet/kubeletconfig"
)

// mountOwnEtcFiles gives a temporary container its own /etc/hostname and /etc/resolv.conf. The
// runtime would mount the sandbox's files, through which a command could change the name servers of
// the workload. The files are generated as containerd does, because other containers may have
// written to those of the sandbox. For /etc/hosts, see ensureHostsFileDir in the kubelet package.
func (m *kubeGenericRuntimeManager) mountOwnEtcFiles(pod *v1.Pod, container *v1.Container, sandbox *runtimeapi.PodSandboxConfig, config *runtimeapi.ContainerConfig) error {
	if !podcontainers.IsTemporary(pod, container.Name) {
		return nil
	}
	hostname, err := sandboxHostname(sandbox)
	if err != nil {
		return fmt.Errorf("failed to get the hostname for container %q: %w", container.Name, err)
	}
	// The kubelet deletes this directory with the container.
	dir := filepath.Join(m.runtimeHelper.GetPodDir(pod.UID), kubeletconfig.DefaultKubeletContainersDirName, container.Name)
	for _, file := range []struct{ path, content string }{
		{"/etc/hostname", hostname + "\n"},
		{"/etc/resolv.conf", resolvConf(sandbox.GetDnsConfig())},
	} {
		if hasMountAt(config, file.path) {
			continue
		}
		hostPath := filepath.Join(dir, "etc-"+path.Base(file.path))
		if err := writeWorldReadable(hostPath, file.content); err != nil {
			return fmt.Errorf("failed to create %s for container %q: %w", file.path, container.Name, err)
		}
		mountPodFile(config, hostPath, file.path, config.GetLinux().GetSecurityContext().GetReadonlyRootfs())
	}
	return nil
}

func sandboxHostname(sandbox *runtimeapi.PodSandboxConfig) (string, error) {
	if sandbox.GetHostname() == "" {
		// The pod uses the host's network.
		return os.Hostname()
	}
	return sandbox.Hostname, nil
}

func resolvConf(dns *runtimeapi.DNSConfig) string {
	var content strings.Builder
	if searches := dns.GetSearches(); len(searches) > 0 {
		fmt.Fprintln(&content, "search", strings.Join(searches, " "))
	}
	for _, server := range dns.GetServers() {
		fmt.Fprintln(&content, "nameserver", server)
	}
	if options := dns.GetOptions(); len(options) > 0 {
		fmt.Fprintln(&content, "options", strings.Join(options, " "))
	}
	return content.String()
}

// writeWorldReadable writes a file that any user of a container can read, whatever the umask is.
func writeWorldReadable(name, content string) error {
	if err := os.MkdirAll(filepath.Dir(name), 0750); err != nil {
		return err
	}
	if err := os.WriteFile(name, []byte(content), 0644); err != nil {
		return err
	}
	return os.Chmod(name, 0644)
}
