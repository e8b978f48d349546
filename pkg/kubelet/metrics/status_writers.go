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

package metrics

import "k8s.io/component-base/metrics"

// DynamicPodStatusWaitDuration tracks the time in seconds that a status of a dynamically updated
// pod waits for a status writer and for the writers' rate limit.
var DynamicPodStatusWaitDuration = metrics.NewHistogram(
	&metrics.HistogramOpts{
		Subsystem:      KubeletSubsystem,
		Name:           "dynamic_pod_status_wait_duration_seconds",
		Help:           "Duration in seconds that a status update of a pod with the DynamicallyUpdated condition waits for a status writer and for the rate limit. Excludes the requests to the API server.",
		Buckets:        []float64{0.005, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10, 30},
		StabilityLevel: metrics.ALPHA,
	},
)
