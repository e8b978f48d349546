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

package dynamicmodel

import (
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"

	v1 "k8s.io/api/core/v1"
)

// maxEphemeralContainers limits the ephemeral containers per pod, because they cannot be removed.
const maxEphemeralContainers = 3

// addEphemeral adds an ephemeral container that keeps running, or waiting for its image, until the
// pod terminates.
func (m *machine) addEphemeral(r *rand.Rand, p *pod) error {
	if len(p.containers)-len(p.regularContainers()) >= maxEphemeralContainers {
		return nil
	}
	kind := []string{"quick", "hanging-pull"}[r.IntN(2)]
	if p.inNewSandbox {
		kind = "quick"
	}
	c := m.newContainer("", kind)
	c.isEphemeral = true
	spec := c.spec(0)
	spec.Resources = v1.ResourceRequirements{}
	err := m.patch(p, map[string]any{"spec": map[string]any{
		"ephemeralContainers": []v1.EphemeralContainer{{EphemeralContainerCommon: v1.EphemeralContainerCommon(spec)}},
	}}, "ephemeralcontainers")
	m.log(p, "add ephemeral container %s (%s): %v", c.name, c.behavior, err)
	if err == nil {
		p.containers = append(p.containers, c)
	}
	return err
}

// hangingRegistry returns the address of a registry that never responds to image requests.
var hangingRegistry = sync.OnceValue(func() string {
	return strings.TrimPrefix(httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/v2/" {
			<-r.Context().Done()
		}
	})).URL, "http://")
})
