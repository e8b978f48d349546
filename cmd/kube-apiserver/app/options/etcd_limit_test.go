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

package options

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestEtcdLimitFlag(t *testing.T) {
	const flag = "--dynamic-containers-etcd-limit-percent"
	for name, tc := range map[string]struct {
		args      []string
		want      int
		isInvalid bool
	}{
		"default":   {want: 70},
		"disabled":  {args: []string{flag + "=0"}, want: 0},
		"maximum":   {args: []string{flag + "=100"}, want: 100},
		"too large": {args: []string{flag + "=101"}, want: 101, isInvalid: true},
		"negative":  {args: []string{flag + "=-1"}, want: -1, isInvalid: true},
	} {
		t.Run(name, func(t *testing.T) {
			s := NewServerRunOptions()
			flags := s.Flags()
			require.NoError(t, flags.FlagSet("misc").Parse(tc.args))
			assert.Equal(t, tc.want, s.DynamicContainersEtcdLimitPercent)
			errs := validateEtcdLimit(s.DynamicContainersEtcdLimitPercent)
			if !tc.isInvalid {
				assert.Empty(t, errs)
				return
			}
			require.Len(t, errs, 1)
			assert.ErrorContains(t, errs[0], flag)
		})
	}
}
