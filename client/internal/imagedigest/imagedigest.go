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

// Package imagedigest finds the digest that gives a new container the image of an existing one.
package imagedigest

import (
	_ "crypto/sha256" // A digest parses only if its algorithm is linked.
	"strings"

	"github.com/distribution/reference"

	v1 "k8s.io/api/core/v1"
)

// ToPin returns the digest to append to the container's image, or "" if that is unnecessary or
// impossible. With the pull policy Always, the kubelet would pull the tag again, which may have
// moved to another release.
func ToPin(c *v1.Container, status *v1.ContainerStatus) string {
	if c.ImagePullPolicy != v1.PullAlways || strings.Contains(c.Image, "@") {
		return ""
	}
	image, err := reference.ParseNormalizedNamed(c.Image)
	if err != nil {
		return ""
	}
	// An image ID without a repository digest cannot be pulled. cri-dockerd adds the prefix.
	id, err := reference.ParseNormalizedNamed(strings.TrimPrefix(status.ImageID, "docker-pullable://"))
	pulled, hasDigest := id.(reference.Canonical)
	if err != nil || !hasDigest {
		return ""
	}
	// The node can know the image from another repository. CRI-O can resolve a short name in any
	// registry.
	if !strings.HasSuffix("/"+pulled.Name(), "/"+reference.FamiliarName(image)) {
		return ""
	}
	return pulled.Digest().String()
}
