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
	"testing"

	v1 "k8s.io/api/core/v1"
)

func TestSharedStorage(t *testing.T) {
	claim := func(name string, readOnly bool) v1.VolumeSource {
		return v1.VolumeSource{PersistentVolumeClaim: &v1.PersistentVolumeClaimVolumeSource{ClaimName: name, ReadOnly: readOnly}}
	}
	host := func(path string, kind v1.HostPathType) v1.VolumeSource {
		return v1.VolumeSource{HostPath: &v1.HostPathVolumeSource{Path: path, Type: &kind}}
	}
	var volumes []v1.Volume
	for name, source := range map[string]v1.VolumeSource{
		"claim": claim("data", false), "same-claim": claim("data", false), "other-claim": claim("other", false), "read-only-claim": claim("data", true),
		"var": host("/var/", ""), "var-log": host("/var/log", ""), "various": host("/various", ""), "socket": host("/run/daemon.sock", v1.HostPathSocket),
		"ephemeral": {Ephemeral: &v1.EphemeralVolumeSource{}}, "nfs": {NFS: &v1.NFSVolumeSource{}},
		"empty-dir": {EmptyDir: &v1.EmptyDirVolumeSource{}}, "secrets-store": {CSI: &v1.CSIVolumeSource{ReadOnly: new(true)}},
	} {
		volumes = append(volumes, v1.Volume{Name: name, VolumeSource: source})
	}
	const rejected = "proxy and proxy2 would both write to volume .*, whose files persist.*--in-place.*--overlap"
	type mount = v1.VolumeMount
	for name, tc := range map[string]struct {
		// The new container has the mount of the old one, unless next has a name.
		old, next mount
		isDevice  bool
		request   func(*Request)
		want      string
	}{
		"claim":                      {old: mount{Name: "claim"}, want: rejected},
		"block device":               {old: mount{Name: "claim"}, isDevice: true, want: rejected},
		"ephemeral volume":           {old: mount{Name: "ephemeral"}, want: rejected},
		"hostPath":                   {old: mount{Name: "var"}, want: rejected},
		"NFS":                        {old: mount{Name: "nfs"}, want: rejected},
		"two volumes with one claim": {old: mount{Name: "claim"}, next: mount{Name: "same-claim"}, want: rejected},
		"nested hostPaths":           {old: mount{Name: "var-log"}, next: mount{Name: "var"}, want: rejected},
		"nested subPaths":            {old: mount{Name: "claim", SubPath: "a"}, next: mount{Name: "claim", SubPath: "a/b"}, want: rejected},
		"subPathExpr":                {old: mount{Name: "claim", SubPath: "a"}, next: mount{Name: "claim", SubPathExpr: "$(A)"}, want: rejected},
		"two claims":                 {old: mount{Name: "claim"}, next: mount{Name: "other-claim"}},
		"separate hostPaths":         {old: mount{Name: "var"}, next: mount{Name: "various"}},
		"separate subPaths":          {old: mount{Name: "claim", SubPath: "a"}, next: mount{Name: "claim", SubPath: "b"}},
		"old container only reads":   {old: mount{Name: "claim", ReadOnly: true}, next: mount{Name: "claim"}},
		"new container only reads":   {old: mount{Name: "claim"}, next: mount{Name: "read-only-claim"}},
		"socket":                     {old: mount{Name: "socket"}},
		"emptyDir":                   {old: mount{Name: "empty-dir"}},
		"read-only CSI volume":       {old: mount{Name: "secrets-store"}},
		"--overlap":                  {old: mount{Name: "claim"}, request: func(r *Request) { r.AllowSharedStorage = true }},
		"--in-place":                 {old: mount{Name: "claim"}, request: func(r *Request) { r.Method = Replace }},
		"--in-place without a wait": {
			old: mount{Name: "claim"}, request: func(r *Request) { r.Method, r.SkipPlaceholders = Replace, []string{stop} },
			want: "do not skip the placeholder stop.*--overlap",
		},
	} {
		t.Run(name, func(t *testing.T) {
			j := newTestJudge(t, scenario{method: Overlap})
			before := j.nodes[0].pod
			before.Spec.Volumes = volumes
			if tc.isDevice {
				before.Spec.Containers[0].VolumeDevices = []v1.VolumeDevice{{Name: tc.old.Name}}
			} else {
				before.Spec.Containers[0].VolumeMounts = []mount{tc.old}
			}
			j.modifyRequest = func(r *Request) {
				if tc.next.Name != "" {
					r.Define = func(c *v1.Container) { c.Image, c.VolumeMounts = goodImage, []mount{tc.next} }
				}
				if tc.request != nil {
					tc.request(r)
				}
			}

			status := j.run()

			isRejected := tc.want != ""
			if isUnchanged := j.nodes[0].pod == before; isUnchanged != isRejected || (status.Err != nil) != isRejected || len(j.violations) > 0 {
				t.Fatalf("got the containers %v, the error %v and the violations %q", describeContainers(j.nodes[0].pod), status.Err, j.violations)
			}
			if isRejected {
				expectMatch(t, status.Pods[0].Message, tc.want)
			}
		})
	}
}
