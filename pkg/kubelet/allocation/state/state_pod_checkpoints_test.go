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

package state

import (
	"bufio"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/klog/v2"
	"k8s.io/kubernetes/pkg/kubelet/checkpointmanager"
	"k8s.io/kubernetes/test/utils/ktesting"
	"k8s.io/utils/ptr"
)

const sharedName = "allocated_pods_state"

func quantities(cpu string) v1.ResourceRequirements {
	return v1.ResourceRequirements{Requests: v1.ResourceList{v1.ResourceCPU: resource.MustParse(cpu)}}
}

// podInfo returns the allocation of a pod with one container that has the given image and CPU
// request.
func podInfo(image, cpu string) PodResourceInfo {
	return PodResourceInfo{
		ContainerResources: map[string]v1.ResourceRequirements{"main": quantities(cpu)},
		SpecAllocation: SpecAllocation{AllocatedSpec: &v1.PodSpec{
			Volumes: []v1.Volume{{Name: "<&>\u2028"}},
			Containers: []v1.Container{{
				Name: "main", Image: image, Resources: quantities(cpu),
				Env: []v1.EnvVar{{Name: "A", Value: "<a href=\"x\">&\u2028\x00"}},
			}},
		}},
	}
}

// resourcesOnly returns the part of info that the shared checkpoint stores.
func resourcesOnly(info PodResourceInfo) PodResourceInfo {
	info.AllocatedSpec = nil
	return info
}

// discardLogger returns a logger that discards output, for tests that expect errors to be logged.
func discardLogger() klog.Logger { return klog.Logger{} }

func openPodState(t testing.TB, dir string) *PodCheckpointState {
	t.Helper()
	return NewPodCheckpointState(discardLogger(), dir, sharedName)
}

func podFile(dir string, uid types.UID) string {
	return filepath.Join(dir, sharedName+podCheckpointsDirSuffix, string(uid))
}

func requirePods(t *testing.T, s State, want PodResourceInfoMap) {
	t.Helper()
	if diff := cmp.Diff(want, s.GetPodResourceInfoMap()); diff != "" {
		t.Fatalf("state (-want +got):\n%s", diff)
	}
}

// withoutFeature restores the state as a kubelet without the feature does, from the shared
// checkpoint only.
func withoutFeature(t *testing.T, dir string) State {
	t.Helper()
	s, err := NewStateCheckpoint(discardLogger(), dir, sharedName)
	require.NoError(t, err)
	return s
}

func TestPodCheckpointsSurviveRestart(t *testing.T) {
	for name, info := range map[string]PodResourceInfo{
		"whole spec":             podInfo("main:1", "0.1"),
		"resources only":         resourcesOnly(podInfo("", "100m")),
		"pod-level":              {ContainerResources: map[string]v1.ResourceRequirements{}, PodLevelResources: ptr.To(quantities("2"))},
		"volumes":                {ContainerResources: map[string]v1.ResourceRequirements{}, EmptyDirVolumeLimits: map[string]*resource.Quantity{"v": ptr.To(resource.MustParse("1Gi"))}},
		"quantity in millicores": {ContainerResources: map[string]v1.ResourceRequirements{"main": quantities("1024m")}},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			s := openPodState(t, dir)
			require.NoError(t, s.SetPodResourceInfo(discardLogger(), "uid", info))
			requirePods(t, openPodState(t, dir), PodResourceInfoMap{"uid": PodResourceInfoMap{"uid": info}.Clone()["uid"]})
		})
	}
}

func TestPodCheckpointIsWrittenOnlyWhenItChanges(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, openPodState(t, dir).SetPodResourceInfo(discardLogger(), "uid", podInfo("main:1", "0.1")))
	before, err := os.Stat(podFile(dir, "uid"))
	require.NoError(t, err)

	s := openPodState(t, dir)
	require.NoError(t, s.SetPodResourceInfo(discardLogger(), "uid", podInfo("main:1", "100m")))
	after, err := os.Stat(podFile(dir, "uid"))
	require.NoError(t, err)
	assert.True(t, os.SameFile(before, after), "an unchanged allocation should not be rewritten")
	assert.Equal(t, os.FileMode(0o600), after.Mode(), "only the owner should be able to read the pod spec")

	require.NoError(t, s.SetPodResourceInfo(discardLogger(), "uid", podInfo("main:2", "100m")))
	after, err = os.Stat(podFile(dir, "uid"))
	require.NoError(t, err)
	assert.False(t, os.SameFile(before, after), "a changed allocation should replace the file")
}

func TestMigrationRollbackAndUpgradeAgain(t *testing.T) {
	dir := t.TempDir()
	old := withoutFeature(t, dir)
	require.NoError(t, old.SetPodResourceInfo(discardLogger(), "a", resourcesOnly(podInfo("", "1"))))
	require.NoError(t, old.SetPodResourceInfo(discardLogger(), "b", resourcesOnly(podInfo("", "2"))))

	// Upgrade: the resources are restored, but no specs are available.
	s := openPodState(t, dir)
	requirePods(t, s, PodResourceInfoMap{"a": resourcesOnly(podInfo("", "1")), "b": resourcesOnly(podInfo("", "2"))})
	require.NoError(t, s.SetPodResourceInfo(discardLogger(), "a", podInfo("main:1", "3")))
	require.NoError(t, s.RemovePod(discardLogger(), "b"))
	require.NoError(t, s.SetPodResourceInfo(discardLogger(), "c", podInfo("main:1", "4")))
	requirePods(t, openPodState(t, dir), PodResourceInfoMap{
		"a": podInfo("main:1", "3"), "c": podInfo("main:1", "4"),
		"b": resourcesOnly(podInfo("", "2")), // until the shared checkpoint is written, or the orphans are removed
	})
	require.NoError(t, s.Flush())
	requirePods(t, openPodState(t, dir), PodResourceInfoMap{"a": podInfo("main:1", "3"), "c": podInfo("main:1", "4")})

	// Rollback: the resources are restored.
	old = withoutFeature(t, dir)
	requirePods(t, old, PodResourceInfoMap{"a": resourcesOnly(podInfo("", "3")), "c": resourcesOnly(podInfo("", "4"))})

	// Upgrade again before the old kubelet writes anything: nothing is lost.
	requirePods(t, openPodState(t, dir), PodResourceInfoMap{"a": podInfo("main:1", "3"), "c": podInfo("main:1", "4")})

	// Upgrade again after the old kubelet has written a checkpoint. That kubelet actuated the desired
	// spec, so its resources take precedence over the per-pod checkpoints.
	require.NoError(t, withoutFeature(t, dir).SetPodResourceInfo(discardLogger(), "a", resourcesOnly(podInfo("", "5"))))
	want := PodResourceInfoMap{"a": resourcesOnly(podInfo("", "5")), "c": resourcesOnly(podInfo("", "4"))}
	requirePods(t, openPodState(t, dir), want)
	requirePods(t, openPodState(t, dir), want)
}

func TestStalePodCheckpointsAreRemovedAtStartup(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, openPodState(t, dir).SetPodResourceInfo(discardLogger(), "a", podInfo("main:1", "1")))
	require.NoError(t, os.Remove(filepath.Join(dir, sharedName)))
	old := withoutFeature(t, dir)
	require.NoError(t, old.SetPodResourceInfo(discardLogger(), "a", resourcesOnly(podInfo("", "2"))))

	// The upgraded kubelet is killed before it writes anything for the pod.
	openPodState(t, dir)
	requirePods(t, openPodState(t, dir), PodResourceInfoMap{"a": resourcesOnly(podInfo("", "2"))})
}

func TestCorruptPodCheckpoint(t *testing.T) {
	fallback := resourcesOnly(podInfo("", "1"))
	other := podInfo("other:1", "2")

	for name, corrupt := range map[string]func(t *testing.T, file string){
		"empty":             func(t *testing.T, file string) { require.NoError(t, os.WriteFile(file, nil, 0o600)) },
		"not JSON":          func(t *testing.T, file string) { require.NoError(t, os.WriteFile(file, []byte("\x00\xff"), 0o600)) },
		"null":              func(t *testing.T, file string) { require.NoError(t, os.WriteFile(file, []byte("null"), 0o600)) },
		"empty object":      func(t *testing.T, file string) { require.NoError(t, os.WriteFile(file, []byte("{}"), 0o600)) },
		"newer version":     replaceInFile(`"podAllocationVersion":2`, `"podAllocationVersion":3`),
		"checksum mismatch": replaceInFile(`"image":"main:`, `"image":"mbin:`),
		"version 1 format": func(t *testing.T, file string) {
			copyFile(t, filepath.Join(filepath.Dir(file), "..", sharedName), file)
		},
		"checkpoint of another pod": func(t *testing.T, file string) { copyFile(t, filepath.Join(filepath.Dir(file), "other"), file) },
		"directory": func(t *testing.T, file string) {
			require.NoError(t, os.Remove(file))
			require.NoError(t, os.Mkdir(file, 0o700))
		},
		"non-empty directory": func(t *testing.T, file string) {
			require.NoError(t, os.Remove(file))
			require.NoError(t, os.MkdirAll(filepath.Join(file, "x"), 0o700))
		},
		"broken link": func(t *testing.T, file string) {
			require.NoError(t, os.Remove(file))
			require.NoError(t, os.Symlink("nowhere", file))
		},
		"missing": func(t *testing.T, file string) { require.NoError(t, os.Remove(file)) },
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			s := openPodState(t, dir)
			require.NoError(t, s.SetPodResourceInfo(discardLogger(), "uid", podInfo("main:1", "1")))
			require.NoError(t, s.SetPodResourceInfo(discardLogger(), "other", other))
			require.NoError(t, s.Flush())
			corrupt(t, podFile(dir, "uid"))

			// The pod falls back to the shared checkpoint, and other pods are unaffected.
			s = openPodState(t, dir)
			requirePods(t, s, PodResourceInfoMap{"uid": fallback, "other": other})

			// The next allocation repairs the checkpoint.
			require.NoError(t, s.SetPodResourceInfo(discardLogger(), "uid", podInfo("main:3", "1")))
			requirePods(t, openPodState(t, dir), PodResourceInfoMap{"uid": podInfo("main:3", "1"), "other": other})

			// The corrupt checkpoint is deleted with the pod.
			corrupt(t, podFile(dir, "uid"))
			s = openPodState(t, dir)
			s.RemoveOrphanedPods(sets.New[types.UID]("other"))
			_, err := os.Lstat(podFile(dir, "uid"))
			assert.True(t, os.IsNotExist(err), "the checkpoint of a deleted pod should not exist: %v", err)
			require.NoError(t, s.Flush())
			requirePods(t, openPodState(t, dir), PodResourceInfoMap{"other": other})
		})
	}
}

func replaceInFile(before, after string) func(t *testing.T, file string) {
	return func(t *testing.T, file string) {
		t.Helper()
		data, err := os.ReadFile(file)
		require.NoError(t, err)
		require.Contains(t, string(data), before)
		require.NoError(t, os.WriteFile(file, []byte(strings.Replace(string(data), before, after, 1)), 0o600))
	}
}

func copyFile(t *testing.T, from, to string) {
	t.Helper()
	data, err := os.ReadFile(from)
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(to, data, 0o600))
}

func TestTruncatedCheckpoints(t *testing.T) {
	dir := t.TempDir()
	s := openPodState(t, dir)
	info := podInfo("main:1", "1")
	require.NoError(t, s.SetPodResourceInfo(discardLogger(), "uid", info))
	require.NoError(t, s.Flush())
	perPod, err := os.ReadFile(podFile(dir, "uid"))
	require.NoError(t, err)
	shared, err := os.ReadFile(filepath.Join(dir, sharedName))
	require.NoError(t, err)

	restore := func() PodResourceInfoMap {
		return (&PodCheckpointState{stateDir: dir, sharedCheckpoint: sharedName, written: map[types.UID]bool{}}).restore(discardLogger())
	}
	for i := range perPod {
		require.NoError(t, os.WriteFile(podFile(dir, "uid"), perPod[:i], 0o600))
		if diff := cmp.Diff(PodResourceInfoMap{"uid": resourcesOnly(info)}, restore()); diff != "" {
			t.Fatalf("per-pod checkpoint truncated at byte %d (-want +got):\n%s", i, diff)
		}
	}
	require.NoError(t, os.WriteFile(podFile(dir, "uid"), perPod, 0o600))
	for i := range shared {
		require.NoError(t, os.WriteFile(filepath.Join(dir, sharedName), shared[:i], 0o600))
		if diff := cmp.Diff(PodResourceInfoMap{"uid": info}, restore()); diff != "" {
			t.Fatalf("shared checkpoint truncated at byte %d (-want +got):\n%s", i, diff)
		}
	}
}

func TestUnusableDirectoryDoesNotStopTheKubelet(t *testing.T) {
	dir := t.TempDir()
	byPod := filepath.Dir(podFile(dir, "uid"))
	require.NoError(t, os.WriteFile(byPod, nil, 0o600))
	require.NoError(t, withoutFeature(t, dir).SetPodResourceInfo(discardLogger(), "old", resourcesOnly(podInfo("", "1"))))

	s := openPodState(t, dir)
	assert.Error(t, s.SetPodResourceInfo(discardLogger(), "old", podInfo("main:1", "2")), "updating the allocation should fail")
	requirePods(t, s, PodResourceInfoMap{"old": resourcesOnly(podInfo("", "1"))})
	assert.Error(t, s.Flush())

	require.NoError(t, os.Remove(byPod))
	require.NoError(t, s.SetPodResourceInfo(discardLogger(), "old", podInfo("main:1", "1")))
	requirePods(t, openPodState(t, dir), PodResourceInfoMap{"old": podInfo("main:1", "1")})
}

// fullDisk fails every write while full is true.
type fullDisk struct {
	checkpointmanager.CheckpointManager
	full bool
}

func (d *fullDisk) CreateCheckpoint(key string, checkpoint checkpointmanager.Checkpoint) error {
	if d.full {
		return fmt.Errorf("write %s: %w", key, syscall.ENOSPC)
	}
	return d.CheckpointManager.CreateCheckpoint(key, checkpoint)
}

func TestDiskFull(t *testing.T) {
	dir := t.TempDir()
	s := openPodState(t, dir)
	perPod := &fullDisk{CheckpointManager: s.podCheckpoints}
	shared := &fullDisk{CheckpointManager: s.shared}
	s.podCheckpoints = perPod
	s.shared = shared
	require.NoError(t, s.SetPodResourceInfo(discardLogger(), "running", podInfo("main:1", "1")))
	require.NoError(t, s.Flush())
	before := PodResourceInfoMap{"running": podInfo("main:1", "1")}

	perPod.full = true
	shared.full = true
	err := s.SetPodResourceInfo(discardLogger(), "running", podInfo("main:2", "2"))
	require.ErrorIs(t, err, syscall.ENOSPC)
	requirePods(t, s, before)
	requirePods(t, openPodState(t, dir), before)

	// A new pod is allocated in memory, but updates to it fail as they do for any other pod.
	require.ErrorIs(t, s.SetPodResourceInfo(discardLogger(), "new", podInfo("new:1", "1")), syscall.ENOSPC)
	requirePods(t, s, PodResourceInfoMap{"running": podInfo("main:1", "1"), "new": podInfo("new:1", "1")})
	require.ErrorIs(t, s.SetPodResourceInfo(discardLogger(), "new", podInfo("new:2", "1")), syscall.ENOSPC)
	requirePods(t, s, PodResourceInfoMap{"running": podInfo("main:1", "1"), "new": podInfo("new:1", "1")})
	require.ErrorIs(t, s.Flush(), syscall.ENOSPC)

	// Once space is available, Flush writes the new pod, and a retry of the update succeeds.
	perPod.full = false
	shared.full = false
	require.NoError(t, s.Flush())
	requirePods(t, openPodState(t, dir), PodResourceInfoMap{"running": podInfo("main:1", "1"), "new": podInfo("new:1", "1")})
	require.NoError(t, s.SetPodResourceInfo(discardLogger(), "running", podInfo("main:2", "2")))
	requirePods(t, openPodState(t, dir), PodResourceInfoMap{"running": podInfo("main:2", "2"), "new": podInfo("new:1", "1")})
	require.NoError(t, s.Flush())
	requirePods(t, withoutFeature(t, dir), PodResourceInfoMap{"running": resourcesOnly(podInfo("", "2")), "new": resourcesOnly(podInfo("", "1"))})
}

func TestMigrationWhileTheDiskIsFull(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, withoutFeature(t, dir).SetPodResourceInfo(discardLogger(), "uid", resourcesOnly(podInfo("", "1"))))
	s := openPodState(t, dir)
	perPod := &fullDisk{CheckpointManager: s.podCheckpoints, full: true}
	s.podCheckpoints = perPod

	// The migrated spec takes effect in memory and is written later. An update does not take effect.
	require.Error(t, s.SetPodResourceInfo(discardLogger(), "uid", podInfo("main:1", "1")))
	require.Error(t, s.SetPodResourceInfo(discardLogger(), "uid", podInfo("main:2", "2")))
	requirePods(t, s, PodResourceInfoMap{"uid": podInfo("main:1", "1")})
	perPod.full = false
	require.NoError(t, s.Flush())
	requirePods(t, openPodState(t, dir), PodResourceInfoMap{"uid": podInfo("main:1", "1")})
}

// TestSharedCheckpointMatchesUpstream validates the shared checkpoint against the file that an
// unpatched v1.37 kubelet writes.
func TestSharedCheckpointMatchesUpstream(t *testing.T) {
	const want = `{"data":"{\"entries\":{\"uid\":{\"ContainerResources\":{\"main\":{\"requests\":{\"cpu\":\"100m\"}}},\"PodLevelResources\":null,\"EmptyDirVolumeLimits\":null}}}","checksum":%d}`
	dir := t.TempDir()
	require.NoError(t, withoutFeature(t, dir).SetPodResourceInfo(discardLogger(), "uid", podInfo("main:1", "100m")))
	got, err := os.ReadFile(filepath.Join(dir, sharedName))
	require.NoError(t, err)
	checkpoint := &Checkpoint{}
	require.NoError(t, checkpoint.UnmarshalCheckpoint(got))
	require.NoError(t, checkpoint.VerifyChecksum())
	assert.Equal(t, fmt.Sprintf(want, checkpoint.Checksum), string(got))
	requirePods(t, openPodState(t, dir), PodResourceInfoMap{"uid": resourcesOnly(podInfo("", "100m"))})
}

func TestCheckpointsOfRemovedPodsAreRemoved(t *testing.T) {
	logger, _ := ktesting.NewTestContext(t)
	dir := t.TempDir()
	s := openPodState(t, dir)
	for _, uid := range []types.UID{"a", "b", "c", "d"} {
		require.NoError(t, s.SetPodResourceInfo(logger, uid, podInfo("main:1", "1")))
	}
	require.NoError(t, s.RemovePod(logger, "a"))
	require.NoError(t, os.WriteFile(podFile(dir, ".123"), nil, 0o600)) // temporary file left by a crash
	s = openPodState(t, dir)
	s.RemoveOrphanedPods(sets.New[types.UID]("c", "unknown"))

	entries, err := os.ReadDir(filepath.Dir(podFile(dir, "a")))
	require.NoError(t, err)
	var names []string
	for _, entry := range entries {
		names = append(names, entry.Name())
	}
	assert.Equal(t, []string{"c"}, names)
	requirePods(t, s, PodResourceInfoMap{"c": podInfo("main:1", "1")})
}

func TestPartialChanges(t *testing.T) {
	dir := t.TempDir()
	s := openPodState(t, dir)
	require.NoError(t, s.SetContainerResources(discardLogger(), "uid", "main", quantities("1")))
	require.NoError(t, s.SetPodLevelResources(discardLogger(), "uid", ptr.To(quantities("2"))))
	require.NoError(t, s.SetEmptyDirVolumeLimit("uid", "v", ptr.To(resource.MustParse("1Gi"))))
	want := PodResourceInfoMap{"uid": {
		ContainerResources:   map[string]v1.ResourceRequirements{"main": quantities("1")},
		PodLevelResources:    ptr.To(quantities("2")),
		EmptyDirVolumeLimits: map[string]*resource.Quantity{"v": ptr.To(resource.MustParse("1Gi"))},
	}}
	requirePods(t, s, want)
	requirePods(t, openPodState(t, dir), want)
}

// TestKilledWhileWriting kills a process that writes checkpoints in a loop. The restored state must
// be either the last completed write or the write that was in progress.
func TestKilledWhileWriting(t *testing.T) {
	const dirVariable = "POD_CHECKPOINTS_DIR"
	if dir := os.Getenv(dirVariable); dir != "" {
		s := openPodState(t, dir)
		for i := 1; ; i++ {
			if err := s.SetPodResourceInfo(discardLogger(), "uid", podInfo("main:"+strconv.Itoa(i), "1")); err != nil {
				t.Fatal(err)
			}
			fmt.Printf("checkpointed %d\n", i)
		}
	}

	for round := range 15 {
		dir := t.TempDir()
		cmd := exec.Command(os.Args[0], "-test.run=^TestKilledWhileWriting$", "-test.v=false")
		cmd.Env = append(os.Environ(), dirVariable+"="+dir)
		stdout, err := cmd.StdoutPipe()
		require.NoError(t, err)
		require.NoError(t, cmd.Start())
		timer := time.AfterFunc(time.Minute, func() { _ = cmd.Process.Kill() })
		lastWritten := 0
		lines := bufio.NewScanner(stdout)
		for lines.Scan() {
			if n, ok := strings.CutPrefix(lines.Text(), "checkpointed "); ok {
				lastWritten, err = strconv.Atoi(n)
				require.NoError(t, err)
			}
			if lastWritten == 5+round {
				require.NoError(t, cmd.Process.Kill())
			}
		}
		timer.Stop()
		_ = cmd.Wait()
		require.GreaterOrEqual(t, lastWritten, 5+round, "checkpoints written before the process was killed")

		info, ok := openPodState(t, dir).GetPodResourceInfo("uid")
		require.True(t, ok)
		require.NotNil(t, info.AllocatedSpec)
		assert.Contains(t, []string{"main:" + strconv.Itoa(lastWritten), "main:" + strconv.Itoa(lastWritten+1)}, info.AllocatedSpec.Containers[0].Image)
	}
}

func FuzzPodCheckpoint(f *testing.F) {
	for _, info := range []PodResourceInfo{podInfo("main:1", "0.1"), resourcesOnly(podInfo("", "1e3"))} {
		checkpoint, err := newPodCheckpoint("uid", info)
		require.NoError(f, err)
		blob, err := checkpoint.MarshalCheckpoint()
		require.NoError(f, err)
		f.Add(blob, true)
		f.Add([]byte(checkpoint.Allocation), false)
	}
	f.Add([]byte(`{"podAllocationVersion":2}`), true)
	f.Add([]byte(`{"podUID":"uid","spec":{"containers":[{"name":"a","resources":{"requests":{"cpu":"-1e-9"}}}]}}`), false)

	f.Fuzz(func(t *testing.T, blob []byte, whole bool) {
		checkpoint := &podCheckpoint{}
		if whole {
			if checkpoint.UnmarshalCheckpoint(blob) != nil || checkpoint.VerifyChecksum() != nil {
				return
			}
		} else {
			// Bypass the checksum, which the fuzzer cannot guess.
			checkpoint.Version = podCheckpointVersion
			checkpoint.Allocation = blob
		}
		info, err := checkpoint.info("uid")
		if err != nil {
			return
		}
		// Any allocation that can be decoded must survive a round trip.
		again, err := newPodCheckpoint("uid", info)
		require.NoError(t, err)
		written, err := again.MarshalCheckpoint()
		require.NoError(t, err)
		reread := &podCheckpoint{}
		require.NoError(t, reread.UnmarshalCheckpoint(written))
		require.NoError(t, reread.VerifyChecksum())
		got, err := reread.info("uid")
		require.NoError(t, err)
		third, err := newPodCheckpoint("uid", got)
		require.NoError(t, err)
		require.Equal(t, string(again.Allocation), string(third.Allocation))
	})
}

func BenchmarkPodCheckpointWrite(b *testing.B) {
	spec := v1.PodSpec{}
	for i := range 10 {
		c := podInfo("registry.example.com/some/image:v1", "100m").AllocatedSpec.Containers[0]
		c.Name = fmt.Sprintf("container-%d", i)
		for j := range 20 {
			c.Env = append(c.Env, v1.EnvVar{Name: fmt.Sprintf("VARIABLE_%d", j), Value: strings.Repeat("value", 10)})
		}
		spec.Containers = append(spec.Containers, c)
	}
	for _, pods := range []int{1, 100, 500} {
		b.Run(fmt.Sprintf("pods=%d", pods), func(b *testing.B) {
			s := openPodState(b, b.TempDir())
			for i := range pods {
				require.NoError(b, s.SetPodResourceInfo(discardLogger(), types.UID(fmt.Sprintf("pod-%d", i)), PodResourceInfo{SpecAllocation: SpecAllocation{AllocatedSpec: spec.DeepCopy()}}))
			}
			for i := 0; b.Loop(); i++ {
				changed := spec.DeepCopy()
				changed.Containers[0].Image = fmt.Sprintf("registry.example.com/some/image:v%d", i+2)
				if err := s.SetPodResourceInfo(discardLogger(), "pod-0", PodResourceInfo{SpecAllocation: SpecAllocation{AllocatedSpec: changed}}); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
