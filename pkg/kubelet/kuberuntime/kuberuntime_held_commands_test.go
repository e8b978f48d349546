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
	"context"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	v1 "k8s.io/api/core/v1"
	"k8s.io/component-helpers/nodedeclaredfeatures/features/heldcommands"
	internalapi "k8s.io/cri-api/pkg/apis"
	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
	"k8s.io/kubernetes/pkg/kubelet/hold"
	"k8s.io/kubernetes/test/utils/ktesting"
)

// verboseImageService has a verbose status for the image "pulled".
type verboseImageService struct {
	internalapi.ImageManagerService
	info string
}

func (s verboseImageService) ImageStatus(ctx context.Context, image *runtimeapi.ImageSpec, verbose bool) (*runtimeapi.ImageStatusResponse, error) {
	if !verbose || image.Image != "pulled" {
		return s.ImageManagerService.ImageStatus(ctx, image, verbose)
	}
	return &runtimeapi.ImageStatusResponse{Image: &runtimeapi.Image{Id: image.Image}, Info: map[string]string{"info": s.info}}, nil
}

// helperWithVariable gives every container the variable NAME.
type helperWithVariable struct {
	kubecontainer.RuntimeHelper
}

func (helperWithVariable) GenerateRunContainerOptions(context.Context, *v1.Pod, *v1.Container, string, []string, kubecontainer.ImageVolumes) (*kubecontainer.RunContainerOptions, func(), error) {
	return &kubecontainer.RunContainerOptions{Envs: []kubecontainer.EnvVar{{Name: "NAME", Value: "value"}}}, nil, nil
}

// newHoldingManager returns a manager on a node that has kubelet-hold, and the pod's directory.
func newHoldingManager(t *testing.T) (ktesting.TContext, *kubeGenericRuntimeManager, string) {
	tCtx := ktesting.Init(t)
	_, _, m, err := createTestRuntimeManager(tCtx)
	require.NoError(t, err)
	podDir := t.TempDir()
	m.runtimeHelper = helperWithVariable{&fakeStopHelper{RuntimeHelper: m.runtimeHelper, dir: podDir}}
	installHoldBinary(t)
	return tCtx, m, podDir
}

func installHoldBinary(t *testing.T) {
	installed := filepath.Join(t.TempDir(), "kubelet-hold")
	require.NoError(t, os.WriteFile(installed, []byte("\x7fELF"), 0600))
	installedHoldBinary = func() (*hold.Binary, error) { return hold.Read(installed) }
	t.Cleanup(func() { installedHoldBinary = hold.Installed })
}

func statusWithAdded(names ...string) *kubecontainer.PodStatus {
	status := &kubecontainer.PodStatus{}
	status.AddedContainers = map[string]int64{}
	for _, name := range names {
		status.AddedContainers[name] = 2
	}
	return status
}

func TestHeldCommandLine(t *testing.T) {
	const (
		word = heldcommands.Path
		both = `{"imageSpec": {"config": {"Entrypoint": ["entry", "$(NAME)"], "Cmd": ["cmd", "$$(NAME)"]}}}`
	)
	for name, tc := range map[string]struct {
		// command follows the word.
		command, args []string
		imageInfo     string
		want          []string
		wantErr       string
	}{
		"a command needs no image status": {command: []string{"echo", "$(NAME)"}, args: []string{"a"}, want: []string{word, "echo", "value", "a"}},
		"a command replaces both":         {command: []string{"echo"}, imageInfo: both, want: []string{word, "echo"}},
		"ENTRYPOINT and CMD are literal":  {imageInfo: both, want: []string{word, "entry", "$(NAME)", "cmd", "$$(NAME)"}},
		"args replace CMD":                {args: []string{"$(NAME)"}, imageInfo: both, want: []string{word, "entry", "$(NAME)", "value"}},
		"only CMD":                        {imageInfo: `{"imageSpec": {"config": {"Cmd": ["sh"]}}}`, want: []string{word, "sh"}},
		"only args":                       {args: []string{"ls"}, imageInfo: `{"imageSpec": {}}`, want: []string{word, "ls"}},
		"a cleared ENTRYPOINT":            {imageInfo: `{"imageSpec": {"config": {"Entrypoint": [""], "Cmd": ["sh"]}}}`, want: []string{word, "sh"}},
		"nothing to run":                  {imageInfo: `{"imageSpec": {"config": {}}}`, wantErr: `image "tag" has no ENTRYPOINT or CMD; specify a command for container "c"`},
		"no verbose status":               {args: []string{"ls"}, wantErr: "the container runtime does not report the configuration of images"},
		"another verbose status":          {args: []string{"ls"}, imageInfo: `{"labels": {}}`, wantErr: "the container runtime does not report the configuration of images"},
	} {
		t.Run(name, func(t *testing.T) {
			tCtx, m, _ := newHoldingManager(t)
			m.imageService = verboseImageService{m.imageService, tc.imageInfo}
			pod := makeTestPod("pod", "ns", "uid", []v1.Container{{Name: "c", Image: "tag", Command: append([]string{word}, tc.command...), Args: tc.args}})
			container := &pod.Spec.Containers[0]
			config, _, err := m.generateContainerConfig(tCtx, container, pod, 0, "", "pulled", nil, nil, nil)
			require.NoError(t, err)

			err = m.prepareHeldCommand(tCtx, pod, statusWithAdded("c"), container, config)
			if tc.wantErr != "" {
				require.ErrorContains(t, err, tc.wantErr)
				return
			}
			require.NoError(t, err)
			assert.Equal(t, tc.want, slices.Concat(config.Command, config.Args))
		})
	}
}

func TestHoldMount(t *testing.T) {
	held := []string{heldcommands.Path, "true"}
	for name, tc := range map[string]struct {
		command               []string
		isOriginal            bool
		mountPath, devicePath string
		wantMount             bool
		wantErr               string
	}{
		"an added container":         {command: held, wantMount: true},
		"a volume at /dev":           {command: held, mountPath: "/dev", wantMount: true},
		"a volume at the path":       {command: held, mountPath: "dev//kubelet-hold/", wantErr: "use another path"},
		"a device at the path":       {command: held, devicePath: heldcommands.Path, wantErr: "use another path"},
		"any other container":        {command: held, isOriginal: true, mountPath: heldcommands.Path},
		"the word is not the first":  {command: []string{"wrapper", heldcommands.Path}},
		"the word is in a variable":  {command: []string{"$(WORD)", "true"}},
		"the container has no words": {},
	} {
		t.Run(name, func(t *testing.T) {
			tCtx, m, podDir := newHoldingManager(t)
			pod := makeTestPod("pod", "ns", "uid", []v1.Container{{Name: "c", Command: tc.command}})
			status := statusWithAdded("c")
			if tc.isOriginal {
				status = statusWithAdded("another")
			}
			userNamespace := &runtimeapi.UserNamespace{Uids: []*runtimeapi.IDMapping{{HostId: 1}}, Gids: []*runtimeapi.IDMapping{{HostId: 2}}}
			config := &runtimeapi.ContainerConfig{
				Command: held,
				Mounts:  []*runtimeapi.Mount{{ContainerPath: tc.mountPath}},
				Devices: []*runtimeapi.Device{{ContainerPath: tc.devicePath}},
				Linux: &runtimeapi.LinuxContainerConfig{SecurityContext: &runtimeapi.LinuxContainerSecurityContext{
					NamespaceOptions: &runtimeapi.NamespaceOption{UsernsOptions: userNamespace},
				}},
			}

			err := m.prepareHeldCommand(tCtx, pod, status, &pod.Spec.Containers[0], config)
			if tc.wantErr != "" {
				require.ErrorContains(t, err, tc.wantErr)
			} else {
				require.NoError(t, err)
			}
			hostPath := filepath.Join(podDir, "kubelet-hold")
			if !tc.wantMount {
				assert.Len(t, config.Mounts, 1)
				assert.NoFileExists(t, hostPath)
				return
			}
			require.Len(t, config.Mounts, 2)
			mount := config.Mounts[1]
			assert.FileExists(t, hostPath)
			assert.Equal(t, hostPath, mount.HostPath)
			assert.Equal(t, heldcommands.Path, mount.ContainerPath)
			assert.True(t, mount.Readonly)
			assert.Equal(t, userNamespace.Uids, mount.UidMappings)
			assert.Equal(t, userNamespace.Gids, mount.GidMappings)
		})
	}
}

// The API server can admit a held command before it learns that the node has lost the binary.
func TestHeldCommandOnNodeWithoutBinary(t *testing.T) {
	tCtx, m, _ := newHoldingManager(t)
	installedHoldBinary = func() (*hold.Binary, error) { return nil, fs.ErrNotExist }
	pod := makeTestPod("pod", "ns", "uid", []v1.Container{{Name: "c", Image: "busybox", Command: []string{heldcommands.Path, "true"}}})
	sandbox, err := m.generatePodSandboxConfig(tCtx, pod, 0)
	require.NoError(t, err)

	message, err := m.startContainer(tCtx, "sandbox", sandbox, containerStartSpec(&pod.Spec.Containers[0]), pod, statusWithAdded("c"), nil, "", nil, nil)
	require.ErrorIs(t, err, ErrCreateContainerConfig)
	assert.Contains(t, message, "install kubelet-hold next to the kubelet")
}
