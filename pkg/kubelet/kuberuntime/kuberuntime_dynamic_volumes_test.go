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

package kuberuntime

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	internalapi "k8s.io/cri-api/pkg/apis"
	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"
)

// slowCreations is a runtime in which CreateContainer takes one second.
type slowCreations struct {
	internalapi.RuntimeService
}

func (slowCreations) CreateContainer(context.Context, string, *runtimeapi.ContainerConfig, *runtimeapi.PodSandboxConfig) (string, error) {
	time.Sleep(time.Second)
	return "", nil
}

func TestImageVolumesAreMountedSerially(t *testing.T) {
	for name, tc := range map[string]struct {
		image     *runtimeapi.ImageSpec
		sandboxes []string
		want      time.Duration
	}{
		"image volumes in one sandbox":   {image: &runtimeapi.ImageSpec{}, sandboxes: []string{"a", "a"}, want: 2 * time.Second},
		"image volumes in two sandboxes": {image: &runtimeapi.ImageSpec{}, sandboxes: []string{"a", "b"}, want: time.Second},
		"other volumes":                  {sandboxes: []string{"a", "a"}, want: time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m := &kubeGenericRuntimeManager{runtimeService: slowCreations{}}
				began := time.Now()
				var wg sync.WaitGroup
				for _, sandbox := range tc.sandboxes {
					wg.Go(func() {
						_, _ = m.createContainer(t.Context(), sandbox, &runtimeapi.ContainerConfig{Mounts: []*runtimeapi.Mount{{Image: tc.image}}}, nil)
					})
				}
				wg.Wait()
				assert.Equal(t, tc.want, time.Since(began))
			})
		})
	}
}
