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
	corev1 "k8s.io/api/core/v1"

	"dynamic-containers/client/dynamiccontainers"
)

// countsForPhase returns true if the added container can fail its pod, or keep it running.
// Kubernetes 1.38 has no temporary containers.
func (o *updateOptions) countsForPhase(added *corev1.Container) bool {
	return !dynamiccontainers.IsTemporary(added) || o.upstreamVersion() != ""
}

// affectsJob returns true if the added container counts for the result of the pod's Job.
func (o *updateOptions) affectsJob(added *corev1.Container) bool {
	return dynamiccontainers.JobOf(o.Pod) != "" && o.countsForPhase(added)
}

// warnAboutJob warns about a container that affects the pod's Job. name is "" if it is generated.
func (o *updateOptions) warnAboutJob(name string) {
	container := "the container"
	if name != "" {
		container = "container " + name
	}
	o.warn("Job %s waits for %s to exit, and a failure of that container fails the pod; to prevent that, remove the container when you are done",
		dynamiccontainers.JobOf(o.Pod), container)
}

// warnIfJobIsAffected warns if --rm=false adds an ordinary container to the pod of a Job.
func (o *RunOptions) warnIfJobIsAffected() {
	if !o.Remove && !o.Quiet && o.affectsJob(o.Container) {
		o.warnAboutJob(o.Container.Name)
	}
}
