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
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"unicode"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// The rules know only a part of what Kubernetes 1.37 does, and G1 and G7 require the same behavior
// of the patched kubelet. A violation in a generated trace is therefore inherited if the unpatched
// kubelet has it too. A saved trace is never triaged, because it must pass as it is.

// neverInherited has the prefixes of the rules whose violations always count.
var neverInherited = []string{"Process/", "G1/", "G6/", "G7/", "G9/"}

// listedQuotaGaps are the rules of G9 that docs/reference/guarantees.md#quota suspends until a
// pod's first addition or removal. Any other gap of Kubernetes 1.37 would be a hole in G9.
var listedQuotaGaps = []string{
	"G9/AllocatedUncharged", "G9/AllocatedUnchargedByScheduler",
	"G9/RunningUncharged", "G9/RunningUnchargedByScheduler",
}

// mayBeInherited returns true if a violation that has just occurred in the pod can be triaged.
func (p *podHistory) mayBeInherited(rule, message string) bool {
	// Each message names the containers that it is about.
	words := strings.FieldsFunc(message, func(r rune) bool { return !unicode.IsLetter(r) && !unicode.IsDigit(r) })
	for _, version := range p.versions {
		for i := range version.Spec.Containers {
			c := &version.Spec.Containers[i]
			isOriginal := findSpec(p.versions[0], specID(c)) != nil && findSpec(p.pod, specID(c)) != nil
			if !isOriginal && slices.Contains(words, c.Name) {
				return false
			}
		}
	}
	if slices.Contains(listedQuotaGaps, rule) {
		return p.hasPlainStatus
	}
	return !slices.ContainsFunc(neverInherited, func(prefix string) bool { return strings.HasPrefix(rule, prefix) })
}

// isInherited returns true if the same pod violates the same rule on the unpatched kubelet.
// r is the result that has the violation.
func (s *simulator) isInherited(t trace, r result, v violation) bool {
	if !v.MayBeInherited || *upstreamBinary == "" {
		return false
	}
	plain := t.withoutFeature(r.Rejected)
	// The rules of G9 apply only to dynamically updated pods.
	plain.AsDynamic = slices.Contains(listedQuotaGaps, v.Rule)
	for i := range runsPerTrace {
		upstream := s.upstream.run(plain, options{Baseline: true, Jitter: i})
		if slices.ContainsFunc(upstream.Violations, func(other violation) bool { return other.Rule == v.Rule && other.Pod == v.Pod }) {
			return true
		}
	}
	return false
}

// counts returns true if a run of the trace has a violation of the rule and the kind that is not
// inherited.
func (s *simulator) counts(t trace, rule, kind string) bool {
	r := s.run(t, options{StopAt: rule})
	return slices.ContainsFunc(r.Violations, func(v violation) bool {
		return v.Rule == rule && v.Kind == kind && !s.isInherited(t, r, v)
	})
}

// withoutFeature returns the trace for the unpatched kubelet. Of an update through pods/dynamic,
// only the resize remains.
func (t trace) withoutFeature(rejected []int) trace {
	plain := t.clone()
	plain.GateDisabled = true
	// The baseline of a neighbor trace omits the additions and removals, but not their pauses.
	if t.Neighbors {
		return plain
	}
	// A rejected step had no effect, but the API server might accept its resize alone.
	for _, i := range slices.Backward(rejected) {
		plain.Steps = slices.Delete(plain.Steps, i, i+1)
	}
	plain.Steps = slices.DeleteFunc(plain.Steps, func(s step) bool { return slices.Contains([]string{"fill", "revert", "discard"}, s.Op) })
	for i, s := range plain.Steps {
		if s.isAdditionOrRemoval() {
			plain.Steps[i] = step{At: s.At, Op: "resize", Pod: s.Pod, Updates: s.Updates, CPU: s.CPU, Memory: s.Memory}
		}
	}
	return plain
}

// TestTriage runs traces whose violation must be inherited, and traces whose violation must count
// although the unpatched kubelet has it too.
func TestTriage(t *testing.T) {
	if *upstreamBinary == "" {
		t.Skip("triage requires -upstream; use hack/testing/sim.sh")
	}
	s := newSimulator()
	defer s.stop()
	for dir, want := range map[string]bool{"inherited": false, "counted": true} {
		paths, err := filepath.Glob("testdata/triage/" + dir + "/*.yaml")
		require.NoError(t, err)
		require.NotEmpty(t, paths)
		for _, path := range paths {
			t.Run(dir+"/"+filepath.Base(path), func(t *testing.T) {
				trace, err := readTrace(path)
				require.NoError(t, err)
				v, violated := s.findViolation(trace)
				require.True(t, violated, "the trace must violate %s", trace.Violation)
				assert.Equal(t, want, s.counts(trace, v.Rule, v.Kind), "the violation counts")
			})
		}
	}
}
