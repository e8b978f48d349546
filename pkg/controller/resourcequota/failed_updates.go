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
	utilfeature "k8s.io/apiserver/pkg/util/feature"
	"k8s.io/klog/v2"
	"k8s.io/kubernetes/pkg/features"
)

// settleTime must exceed the time from when admission charges a request until the controller sees
// the stored object.
const settleTime = 2 * time.Second

// recalculateOnceSettled recalculates the usage of a quota after the quota has stopped changing.
// Admission also charges the updates of pods/dynamic that then fail with a conflict, and no other
// event releases those charges. An earlier recalculation could release the charges of requests that
// are still in progress.
func (rq *Controller) recalculateOnceSettled(logger klog.Logger, old, cur *v1.ResourceQuota) {
	if !utilfeature.DefaultFeatureGate.Enabled(features.DynamicContainers) || old.ResourceVersion == cur.ResourceVersion {
		return
	}
	time.AfterFunc(settleTime, func() {
		latest, err := rq.rqLister.ResourceQuotas(cur.Namespace).Get(cur.Name)
		if err == nil && latest.ResourceVersion == cur.ResourceVersion {
			rq.enqueueResourceQuota(logger, latest)
		}
	})
}
