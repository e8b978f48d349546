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
	"strings"

	"github.com/spf13/cobra"

	corev1 "k8s.io/api/core/v1"
	cmdutil "k8s.io/kubectl/pkg/cmd/util"
	"k8s.io/kubectl/pkg/util/completion"
	"k8s.io/kubectl/pkg/util/i18n"

	"dynamic-containers/client/dynamiccontainers"
)

// reservedPrefix begins the variables that describe the role of one container, such as a command.
const reservedPrefix = "DYNAMIC_CONTAINER_"

// addLikeFlag adds --like.
func (f *containerFlags) addLikeFlag(cmd *cobra.Command, factory cmdutil.Factory) {
	cmd.Flags().StringVar(&f.Like, "like", f.Like, i18n.T("A container of the pod whose image, variables, mounts, working directory and security context to copy. Its command, arguments, ports, probes, hooks and resources are not copied. Other flags and --filename override the copy."))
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
	c := own.DeepCopy()
	if c.Image == "" || c.Image == source.Image {
		if len(c.Command) == 0 && len(c.Args) == 0 {
			return nil, fmt.Errorf("--like does not copy the command of container %s; put a command after --, or use another --image", f.Like)
		}
		c.Image, c.ImagePullPolicy = source.Image, cmp.Or(c.ImagePullPolicy, source.ImagePullPolicy)
	}
	c.WorkingDir = cmp.Or(c.WorkingDir, source.WorkingDir)
	// Decoding sets only the fields that the file has, so the other restrictions remain.
	c.SecurityContext = source.SecurityContext
	if own.SecurityContext != nil {
		data, _ := json.Marshal(own.SecurityContext) // API types always have an encoding.
		if err := json.Unmarshal(data, &c.SecurityContext); err != nil {
			return nil, err
		}
	}
	c.EnvFrom = append(source.EnvFrom, c.EnvFrom...)

	c.Env = slices.DeleteFunc(source.Env, func(variable corev1.EnvVar) bool {
		return strings.HasPrefix(variable.Name, reservedPrefix) || slices.Contains(f.Env, variable.Name+"-")
	})
	for _, variable := range own.Env {
		setVariable(c, variable)
	}
	inherited := slices.DeleteFunc(source.VolumeMounts, func(mount corev1.VolumeMount) bool { return findMount(own, mount.MountPath) != nil })
	c.VolumeMounts = append(inherited, c.VolumeMounts...)
	return c, nil
}
