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
	"encoding/json"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
)

func TestMountVolumes(t *testing.T) {
	for value, want := range map[string]string{
		"secret:creds:/mnt":            `{"secret":{"secretName":"creds"}}`,
		"configMap:settings:/mnt":      `{"configMap":{"name":"settings"}}`,
		"image:host:5000/tools:1:/mnt": `{"image":{"reference":"host:5000/tools:1"}}`,
		"emptydir:/mnt":                `{"emptyDir":{}}`,
		"memory:64Mi:/mnt":             `{"emptyDir":{"medium":"Memory","sizeLimit":"64Mi"}}`,
		"secret:/mnt":                  `"" is not a valid name of a secret`,
		"secret:creds:mnt":             "with an absolute PATH",
		"secret:creds:/mnt:ro":         "PATH must come last",
		"hostpath:/tmp:/mnt":           `volumes of type "hostpath" cannot be added`,
		"emptydir:1GB:/mnt":            "SIZE must be a positive quantity",
		"memory:-1:/mnt":               "SIZE must be a positive quantity",
		"image:Not Valid:/mnt":         "invalid reference format",
	} {
		var o updateOptions
		var container corev1.Container
		if err := o.mountVolumes(&container, []string{value}); err != nil {
			if !strings.Contains(err.Error(), want) {
				t.Errorf("%s: got error %q, want %s", value, err, want)
			}
			continue
		}
		source, err := json.Marshal(o.newVolumes[0].VolumeSource)
		if mount := container.VolumeMounts[0]; err != nil || string(source) != want || mount.Name != o.newVolumes[0].Name || mount.MountPath != "/mnt" {
			t.Errorf("%s: got source %s and mount %v, want %s at /mnt", value, source, mount, want)
		}
	}
}
