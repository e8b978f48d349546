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
	"context"
	"encoding/json"
	"runtime"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/strategicpatch"
	clientset "k8s.io/client-go/kubernetes"
	corev1client "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/client-go/util/flowcontrol"
	"k8s.io/klog/v2"
	kubeletconfigv1beta1 "k8s.io/kubelet/config/v1beta1"
	kubeletdefaults "k8s.io/kubernetes/pkg/kubelet/apis/config/v1beta1"
	kubepod "k8s.io/kubernetes/pkg/kubelet/pod"
	statustest "k8s.io/kubernetes/pkg/kubelet/status/testing"
	kubetypes "k8s.io/kubernetes/pkg/kubelet/types"
	"k8s.io/kubernetes/pkg/kubelet/util"
)

const (
	getLatency    = 3 * time.Millisecond
	patchLatency  = 7 * time.Millisecond
	updateLatency = getLatency + patchLatency
)

// testNode runs a status manager with the kubelet's default settings against a fake API server, on
// virtual time. It fails the test if a pod has two requests in flight, or if a status goes back.
type testNode struct {
	t          *testing.T
	manager    *manager
	podManager kubepod.Manager
	// mainClient has the kubelet's rate limit, and writerClient has none.
	mainClient, writerClient *testClient

	lock sync.Mutex
	// stored is signaled when the API server has stored a status.
	stored *sync.Cond
	// local has the kubelet's pods, and api has the API server's. The status message counts changes.
	local, api map[string]*v1.Pod
	inFlight   map[string]bool
	// patchErr fails every patch.
	patchErr error
}

// stoppablePodManager ends the sync thread, which has no other way to exit, after the test.
type stoppablePodManager struct {
	PodManager
	ctx context.Context
}

func (m stoppablePodManager) GetUIDTranslations() (map[kubetypes.ResolvedPodUID]kubetypes.MirrorPodUID, map[kubetypes.MirrorPodUID]kubetypes.ResolvedPodUID) {
	if m.ctx.Err() != nil {
		runtime.Goexit()
	}
	return m.PodManager.GetUIDTranslations()
}

func startTestNode(t *testing.T) *testNode {
	var config kubeletconfigv1beta1.KubeletConfiguration
	kubeletdefaults.SetDefaults_KubeletConfiguration(&config)
	n := &testNode{t: t, podManager: kubepod.NewBasicPodManager(), local: map[string]*v1.Pod{}, api: map[string]*v1.Pod{}, inFlight: map[string]bool{}}
	n.stored = sync.NewCond(&n.lock)
	n.mainClient = &testClient{node: n, limiter: flowcontrol.NewTokenBucketRateLimiter(float32(*config.KubeAPIQPS), int(config.KubeAPIBurst))}
	n.writerClient = &testClient{node: n, limiter: flowcontrol.NewFakeAlwaysRateLimiter()}
	statusManager := NewManager(n.mainClient, stoppablePodManager{n.podManager, t.Context()}, &statustest.FakePodDeletionSafetyProvider{}, util.NewPodStartupLatencyTracker())
	n.manager = WithStatusWriters(statusManager, n.writerClient, *config.KubeAPIQPS, config.KubeAPIBurst).(*manager)
	n.manager.Start(klog.NewContext(t.Context(), klog.Logger{}))
	// The sync thread exits at its next sync.
	t.Cleanup(func() { time.Sleep(time.Minute) })
	return n
}

// addPods adds running pods, waits until the node is idle, and resets the counts of requests.
func (n *testNode) addPods(hasCondition bool, names ...string) {
	for _, name := range names {
		pod := &v1.Pod{
			ObjectMeta: metav1.ObjectMeta{Name: name, UID: types.UID(name), Annotations: map[string]string{}},
			Spec:       v1.PodSpec{RestartPolicy: v1.RestartPolicyAlways, Containers: []v1.Container{{Name: "main"}}},
			Status:     v1.PodStatus{Phase: v1.PodRunning, ContainerStatuses: []v1.ContainerStatus{{Name: "main", State: runningState}}},
		}
		if hasCondition {
			setCondition(pod)
		}
		n.lock.Lock()
		n.local[name], n.api[name] = pod, pod.DeepCopy()
		n.podManager.AddPod(n.api[name])
		n.lock.Unlock()
		n.change(name, noChange)
	}
	time.Sleep(syncPeriod)
	synctest.Wait()
	n.takeRequests()
}

var runningState = v1.ContainerState{Running: &v1.ContainerStateRunning{}}

func setCondition(pod *v1.Pod) {
	pod.Status.Conditions = []v1.PodCondition{{Type: v1.DynamicallyUpdated, Status: v1.ConditionTrue}}
}

// change changes the kubelet's pod and sets its status. It returns the number of the change.
func (n *testNode) change(name string, change func(*v1.Pod)) int {
	n.lock.Lock()
	defer n.lock.Unlock()
	pod := n.local[name]
	change(pod)
	pod.Status.Message = strconv.Itoa(changeNumber(pod) + 1)
	n.manager.SetPodStatus(klog.Logger{}, pod, pod.Status)
	return changeNumber(pod)
}

func changeNumber(pod *v1.Pod) int {
	// A pod without a message has had no change.
	number, _ := strconv.Atoi(pod.Status.Message)
	return number
}

// waitFor returns how long it takes until the API server has the given change, or a later one.
func (n *testNode) waitFor(name string, number int) time.Duration {
	start := time.Now()
	n.lock.Lock()
	defer n.lock.Unlock()
	for changeNumber(n.api[name]) < number {
		n.stored.Wait()
	}
	return time.Since(start)
}

type requestCounts struct {
	gets, patches, deletes, maxInFlight int
}

// takeRequests returns the requests since the previous call.
func (n *testNode) takeRequests() (main, writers requestCounts) {
	n.lock.Lock()
	defer n.lock.Unlock()
	main, writers = n.mainClient.counts, n.writerClient.counts
	n.mainClient.counts, n.writerClient.counts = requestCounts{}, requestCounts{}
	return main, writers
}

// testClient does not use the fake clientset, which retains every request.
type testClient struct {
	clientset.Interface
	node     *testNode
	limiter  flowcontrol.RateLimiter
	counts   requestCounts
	inFlight int
}

type testCoreClient struct {
	corev1client.CoreV1Interface
	client *testClient
}

type testPodClient struct {
	corev1client.PodInterface
	client *testClient
}

func (c *testClient) CoreV1() corev1client.CoreV1Interface {
	return testCoreClient{client: c}
}

func (c testCoreClient) Pods(string) corev1client.PodInterface {
	return testPodClient{client: c.client}
}

// request calls handle after the latency, with the node's lock held.
func (c *testClient) request(name string, latency time.Duration, handle func(*testNode) (*v1.Pod, error)) (*v1.Pod, error) {
	n := c.node
	c.limiter.Accept()
	n.lock.Lock()
	assert.False(n.t, n.inFlight[name], "pod %s has two requests in flight", name)
	n.inFlight[name] = true
	c.inFlight++
	c.counts.maxInFlight = max(c.counts.maxInFlight, c.inFlight)
	n.lock.Unlock()

	time.Sleep(latency)

	n.lock.Lock()
	defer n.lock.Unlock()
	n.inFlight[name] = false
	c.inFlight--
	return handle(n)
}

func (c testPodClient) Get(_ context.Context, name string, _ metav1.GetOptions) (*v1.Pod, error) {
	return c.client.request(name, getLatency, func(n *testNode) (*v1.Pod, error) {
		c.client.counts.gets++
		return n.api[name].DeepCopy(), nil
	})
}

func (c testPodClient) Patch(_ context.Context, name string, _ types.PatchType, patch []byte, _ metav1.PatchOptions, _ ...string) (*v1.Pod, error) {
	return c.client.request(name, patchLatency, func(n *testNode) (*v1.Pod, error) {
		c.client.counts.patches++
		if n.patchErr != nil {
			return nil, n.patchErr
		}
		pod, err := applyPatch(n.api[name], patch)
		if !assert.NoError(n.t, err) {
			return nil, err
		}
		assert.GreaterOrEqual(n.t, changeNumber(pod), changeNumber(n.api[name]), "the status of pod %s went back", name)
		n.api[name] = pod
		n.podManager.UpdatePod(pod)
		n.stored.Broadcast()
		return pod.DeepCopy(), nil
	})
}

func (c testPodClient) Delete(_ context.Context, name string, _ metav1.DeleteOptions) error {
	_, err := c.client.request(name, patchLatency, func(*testNode) (*v1.Pod, error) {
		c.client.counts.deletes++
		return nil, nil
	})
	return err
}

func applyPatch(pod *v1.Pod, patch []byte) (*v1.Pod, error) {
	data, err := json.Marshal(pod)
	if err != nil {
		return nil, err
	}
	if data, err = strategicpatch.StrategicMergePatch(data, patch, v1.Pod{}); err != nil {
		return nil, err
	}
	patched := &v1.Pod{}
	return patched, json.Unmarshal(data, patched)
}
