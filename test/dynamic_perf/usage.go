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

// usage is a snapshot of the cumulative activity and resource usage of the cluster components.
type usage struct {
	// apiCalls counts requests for pods and events, by verb and resource.
	apiCalls map[string]float64
	// watches counts the events and bytes sent to all watchers, including the benchmark.
	watches map[string]float64
	// etcdBytes is the size of etcd's database file, including free pages.
	etcdBytes float64
	// kubelet holds the kubelet's counters. It is nil if the kubelet's metrics are unavailable.
	kubelet map[string]float64
	// goroutines is the number of goroutines in the kubelet.
	goroutines float64
	// checkpoints counts the kubelet's checkpoint writes. It is nil unless --kubelet-dir is set.
	checkpoints map[string]float64
	processes   map[string]processUsage
}

// processUsage is the resource usage of a process or a group of processes, read from /proc.
type processUsage struct {
	cpu         time.Duration
	memoryBytes float64
	// members holds the CPU time of each process in a group, by PID. It is nil for a single process.
	members map[int]time.Duration
}

// since returns the CPU time used since an earlier reading, excluding processes that have exited.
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

// readUsage reads all usage data except process usage. It tolerates unavailable kubelet metrics,
// because they require a permission that the other scenarios do not need.
func (b *benchmark) readUsage(ctx context.Context) (*usage, error) {
	u := &usage{}
	data, err := b.client.CoreV1().RESTClient().Get().AbsPath("/metrics").DoRaw(ctx)
	if err != nil {
		return nil, fmt.Errorf("get kube-apiserver metrics: %w", err)
	}
	metrics, err := parseMetrics(data)
	if err != nil {
		return nil, fmt.Errorf("parse kube-apiserver metrics: %w", err)
	}
	u.apiCalls = apiCalls(metrics)
	if len(u.apiCalls) == 0 || len(metrics["apiserver_storage_size_bytes"]) == 0 {
		return nil, fmt.Errorf("kube-apiserver metrics must include apiserver_storage_size_bytes, and apiserver_request_total for pods")
	}
	u.watches = watchTraffic(metrics)
	u.etcdBytes = sum(metrics, "apiserver_storage_size_bytes")

	data, err = b.kubelet.CoreV1().RESTClient().Get().AbsPath("/metrics").DoRaw(ctx)
	if err != nil {
		b.report.note(fmt.Sprintf("kubelet metrics are unavailable: %v", err))
	} else {
		if metrics, err = parseMetrics(data); err != nil {
			return nil, fmt.Errorf("parse kubelet metrics: %w", err)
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
	// machine labels the total usage of all processes, including the benchmark.
	machine = "machine"
	// runtimeProcesses labels the usage of containerd and its shims, including their exited children
	// (runc or crun, and containers).
	runtimeProcesses = "containerd and child processes"
)

func (b *benchmark) readProcesses() (map[string]processUsage, error) {
	processes := map[string]processUsage{}
	var err error
	for name, pid := range b.options.pids {
		if processes[name], err = readProcess(pid); err != nil {
			return nil, fmt.Errorf("read usage of process %d (%s): %w", pid, name, err)
		}
	}
	if processes[runtimeProcesses], err = readRuntimeProcesses(); err != nil {
		return nil, err
	}
	processes[machine], err = readMachine()
	return processes, err
}

// readRuntimeProcesses sums the usage of containerd, its shims, and the children that they have
// reaped.
func readRuntimeProcesses() (processUsage, error) {
	total := processUsage{members: map[int]time.Duration{}}
	processes, err := procfs.AllProcs()
	if err != nil {
		return total, err
	}
	for _, process := range processes {
		// Ignore processes that have exited since they were listed.
		if stat, err := process.Stat(); err == nil && (stat.Comm == "containerd" || stat.Comm == "containerd-shim") {
			const ticksPerSecond = 100
			total.members[process.PID] = seconds(stat.CPUTime() + float64(stat.CUTime+stat.CSTime)/ticksPerSecond)
			total.memoryBytes += float64(stat.ResidentMemory())
		}
	}
	return total, nil
}

func parseMetrics(data []byte) (testutil.Metrics, error) {
	metrics := testutil.NewMetrics()
	if err := testutil.ParseMetrics(string(data), &metrics); err != nil {
		return nil, err
	}
	return metrics, nil
}

// sum returns the total of a metric across all label values.
func sum(metrics testutil.Metrics, name string) float64 {
	total := 0.0
	for _, s := range metrics[name] {
		total += float64(s.Value)
	}
	return total
}

// apiCalls returns the request counts for pods and events. It excludes watches, which the API
// server counts only when they close.
func apiCalls(metrics testutil.Metrics) map[string]float64 {
	calls := map[string]float64{}
	for _, s := range metrics["apiserver_request_total"] {
		resource := string(s.Metric["resource"])
		verb := string(s.Metric["verb"])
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

// watchTraffic returns the number and uncompressed size of watch events for pods and events.
func watchTraffic(metrics testutil.Metrics) map[string]float64 {
	traffic := map[string]float64{}
	for kind, name := range map[string]string{"events": "apiserver_watch_events_total", "bytes": "apiserver_watch_events_sizes_sum"} {
		for _, s := range metrics[name] {
			if resource := string(s.Metric["resource"]); resource == "pods" || resource == "events" {
				traffic["watch "+kind+" of "+resource] += float64(s.Value)
			}
		}
	}
	return traffic
}

// runtimeCallPrefix begins the name of each counter of CRI calls.
const runtimeCallPrefix = "CRI "

// kubeletCounters returns the kubelet's counts of CRI calls, relists and pod syncs.
func kubeletCounters(metrics testutil.Metrics) map[string]float64 {
	counters := map[string]float64{}
	for _, s := range metrics["kubelet_runtime_operations_total"] {
		counters[runtimeCallPrefix+string(s.Metric["operation_type"])] += float64(s.Value)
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
		return processUsage{}, fmt.Errorf("the process has no resident memory and has probably exited")
	}
	return processUsage{cpu: seconds(stat.CPUTime()), memoryBytes: float64(stat.ResidentMemory())}, nil
}

// readMachine returns the machine's busy CPU time and used memory (total minus available).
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

// coresUsed returns the average number of cores that each process uses during the given duration.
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
	for name, current := range after {
		cores[name] = current.since(before[name]).Seconds() / time.Since(start).Seconds()
	}
	return cores, nil
}

// These are the names of measures that the summary includes.
const (
	statusUpdates = "PATCH pods/status"
	etcdGrowth    = "etcd database"
)

// usage reports the difference between two snapshots, per cycle where applicable. idleCores holds
// the cores that each process uses without load.
func (r *report) usage(scenario string, before, after *usage, idleCores map[string]float64, cycles int, elapsed time.Duration) {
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
	perCycle(etcdGrowth, after.etcdBytes-before.etcdBytes, "bytes/cycle")
	if before.kubelet != nil && after.kubelet != nil {
		counters(before.kubelet, after.kubelet)
		r.measure(scenario, "goroutines of kubelet before", before.goroutines, "")
		r.measure(scenario, "goroutines of kubelet after", after.goroutines, "")
	}
	counters(before.checkpoints, after.checkpoints)
	for _, name := range slices.Sorted(maps.Keys(after.processes)) {
		previous := before.processes[name]
		current := after.processes[name]
		r.measure(scenario, "CPU of "+name, current.since(previous).Seconds()/elapsed.Seconds(), "cores")
		r.measure(scenario, "CPU of "+name+" when idle", idleCores[name], "cores")
		perCycle(cpuAboveIdle(name), milliseconds(current.since(previous)-seconds(idleCores[name]*elapsed.Seconds())), "ms/cycle")
		r.measure(scenario, "memory of "+name+" before", previous.memoryBytes/mebibyte, "MiB")
		r.measure(scenario, "memory of "+name+" after", current.memoryBytes/mebibyte, "MiB")
	}
}

// cpuAboveIdle returns the name of the measure for the CPU time that a cycle costs the process.
func cpuAboveIdle(process string) string {
	return "CPU of " + process + " above idle"
}
