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

package allocation

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	goruntime "runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/go-logr/logr"
	cadvisorapi "github.com/google/cadvisor/lib/model"
	"github.com/stretchr/testify/require"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/client-go/tools/record"
	"k8s.io/klog/v2"
	featurestesting "k8s.io/kubernetes/pkg/features/testing"
	kubeletconfig "k8s.io/kubernetes/pkg/kubelet/apis/config"
	"k8s.io/kubernetes/pkg/kubelet/cm"
	"k8s.io/kubernetes/pkg/kubelet/cm/containermap"
	"k8s.io/kubernetes/pkg/kubelet/cm/cpumanager"
	"k8s.io/kubernetes/pkg/kubelet/cm/memorymanager"
	"k8s.io/kubernetes/pkg/kubelet/cm/topologymanager"
	"k8s.io/kubernetes/pkg/kubelet/cm/topologymanager/bitmask"
	"k8s.io/kubernetes/pkg/kubelet/config"
	containertest "k8s.io/kubernetes/pkg/kubelet/container/testing"
	"k8s.io/kubernetes/pkg/kubelet/lifecycle"
	kubepod "k8s.io/kubernetes/pkg/kubelet/pod"
	"k8s.io/kubernetes/pkg/kubelet/status"
	"k8s.io/utils/cpuset"
)

var (
	firstTopologySeed = flag.Uint64("topology-seed", 1, "Seed of the first history in TestAllocationSurvivesRestartWithTopology.")
	topologySeeds     = flag.Uint64("topology-seeds", 60, "Number of histories in TestAllocationSurvivesRestartWithTopology.")
)

const (
	numaNodes         = 2
	cpusPerNUMANode   = 8
	memoryPerNUMANode = 8 << 30
	gpu               = v1.ResourceName("example.com/gpu")
	stepsPerHistory   = 20
)

// TestAllocationSurvivesRestartWithTopology checks G10 on random histories, with the real topology,
// CPU and memory managers. After a restart, the kubelet must admit every pod again.
func TestAllocationSurvivesRestartWithTopology(t *testing.T) {
	if goruntime.GOOS != "linux" {
		t.Skip("the static policies require Linux")
	}
	featurestesting.SetDynamicContainersDuringTest(t, true)
	allocated := 0
	for seed := *firstTopologySeed; seed < *firstTopologySeed+*topologySeeds; seed++ {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			n := newNUMAMachine(t, seed)
			n.restartKubelet()
			for range stepsPerHistory {
				n.step()
			}
			n.restartKubelet()
			allocated += n.allocatedAdditions
		})
	}
	require.Positive(t, allocated, "allocated additions")
}

// numaMachine has a GPU on each NUMA node. Its removed containers terminate immediately.
type numaMachine struct {
	t      *testing.T
	ctx    context.Context
	random *rand.Rand
	dir    string
	config cm.NodeConfig
	gpus   gpuManager

	manager Manager
	// pods has the desired pods, in the order of their creation.
	pods               []*v1.Pod
	serial             int
	allocatedAdditions int
	history            []string
}

func newNUMAMachine(t *testing.T, seed uint64) *numaMachine {
	n := &numaMachine{t: t, ctx: klog.NewContext(t.Context(), logr.Discard()), random: rand.New(rand.NewPCG(seed, 0)), dir: t.TempDir()}
	n.config = cm.NodeConfig{
		TopologyManagerScope:  oneOf(n.random, topologymanager.ContainerTopologyScope, topologymanager.PodTopologyScope),
		TopologyManagerPolicy: oneOf(n.random, topologymanager.PolicyBestEffort, topologymanager.PolicyRestricted, topologymanager.PolicySingleNumaNode),
		CPUManagerPolicy:      oneOf(n.random, "static", "static", "none"),
		MemoryManagerPolicy:   oneOf(n.random, "Static", "None"),
	}
	n.log("scope %s, policy %s, CPU policy %s, memory policy %s",
		n.config.TopologyManagerScope, n.config.TopologyManagerPolicy, n.config.CPUManagerPolicy, n.config.MemoryManagerPolicy)
	return n
}

func oneOf[T any](random *rand.Rand, values ...T) T {
	return values[random.IntN(len(values))]
}

func (n *numaMachine) log(format string, args ...any) {
	n.history = append(n.history, fmt.Sprintf(format, args...))
}

func machineInfo() *cadvisorapi.MachineInfo {
	info := &cadvisorapi.MachineInfo{NumCores: numaNodes * cpusPerNUMANode, NumSockets: numaNodes}
	for id := range numaNodes {
		node := cadvisorapi.Node{Id: id, Memory: memoryPerNUMANode}
		for cpu := id * cpusPerNUMANode; len(node.Cores) < cpusPerNUMANode; cpu++ {
			node.Cores = append(node.Cores, cadvisorapi.Core{Id: cpu, SocketID: id, Threads: []int{cpu}})
		}
		info.Topology = append(info.Topology, node)
	}
	return info
}

// restartKubelet creates new managers from the checkpoints, and admits the pods again.
func (n *numaMachine) restartKubelet() {
	n.log("restart the kubelet")
	logger := klog.FromContext(n.ctx)
	pods := n.pods
	n.pods = nil
	isReady := false
	sources := config.NewSourcesReady(func(sets.Set[string]) bool { return isReady })
	getPod := func(uid types.UID) (*v1.Pod, bool) {
		for _, pod := range n.pods {
			if pod.UID == uid {
				return pod, true
			}
		}
		return nil, false
	}
	n.manager = NewManager(n.dir, status.NewManager(nil, kubepod.NewBasicPodManager(), nil, nil), func(context.Context, *v1.Pod) {},
		func() []*v1.Pod { return n.pods }, getPod, sources, &record.FakeRecorder{}, logger)
	n.manager.AddPodAdmitHandlers(lifecycle.PodAdmitHandlers{
		NewPodResizesAdmitHandler(cm.NewFakeContainerManagerWithNodeConfig(n.config), &containertest.FakeRuntime{}, n.manager),
		lifecycle.WithAddedContainers(n.startResourceManagers(sources)),
	})
	for _, pod := range pods {
		if admitted, reason := n.addPod(pod); !admitted {
			n.t.Fatalf("pod %s fails with %s after this history:\n%s", pod.Name, reason, strings.Join(n.history, "\n"))
		}
	}
	isReady = true
}

func (n *numaMachine) startResourceManagers(sources config.SourcesReady) topologymanager.Manager {
	logger := klog.FromContext(n.ctx)
	reserved := v1.ResourceList{v1.ResourceCPU: resource.MustParse("1"), v1.ResourceMemory: resource.MustParse("1Gi")}
	reservedMemory := []kubeletconfig.MemoryReservation{{Limits: v1.ResourceList{v1.ResourceMemory: reserved[v1.ResourceMemory]}}}
	topology, err := topologymanager.NewManager(logger, machineInfo().Topology, n.config.TopologyManagerPolicy, n.config.TopologyManagerScope, nil)
	require.NoError(n.t, err)
	cpu, err := cpumanager.NewManager(logger, n.config.CPUManagerPolicy, nil, time.Hour, machineInfo(), cpuset.New(), reserved, n.dir, topology)
	require.NoError(n.t, err)
	memory, err := memorymanager.NewManager(logger, n.config.MemoryManagerPolicy, machineInfo(), reserved, reservedMemory, n.dir, topology)
	require.NoError(n.t, err)

	// The static CPU policy reads the pods once in the background. That must not race with the test.
	reconciled := make(chan struct{})
	signal := sync.OnceFunc(func() { close(reconciled) })
	activePods := func() []*v1.Pod {
		defer signal()
		return n.podsWithHeldContainers()
	}
	require.NoError(n.t, cpu.Start(n.ctx, activePods, sources, nil, nil, containermap.NewContainerMap()))
	if n.config.CPUManagerPolicy == string(cpumanager.PolicyStatic) {
		<-reconciled
	}
	require.NoError(n.t, memory.Start(n.ctx, activePods, sources, nil, nil, containermap.NewContainerMap()))
	n.gpus.affinity = topology
	for _, provider := range []topologymanager.HintProvider{&n.gpus, cpu, memory} {
		topology.AddHintProvider(logger, provider)
	}
	return topology
}

// podsWithHeldContainers is the kubelet's getPodsWithHeldContainers.
func (n *numaMachine) podsWithHeldContainers() (pods []*v1.Pod) {
	for _, pod := range n.manager.GetAllocatedPods() {
		if admitted := n.manager.GetPodBeingAllocated(pod.UID); admitted != nil {
			pod = pod.DeepCopy()
			pod.Spec.Containers = append(pod.Spec.Containers, admitted.Spec.Containers...)
		}
		pods = append(pods, pod)
	}
	return pods
}

func (n *numaMachine) addPod(pod *v1.Pod) (admitted bool, reason string) {
	others := n.pods
	n.pods = append(n.pods, pod)
	if admitted, reason, _ = n.manager.AddPod(n.ctx, others, pod); !admitted {
		n.deletePod(pod)
	}
	return admitted, reason
}

func (n *numaMachine) deletePod(pod *v1.Pod) {
	n.pods = slices.DeleteFunc(n.pods, func(other *v1.Pod) bool { return other == pod })
	n.manager.RemovePod(klog.FromContext(n.ctx), pod.UID)
	n.gpus.release(pod)
}

func (n *numaMachine) newContainer() v1.Container {
	n.serial++
	cpu, memory := oneOf(n.random, "500m", "1", "2", "3", "5"), oneOf(n.random, "1Gi", "1Gi", "2Gi", "5Gi")
	resources := v1.ResourceList{v1.ResourceCPU: resource.MustParse(cpu), v1.ResourceMemory: resource.MustParse(memory)}
	// The name makes the history readable.
	name := strings.ToLower(fmt.Sprintf("c%d-%s-%s", n.serial, cpu, memory))
	return v1.Container{Name: name, Resources: v1.ResourceRequirements{Requests: resources, Limits: resources}}
}

func (n *numaMachine) step() {
	op := oneOf(n.random, "create", "delete", "restart", "add", "add", "add", "add", "remove", "remove", "replace")
	if len(n.pods) == 0 || op == "create" {
		n.createPod()
		return
	}
	switch pod := oneOf(n.random, n.pods...); op {
	case "delete":
		n.log("delete %s", pod.Name)
		n.deletePod(pod)
	case "restart":
		n.restartKubelet()
	default:
		n.updatePod(pod, op != "remove", op != "add")
	}
}

func (n *numaMachine) createPod() {
	main := n.newContainer()
	name := fmt.Sprint("p", n.serial)
	hasGPU := n.random.IntN(2) == 0
	if hasGPU {
		main.Resources.Limits[gpu] = resource.MustParse("1")
	}
	pod := &v1.Pod{
		ObjectMeta: metav1.ObjectMeta{Name: name, UID: types.UID(name)},
		Spec:       v1.PodSpec{Containers: []v1.Container{main}},
		Status:     v1.PodStatus{QOSClass: v1.PodQOSGuaranteed},
	}
	admitted, _ := n.addPod(pod)
	pod.Status.Phase = v1.PodRunning
	n.log("create %s with %s, GPU: %t, admitted: %t", name, main.Name, hasGPU, admitted)
}

// updatePod adds a container, removes one, or both. An update that is not allocated stays pending
// or is reverted.
func (n *numaMachine) updatePod(pod *v1.Pod, adds, removes bool) {
	pod = pod.DeepCopy()
	// G10 excludes these removals: the remaining containers can span more NUMA nodes than they need.
	mayBreakAlignment := n.config.TopologyManagerScope == topologymanager.PodTopologyScope &&
		n.config.TopologyManagerPolicy == topologymanager.PolicyRestricted
	// The container with the device cannot be removed.
	if others := len(pod.Spec.Containers) - 1; removes && others > 0 && !mayBreakAlignment {
		i := 1 + n.random.IntN(others)
		n.log("remove %s from %s", pod.Spec.Containers[i].Name, pod.Name)
		pod.Spec.Containers = slices.Delete(pod.Spec.Containers, i, i+1)
	}
	if adds {
		c := n.newContainer()
		n.log("add %s to %s", c.Name, pod.Name)
		pod.Spec.Containers = append(pod.Spec.Containers, c)
	}
	n.replacePod(pod)

	allocated, isPending := n.manager.UpdatePodFromAllocation(pod)
	n.log("allocated: %t", !isPending)
	if adds && !isPending {
		n.allocatedAdditions++
	}
	if isPending && n.random.IntN(3) > 0 {
		n.log("revert %s", pod.Name)
		n.replacePod(allocated.DeepCopy())
	}
}

// replacePod stores the next generation of a pod, and tries to allocate it.
func (n *numaMachine) replacePod(pod *v1.Pod) {
	pod.Generation++
	n.pods[slices.IndexFunc(n.pods, func(other *v1.Pod) bool { return other.UID == pod.UID })] = pod
	n.manager.PushPendingResize(klog.FromContext(n.ctx), pod.UID)
	n.manager.RetryPendingResizes(n.ctx, TriggerReasonPodUpdated)
}

// gpuManager gives the same hints as the device manager. Only a pod's first container has a GPU.
type gpuManager struct {
	// owners has the pod that uses the GPU of each NUMA node.
	owners   [numaNodes]types.UID
	affinity topologymanager.Store
}

// candidates returns the NUMA node of the pod's GPU, or else those with a free GPU.
func (m *gpuManager) candidates(pod *v1.Pod) (nodes []int) {
	for id, owner := range m.owners {
		if owner == pod.UID {
			return []int{id}
		}
		if owner == "" {
			nodes = append(nodes, id)
		}
	}
	return nodes
}

func (m *gpuManager) GetTopologyHints(_ klog.Logger, pod *v1.Pod, c *v1.Container, _ lifecycle.Operation) map[string][]topologymanager.TopologyHint {
	if _, hasGPU := c.Resources.Limits[gpu]; !hasGPU {
		return nil
	}
	hints := []topologymanager.TopologyHint{}
	bitmask.IterateBitMasks([]int{0, 1}, func(mask bitmask.BitMask) {
		if mask.AnySet(m.candidates(pod)) {
			hints = append(hints, topologymanager.TopologyHint{NUMANodeAffinity: mask, Preferred: mask.Count() == 1})
		}
	})
	return map[string][]topologymanager.TopologyHint{string(gpu): hints}
}

func (m *gpuManager) GetPodTopologyHints(logger klog.Logger, pod *v1.Pod, operation lifecycle.Operation) map[string][]topologymanager.TopologyHint {
	return m.GetTopologyHints(logger, pod, &pod.Spec.Containers[0], operation)
}

func (m *gpuManager) Allocate(ctx context.Context, pod *v1.Pod, c *v1.Container, _ lifecycle.Operation) error {
	if _, hasGPU := c.Resources.Limits[gpu]; !hasGPU {
		return nil
	}
	nodes := m.candidates(pod)
	if len(nodes) == 0 {
		return errors.New("no GPU is available")
	}
	aligned := -1
	if mask := m.affinity.GetAffinity(klog.FromContext(ctx), string(pod.UID), c.Name).NUMANodeAffinity; mask != nil {
		aligned = slices.IndexFunc(nodes, mask.IsSet)
	}
	m.owners[nodes[max(aligned, 0)]] = pod.UID
	return nil
}

func (m *gpuManager) AllocatePod(klog.Logger, *v1.Pod, lifecycle.Operation) error {
	return nil
}

func (m *gpuManager) release(pod *v1.Pod) {
	if id := slices.Index(m.owners[:], pod.UID); id >= 0 {
		m.owners[id] = ""
	}
}
