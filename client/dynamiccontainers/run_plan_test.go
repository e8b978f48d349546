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

package dynamiccontainers

import (
	"fmt"
	"io"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	v1 "k8s.io/api/core/v1"

	"dynamic-containers/client/internal/stdio"
)

func TestPlansFor(t *testing.T) {
	restarting := v1.Container{RestartPolicy: new(v1.ContainerRestartPolicyOnFailure)}
	for name, tc := range map[string]struct {
		cmd Command
		// is138 is true for a cluster without kubelet-hold.
		is138 bool
		// want has each plan's streams, holder, temporary mode and ending, and its next plans' indexes.
		want []string
	}{
		"no streams":       {cmd: Command{Streams: StreamsAuto}, want: []string{"none,,logged,discard"}},
		"no streams, kept": {cmd: Command{Keep: true, Retain: true}, want: []string{"none,,,keep"}},
		"logs":             {cmd: Command{Stdout: io.Discard, Streams: StreamsLogs, Retain: true}, want: []string{"logs,,logged,retain"}},
		"default": {cmd: Command{Stdout: io.Discard}, want: []string{
			"exact,/dev/kubelet-hold,attached,discard,relayed; logs required: 2; relay unavailable: 1; holder unusable: 3",
			"exact,/dev/kubelet-hold,attached,discard; logs required: 2; holder unusable: 3",
			"exact,/dev/kubelet-hold,logged,discard; holder unusable: 4",
			"exact,/bin/sh,attached,discard; logs required: 4",
			"exact,/bin/sh,logged,discard",
		}},
		"auto": {cmd: Command{Stdout: io.Discard, Streams: StreamsAuto}, want: []string{
			"exact,/dev/kubelet-hold,attached,discard,relayed; logs required: 2; relay unavailable: 1; holder unusable: 3; exact impossible: 5",
			"exact,/dev/kubelet-hold,attached,discard; logs required: 2; holder unusable: 3; exact impossible: 5",
			"exact,/dev/kubelet-hold,logged,discard; holder unusable: 4; exact impossible: 5",
			"exact,/bin/sh,attached,discard; logs required: 4; holder unusable: 5; exact impossible: 5",
			"exact,/bin/sh,logged,discard; holder unusable: 5; exact impossible: 5",
			"logs,,logged,discard",
		}},
		"retained": {cmd: Command{Stdout: io.Discard, Retain: true}, want: []string{
			"exact,/dev/kubelet-hold,logged,retain; holder unusable: 1",
			"exact,/bin/sh,logged,retain",
		}},
		"Kubernetes 1.38": {cmd: Command{Stdout: io.Discard}, is138: true, want: []string{
			"exact,/bin/sh,attached,discard; logs required: 1",
			"exact,/bin/sh,logged,discard",
		}},
		"restarts": {cmd: Command{Stdout: io.Discard, Container: restarting}, is138: true, want: []string{"exact,/bin/sh,logged,discard"}},
		"kept":     {cmd: Command{Stdout: io.Discard, Keep: true}, is138: true, want: []string{"exact,/bin/sh,,keep"}},
		"invalid":  {cmd: Command{Streams: "all"}},
	} {
		t.Run(name, func(t *testing.T) {
			plans, err := plansFor(&tc.cmd, func() []stdio.Holder {
				if tc.is138 {
					return []stdio.Holder{stdio.Shell}
				}
				return []stdio.Holder{stdio.Program, stdio.Shell}
			})
			var got []string
			for _, p := range plans {
				text := fmt.Sprintf("%s,%s,%s,%s", p.streams, p.holder, p.temporary, p.ending)
				if p.isRelayed {
					text += ",relayed"
				}
				for _, o := range []obstacle{logsRequired, relayUnavailable, holderUnusable, exactImpossible} {
					if next, ok := p.next[o]; ok {
						text += fmt.Sprintf("; %s: %d", o, slices.Index(plans, next))
					}
				}
				got = append(got, text)
			}
			if diff := cmp.Diff(tc.want, got); diff != "" || (err != nil) != (tc.want == nil) {
				t.Errorf("got error %v and unexpected plans (-want +got):\n%s", err, diff)
			}
		})
	}
}
