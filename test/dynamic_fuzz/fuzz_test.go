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

// Package dynamicfuzz is a spec fuzzer for a real node. It adds batches of random containers and
// volumes to a pod, removes them, and checks guarantees G7 and G8. See README.md.
package dynamicfuzz

import (
	"errors"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"reflect"
	"regexp"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/util/workqueue"
	"sigs.k8s.io/yaml"
)

var (
	seed       = flag.Uint64("seed", 1, "Seed of the first pod. Each later pod increments the seed by one.")
	duration   = flag.Duration("duration", 3*time.Minute, "How long to keep creating pods.")
	replay     = flag.String("replay", "", "Run only the batch in this file, which a failed run wrote.")
	timeout    = flag.Duration("timeout", 2*time.Minute, "How long a check can fail before that is a violation.")
	shrinkTime = flag.Duration("shrink", 5*time.Minute, "How long to shrink a batch that causes a violation.")
)

const batchSize = 16

// batch holds the containers and volumes that one update adds, and that the next one removes.
type batch struct {
	// Pod is the argument of newPod.
	Pod        uint64         `json:"pod"`
	Containers []v1.Container `json:"containers,omitempty"`
	Volumes    []v1.Volume    `json:"volumes,omitempty"`
	// Restart is a component to kill and start while the pod has the containers.
	Restart string `json:"restart,omitempty"`
	// RemoveWhileDown removes the containers before that component starts again.
	RemoveWhileDown bool `json:"removeWhileDown,omitempty"`
	// DeletePod deletes the pod instead of removing the containers.
	DeletePod bool `json:"deletePod,omitempty"`
}

// generateBatch generates containers until the API server has accepted batchSize of them.
func (p *pod) generateBatch(r *rand.Rand, prefix string) (b batch, err error) {
	for i := 0; len(b.Containers) < batchSize; i++ {
		c, volumes, _ := generate(r, fmt.Sprint(prefix, i), b.Volumes)
		next := batch{Containers: append(b.Containers, c), Volumes: append(b.Volumes, volumes...)}
		err := p.add(next, metav1.DryRunAll)
		if err == nil {
			b = next
			continue
		}
		// Many random containers are invalid, but the API server must accept some.
		isRejected := apierrors.IsInvalid(err) || apierrors.IsForbidden(err)
		if !isRejected || i > 100*batchSize {
			return b, err
		}
	}
	return b, nil
}

// runSeed passes four batches through one pod. It returns the last batch that it ran.
func (c *cluster) runSeed(seed uint64) (b batch, err error) {
	r := rand.New(rand.NewPCG(seed, 0))
	p, err := c.createPod(seed, *timeout)
	if err != nil {
		return b, err
	}
	defer p.cleanup()
	for i, component := range []string{"kubelet", "containerd", "kube-apiserver", ""} {
		if b, err = p.generateBatch(r, fmt.Sprintf("b%d-", i)); err != nil {
			return b, err
		}
		b.Pod = seed
		b.DeletePod = component == ""
		// Restarts are slow.
		if seed%4 == 1 {
			b.Restart = component
			b.RemoveWhileDown = i < 2 && r.IntN(2) == 0
		}
		if err := p.run(b); err != nil {
			return b, err
		}
	}
	return b, nil
}

// runAlone runs one batch in a new pod. If onlyCheck is set, it skips the other checks.
func (c *cluster) runAlone(b batch, timeout time.Duration, onlyCheck string) error {
	p, err := c.createPod(b.Pod, timeout)
	if err != nil {
		return err
	}
	defer p.cleanup()
	p.onlyCheck = onlyCheck
	return p.run(b)
}

// TestFuzz creates pods until -duration expires or a check fails.
func TestFuzz(t *testing.T) {
	c := newCluster(t)
	start := time.Now()
	pods := uint64(0)
	var b batch
	var err error
	if *replay != "" {
		data, readErr := os.ReadFile(*replay)
		require.NoError(t, errors.Join(readErr, yaml.UnmarshalStrict(data, &b)))
		err = c.runAlone(b, *timeout, "")
	} else {
		for ; err == nil && (pods == 0 || time.Since(start) < *duration); pods++ {
			b, err = c.runSeed(*seed + pods)
		}
	}
	t.Logf("%d pods, %d containers accepted, %d running in %v", pods, c.accepted.Load(), c.running.Load(), time.Since(start).Round(time.Second))
	var found *violation
	if !errors.As(err, &found) {
		require.NoError(t, err)
		return
	}
	t.Errorf("VIOLATION with seed %d: %v", b.Pod, err)
	b = shrink(t, b, func(b batch) bool {
		return errors.As(c.runAlone(b, min(*timeout, 15*time.Second), found.check), new(*violation))
	})
	data, err := yaml.Marshal(b)
	file := fmt.Sprintf("seed-%d.yaml", b.Pod)
	require.NoError(t, errors.Join(err, os.WriteFile(file, data, 0o644)))
	t.Logf("saved to %s for -replay:\n%s", file, data)
}

// shrink deletes the fields and list items of the batch that the violation does not need, starting
// with the outermost ones.
func shrink(t *testing.T, b batch, fails func(batch) bool) batch {
	deadline := time.Now().Add(*shrinkTime)
	for previous := (batch{}); !reflect.DeepEqual(b, previous); {
		previous = b
		for step := range 40 {
			// At each depth, delete groups of 8, 4, 2 and 1 parts.
			depth := 1 + step/4
			size := 8 >> (step % 4)
			try := func(paths []string) bool {
				smaller, _ := without(b, depth, paths)
				return time.Now().Before(deadline) && !reflect.DeepEqual(smaller, b) && fails(smaller)
			}
			_, paths := without(b, depth, nil)
			groups := slices.Collect(slices.Chunk(paths, size))
			workers := 8
			if b.Restart != "" {
				// A restart would disturb the other runs.
				workers = 1
			}
			workqueue.ParallelizeUntil(t.Context(), workers, len(groups), func(i int) {
				if !try(groups[i]) {
					groups[i] = nil
				}
			})
			// If two groups cause the same violation, the batch needs one of them.
			groups = slices.DeleteFunc(groups, func(group []string) bool { return group == nil })
			for len(groups) > 1 && !try(slices.Concat(groups...)) {
				groups = groups[:len(groups)/2]
			}
			b, _ = without(b, depth, slices.Concat(groups...))
		}
	}
	return b
}

// without returns the batch without the given JSON paths, and the paths at that depth that can be
// deleted.
func without(b batch, depth int, deleted []string) (result batch, paths []string) {
	var prune func(value any, path string, depth int) any
	prune = func(value any, path string, depth int) any {
		if depth == 0 {
			if !fixedPaths.MatchString(path) {
				paths = append(paths, path)
			}
			if slices.Contains(deleted, path) {
				return nil
			}
			return value
		}
		switch v := value.(type) {
		case map[string]any:
			for _, key := range slices.Sorted(maps.Keys(v)) {
				v[key] = prune(v[key], path+"/"+key, depth-1)
			}
			maps.DeleteFunc(v, func(_ string, item any) bool { return item == nil })
		case []any:
			for i := range v {
				v[i] = prune(v[i], fmt.Sprint(path, "/", i), depth-1)
			}
			return slices.DeleteFunc(v, func(item any) bool { return item == nil })
		}
		return value
	}
	object, err := runtime.DefaultUnstructuredConverter.ToUnstructured(&b)
	must(err)
	prune(object, "", depth)
	must(runtime.DefaultUnstructuredConverter.FromUnstructured(object, &result))
	return result, paths
}

// fixedPaths matches the pod's variant, and the values that protect the host.
var fixedPaths = regexp.MustCompile(`/(pod|host|command|command/.*)$`)
