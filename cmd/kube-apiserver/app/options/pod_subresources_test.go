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
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/spf13/pflag"
)

func TestDisablePodSubresourcesFlag(t *testing.T) {
	tests := map[string]struct {
		args []string
		want []string
		// wantErrs has a substring of each expected validation error.
		wantErrs []string
	}{
		"nothing is disabled by default": {},
		"an empty value disables nothing": {
			args: []string{"--disable-pod-subresources="},
			want: []string{},
		},
		"one subresource": {
			args: []string{"--disable-pod-subresources=dynamic"},
			want: []string{"dynamic"},
		},
		"all optional subresources in repeated flags": {
			args: []string{
				"--disable-pod-subresources=dynamic,allocated,resize,ephemeralcontainers",
				"--disable-pod-subresources=exec,attach,portforward,proxy,log,eviction",
			},
			want: []string{"dynamic", "allocated", "resize", "ephemeralcontainers", "exec", "attach", "portforward", "proxy", "log", "eviction"},
		},
		"required subresources": {
			args: []string{"--disable-pod-subresources=status,dynamic,binding"},
			want: []string{"status", "dynamic", "binding"},
			wantErrs: []string{
				`"status" cannot be disabled: kubelets use it to report`,
				`"binding" cannot be disabled: the scheduler uses it to assign`,
			},
		},
		"qualified, misspelled and empty names": {
			args: []string{"--disable-pod-subresources=pods/exec,Dynamic,"},
			want: []string{"pods/exec", "Dynamic", ""},
			wantErrs: []string{
				`"pods/exec" is not a pod subresource; valid values: allocated, attach, dynamic, ephemeralcontainers, eviction, exec, log, portforward, proxy, resize`,
				`"Dynamic" is not a pod subresource`,
				`"" is not a pod subresource`,
			},
		},
	}
	for name, tc := range tests {
		t.Run(name, func(t *testing.T) {
			s := NewServerRunOptions()
			fs := pflag.NewFlagSet(name, pflag.ContinueOnError)
			for _, f := range s.Flags().FlagSets {
				fs.AddFlagSet(f)
			}
			if err := fs.Parse(tc.args); err != nil {
				t.Fatal(err)
			}
			if diff := cmp.Diff(tc.want, s.DisabledPodSubresources); diff != "" {
				t.Errorf("unexpected subresources (-want +got):\n%s", diff)
			}
			errs := validateDisabledPodSubresources(s.DisabledPodSubresources)
			if len(errs) != len(tc.wantErrs) {
				t.Fatalf("want %d errors, got %v", len(tc.wantErrs), errs)
			}
			for i, want := range tc.wantErrs {
				if !strings.Contains(errs[i].Error(), want) {
					t.Errorf("want an error containing %q, got %q", want, errs[i])
				}
			}
		})
	}
}

// The flag's validation must be wired into CompletedOptions.Validate.
func TestValidateDisablePodSubresources(t *testing.T) {
	for subresource, want := range map[string]bool{"dynamic": false, "status": true} {
		s := NewServerRunOptions()
		s.SecureServing.ServerCert.CertDirectory = t.TempDir()
		s.DisabledPodSubresources = []string{subresource}
		completed, err := s.Complete(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		got := false
		for _, err := range completed.Validate() {
			got = got || strings.Contains(err.Error(), "--disable-pod-subresources")
		}
		if got != want {
			t.Errorf("%s: want an error: %v, got %v", subresource, want, completed.Validate())
		}
	}
}
