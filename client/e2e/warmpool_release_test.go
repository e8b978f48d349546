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
	"errors"
	"strings"
	"testing"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"

	"dynamic-containers/client/dynamiccontainers"
	"dynamic-containers/client/e2e/framework"
	warmpool "dynamic-containers/client/examples/warmpool/pool"
)

func TestWarmPoolReleaseLeavesNothing(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	pool := newPool(f, 1, labels.Set{"app": "warm"})
	before := f.List("app=warm")[0]
	client := dynamiccontainers.NewForConfigOrDie(f.Config)
	pod, err := pool.Claim(t.Context(), framework.Sleeper("alice"))
	f.Must(err)

	// The first user adds a service with a volume, and has a retained log.
	service := v1.Container{
		Name: "service", Image: framework.Busybox, Command: []string{"sh", "-c", "echo private >/data/index.html; exec httpd -f -p 8080 -h /data"},
		VolumeMounts: []v1.VolumeMount{{Name: "data", MountPath: "/data"}},
	}
	data := v1.Volume{Name: "data", EmptyDir: &v1.EmptyDirVolumeSource{}}
	_, err = client.WithVolumes(data).Add(t.Context(), pod, service)
	f.Must(err)
	_, err = client.Run(t.Context(), pod, dynamiccontainers.Command{Retain: true, Container: v1.Container{
		Name: "retained", Image: framework.Busybox, Command: []string{"sh", "-c", "until wget -qO- 127.0.0.1:8080; do sleep 0.1; done"},
	}})
	f.Must(err)

	// The caller has crashed, and its successor knows only the name of the claim.
	pool, err = warmpool.New(t.Context(), f.Client, f.Namespace)
	f.Must(err)
	pod, err = pool.Claim(t.Context(), framework.Sleeper("alice"))
	f.Must(err)
	f.Must(pool.Release(t.Context(), pod, "alice"))
	f.expectContainers(pod, "idle")

	pod, _, err = claim(t.Context(), pool, "bob", "wget -qO- 127.0.0.1:8080 2>&1")
	f.Must(err)
	if log := f.kubectl("logs", pod.Name, "--container=bob"); strings.Contains(log, "private") {
		t.Errorf("the next claim has fetched %q", log)
	}
	// Kubernetes 1.38 retains the statuses.
	if canDiscard := f.exemptionWarning() == ""; canDiscard && len(pod.Status.ContainerStatuses) != 1 {
		t.Errorf("the next claim got the statuses %v, want only that of the idle container", pod.Status.ContainerStatuses)
	}
	f.Must(pool.Release(t.Context(), pod, "bob"))
	f.expectOriginalVolumes(&before)
	f.ExpectUntouched(&before, "idle")
}

func TestWarmPoolReleaseFailsWithEphemeralContainer(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	pool := newPool(f, 1, labels.Set{"app": "warm"})
	pod, err := pool.Claim(t.Context(), framework.Sleeper("work"))
	f.Must(err)
	f.kubectl("debug", pod.Name, "--profile=baseline", "--image="+framework.Busybox, "--", "sleep", "3600")
	if err := pool.Release(t.Context(), pod, "work"); err == nil || !strings.Contains(err.Error(), "delete the pod") {
		t.Errorf("got error %v, want one that names the fix", err)
	}
	if label := f.Get(pod).Labels[warmpool.Label]; label != warmpool.Claimed {
		t.Errorf("the pod is %s, want it to stay claimed", label)
	}
}

func TestWarmPoolSkipsPodWithAddedContainer(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	newPool(f, 1, labels.Set{"app": "warm"})
	pod := &f.List("app=warm")[0]
	f.expectPlugin(0, "added", "add", pod.Name, "leftover", imageFlag, "--wait=ready", slowNodeFlag, "--", "sleep", "3600")
	pool, err := warmpool.New(t.Context(), f.Client, f.Namespace)
	f.Must(err)
	ctx, cancel := context.WithTimeout(t.Context(), reactionTime)
	defer cancel()
	if _, err := pool.Claim(ctx, framework.Sleeper("work")); !errors.Is(err, context.DeadlineExceeded) {
		t.Fatalf("got error %v, want a timeout, because no pod is idle", err)
	}

	f.expectPlugin(0, "removed", "remove", pod.Name, "leftover")
	ctx, cancel = context.WithTimeout(t.Context(), framework.Timeout)
	defer cancel()
	_, err = pool.Claim(ctx, framework.Sleeper("work"))
	f.Must(err)
}
