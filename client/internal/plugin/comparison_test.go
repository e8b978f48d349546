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

	corev1 "k8s.io/api/core/v1"
)

func TestDifferingFields(t *testing.T) {
	secret := func(name, secret string) corev1.Volume {
		return corev1.Volume{Name: name, Secret: &corev1.SecretVolumeSource{SecretName: secret}}
	}
	pod := newPod("main")
	pod.Spec.RestartPolicy = corev1.RestartPolicyAlways
	pod.Spec.Volumes = []corev1.Volume{secret("dynamic-volume-old", "a"), secret("own", "a")}
	added := []corev1.Volume{secret("dynamic-volume-same", "a"), secret("dynamic-volume-other", "b")}
	for name, tc := range map[string]struct{ stored, requested, want string }{
		"defaults": {
			`{image: "i:1", imagePullPolicy: IfNotPresent, terminationMessagePath: /dev/termination-log, terminationMessagePolicy: File,
  ports: [{containerPort: 80, protocol: TCP}], resources: {limits: {cpu: 1}, requests: {cpu: 1}},
  readinessProbe: {httpGet: {port: 80, path: /, scheme: HTTP}, timeoutSeconds: 1, periodSeconds: 10, successThreshold: 1, failureThreshold: 3},
  volumeMounts: [{name: kube-api-access-x, mountPath: /token}]}`,
			`{image: "i:1", restartPolicy: Always, ports: [{containerPort: 80}], resources: {limits: {cpu: 1000m}}, readinessProbe: {httpGet: {port: 80}}}`, "",
		},
		"pull policy of latest":      {`{image: i, imagePullPolicy: Always}`, `{image: i}`, ""},
		"other pull policy":          {`{image: i, imagePullPolicy: Never}`, `{image: i}`, "imagePullPolicy"},
		"generated volume":           {`volumeMounts: [{name: dynamic-volume-old}]`, `volumeMounts: [{name: dynamic-volume-same}]`, ""},
		"other source":               {`volumeMounts: [{name: dynamic-volume-old}]`, `volumeMounts: [{name: dynamic-volume-other}]`, "volumeMounts"},
		"volume of the pod":          {`volumeMounts: [{name: own}]`, `volumeMounts: [{name: dynamic-volume-same}]`, "volumeMounts"},
		"only the stored has fields": {`{env: [{name: A}], resources: {limits: {cpu: 1}}}`, `{}`, "env resources"},
		"other values":               {`{image: "i:1", command: [a]}`, `{image: "i:2", command: [b], restartPolicy: Never}`, "command image restartPolicy"},
	} {
		fields, err := differingFields(pod, added, containerFromYAML(t, tc.stored), containerFromYAML(t, tc.requested))
		if got := strings.Join(fields, " "); got != tc.want || err != nil {
			t.Errorf("%s: got %q and error %v, want %q", name, got, err, tc.want)
		}
	}
}
