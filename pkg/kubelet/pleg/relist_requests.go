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

package pleg

import (
	utilfeature "k8s.io/apiserver/pkg/util/feature"
	"k8s.io/kubernetes/pkg/features"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
)

// isServed returns true if the pod was relisted after the request was made. Removing many
// containers at once queues one request per container. Without this check, an addition would wait
// for all of those relists.
func (g *GenericPLEG) isServed(req relistRequest) bool {
	if !features.AnyDynamicPodGateEnabled(utilfeature.DefaultFeatureGate) {
		return false
	}
	if _, reinspect := g.podsToReinspect.Load(req.podUID); reinspect {
		return false
	}
	for _, pod := range []*kubecontainer.Pod{g.podRecords.getOld(req.podUID), g.podRecords.getCurrent(req.podUID)} {
		if pod != nil && pod.Timestamp.After(req.timestamp) {
			return true
		}
	}
	return false
}
