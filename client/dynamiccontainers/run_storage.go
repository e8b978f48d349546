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

package dynamiccontainers

import (
	"bytes"
	"fmt"
	"io"
	"sync"
	"sync/atomic"

	resourcehelper "k8s.io/component-helpers/resource"
)

// logPrefixSize is about the size of the time and the stream name before each line of a log.
const logPrefixSize = 40

// warnAboutLargeOutput wraps the command's writers, so that Run warns once if the output passes a
// quarter of the pod's ephemeral-storage limit. The runtime also writes all output to the
// container's logs, which count toward that limit.
func (r *run) warnAboutLargeOutput() {
	limits := resourcehelper.PodLimits(r.pod, resourcehelper.PodResourcesOptions{})
	limit := limits.StorageEphemeral()
	if limit.IsZero() {
		return
	}
	warning := fmt.Errorf("the node also logs this output, and those logs have passed a quarter of the ephemeral-storage limit of pod %s (%v), "+
		"so the kubelet can evict the pod; for large output, add a container, and use kubectl exec or kubectl cp", r.pod.Name, limit)
	meter := &outputMeter{threshold: limit.Value() / 4, onExceeded: sync.OnceFunc(func() { r.warn(warning) })}
	r.cmd.Stdout = io.MultiWriter(r.cmd.Stdout, meter)
	r.cmd.Stderr = io.MultiWriter(r.cmd.Stderr, meter)
}

// outputMeter estimates the size of the logs, and calls onExceeded for each write beyond the
// threshold.
type outputMeter struct {
	threshold  int64
	onExceeded func()
	total      atomic.Int64
}

func (m *outputMeter) Write(data []byte) (int, error) {
	size := len(data) + logPrefixSize*bytes.Count(data, []byte{'\n'})
	if m.total.Add(int64(size)) > m.threshold {
		m.onExceeded()
	}
	return len(data), nil
}
