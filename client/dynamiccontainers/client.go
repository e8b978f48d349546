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

// Package dynamiccontainers is a client for the pods/dynamic subresource, which adds and removes
// regular containers in running pods. It works with this project's Kubernetes 1.37 and with
// Kubernetes 1.38.
//
//   - To run a command once and get its output and exit code, call [Client.Run].
//   - To run a task that outlasts your process, call [PrepareTask] and [Client.Add], and then
//     [Client.Wait] with [TaskSucceeded].
//   - To manage a container that keeps running, call [Client.Add], [Client.Wait] and
//     [Client.Remove].
//   - In a controller that reconciles, call [Client.Apply], which is idempotent.
package dynamiccontainers

import (
	"cmp"
	"context"
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/strategicpatch"
	"k8s.io/apimachinery/pkg/util/wait"
	corev1ac "k8s.io/client-go/applyconfigurations/core/v1"
	"k8s.io/client-go/discovery"
	corev1client "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/util/retry"

	"dynamic-containers/client/internal/apiserver"
	"dynamic-containers/client/internal/transport"
)

// replaceBackoff limits the retries of Replace when other clients update the pod concurrently.
var replaceBackoff = wait.Backoff{Steps: 20, Duration: 5 * time.Millisecond, Factor: 1.3, Jitter: 1}

// Client adds and removes regular containers in running pods. Each update is a single write, which
// the kubelet allocates atomically. The methods return the pod with the new desired spec. Use Wait
// to wait for the kubelet to act on the update.
//
// The pod that you pass to a method may be stale, for example from an informer cache. If that pod
// was deleted, the method returns a NotFound error, even if a new pod has the same name. If the
// subresource is disabled, an update returns ErrNotServed.
//
// Kubernetes 1.38 rejects the removal of a container that has no status yet. In that case, the
// methods wait up to 20 seconds for the status and then retry. The quota of a removed container is
// released asynchronously, so the methods also retry an update that exceeds a quota, for 3 seconds.
// If an added container has the name of one that is being discarded, the methods wait for that name
// until the context is done.
//
// While etcd is near its quota, the API server rejects additions. The methods that add containers
// then retry until the context is done, and return an error for which IsStorageNearQuota is true.
// Update and dry runs do not retry. Unless the client comes from NewForConfig, client-go hides each
// such rejection for 20 seconds.
//
// See KEP-5972, "Dynamic Subresource".
type Client struct {
	Pods corev1client.PodsGetter
	// Discovery tells Run whether the cluster is Kubernetes 1.38. NewForConfig sets it to a client
	// that asks only once.
	Discovery discovery.ServerVersionInterfaceWithContext
	// FieldManager identifies the writer. It is limited to 128 printable characters.
	FieldManager string
	// DryRun makes the API server validate updates without persisting them.
	DryRun bool
	// ReadinessExempt exempts the containers that you pass to a method from the pod's readiness, so
	// that the pod keeps serving while they start, fail or exit. An exemption can begin only when the
	// container is added. If you pass the container to Apply or Replace again with ReadinessExempt
	// unset, the exemption ends. Kubernetes 1.38 ignores exemptions.
	ReadinessExempt bool
	// Throttled is called once for an addition that has to wait because etcd is near its quota. By
	// default, Run calls Trace.Waiting. Without either hook, the client logs the explanation.
	Throttled func(container, explanation string)
	// ThrottleTimeout limits that wait. Unlike the context, it never cancels a request, whose outcome
	// would then be unknown. Zero means no limit.
	ThrottleTimeout time.Duration

	volumes []v1.Volume
	// NewForConfig sets these fields, which Run needs for attaching and for expiries.
	config *rest.Config
	rest   rest.Interface
	clock  *transport.ServerClock
	// nodesWithoutRelay spares each command an attempt on a node with an older kubelet-hold.
	nodesWithoutRelay *nodeSet
}

// NewForConfig returns a client for the cluster. Unless the configuration sets QPS, the client does
// not limit its rate. The configuration's Timeout does not apply to watches and streams.
func NewForConfig(config *rest.Config) (Client, error) {
	c := Client{config: transport.ForStreams(config), clock: &transport.ServerClock{}, nodesWithoutRelay: &nodeSet{}}
	config = rest.CopyConfig(c.config)
	// Each command needs several requests, so the default of 5 per second would delay it.
	config.QPS = cmp.Or(config.QPS, -1)
	config.Wrap(c.clock.Wrap)
	config.Wrap(transport.WrapForStorageQuota)
	core, err := corev1client.NewForConfig(config)
	if err != nil {
		return Client{}, err
	}
	c.Pods = core
	c.rest = core.RESTClient()
	c.Discovery = apiserver.CacheVersion(discovery.NewDiscoveryClient(c.rest))
	return c, nil
}

// NewForConfigOrDie is like NewForConfig, but panics if the configuration is invalid.
func NewForConfigOrDie(config *rest.Config) Client {
	c, err := NewForConfig(config)
	if err != nil {
		panic(err)
	}
	return c
}

// Now returns the API server's time as of its last response, which is the clock of all expiries.
// Unless the client comes from NewForConfig, it returns the local time.
func (c Client) Now() time.Time {
	return c.clock.Now()
}

// Apply uses server-side apply to set the containers that the field manager owns in the pod. It
// adds new containers, updates mutable fields, and removes previously applied containers that are
// no longer listed. Apply is idempotent, so you can retry a call whose outcome is unknown.
//
// Apply does not affect the containers of other field managers, which may apply concurrently. It
// returns a Conflict error if another field manager has set a different value in a container with
// the same name.
func (c Client) Apply(ctx context.Context, pod *v1.Pod, containers ...v1.Container) (*v1.Pod, error) {
	// Build the patch by hand, because PodSpecApplyConfiguration would omit an empty container list.
	// Without the list, the field manager's managedFields entry would remain for the lifetime of the
	// pod.
	list := []*corev1ac.ContainerApplyConfiguration{}
	for i := range containers {
		container, err := applyConfiguration(&containers[i])
		if err != nil {
			return nil, err
		}
		list = append(list, container)
	}
	spec := map[string]any{"containers": list}
	if len(c.volumes) > 0 {
		spec["volumes"] = c.volumes
		if err := c.ownTokenVolume(ctx, pod); err != nil {
			return nil, err
		}
	}
	removed := func(current *v1.Pod) []string {
		return slices.DeleteFunc(appliedContainers(current, c.FieldManager), isIn(containers))
	}
	apply := func() (*v1.Pod, error) { return c.apply(ctx, pod, c.annotationsFor(containers, nil), spec) }
	return c.retryAddition(ctx, pod, containers, func() (*v1.Pod, error) { return c.retryRemoval(ctx, pod, removed, apply) })
}

func (c Client) apply(ctx context.Context, pod *v1.Pod, annotations map[string]string, spec map[string]any) (*v1.Pod, error) {
	metadata := map[string]any{"name": pod.Name, "namespace": pod.Namespace, "uid": pod.UID}
	if len(annotations) > 0 {
		metadata["annotations"] = annotations
	}
	return c.patch(ctx, pod, types.ApplyYAMLPatchType, map[string]any{
		"apiVersion": "v1",
		"kind":       "Pod",
		"metadata":   metadata,
		"spec":       spec,
	})
}

// Add adds containers to the pod. Unless a container sets its own restart policy, it inherits that
// of the pod, which is usually Always. To run a command once, use Run. Add returns an AlreadyExists
// error if the spec already has a container with one of the names.
func (c Client) Add(ctx context.Context, pod *v1.Pod, containers ...v1.Container) (*v1.Pod, error) {
	return c.Replace(ctx, pod, nil, containers...)
}

// Remove removes the named containers from the pod, regardless of their field manager. Names that
// are not in the spec are ignored. The kubelet retains the containers' statuses and logs.
func (c Client) Remove(ctx context.Context, pod *v1.Pod, names ...string) (*v1.Pod, error) {
	return c.remove(ctx, pod, removal{containers: names, expiries: names})
}

// Discard is like Remove, but the kubelet deletes each container's status and logs after the
// container has terminated. Discard also applies to containers that were removed earlier.
// Kubernetes 1.38 retains the statuses and logs anyway.
func (c Client) Discard(ctx context.Context, pod *v1.Pod, names ...string) (*v1.Pod, error) {
	return c.remove(ctx, pod, removal{containers: names, expiries: names, discard: true})
}

// DiscardRetained discards every container that was removed from the given version of the pod, and
// returns the pod and their names. It never removes a container, and makes no request if there is
// nothing to discard.
func (c Client) DiscardRetained(ctx context.Context, pod *v1.Pod) (_ *v1.Pod, names []string, err error) {
	annotations := map[string]string{}
	for _, status := range pod.Status.ContainerStatuses {
		key := DiscardAnnotationPrefix + status.Name
		if FindContainer(pod.Spec.Containers, status.Name) == nil && pod.Annotations[key] == "" {
			names = append(names, status.Name)
			annotations[key] = "true"
		}
	}
	if len(names) == 0 || !AcceptsUpdates(pod) {
		return pod, nil, nil
	}
	pod, err = c.patch(ctx, pod, types.MergePatchType, map[string]any{"metadata": map[string]any{"uid": pod.UID, "annotations": annotations}})
	if err != nil {
		return nil, nil, err
	}
	return pod, names, nil
}

func (c Client) remove(ctx context.Context, pod *v1.Pod, r removal) (*v1.Pod, error) {
	return c.retryRemoval(ctx, pod, func(*v1.Pod) []string { return r.containers }, func() (*v1.Pod, error) {
		current := pod
		// Only the current pod shows whether other containers use the same volumes.
		if slices.ContainsFunc(r.containers, func(name string) bool { return mayHaveVolumes(pod, name) }) {
			var err error
			if current, err = c.get(ctx, pod); err != nil {
				return nil, err
			}
		}
		updated, err := c.patch(ctx, pod, types.StrategicMergePatchType, r.patch(current))
		if err != nil {
			return nil, err
		}
		// If this call repeats one whose response was lost, only the given pod has the containers.
		removed := slices.Concat(containersNamed(current, r.containers), containersNamed(pod, r.containers))
		return c.deleteUnusedVolumes(ctx, updated, removed)
	})
}

// Replace atomically removes the named containers and inserts the given containers at the position
// of the first removed container. A container that is in both names and containers is moved. Its
// spec does not change.
//
// Replace returns an AlreadyExists error if the name of a new container is in use. If there are
// containers to add, it returns a NotFound error when a container to remove is not in the spec. As
// a result, only one of two concurrent calls can replace the same container.
func (c Client) Replace(ctx context.Context, pod *v1.Pod, names []string, containers ...v1.Container) (*v1.Pod, error) {
	removed := func(*v1.Pod) []string { return slices.DeleteFunc(slices.Clone(names), isIn(containers)) }
	replace := func() (*v1.Pod, error) { return c.replace(ctx, pod, names, containers, nil) }
	return c.retryAddition(ctx, pod, containers, func() (*v1.Pod, error) { return c.retryRemoval(ctx, pod, removed, replace) })
}

func (c Client) replace(ctx context.Context, pod *v1.Pod, names []string, containers []v1.Container, expiry *time.Time) (*v1.Pod, error) {
	current := pod
	mayBeStale := len(names) > 0
	var updated *v1.Pod
	err := retry.OnError(replaceBackoff, isStalePatch, func() error {
		if mayBeStale {
			var err error
			if current, err = c.get(ctx, pod); err != nil {
				return err
			}
		}
		for _, name := range names {
			if len(containers) > 0 && FindContainer(current.Spec.Containers, name) == nil {
				return apierrors.NewNotFound(v1.Resource("containers"), name)
			}
		}
		var orphaned []string
		if len(names) > 0 {
			orphaned = orphanedVolumes(current, names, containers)
		}
		var err error
		updated, err = c.patch(ctx, pod, types.JSONPatchType, slices.Concat(
			replacementPatch(current, names, containers), annotationPatch(current, names, containers, c.annotationsFor(containers, expiry)),
			volumePatch(current, orphaned, c.volumes)))
		mayBeStale = true
		return err
	})
	if err == nil {
		return c.deleteUnusedVolumes(ctx, updated, containersNamed(current, names))
	}
	if !apierrors.IsInvalid(err) {
		return nil, err
	}
	if current, getErr := c.get(ctx, pod); getErr == nil {
		for i := range containers {
			if name := containers[i].Name; !slices.Contains(names, name) && FindContainer(current.Spec.Containers, name) != nil {
				return nil, apierrors.NewAlreadyExists(v1.Resource("containers"), name)
			}
		}
	}
	return nil, err
}

// Update writes the differences between the pod and a modified copy of it. Unless DryRun is set, it
// returns a Conflict error if the pod is stale. Unlike a PUT, Update preserves the fields that this
// client does not know. It does not wait for a status on Kubernetes 1.38.
//
// A Pending pod does not accept updates of pods/dynamic. Update then patches the main resource,
// which can change images, and needs permission to patch pods.
func (c Client) Update(ctx context.Context, pod, modified *v1.Pod) (*v1.Pod, error) {
	// A field that the original lacks becomes part of the patch, and so a precondition.
	original := pod.DeepCopy()
	original.UID = ""
	if !c.DryRun {
		original.ResourceVersion = ""
	}
	before, err := runtime.DefaultUnstructuredConverter.ToUnstructured(original)
	if err != nil {
		return nil, err
	}
	after, err := runtime.DefaultUnstructuredConverter.ToUnstructured(modified)
	if err != nil {
		return nil, err
	}
	patch, err := strategicpatch.CreateTwoWayMergeMapPatch(before, after, v1.Pod{})
	if err != nil {
		return nil, err
	}
	if pod.Status.Phase == v1.PodPending {
		return c.patchSubresource(ctx, pod, "", types.StrategicMergePatchType, patch)
	}
	return c.patch(ctx, pod, types.StrategicMergePatchType, patch)
}
