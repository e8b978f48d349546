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
	"fmt"
	"math"
	"slices"
	"time"
)

// operation identifies the action that a sample measures. The values are labels in
// dynamic_perf.json, where "floor" means the runtime baseline.
type operation string

const (
	opBaseline  operation = "floor"
	opNewPod    operation = "new pod"
	opEphemeral operation = "ephemeral"
	opAdd       operation = "add"
	opRemove    operation = "remove"
	// The exit of an added container, measured from its last instruction.
	opExit operation = "exit"
	// The removal of more containers than the kubelet retains statuses for.
	opEmpty operation = "empty"
	// The runtime baseline for a removal.
	opStopBaseline operation = "floor of remove"
	// Operations that do not need pods/dynamic.
	opResize operation = "resize"
	opImage  operation = "image change"
	// The floors for the API server, which writes the whole pod for the smallest change.
	opLabel  operation = "label patch"
	opStatus operation = "status patch"
	// Operations on simulated nodes.
	opPatch    operation = "PATCH that adds"
	opPut      operation = "PUT that removes"
	opSchedule operation = "pod for the scheduler"
)

// milestone is an externally observable point in an operation. The values are labels in
// dynamic_perf.json.
type milestone string

const (
	// milestoneAccepted is when the API server responds to the request.
	milestoneAccepted milestone = "accepted"
	// milestoneCreated and milestoneStarted are timestamps from the container runtime.
	milestoneCreated milestone = "created"
	milestoneStarted milestone = "started"
	// milestoneFirstInstruction is when the container's command reads the clock, as its first action.
	milestoneFirstInstruction milestone = "first instruction"
	// milestoneRunning is when a watch event reports the container as running.
	milestoneRunning milestone = "running in API"
	// milestoneExited is the container runtime's timestamp of the container's exit.
	milestoneExited milestone = "gone in runtime"
	// milestoneStopReturned is when StopContainer returns or the stop event arrives. Only then does
	// the container runtime report the container as exited.
	milestoneStopReturned milestone = "reported by runtime"
	// milestoneTerminated is when a watch event reports the container as terminated.
	milestoneTerminated milestone = "terminated in API"
	// milestoneDone is when a watch event reports the update as applied.
	milestoneDone milestone = "done in API"
	// milestoneBound is when a watch event reports the pod as bound to a node.
	milestoneBound milestone = "bound to a node"
)

// milestonesOf lists the milestones that every sample of an operation must have, in report order.
var milestonesOf = map[operation][]milestone{
	opBaseline:     {milestoneCreated, milestoneStarted, milestoneFirstInstruction},
	opNewPod:       {milestoneAccepted, milestoneCreated, milestoneStarted, milestoneFirstInstruction, milestoneRunning},
	opEphemeral:    {milestoneAccepted, milestoneCreated, milestoneStarted, milestoneFirstInstruction, milestoneRunning},
	opAdd:          {milestoneAccepted, milestoneCreated, milestoneStarted, milestoneFirstInstruction, milestoneRunning},
	opRemove:       {milestoneAccepted, milestoneExited, milestoneTerminated},
	opEmpty:        {milestoneAccepted, milestoneTerminated},
	opStopBaseline: {milestoneExited, milestoneStopReturned},
	opExit:         {milestoneStopReturned, milestoneTerminated},
	opResize:       {milestoneAccepted, milestoneDone},
	opImage:        {milestoneAccepted, milestoneDone},
	opLabel:        {milestoneAccepted},
	opStatus:       {milestoneAccepted},
	opPatch:        {milestoneAccepted, milestoneRunning},
	opPut:          {milestoneAccepted},
	opSchedule:     {milestoneAccepted, milestoneBound},
}

// sample holds the time from the request to each milestone of one operation.
type sample map[milestone]time.Duration

// newSample returns the sample of an operation that was requested at start. It returns an error if
// a milestone is missing or precedes the request. Missing values are never estimated.
func newSample(op operation, start time.Time, reached map[milestone]time.Time) (sample, error) {
	s := sample{}
	for _, milestone := range milestonesOf[op] {
		at, ok := reached[milestone]
		if !ok || at.IsZero() {
			return nil, fmt.Errorf("%s: the time of milestone %q is missing", op, milestone)
		}
		s[milestone] = at.Sub(start)
		if s[milestone] <= 0 {
			return nil, fmt.Errorf("%s: milestone %q is %v before the request: run the benchmark on the node, so that all timestamps use the same clock", op, milestone, -s[milestone])
		}
	}
	return s, nil
}

// slowest returns, for each milestone, the longest time among the samples.
func slowest(samples []sample) sample {
	all := sample{}
	for _, s := range samples {
		for milestone, d := range s {
			all[milestone] = max(all[milestone], d)
		}
	}
	return all
}

// percentile returns the nearest-rank percentile, so the result is always a measured value.
func percentile(values []time.Duration, percent float64) time.Duration {
	sorted := slices.Sorted(slices.Values(values))
	rank := int(math.Ceil(percent / 100 * float64(len(sorted))))
	return sorted[max(rank, 1)-1]
}

// hasPercentile returns true if there are enough values to distinguish the percentile from the
// maximum.
func hasPercentile(values int, percent float64) bool {
	return int(math.Ceil(percent/100*float64(values))) < values
}

// durations returns each sample's time to the given milestone.
func durations(samples []sample, milestone milestone) []time.Duration {
	var values []time.Duration
	for _, s := range samples {
		values = append(values, s[milestone])
	}
	return values
}

func milliseconds(d time.Duration) float64 {
	return float64(d) / float64(time.Millisecond)
}
