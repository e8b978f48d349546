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

package dynamicfuzz

import (
	"encoding/json"
	"math/rand/v2"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	utilfeature "k8s.io/apiserver/pkg/util/feature"
	featuregatetesting "k8s.io/component-base/featuregate/testing"
	"k8s.io/component-helpers/podcontainers"
	podutil "k8s.io/kubernetes/pkg/api/pod"
	"k8s.io/kubernetes/pkg/apis/core"
	corev1 "k8s.io/kubernetes/pkg/apis/core/v1"
	"k8s.io/kubernetes/pkg/apis/core/validation"
)

// TestEveryFieldIsCovered fails for a field that is neither set in a valid spec nor skipped.
func TestEveryFieldIsCovered(t *testing.T) {
	featuregatetesting.SetFeatureGatesDuringTest(t, utilfeature.DefaultFeatureGate, featuregatetesting.FeatureOverrides{"AllAlpha": true, "AllBeta": true})
	covered := sets.New[string]()
	template := newPod(0)
	for seed := range uint64(4000) {
		c, volumes, used := generate(rand.New(rand.NewPCG(seed, 0)), "c", nil)
		if covered.IsSuperset(used) {
			continue
		}
		pod := template.DeepCopy()
		internal := &core.Pod{}
		pod.Name = "p"
		pod.Namespace = "ns"
		pod.Spec.ServiceAccountName = "default"
		pod.Spec.Containers, pod.Spec.Volumes = append(pod.Spec.Containers, c), append(pod.Spec.Volumes, volumes...)
		corev1.SetObjectDefaults_Pod(pod)
		require.NoError(t, corev1.Convert_v1_Pod_To_core_Pod(pod, internal, nil))
		if len(validation.ValidatePodCreate(internal, podutil.GetValidationOptionsFromPodSpecAndMeta(&internal.Spec, nil, &internal.ObjectMeta, nil))) == 0 {
			covered = covered.Union(used)
		}
	}
	var check func(reflect.Type)
	check = func(typ reflect.Type) {
		for typ.Kind() == reflect.Pointer || typ.Kind() == reflect.Slice {
			typ = typ.Elem()
		}
		if typ.Kind() != reflect.Struct || typ.PkgPath() != "k8s.io/api/core/v1" {
			return
		}
		for field := range typ.Fields() {
			if name := typ.Name() + "." + field.Name; skipped[name] == "" && (typ.Name() != "VolumeSource" || canBeAdded(field)) {
				assert.True(t, covered.Has(name), "no valid spec sets %s; add it to rules or to skipped", name)
				check(field.Type)
			}
		}
	}
	check(reflect.TypeFor[v1.Container]())
	check(reflect.TypeFor[v1.VolumeSource]())
}

func canBeAdded(source reflect.StructField) bool {
	var volume v1.Volume
	reflect.ValueOf(&volume).Elem().FieldByName(source.Name).Set(reflect.New(source.Type.Elem()))
	return podcontainers.IsNodeLocalEphemeral(&volume)
}

// TestValuesAreSafe checks the limits that protect the host. Commands need no check, because rules
// lists all of them.
func TestValuesAreSafe(t *testing.T) {
	// Volumes and root filesystems are six levels below the cluster's directory. A path cannot leave
	// that directory even if a component fails to confine it.
	forbidden := regexp.MustCompile(`"([^"]*\.\.[/"]){3}|"hostPath"|"privileged"|Bidirectional`)
	addresses := regexp.MustCompile(`"(?:image|reference|host)":"([^"]*)"`)
	for seed := range uint64(500) {
		c, volumes, _ := generate(rand.New(rand.NewPCG(seed, 0)), "c", nil)
		data, err := json.Marshal([]any{c, volumes})
		require.NoError(t, err)
		require.NotRegexp(t, forbidden, string(data))
		for _, match := range addresses.FindAllStringSubmatch(string(data), -1) {
			require.True(t, match[1] == busybox || strings.HasPrefix(match[1]+":", "127.0.0.1:"), "%s is not on loopback", match[1])
		}
	}
}
