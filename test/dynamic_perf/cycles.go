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
	"slices"
	"sync"
	"time"

	"k8s.io/component-helpers/podcontainers"
)

const (
	// The SLO of KEP-5972 limits the time until an added container is reported as running.
	sloMedian = 500 * time.Millisecond
	sloPerc95 = 5 * time.Second
	// highestRate labels the highest rate of a scenario that has met the SLO.
	highestRate = "highest rate within the SLO"

	// inFlightPerPod is the maximum number of concurrent cycles per pod. Reaching it means that the
	// rate is too high, and more cycles would only lengthen the queue. minInFlight is the lower bound
	// of the total limit, so that high rates can also be tested with few pods.
	inFlightPerPod = 10
	minInFlight    = 100
)

// cycles runs the cycles of one load, and collects their samples.
type cycles struct {
	b    *benchmark
	pods []string
	// removing limits the concurrent removals of each pod to the number of retained statuses.
	// Otherwise, a status could be pruned before the watcher sees the termination.
	removing map[string]chan struct{}

	lock                sync.Mutex
	additions, removals []sample
	arrivals            []arrival
	// delays are the times for which removals have waited for that limit.
	delays []time.Duration
}

func (b *benchmark) newCycles(pods []string) *cycles {
	c := &cycles{b: b, pods: pods, removing: map[string]chan struct{}{}}
	for _, pod := range pods {
		c.removing[pod] = make(chan struct{}, podcontainers.MaxRemovedContainerStatuses)
	}
	return c
}

func (c *cycles) inFlightLimit(rate float64) int {
	return max(inFlightPerPod*len(c.pods), minInFlight) + int(rate*c.b.options.churnDwell.Seconds())
}

// run is a cycleFunc. It adds a container, waits until that container is running, lets it run for
// --churn-dwell, removes it, and waits until it has terminated.
func (c *cycles) run(ctx context.Context, i int, at time.Duration) error {
	pod := c.pods[i%len(c.pods)]
	names, added, err := c.b.add(ctx, pod, 1)
	if err != nil {
		return err
	}
	if err := sleep(ctx, c.b.options.churnDwell); err != nil {
		return err
	}
	select {
	case c.removing[pod] <- struct{}{}:
	default:
		due := time.Now()
		c.removing[pod] <- struct{}{}
		c.lock.Lock()
		c.delays = append(c.delays, time.Since(due))
		c.lock.Unlock()
	}
	defer func() { <-c.removing[pod] }()
	removed, err := c.b.remove(ctx, pod, names...)
	if err != nil {
		return err
	}
	c.lock.Lock()
	defer c.lock.Unlock()
	c.additions = append(c.additions, added...)
	c.removals = append(c.removals, removed...)
	c.arrivals = append(c.arrivals, arrival{at, pod, added[0]})
	return nil
}

// report adds the samples to the report, after all cycles have completed.
func (c *cycles) report(scenario string) {
	r := &c.b.report
	r.add(scenario, opAdd, c.additions...)
	r.add(scenario, opRemove, c.removals...)
	r.windows(scenario, opAdd, milestoneFirstInstruction, c.arrivals)
	r.measure(scenario, "median first instruction of the worst pod", milliseconds(worstPod(c.arrivals)), "ms")
	r.measure(scenario, "removals delayed", float64(len(c.delays)), "")
	if len(c.delays) > 0 {
		r.measure(scenario, "longest delay of a removal", milliseconds(slices.Max(c.delays)), "ms")
	}
}

func (c *cycles) meetSLO() bool {
	running := durations(c.additions, milestoneRunning)
	return percentile(running, 50) < sloMedian && percentile(running, 95) < sloPerc95
}
