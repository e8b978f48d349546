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
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"dynamic-containers/client/internal/swap"
)

func TestTemplateWarningNamesOnlyAChangedImage(t *testing.T) {
	workload := &appsv1.Deployment{Spec: appsv1.DeploymentSpec{Selector: &metav1.LabelSelector{}, Template: corev1.PodTemplateSpec{Spec: newPod("a").Spec}}}
	for image, want := range map[string]string{"": "container a instead of b\n", "a:1": "container a instead of b\n", "a:2": "container a with image a:1\n"} {
		var errOut strings.Builder
		o := &SwapOptions{Image: image, Request: swap.Request{Method: swap.Overlap, Old: "a", New: "b"}}
		o.ErrOut = &errOut
		o.warnAboutTemplate(workload, "deployment/web")
		if !strings.HasSuffix(errOut.String(), want) {
			t.Errorf("--image=%s: got %q, want %q", image, errOut.String(), want)
		}
	}
}
