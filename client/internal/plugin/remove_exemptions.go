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
	"errors"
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

// waitForSuccessors waits for the containers whose exemptions the removal ends. "add" returns
// before its container is ready, and until then, the removed ones keep the pod Ready. A deferred
// container can need the capacity that only the removal releases, so waitForSuccessors returns
// those instead.
func (o *RemoveOptions) waitForSuccessors(ctx context.Context, removed []string) (deferred []string, err error) {
	if !o.Wait {
		return nil, nil
	}
	for _, name := range dynamiccontainers.ExemptionsToEnd(o.Pod, removed...) {
		pod, err := o.wait(ctx, o.Pod, name, func(pod *corev1.Pod, name string) (bool, error) {
			if isDeferred(pod, name) {
				return true, nil
			}
			return dynamiccontainers.Ready(pod, name)
		})
		if err == nil && isDeferred(pod, name) {
			o.warn("container %s is deferred until the node has capacity, and pod %s is not ready until that container is ready", name, pod.Name)
			deferred = append(deferred, name)
		} else if err == nil {
			_, err = o.waitUntilStable(ctx, pod, name)
		}
		if err != nil {
			return nil, fmt.Errorf("pod %s was not updated, because it would not be ready until container %s is ready: %w; "+
				"if that container cannot run together with %s, use \"kubectl dynamic swap --in-place\"; to proceed anyway, use --wait=false",
				o.Pod.Name, name, err, containerList(removed))
		}
	}
	return deferred, nil
}

// waitUntilStable waits until the container has been ready for startGrace.
func (o *RemoveOptions) waitUntilStable(ctx context.Context, pod *corev1.Pod, name string) (*corev1.Pod, error) {
	pod, err := o.wait(ctx, pod, name, dynamiccontainers.Ready)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, startGrace)
	defer cancel()
	pod, err = o.Client.Wait(ctx, pod, name, func(pod *corev1.Pod, name string) (bool, error) {
		if isReady, _ := dynamiccontainers.Ready(pod, name); !isReady {
			return false, errors.New("the container did not stay ready")
		}
		return false, nil
	})
	if errors.Is(err, context.DeadlineExceeded) {
		return pod, nil
	}
	return nil, err
}

// isDeferred returns true if the kubelet lacks the capacity to allocate the container.
func isDeferred(pod *corev1.Pod, name string) bool {
	pending, status := dynamiccontainers.PendingUpdate(pod), dynamiccontainers.FindStatus(pod, name)
	isUnallocated := status == nil || dynamiccontainers.StateOf(pod, status) == dynamiccontainers.StateUnallocated
	return isUnallocated && pending != nil && pending.Reason == corev1.PodReasonDeferred
}

// warnIfAllAreExempt warns if the updated pod has no container that can make it Ready.
func (o *RemoveOptions) warnIfAllAreExempt(pod *corev1.Pod) {
	hasSidecar := slices.ContainsFunc(pod.Spec.InitContainers, func(c corev1.Container) bool {
		return ptr.Deref(c.RestartPolicy, "") == corev1.ContainerRestartPolicyAlways
	})
	if len(pod.Spec.Containers) == 0 || !dynamiccontainers.EffectsOfRemoving(pod).Unready {
		return
	}
	keepsPodRunning := func(c corev1.Container) bool {
		return !dynamiccontainers.IsTemporary(&c) && !dynamiccontainers.HasCompleted(pod, &c)
	}
	switch {
	case !slices.ContainsFunc(pod.Spec.Containers, keepsPodRunning):
		o.warn("pod %s completes, because no remaining container keeps it running; you cannot add containers to a completed pod", pod.Name)
	case !hasSidecar && o.upstreamVersion() == "":
		o.warn("pod %s is not ready with only exempt containers; to make it ready, add a container with --readiness-exempt=false", pod.Name)
	}
}
