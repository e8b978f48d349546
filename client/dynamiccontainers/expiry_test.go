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

package dynamiccontainers

import (
	"context"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/client-go/kubernetes/fake"
)

// addUntil adds a container with an expiry, as Run does.
func addUntil(ctx context.Context, c Client, pod *v1.Pod, expiry time.Time, container v1.Container) (*v1.Pod, error) {
	return c.replace(ctx, pod, nil, []v1.Container{withExpiryMarker(container)}, &expiry)
}

func TestExpiry(t *testing.T) {
	ctx := t.Context()
	now := time.Now()
	pod := newPod("main")
	pod.Status.Phase = v1.PodRunning
	client := Client{Pods: fake.NewSimpleClientset(pod).CoreV1()}
	// expect checks the containers and the expiries after an update.
	expect := func(containers, expiries string) func(*v1.Pod, error) {
		return func(updated *v1.Pod, err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
			var names []string
			for _, c := range updated.Spec.Containers {
				names = append(names, c.Name)
			}
			shorten := strings.NewReplacer(ExpiryAnnotationPrefix, "", DiscardAnnotationPrefix, "discard:").Replace
			keys := shorten(strings.Join(slices.Sorted(maps.Keys(updated.Annotations)), " "))
			if pod = updated; strings.Join(names, " ") != containers || keys != expiries {
				t.Fatalf("got containers %v and expiries %q, want %q and %q", names, keys, containers, expiries)
			}
		}
	}
	container := func(name string) v1.Container { return v1.Container{Name: name} }
	prune := func(after time.Duration) (*v1.Pod, error) {
		pod, _, err := client.Prune(ctx, pod, now.Add(after))
		return pod, err
	}

	expect("main a", "a")(addUntil(ctx, client, pod, now.Add(time.Minute), container("a")))
	expect("main a b", "a b")(addUntil(ctx, client, pod, now.Add(time.Minute), container("b")))
	expect("main a b", "a b")(prune(0))
	expect("main a b", "a b")(client.Renew(ctx, pod, "b", now.Add(time.Hour)))
	// Only a container with the marker expires.
	expect("main a b", "a b main")(client.Renew(ctx, pod, "main", now))
	expect("main b", "discard:a b")(prune(2 * time.Minute))
	expect("main b c", "discard:a b c")(addUntil(ctx, client, pod, now, container("c")))
	// A removal also deletes the stale annotation, which Kubernetes 1.38 would keep.
	expect("main b", "b")(client.Remove(ctx, pod, "c"))
	expect("main d", "")(client.Replace(ctx, pod, []string{"b"}, container("d")))
	// A new container does not inherit a stale expiry.
	expect("main d", "e")(client.Renew(ctx, pod, "e", now))
	expect("main d e", "")(client.Add(ctx, pod, container("e")))
}
