//go:build linux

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

package dynamicsim

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	cadvisorapi "github.com/google/cadvisor/lib/model"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"
	"k8s.io/klog/v2"
	kubetypes "k8s.io/kubelet/pkg/types"
	kubeletconfig "k8s.io/kubernetes/pkg/kubelet/apis/config"
	cadvisortesting "k8s.io/kubernetes/pkg/kubelet/cadvisor/testing"
	"k8s.io/kubernetes/pkg/kubelet/cm"
	"k8s.io/utils/ptr"
)

const (
	nodeCPUs   = 4
	nodeMemory = 16 << 30
)

// limits are the values of a cgroup. Zero means that a value is not set.
type limits struct {
	// cpuRequest and cpuLimit are in millicores, and memoryLimit is in MiB.
	cpuRequest, cpuLimit, memoryLimit int64
}

func (l limits) String() string {
	return fmt.Sprintf("cpu=%dm/%dm memory=%dMi", l.cpuRequest, l.cpuLimit, l.memoryLimit)
}

func (l limits) values() [3]int64 {
	return [3]int64{l.cpuRequest, l.cpuLimit, l.memoryLimit}
}

func (l limits) plus(other limits) limits {
	return limits{l.cpuRequest + other.cpuRequest, l.cpuLimit + other.cpuLimit, l.memoryLimit + other.memoryLimit}
}

func newLimits(shares, quota, memory int64) limits {
	l := limits{cpuLimit: max(quota, 0) * 1000 / cm.QuotaPeriod, memoryLimit: max(memory, 0) / mebibyte}
	if shares > cm.MinShares {
		l.cpuRequest = int64(math.Ceil(float64(shares) * 1000 / cm.SharesPerCPU))
	}
	return l
}

func limitsOf(r *runtimeapi.LinuxContainerResources) limits {
	return newLimits(r.GetCpuShares(), r.GetCpuQuota(), r.GetMemoryLimitInBytes())
}

func limitsOfPodCgroup(r *cm.ResourceConfig) limits {
	l := newLimits(int64(*r.CPUShares), *r.CPUQuota, *r.Memory)
	if *r.Memory == unlimitedMemory {
		l.memoryLimit = 0
	}
	return l
}

func limitsOfSpec(r *v1.ResourceRequirements) limits {
	if r == nil {
		return limits{}
	}
	return limits{r.Requests.Cpu().MilliValue(), r.Limits.Cpu().MilliValue(), r.Limits.Memory().Value() / mebibyte}
}

// unlimitedMemory is what cgroup v1 reports if there is no limit.
const unlimitedMemory = math.MaxInt64 &^ 4095

// newPodCgroup returns the cgroup that the kubelet creates for the pod.
func newPodCgroup(pod *v1.Pod) *cm.ResourceConfig {
	cgroup := &cm.ResourceConfig{CPUQuota: ptr.To[int64](-1), CPUPeriod: ptr.To[uint64](cm.QuotaPeriod), Memory: ptr.To[int64](unlimitedMemory)}
	return updatedPodCgroup(cgroup, cm.ResourceConfigForPod(pod, true, cm.QuotaPeriod, false, kubeletconfig.NoneMemoryReservationPolicy))
}

func updatedPodCgroup(cgroup, update *cm.ResourceConfig) *cm.ResourceConfig {
	updated := &cm.ResourceConfig{
		CPUShares: cmp.Or(update.CPUShares, cgroup.CPUShares),
		CPUQuota:  cmp.Or(update.CPUQuota, cgroup.CPUQuota),
		CPUPeriod: cmp.Or(update.CPUPeriod, cgroup.CPUPeriod),
		Memory:    cmp.Or(update.Memory, cgroup.Memory),
	}
	if *updated.Memory < 0 {
		updated.Memory = ptr.To[int64](unlimitedMemory)
	}
	return updated
}

// containerManager is a stub, except for pod cgroups.
type containerManager struct {
	cm.ContainerManager
	cgroups podCgroups
}

func (m *containerManager) NewPodContainerManager() cm.PodContainerManager {
	return &m.cgroups
}

// podCgroups is one kubelet's access to the pod cgroups, which are named after the pod's UID.
type podCgroups struct {
	w *world
	// connection is done after the kubelet has crashed.
	connection context.Context
}

var errNoCgroup = errors.New("cgroup does not exist")

// change runs a change to the cgroups, unless the kubelet has crashed.
func (p *podCgroups) change(change func() error) error {
	p.w.mu.Lock()
	defer p.w.mu.Unlock()
	if err := p.connection.Err(); err != nil {
		return err
	}
	return change()
}

func (p *podCgroups) get(pod *v1.Pod) *cm.ResourceConfig {
	p.w.mu.Lock()
	defer p.w.mu.Unlock()
	return p.w.cgroups[pod.UID]
}

func (p *podCgroups) GetPodContainerName(pod *v1.Pod) (cm.CgroupName, string) {
	return cm.CgroupName{string(pod.UID)}, string(pod.UID)
}

func (p *podCgroups) Exists(pod *v1.Pod) bool {
	return p.get(pod) != nil
}

func (p *podCgroups) EnsureExists(_ klog.Logger, pod *v1.Pod) error {
	return p.change(func() error {
		p.w.cgroups[pod.UID] = cmp.Or(p.w.cgroups[pod.UID], newPodCgroup(pod))
		return nil
	})
}

func (p *podCgroups) GetPodCgroupConfig(pod *v1.Pod, resource v1.ResourceName) (*cm.ResourceConfig, error) {
	switch cgroup := p.get(pod); {
	case cgroup == nil:
		return nil, errNoCgroup
	case resource == v1.ResourceMemory:
		return &cm.ResourceConfig{Memory: new(*cgroup.Memory)}, nil
	default:
		return &cm.ResourceConfig{CPUShares: new(*cgroup.CPUShares), CPUQuota: new(*cgroup.CPUQuota), CPUPeriod: new(*cgroup.CPUPeriod)}, nil
	}
}

func (p *podCgroups) SetPodCgroupConfig(_ klog.Logger, pod *v1.Pod, update *cm.ResourceConfig) error {
	return p.change(func() error {
		if p.w.cgroups[pod.UID] == nil {
			return errNoCgroup
		}
		p.w.cgroups[pod.UID] = updatedPodCgroup(p.w.cgroups[pod.UID], update)
		p.w.log(pod.Name, "cgroup", "%v", limitsOfPodCgroup(p.w.cgroups[pod.UID]))
		p.w.checker.podCgroupChanged(pod.Name)
		return nil
	})
}

// Destroy kills the processes in the cgroup, like the real implementation.
func (p *podCgroups) Destroy(_ klog.Logger, name cm.CgroupName) error {
	return p.change(func() error {
		for _, c := range p.w.runtime.containers {
			if c.sandbox.config.Metadata.Uid == name[0] {
				p.w.kill(c)
			}
		}
		delete(p.w.cgroups, types.UID(name[0]))
		return nil
	})
}

func (p *podCgroups) GetAllPodsFromCgroups(klog.Logger) (map[types.UID]cm.CgroupName, error) {
	names := map[types.UID]cm.CgroupName{}
	return names, p.change(func() error {
		for uid := range p.w.cgroups {
			names[uid] = cm.CgroupName{string(uid)}
		}
		return nil
	})
}

func (p *podCgroups) GetPodCgroupMemoryUsage(pod *v1.Pod) (uint64, error) {
	p.w.mu.Lock()
	defer p.w.mu.Unlock()
	return uint64(p.w.memoryUsage(pod.Name)), nil
}

func (p *podCgroups) ReduceCPULimits(klog.Logger, cm.CgroupName) error { return nil }
func (p *podCgroups) IsPodCgroup(string) (bool, types.UID)             { return false, "" }

// memoryUsage returns the bytes that the pod's running containers and shared memory use.
func (w *world) memoryUsage(pod string) int64 {
	usage := w.sharedMemory[pod]
	for _, c := range w.runtime.containers {
		if c.pod() == pod && c.isRunning() {
			usage += c.memoryUsage
		}
	}
	return usage
}

// fakeCadvisor reports the size of the node and the memory usage of cgroups.
type fakeCadvisor struct {
	cadvisortesting.Fake
	w *world
}

func (f *fakeCadvisor) MachineInfo(klog.Logger) (*cadvisorapi.MachineInfo, error) {
	return &cadvisorapi.MachineInfo{NumCores: nodeCPUs, MemoryCapacity: nodeMemory}, nil
}

func (f *fakeCadvisor) ContainerInfoV2(cgroup string, options cadvisorapi.RequestOptions) (map[string]cadvisorapi.ContainerInfo, error) {
	f.w.mu.Lock()
	defer f.w.mu.Unlock()
	info := func(usage int64, labels map[string]string) cadvisorapi.ContainerInfo {
		return cadvisorapi.ContainerInfo{
			Spec:  cadvisorapi.ContainerSpec{Labels: labels, HasMemory: true, Memory: cadvisorapi.MemorySpec{Limit: nodeMemory}},
			Stats: []*cadvisorapi.ContainerStats{{Timestamp: time.Now(), Memory: &cadvisorapi.MemoryStats{Usage: uint64(usage), WorkingSet: uint64(usage)}}},
		}
	}
	if cgroup == "/" && !options.Recursive && time.Now().Before(f.w.memoryPressureUntil) {
		return map[string]cadvisorapi.ContainerInfo{cgroup: info(nodeMemory, nil)}, nil
	}
	infos := map[string]cadvisorapi.ContainerInfo{cgroup: info(f.w.memoryUsage(cgroup), nil)}
	for _, c := range f.w.runtime.containers {
		if c.pod() == cgroup && c.isRunning() {
			infos[c.id] = info(c.memoryUsage, map[string]string{kubetypes.KubernetesContainerNameLabel: c.name()})
		}
	}
	return infos, nil
}
