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

package dynamiccontainers

import (
	"fmt"
	"slices"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// Effects describes what an update can cause, in addition to the change of spec.containers.
type Effects struct {
	// Restart is true if a container can restart, because its image changes or because an added
	// container has a restart policy other than Never.
	Restart bool
	// Unready is true if the pod can become not Ready.
	Unready bool
	// Reverts is true if the client reverts the update within minutes if the pod stays not Ready.
	Reverts bool
}

// EffectsOfAdding returns the effects of adding the container to the pod.
func (c Client) EffectsOfAdding(pod *v1.Pod, container *v1.Container) Effects {
	return Effects{Restart: mayRestart(pod, container), Unready: !c.ReadinessExempt}
}

// EffectsOfRemoving returns the effects of removing the named containers from the pod.
func EffectsOfRemoving(pod *v1.Pod, names ...string) Effects {
	// A pod that has only exempt containers is not Ready.
	counts := func(c v1.Container) bool {
		return !slices.Contains(names, c.Name) && !HasReadinessExemption(pod, c.Name)
	}
	return Effects{Unready: !slices.ContainsFunc(pod.Spec.Containers, counts)}
}

// DeletionRisk says why a controller would delete a pod after an update.
type DeletionRisk struct {
	// Reason names the controller, and Fix says how to avoid the deletion.
	Reason, Fix string
}

func (r *DeletionRisk) Error() string { return fmt.Sprintf("%s; %s", r.Reason, r.Fix) }

// FindDeletionRisk returns nil unless a known controller would answer an update with these effects
// by deleting the pod. It recognizes the controllers by the pod's labels and its owner. Of the
// methods of Client, only Run calls it. See docs/operations/compatibility.md.
func FindDeletionRisk(pod *v1.Pod, effects Effects) *DeletionRisk {
	// Kueue compares the containers of a single pod with its Workload, but not those of a group. Newer
	// releases name the group in an annotation.
	const group = "kueue.x-k8s.io/pod-group-name"
	switch {
	case pod.Labels["kueue.x-k8s.io/managed"] == "true" && pod.Labels[group] == "" && pod.Annotations[group] == "":
		return &DeletionRisk{
			Reason: "Kueue deletes a queued pod after any change to its containers",
			Fix:    "use a Job, a StatefulSet or a pod group instead of a single pod or a Deployment",
		}
	case effects.Unready && !effects.Reverts && pod.Labels["kueue.x-k8s.io/podset"] != "":
		return &DeletionRisk{
			Reason: "Kueue evicts the whole workload if a pod stays not Ready, by default for 30 minutes",
			Fix:    "use \"kubectl dynamic run\"; in a pod that does not complete, you can also add containers with --readiness-exempt, and keep one that is not exempt",
		}
	case effects.Restart && pod.Labels["leaderworkerset.sigs.k8s.io/name"] != "":
		return &DeletionRisk{
			Reason: "LeaderWorkerSet recreates all pods of the group after any container restarts, unless its restartPolicy is None",
			Fix:    "change the template instead, or add only containers with restartPolicy Never, through run or add --restart=Never",
		}
	case effects.Unready && pod.Labels["agents.x-k8s.io/warm-pool-sandbox"] != "":
		return &DeletionRisk{
			Reason: "agent-sandbox deletes a pod of a warm pool that is not Ready",
			Fix:    "claim the Sandbox first, or add containers with --readiness-exempt, and keep one container that is not exempt",
		}
	case effects.Restart && JobOf(pod) != "" && pod.Spec.RestartPolicy == v1.RestartPolicyOnFailure:
		// The Job controller counts restarts only with this policy. This project's controller ignores a
		// temporary container, but a client cannot tell which controller manager the cluster runs.
		return &DeletionRisk{
			Reason: "container restarts can exhaust the backoffLimit of Job " + JobOf(pod) + ", which then fails and deletes its pods",
			Fix:    "add only containers with restartPolicy Never, which is the default of \"kubectl dynamic run\", or use add --restart=Never; with swap, use a new name, and -f with restartPolicy Never",
		}
	}
	return nil
}

// IsTemporary returns true if the container asks the kubelet not to count it for the pod's phase,
// and so for the result of the pod's Job.
func IsTemporary(container *v1.Container) bool {
	return slices.ContainsFunc(container.Env, func(e v1.EnvVar) bool {
		return e.Name == temporaryVariable && (e.Value == temporaryAttached || e.Value == temporaryLogged)
	})
}

// JobOf returns the name of the Job that controls the pod, or "".
func JobOf(pod *v1.Pod) string {
	owner := metav1.GetControllerOfNoCopy(pod)
	if owner == nil || owner.Kind != "Job" || owner.APIVersion != "batch/v1" {
		return ""
	}
	return owner.Name
}
