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
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	v1 "k8s.io/api/core/v1"
	"k8s.io/component-helpers/podcontainers"
	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"
)

func TestMountOwnEtcFiles(t *testing.T) {
	node, err := os.Hostname()
	require.NoError(t, err)
	dns := &runtimeapi.DNSConfig{Servers: []string{"10.0.0.1", "::1"}, Searches: []string{"a", "b"}, Options: []string{"ndots:5", "edns0"}}
	const content = "search a b\nnameserver 10.0.0.1\nnameserver ::1\noptions ndots:5 edns0\n"
	both := map[string]string{"/etc/hostname": "pod\n", "/etc/resolv.conf": content}

	for name, tc := range map[string]struct {
		isOrdinary, readOnly bool
		sandbox              *runtimeapi.PodSandboxConfig
		volumeAt             string
		want                 map[string]string
	}{
		"a temporary container":    {want: both},
		"an ordinary container":    {isOrdinary: true, want: map[string]string{}},
		"a read-only root":         {readOnly: true, want: both},
		"a volume at /etc":         {volumeAt: "/etc", want: both},
		"a volume at one file":     {volumeAt: "/etc//hostname/", want: map[string]string{"/etc/resolv.conf": content}},
		"host network without DNS": {sandbox: &runtimeapi.PodSandboxConfig{}, want: map[string]string{"/etc/hostname": node + "\n", "/etc/resolv.conf": ""}},
	} {
		t.Run(name, func(t *testing.T) {
			_, m, podDir := newHoldingManager(t)
			pod := makeTestPod("pod", "ns", "uid", []v1.Container{{Name: "c"}})
			pod.Status.Conditions = []v1.PodCondition{{Type: v1.DynamicallyUpdated}}
			if !tc.isOrdinary {
				pod.Spec.Containers[0].Env = []v1.EnvVar{{Name: podcontainers.TemporaryEnvName, Value: podcontainers.TemporaryLogged}}
			}
			if tc.sandbox == nil {
				tc.sandbox = &runtimeapi.PodSandboxConfig{Hostname: "pod", DnsConfig: dns}
			}
			ids := []*runtimeapi.IDMapping{{HostId: 65536, Length: 65536}}
			config := &runtimeapi.ContainerConfig{
				Mounts: []*runtimeapi.Mount{{ContainerPath: tc.volumeAt}},
				Linux: &runtimeapi.LinuxContainerConfig{SecurityContext: &runtimeapi.LinuxContainerSecurityContext{
					ReadonlyRootfs:   tc.readOnly,
					NamespaceOptions: &runtimeapi.NamespaceOption{UsernsOptions: &runtimeapi.UserNamespace{Uids: ids, Gids: ids}},
				}},
			}
			// An earlier attempt has changed its file.
			dir := filepath.Join(podDir, "containers", "c")
			require.NoError(t, os.MkdirAll(dir, 0750))
			require.NoError(t, os.WriteFile(filepath.Join(dir, "etc-resolv.conf"), []byte(content+content), 0600))

			require.NoError(t, m.mountOwnEtcFiles(pod, &pod.Spec.Containers[0], tc.sandbox, config))

			got := map[string]string{}
			for _, mount := range config.Mounts[1:] {
				data, err := os.ReadFile(mount.HostPath)
				require.NoError(t, err)
				got[mount.ContainerPath] = string(data)
				info, err := os.Stat(mount.HostPath)
				require.NoError(t, err)
				assert.Equal(t, fs.FileMode(0644), info.Mode())
				assert.Equal(t, dir, filepath.Dir(mount.HostPath))
				assert.Equal(t, tc.readOnly, mount.Readonly)
				assert.Equal(t, ids, mount.UidMappings)
				assert.Equal(t, ids, mount.GidMappings)
			}
			assert.Equal(t, tc.want, got)
		})
	}
}
