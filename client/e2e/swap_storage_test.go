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
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	v1 "k8s.io/api/core/v1"

	"dynamic-containers/client/dynamiccontainers"
	"dynamic-containers/client/e2e/framework"
	"dynamic-containers/client/internal/swap"
)

func TestSwapDoesNotRunTwoWriters(t *testing.T) {
	framework.SkipIfShort(t)
	t.Parallel()
	f := newFixture(t)
	f.apply(fmt.Sprintf(`
apiVersion: v1
kind: PersistentVolume
metadata: {name: %[1]s}
spec: {accessModes: [ReadWriteOncePod], capacity: {storage: 1Mi}, hostPath: {path: %[2]q, type: DirectoryOrCreate}}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: data}
spec: {accessModes: [ReadWriteOncePod], resources: {requests: {storage: 1Mi}}, storageClassName: "", volumeName: %[1]s}`, f.Namespace, t.TempDir()))
	defer f.kubectl("delete", "persistentvolume", f.Namespace, "--wait=false")
	pod := framework.NewPod("main", "v1")
	pod.Spec.TerminationGracePeriodSeconds = new(int64(30))
	pod.Spec.Volumes = []v1.Volume{{Name: "data", PersistentVolumeClaim: &v1.PersistentVolumeClaimVolumeSource{ClaimName: "data"}}}
	writer := &pod.Spec.Containers[1]
	writer.VolumeMounts = []v1.VolumeMount{{Name: "data", MountPath: "/data"}}
	writer.Command = script("mkdir /data/lock 2>/dev/null && echo alone || echo second; trap 'sleep 2; rmdir /data/lock; exit 0' TERM; sleep 3600 & wait")
	pod = f.Start(pod)
	expectLog := func(container, want string) {
		t.Helper()
		if got := f.kubectl("logs", pod.Name, "--container="+container, "--tail=1"); got != want+"\n" {
			t.Errorf("container %s has logged %q, want %q", container, got, want)
		}
	}

	f.expectPlugin(1, "v1 and v2 would both write to volume data.*--in-place.*--overlap", "swap", pod.Name, "v1", "v2")
	if got := f.Get(pod).Generation; got != pod.Generation {
		t.Errorf("the pod has the generation %d, want no change", got)
	}

	f.expectPlugin(0, "replaced by v2", "swap", pod.Name, "v1", "v2", "--in-place", "--min-ready=1s")
	expectLog("v2", "alone")

	f.expectPlugin(0, "replaced by v3", "swap", pod.Name, "v2", "v3", "--overlap", "--min-ready=1s")
	expectLog("v3", "second")
}

// During the upgrade, no container mounts the old container's added volume, except for the command.
// The test calls the package, so that it can keep the upgrade in each state while the command runs.
func TestRunInEachStateOfASwap(t *testing.T) {
	framework.SkipIfShort(t)
	t.Parallel()
	for method, wantStates := range map[swap.Method][]swap.State{
		swap.Overlap: {swap.Preparing, swap.Stopping, swap.Starting, swap.Verifying, swap.RollbackStopping, swap.Restoring, swap.Returning},
		swap.Replace: {
			swap.Preparing, swap.Draining, swap.Stopping, swap.Starting, swap.Probing, swap.Verifying,
			swap.RollbackDraining, swap.RollbackStopping, swap.Restoring, swap.Returning,
		},
	} {
		t.Run(string(method), func(t *testing.T) {
			t.Parallel()
			f := newFixture(t)
			client := dynamiccontainers.NewForConfigOrDie(f.Config)
			pod := framework.NewPod("main")
			pod.Labels = map[string]string{"app": "web"}
			pod = f.Start(pod)
			old := framework.Sleeper("old")
			volume := dynamiccontainers.Mount(&old, "/data", v1.VolumeSource{EmptyDir: &v1.EmptyDirVolumeSource{}})
			_, err := client.WithVolumes(volume).Add(t.Context(), pod, old)
			f.Must(err)
			pod = f.waitFor(pod, "old", dynamiccontainers.Ready)
			f.kubectl("exec", pod.Name, "--container=old", "--", "sh", "-c", "echo kept >/data/file")
			// The budget adds the states of a drain.
			f.kubectl("create", "poddisruptionbudget", "web", "--selector=app=web", "--min-available=0")
			cluster := &swap.Cluster{
				Clientset: f.Client, Client: client, Now: time.Now, Namespace: f.Namespace,
				Selects:  func(*v1.Pod) bool { return true },
				Workload: func() (swap.Workload, error) { return swap.Workload{}, nil },
				Validate: func(context.Context, *v1.Pod, dynamiccontainers.Effects, *v1.Container) error { return nil },
				ShowLogs: func(context.Context, *v1.Pod, string, bool) {},
			}
			request := &swap.Request{
				Method: method, Old: "old", New: "new", MaxConcurrency: 1, IgnoreBudgets: true,
				Timeout: framework.Timeout, MinReady: time.Minute, PlaceholderImage: framework.Pause,
				Define: func(c *v1.Container) {
					c.Image, c.VolumeMounts = agnhost, nil
					c.Command = script("until [ -e /dev/shm/fail ]; do sleep 0.2; done; exit 1")
				},
			}

			var states []swap.State
			err = cluster.Run(t.Context(), request, func(status swap.Status) {
				state := status.Pods[0].State
				if !state.InProgress() || slices.Contains(states, state) {
					return
				}
				states = append(states, state)
				t.Logf("running a command in the state %s", state)
				f.expectPlugin(0, "^kept\n", "run", pod.Name, imageFlag, "--volume-mount="+volume.Name+":/data", "--volume=emptydir:/own", "--", "cat", "/data/file")
				if state == swap.Verifying {
					f.kubectl("exec", pod.Name, "--container=main", "--", "touch", "/dev/shm/fail")
				}
			})

			if diff := cmp.Diff(wantStates, states); diff != "" || err == nil {
				t.Fatalf("got the error %v, want a rollback with these states (-want +got):\n%s", err, diff)
			}
			f.expectSwapped(pod, framework.Busybox)
			after := f.Get(pod)
			if diff := cmp.Diff(pod.Spec.Volumes, after.Spec.Volumes); diff != "" {
				t.Errorf("unexpected volumes (-want +got):\n%s", diff)
			}
			if got := f.kubectl("exec", pod.Name, "--container="+after.Spec.Containers[1].Name, "--", "cat", "/data/file"); got != "kept\n" {
				t.Errorf("the restored container reads %q", got)
			}
		})
	}
}
