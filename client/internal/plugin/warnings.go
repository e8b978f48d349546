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
	"context"
	"fmt"
	"strings"

	"k8s.io/client-go/rest"
)

// warningFilter drops the API server's advice about JSON merge patches, which the plugin never
// sends. It applies to any update that replaces all containers, as in a pod with one container.
type warningFilter struct {
	next rest.WarningHandler
}

// HandleWarningHeaderWithContext implements rest.WarningHandlerWithContext. A warning has only a
// text, which TestDynamicStrategyWarningsOnUpdate in pkg/registry/core/pod pins.
func (f warningFilter) HandleWarningHeaderWithContext(_ context.Context, code int, agent, text string) {
	if !strings.HasPrefix(text, "spec.containers: this update removes every existing container") {
		f.next.HandleWarningHeader(code, agent, text)
	}
}

func (o *updateOptions) warn(format string, args ...any) {
	fmt.Fprintf(o.ErrOut, "warning: "+format+"\n", args...) //nolint:errcheck
}
