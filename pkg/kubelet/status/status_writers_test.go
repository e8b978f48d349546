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

package status

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/component-helpers/podcontainers"
	"k8s.io/klog/v2"
	featurestesting "k8s.io/kubernetes/pkg/features/testing"
	kubetypes "k8s.io/kubernetes/pkg/kubelet/types"
)

func testOnNode(t *testing.T, test func(*testing.T, *testNode)) {
	featurestesting.SetDynamicContainersDuringTest(t, true)
	synctest.Test(t, func(t *testing.T) { test(t, startTestNode(t)) })
}

func noChange(*v1.Pod) {}

func (n *testNode) useUpBurst() {
	for n.manager.writers.limiter.TryAccept() {
	}
}

// cycle adds a container, and removes and discards it after the API server has shown it as running.
// The start, the stop and the deletion each take operationTime. cycle returns the time from the
// addition until the API server shows the container as running.
func (n *testNode) cycle(podName, name string, operationTime time.Duration) time.Duration {
	start := time.Now()
	n.change(podName, func(pod *v1.Pod) {
		pod.Spec.Containers = append(pod.Spec.Containers, v1.Container{Name: name})
		creating := v1.ContainerState{Waiting: &v1.ContainerStateWaiting{Reason: "ContainerCreating"}}
		pod.Status.ContainerStatuses = append(pod.Status.ContainerStatuses, v1.ContainerStatus{Name: name, State: creating})
	})
	time.Sleep(operationTime)
	n.waitFor(podName, n.change(podName, func(pod *v1.Pod) {
		*podcontainers.FindStatus(pod, name) = v1.ContainerStatus{Name: name, State: runningState, Ready: true}
	}))
	untilRunning := time.Since(start)

	n.change(podName, func(pod *v1.Pod) {
		pod.Spec.Containers = slices.DeleteFunc(pod.Spec.Containers, func(c v1.Container) bool { return c.Name == name })
		pod.Annotations[podcontainers.DiscardAnnotationPrefix+name] = "true"
		podcontainers.FindStatus(pod, name).Ready = false
	})
	time.Sleep(operationTime)
	n.change(podName, func(pod *v1.Pod) {
		podcontainers.FindStatus(pod, name).State = v1.ContainerState{Terminated: &v1.ContainerStateTerminated{}}
	})
	time.Sleep(operationTime)
	n.waitFor(podName, n.change(podName, func(pod *v1.Pod) {
		pod.Status.ContainerStatuses = slices.DeleteFunc(pod.Status.ContainerStatuses, func(s v1.ContainerStatus) bool { return s.Name == name })
	}))
	return untilRunning
}

// TestStatusesUnderChurn starts cycles at random times in random pods of a full node.
func TestStatusesUnderChurn(t *testing.T) {
	const (
		updatedPods   = 109
		duration      = 30 * time.Second
		operationTime = 50 * time.Millisecond
	)
	for _, tc := range []struct {
		cyclesPerSecond float64
		percentile      int
		limit           time.Duration
	}{
		{cyclesPerSecond: 50, percentile: 50, limit: 150 * time.Millisecond},
		{cyclesPerSecond: 200, percentile: 95, limit: 1500 * time.Millisecond},
	} {
		t.Run(fmt.Sprint(tc.cyclesPerSecond), func(t *testing.T) {
			testOnNode(t, func(t *testing.T, n *testNode) {
				var pods []string
				for i := range updatedPods {
					pods = append(pods, fmt.Sprint("updated", i))
				}
				n.addPods(true, pods...)
				n.addPods(false, "ordinary")
				// The burst would hide a rate that cannot be sustained.
				n.useUpBurst()

				start := time.Now()
				var wg sync.WaitGroup
				var ordinary []time.Duration
				wg.Go(func() {
					for ; time.Since(start) < duration; time.Sleep(time.Second) {
						ordinary = append(ordinary, n.waitFor("ordinary", n.change("ordinary", noChange)))
					}
				})
				random := rand.New(rand.NewPCG(1, 2))
				untilRunning := make([]time.Duration, int(tc.cyclesPerSecond*duration.Seconds()))
				for i := range untilRunning {
					pod := pods[random.IntN(len(pods))]
					wg.Go(func() { untilRunning[i] = n.cycle(pod, fmt.Sprint("c", i), operationTime) })
					time.Sleep(time.Duration(random.ExpFloat64() / tc.cyclesPerSecond * float64(time.Second)))
				}
				wg.Wait()

				main, writers := n.takeRequests()
				slices.Sort(untilRunning)
				percentile := func(p int) time.Duration { return untilRunning[len(untilRunning)*p/100] }
				t.Logf("until running: median %v, p95 %v; ordinary pod: at most %v; %d updates for %d cycles",
					percentile(50), percentile(95), slices.Max(ordinary), writers.patches, len(untilRunning))
				assert.Less(t, percentile(tc.percentile), tc.limit)
				assert.Equal(t, updateLatency, slices.Max(ordinary), "the ordinary pod must wait only for its own requests")
				assert.Equal(t, requestCounts{gets: len(ordinary), patches: len(ordinary), maxInFlight: 1}, main)
				assert.Equal(t, 4, writers.maxInFlight)
				assert.LessOrEqual(t, float64(writers.gets), 100*time.Since(start).Seconds(), "the rate limit")
			})
		})
	}
}

func TestBusyNodeWritesTwoStatusesPerCycle(t *testing.T) {
	testOnNode(t, func(t *testing.T, n *testNode) {
		n.addPods(true, "pod")
		n.cycle("pod", "added", 450*time.Millisecond)
		time.Sleep(time.Minute)
		_, writers := n.takeRequests()
		assert.Equal(t, requestCounts{gets: 2, patches: 2, maxInFlight: 1}, writers)
	})
}

func TestOnlyDynamicallyUpdatedPodsHaveWriters(t *testing.T) {
	setConditionOfStaticPod := func(pod *v1.Pod) {
		setCondition(pod)
		pod.Annotations[kubetypes.ConfigSourceAnnotationKey] = kubetypes.FileSource
	}
	for name, tc := range map[string]struct {
		enabled    bool
		change     func(*v1.Pod)
		wantWriter bool
	}{
		"condition":     {enabled: true, change: setCondition, wantWriter: true},
		"no condition":  {enabled: true, change: noChange},
		"static":        {enabled: true, change: setConditionOfStaticPod},
		"gate disabled": {change: setCondition},
	} {
		t.Run(name, func(t *testing.T) {
			featurestesting.SetDynamicContainersDuringTest(t, tc.enabled)
			synctest.Test(t, func(t *testing.T) {
				n := startTestNode(t)
				n.addPods(false, "pod")
				n.waitFor("pod", n.change("pod", tc.change))
				used, unused := n.takeRequests()
				if tc.wantWriter {
					used, unused = unused, used
				}
				assert.Equal(t, requestCounts{gets: 1, patches: 1, maxInFlight: 1}, used)
				assert.Zero(t, unused)
			})
		})
	}
}

// The pod gets the condition while the sync thread sends its status, and changes again while a
// writer does.
func TestHandover(t *testing.T) {
	testOnNode(t, func(t *testing.T, n *testNode) {
		n.addPods(false, "pod")
		n.change("pod", noChange)
		time.Sleep(updateLatency / 2)
		n.change("pod", setCondition)
		time.Sleep(updateLatency)
		n.change("pod", noChange)
		// A stale copy of the pod must not return it to the sync thread.
		last := n.change("pod", func(pod *v1.Pod) { pod.Status.Conditions = nil })
		assert.Equal(t, updateLatency/2+updateLatency, n.waitFor("pod", last))

		time.Sleep(time.Minute)
		main, writers := n.takeRequests()
		assert.Equal(t, requestCounts{gets: 1, patches: 1, maxInFlight: 1}, main)
		assert.Equal(t, requestCounts{gets: 2, patches: 2, maxInFlight: 1}, writers)
	})
}

func TestWriterReadsStatusAfterItsToken(t *testing.T) {
	testOnNode(t, func(t *testing.T, n *testNode) {
		n.addPods(true, "pod")
		n.useUpBurst()
		n.change("pod", noChange)
		time.Sleep(time.Millisecond)
		n.waitFor("pod", n.change("pod", noChange))
		_, writers := n.takeRequests()
		assert.Equal(t, 1, writers.patches)
	})
}

func TestWriterRetriesWithPeriodicSync(t *testing.T) {
	testOnNode(t, func(t *testing.T, n *testNode) {
		n.addPods(true, "pod")
		setError := func(err error) {
			n.lock.Lock()
			defer n.lock.Unlock()
			n.patchErr = err
		}
		setError(errors.New("etcd is down"))
		number := n.change("pod", noChange)
		time.Sleep(syncPeriod / 2)
		setError(nil)
		assert.Equal(t, syncPeriod/2+updateLatency, n.waitFor("pod", number))
		_, writers := n.takeRequests()
		assert.Equal(t, 2, writers.patches)
	})
}

func TestWriterReconcilesAndDeletes(t *testing.T) {
	testOnNode(t, func(t *testing.T, n *testNode) {
		n.addPods(true, "pod")
		changeInAPI := func(change func(*v1.Pod)) *v1.Pod {
			n.lock.Lock()
			defer n.lock.Unlock()
			pod := n.api["pod"].DeepCopy()
			change(pod)
			n.api["pod"] = pod
			n.podManager.UpdatePod(pod)
			return pod
		}
		changeInAPI(func(pod *v1.Pod) { pod.Status.Message = "" })
		n.waitFor("pod", 1)

		n.change("pod", func(pod *v1.Pod) { pod.Status.Phase = v1.PodFailed })
		n.manager.TerminatePod(klog.Logger{}, changeInAPI(func(pod *v1.Pod) { pod.DeletionTimestamp = new(metav1.Now()) }))
		time.Sleep(time.Minute)
		main, writers := n.takeRequests()
		assert.Zero(t, main)
		assert.Equal(t, 1, writers.deletes)
		n.manager.podStatusesLock.Lock()
		defer n.manager.podStatusesLock.Unlock()
		assert.Empty(t, n.manager.writers.pods)
	})
}
