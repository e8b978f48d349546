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
	"errors"
	"io"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/cli-runtime/pkg/genericiooptions"
	clienttesting "k8s.io/client-go/testing"

	"dynamic-containers/client/dynamiccontainers"
)

// TestLostResponse validates that a command runs once if the connection is lost, whether or not the
// API server persisted the update. It must not take another container for its own.
func TestLostResponse(t *testing.T) {
	run := func(t *testing.T, options updateOptions) error {
		o := NewRunOptions(options.IOStreams)
		o.updateOptions = options
		o.Streams = dynamiccontainers.StreamsLogs
		o.Container = &corev1.Container{Name: "new", Image: "image"}
		return o.Run(t.Context())
	}
	for name, tc := range map[string]struct {
		containers           []string
		command              func(*testing.T, updateOptions) error
		persisted, wantError bool
		want                 string // A regular expression.
	}{
		"run":                       {containers: []string{"main"}, command: run, persisted: true, want: "main"},
		"run, not persisted":        {containers: []string{"main"}, command: run, want: "main"},
		"run with an existing name": {containers: []string{"main", "new"}, command: run, want: "main new", wantError: true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				node := newFakeNode(t, newPod(tc.containers...), running, exited(0))
				first := true
				node.PrependReactor("patch", "pods", func(action clienttesting.Action) (bool, runtime.Object, error) {
					if !first {
						return false, nil, nil
					}
					first = false
					if tc.persisted {
						if _, _, err := clienttesting.ObjectReaction(node.Tracker())(action); err != nil {
							t.Error(err)
						}
					}
					return true, nil, io.ErrUnexpectedEOF
				})
				streams, _, _, errOut := genericiooptions.NewTestIOStreams()
				if err := tc.command(t, node.options(streams)); errors.Is(err, io.ErrUnexpectedEOF) != tc.wantError || (err != nil) != tc.wantError {
					t.Errorf("got error %v", err)
				}
				if got := strings.Join(node.containers(), " "); !regexp.MustCompile("^" + tc.want + "$").MatchString(got) {
					t.Errorf("the pod has containers %s, want %s", got, tc.want)
				}
				if errOut.String() != "" {
					t.Errorf("got warnings %q", errOut)
				}
			})
		})
	}
}
