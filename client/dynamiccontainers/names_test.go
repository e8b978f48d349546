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
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/util/validation"
)

func TestGenerateName(t *testing.T) {
	pod := newPod("main")
	for _, prefix := range []string{"run-", strings.Repeat("a", 100)} {
		name := GenerateName(pod, prefix)
		if errs := validation.IsDNS1123Label(name); len(errs) > 0 {
			t.Errorf("%s is not a valid container name: %v", name, errs)
		}
		if want := prefix[:min(len(prefix), 20)]; !strings.HasPrefix(name, want) {
			t.Errorf("%s does not begin with %s", name, want)
		}
		if again := GenerateName(pod, prefix); again == name {
			t.Errorf("got %s twice", name)
		}
	}
}
