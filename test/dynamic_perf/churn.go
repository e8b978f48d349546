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
	"errors"
	"fmt"
	"maps"
	"runtime"
	"slices"
	"time"

	"k8s.io/klog/v2"
)

// churn adds and removes containers for each combination of --churn-pods and --churn-rates.
func (b *benchmark) churn(ctx context.Context) error {
	if b.options.kubeletDir != "" {
		var err error
		if b.checkpoints, err = startCheckpointCounter(ctx, b.options.kubeletDir); err != nil {
			return err
		}
	}
	for _, count := range b.options.churnPods {
		pods, err := b.createPods(ctx, count, b.options.churnSize)
		if err != nil {
			return err
		}
		highest := 0.0
		for _, rate := range b.options.churnRates {
			if err := b.pause(ctx); err != nil {
				return err
			}
			name := fmt.Sprintf("churn of %g/s in %d pods", rate, count)
			sustained, err := b.churnAt(ctx, name, pods, rate)
			if err != nil {
				return err
			}
			b.report.summarizeLoad(fmt.Sprintf("Load/rate=%g/pods=%d", rate, count), name)
			if sustained {
				highest = max(highest, rate)
			}
		}
		b.report.measure(fmt.Sprintf("churn in %d pods", count), highestRate, highest, "cycles/s")
		if err := b.deletePods(ctx, pods...); err != nil {
			return err
		}
	}
	return nil
}

// throughput measures the highest rate of cycles that any kubelet could reach on this machine.
func (b *benchmark) throughput(ctx context.Context) error {
	if _, known := b.options.pids["kubelet"]; !known {
		return errors.New(`scenario "throughput" requires --pid=kubelet=<pid>`)
	}
	rate, err := b.runtimeCycles(ctx)
	if err != nil {
		return fmt.Errorf(`scenario "throughput": %w`, err)
	}
	b.report.measure("churn by the runtime alone", "highest rate", rate, "cycles/s")
	return nil
}

// churnAt starts cycles at a mean rate, and reports their latencies and their cost.
func (b *benchmark) churnAt(ctx context.Context, name string, pods []string, rate float64) (sustained bool, err error) {
	cycles := b.newCycles(pods)
	sustained, err = b.atRate(ctx, name, rate, cycles.inFlightLimit(rate), cycles.run)
	if err != nil {
		return false, err
	}
	cycles.report(name)
	return sustained && cycles.meetSLO(), nil
}

// atRate starts cycles at a mean rate for --churn-duration, without waiting for earlier cycles, and
// reports the activity and resource usage of the components. The rate is sustained if no arrival
// was dropped because of the inFlight limit.
func (b *benchmark) atRate(ctx context.Context, name string, rate float64, inFlight int, cycle cycleFunc) (sustained bool, err error) {
	klog.FromContext(ctx).Info("Measuring", "scenario", name, "duration", b.options.churnDuration)
	idleCores, err := b.settle(ctx, name)
	if err != nil {
		return false, err
	}
	if cores := idleCores[machine]; cores > 0.2*float64(runtime.NumCPU()) {
		b.report.note(fmt.Sprintf("%s: results are unreliable, because %.1f of %d cores were busy before the load started", name, cores, runtime.NumCPU()))
	}
	before, err := b.readUsage(ctx)
	if err != nil {
		return false, err
	}
	// Exclude the metrics scrapes from the CPU measurement, because a scrape costs the API server as
	// much as many cycles. Read process usage after the first scrape and before the second.
	if before.processes, err = b.readProcesses(); err != nil {
		return false, err
	}
	times := poisson(rate, b.options.churnDuration)
	start := time.Now()
	cycles, maxLag, err := runOpenLoop(ctx, times, inFlight, cycle, func(minutes int) error { return b.reportMemory(ctx, name, minutes) })
	if err != nil {
		return false, fmt.Errorf("scenario %q: %w", name, err)
	}
	if ctx.Err() != nil {
		return false, context.Cause(ctx)
	}
	elapsed := time.Since(start)
	processes, err := b.readProcesses()
	if err != nil {
		return false, err
	}
	// The nominal end of the load is the time at which the last container would be removed if it had
	// started instantly.
	end := start.Add(times[len(times)-1] + b.options.churnDwell)
	b.report.measure(name, "time from end of load to last cycle", max(start.Add(elapsed).Sub(end), 0).Seconds(), "s")
	if err := b.reportTimeToIdle(ctx, name, end, idleCores[machine]); err != nil {
		return false, err
	}
	after, err := b.readUsage(ctx)
	if err != nil {
		return false, err
	}
	after.processes = processes

	b.report.measure(name, "cycles", float64(cycles), "")
	b.report.measure(name, "rate reached", float64(cycles)/max(elapsed-b.options.churnDwell, b.options.churnDuration).Seconds(), "cycles/s")
	dropped := len(times) - cycles
	b.report.measure(name, "arrivals dropped", float64(dropped), "")
	b.report.measure(name, "longest delay of an arrival", milliseconds(maxLag), "ms")
	if dropped > 0 {
		b.report.note(fmt.Sprintf("%s: %d of %d arrivals were dropped at the limit of %d concurrent cycles and are not included in the latencies", name, dropped, len(times), inFlight))
	}
	b.report.usage(name, before, after, idleCores, cycles, elapsed)
	return dropped == 0, nil
}

// reportTimeToIdle reports how long after the end of the load the machine became idle. The machine
// is idle when, for one second, its CPU usage exceeds coresBefore by at most 10% of its cores.
// Event delivery and container deletion can continue after the last cycle.
func (b *benchmark) reportTimeToIdle(ctx context.Context, scenario string, end time.Time, coresBefore float64) error {
	for start := time.Now(); time.Since(start) < time.Minute; {
		since := time.Since(end)
		cores, err := b.coresUsed(ctx, time.Second)
		if err != nil {
			return err
		}
		if cores[machine] <= coresBefore+0.1*float64(runtime.NumCPU()) {
			b.report.measure(scenario, "time from end of load to idle", max(since, 0).Seconds(), "s")
			return nil
		}
	}
	b.report.note(scenario + ": the machine was still busy one minute after the last cycle")
	return nil
}

// reportMemory reports the memory usage of each process after the given minutes of load. It also
// logs the values, because a long run may be interrupted before the report is written.
func (b *benchmark) reportMemory(ctx context.Context, scenario string, minutes int) error {
	processes, err := b.readProcesses()
	if err != nil {
		return err
	}
	for _, name := range slices.Sorted(maps.Keys(processes)) {
		used := processes[name].memoryBytes / mebibyte
		b.report.measure(scenario, fmt.Sprintf("memory of %s after %d min", name, minutes), used, "MiB")
		klog.FromContext(ctx).Info("Memory usage", "scenario", scenario, "process", name, "minutes", minutes, "MiB", int(used))
	}
	return nil
}
