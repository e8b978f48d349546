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

// Package apiserver tells this project's API server from that of Kubernetes 1.38.
package apiserver

import (
	"context"
	"fmt"

	"k8s.io/apimachinery/pkg/util/version"
	"k8s.io/client-go/discovery"
)

// Identity describes an API server.
type Identity struct {
	// Release is the major and minor version, and GitVersion the full one.
	Release    *version.Version
	GitVersion string
}

// Identify gets the API server's version.
func Identify(ctx context.Context, client discovery.ServerVersionInterfaceWithContext) (Identity, error) {
	info, err := client.ServerVersionWithContext(ctx)
	if err != nil {
		return Identity{}, err
	}
	release, err := version.ParseMajorMinor(info.Major + "." + info.Minor)
	if err != nil {
		return Identity{}, fmt.Errorf("parsing the version of the API server: %w", err)
	}
	return Identity{Release: release, GitVersion: info.GitVersion}, nil
}

// IsPatched returns true if pods/dynamic, provided that it is served, is this project's. Upstream
// has no such subresource before Kubernetes 1.38.
//
// A fork can have any version suffix. Discovery does not identify the API server either, because
// the patched one can disable pods/allocated.
func (i Identity) IsPatched() bool {
	return i.Release.LessThan(version.MajorMinor(1, 38))
}
