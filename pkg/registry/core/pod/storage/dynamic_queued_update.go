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
	"context"
	"errors"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/resourceversion"
	"k8s.io/apiserver/pkg/registry/rest"
	"k8s.io/apiserver/pkg/util/dryrun"
	api "k8s.io/kubernetes/pkg/apis/core"
	"k8s.io/kubernetes/pkg/apis/core/pods"
	"k8s.io/kubernetes/pkg/kubeapiserver/admission/observer"
)

// QueuedStatusREST implements pods/status, and shares the write queue of pods/dynamic.
type QueuedStatusREST struct {
	*StatusREST
	writes *writeQueue
}

// ShareQueue returns storage for pods/status whose updates do not race with those of r.
func (r *DynamicREST) ShareQueue(status *StatusREST) *QueuedStatusREST {
	return &QueuedStatusREST{StatusREST: status, writes: &r.writes}
}

// Update alters the status of a pod.
func (r *QueuedStatusREST) Update(ctx context.Context, name string, objInfo rest.UpdatedObjectInfo, createValidation rest.ValidateObjectFunc, updateValidation rest.ValidateObjectUpdateFunc, forceAllowCreate bool, options *metav1.UpdateOptions) (runtime.Object, bool, error) {
	update := func(ctx context.Context, objInfo rest.UpdatedObjectInfo) (runtime.Object, bool, error) {
		return r.StatusREST.Update(ctx, name, objInfo, createValidation, updateValidation, forceAllowCreate, options)
	}
	if dryrun.IsDryRun(options.DryRun) {
		return update(ctx, objInfo)
	}
	return updateInQueue(ctx, r.writes.newSlot(ctx, name, statusWrite), objInfo, update)
}

// updateFunc updates a pod in the store.
type updateFunc func(context.Context, rest.UpdatedObjectInfo) (runtime.Object, bool, error)

// errStalePod makes the store discard a pod that lacks the previous write. Clients never see it.
var errStalePod = errors.New("the pod is older than the previous write")

// updateInQueue calls update, which holds the slot while it works on the pod.
func updateInQueue(ctx context.Context, slot *slot, objInfo rest.UpdatedObjectInfo, update updateFunc) (runtime.Object, bool, error) {
	var storedVersion string
	defer func() { slot.finish(storedVersion) }()
	queued := &queuedObjectInfo{UpdatedObjectInfo: objInfo, slot: slot}
	if slot.kind == specWrite {
		queued.minVersion = slot.acquire(ctx)
	}

	ctx = observer.NewContext(ctx, slot.beginAdmission)
	obj, created, err := update(ctx, queued)
	// The store retries by itself only if the stale pod came from its watch cache.
	if errors.Is(err, errStalePod) {
		obj, created, err = update(ctx, queued)
	}
	if pod, ok := obj.(*api.Pod); ok && err == nil {
		storedVersion = pod.ResourceVersion
	}
	return obj, created, err
}

// queuedObjectInfo acquires the slot of a status, and skips the work on a stale pod.
type queuedObjectInfo struct {
	rest.UpdatedObjectInfo
	slot *slot
	// minVersion is the resource version of the previous write, until it has been compared.
	minVersion string
}

// UpdatedObject implements rest.UpdatedObjectInfo.
func (q *queuedObjectInfo) UpdatedObject(ctx context.Context, oldObj runtime.Object) (runtime.Object, error) {
	old := oldObj.(*api.Pod)
	// The kubelet sends the statuses of all other pods one at a time, so those must never wait. Only
	// the stored pod can tell, because admission may still deny the writes in the queue.
	if !q.slot.isAcquired() && pods.IsDynamicallyUpdated(old) {
		q.minVersion = q.slot.acquire(ctx)
	}
	// The store first tries the pod from its watch cache, which may lack the previous write. After
	// an error, the store reads the pod from etcd, so one comparison is enough.
	if minVersion := q.minVersion; minVersion != "" {
		q.minVersion = ""
		if order, err := resourceversion.CompareResourceVersion(old.ResourceVersion, minVersion); err == nil && order < 0 {
			return nil, errStalePod
		}
	}
	return q.UpdatedObjectInfo.UpdatedObject(ctx, oldObj)
}
