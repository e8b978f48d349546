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

package resourcequota

import (
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/component-helpers/podcontainers"
)

// recheckDelay is the delay before the second quota recalculation. It must exceed the time from
// when quota admission charges a pod update until that update fails with a conflict.
const recheckDelay = 2 * time.Second

// recheckChangedContainers schedules a second quota recalculation if the event adds or removes
// containers. Admission charges every concurrent update, including updates that then fail with a
// conflict. Those charges may not be in the informer cache yet when the successful update is
// observed, and no later event triggers their release.
func (qm *QuotaMonitor) recheckChangedContainers(e *event) {
	oldPod, ok := e.oldObj.(*v1.Pod)
	if !ok {
		return
	}
	if newPod, ok := e.obj.(*v1.Pod); ok && podcontainers.Diff(newPod.Spec.Containers, oldPod.Spec.Containers).Any() {
		qm.resourceChanges.AddAfter(e, recheckDelay)
	}
}
