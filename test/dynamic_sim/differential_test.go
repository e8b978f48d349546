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
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	v1 "k8s.io/api/core/v1"
	podutil "k8s.io/kubernetes/pkg/api/v1/pod"
)

// G1 compares the patched kubelet with the unpatched one, on a trace without additions or removals.
// Each step waits until the previous one has taken effect.

const (
	// quietPeriod is long enough for the periodic sync, which has a period of 60 to 90 seconds.
	quietPeriod = 95 * time.Second
	// stepAlignment keeps the steps of both kubelets in the same phase of the probes.
	stepAlignment = 2 * probePeriod
	// pollingDelay is how much later the same work can happen, because it waits for the next relist
	// and the next housekeeping.
	pollingDelay = 3 * time.Second
	// maxComparedRuns is how often each kubelet runs a trace before a difference counts. Even two runs
	// of the unpatched kubelet differ, because of its jitter and the order of its maps.
	maxComparedRuns = 8
)

// ownAnnotations are the CRI annotations that only the patched kubelet sets.
var ownAnnotations = []string{"io.kubernetes.container.generation", "io.kubernetes.container.tty", "io.kubernetes.container.volumes"}

// outcome is what the kubelet did in one step of a differential trace.
type outcome struct {
	// Lines has the calls, followed by the fields of the new configurations and of the final statuses.
	Lines []string
	// Times has the time from the step to each call, and to each part of a status.
	Times map[string]time.Duration
}

// comparison collects the outcome of the current step.
type comparison struct {
	began   time.Time
	effects []effect
	configs []string
	times   map[string]time.Duration
}

// effect is the beginning or the end of a mutating CRI call.
type effect struct {
	at                      time.Time
	method, subject, detail string
}

func (e effect) String() string {
	return strings.TrimSpace(fmt.Sprintf("%s %s %s", e.method, e.subject, e.detail))
}

func (e effect) isStop() bool {
	return e.method == preStop || e.method == "StopContainer"
}

// hasG1Exceptions returns true if the run is part of the comparison with the feature gates enabled.
func (w *world) hasG1Exceptions() bool {
	return w.trace.Differential && (!w.trace.GateDisabled || w.options.ComparedWithGates)
}

// runComparedStep calls apply, waits until the kubelet is idle, and appends the outcome.
func (w *world) runComparedStep(apply func()) {
	k := w.checker
	// Each repetition meets the relist, the housekeeping and the probes in another phase. The phase of
	// a probe depends on the step that started it, so the offset must also differ between the steps.
	shifts := w.options.Jitter * (len(w.result.Outcomes) + 1)
	offset := time.Microsecond + time.Duration(shifts)*(time.Second+time.Second/maxComparedRuns)
	w.advance(stepAlignment - time.Since(w.began)%stepAlignment + offset)
	k.compared = &comparison{began: time.Now(), times: map[string]time.Duration{}}
	apply()
	w.waitFor(k.isQuiet)
	lines := slices.Concat(normalize(k.compared.effects), k.compared.configs, k.comparedStatuses())
	w.result.Outcomes = append(w.result.Outcomes, outcome{Lines: lines, Times: k.compared.times})
	k.compared = nil
}

// isQuiet returns true once the current step has taken effect.
func (k *checker) isQuiet() bool {
	last := latest(k.compared.began, k.kubeletStartedAt)
	if n := len(k.compared.effects); n > 0 {
		last = latest(last, k.compared.effects[n-1].at)
	}
	return k.isSettled() && (time.Since(last) > quietPeriod || len(k.w.api.pods) == 0)
}

// recordTime records the first time that something happens in the current step.
func (k *checker) recordTime(event string) {
	if k.compared != nil && k.compared.times[event] == 0 {
		k.compared.times[event] = time.Since(k.compared.began)
	}
}

// recordStatus records the parts of the pod's status that the old version lacks.
func (k *checker) recordStatus(pod, old *v1.Pod) {
	if k.compared == nil {
		return
	}
	oldParts := strings.Fields(describeStatus(old))
	for part := range strings.FieldsSeq(describeStatus(pod)) {
		if !slices.Contains(oldParts, part) {
			k.recordTime("the status " + part)
		}
	}
}

// recordEffect records the beginning of a call, or its end.
func (k *checker) recordEffect(c *call, detail string) {
	if k.compared == nil {
		return
	}
	// G1 does not cover the cleanup of exited containers and stopped sandboxes.
	switch sandbox := k.w.runtime.sandbox(c.subject); c.method {
	case "RemoveContainer":
		if c.container == nil || !c.container.isRunning() {
			return
		}
	case "StopPodSandbox", "RemovePodSandbox":
		if sandbox == nil || !sandbox.isReady() {
			return
		}
	}
	k.compared.effects = append(k.compared.effects, effect{time.Now(), c.method, c.subject, detail})
	k.recordTime(c.method + " " + c.subject)
}

// recordConfig records every field of a new sandbox or container.
func (k *checker) recordConfig(id string, config any) {
	if k.compared == nil {
		return
	}
	for _, line := range flatten("config."+id, toFields(config)) {
		isOwn := slices.ContainsFunc(ownAnnotations, func(key string) bool { return strings.Contains(line, key) })
		isIgnored := strings.Contains(line, otherClientAnnotation) || (isOwn && k.w.hasG1Exceptions())
		if !isIgnored {
			line = strings.ReplaceAll(line, k.w.dir, "")
			k.compared.configs = append(k.compared.configs, terminationLog.ReplaceAllString(line, "$1"))
		}
	}
}

var (
	timestamp = regexp.MustCompile(`\d{4}-\d\d-\d\dT[\d:.]+(Z|[+-][\d:]+)`)
	// terminationLog matches the random name of a termination message file.
	terminationLog = regexp.MustCompile(`(/containers/\w+/)[0-9a-f]{8}$`)
)

// comparedStatuses returns the fields of the pods' statuses.
func (k *checker) comparedStatuses() (lines []string) {
	for _, name := range slices.Sorted(maps.Keys(k.w.api.pods)) {
		status := *k.w.api.pods[name].Status.DeepCopy()
		if _, pending := podutil.GetPodCondition(&status, v1.PodResizePending); pending != nil && k.w.hasG1Exceptions() {
			// With the feature gate, every update triggers the retry that refreshes this field.
			pending.ObservedGeneration = 0
		}
		if k.w.hasG1Exceptions() {
			// The feature gate for volumes adds this field to every pod.
			status.VolumeStatuses = nil
		}
		if podutil.IsPodPhaseTerminal(status.Phase) {
			// These values depend on whether the cleanup of the pod cgroup precedes the last status.
			status.Resources = nil
		}
		lines = append(lines, flatten("status", toFields(&status))...)
	}
	return lines
}

// toFields converts the value to maps and slices.
func toFields(value any) (fields any) {
	data, err := json.Marshal(value)
	must(err)
	must(json.Unmarshal(data, &fields))
	return fields
}

// flatten returns a line with the path and the value of each field, except for timestamps.
func flatten(path string, value any) (lines []string) {
	switch value := value.(type) {
	case map[string]any:
		for _, key := range slices.Sorted(maps.Keys(value)) {
			lines = append(lines, flatten(path+"."+key, value[key])...)
		}
	case []any:
		for i, item := range value {
			lines = append(lines, flatten(fmt.Sprintf("%s[%d]", path, i), item)...)
		}
	default:
		lines = []string{timestamp.ReplaceAllString(fmt.Sprintf("%s=%v", path, value), "<time>")}
	}
	return lines
}

// normalize sorts the calls for which Kubernetes 1.37 defines no order.
func normalize(effects []effect) (lines []string) {
	// The kubelet stops containers concurrently, or in the order of a map.
	for begin, end := 0, 0; begin < len(effects); begin = end + 1 {
		for end = begin; end < len(effects) && effects[end].isStop(); {
			end++
		}
		slices.SortStableFunc(effects[begin:end], func(a, b effect) int { return cmp.Compare(a.subject, b.subject) })
	}
	for _, e := range effects {
		lines = append(lines, e.String())
	}
	return lines
}

// compareWithUpstream compares both modes of the patched kubelet with the unpatched kubelet. first
// is the result of the trace itself.
func (s *simulator) compareWithUpstream(t trace, first result) (violations []violation) {
	disabled := t
	disabled.GateDisabled = true
	for _, mode := range []trace{t, disabled} {
		var patched, upstream []result
		var differences []violation
		for i := range maxComparedRuns {
			upstream = append(upstream, s.upstream.run(disabled, options{Jitter: i, ComparedWithGates: !mode.GateDisabled}))
			if i == 0 && mode.GateDisabled == t.GateDisabled {
				patched = append(patched, first)
			} else {
				patched = append(patched, s.patched.run(mode, options{Jitter: i}))
			}
			differences = compareRuns(mode, patched, upstream)
			if len(differences) == 0 {
				break
			}
		}
		violations = append(violations, differences...)
	}
	return violations
}

// compareRuns returns a violation if, in some step, no run of the patched kubelet has the outcome
// of a run of the unpatched kubelet, or if its fastest run is later than the slowest of those.
func compareRuns(t trace, patched, upstream []result) []violation {
	steps := append(slices.Clone(t.Steps), step{Op: "the final deletion"})
	for _, r := range slices.Concat(patched, upstream) {
		if len(r.Outcomes) < len(steps) {
			// The run has ended early.
			return r.Violations
		}
	}
	prefix := "G1/"
	if t.GateDisabled {
		prefix = "G1/GateDisabled/"
	}
	for i, s := range steps {
		got, want := outcomesOf(patched, i), outcomesOf(upstream, i)
		rule, message := compareLines(got, want)
		if rule == "" {
			rule, message = compareTimes(got, want)
		}
		if rule != "" {
			return []violation{{Rule: prefix + rule, Pod: s.Pod, Message: fmt.Sprintf("after step %d (%s), %s", i+1, s.Op, message)}}
		}
	}
	return nil
}

// outcomesOf returns the outcome of a step in each run.
func outcomesOf(runs []result, step int) (outcomes []outcome) {
	for _, r := range runs {
		outcomes = append(outcomes, r.Outcomes[step])
	}
	return outcomes
}

func compareLines(patched, upstream []outcome) (rule, message string) {
	for _, got := range patched {
		if slices.ContainsFunc(upstream, func(want outcome) bool { return slices.Equal(got.Lines, want.Lines) }) {
			return "", ""
		}
	}
	got := append(slices.Clone(patched[0].Lines), "nothing")
	want := append(slices.Clone(upstream[0].Lines), "nothing")
	line := 0
	for got[line] == want[line] {
		line++
	}
	message = fmt.Sprintf("the patched kubelet has [%s] and the unpatched kubelet has [%s]", got[line], want[line])
	bothHave := func(prefix string) bool {
		return strings.HasPrefix(got[line], prefix) && strings.HasPrefix(want[line], prefix)
	}
	switch {
	case bothHave("status."):
		return "StatusDiffers", message
	case bothHave("config."):
		return "ConfigDiffers", message
	case slices.Equal(slices.Sorted(slices.Values(got)), slices.Sorted(slices.Values(want))):
		return "OrderDiffers", message
	default:
		return "CallsDiffer", message
	}
}

func compareTimes(patched, upstream []outcome) (rule, message string) {
	timesOf := func(outcomes []outcome, event string) (times []time.Duration) {
		for _, o := range outcomes {
			if at, ok := o.Times[event]; ok {
				times = append(times, at.Round(time.Millisecond))
			}
		}
		return times
	}
	worst := pollingDelay
	for _, event := range slices.Sorted(maps.Keys(patched[0].Times)) {
		got, want := timesOf(patched, event), timesOf(upstream, event)
		// A run can skip a transient status.
		if len(want) == 0 {
			continue
		}
		if delay := slices.Min(got) - slices.Max(want); delay > worst {
			worst = delay
			rule = "Late"
			message = fmt.Sprintf("the patched kubelet needs %v for [%s], and the unpatched kubelet needs %v", slices.Min(got), event, slices.Max(want))
		}
	}
	return rule, message
}
