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

package apiserver

import (
	"context"
	"time"

	"k8s.io/apimachinery/pkg/version"
	"k8s.io/client-go/discovery"
)

// versionTimeout ends a request that a proxy never answers.
const versionTimeout = 10 * time.Second

// CacheVersion returns a client that requests the version only until it has an answer.
func CacheVersion(client discovery.ServerVersionInterfaceWithContext) discovery.ServerVersionInterfaceWithContext {
	return &cachedVersion{client: client, asking: make(chan struct{}, 1)}
}

type cachedVersion struct {
	client discovery.ServerVersionInterfaceWithContext
	// asking is a mutex for info, for which a caller can stop waiting.
	asking chan struct{}
	info   *version.Info
}

func (c *cachedVersion) ServerVersionWithContext(ctx context.Context) (*version.Info, error) {
	ctx, cancel := context.WithTimeout(ctx, versionTimeout)
	defer cancel()
	select {
	case c.asking <- struct{}{}:
		defer func() { <-c.asking }()
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
	if c.info == nil {
		info, err := c.client.ServerVersionWithContext(ctx)
		if err != nil {
			return nil, err
		}
		c.info = info
	}
	return c.info, nil
}
