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
	"encoding/json"
	"errors"
	"fmt"
	"path"
	"slices"

	v1 "k8s.io/api/core/v1"
	"k8s.io/component-helpers/nodedeclaredfeatures/features/heldcommands"
	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
	"k8s.io/kubernetes/pkg/kubelet/hold"
)

// installedHoldBinary is a variable so that tests can replace it.
var installedHoldBinary = hold.Installed

// prepareHeldCommand mounts kubelet-hold in an added container whose command begins with
// heldcommands.Path. If no other word follows, it appends the image's command.
func (m *kubeGenericRuntimeManager) prepareHeldCommand(ctx context.Context, pod *v1.Pod, podStatus *kubecontainer.PodStatus, container *v1.Container, config *runtimeapi.ContainerConfig) error {
	isAdded := podStatus.AddedContainers[container.Name] != 0
	if !isAdded || !heldcommands.IsHeld(container.Command) {
		return nil
	}
	// A policy that skips the word must be able to rely on its meaning.
	if usesHoldPath(config) {
		return fmt.Errorf("container %q has a mount or a device at %s, which its command needs; use another path", container.Name, heldcommands.Path)
	}
	binary, err := installedHoldBinary()
	if err != nil {
		return fmt.Errorf("the command of container %q begins with %s; install kubelet-hold next to the kubelet, and restart the kubelet: %w", container.Name, heldcommands.Path, err)
	}

	// The runtime applies the image's command only if the container has none.
	if len(config.Command) == 1 {
		image, err := m.getImageCommand(ctx, config.Image)
		if err != nil {
			return fmt.Errorf("failed to get the ENTRYPOINT of image %q; specify a command for container %q: %w", container.Image, container.Name, err)
		}
		config.Args = image.withArgs(config.Args)
		if len(config.Args) == 0 {
			return fmt.Errorf("image %q has no ENTRYPOINT or CMD; specify a command for container %q", container.Image, container.Name)
		}
	}

	hostPath, err := binary.EnsureCopy(m.runtimeHelper.GetPodDir(pod.UID))
	if err != nil {
		return fmt.Errorf("failed to copy kubelet-hold for container %q: %w", container.Name, err)
	}
	mountPodFile(config, hostPath, heldcommands.Path, true /* readOnly */)
	return nil
}

// usesHoldPath returns true if the config has a mount or a device at heldcommands.Path.
func usesHoldPath(config *runtimeapi.ContainerConfig) bool {
	return hasMountAt(config, heldcommands.Path) ||
		slices.ContainsFunc(config.Devices, func(d *runtimeapi.Device) bool { return path.Join("/", d.ContainerPath) == heldcommands.Path })
}

// imageCommand is the part of an OCI image configuration that determines the command.
type imageCommand struct {
	Entrypoint []string `json:"Entrypoint"`
	Cmd        []string `json:"Cmd"`
}

// withArgs returns what the runtime would execute for a container that has only these arguments.
func (c imageCommand) withArgs(args []string) []string {
	if len(args) == 0 {
		args = c.Cmd
	}
	// ENTRYPOINT [""] clears the ENTRYPOINT of the base image.
	if slices.Equal(c.Entrypoint, []string{""}) {
		return args
	}
	return slices.Concat(c.Entrypoint, args)
}

// getImageCommand reads the command from the verbose status of an image. containerd and CRI-O both
// report it there, but the CRI does not require that.
func (m *kubeGenericRuntimeManager) getImageCommand(ctx context.Context, image *runtimeapi.ImageSpec) (imageCommand, error) {
	status, err := m.imageService.ImageStatus(ctx, image, true)
	if err != nil {
		return imageCommand{}, err
	}
	if status.GetImage() == nil {
		return imageCommand{}, errors.New("the image is no longer on the node")
	}
	var info struct {
		ImageSpec *struct {
			Config imageCommand `json:"config"`
		} `json:"imageSpec"`
	}
	if err := json.Unmarshal([]byte(status.Info["info"]), &info); err != nil || info.ImageSpec == nil {
		return imageCommand{}, errors.New("the container runtime does not report the configuration of images")
	}
	return info.ImageSpec.Config, nil
}
