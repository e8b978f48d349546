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

package kuberuntime

import (
	"context"

	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
	"k8s.io/kubernetes/pkg/kubelet/operations"
)

func logOperationBegin(ctx context.Context, operation *kubecontainer.ContainerOperation) {
	logger := kubecontainer.OperationLogger(ctx)
	switch operation.Action {
	case kubecontainer.StartContainer:
		logger.V(3).Info("Starting container", "image", operation.Container.Image, "containerGeneration", operation.Generation)
	case kubecontainer.KillContainer:
		logger.V(3).Info("Stopping container", "containerID", operation.ContainerID.String(), "removed", operation.Container == nil)
	case kubecontainer.RemoveContainer:
		logger.V(3).Info("Deleting removed container and its logs", "containerID", operation.ContainerID.String())
	}
}

// logOperationEnd logs the result of an operation. previous is the error of the attempt that the
// operation retries, or nil.
func logOperationEnd(ctx context.Context, operation *kubecontainer.ContainerOperation, previous error) {
	logger := kubecontainer.OperationLogger(ctx)
	switch {
	case operations.IsCanceled(ctx):
		logger.V(4).Info("Container operation was canceled", "action", operation.Action, "reason", context.Cause(ctx))
	case operation.Result.Error == nil:
		logger.V(4).Info("Container operation succeeded", "action", operation.Action)
	case isRepeatedFailure(operation, previous):
		// A pod can have hundreds of added containers that cannot start.
		logger.V(4).Info("Container operation failed again", "action", operation.Action, "err", operation.Result.Error)
	default:
		logger.Error(operation.Result.Error, "Container operation failed", "action", operation.Action, "containerMessage", operation.Result.Message)
	}
}
