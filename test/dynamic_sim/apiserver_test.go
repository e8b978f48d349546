//go:build linux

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

package dynamicsim

import (
	"context"
	"encoding/json"
	"maps"
	"slices"
	"strconv"
	"time"

	jsonpatch "gopkg.in/evanphx/json-patch.v4"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/strategicpatch"
	"k8s.io/apiserver/pkg/endpoints/request"
	"k8s.io/apiserver/pkg/registry/rest"
	"k8s.io/client-go/kubernetes/fake"
	corev1client "k8s.io/client-go/kubernetes/typed/core/v1"
	api "k8s.io/kubernetes/pkg/apis/core"
	_ "k8s.io/kubernetes/pkg/apis/core/install"
	apiv1 "k8s.io/kubernetes/pkg/apis/core/v1"
	registrypod "k8s.io/kubernetes/pkg/registry/core/pod"
)

// strategies are the update strategies of the pod resource and its subresources.
var strategies = map[string]rest.RESTUpdateStrategy{
	"":                    registrypod.Strategy,
	"status":              registrypod.StatusStrategy,
	"resize":              registrypod.ResizeStrategy,
	"ephemeralcontainers": registrypod.EphemeralContainersStrategy,
	"dynamic":             registrypod.DynamicStrategy,
}

// apiServer stores pods. It runs the real defaulting, strategies and validation. The only admission
// is that of quota, which the callers run.
type apiServer struct {
	// pods holds the pods by name. An update stores a new pod. Even so, a kubelet must get copies that
	// were made under world.mu, because the strategies write to the status of the old pod.
	pods            map[string]*v1.Pod
	resourceVersion int
	// changed is called after each write. The pod is nil if it was deleted.
	changed func(name string, pod *v1.Pod)
}

func requestContext(verb, subresource string) context.Context {
	return request.WithRequestInfo(request.NewDefaultContext(), &request.RequestInfo{
		IsResourceRequest: true, Verb: verb, APIVersion: "v1", Resource: "pods", Subresource: subresource,
	})
}

func toInternal(pod *v1.Pod) *api.Pod {
	internal := &api.Pod{}
	must(apiv1.Convert_v1_Pod_To_core_Pod(pod, internal, nil))
	return internal
}

func toVersioned(internal *api.Pod) *v1.Pod {
	pod := &v1.Pod{}
	must(apiv1.Convert_core_Pod_To_v1_Pod(internal, pod, nil))
	return pod
}

func (a *apiServer) store(internal *api.Pod) *v1.Pod {
	a.resourceVersion++
	internal.ResourceVersion = strconv.Itoa(a.resourceVersion)
	// Timestamps lose their fractions of a second in etcd.
	internal.CreationTimestamp = internal.CreationTimestamp.Rfc3339Copy()
	if internal.DeletionTimestamp != nil {
		internal.DeletionTimestamp = new(internal.DeletionTimestamp.Rfc3339Copy())
	}
	pod := toVersioned(internal)
	a.pods[pod.Name] = pod
	a.changed(pod.Name, pod)
	return pod
}

func (a *apiServer) get(name string) (*v1.Pod, error) {
	if pod := a.pods[name]; pod != nil {
		return pod.DeepCopy(), nil
	}
	return nil, apierrors.NewNotFound(v1.Resource("pods"), name)
}

// list returns a copy of each pod, by name.
func (a *apiServer) list() map[string]*v1.Pod {
	pods := map[string]*v1.Pod{}
	for name, pod := range a.pods {
		pods[name] = pod.DeepCopy()
	}
	return pods
}

// prepareCreation returns the pod that the creation would store.
func prepareCreation(pod *v1.Pod) (*api.Pod, error) {
	apiv1.SetObjectDefaults_Pod(pod)
	pod.CreationTimestamp = metav1.Now()
	internal := toInternal(pod)
	return internal, rest.BeforeCreate(registrypod.Strategy, requestContext("create", ""), internal)
}

// prepare returns the pod that a change through the subresource would store.
func (a *apiServer) prepare(name, subresource string, change func(*v1.Pod) error) (*api.Pod, error) {
	pod, err := a.get(name)
	if err != nil {
		return nil, err
	}
	if err := change(pod); err != nil {
		return nil, err
	}
	apiv1.SetObjectDefaults_Pod(pod)
	internal := toInternal(pod)
	return internal, rest.BeforeUpdate(strategies[subresource], requestContext("update", subresource), internal, toInternal(a.pods[name]))
}

// update applies a change that needs no quota to the stored pod.
func (a *apiServer) update(name, subresource string, change func(*v1.Pod) error) (*v1.Pod, error) {
	pod, err := a.prepare(name, subresource, change)
	if err != nil {
		return nil, err
	}
	return a.store(pod), nil
}

// otherClientAnnotation is the annotation that touch changes.
const otherClientAnnotation = "example.com/touched"

// touch is a write by another client, which changes neither the spec nor the status.
func (a *apiServer) touch(name string) {
	// The pod may have been deleted.
	_, _ = a.update(name, "", func(pod *v1.Pod) error {
		metav1.SetMetaDataAnnotation(&pod.ObjectMeta, otherClientAnnotation, pod.ResourceVersion)
		return nil
	})
}

func (a *apiServer) delete(name string, options metav1.DeleteOptions) error {
	pod, err := a.get(name)
	if err != nil {
		return err
	}
	internal := toInternal(pod)
	graceful, pending, err := rest.BeforeDelete(registrypod.Strategy, requestContext("delete", ""), internal, &options)
	switch {
	case err != nil || pending:
	case graceful && *options.GracePeriodSeconds > 0:
		a.store(internal)
	default:
		delete(a.pods, name)
		a.changed(name, nil)
	}
	return err
}

// apiClient is one kubelet's connection to the API server. A fake clientset without latency serves
// all resources except pods.
type apiClient struct {
	*fake.Clientset
	w *world
	// connection is done after the kubelet has crashed.
	connection context.Context
	// isForWriters is true for the client of the status writers, which serve the dynamically
	// updated pods.
	isForWriters bool
}

type coreClient struct {
	corev1client.CoreV1Interface
	client *apiClient
}

// podClient panics on calls to the methods that it does not implement.
type podClient struct {
	corev1client.PodInterface
	*apiClient
}

func (c *apiClient) CoreV1() corev1client.CoreV1Interface {
	return coreClient{c.Clientset.CoreV1(), c}
}

func (c coreClient) Pods(string) corev1client.PodInterface {
	return podClient{apiClient: c.client}
}

func (c *apiClient) serve(ctx context.Context, method, name string, effect func() error) error {
	c.w.mu.Lock()
	defer c.w.mu.Unlock()
	call := &call{method: method, pod: name, client: c.connection, server: context.Background()}
	c.w.meter.countCall(call)
	if c.isForWriters {
		c.w.meter.count(writerRequests)
	}
	return c.w.serve(ctx, call, effect)
}

func (c podClient) Get(ctx context.Context, name string, _ metav1.GetOptions) (pod *v1.Pod, err error) {
	err = c.serve(ctx, "GetPod", name, func() (err error) {
		pod, err = c.w.api.get(name)
		if time.Now().Before(c.w.contendedUntil[name]) {
			// The checker judges the stored status after each write, and needs the allocation for that.
			c.w.checker.observeAllocations()
			c.w.api.touch(name)
		}
		return err
	})
	return ifSucceeded(pod, err)
}

func (c podClient) Delete(ctx context.Context, name string, options metav1.DeleteOptions) error {
	return c.serve(ctx, "DeletePod", name, func() error { return c.w.api.delete(name, options) })
}

// Patch applies a patch to pods/status.
func (c podClient) Patch(ctx context.Context, name string, patchType types.PatchType, patch []byte, _ metav1.PatchOptions, _ ...string) (pod *v1.Pod, err error) {
	err = c.serve(ctx, "PatchStatus", name, func() (err error) {
		c.w.checker.observeAllocations()
		pod, err = c.w.api.update(name, "status", func(pod *v1.Pod) error { return patchStatus(pod, patchType, patch) })
		if apierrors.IsInvalid(err) {
			c.w.checker.statusRejected(name, err)
		}
		pod = pod.DeepCopy()
		return err
	})
	return ifSucceeded(pod, err)
}

func applyPatch(original []byte, patchType types.PatchType, patch []byte) ([]byte, error) {
	if patchType == types.StrategicMergePatchType {
		return strategicpatch.StrategicMergePatch(original, patch, &v1.Pod{})
	}
	operations, err := jsonpatch.DecodePatch(patch)
	if err != nil {
		return nil, err
	}
	return operations.Apply(original)
}

func patchStatus(pod *v1.Pod, patchType types.PatchType, patch []byte) error {
	// Serializing the spec would take a large part of the simulation's time.
	metadata := metav1.ObjectMeta{UID: pod.UID, ResourceVersion: pod.ResourceVersion, Generation: pod.Generation}
	original, err := json.Marshal(&v1.Pod{ObjectMeta: metadata, Status: pod.Status})
	must(err)
	data, err := applyPatch(original, patchType, patch)
	if err != nil {
		return err
	}
	var patched v1.Pod
	if err := json.Unmarshal(data, &patched); err != nil {
		return err
	}
	if patched.ResourceVersion != pod.ResourceVersion {
		return apierrors.NewConflict(v1.Resource("pods"), pod.Name, errConflict)
	}
	pod.Status = patched.Status
	return nil
}

// podEvent is a watch event. The pod is nil if it was deleted.
type podEvent struct {
	name string
	pod  *v1.Pod
	at   time.Time
}

// watchPods passes all pods to send, and does so again after each event, with the latency of a
// watch. It returns when the kubelet crashes. Like a reflector, it retries failed calls.
func (c *apiClient) watchPods(pods map[string]*v1.Pod, events <-chan podEvent, send func([]*v1.Pod)) {
	// The next event can replace an allocation that the checker has not seen yet.
	observe := func() error { c.w.checker.observeAllocations(); return nil }
	for subject, eventAt := "list", time.Now(); c.connection.Err() == nil; {
		if time.Since(eventAt) > time.Second {
			// A watch is a stream, so the latencies of its events do not add up.
			time.Sleep(time.Millisecond)
		} else if c.serve(c.connection, "WatchPods", subject, observe) != nil {
			time.Sleep(time.Second)
			eventAt = time.Now()
			continue
		}
		var list []*v1.Pod
		for _, name := range slices.Sorted(maps.Keys(pods)) {
			list = append(list, pods[name])
		}
		send(list)
		// Each event can cause an allocation.
		c.w.after(time.Nanosecond, c.w.checker.observeAllocations)

		select {
		case <-c.connection.Done():
		case event := <-events:
			eventAt = event.at
			delete(pods, event.name)
			if event.pod != nil {
				pods[event.name] = event.pod
				subject = event.name + strconv.FormatInt(event.pod.Generation, 10)
			}
		}
	}
}
