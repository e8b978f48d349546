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
	"sync"
	"testing"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/apimachinery/pkg/labels"

	"dynamic-containers/client/dynamiccontainers"
	"dynamic-containers/client/e2e/framework"
	warmpool "dynamic-containers/client/examples/warmpool/pool"
)

func TestWarmPoolConcurrentClaimsOfOneName(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	newPool(f, 3, labels.Set{"app": "warm"})
	// Each pool stands for a process. All start after the pods are idle, so their caches agree.
	var pools [3]*warmpool.Pool
	for i := range pools {
		var err error
		pools[i], err = warmpool.New(t.Context(), f.Client, f.Namespace)
		f.Must(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), framework.Timeout)
	defer cancel()
	var pods [2 * len(pools)]*v1.Pod
	var errs [len(pods)]error
	var wg sync.WaitGroup
	for i := range pods {
		wg.Go(func() { pods[i], errs[i] = pools[i%len(pools)].Claim(ctx, framework.Sleeper("work")) })
	}
	wg.Wait()
	f.Must(errors.Join(errs[:]...))
	claimed := f.List(warmpool.Label + "=" + warmpool.Claimed)
	if len(claimed) != 1 {
		t.Fatalf("%d pods are claimed, want 1", len(claimed))
	}
	for _, pod := range pods {
		if pod.Name != claimed[0].Name {
			t.Errorf("got pod %s, want %s", pod.Name, claimed[0].Name)
		}
	}
}

func TestWarmPoolClaimOfEvictedPod(t *testing.T) {
	framework.SkipIfShort(t)
	t.Parallel()
	f := newFixture(t)
	pool := newPool(f, 1, idle)
	ctx, cancel := context.WithTimeout(t.Context(), 3*framework.Timeout)
	defer cancel()
	filler := v1.Container{Name: "work", Image: framework.Busybox, Command: []string{"sh", "-c", "head -c 2000000 /dev/zero >/scratch/file; sleep 3600"}}
	scratch := dynamiccontainers.Mount(&filler, "/scratch", v1.VolumeSource{EmptyDir: &v1.EmptyDirVolumeSource{SizeLimit: new(resource.MustParse("1Mi"))}})
	pod, err := pool.Claim(ctx, filler, scratch)
	f.Must(err)
	f.Eventually("the eviction", func() bool { pod = f.Get(pod); return pod.Status.Phase == v1.PodFailed })

	_, err = pool.Claim(ctx, filler, scratch)
	if !errors.Is(err, warmpool.ErrTerminated) || !strings.Contains(err.Error(), "Evicted: Usage of EmptyDir volume") {
		t.Fatalf("got error %v, want the reason and message of %v", err, pod.Status)
	}

	// The error names this fix.
	f.kubectl("delete", "pod", pod.Name)
	next, err := pool.Claim(ctx, framework.Sleeper("work"))
	f.Must(err)
	f.waitFor(next, "work", dynamiccontainers.Ready)
}

func TestWarmPoolSkipsPodWithAddedVolume(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	newPool(f, 1, labels.Set{"app": "warm"})
	pod := &f.List("app=warm")[0]
	// Apply also takes ownership of the token volume, which must not count as an added one.
	client := dynamiccontainers.NewForConfigOrDie(f.Config)
	client.FieldManager = "previous-user"
	pod, err := client.WithVolumes(v1.Volume{Name: "leftover", EmptyDir: &v1.EmptyDirVolumeSource{}}).Apply(t.Context(), pod)
	f.Must(err)
	f.Eventually("a current status", func() bool { return f.Get(pod).Status.ObservedGeneration >= pod.Generation })
	pool, err := warmpool.New(t.Context(), f.Client, f.Namespace)
	f.Must(err)
	ctx, cancel := context.WithTimeout(t.Context(), reactionTime)
	defer cancel()
	if _, err := pool.Claim(ctx, framework.Sleeper("work")); !errors.Is(err, context.DeadlineExceeded) {
		t.Fatalf("got error %v, want a timeout, because no pod is idle", err)
	}

	_, err = client.Apply(t.Context(), pod)
	f.Must(err)
	ctx, cancel = context.WithTimeout(t.Context(), framework.Timeout)
	defer cancel()
	_, err = pool.Claim(ctx, framework.Sleeper("work"))
	f.Must(err)
}
