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

package main

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/prometheus/procfs"
	"k8s.io/component-base/metrics/testutil"
)

// usage is what the components of the cluster have done and used so far.
type usage struct {
	// apiCalls counts requests on pods and events, by verb and resource; events are among them.
	apiCalls map[string]float64
	// watches counts what was sent to all watchers together, this program among them.
	watches map[string]float64
	// etcdBytes is the size of etcd's database file, which counts free pages as well.
	etcdBytes float64
	// kubelet holds counters of the kubelet, nil if its metrics cannot be reached.
	kubelet map[string]float64
	// goroutines of the kubelet.
	goroutines float64
	// checkpoints counts the kubelet's writes of checkpoints, nil if the user did not say where they are.
	checkpoints map[string]float64
	processes   map[string]processUsage
}

// processUsage is from /proc.
type processUsage struct {
	cpu         time.Duration
	memoryBytes float64
	// members has the CPU time of each process by its ID, if there are several.
	members map[int]time.Duration
}

// since returns the CPU time since an earlier reading, without that of processes that have ended meanwhile.
func (u processUsage) since(before processUsage) time.Duration {
	if u.members == nil {
		return u.cpu - before.cpu
	}
	var total time.Duration
	for pid, cpu := range u.members {
		total += cpu - before.members[pid]
	}
	return total
}

// takeUsage reads the usage, but for that of the processes. Only the kubelet's metrics may be out of reach: for
// them the user needs a permission that other scenarios do not.
func (b *benchmark) takeUsage(ctx context.Context) (*usage, error) {
	u := &usage{}
	data, err := b.client.CoreV1().RESTClient().Get().AbsPath("/metrics").DoRaw(ctx)
	if err != nil {
		return nil, fmt.Errorf("get the metrics of kube-apiserver: %w", err)
	}
	metrics, err := parseMetrics(data)
	if err != nil {
		return nil, fmt.Errorf("metrics of kube-apiserver: %w", err)
	}
	u.apiCalls = apiCalls(metrics)
	if len(u.apiCalls) == 0 || len(metrics["apiserver_storage_size_bytes"]) == 0 {
		return nil, fmt.Errorf("kube-apiserver has no metric apiserver_request_total of pods or no apiserver_storage_size_bytes")
	}
	u.watches = watchTraffic(metrics)
	u.etcdBytes = sum(metrics, "apiserver_storage_size_bytes")

	data, err = b.kubelet.CoreV1().RESTClient().Get().AbsPath("/metrics").DoRaw(ctx)
	if err != nil {
		b.report.note(fmt.Sprintf("the metrics of the kubelet are out of reach: %v", err))
	} else {
		if metrics, err = parseMetrics(data); err != nil {
			return nil, fmt.Errorf("metrics of the kubelet: %w", err)
		}
		u.kubelet = kubeletCounters(metrics)
		u.goroutines = sum(metrics, "go_goroutines")
	}

	if b.checkpoints != nil {
		u.checkpoints = b.checkpoints.snapshot()
	}

	return u, nil
}

const mebibyte = 1 << 20

const (
	// machine is the name of what all processes use together, this program included.
	machine = "machine"
	// runtimeFamily is the name of what containerd and its shims use, with runc or crun and the containers that have ended.
	runtimeFamily = "containerd with all that it ran"
)

func (b *benchmark) readProcesses() (map[string]processUsage, error) {
	processes := map[string]processUsage{}
	var err error
	for name, pid := range b.options.pids {
		if processes[name], err = readProcess(pid); err != nil {
			return nil, fmt.Errorf("process %d, given as the %s: %w", pid, name, err)
		}
	}
	if processes[runtimeFamily], err = readRuntimeFamily(); err != nil {
		return nil, err
	}
	processes[machine], err = readMachine()
	return processes, err
}

// readRuntimeFamily adds up containerd and its shims, and what they have waited for.
func readRuntimeFamily() (processUsage, error) {
	family := processUsage{members: map[int]time.Duration{}}
	processes, err := procfs.AllProcs()
	if err != nil {
		return family, err
	}
	for _, process := range processes {
		// What has ended meanwhile is no error.
		if stat, err := process.Stat(); err == nil && (stat.Comm == "containerd" || stat.Comm == "containerd-shim") {
			const ticksPerSecond = 100
			family.members[process.PID] = seconds(stat.CPUTime() + float64(stat.CUTime+stat.CSTime)/ticksPerSecond)
			family.memoryBytes += float64(stat.ResidentMemory())
		}
	}
	return family, nil
}

func parseMetrics(data []byte) (testutil.Metrics, error) {
	metrics := testutil.NewMetrics()
	if err := testutil.ParseMetrics(string(data), &metrics); err != nil {
		return nil, err
	}
	return metrics, nil
}

// sum adds up the values of a metric, whatever its labels.
func sum(metrics testutil.Metrics, name string) float64 {
	total := 0.0
	for _, s := range metrics[name] {
		total += float64(s.Value)
	}
	return total
}

// apiCalls returns the requests that concern pods. Watches are left out: they are counted when they end.
func apiCalls(metrics testutil.Metrics) map[string]float64 {
	calls := map[string]float64{}
	for _, s := range metrics["apiserver_request_total"] {
		resource, verb := string(s.Metric["resource"]), string(s.Metric["verb"])
		if (resource != "pods" && resource != "events") || verb == "WATCH" {
			continue
		}
		if subresource := s.Metric["subresource"]; subresource != "" {
			resource += "/" + string(subresource)
		}
		calls[verb+" "+resource] += float64(s.Value)
	}
	return calls
}

// watchTraffic returns the watch events that concern pods, and their bytes before any compression.
func watchTraffic(metrics testutil.Metrics) map[string]float64 {
	traffic := map[string]float64{}
	for what, name := range map[string]string{"events": "apiserver_watch_events_total", "bytes": "apiserver_watch_events_sizes_sum"} {
		for _, s := range metrics[name] {
			if resource := string(s.Metric["resource"]); resource == "pods" || resource == "events" {
				traffic["watch "+what+" of "+resource] += float64(s.Value)
			}
		}
	}
	return traffic
}

// kubeletCounters returns the calls of the kubelet to the container runtime, and its relists.
func kubeletCounters(metrics testutil.Metrics) map[string]float64 {
	counters := map[string]float64{}
	for _, s := range metrics["kubelet_runtime_operations_total"] {
		counters["CRI "+string(s.Metric["operation_type"])] += float64(s.Value)
	}
	counters["relists"] = sum(metrics, "kubelet_pleg_relist_duration_seconds_count")
	counters["relists of a pod"] = sum(metrics, "kubelet_pleg_pod_relist_duration_seconds_count")
	counters["syncs of a pod"] = sum(metrics, "kubelet_pod_worker_duration_seconds_count")
	return counters
}

func readProcess(pid int) (processUsage, error) {
	process, err := procfs.NewProc(pid)
	if err != nil {
		return processUsage{}, err
	}
	stat, err := process.Stat()
	if err != nil {
		return processUsage{}, err
	}
	if stat.ResidentMemory() == 0 {
		return processUsage{}, fmt.Errorf("it has no memory; has it ended?")
	}
	return processUsage{cpu: seconds(stat.CPUTime()), memoryBytes: float64(stat.ResidentMemory())}, nil
}

// readMachine returns the CPU time that was not idle, and the memory that is not available.
func readMachine() (processUsage, error) {
	fs, err := procfs.NewDefaultFS()
	if err != nil {
		return processUsage{}, err
	}
	stat, err := fs.Stat()
	if err != nil {
		return processUsage{}, err
	}
	memory, err := fs.Meminfo()
	if err != nil {
		return processUsage{}, err
	}
	cpu := stat.CPUTotal
	return processUsage{
		cpu:         seconds(cpu.User + cpu.Nice + cpu.System + cpu.IRQ + cpu.SoftIRQ),
		memoryBytes: float64(*memory.MemTotalBytes - *memory.MemAvailableBytes),
	}, nil
}

func seconds(s float64) time.Duration {
	return time.Duration(s * float64(time.Second))
}

// restTime is how long the processes are watched before a load. It has two housekeepings of the kubelet, and a renewal of its lease.
const restTime = 10 * time.Second

// coresUsed watches the processes for some time, and returns how many cores each used.
func (b *benchmark) coresUsed(ctx context.Context, duration time.Duration) (map[string]float64, error) {
	before, err := b.readProcesses()
	if err != nil {
		return nil, err
	}
	start := time.Now()
	if err := sleep(ctx, duration); err != nil {
		return nil, err
	}
	after, err := b.readProcesses()
	if err != nil {
		return nil, err
	}
	cores := map[string]float64{}
	for name, is := range after {
		cores[name] = is.since(before[name]).Seconds() / time.Since(start).Seconds()
	}
	return cores, nil
}

// usage reports what was done and used between two points, per cycle where that makes sense. atRest has the cores that the
// processes would have used anyway.
func (r *report) usage(scenario string, before, after *usage, atRest map[string]float64, cycles int, elapsed time.Duration) {
	perCycle := func(name string, difference float64, unit string) {
		r.measure(scenario, name, difference/float64(max(cycles, 1)), unit)
	}
	counters := func(before, after map[string]float64) {
		for _, name := range slices.Sorted(maps.Keys(after)) {
			if difference := after[name] - before[name]; difference > 0 {
				perCycle(name, difference, "per cycle")
			}
		}
	}
	counters(before.apiCalls, after.apiCalls)
	counters(before.watches, after.watches)
	perCycle("etcd database", after.etcdBytes-before.etcdBytes, "bytes/cycle")
	if before.kubelet != nil && after.kubelet != nil {
		counters(before.kubelet, after.kubelet)
		r.measure(scenario, "goroutines of kubelet before", before.goroutines, "")
		r.measure(scenario, "goroutines of kubelet after", after.goroutines, "")
	}
	counters(before.checkpoints, after.checkpoints)
	for _, name := range slices.Sorted(maps.Keys(after.processes)) {
		was, is := before.processes[name], after.processes[name]
		r.measure(scenario, "CPU of "+name, is.since(was).Seconds()/elapsed.Seconds(), "cores")
		r.measure(scenario, "CPU of "+name+" at rest", atRest[name], "cores")
		perCycle("CPU of "+name+" above that", milliseconds(is.since(was)-seconds(atRest[name]*elapsed.Seconds())), "ms/cycle")
		r.measure(scenario, "memory of "+name+" before", was.memoryBytes/mebibyte, "MiB")
		r.measure(scenario, "memory of "+name+" after", is.memoryBytes/mebibyte, "MiB")
	}
}
