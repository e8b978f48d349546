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
	"errors"
	"testing"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
)

func TestQuotaHint(t *testing.T) {
	const prefix = "; set these values with flags, as in "
	added := containerFromYAML(t, "resources: {requests: {memory: 1Mi}}")
	for missing, want := range map[string]string{
		"limits.cpu for: w; limits.memory for: w": prefix + "--limits=cpu=100m --limits=memory=64Mi",
		"cpu for: w; requests.cpu for: w":         prefix + "--requests=cpu=100m",
		"requests.memory for: main":               "",
	} {
		denial := apierrors.NewForbidden(corev1.Resource("pods"), "p", errors.New("failed quota: q: must specify "+missing))
		if got := (&containerFlags{}).withDefinitionHint(denial, newPod("main"), added); got.Error() != denial.Error()+want {
			t.Errorf("got %q, want the suffix %q", got, want)
		}
	}
}

func TestQuotaHintInBestEffortPod(t *testing.T) {
	pod := newPod("main")
	pod.Status.QOSClass = corev1.PodQOSBestEffort
	for missing, want := range map[string]string{
		"requests.cpu for: w":                       "; set these values with flags, as in --requests=cpu=0",
		"limits.memory for: w; requests.cpu for: w": "; a BestEffort pod cannot get a limit, so use a pod that has one",
	} {
		if got := quotaHint("must specify "+missing, pod, &corev1.Container{}); got != want {
			t.Errorf("for %q, got %q, want %q", missing, got, want)
		}
	}
}
