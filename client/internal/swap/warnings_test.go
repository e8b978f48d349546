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

package swap

import (
	"math/rand/v2"
	"regexp"
	"strings"
	"testing"
)

// expectMatch fails unless the regular expression matches. An empty one requires an empty text.
func expectMatch(t *testing.T, text, want string) {
	t.Helper()
	if !regexp.MustCompile(want).MatchString(text) || (want == "" && text != "") {
		t.Errorf("got %q, want %q", text, want)
	}
}

func TestDNSNames(t *testing.T) {
	for name, tc := range map[string]struct {
		scenario    scenario
		wantWarning string
		wantDrain   bool
	}{
		"only DNS names": {
			scenario:    scenario{replicas: 2, hasHeadlessService: true},
			wantWarning: `pod web-0 is not drained, and no other pod can serve its DNS name web-0\.members`,
		},
		"a DNS name and another Service": {
			scenario:    scenario{replicas: 2, hasHeadlessService: true, hasService: true},
			wantWarning: `the DNS name web-0\.members does not resolve while pod web-0 is drained.*--skip-placeholders=drain`,
			wantDrain:   true,
		},
		"the only endpoint": {
			scenario:    scenario{replicas: 1, hasHeadlessService: true, hasService: true},
			wantWarning: "only serving endpoint of Service members, web",
		},
		"no DNS name": {scenario: scenario{replicas: 2, hasService: true}, wantDrain: true},
	} {
		t.Run(name, func(t *testing.T) {
			s := tc.scenario
			s.method, s.image, s.maxConcurrency = Restart, goodImage, 1
			j := newJudge(t, &s, rand.New(rand.NewPCG(0, 0)))

			status := j.run()

			expectMatch(t, strings.Join(status.Warnings, "\n"), tc.wantWarning)
			if wasDrained := j.drains > 0; wasDrained != tc.wantDrain || status.Err != nil || len(j.violations) > 0 {
				t.Errorf("got %d drains, the error %v and the violations %q, want a drain: %t", j.drains, status.Err, j.violations, tc.wantDrain)
			}
		})
	}
}

// The sidecar has the shape of Istio's. The model reports a violation if the application restarts.
func TestRollbackOfAStuckSidecar(t *testing.T) {
	const rolledBack = "rolled back to container proxy with image old"
	for name, tc := range map[string]struct {
		image                    string
		skipsPull, waits         bool
		wantWarning, wantMessage string
	}{
		"startup probe": {image: unreadyImage, wantMessage: rolledBack + "$"},
		"crash loop":    {image: crashImage, wantMessage: rolledBack + "$"},
		"failed pull": {
			image: missingImage, skipsPull: true,
			wantWarning: "a rollback", wantMessage: "cannot start: ErrImagePull; " + rolledBack + "$",
		},
		"startup probe in a pod that is not dynamic": {
			image: unreadyImage, skipsPull: true, waits: true,
			wantWarning: "a rollback of container proxy can take up to 10m1s", wantMessage: rolledBack + ", which is not ready: .*startup probe",
		},
		"postStart hook": {image: hookImage, waits: true, wantMessage: rolledBack + ", which is not ready: .*postStart hook"},
	} {
		t.Run(name, func(t *testing.T) {
			j := newJudge(t, &scenario{
				method: Restart, image: tc.image, replicas: 1, maxConcurrency: 1, native: true, hasProbe: true, hasStartupProbe: true,
				hasLiveness: !tc.waits, livenessThroughProxy: !tc.waits, skipsPull: tc.skipsPull,
			}, rand.New(rand.NewPCG(0, 0)))

			status := j.run()

			var warnings string
			for _, warning := range status.Warnings {
				if !strings.HasPrefix(warning, "the liveness probe") {
					warnings += warning
				}
			}
			expectMatch(t, warnings, tc.wantWarning)
			expectMatch(t, status.Pods[0].Message, tc.wantMessage)
			if status.Err == nil || len(j.violations) > 0 {
				t.Errorf("got the error %v and the violations %q, want only an error", status.Err, j.violations)
			}
		})
	}
}
