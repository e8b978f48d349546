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

package main

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestSummary(t *testing.T) {
	r := testReport()
	r.measure("plain", "CRI start_container", 1, "per cycle")
	r.measure("plain", "CRI list_containers", 4.5, "per cycle")
	r.measure("plain", "relists", 3, "per cycle")
	r.measure("other", "CRI start_container", 100, "per cycle")
	r.measure("plain", cpuAboveIdle("kubelet"), 50, "ms/cycle")
	r.measure("plain", cpuAboveIdle(runtimeProcesses), 120, "ms/cycle")
	r.measure("plain", statusUpdates, 2, "per cycle")
	r.measure("plain", etcdGrowth, 3000, "bytes/cycle")
	r.summarizeLatency("Remove", "plain", opRemove, milestoneTerminated)
	r.summarizeLoad("Load", "plain")

	// The API server was not measured, so it has no row.
	assert.Equal(t, `BenchmarkRemove 1 0.061 sec/op
BenchmarkLoad 1 0.082 sec/op
BenchmarkLoad/kubelet 1 0.05 cpu-sec/op
BenchmarkLoad/runtime 1 0.12 cpu-sec/op
BenchmarkLoad/kubelet+runtime 1 0.17 cpu-sec/op
BenchmarkLoad 1 5.5 runtime-calls/op
BenchmarkLoad 1 2 status-updates/op
BenchmarkLoad 1 3000 etcd-B/op
`, r.summaryForBenchstat())
	assert.Equal(t, `Remove                  61.0 ms
Load                    82.0 ms
Load/kubelet            50.0 ms of CPU time per cycle
Load/runtime           120.0 ms of CPU time per cycle
Load/kubelet+runtime   170.0 ms of CPU time per cycle
Load                     5.5 runtime calls per cycle
Load                     2.0 status updates per cycle
Load                     3.0 KB in etcd per cycle
Note: kubelet metrics are unavailable: forbidden
`, r.summaryTable())
}
