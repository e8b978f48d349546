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

package e2e

import (
	"strings"
	"testing"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"dynamic-containers/client/e2e/framework"
)

const (
	// readEtcFiles prints the owner, mode and content of each file, and whether it is writable.
	readEtcFiles = `for f in /etc/resolv.conf /etc/hostname /etc/hosts; do
		stat -c '%n %u:%g %a' $f; cat $f; (: >>$f) 2>/dev/null && echo writable; done; true`
	editEtcFiles = `for f in /etc/resolv.conf /etc/hostname /etc/hosts; do echo "# $0" >>$f || exit; done`
)

func (f *fixture) execInMain(pod *v1.Pod, script string) string {
	f.T.Helper()
	return f.kubectl("exec", pod.Name, "--container=main", "--", "sh", "-c", script, "edit-by-main")
}

// expectOutputOfRun runs the script as a command that is like the container "main".
func (f *fixture) expectOutputOfRun(pod *v1.Pod, script, want string) {
	f.T.Helper()
	got, stderr, exitCode := f.plugin("", "run", pod.Name, "--like=main", "--", "sh", "-c", script, "edit-by-command")
	if exitCode != 0 || got != want {
		f.T.Errorf("got exit code %d and the output:\n%s\nwant:\n%s\nstderr:\n%s", exitCode, got, want, stderr)
	}
}

func TestCommandHasItsOwnEtcFiles(t *testing.T) {
	f := newTemporaryFixture(t)
	pod := f.Start(framework.NewPod("main"))
	original := f.execInMain(pod, readEtcFiles)
	edited := f.execInMain(pod, editEtcFiles+"; "+readEtcFiles)

	f.expectOutputOfRun(pod, editEtcFiles+"; "+readEtcFiles, strings.ReplaceAll(edited, "edit-by-main", "edit-by-command"))
	f.expectOutputOfRun(pod, readEtcFiles, original)
	if got := f.execInMain(pod, readEtcFiles); got != edited {
		t.Errorf("the application has:\n%s\nwant:\n%s", got, edited)
	}
}

func TestEtcFilesOfACommandMatchThoseOfItsPod(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(*fixture, *v1.PodSpec){
		"DNS settings and an FQDN": func(_ *fixture, spec *v1.PodSpec) {
			spec.Hostname, spec.Subdomain, spec.SetHostnameAsFQDN = "host", "sub", new(true)
			spec.HostAliases = []v1.HostAlias{{IP: "127.0.0.2", Hostnames: []string{"a", "b"}}}
			// The kubelet merges options in a random order, so replace the only default one.
			spec.DNSConfig = &v1.PodDNSConfig{
				Nameservers: []string{"127.0.0.3"}, Searches: []string{"a.test"}, Options: []v1.PodDNSConfigOption{{Name: "ndots", Value: new("2")}},
			}
		},
		"hostnameOverride and a read-only root": func(_ *fixture, spec *v1.PodSpec) {
			spec.HostnameOverride = new("other.test")
			spec.Containers[0].SecurityContext = &v1.SecurityContext{ReadOnlyRootFilesystem: new(true)}
		},
		"host network and another user": func(f *fixture, spec *v1.PodSpec) {
			f.kubectl("label", "namespace", f.Namespace, "pod-security.kubernetes.io/enforce=privileged", "--overwrite")
			f.Eventually("the label to take effect", func() bool {
				return f.Command("kubectl", "run", "test", "--image=none", "--privileged", "--dry-run=server").Run() == nil
			})
			spec.HostNetwork = true
			spec.SecurityContext = &v1.PodSecurityContext{RunAsUser: new(int64(1000))}
		},
		"user namespace": func(f *fixture, spec *v1.PodSpec) {
			if !f.hasUserNamespaces() {
				f.T.Skip("the runtime does not support user namespaces")
			}
			// Kernels before 6.3 cannot map the IDs of the token volume, which is a tmpfs.
			spec.HostUsers, spec.AutomountServiceAccountToken = new(false), new(false)
		},
		"a mount at one file": func(f *fixture, spec *v1.PodSpec) {
			files := &v1.ConfigMap{Name: "files", Data: map[string]string{"resolv.conf": "# mounted\n"}}
			_, err := f.Client.CoreV1().ConfigMaps(f.Namespace).Create(f.T.Context(), files, metav1.CreateOptions{})
			f.Must(err)
			spec.Volumes = []v1.Volume{{Name: "files", ConfigMap: &v1.ConfigMapVolumeSource{Name: files.Name}}}
			spec.Containers[0].VolumeMounts = []v1.VolumeMount{{Name: "files", MountPath: "/etc/resolv.conf", SubPath: "resolv.conf"}}
		},
	} {
		t.Run(name, func(t *testing.T) {
			f := newTemporaryFixture(t)
			pod := framework.NewPod("main")
			change(f, &pod.Spec)
			pod = f.Start(pod)
			f.expectOutputOfRun(pod, readEtcFiles, f.execInMain(pod, readEtcFiles))
		})
	}
}
