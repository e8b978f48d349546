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

package swap

import (
	"fmt"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"
	"k8s.io/kubectl/pkg/util/podutils"

	"dynamic-containers/client/dynamiccontainers"
)

// warnings returns the harm that the upgrade of the old container can cause.
func (u *upgrade) warnings(old *v1.Container) []string {
	warnings := []string{u.taskWarning(old)}
	// In an Overlap, one of the two containers always runs.
	if u.request.Method != Overlap {
		warnings = append(warnings, u.serviceWarning(old), u.livenessWarning(old), u.startupWarning(old))
	}
	return slices.DeleteFunc(warnings, func(warning string) bool { return warning == "" })
}

// taskWarning says what a failure does if the new container may be a task, or returns "".
func (u *upgrade) taskWarning(old *v1.Container) string {
	if dynamiccontainers.RestartsAfter(u.pod, u.request.define(u.request.New, old), 0) {
		return ""
	}
	return fmt.Sprintf("container %s is not restarted after it completes, so it may be a task; a rollback runs container %s again from its beginning",
		u.request.New, u.request.Old)
}

// serviceWarning says what the clients of the pod can notice (U7), or returns "".
func (u *upgrade) serviceWarning(old *v1.Container) string {
	services, dnsName := u.rollout.endpoints.dependentServices(u.pod), u.rollout.endpoints.dnsName(u.pod)
	switch {
	case !podutils.IsPodReady(u.pod):
		return ""
	case len(services) > 0:
		return fmt.Sprintf("pod %s is the only serving endpoint of Service %s, so it is not drained, and new connections can fail until the new container is ready",
			u.pod.Name, strings.Join(services, ", "))
	case dnsName == "":
		return ""
	case u.needs(drain, old):
		return fmt.Sprintf("the DNS name %s does not resolve while pod %s is drained; to skip the drain, use --skip-placeholders=%s",
			dnsName, u.pod.Name, strings.Join(slices.Concat(u.request.SkipPlaceholders, []string{drain}), ","))
	}
	return fmt.Sprintf("pod %s is not drained, and no other pod can serve its DNS name %s; new connections can fail, and the name does not resolve, until the new container is ready",
		u.pod.Name, dnsName)
}

// livenessWarning names a container that depends on the old one (U1), or returns "".
func (u *upgrade) livenessWarning(old *v1.Container) string {
	name, _ := dependentLiveness(u.pod, old)
	if name == "" {
		return ""
	}
	return fmt.Sprintf("the liveness probe of container %s depends on container %s, so the kubelet can restart it; "+
		"the rollback begins if the new container is not ready within %v (--ready-timeout)", name, u.request.Old, u.readyTimeout(old))
}

// startupWarning says how long a rollback can take if the pod may not be dynamic, or returns "".
// The first placeholder makes a pod dynamic.
func (u *upgrade) startupWarning(old *v1.Container) string {
	if !restartAwaitsStartupProbe(u.pod, old) || len(u.needed(old, Placeholders...)) > 0 {
		return ""
	}
	duration := seconds(old.StartupProbe.InitialDelaySeconds) + timeToFail(old.StartupProbe)
	return fmt.Sprintf("a rollback of container %s can take up to %v, because the upgrade adds no placeholder, "+
		"and the kubelet may then restart a native sidecar only after its startup probe has succeeded or failed", old.Name, duration)
}

// restartAwaitsStartupProbe returns true if Kubernetes 1.37 applies a new image to the container
// only after the result of a startup probe. A dynamic pod does not wait for that.
func restartAwaitsStartupProbe(pod *v1.Pod, c *v1.Container) bool {
	return c.StartupProbe != nil && dynamiccontainers.FindContainer(pod.Spec.InitContainers, c.Name) != nil
}
