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

package projected

import (
	v1 "k8s.io/api/core/v1"
	"k8s.io/kubernetes/pkg/securitycontext"
	"k8s.io/kubernetes/pkg/volume"
	volumeutil "k8s.io/kubernetes/pkg/volume/util"
)

// IsSetUpFor returns false if the volume must be set up again before the container can read all of
// its files. This is the case if a projected volume was set up while all containers ran as a single
// user, and the given container does not run as that user. It returns true for other volume types.
func IsSetUpFor(mounter volume.Mounter, pod *v1.Pod, container *v1.Container) bool {
	m, ok := mounter.(*projectedVolumeMounter)
	if !ok {
		return true
	}
	user := volumeutil.FsUserFrom(m.pod)
	if user == nil {
		return true
	}
	runAsUser, ok := securitycontext.DetermineEffectiveRunAsUser(pod, container)
	return ok && *runAsUser == *user
}
