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

// Package testing provides helpers that set groups of related feature gates in tests.
package testing

import (
	utilfeature "k8s.io/apiserver/pkg/util/feature"
	featuregatetesting "k8s.io/component-base/featuregate/testing"
	"k8s.io/kubernetes/pkg/features"
)

// SetDynamicContainersDuringTest enables or disables DynamicContainers for the duration of the
// test. It always enables the gate's dependencies, so the two cases differ only in this gate. The
// test fails if a gate cannot be set.
func SetDynamicContainersDuringTest(tb featuregatetesting.TB, enabled bool) {
	tb.Helper()
	featuregatetesting.SetFeatureGatesDuringTest(tb, utilfeature.DefaultFeatureGate, featuregatetesting.FeatureOverrides{
		features.InPlacePodVerticalScaling: true,
		features.NodeDeclaredFeatures:      true,
		features.DynamicContainers:         enabled,
	})
}

// SetDynamicVolumesDuringTest enables or disables DynamicNodeLocalEphemeralVolumes for the duration
// of the test.
func SetDynamicVolumesDuringTest(tb featuregatetesting.TB, enabled bool) {
	tb.Helper()
	featuregatetesting.SetFeatureGateDuringTest(tb, utilfeature.DefaultFeatureGate, features.DynamicNodeLocalEphemeralVolumes, enabled)
}
