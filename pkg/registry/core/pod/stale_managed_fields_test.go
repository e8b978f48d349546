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

package pod

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	podtest "k8s.io/kubernetes/pkg/api/pod/testing"
	api "k8s.io/kubernetes/pkg/apis/core"
	featurestesting "k8s.io/kubernetes/pkg/features/testing"
)

func managedFieldsEntry(manager, fields string) metav1.ManagedFieldsEntry {
	return metav1.ManagedFieldsEntry{
		Manager: manager, Operation: metav1.ManagedFieldsOperationApply, APIVersion: "v1", FieldsType: "FieldsV1", FieldsV1: metav1.NewFieldsV1(fields),
	}
}

func TestStaleManagedFields(t *testing.T) {
	featurestesting.SetDynamicContainersDuringTest(t, true)
	const exemptA, exemptB = "readiness-exempt.dynamic-containers/a", "readiness-exempt.dynamic-containers/b"
	const appArmorB = api.DeprecatedAppArmorAnnotationKeyPrefix + "b"
	owns := func(annotations string) string { return `{"f:metadata":{"f:annotations":{` + annotations + `}}}` }
	// The update removes container b, and keeps container a and volume v.
	for name, tc := range map[string]struct {
		annotations []string
		// want is empty if the entry is dropped.
		fields, want string
	}{
		"exemption":                 {[]string{exemptA, exemptB}, owns(`".":{},"f:` + exemptA + `":{},"f:` + exemptB + `":{}`), owns(`".":{},"f:` + exemptA + `":{}`)},
		"AppArmor annotation":       {[]string{exemptA, appArmorB}, owns(`"f:` + appArmorB + `":{}`), ""},
		"last annotation":           {[]string{exemptB}, owns(`".":{},"f:` + exemptB + `":{}`), ""},
		"stale discard annotation":  {[]string{"discard.dynamic-containers/old"}, owns(`"f:discard.dynamic-containers/old":{}`), ""},
		"left by an earlier update": {[]string{exemptA}, owns(`"f:readiness-exempt.dynamic-containers/old":{}`), ""},
		"dropped field of a container": {nil,
			`{"f:spec":{"f:containers":{"k:{\"name\":\"a\"}":{".":{},"f:image":{}},"k:{\"name\":\"b\"}":{"f:lifecycle":{"f:stopSignal":{}}}}}}`,
			`{"f:spec":{"f:containers":{"k:{\"name\":\"a\"}":{".":{},"f:image":{}}}}}`},
		"dropped field of a volume": {nil,
			`{"f:spec":{"f:volumes":{".":{},"k:{\"name\":\"old\"}":{".":{},"f:emptyDir":{"f:mode":{}}},"k:{\"name\":\"v\"}":{}}}}`,
			`{"f:spec":{"f:volumes":{".":{},"k:{\"name\":\"v\"}":{}}}}`},
		"other fields":  {nil, `{"f:metadata":{"f:labels":{"f:b":{}}},"f:status":{"f:phase":{}}}`, `{"f:metadata":{"f:labels":{"f:b":{}}},"f:status":{"f:phase":{}}}`},
		"empty spec":    {nil, `{"f:spec":{}}`, ""},
		"empty maps":    {[]string{exemptA}, `{"f:metadata":{"f:annotations":{},"f:labels":{}}}`, ""},
		"invalid entry": {nil, `[`, `[`},
	} {
		t.Run(name, func(t *testing.T) {
			old := dynamicTestPod(podtest.SetVolumes(podtest.MakeEmptyVolume("v")))
			for _, key := range tc.annotations {
				metav1.SetMetaDataAnnotation(&old.ObjectMeta, key, "true")
			}
			old.ManagedFields = []metav1.ManagedFieldsEntry{managedFieldsEntry("task", tc.fields)}
			pod := old.DeepCopy()
			pod.ManagedFields = old.ManagedFields
			pod.Spec.Containers = pod.Spec.Containers[:1]

			DynamicStrategy.PrepareForUpdate(t.Context(), pod, old)

			assert.Equal(t, tc.fields, old.ManagedFields[0].FieldsV1.GetRawString(), "the stored pod was modified")
			if tc.want == "" {
				assert.Empty(t, pod.ManagedFields)
			} else {
				assert.Equal(t, []metav1.ManagedFieldsEntry{managedFieldsEntry("task", tc.want)}, pod.ManagedFields)
			}
		})
	}
}

func TestStaleManagedFieldsDoNotBlockAdditions(t *testing.T) {
	featurestesting.SetDynamicContainersDuringTest(t, true)
	old := dynamicTestPod()
	for i := range 5800 {
		old.ManagedFields = append(old.ManagedFields, managedFieldsEntry(fmt.Sprint("task-", i),
			fmt.Sprintf(`{"f:metadata":{"f:annotations":{"f:readiness-exempt.dynamic-containers/task-%d":{}}}}`, i)))
	}
	pod := old.DeepCopy()
	pod.Spec.Containers = append(pod.Spec.Containers, podtest.MakeContainer("c"))

	require.Nil(t, ValidateDynamicPodSize(pod, old), "mutating admission")
	DynamicStrategy.PrepareForUpdate(t.Context(), pod, old)
	assert.Empty(t, DynamicStrategy.ValidateUpdate(t.Context(), pod, old))
	assert.Empty(t, pod.ManagedFields)
}
