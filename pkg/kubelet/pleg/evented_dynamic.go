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

package pleg

import (
	"context"
	"errors"
	"io"
	"math"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/wait"
	internalapi "k8s.io/cri-api/pkg/apis"
	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"
	"k8s.io/klog/v2"
)

// maxReconnectDelay limits how long exits wait for the periodic relist after a runtime restart.
const maxReconnectDelay = 30 * time.Second

// NewSelectiveEventedPLEG returns an EventedPLEG that requests relists only for the selected pods,
// and that keeps running across restarts of the runtime. It opens no stream until Subscribe.
func NewSelectiveEventedPLEG(runtimeService internalapi.RuntimeService, relister podRelister, isSelected func(types.UID) bool) *EventedPLEG {
	subscribed := make(chan struct{})
	runtime := reconnectingRuntime{runtimeService, subscribed, sync.OnceFunc(func() { close(subscribed) })}
	return NewEventedPLEG(runtime, selectiveRelister{relister, isSelected}, 1)
}

// Subscribe lets a PLEG from NewSelectiveEventedPLEG open its stream. It does nothing if e is nil.
//
// If a subscribed kubelet is suspended, as in a debugger, containerd blocks after about 100 events
// until the kubelet resumes.
func (e *EventedPLEG) Subscribe() {
	if e == nil {
		return
	}
	if runtime, ok := e.runtimeService.(reconnectingRuntime); ok {
		runtime.subscribe()
	}
}

type selectiveRelister struct {
	podRelister
	isSelected func(types.UID) bool
}

func (r selectiveRelister) RequestRelist(logger klog.Logger, podUID types.UID) {
	if r.isSelected(podUID) {
		r.podRelister.RequestRelist(logger, podUID)
	}
}

type reconnectingRuntime struct {
	internalapi.RuntimeService
	subscribed <-chan struct{}
	subscribe  func()
}

// GetContainerEvents reopens the stream with backoff. It returns only if the context is done or the
// runtime sends no events.
func (r reconnectingRuntime) GetContainerEvents(ctx context.Context, events chan *runtimeapi.ContainerEventResponse, connected func(runtimeapi.RuntimeService_GetContainerEventsClient)) error {
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-r.subscribed:
	}
	initial := wait.Backoff{Duration: 250 * time.Millisecond, Factor: 2, Steps: math.MaxInt, Cap: maxReconnectDelay}
	backoff := initial
	return wait.DelayFunc(backoff.Step).Until(ctx, true, true, func(ctx context.Context) (bool, error) {
		began := time.Now()
		err := r.RuntimeService.GetContainerEvents(ctx, events, connected)
		if status.Code(err) == codes.Unimplemented {
			return false, err
		}
		// Unless its events are enabled, CRI-O ends the stream at once.
		if errors.Is(err, io.EOF) && time.Since(began) < time.Second {
			return false, err
		}
		// Backoff.DelayWithReset would also reset the delay while the runtime stays down.
		if time.Since(began) > maxReconnectDelay {
			backoff = initial
		}
		klog.FromContext(ctx).V(4).Info("Container event stream ended, will reconnect", "retryAfter", backoff.Duration, "err", err)
		return false, nil
	})
}
