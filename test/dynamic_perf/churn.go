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
	"runtime"
	"slices"
	"sync"
	"time"

	"k8s.io/klog/v2"
)

const (
	// churnGoal is what the 95th percentile of an addition, until it is reported as running, must stay
	// under for a rate to count as sustained.
	churnGoal = time.Second
	// churnInFlight is the number of cycles under way for each pod from which on a rate is too high: more
	// would only make the queue longer. Few pods get minInFlight, so that they can be offered high rates, too.
	churnInFlight = 10
	minInFlight   = 100
)

// churn adds and removes containers at given rates, in few and in many pods.
func (b *benchmark) churn(ctx context.Context) error {
	if b.options.kubeletDir != "" {
		var err error
		if b.checkpoints, err = startCheckpointCounter(ctx, b.options.kubeletDir); err != nil {
			return err
		}
	}
	if _, known := b.options.pids["kubelet"]; known {
		rate, err := b.runtimeCycles(ctx)
		if err != nil {
			return fmt.Errorf("scenario \"churn\", the container runtime alone: %w", err)
		}
		b.report.measure("churn by the runtime alone", "highest rate", rate, "cycles/s")
	}
	for _, count := range b.options.churnPods {
		pods, err := b.createPods(ctx, count, 1)
		if err != nil {
			return err
		}
		highest := 0.0
		for _, rate := range b.options.churnRates {
			if err := b.pause(ctx); err != nil {
				return err
			}
			sustained, err := b.churnAt(ctx, fmt.Sprintf("churn of %g/s in %d pods", rate, count), pods, rate)
			if err != nil {
				return err
			}
			if sustained {
				highest = max(highest, rate)
			}
		}
		b.report.measure(fmt.Sprintf("churn in %d pods", count), fmt.Sprintf("highest rate with p95 under %v", churnGoal), highest, "cycles/s")
		if err := b.deletePods(ctx, pods...); err != nil {
			return err
		}
	}
	return nil
}

// churnAt starts cycles at a mean rate: a container added, waited for, left to run, removed, waited for.
func (b *benchmark) churnAt(ctx context.Context, name string, pods []string, rate float64) (sustained bool, err error) {
	var lock sync.Mutex
	var additions, removals []sample
	var arrivals []arrival
	var delays []time.Duration
	// The end of a container would not be seen if more were being removed from its pod than statuses are kept.
	removing := map[string]chan struct{}{}
	for _, pod := range pods {
		removing[pod] = make(chan struct{}, keptStatuses)
	}
	inFlight := max(churnInFlight*len(pods), minInFlight) + int(rate*b.options.churnDwell.Seconds())
	sustained, err = b.atRate(ctx, name, rate, inFlight, func(ctx context.Context, i int, at time.Duration) error {
		pod := pods[i%len(pods)]
		names, added, err := b.add(ctx, pod, 1)
		if err != nil {
			return err
		}
		if err := sleep(ctx, b.options.churnDwell); err != nil {
			return err
		}
		select {
		case removing[pod] <- struct{}{}:
		default:
			due := time.Now()
			removing[pod] <- struct{}{}
			lock.Lock()
			delays = append(delays, time.Since(due))
			lock.Unlock()
		}
		defer func() { <-removing[pod] }()
		removed, err := b.remove(ctx, pod, names...)
		if err != nil {
			return err
		}
		lock.Lock()
		defer lock.Unlock()
		additions, removals = append(additions, added...), append(removals, removed...)
		arrivals = append(arrivals, arrival{at, pod, added[0]})
		return nil
	})
	if err != nil {
		return false, err
	}
	b.report.add(name, opAdd, additions...)
	b.report.add(name, opRemove, removals...)
	b.report.windows(name, opAdd, stageFirst, arrivals)
	b.report.measure(name, "median first instruction of the worst pod", milliseconds(worstPod(arrivals)), "ms")
	b.report.measure(name, "removals delayed", float64(len(delays)), "")
	if len(delays) > 0 {
		b.report.measure(name, "longest delay of a removal", milliseconds(slices.Max(delays)), "ms")
	}
	return sustained && percentile(durations(additions, stageRunning), 95) < churnGoal, nil
}

// atRate starts cycles at a mean rate for as long as the user asked for, whether or not the cycles before have ended, and reports
// what the components did and used meanwhile. The rate is sustained if no arrival found inFlight cycles under way.
func (b *benchmark) atRate(ctx context.Context, name string, rate float64, inFlight int, cycle cycleFunc) (sustained bool, err error) {
	klog.FromContext(ctx).Info("Measuring", "scenario", name, "duration", b.options.churnDuration)
	atRest, err := b.coresUsed(ctx, restTime)
	if err != nil {
		return false, err
	}
	if cores := atRest[machine]; cores > 0.2*float64(runtime.NumCPU()) {
		b.report.note(fmt.Sprintf("%s: before it, the machine used %.1f of its %d cores for other things, and the times say little", name, cores, runtime.NumCPU()))
	}
	before, err := b.takeUsage(ctx)
	if err != nil {
		return false, err
	}
	// After the metrics were read, and at the end before: that costs the API server as much as many cycles.
	if before.processes, err = b.readProcesses(); err != nil {
		return false, err
	}
	times := poisson(rate, b.options.churnDuration)
	start := time.Now()
	cycles, late, err := offer(ctx, times, inFlight, cycle, func(minutes int) error { return b.reportMemory(ctx, name, minutes) })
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
	// The load ends when its last container would be removed, had it started at once.
	end := start.Add(times[len(times)-1] + b.options.churnDwell)
	b.report.measure(name, "last cycle ended after the load", max(start.Add(elapsed).Sub(end), 0).Seconds(), "s")
	if err := b.reportRest(ctx, name, end, atRest[machine]); err != nil {
		return false, err
	}
	after, err := b.takeUsage(ctx)
	if err != nil {
		return false, err
	}
	after.processes = processes

	b.report.measure(name, "cycles", float64(cycles), "")
	b.report.measure(name, "rate reached", float64(cycles)/max(elapsed-b.options.churnDwell, b.options.churnDuration).Seconds(), "cycles/s")
	dropped := len(times) - cycles
	b.report.measure(name, "arrivals dropped", float64(dropped), "")
	b.report.measure(name, "longest delay of an arrival", milliseconds(late), "ms")
	if dropped > 0 {
		b.report.note(fmt.Sprintf("%s: %d of %d arrivals found %d cycles under way and were dropped; the times are of the others", name, dropped, len(times), inFlight))
	}
	b.report.usage(name, before, after, atRest, cycles, elapsed)
	return dropped == 0, nil
}

// reportRest waits for a second in which the machine uses at most a tenth of its cores more than before the load, and reports how long
// after the end of the load it began. Events and the deletion of containers may go on after the last cycle.
func (b *benchmark) reportRest(ctx context.Context, scenario string, end time.Time, coresBefore float64) error {
	for start := time.Now(); time.Since(start) < time.Minute; {
		since := time.Since(end)
		cores, err := b.coresUsed(ctx, time.Second)
		if err != nil {
			return err
		}
		if cores[machine] <= coresBefore+0.1*float64(runtime.NumCPU()) {
			b.report.measure(scenario, "at rest after the load", max(since, 0).Seconds(), "s")
			return nil
		}
	}
	b.report.note(scenario + ": the machine was not at rest a minute after the last cycle")
	return nil
}

// reportMemory reports the memory of the processes after some minutes of load, and logs it as well: a long run may end before there
// is a report.
func (b *benchmark) reportMemory(ctx context.Context, scenario string, minutes int) error {
	processes, err := b.readProcesses()
	if err != nil {
		return err
	}
	for _, name := range slices.Sorted(maps.Keys(processes)) {
		used := processes[name].memoryBytes / mebibyte
		b.report.measure(scenario, fmt.Sprintf("memory of %s after %d min", name, minutes), used, "MiB")
		klog.FromContext(ctx).Info("Memory", "scenario", scenario, "process", name, "minutes", minutes, "MiB", int(used))
	}
	return nil
}
