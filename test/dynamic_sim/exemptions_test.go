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
type exemption string

const (
	// After a restart, the kubelet briefly reports a container that started in the last 10 seconds as
	// ready, whatever its probes return.
	readyAfterKubeletRestart exemption = "ready-after-kubelet-restart"
	// If a resize takes effect but its call fails, the kubelet assumes the old values until a retry.
	// If the resize is reverted first, there is no retry.
	unconfirmedResize exemption = "unconfirmed-resize"
	// If a container exits just before the kubelet stops it for a restart or a new sandbox, the
	// container runs again.
	exitBeforeStop exemption = "exit-before-stop"
	// If the runtime fails to inspect a terminal pod while the kubelet starts, the kubelet counts that
	// pod as active, and can reject a running pod. The simulator does not inject this failure.
	failedInspection exemption = "failed-inspection"
	// If the kubelet restarts during an eviction, it reruns the containers that it has already
	// deleted. Removed containers that it has deleted lose their statuses.
	interruptedEviction exemption = "interrupted-eviction"
	// A pod is Pending while its init containers run again.
	pendingWhileReinitializing exemption = "pending-while-reinitializing"
	// The kubelet releases the resources of a force-deleted pod before its containers have stopped.
	forceDeletion exemption = "force-deletion"
	// The restart of an unhealthy or updated sidecar does not wait for the regular containers.
	sidecarRestart exemption = "sidecar-restart"
	// Until the kubelet has reported a pod for the first time, only its spec is charged.
	resizeBeforeStatus exemption = "resize-before-status"
)

var exemptions = []exemption{
	readyAfterKubeletRestart, unconfirmedResize, exitBeforeStop, failedInspection,
	interruptedEviction, pendingWhileReinitializing, forceDeletion, sidecarRestart, resizeBeforeStatus,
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
