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

package container

import (
	"context"

	v1 "k8s.io/api/core/v1"
	"k8s.io/klog/v2"
)

type operationLogKey struct{}

// operationLogInfo identifies the operation that a context belongs to.
type operationLogInfo struct {
	operations    *Operations
	pod           klog.ObjectRef
	containerName string
}

// WithOperationLogger returns a context for an operation on the named container. See
// OperationLogger.
func WithOperationLogger(ctx context.Context, ops *Operations, pod *v1.Pod, containerName string) context.Context {
	return context.WithValue(ctx, operationLogKey{}, operationLogInfo{
		operations:    ops,
		pod:           klog.KObj(pod),
		containerName: containerName,
	})
}

// OperationLogger returns the logger for the progress of the operation that ctx belongs to, with
// the keys "pod" and "containerName". The operations of a dynamic pod run concurrently, so each
// must say what it waits for. For any other pod or context, the logger discards all messages.
func OperationLogger(ctx context.Context) klog.Logger {
	info, ok := ctx.Value(operationLogKey{}).(operationLogInfo)
	if !ok || !info.operations.IsDetached() {
		return klog.Logger{}
	}
	return klog.FromContext(ctx).WithValues("pod", info.pod, "containerName", info.containerName)
}
