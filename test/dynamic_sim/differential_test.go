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
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
	podutil "k8s.io/kubernetes/pkg/api/v1/pod"
)

// G1 compares two runs of a trace without additions or removals, with the feature gate enabled and
// disabled. The gate changes timing, so each step waits until the previous one has taken effect.

// quietPeriod is long enough for the periodic sync, which has a period of 60 to 90 seconds.
const quietPeriod = 95 * time.Second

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

// recordEffect records the beginning of a call, or its end.
func (k *checker) recordEffect(c *call, detail string) {
	if !k.w.trace.Differential {
		return
	}
	// Even in Kubernetes 1.37, which exited containers and sandboxes are deleted depends on timing.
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
	k.effects = append(k.effects, effect{time.Now(), c.method, c.subject, detail})
}

var timestamp = regexp.MustCompile(`\d{4}-\d\d-\d\dT[\d:]+Z`)

// quietSince returns a condition that is true once a step at the given time has taken effect.
func (k *checker) quietSince(step time.Time) func() bool {
	return func() bool {
		last := latest(step, k.kubeletStartedAt)
		if len(k.effects) > 0 {
			last = latest(last, k.effects[len(k.effects)-1].at)
		}
		return k.isSettled() && time.Since(last) > quietPeriod
	}
}

// takeEffects returns the calls since it was last called, followed by the pods' statuses.
func (k *checker) takeEffects() []string {
	lines := normalize(k.effects)
	k.effects = nil
	for _, name := range slices.Sorted(maps.Keys(k.w.api.pods)) {
		status := *k.w.api.pods[name].Status.DeepCopy()
		for _, statuses := range [][]v1.ContainerStatus{status.InitContainerStatuses, status.ContainerStatuses} {
			for i := range statuses {
				// The last state depends on which exited containers were deleted.
				statuses[i].LastTerminationState = v1.ContainerState{}
			}
		}
		if _, pending := podutil.GetPodCondition(&status, v1.PodResizePending); pending != nil {
			// With the feature gate, every update triggers the retry that refreshes this field.
			pending.ObservedGeneration = 0
		}
		if status.Phase != v1.PodRunning || k.pods[name].sandboxes > 1 {
			// The kubelet copies these values from whichever status it generated before.
			status.Resources = nil
		}
		fields, err := runtime.DefaultUnstructuredConverter.ToUnstructured(&status)
		must(err)
		lines = append(lines, flatten("status", fields)...)
	}
	return lines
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

// compareEffects returns the first difference between the runs of a differential trace.
func compareEffects(t trace, enabled, disabled [][]string) []violation {
	for i, s := range t.Steps {
		a := append(enabled[i], "nothing")
		b := append(disabled[i], "nothing")
		if slices.Equal(a, b) {
			continue
		}
		line := 0
		for a[line] == b[line] {
			line++
		}
		rule := "G1/CallsDiffer"
		if slices.Equal(slices.Sorted(slices.Values(a)), slices.Sorted(slices.Values(b))) {
			rule = "G1/OrderDiffers"
		}
		if strings.HasPrefix(a[line], "status.") && strings.HasPrefix(b[line], "status.") {
			rule = "G1/StatusDiffers"
		}
		message := fmt.Sprintf("the first difference after step %d (%s) is [%s] with the gate enabled and [%s] with it disabled", i+1, s.Op, a[line], b[line])
		return []violation{{Rule: rule, Pod: s.Pod, Message: message}}
	}
	return nil
}
