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
	"sync"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/resourceversion"
	genericapirequest "k8s.io/apiserver/pkg/endpoints/request"
	"k8s.io/apiserver/pkg/registry/rest"
	api "k8s.io/kubernetes/pkg/apis/core"
)

// maxSlotDuration is the longest time that a write can block the next one. The limit prevents a
// deadlock if a write waits for a webhook that itself writes to the pod.
const maxSlotDuration = 500 * time.Millisecond

// writeQueue serializes the writes to pods/dynamic for each pod in arrival order. It is only an
// optimization. When writes race, etcd accepts one, and the API server must patch, admit and
// validate the others again. Status updates must not wait in the queue, because the kubelet sends
// those of all its pods one at a time.
//
// The zero value is ready to use.
type writeQueue struct {
	// last maps each pod with a write in progress to a channel on which the most recently queued write
	// releases its slot. The write sends the resource version that it has stored, or "".
	last sync.Map
}

// updateFunc updates a pod in the store.
type updateFunc func(rest.UpdatedObjectInfo) (runtime.Object, bool, error)

// update calls update after the previous write to the named pod has released its slot, or after the
// context is done. It releases its own slot when update returns, or after maxSlotDuration.
func (q *writeQueue) update(ctx context.Context, name string, objInfo rest.UpdatedObjectInfo, update updateFunc) (runtime.Object, bool, error) {
	key := types.NamespacedName{Namespace: genericapirequest.NamespaceValue(ctx), Name: name}
	released := make(chan string, 1)
	if previous, ok := q.last.Swap(key, released); ok {
		select {
		case version := <-previous.(chan string):
			objInfo = notOlderThan{objInfo, version}
		case <-ctx.Done():
		}
	}
	var once sync.Once
	release := func(version string) {
		once.Do(func() {
			q.last.CompareAndDelete(key, released)
			released <- version
		})
	}
	time.AfterFunc(maxSlotDuration, func() { release("") })
	var version string
	defer func() { release(version) }()
	obj, created, err := update(objInfo)
	if pod, ok := obj.(*api.Pod); ok && err == nil {
		version = pod.ResourceVersion
	}
	return obj, created, err
}

// notOlderThan skips the work on a pod that is older than resourceVersion. The store first tries
// the pod from its watch cache, which may lack the previous write. After an error, the store
// reads the pod from etcd and tries again.
type notOlderThan struct {
	rest.UpdatedObjectInfo
	resourceVersion string
}

// UpdatedObject implements rest.UpdatedObjectInfo.
func (n notOlderThan) UpdatedObject(ctx context.Context, oldObj runtime.Object) (runtime.Object, error) {
	old := oldObj.(*api.Pod)
	if order, err := resourceversion.CompareResourceVersion(old.ResourceVersion, n.resourceVersion); err == nil && order < 0 {
		return nil, apierrors.NewConflict(api.Resource("pods"), old.Name, errors.New("the cached pod is stale"))
	}
	return n.UpdatedObjectInfo.UpdatedObject(ctx, oldObj)
}
