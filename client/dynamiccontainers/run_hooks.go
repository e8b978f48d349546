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
	"cmp"
	"slices"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
)

// DropCopiedHook drops a preStop hook that was copied from one of the pod's own containers, and
// returns that container's name, or "". All containers share the network, so the hook would act on
// the application, and for example drain it. PrepareTask calls this function.
func DropCopiedHook(pod *v1.Pod, c *v1.Container) (source string) {
	if source = ownerOfSameHook(pod, c); source == "" {
		return ""
	}
	c.Lifecycle.PreStop = nil
	if *c.Lifecycle == (v1.Lifecycle{}) {
		c.Lifecycle = nil
	}
	return source
}

// ownerOfSameHook returns the name of a container that is not temporary and has the preStop hook of
// c, or "".
func ownerOfSameHook(pod *v1.Pod, c *v1.Container) string {
	hook := preStopHook(c)
	if hook == nil {
		return ""
	}
	for _, other := range slices.Concat(pod.Spec.Containers, pod.Spec.InitContainers) {
		if !IsTemporary(&other) && equality.Semantic.DeepEqual(preStopHook(&other), hook) {
			return other.Name
		}
	}
	return ""
}

// preStopHook returns the container's hook with the API server's defaults, which a copy from a
// manifest lacks. It returns nil if there is no hook.
func preStopHook(c *v1.Container) *v1.LifecycleHandler {
	if c.Lifecycle == nil || c.Lifecycle.PreStop == nil {
		return nil
	}
	hook := c.Lifecycle.PreStop.DeepCopy()
	if get := hook.HTTPGet; get != nil {
		get.Path, get.Scheme = cmp.Or(get.Path, "/"), cmp.Or(get.Scheme, v1.URISchemeHTTP)
	}
	return hook
}
