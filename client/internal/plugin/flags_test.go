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

package plugin

import (
	"testing"
	"time"

	"k8s.io/cli-runtime/pkg/genericiooptions"
)

func TestDurationsInSeconds(t *testing.T) {
	for _, tc := range []struct {
		flag, value string
		want        time.Duration
		wantErr     string
	}{
		{flag: "time-limit", value: "90", want: 90 * time.Second},
		{flag: "time-limit", value: "1m", want: time.Minute},
		{flag: "time-limit", value: "0"},
		{flag: "time-limit", value: "-1", wantErr: "cannot be negative"},
		{flag: "time-limit", value: "", wantErr: "a whole number of seconds or a duration"},
		{flag: "time-limit", value: "99999999999", wantErr: "a whole number of seconds or a duration"},
		{flag: "grace-period", value: "5", want: 5 * time.Second},
		{flag: "grace-period", value: "0", want: time.Nanosecond},
	} {
		flags := NewCmdRun(nil, genericiooptions.NewTestIOStreamsDiscard()).Flags()
		err := flags.Set(tc.flag, tc.value)
		got, _ := time.ParseDuration(flags.Lookup(tc.flag).Value.String())
		if got != tc.want || !matchesError(err, tc.wantErr) {
			t.Errorf("--%s=%s: got %v and error %v, want %v and %q", tc.flag, tc.value, got, err, tc.want, tc.wantErr)
		}
	}
}
