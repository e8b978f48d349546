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
	"context"
	"fmt"
	"io"
	"sync"
	"sync/atomic"

	v1 "k8s.io/api/core/v1"
	resourcehelper "k8s.io/component-helpers/resource"
)

// logPrefixSize is about the size of the time and the stream name before each line of a log.
const logPrefixSize = 40

// meteredOutputs returns the command's writers. They warn once if the output passes a quarter of
// the pod's ephemeral-storage limit, and the node logs it. Logs count toward that limit.
func (a *attempt) meteredOutputs(ctx context.Context) (stdout, stderr io.Writer) {
	limits := resourcehelper.PodLimits(a.pod, resourcehelper.PodResourcesOptions{})
	limit := limits.StorageEphemeral()
	if limit.IsZero() {
		return a.cmd.Stdout, a.cmd.Stderr
	}
	warning := fmt.Errorf("the node also logs this output, and those logs have passed a quarter of the ephemeral-storage limit of pod %s (%v), "+
		"so the kubelet can evict the pod; for large output, use exact streams without retaining the logs, on a node with temporary containers, or else kubectl exec", a.pod.Name, limit)
	pod := a.pod
	meter := &outputMeter{threshold: limit.Value() / 4, onExceeded: sync.OnceFunc(func() {
		if a.isLogged(ctx, pod) {
			a.warn(warning)
		}
	})}
	return io.MultiWriter(a.cmd.Stdout, meter), io.MultiWriter(a.cmd.Stderr, meter)
}

// isLogged returns true unless the node discards the output of the running command. A node without
// temporary containers ignores that request, so isLogged asks the node.
func (a *attempt) isLogged(ctx context.Context, pod *v1.Pod) bool {
	if a.plan.temporary != temporaryAttached {
		return true
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	options := &v1.PodLogOptions{Container: a.container.Name, LimitBytes: new(int64(1))}
	logs, err := a.client.Pods.Pods(pod.Namespace).GetLogs(pod.Name, options).DoRaw(ctx)
	return err == nil && len(logs) > 0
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
