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
	"strconv"
	"strings"
)

const (
	// containerGenerationAnnotation holds the generation of a regular container. See
	// kubecontainer.NextContainerGenerations.
	containerGenerationAnnotation = "io.kubernetes.container.generation"
	// containerTTYAnnotation is set if a regular container has a terminal. The kubelet needs it to
	// attach to a removed container.
	containerTTYAnnotation = "io.kubernetes.container.tty"
	// containerVolumesAnnotation lists the volumes of a regular container, separated by commas. The
	// kubelet needs it to keep them mounted while a removed container terminates.
	containerVolumesAnnotation = "io.kubernetes.container.volumes"
)

// containerGeneration returns the generation that commitStart stored, or nil.
func containerGeneration(annotations map[string]string) *int64 {
	generation, err := strconv.ParseInt(annotations[containerGenerationAnnotation], 10, 64)
	if err != nil {
		return nil
	}
	return &generation
}

// containerVolumes returns the volumes that commitStart stored, or nil.
func containerVolumes(annotations map[string]string) []string {
	volumes, ok := annotations[containerVolumesAnnotation]
	if !ok {
		return nil
	}
	return strings.Split(volumes, ",")
}
