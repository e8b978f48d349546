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

package storage

import (
	"cmp"
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apiserver/pkg/admission"
	genericapirequest "k8s.io/apiserver/pkg/endpoints/request"
	"k8s.io/apiserver/pkg/registry/rest"
	api "k8s.io/kubernetes/pkg/apis/core"
	"k8s.io/kubernetes/pkg/kubeapiserver/admission/observer"
)

// slowWebhook is an admission plugin that takes the given time in each phase.
type slowWebhook time.Duration

func (slowWebhook) Handles(admission.Operation) bool { return true }

func (w slowWebhook) Admit(context.Context, admission.Attributes, admission.ObjectInterfaces) error {
	time.Sleep(time.Duration(w))
	return nil
}

func (w slowWebhook) Validate(ctx context.Context, a admission.Attributes, o admission.ObjectInterfaces) error {
	return w.Admit(ctx, a, o)
}

func dynamicPodWithVersion(version string) *api.Pod {
	return &api.Pod{
		ObjectMeta: metav1.ObjectMeta{ResourceVersion: version},
		Status:     api.PodStatus{Conditions: []api.PodCondition{{Type: api.DynamicallyUpdated, Status: api.ConditionTrue}}},
	}
}

func TestWriteQueue(t *testing.T) {
	const ms = time.Millisecond
	type write struct {
		pod                  string
		isStatus, isOrdinary bool
		// A write takes work outside of admission, and webhook in each of the two phases.
		work, webhook, timeout time.Duration
		wantStart              time.Duration
	}
	for name, writes := range map[string][]write{
		"writes to one pod run in order": {{work: 10 * ms}, {work: 10 * ms, wantStart: 10 * ms}, {wantStart: 20 * ms}},
		"another pod does not wait":      {{work: 10 * ms}, {pod: "other"}, {wantStart: 10 * ms}},
		"a webhook hangs":                {{work: 700 * ms, webhook: time.Minute}, {wantStart: 700*ms + maxAdmissionDuration}},
		"a status's webhook hangs":       {{isStatus: true, webhook: time.Minute}, {wantStart: maxAdmissionDuration}},
		"both phases of admission count": {{webhook: 300 * ms}, {wantStart: maxAdmissionDuration}},
		"other time does not count":      {{work: 3 * time.Second, webhook: 100 * ms}, {wantStart: 3200 * ms}},
		"etcd hangs":                     {{work: time.Minute}, {wantStart: maxSlotDuration}},
		"a request times out":            {{work: 10 * ms}, {timeout: ms, wantStart: ms}, {wantStart: 10 * ms}},
		"statuses go first": {
			{work: 10 * ms}, {wantStart: 30 * ms},
			{isStatus: true, work: 10 * ms, wantStart: 10 * ms}, {isStatus: true, work: 10 * ms, wantStart: 20 * ms},
		},
		"a status stops waiting, and stays ahead": {
			{work: 2 * time.Second}, {wantStart: 3 * time.Second},
			{isStatus: true, work: 2 * time.Second, wantStart: maxStatusWait},
		},
		"an ordinary pod's status does not wait": {{isOrdinary: true, work: time.Minute}, {isOrdinary: true, isStatus: true}},
		"an ordinary pod's status holds no slot": {{isOrdinary: true, isStatus: true, work: time.Minute}, {isOrdinary: true}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var queue writeQueue
				start := time.Now()
				for i, w := range writes {
					kind, stored := specWrite, dynamicPodWithVersion("1")
					if w.isStatus {
						kind = statusWrite
					}
					if w.isOrdinary {
						stored = &api.Pod{}
					}
					// The condition in the request must have no effect.
					objInfo := rest.DefaultUpdatedObjectInfo(dynamicPodWithVersion("1"))
					update := func(ctx context.Context, objInfo rest.UpdatedObjectInfo) (runtime.Object, bool, error) {
						obj, err := objInfo.UpdatedObject(ctx, stored)
						assert.Equal(t, w.wantStart, time.Since(start), "start of write %d", i)
						time.Sleep(w.work)
						chain := observer.Wrap(slowWebhook(w.webhook))
						assert.NoError(t, chain.(admission.MutationInterface).Admit(ctx, nil, nil))
						assert.NoError(t, chain.(admission.ValidationInterface).Validate(ctx, nil, nil))
						return obj, false, err
					}
					go func() {
						ctx, cancel := context.WithTimeout(t.Context(), cmp.Or(w.timeout, time.Hour))
						defer cancel()
						_, _, err := updateInQueue(ctx, queue.newSlot(ctx, w.pod, kind), objInfo, update)
						assert.NoError(t, err)
					}()
					synctest.Wait()
				}
				time.Sleep(time.Hour)
				synctest.Wait()
				assert.Empty(t, queue.pods)
			})
		})
	}
}

func TestQueuedWriteSkipsStalePod(t *testing.T) {
	// A deleted pod has no version.
	for version, wantCalls := range map[string]int{"9": 2, "10": 1, "11": 1, "": 1} {
		for _, kind := range []writeKind{statusWrite, specWrite} {
			synctest.Test(t, func(t *testing.T) {
				var queue writeQueue
				previous := queue.newSlot(t.Context(), "a", specWrite)
				previous.acquire(t.Context())
				previous.finish("10")
				time.Sleep(idleQueueRetention / 2)

				calls := 0
				update := func(ctx context.Context, objInfo rest.UpdatedObjectInfo) (runtime.Object, bool, error) {
					calls++
					obj, err := objInfo.UpdatedObject(ctx, dynamicPodWithVersion(version))
					return obj, false, err
				}
				_, _, err := updateInQueue(t.Context(), queue.newSlot(t.Context(), "a", kind), rest.DefaultUpdatedObjectInfo(&api.Pod{}), update)

				require.NoError(t, err)
				assert.Equal(t, wantCalls, calls, "version %q, kind %d", version, kind)
			})
		}
	}
}

func TestDryRunDoesNotQueue(t *testing.T) {
	storage, _, status, server := newStorage(t)
	defer server.Terminate(t)
	defer storage.Store.DestroyFunc()
	pod := validNewPod()
	ctx := genericapirequest.WithNamespace(t.Context(), pod.Namespace)
	key, err := storage.KeyFunc(ctx, pod.Name)
	require.NoError(t, err)
	pod.Status = dynamicPodWithVersion("").Status
	require.NoError(t, storage.Storage.Create(ctx, key, pod, nil, 0, false))

	for _, dryRun := range [][]string{nil, {metav1.DryRunAll}} {
		dynamic := newDynamicREST(*storage.Store)
		for name, updater := range map[string]rest.Updater{"dynamic": dynamic, "status": dynamic.ShareQueue(status)} {
			isQueued := false
			objInfo := rest.DefaultUpdatedObjectInfo(pod, func(context.Context, runtime.Object, runtime.Object) (runtime.Object, error) {
				dynamic.writes.lock.Lock()
				defer dynamic.writes.lock.Unlock()
				for _, queue := range dynamic.writes.pods {
					isQueued = len(queue.holders) > 0
				}
				return nil, apierrors.NewBadRequest("denied")
			})

			_, _, err := updater.Update(ctx, pod.Name, objInfo, nil, nil, false, &metav1.UpdateOptions{DryRun: dryRun})

			require.ErrorContains(t, err, "denied")
			assert.Equal(t, dryRun == nil, isQueued, "%s with dryRun=%v", name, dryRun)
		}
	}
}
