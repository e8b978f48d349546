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
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	cmdutil "k8s.io/kubectl/pkg/cmd/util"

	"dynamic-containers/client/dynamiccontainers"
)

// validate returns an error for an update that the API server would accept, but that would not do
// what the user expects. added can be nil.
func (o *updateOptions) validate(ctx context.Context, pod *corev1.Pod, effects dynamiccontainers.Effects, added *corev1.Container) error {
	if err := o.rejectRisk(pod, dynamiccontainers.FindDeletionRisk(pod, effects)); err != nil {
		return err
	}
	if added == nil {
		return nil
	}
	return o.validateClaims(ctx, pod, added)
}

// rejectRisk returns an error unless risk is nil, or the user has accepted it.
func (o *updateOptions) rejectRisk(pod *corev1.Pod, risk *dynamiccontainers.DeletionRisk) error {
	if risk == nil || o.AllowPodDeletion {
		return nil
	}
	return fmt.Errorf("pod %s was not updated: %w; to proceed anyway, use --allow-pod-deletion", pod.Name, risk)
}

// replace removes and adds containers in a single update. A client-side dry run returns a modified
// copy of the pod instead.
func (o *updateOptions) replace(ctx context.Context, removed []string, added ...corev1.Container) (*corev1.Pod, error) {
	if o.DryRunStrategy == cmdutil.DryRunClient {
		pod := o.Pod.DeepCopy()
		isRemoved := func(c corev1.Container) bool { return slices.Contains(removed, c.Name) }
		insertAt := slices.IndexFunc(pod.Spec.Containers, isRemoved)
		pod.Spec.Containers = slices.DeleteFunc(pod.Spec.Containers, isRemoved)
		if insertAt < 0 {
			insertAt = len(pod.Spec.Containers)
		}
		pod.Spec.Containers = slices.Insert(pod.Spec.Containers, insertAt, added...)
		for _, name := range removed {
			delete(pod.Annotations, dynamiccontainers.ReadinessExemptAnnotationPrefix+name)
		}
		for i := range added {
			if o.Client.ReadinessExempt {
				metav1.SetMetaDataAnnotation(&pod.ObjectMeta, dynamiccontainers.ReadinessExemptAnnotationPrefix+added[i].Name, "true")
			}
		}
		both := o.Pod.DeepCopy()
		both.Spec.Containers = append(both.Spec.Containers, added...)
		orphaned := dynamiccontainers.OrphanedVolumes(both, removed...)
		pod.Spec.Volumes = slices.DeleteFunc(append(pod.Spec.Volumes, o.newVolumes...), func(v corev1.Volume) bool { return slices.Contains(orphaned, v.Name) })
		return pod, nil
	}
	pod, err := o.Client.Replace(ctx, o.Pod, removed, added...)
	return pod, withHint(err, o.Pod)
}
