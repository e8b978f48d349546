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

	v1 "k8s.io/api/core/v1"
)

// probe ends the drain after the readiness probes have had the time to fail (U3).
func (u *upgrade) probe() *v1.Pod {
	current, drainer := u.record.current(u.pod), findPlaceholder(u.pod, drain)
	if err := u.healthError(current); err != nil {
		return u.fail(err)
	}
	if drainer == nil {
		return u.edit().save(Verifying)
	}
	duration := readinessTime(u.pod, current.Name, u.watched())
	u.watchHealth(true, fmt.Sprintf("verifying for %v that the pod stays healthy, while it is drained", duration))
	if !u.progress.goal.hasReached(duration, u.now) {
		return nil
	}
	e := u.edit()
	e.record.Probed = true
	e.remove(drainer)
	return e.save(Verifying)
}

// verify completes the upgrade after the pod has stayed healthy under traffic (U3).
func (u *upgrade) verify() *v1.Pod {
	p, current := u.progress, u.record.current(u.pod)
	if err := u.healthError(current); err != nil {
		return u.fail(err)
	}
	duration := u.servingTime(u.pod, current.Name, u.watched())
	if !u.record.Probed {
		duration = max(duration, readinessTime(u.pod, current.Name, u.watched()))
	}
	isBack := u.isBackInService()
	u.watchHealth(isBack, fmt.Sprintf("verifying for %v that the pod stays healthy", duration))
	if !isBack && u.hasTimedOut(duration) {
		return u.fail(u.timeoutError())
	}
	if !p.goal.hasReached(duration, u.now) {
		return nil
	}
	return u.finish(current)
}

// finish returns the last update of a successful upgrade.
func (u *upgrade) finish(current *v1.Container) *v1.Pod {
	u.progress.upgraded = current.Name
	u.progress.attempts = u.record.Attempts
	return u.edit().clear()
}
