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

package swap

import (
	"os"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	v1 "k8s.io/api/core/v1"
)

// The values are from a pod in which an earlier release of "swap POD old new --in-place" was
// killed. If the digests change, no command can complete such an upgrade.
func TestRecordOfAnEarlierRelease(t *testing.T) {
	pod := &v1.Pod{}
	pod.Annotations = map[string]string{"swap.dynamic-containers/record": `{
		"state": "Stopping", "request": "5e9bc03dd35316ed95a7bc743575f6fd", "expiry": "2027-01-05T15:55:20Z", "method": "Replace",
		"old": {
			"name": "old", "image": "registry.k8s.io/e2e-test-images/busybox:1.37.0-2", "command": ["sleep", "3600"], "resources": {},
			"terminationMessagePath": "/dev/termination-log", "terminationMessagePolicy": "File", "imagePullPolicy": "IfNotPresent"
		},
		"podReady": true, "oldReady": true, "disruptive": true, "stopped": "old"
	}`}
	pod.Spec.Containers = []v1.Container{{Name: "swap-stop-a1d78", Env: []v1.EnvVar{
		{Name: "DYNAMIC_CONTAINER_PLACEHOLDER", Value: "stop"},
		{Name: "DYNAMIC_CONTAINER_REPLACES", Value: "old:e279457ef0fc1f908ecc85d62dbfee3c"},
	}}}

	u := &upgrade{request: &Request{Method: Replace, Old: "old", New: "new"}, record: readRecord(pod)}

	if !u.ownsRecord() {
		t.Errorf("got the record %+v, want one that the same command resumes", u.record)
	}
}

// The release dynamic.1 encoded the file from a record with every field, and dynamic.2 and
// dynamic.3 write the same bytes. Never regenerate it: an interrupted upgrade can outlast an
// upgrade of the plugin.
func TestEveryFieldOfAReleasedRecord(t *testing.T) {
	data, err := os.ReadFile("testdata/dynamic.1/record.json")
	if err != nil {
		t.Fatal(err)
	}
	pod := &v1.Pod{}
	pod.Annotations = map[string]string{"swap.dynamic-containers/record": string(data)}
	want := &record{
		State:           RollbackStopping,
		Request:         "request",
		Expiry:          time.Date(2000, time.January, 1, 0, 0, 30, 0, time.UTC),
		Method:          Restart,
		Old:             v1.Container{Name: "proxy", Image: "proxy:1"},
		Exempt:          true,
		OldDigest:       "sha256:old",
		NewImage:        "proxy:2",
		Volumes:         []string{"config"},
		CopiesResources: true,
		PodReady:        true,
		OldReady:        true,
		Attempts:        map[string]string{"main": "containerd://main"},
		Disruptive:      true,
		Probed:          true,
		Stopped:         "proxy",
		ContainerID:     "containerd://proxy",
		ImageID:         "sha256:stopped",
		NextImageID:     "sha256:next",
		WasWaiting:      true,
		Failure:         "failure",
		SkipReason:      "reason",
	}

	if diff := cmp.Diff(want, readRecord(pod)); diff != "" {
		t.Errorf("unexpected record (-want +got):\n%s", diff)
	}
}
