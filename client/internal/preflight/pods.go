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

package preflight

import (
	"context"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/client-go/kubernetes"

	"dynamic-containers/client/dynamiccontainers"
)

// hazards are the pod states that are unsafe under Kubernetes 1.38 or an unpatched component. See
// docs/operations/install.md.
var hazards = []struct {
	// find returns the names of the affected containers or volumes.
	find         func(*corev1.Pod) []string
	message, fix string
	// affectsFinished is true if the hazard also applies to terminal and terminating pods.
	affectsFinished bool
}{{
	find:    unallocatedContainers,
	message: "containers are not allocated",
	fix:     "Before you replace the kubelet or the API server, remove the unallocated containers or free capacity. Otherwise, the new kubelet can fail this pod or another pod.",
}, {
	find:    unstartedContainers,
	message: "containers have not started",
	fix: "Before you replace the kubelet, wait for the added containers to start, or remove them. " +
		"After a downgrade, a container that cannot start keeps the pod Pending, and nobody can remove that container.",
}, {
	find:    unfinishedRemovals,
	message: "removal might not be complete",
	fix: "Before you replace the kubelet or the API server, revert any deferred update and wait for the removed containers to terminate. " +
		"Otherwise, they can keep running unreported, or the pod's status can stop updating.",
}, {
	find:    unmountedEmptyDirs,
	message: "emptyDir volumes might hold data of removed containers",
	fix:     "Before you replace the kubelet, copy the data or add a container that mounts the volume. The new kubelet deletes an emptyDir that no container mounts.",
}, {
	find:    exemptContainers,
	message: "containers are exempt from pod readiness",
	fix: "Before you replace the kubelet, remove the exempt containers, or delete the exemption's annotation of each one that stays ready. " +
		"The new kubelet ignores exemptions, so an unready container takes the pod out of its Services.",
}, {
	find:    expiringContainers,
	message: "containers belong to run or swap",
	fix: "Before you replace the kubelet or the API server, let run and swap finish, repeat an interrupted swap, and run 'kubectl dynamic prune'. " +
		"Without the feature, nobody can remove these containers, and they can keep the pod out of its Services.",
}, {
	find:            orphanedEphemeralContainers,
	message:         "ephemeral containers target removed containers",
	fix:             "Before you replace the API server, delete the pod. The new API server rejects every update to it, including the removal of finalizers.",
	affectsFinished: true,
}}

// checkPods reports the pods that are unsafe to update, to upgrade to Kubernetes 1.38 or to
// downgrade.
func checkPods(ctx context.Context, client kubernetes.Interface, upgrade bool) []Result {
	var results []Result
	err := each(ctx, client.CoreV1().Pods(metav1.NamespaceAll).List, func(pod *corev1.Pod) {
		finished := pod.DeletionTimestamp != nil || pod.Status.Phase == corev1.PodSucceeded || pod.Status.Phase == corev1.PodFailed
		// These are the effects of a swap. Otherwise, every pod of a queued Job would have a warning.
		effects := dynamiccontainers.Effects{Unready: true, Reverts: true}
		// Jobs that count restarts are in most clusters, and need no action from the administrator.
		effects.Restart = dynamiccontainers.JobOf(pod) == ""
		if risk := dynamiccontainers.FindDeletionRisk(pod, effects); risk != nil && !finished {
			results = append(results, Result{Status: Warning, Object: pod.Namespace + "/" + pod.Name, Message: risk.Reason, Fix: "To update such a pod safely, " + risk.Fix + "."})
		}
		for _, hazard := range hazards {
			if names := hazard.find(pod); len(names) > 0 && (!finished || hazard.affectsFinished) {
				result := Result{Status: Info, Object: pod.Namespace + "/" + pod.Name, Message: hazard.message + ": " + strings.Join(names, ", ")}
				if upgrade {
					result.Status, result.Fix = Warning, hazard.fix
				}
				results = append(results, result)
			}
		}
	})
	return append(results, failures(err)...)
}

// unallocatedContainers returns the names of the Unallocated containers. In a running pod, it also
// returns the containers that have no status yet.
func unallocatedContainers(pod *corev1.Pod) []string {
	var names []string
	for _, container := range pod.Spec.Containers {
		status := dynamiccontainers.FindStatus(pod, container.Name)
		switch {
		case status == nil && pod.Status.Phase == corev1.PodRunning:
			names = append(names, container.Name)
		case status != nil && dynamiccontainers.StateOf(pod, status) == dynamiccontainers.StateUnallocated:
			names = append(names, container.Name)
		}
	}
	return names
}

// unstartedContainers returns the allocated containers of a running pod that have never started.
// Those are added containers, because the original ones start before the pod is Running.
func unstartedContainers(pod *corev1.Pod) []string {
	if pod.Status.Phase != corev1.PodRunning {
		return nil
	}
	var names []string
	for _, status := range pod.Status.ContainerStatuses {
		neverStarted := status.State.Waiting != nil && status.LastTerminationState.Terminated == nil
		if neverStarted && dynamiccontainers.StateOf(pod, &status) == dynamiccontainers.StateAllocated {
			names = append(names, status.Name)
		}
	}
	return names
}

func unfinishedRemovals(pod *corev1.Pod) []string {
	pending := slices.ContainsFunc(pod.Status.Conditions, func(c corev1.PodCondition) bool { return c.Type == corev1.PodResizePending })
	var names []string
	for _, status := range removedStatuses(pod) {
		// While an update is pending, a terminated container can still be allocated and restart. Its
		// status looks the same as a retained status.
		mayRestart := pending && status.State.Terminated != nil
		if mayRestart || dynamiccontainers.StateOf(pod, &status) == dynamiccontainers.StateRemoving {
			names = append(names, status.Name)
		}
	}
	return names
}

// unmountedEmptyDirs returns the emptyDir volumes that no container mounts, if the pod has the
// status of a removed container. It does not check which volumes the removed containers mounted,
// because the status of the container that wrote the data might have been garbage collected.
func unmountedEmptyDirs(pod *corev1.Pod) []string {
	if len(removedStatuses(pod)) == 0 {
		return nil
	}
	containers := slices.Concat(pod.Spec.InitContainers, pod.Spec.Containers)
	for _, container := range pod.Spec.EphemeralContainers {
		containers = append(containers, corev1.Container(container.EphemeralContainerCommon))
	}
	mounted := sets.New[string]()
	for _, container := range containers {
		for _, mount := range container.VolumeMounts {
			mounted.Insert(mount.Name)
		}
	}
	var names []string
	for _, volume := range pod.Spec.Volumes {
		if volume.EmptyDir != nil && !mounted.Has(volume.Name) {
			names = append(names, volume.Name)
		}
	}
	return names
}

// exemptContainers includes the ready ones, because they can exit after a downgrade has made it
// impossible to remove them.
func exemptContainers(pod *corev1.Pod) []string {
	var names []string
	for _, container := range pod.Spec.Containers {
		if dynamiccontainers.HasReadinessExemption(pod, container.Name) {
			names = append(names, container.Name)
		}
	}
	return names
}

// expiringContainers returns the containers that a client intends to remove, such as the command
// of run and the placeholders of swap.
func expiringContainers(pod *corev1.Pod) []string {
	var names []string
	for _, container := range pod.Spec.Containers {
		if slices.Contains(container.Env, dynamiccontainers.ExpiryMarker) {
			names = append(names, container.Name)
		}
	}
	return names
}

func orphanedEphemeralContainers(pod *corev1.Pod) []string {
	var names []string
	for _, container := range pod.Spec.EphemeralContainers {
		target := container.TargetContainerName
		if target != "" && dynamiccontainers.FindContainer(slices.Concat(pod.Spec.InitContainers, pod.Spec.Containers), target) == nil {
			names = append(names, container.Name)
		}
	}
	return names
}

func removedStatuses(pod *corev1.Pod) []corev1.ContainerStatus {
	return slices.DeleteFunc(slices.Clone(pod.Status.ContainerStatuses), func(status corev1.ContainerStatus) bool {
		return dynamiccontainers.FindContainer(pod.Spec.Containers, status.Name) != nil
	})
}
