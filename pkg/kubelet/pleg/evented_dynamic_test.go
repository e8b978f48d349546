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
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"k8s.io/apimachinery/pkg/types"
	internalapi "k8s.io/cri-api/pkg/apis"
	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"
	"k8s.io/klog/v2"
)

// restartingRuntime fails a number of calls. It then reports an exit in two pods.
type restartingRuntime struct {
	internalapi.RuntimeService
	err             error
	failures, calls int
	relisted        []types.UID
}

func (r *restartingRuntime) GetContainerEvents(ctx context.Context, events chan *runtimeapi.ContainerEventResponse, _ func(runtimeapi.RuntimeService_GetContainerEventsClient)) error {
	if r.calls++; r.calls <= r.failures {
		return r.err
	}
	for _, uid := range []string{"other", "selected"} {
		events <- &runtimeapi.ContainerEventResponse{
			ContainerEventType: runtimeapi.ContainerEventType_CONTAINER_STOPPED_EVENT,
			PodSandboxStatus:   &runtimeapi.PodSandboxStatus{Metadata: &runtimeapi.PodSandboxMetadata{Uid: uid}},
		}
	}
	<-ctx.Done()
	return ctx.Err()
}

func (r *restartingRuntime) RequestRelist(_ klog.Logger, podUID types.UID) {
	r.relisted = append(r.relisted, podUID)
}

func TestSelectiveEventedPLEG(t *testing.T) {
	for name, tc := range map[string]struct {
		runtime      restartingRuntime
		wantCalls    int
		wantRelisted []types.UID
	}{
		"no failure":          {restartingRuntime{}, 1, []types.UID{"selected"}},
		"runtime restarts":    {restartingRuntime{err: status.Error(codes.Unavailable, ""), failures: 20}, 21, []types.UID{"selected"}},
		"runtime stays down":  {restartingRuntime{err: status.Error(codes.Unavailable, ""), failures: 1000}, 26, nil},
		"no event stream":     {restartingRuntime{err: status.Error(codes.Unimplemented, ""), failures: 1000}, 1, nil},
		"stream ends at once": {restartingRuntime{err: io.EOF, failures: 1000}, 1, nil},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				pleg := NewSelectiveEventedPLEG(&tc.runtime, &tc.runtime, func(uid types.UID) bool { return uid == "selected" })
				pleg.Start(t.Context())
				synctest.Wait()
				assert.Zero(t, tc.runtime.calls, "calls before Subscribe")
				pleg.Subscribe()
				pleg.Subscribe()
				time.Sleep(10 * time.Minute)
				synctest.Wait()
				assert.Equal(t, tc.wantCalls, tc.runtime.calls)
				assert.Equal(t, tc.wantRelisted, tc.runtime.relisted)
			})
		})
	}
}
