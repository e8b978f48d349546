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
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"k8s.io/cli-runtime/pkg/genericiooptions"
)

func TestUnknownOutputFormatIsRejectedBeforeUpdate(t *testing.T) {
	o := newUpdateOptions(genericiooptions.NewTestIOStreamsDiscard(), 0)
	cmd := &cobra.Command{}
	o.addOutputFlags(cmd)
	if err := cmd.Flags().Set("output", "bogus"); err != nil {
		t.Fatal(err)
	}
	if err := o.completeOutput(cmd); err == nil || !strings.Contains(err.Error(), "bogus") {
		t.Errorf("got error %v", err)
	}
}
