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
	"fmt"
	"strings"
	"testing"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"

	"dynamic-containers/client/e2e/framework"
)

// startUnderQuota starts a pod whose containers each have 64Mi of memory, and creates a quota for
// 128Mi. Kubernetes 1.38 has its own rules for quota, so the test is skipped there.
func (f *fixture) startUnderQuota(containers ...string) *v1.Pod {
	f.T.Helper()
	if f.exemptionWarning() != "" {
		f.T.Skip("requires this project's control plane")
	}
	pod := framework.NewPod(containers...)
	pod.Spec.TerminationGracePeriodSeconds = new(int64(30))
	// Unlike /dev/shm, this volume can hold more than the limit of one container.
	pod.Spec.Volumes = []v1.Volume{{Name: "memory", EmptyDir: &v1.EmptyDirVolumeSource{Medium: v1.StorageMediumMemory}}}
	for i := range pod.Spec.Containers {
		pod.Spec.Containers[i].VolumeMounts = []v1.VolumeMount{{Name: "memory", MountPath: "/memory"}}
		pod.Spec.Containers[i].Resources.Limits = v1.ResourceList{v1.ResourceMemory: resource.MustParse("64Mi")}
	}
	pod = f.Start(pod)
	f.kubectl("create", "quota", "memory", "--hard=requests.memory=128Mi,limits.memory=128Mi")
	f.Eventually("admission to enforce the quota", func() bool {
		_, stderr, _ := f.plugin("", "add", pod.Name, "large", imageFlag, "--limits=memory=128Mi", "--dry-run=server")
		return strings.Contains(stderr, "exceeded quota")
	})
	return pod
}

// repetitions returns n, or a tenth of it with -short.
func repetitions(n int) int {
	if testing.Short() {
		return n / 10
	}
	return n
}

// This test does not run in parallel. The client retries a denial for three seconds, and an
// overloaded node can need longer to report a termination.
func TestConsecutiveRunsUnderQuota(t *testing.T) {
	f := newFixture(t)
	pod := f.startUnderQuota("main")
	for i := range repetitions(100) {
		f.expectPlugin(0, fmt.Sprint("task ", i), "run", pod.Name, imageFlag, "--limits=memory=64Mi", "--", "echo", "task", fmt.Sprint(i))
	}
}

func TestQuotaDenialNamesTheFlags(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	pod := f.startUnderQuota("main")
	const denial = "must specify limits.memory.* --limits=memory=64Mi --requests=memory=64Mi"
	f.expectPlugin(125, denial, "run", pod.Name, "--like=main", "--", "true")
	f.expectPlugin(1, denial, "add", pod.Name, "w", imageFlag)
	f.expectPlugin(0, "", "run", pod.Name, "--like=main", "--limits=memory=64Mi", "--requests=memory=64Mi", "--", "true")
}

func TestTerminatingContainerUnderQuota(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	pod := f.startUnderQuota("main")
	f.expectPlugin(0, "added", "add", pod.Name, "slow", imageFlag, "--limits=memory=64Mi", "--wait", "--", "sleep", "3600")
	f.expectPlugin(0, "requested", "remove", pod.Name, "slow", "--wait=false")

	f.expectPlugin(1, `exceeded quota.*removed container "slow" is charged`, "add", pod.Name, "next", imageFlag, "--limits=memory=64Mi")
}

func TestFilesInMemoryUnderQuota(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	pod := f.startUnderQuota("main", "task")
	for _, name := range []string{"main", "task"} {
		f.kubectl("exec", pod.Name, "-c", name, "--", "dd", "if=/dev/zero", "of=/memory/"+name, "bs=1M", "count=40")
	}
	f.expectPlugin(0, "removed", "remove", pod.Name, "task")
	f.kubectl("wait", `--for=jsonpath={.status.conditions[?(@.type=="PodResizeInProgress")].reason}=Error`, "pod/"+pod.Name)

	f.expectPlugin(1, "exceeded quota.*delete any files.*kubectl dynamic remove", "add", pod.Name, "next", imageFlag, "--limits=memory=64Mi")
}

func TestSwapUnderQuota(t *testing.T) {
	framework.SkipIfShort(t)
	t.Parallel()
	f := newFixture(t)
	pod := f.startUnderQuota("main", "old")

	// Overlap and the pull placeholder need more quota, which the dry runs show.
	f.expectPlugin(1, "exceeded quota.*--in-place", "swap", pod.Name, "old", "new")
	f.expectPlugin(1, "exceeded quota.*--skip-placeholders=pull", "swap", pod.Name, "old", "new", "--in-place", "--image="+agnhost)
	f.ExpectUntouched(pod, "main", "old")

	f.expectPlugin(0, "", "swap", pod.Name, "old", "new", "--in-place", "--min-ready=1s")
	f.expectContainers(pod, "main", "new")

	rollBackFrom := func(size string) {
		current := f.Get(pod).Spec.Containers[1].Name
		f.expectPlugin(1, "rolled back to container", "swap", pod.Name, current, "bad", "--in-place", "--requests=memory="+size, "--limits=memory="+size, "--", "false")
	}
	rollBackFrom("64Mi")
	for range repetitions(20) {
		rollBackFrom("32Mi")
	}
	f.ExpectUntouched(pod, "main")
}
