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
	"errors"

	"k8s.io/apimachinery/pkg/types"
)

// ErrStartAbandoned is the cause with which the context of a start is cancelled when the container is not
// to be started any more, or not like this.
var ErrStartAbandoned = errors.New("container start was canceled")

// IsStartAbandoned returns whether the context is that of a start that was abandoned. What it made end
// has not failed.
func IsStartAbandoned(ctx context.Context) bool {
	return errors.Is(context.Cause(ctx), ErrStartAbandoned)
}

// BackgroundStarts is the part of a Runtime that starts containers of running pods without that the
// sync waits for what takes long. It serves speed alone.
type BackgroundStarts interface {
	// EndedStarts returns the results of the starts in the pod that have ended since its last sync,
	// which the next SyncPod will return.
	EndedStarts(podUID types.UID) PodSyncResult
	// HasStarts returns true if a start in the pod is in flight, or was since its last sync.
	HasStarts(podUID types.UID) bool
}
