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

package container

import (
	"time"

	"k8s.io/apimachinery/pkg/types"
)

// onDemandCache requests a relist instead of waiting for the next periodic one.
type onDemandCache struct {
	*cache
	requestRelist func(types.UID)
}

// NewOnDemandCache returns a pod cache that calls requestRelist whenever GetNewerThan must wait.
// requestRelist must not block. If it does nothing, the cache behaves like that of NewCache.
func NewOnDemandCache(requestRelist func(types.UID)) Cache {
	return &onDemandCache{cache: NewCache().(*cache), requestRelist: requestRelist}
}

// GetNewerThan implements Cache.
func (c *onDemandCache) GetNewerThan(id types.UID, minTime time.Time) (*PodStatus, error) {
	c.lock.RLock()
	mustWait := c.getIfNewerThan(id, minTime) == nil
	c.lock.RUnlock()
	if mustWait {
		c.requestRelist(id)
	}
	return c.cache.GetNewerThan(id, minTime)
}
