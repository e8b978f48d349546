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
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/util/sets"
	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"
	kubelettypes "k8s.io/kubelet/pkg/types"
	podutil "k8s.io/kubernetes/pkg/api/v1/pod"
)

// violation is a check that has failed until the timeout.
type violation struct {
	error
	check string
}

func (p *pod) check(name string, f func() error) error {
	if p.onlyCheck != "" && name != p.onlyCheck {
		// The next step may depend on the effects of this one.
		_ = eventually(2*time.Second, f)
		return nil
	}
	err := eventually(p.timeout, f)
	if err == nil {
		return nil
	}
	current, _ := p.get()
	p.log("%s: %v; status: %s", name, err, p.marshal(current.Status))
	return &violation{fmt.Errorf("%s: %w", name, err), name}
}

// checkStatus checks that the status is current, that the witness is undisturbed, and that the
// named container runs unless it does not fit the node.
func (p *pod) checkStatus(name string) error {
	current, err := p.get()
	if err != nil {
		return err
	}
	witness, _ := podutil.GetContainerStatus(current.Status.ContainerStatuses, "witness")
	named, _ := podutil.GetContainerStatus(current.Status.ContainerStatuses, name)
	_, pending := podutil.GetPodCondition(&current.Status, v1.PodResizePending)
	switch {
	case current.Status.ObservedGeneration != current.Generation:
		return fmt.Errorf("observedGeneration is %d, want %d", current.Status.ObservedGeneration, current.Generation)
	case witness.ContainerID != p.Status.ContainerStatuses[0].ContainerID || !witness.Ready:
		return fmt.Errorf("the witness was disturbed: %s", p.marshal(witness))
	case named.State.Running == nil && pending == nil:
		return fmt.Errorf("container %s is not running: %s", name, p.marshal(named.State))
	}
	return nil
}

// readFiles prints the start of each file that the witness can see, and each empty directory. Other
// containers can write to the scratch volume.
const readFiles = `cd /v; for f in scratch/witness $(find -L config secret projected downward token -name '..*' -prune -o -print); do
	if [ ! -d $f ]; then v=; read -n 8 v <$f; echo $f=$v; elif [ "$(echo $f/*)" = "$f/*" ]; then echo $f/; fi; done`

// checkFiles checks what the witness reads.
func (p *pod) checkFiles(hasBatch bool) error {
	id := strings.TrimPrefix(p.Status.ContainerStatuses[0].ContainerID, "containerd://")
	stdout, _, err := p.runtime.ExecSync(context.Background(), id, []string{"sh", "-c", readFiles}, time.Minute)
	files := []string{"config/key", "secret/key", "projected/key", "projected/dir/key", "downward/key", "token/key"}
	got := strings.Fields(string(stdout))
	want := sets.New("scratch/witness=written", "token/token=eyJhbGci")
	if hasBatch {
		files = append(files, "config/late", "secret/late", "projected/late")
		// The runtime needs a directory for each nested mount. See "Mounts in read-only volumes" in
		// docs/concepts/container-lifecycle.md.
		got = slices.DeleteFunc(got, func(line string) bool { return strings.HasSuffix(line, "/") })
	}
	for _, file := range files {
		want.Insert(fmt.Sprint(file, "=", p.version))
	}
	return errors.Join(err, diff(sets.New(got...), want))
}

// nodeState returns the pod's mounts, directories, cgroups and cgroup limits.
func (p *pod) nodeState() sets.Set[string] {
	state := sets.New[string]()
	uid := string(p.UID)
	dir := filepath.Join(p.KubeletDir, "pods", uid)
	patterns := []string{dir, dir + "/volumes/*/*", dir + "/plugins/*/*", dir + "/volume-subpaths/*/*", dir + "/containers/*",
		p.KubeletDir + "/allocated_pods_state_by_pod/" + uid, p.PodLogsDir + "/*_" + uid + "/*"}
	for _, root := range []string{"/sys/fs/cgroup", "/sys/fs/cgroup/*"} {
		cgroup := root + p.CgroupRoot + "/kubepods/*/pod" + uid
		patterns = append(patterns, cgroup, cgroup+"/*/cgroup.procs")
		for _, name := range []string{"cpu.shares", "cpu.cfs_quota_us", "memory.limit_in_bytes", "cpu.weight", "cpu.max", "memory.max"} {
			files, _ := filepath.Glob(cgroup + "/" + name)
			for _, file := range files {
				value, _ := os.ReadFile(file)
				state.Insert(file + "=" + strings.TrimSpace(string(value)))
			}
		}
	}
	for _, pattern := range patterns {
		paths, _ := filepath.Glob(pattern)
		state.Insert(paths...)
	}
	mounts, err := os.ReadFile("/proc/self/mounts")
	must(err)
	for line := range strings.Lines(string(mounts)) {
		if path := strings.Fields(line)[1]; strings.Contains(path, uid) || strings.Contains(path, p.sandbox) {
			state.Insert("mount " + path)
		}
	}
	return state
}

func (p *pod) runtimeContainers() ([]*runtimeapi.Container, error) {
	return p.runtime.ListContainers(context.Background(), &runtimeapi.ContainerFilter{LabelSelector: map[string]string{kubelettypes.KubernetesPodUIDLabel: string(p.UID)}})
}

// checkReleased checks that the pod uses what it used before its first update, apart from the
// exceptions of G8.
func (p *pod) checkReleased() error {
	current, getErr := p.get()
	containers, err := p.runtimeContainers()
	if err := errors.Join(getErr, err); err != nil {
		return err
	}
	got := p.nodeState()
	retained := sets.New[string]()
	for _, s := range current.Status.ContainerStatuses {
		if s.State.Terminated != nil && len(retained) < 10 {
			retained.Insert(s.Name)
			got.Delete(filepath.Join(p.KubeletDir, "pods", string(p.UID), "containers", s.Name),
				filepath.Join(p.PodLogsDir, p.namespace+"_"+p.Name+"_"+string(p.UID), s.Name))
		} else if s.Name != "witness" {
			got.Insert("status of container " + s.Name)
		}
	}
	for _, s := range current.Status.VolumeStatuses {
		if !slices.ContainsFunc(p.Spec.Volumes, func(v v1.Volume) bool { return v.Name == s.Name }) {
			got.Insert("status of volume " + s.Name)
		}
	}
	for _, c := range containers {
		if name := c.Metadata.Name; name != "witness" && (!retained.Has(name) || c.State != runtimeapi.ContainerState_CONTAINER_EXITED) {
			got.Insert("runtime container " + name)
		}
	}
	// containerd keeps one mount for each image that was a volume. Only one image exists.
	list := sets.List(got)
	if i := slices.IndexFunc(list, func(s string) bool { return strings.Contains(s, "/image-volumes/") }); i >= 0 {
		got.Delete(list[i])
	}
	return diff(got, p.baseline)
}

// checkDeleted checks that nothing is left of the pod. Garbage collection deletes exited runtime
// containers and their logs later.
func (p *pod) checkDeleted() error {
	left := slices.DeleteFunc(sets.List(p.nodeState()), func(s string) bool { return strings.HasPrefix(s, p.PodLogsDir) })
	if _, err := p.get(); !apierrors.IsNotFound(err) {
		left = append(left, "the pod object")
	}
	return diff(sets.New(left...), nil)
}

func diff(got, want sets.Set[string]) error {
	if got.Equal(want) {
		return nil
	}
	return fmt.Errorf("unexpected %q, missing %q", sets.List(got.Difference(want)), sets.List(want.Difference(got)))
}
