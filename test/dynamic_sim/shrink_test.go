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
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

const (
	// runsPerTrace is more than one, because the kubelet's maps and select statements are random.
	runsPerTrace  = 4
	shrinkTimeout = 2 * time.Minute
)

// shrinker searches for a smaller trace that still fails.
type shrinker struct {
	best     trace
	fails    func(trace) bool
	deadline time.Time
}

// shrink returns a trace from which no step, container or field can be removed without making it
// pass, or the smallest one that it found in time.
func shrink(t trace, fails func(trace) bool) trace {
	anyRun := func(outcome func() bool) bool {
		for range runsPerTrace {
			if outcome() {
				return true
			}
		}
		return false
	}
	neverPasses := func(t trace) bool { return !anyRun(func() bool { return !fails(t) }) }
	sometimesFails := func(t trace) bool { return anyRun(func() bool { return fails(t) }) }
	// If the trace fails every time, so must the result.
	s := &shrinker{best: t, fails: neverPasses, deadline: time.Now().Add(shrinkTimeout)}
	if !neverPasses(t) {
		s.fails = sometimesFails
	}
	for previous := ""; previous != s.best.String(); {
		previous = s.best.String()
		s.shrinkList(func(t *trace) reflect.Value { return reflect.ValueOf(&t.Steps).Elem() })
		for i := range s.best.Steps {
			s.shortenPause(i)
		}
	}
	return s.best
}

// try adopts the result of the change if it differs and fails.
func (s *shrinker) try(change func(*trace)) {
	candidate := s.best.clone()
	change(&candidate)
	if reflect.DeepEqual(candidate, s.best.clone()) || time.Now().After(s.deadline) {
		return
	}
	if s.fails(candidate) {
		s.best = candidate
	}
}

// shrinkList removes ever smaller parts of a list, and then shrinks the remaining items.
func (s *shrinker) shrinkList(list func(*trace) reflect.Value) {
	for size := (list(&s.best).Len() + 1) / 2; size > 0; size /= 2 {
		for end := list(&s.best).Len(); end > 0; end -= size {
			s.try(func(t *trace) {
				l := list(t)
				l.Set(reflect.AppendSlice(l.Slice(0, max(end-size, 0)), l.Slice(end, l.Len())))
			})
		}
	}
	for i := range list(&s.best).Len() {
		if item := list(&s.best).Index(i); item.Kind() == reflect.Struct {
			for j := range item.NumField() {
				s.shrinkField(item.Type().Field(j).Name, func(t *trace) reflect.Value { return list(t).Index(i).Field(j) })
			}
		}
	}
}

func (s *shrinker) shrinkField(name string, field func(*trace) reflect.Value) {
	switch {
	case slices.Contains([]string{"At", "Op", "Pod", "Name", "Call"}, name) || field(&s.best).IsZero():
	case field(&s.best).Kind() == reflect.Slice:
		s.shrinkList(field)
	default:
		s.try(func(t *trace) { field(t).SetZero() })
	}
}

// shortenPause moves step i and the later steps earlier. Whole seconds keep them in the same phase
// of the kubelet's periodic work.
func (s *shrinker) shortenPause(i int) {
	pause := func() time.Duration {
		if i == 0 {
			return s.best.Steps[0].At
		}
		return s.best.Steps[i].At - s.best.Steps[i-1].At
	}
	for shift := pause(); shift >= time.Second; shift /= 2 {
		s.try(func(t *trace) {
			for j := i; j < len(t.Steps); j++ {
				t.Steps[j].At -= min(shift, pause()).Truncate(time.Second)
			}
		})
	}
}

func TestShrink(t *testing.T) {
	// The trace fails if a container with a preStop hook is added at least 5 seconds before a removal.
	fails := func(t trace) bool {
		for i, add := range t.Steps {
			if add.Op == "add" && slices.ContainsFunc(add.Containers, func(c containerSpec) bool { return c.PreStop > 0 }) &&
				slices.ContainsFunc(t.Steps[i:], func(s step) bool { return s.Op == "remove" && s.At >= add.At+5*time.Second }) {
				return true
			}
		}
		return false
	}
	got := shrink(trace{Steps: []step{
		{At: time.Second, Op: "create", Pod: "p", Grace: 3},
		{At: time.Minute, Op: "add", Pod: "p", Containers: []containerSpec{{Name: "a"}, {Name: "b", CPU: 125, PreStop: time.Second}}},
		{At: 2 * time.Minute, Op: "crashKubelet"},
		{At: 3 * time.Minute, Op: "remove", Pod: "p", Names: []string{"a", "b"}},
	}}, fails)
	want := trace{Steps: []step{
		{Op: "add", Pod: "p", Containers: []containerSpec{{Name: "b", PreStop: time.Second}}},
		{At: 5 * time.Second, Op: "remove", Pod: "p"},
	}}
	if diff := cmp.Diff(want.String(), got.String()); diff != "" {
		t.Errorf("unexpected trace (-want +got):\n%s", diff)
	}
}

func TestShrinkKeepsKindOfDifference(t *testing.T) {
	s := newSimulator()
	defer s.stop()
	original, err := readTrace("testdata/differences/probe-sidecar-grace.yaml")
	require.NoError(t, err)
	v, violated := s.findViolation(original)
	require.True(t, violated)
	// Without its removal, the added container rightly keeps the pod running.
	smaller := original.clone()
	smaller.Steps = slices.DeleteFunc(smaller.Steps, step.isRemoval)
	_, violated = s.findViolation(smaller)
	require.True(t, violated)

	assert.True(t, s.counts(original, v.Rule, v.Kind))
	assert.False(t, s.counts(smaller, v.Rule, v.Kind))
}
