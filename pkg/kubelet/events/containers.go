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

package events

import (
	"strings"

	v1 "k8s.io/api/core/v1"
	utilfeature "k8s.io/apiserver/pkg/util/feature"
	"k8s.io/client-go/tools/record"
	"k8s.io/kubernetes/pkg/features"
)

// ContainersChanged is the reason of the event that lists the containers added to or removed from a
// running pod. It is also the reason of the PodResizeInProgress condition while removed containers
// terminate.
const ContainersChanged = "ContainersChanged"

// CorrelatorOptions returns the options for the kubelet's event correlator. With DynamicContainers
// enabled, warnings are rate-limited per container instead of per pod, so that a crash-looping
// container cannot suppress warnings about other containers or about the pod.
func CorrelatorOptions() record.CorrelatorOptions {
	if !features.AnyDynamicPodGateEnabled(utilfeature.DefaultFeatureGate) {
		return record.CorrelatorOptions{}
	}
	return record.CorrelatorOptions{SpamKeyFunc: func(event *v1.Event) string {
		object := &event.InvolvedObject
		key := []string{event.Source.Component, event.Source.Host, object.Kind, object.Namespace, object.Name, string(object.UID), object.APIVersion, event.Type}
		if event.Type == v1.EventTypeWarning {
			key = append(key, object.FieldPath)
		}
		return strings.Join(key, "")
	}}
}
