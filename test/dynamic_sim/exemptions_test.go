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
	"strings"
	"testing"
)

// exemption is a behavior of Kubernetes 1.37 that a rule would report. G1 requires the same
// behavior of the patched kubelet. testdata/exemptions has a trace with each exemption's name.
// The constants are next to their rules.
type exemption string

var exemptions = []exemption{
	readyAfterKubeletRestart, unconfirmedResize, exitBeforeStop, failedInspection,
	interruptedEviction, pendingWhileReinitializing, forceDeletion, sidecarRestart, resizeBeforeStatus,
	lostStop,
}

// allows returns true unless the trace disables the exemption.
func (k *checker) allows(e exemption) bool {
	return k.w.trace.Without != e
}

// TestExemptions checks that the unpatched kubelet needs each exemption. It also runs the traces
// for which no rule needs a switch, because the rule applies only to dynamic pods, or because the
// generator avoids the case.
func TestExemptions(t *testing.T) {
	if *upstreamBinary == "" {
		t.Skip("without -upstream, neither G1 nor the exemptions are checked; use hack/testing/sim.sh")
	}
	s := newSimulator()
	defer s.stop()
	violates := func(t trace) bool {
		_, violated := s.findViolation(t)
		return violated
	}
	paths, err := filepath.Glob("testdata/exemptions/*.yaml")
	must(err)
	needed := map[exemption]bool{}
	for _, path := range paths {
		t.Run(strings.TrimSuffix(filepath.Base(path), ".yaml"), func(t *testing.T) {
			trace, err := readTrace(path)
			if err != nil {
				t.Fatal(err)
			}
			needed[trace.Without] = true
			if !trace.Upstream || !violates(trace) {
				t.Errorf("the unpatched kubelet does not violate %s; delete the exemption", trace.Violation)
			}
			if trace.Without == "" {
				return
			}
			trace.Without = ""
			if violates(trace) {
				t.Errorf("the exemption does not prevent the violation of %s", trace.Violation)
			}
		})
	}
	for _, e := range exemptions {
		if !needed[e] {
			t.Errorf("no trace shows that the unpatched kubelet needs the exemption %s", e)
		}
	}
}
