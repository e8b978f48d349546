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

package images

import (
	"context"
	"time"
)

// slowPullDelay is how long a pull must last to be reported. With the pull policy Always, every
// start pulls, and a report would cost a sync and a status update even if the image is present.
const slowPullDelay = time.Second

type slowPullKey struct{}

// ReportSlowPulls returns a context for pulls that call report with true after slowPullDelay, and
// then with false when they end. A pull includes its waits for a slot and for the rate limit.
func ReportSlowPulls(ctx context.Context, report func(isPulling bool)) context.Context {
	return context.WithValue(ctx, slowPullKey{}, report)
}

// watchPull implements ReportSlowPulls for one pull. The caller must call end after the pull.
func watchPull(ctx context.Context) (end func()) {
	report, ok := ctx.Value(slowPullKey{}).(func(bool))
	if !ok {
		return func() {}
	}
	reported := make(chan struct{})
	timer := time.AfterFunc(slowPullDelay, func() {
		report(true)
		close(reported)
	})
	return func() {
		if !timer.Stop() {
			<-reported
			report(false)
		}
	}
}
