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

	corev1 "k8s.io/api/core/v1"

	"dynamic-containers/client/internal/apiserver"
)

// servesTraffic returns true if the container shows that the pod's clients depend on it. By
// default, "add" exempts any other container from pod readiness, because a task that has exited
// would take the pod out of its Services.
func servesTraffic(container *corev1.Container) bool {
	return container.ReadinessProbe != nil || len(container.Ports) > 0
}

// warnIfExemptionsAreIgnored warns if the cluster has no exemptions. This project's API server
// sends its own warning if the pod's node lacks support.
func (o *updateOptions) warnIfExemptionsAreIgnored() {
	if o.Quiet {
		return
	}
	if gitVersion := o.upstreamVersion(); gitVersion != "" {
		o.warn("Kubernetes %s cannot exempt containers from pod readiness; on a node with that version, a pod leaves its Services while an added container is not ready", gitVersion)
	}
}

// upstreamVersion returns the cluster's version if it is Kubernetes 1.38 or later, which has none
// of this project's extensions. Otherwise, it returns "".
func (o *updateOptions) upstreamVersion() string {
	if identity, err := apiserver.Identify(context.Background(), o.Client.Discovery); err == nil && !identity.IsPatched() {
		return identity.GitVersion
	}
	return ""
}
