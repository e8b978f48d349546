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
	"maps"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/cli-runtime/pkg/genericiooptions"

	"dynamic-containers/client/dynamiccontainers"
)

func TestNoUpdateIfTheControllerWouldDeleteThePod(t *testing.T) {
	const managed, group, podSet = "kueue.x-k8s.io/managed", "kueue.x-k8s.io/pod-group-name", "kueue.x-k8s.io/podset"
	type metadata = map[string]string
	add := func(o updateOptions, policy *corev1.ContainerRestartPolicy, exempt bool) error {
		o.Client.ReadinessExempt, o.Quiet = exempt, true
		return (&AddOptions{updateOptions: o, Container: &corev1.Container{Name: "new", Image: "new:1", RestartPolicy: policy}}).Run(t.Context())
	}
	commands := map[string]func(updateOptions) error{
		"add":        func(o updateOptions) error { return add(o, nil, false) },
		"add-never":  func(o updateOptions) error { return add(o, new(corev1.ContainerRestartPolicyNever), false) },
		"add-exempt": func(o updateOptions) error { return add(o, nil, true) },
		"remove": func(o updateOptions) error {
			return (&RemoveOptions{updateOptions: o, Names: []string{"sidecar"}}).Run(t.Context())
		},
		"remove-main": func(o updateOptions) error {
			return (&RemoveOptions{updateOptions: o, Names: []string{"main"}}).Run(t.Context())
		},
		"prune": func(o updateOptions) error { return (&PruneOptions{updateOptions: o}).Run(t.Context()) },
	}
	for name, test := range map[string]struct {
		labels, annotations metadata
		restartPolicy       corev1.RestartPolicy
		// jobAPIVersion is that of the Job that controls the pod, if any.
		jobAPIVersion string
		allow         bool
		wantRejected  string
	}{
		"no controller":                     {},
		"Kueue":                             {labels: metadata{managed: "true"}, wantRejected: "add add-never add-exempt remove remove-main prune"},
		"Kueue, with the flag":              {labels: metadata{managed: "true"}, allow: true},
		"Kueue group in a label":            {labels: metadata{managed: "true", group: "g"}},
		"Kueue group in an annotation":      {labels: metadata{managed: "true"}, annotations: metadata{group: "g"}},
		"Kueue StatefulSet":                 {labels: metadata{podSet: "main"}, wantRejected: "add add-never remove-main"},
		"Kueue Job":                         {labels: metadata{podSet: "main"}, restartPolicy: corev1.RestartPolicyNever, wantRejected: "add add-never add-exempt remove-main"},
		"Job with OnFailure":                {jobAPIVersion: "batch/v1", restartPolicy: corev1.RestartPolicyOnFailure, wantRejected: "add add-exempt"},
		"Job with OnFailure, with the flag": {jobAPIVersion: "batch/v1", restartPolicy: corev1.RestartPolicyOnFailure, allow: true},
		"Job with Never":                    {jobAPIVersion: "batch/v1", restartPolicy: corev1.RestartPolicyNever},
		"Job of another API group":          {jobAPIVersion: "batch.volcano.sh/v1alpha1", restartPolicy: corev1.RestartPolicyOnFailure},
		"no Job, with OnFailure":            {restartPolicy: corev1.RestartPolicyOnFailure},
		"LeaderWorkerSet":                   {labels: metadata{"leaderworkerset.sigs.k8s.io/name": "a"}, wantRejected: "add add-exempt"},
		"agent-sandbox":                     {labels: metadata{"agents.x-k8s.io/warm-pool-sandbox": "a"}, wantRejected: "add add-never remove-main"},
	} {
		for command, run := range commands {
			t.Run(name+"/"+command, func(t *testing.T) {
				pod := newPod("main", "sidecar")
				pod.Status.Phase = corev1.PodRunning
				pod.Spec.RestartPolicy = test.restartPolicy
				pod.Spec.Containers[1].Env = []corev1.EnvVar{dynamiccontainers.ExpiryMarker}
				pod.Labels, pod.Annotations = test.labels, metadata{
					dynamiccontainers.ReadinessExemptAnnotationPrefix + "sidecar": "true",
					dynamiccontainers.ExpiryAnnotationPrefix + "sidecar":          "2000-01-01T00:00:00Z",
				}
				if test.jobAPIVersion != "" {
					pod.OwnerReferences = []metav1.OwnerReference{{APIVersion: test.jobAPIVersion, Kind: "Job", Name: "job", Controller: new(true)}}
				}
				maps.Copy(pod.Annotations, test.annotations)
				node := newFakeNode(t, pod)
				o := node.options(genericiooptions.NewTestIOStreamsDiscard())
				o.AllowPodDeletion = test.allow
				err := run(o)
				wantRejected := strings.Contains(" "+test.wantRejected+" ", " "+command+" ")
				if isUnchanged := len(node.containers()) == 2; isUnchanged != wantRejected || (err != nil) != wantRejected {
					t.Errorf("got containers %v and error %v, want rejected=%v", node.containers(), err, wantRejected)
				}
			})
		}
	}
}
