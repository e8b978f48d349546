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

package swap

import (
	"fmt"

	"dynamic-containers/client/dynamiccontainers"
)

// While etcd is near its quota, the API server rejects each update that raises the number of
// containers, and its dry run. Only the first update of an upgrade does that, so a pod waits before
// its upgrade begins. A rollback omits its drain instead, as after any other rejection.

// noteThrottling returns true if the result is such a rejection for a waiting pod. The rejection
// says nothing about the pod, so the step is repeated.
func (u *upgrade) noteThrottling(r *result) bool {
	p := u.progress
	isThrottled := p.State == Waiting && dynamiccontainers.IsStorageNearQuota(r.err)
	p.throttled.observe(isThrottled, u.now)
	if !isThrottled {
		p.throttling = ""
		return false
	}
	if u.record != nil {
		// The step has taken over an interrupted upgrade, whose rollback must omit its drain.
		p.rejection = r.err
	}
	// The figures in the message change, and each change would be printed.
	if p.throttling == "" {
		p.throttling = "waiting, because the API server " + r.err.Error()
	}
	switch timeout := u.request.Timeout; {
	case u.request.DryRun:
		u.rollout.halt(r.err)
	case timeout > 0 && p.throttled.hasReached(timeout, u.now):
		u.rollout.halt(fmt.Errorf("timed out after %v: %w; to resume, run the command again", timeout, r.err))
	}
	return true
}
