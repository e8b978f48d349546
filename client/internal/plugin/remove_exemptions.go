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
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	cmdutil "k8s.io/kubectl/pkg/cmd/util"
	"k8s.io/utils/ptr"

	"dynamic-containers/client/dynamiccontainers"
)

// removeAndEndExemptions removes the containers without leaving only exempt ones, and reports the
// exemptions that have ended.
func (o *RemoveOptions) removeAndEndExemptions(ctx context.Context, names []string) (pod *corev1.Pod, err error) {
	ended := dynamiccontainers.ExemptionsToEnd(o.Pod, names...)
	if o.Wait {
		// "add" returns before its container starts. Until then, the removed ones keep the pod Ready.
		for _, name := range ended {
			if _, err := o.wait(ctx, o.Pod, name, startedOrBlocked); err != nil {
				return nil, fmt.Errorf("pod %s was not updated, because it would not be ready until container %s starts: %w; to proceed anyway, use --wait=false", o.Pod.Name, name, err)
			}
		}
	}
	if o.DryRunStrategy == cmdutil.DryRunClient {
		if pod, err = o.replace(ctx, names); err != nil {
			return nil, err
		}
		for _, name := range ended {
			delete(pod.Annotations, dynamiccontainers.ReadinessExemptAnnotationPrefix+name)
		}
	} else if pod, ended, err = o.Client.RemoveAndEndExemptions(ctx, o.Pod, o.Discard, names...); err != nil {
		return nil, withHint(err, o.Pod)
	}
	if len(ended) > 0 {
		o.warn("the removal ends the readiness exemption of %s, because pod %s would have only exempt containers", containerList(ended), pod.Name)
	}
	return pod, nil
}

// startedOrBlocked is the milestone for a container that has started, or for which waiting is
// futile. A deferred container can need the capacity that only the removal releases.
func startedOrBlocked(pod *corev1.Pod, name string) (bool, error) {
	started, err := dynamiccontainers.Started(pod, name)
	return started || err != nil || dynamiccontainers.PendingUpdate(pod) != nil, nil
}

// warnIfAllAreExempt warns if the updated pod has no container that can make it Ready.
func (o *RemoveOptions) warnIfAllAreExempt(pod *corev1.Pod) {
	hasSidecar := slices.ContainsFunc(pod.Spec.InitContainers, func(c corev1.Container) bool {
		return ptr.Deref(c.RestartPolicy, "") == corev1.ContainerRestartPolicyAlways
	})
	areAllExempt := len(pod.Spec.Containers) > 0 && dynamiccontainers.EffectsOfRemoving(pod).Unready
	if areAllExempt && !hasSidecar && o.versionWithoutExemptions() == "" {
		o.warn("pod %s is not ready with only exempt containers; to make it ready, add a container with --readiness-exempt=false", pod.Name)
	}
}
