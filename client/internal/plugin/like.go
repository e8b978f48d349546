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

package plugin

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	corev1 "k8s.io/api/core/v1"
	cmdutil "k8s.io/kubectl/pkg/cmd/util"
	"k8s.io/kubectl/pkg/util/completion"
	"k8s.io/kubectl/pkg/util/i18n"
	"k8s.io/utils/ptr"

	"dynamic-containers/client/dynamiccontainers"
	"dynamic-containers/client/internal/containerstatus"
	"dynamic-containers/client/internal/imagedigest"
)

// addLikeFlag adds --like.
func (f *containerFlags) addLikeFlag(cmd *cobra.Command, factory cmdutil.Factory) {
	cmd.Flags().StringVar(&f.Like, "like", f.Like, i18n.T("A container of the pod whose image, variables, mounts, working directory and security context to copy. An image with the pull policy Always is pinned to the digest that runs. Another --image runs as the container's user and group, unless that user is root. CPU and memory are copied only if the pod needs them to stay Guaranteed. The command, arguments, ports, probes and hooks are not copied. Other flags and --filename override the copy."))
	rejectEmptyValue(cmd, "like", "the name of a container")
	cmdutil.CheckErr(cmd.RegisterFlagCompletionFunc("like", completion.ContainerCompletionFunc(factory)))
}

// inherit returns the container with the fields that --like supplies in this pod. The result can
// differ between replicas, for example in the name of the service account's volume.
func (f *containerFlags) inherit(own *corev1.Container, pod *corev1.Pod) (*corev1.Container, error) {
	if f.Like == "" {
		return own, nil
	}
	candidates := slices.Concat(pod.Spec.Containers, pod.Spec.InitContainers)
	source := dynamiccontainers.FindContainer(candidates, f.Like).DeepCopy()
	if source == nil {
		return nil, fmt.Errorf("invalid --like: pod %s has no container %q; valid names: %s", pod.Name, f.Like, containerNames(candidates))
	}
	hasSameImage := own.Image == "" || own.Image == source.Image
	if hasSameImage && len(own.Command) == 0 && len(own.Args) == 0 {
		return nil, fmt.Errorf("--like does not copy the command of container %s; put a command after --, or use another --image", f.Like)
	}
	status := ptr.Deref(containerstatus.Find(f.Like, pod.Status.ContainerStatuses, pod.Status.InitContainerStatuses), corev1.ContainerStatus{})

	c := own.DeepCopy()
	// Decoding sets only the fields that the file has, so the other restrictions remain.
	c.SecurityContext = source.SecurityContext
	if own.SecurityContext != nil {
		data, _ := json.Marshal(own.SecurityContext) // API types always have an encoding.
		if err := json.Unmarshal(data, &c.SecurityContext); err != nil {
			return nil, err
		}
	}
	if hasSameImage {
		inheritImage(c, source, &status)
	} else {
		inheritUser(c, pod, status.User)
	}
	if needsGuaranteedContainers(pod) {
		inheritResources(c, source)
	}
	c.WorkingDir = cmp.Or(c.WorkingDir, source.WorkingDir)
	inherited := slices.DeleteFunc(source.VolumeMounts, func(mount corev1.VolumeMount) bool { return findMount(own, mount.MountPath) != nil })
	c.VolumeMounts = append(inherited, c.VolumeMounts...)
	c.EnvFrom = append(source.EnvFrom, c.EnvFrom...)
	var err error
	if c.Env, err = f.inheritVariables(source.Env, c.Env); err != nil {
		return nil, err
	}
	return c, nil
}

// inheritImage gives the container the image that the source runs. An explicit image is not pinned,
// so that a migration can run the next release of a tag before the rollout.
func inheritImage(c, source *corev1.Container, status *corev1.ContainerStatus) {
	c.ImagePullPolicy = cmp.Or(c.ImagePullPolicy, source.ImagePullPolicy)
	if c.Image != "" {
		return
	}
	c.Image = source.Image
	// The file can change the pull policy, and with either one, the node's tag can have moved.
	if digest := cmp.Or(imagedigest.ToPin(source, status), imagedigest.ToPin(c, status)); digest != "" {
		c.Image += "@" + digest
	}
}

// inheritUser sets the user and the group that the source has from its image, which another image
// would replace. Root is not copied, because that could raise the privileges of the other image.
func inheritUser(c *corev1.Container, pod *corev1.Pod, user *corev1.ContainerUser) {
	if user == nil || user.Linux == nil || user.Linux.UID == 0 {
		return
	}
	ofPod := ptr.Deref(pod.Spec.SecurityContext, corev1.PodSecurityContext{})
	security := ptr.Deref(c.SecurityContext, corev1.SecurityContext{})
	if security.RunAsUser == nil && ofPod.RunAsUser == nil {
		security.RunAsUser = new(user.Linux.UID)
		c.SecurityContext = &security
	}
	if security.RunAsGroup == nil && ofPod.RunAsGroup == nil {
		security.RunAsGroup = new(user.Linux.GID)
		c.SecurityContext = &security
	}
}

// inheritResources copies CPU and memory, each unless the container has its request or its limit.
func inheritResources(c, source *corev1.Container) {
	for _, name := range []corev1.ResourceName{corev1.ResourceCPU, corev1.ResourceMemory} {
		_, hasRequest := c.Resources.Requests[name]
		_, hasLimit := c.Resources.Limits[name]
		if !hasRequest && !hasLimit {
			// In a Guaranteed pod, each request equals its limit.
			setQuantity(&c.Resources.Requests, name, source.Resources.Limits[name])
			setQuantity(&c.Resources.Limits, name, source.Resources.Limits[name])
		}
	}
}
