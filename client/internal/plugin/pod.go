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
	"fmt"
	"io"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	cmdutil "k8s.io/kubectl/pkg/cmd/util"
	"k8s.io/kubectl/pkg/polymorphichelpers"
	"k8s.io/kubectl/pkg/scheme"

	"dynamic-containers/client/dynamiccontainers"
)

// getPodTimeout is how long to wait for a workload that is specified as TYPE/NAME to have a pod.
const getPodTimeout = 20 * time.Second

// getPod returns the named pod, or one of the pods of a workload that is specified as TYPE/NAME. In
// the latter case, it prints the pod's name and the advice to errOut.
func getPod(f cmdutil.Factory, name, advice string, errOut io.Writer) (*corev1.Pod, error) {
	namespace, _, err := f.ToRawKubeConfigLoader().Namespace()
	if err != nil {
		return nil, err
	}
	object, err := f.NewBuilder().
		WithScheme(scheme.Scheme, scheme.Scheme.PrioritizedVersionsAllGroups()...).
		NamespaceParam(namespace).DefaultNamespace().
		ResourceNames("pods", name).
		Do().Object()
	if err != nil {
		return nil, err
	}
	pod, err := polymorphichelpers.AttachablePodForObjectFn(f, object, getPodTimeout)
	if _, isPod := object.(*corev1.Pod); err == nil && !isPod {
		fmt.Fprintf(errOut, "using pod/%s of %s%s\n", pod.Name, name, advice) //nolint:errcheck
	}
	return pod, err
}

// isTerminating returns true if the pod's containers can never be changed again.
func isTerminating(pod *corev1.Pod) bool {
	return pod.DeletionTimestamp != nil || pod.Status.Phase == corev1.PodSucceeded || pod.Status.Phase == corev1.PodFailed
}

// hasContainer returns true if the pod spec has a regular container with the given name.
func hasContainer(pod *corev1.Pod, name string) bool {
	return dynamiccontainers.FindContainer(pod.Spec.Containers, name) != nil
}

// containerNames lists the names for a message.
func containerNames(containers []corev1.Container) string {
	var names []string
	for _, container := range containers {
		names = append(names, container.Name)
	}
	return strings.Join(names, ", ")
}
