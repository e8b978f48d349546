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
//   - To manage a container that keeps running, call [Client.Add], [Client.Wait] and
//     [Client.Remove].
//   - In a controller that reconciles, call [Client.Apply], which is idempotent.
package dynamiccontainers

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/rand"
	"k8s.io/apimachinery/pkg/util/strategicpatch"
	"k8s.io/apimachinery/pkg/util/validation"
	"k8s.io/apimachinery/pkg/util/wait"
	corev1ac "k8s.io/client-go/applyconfigurations/core/v1"
	corev1client "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/util/retry"

	"dynamic-containers/client/internal/transport"
)

// ErrNotServed is returned if the API server does not serve the pods/dynamic subresource.
var ErrNotServed = errors.New("the API server does not serve the pods/dynamic subresource: enable the DynamicContainers feature gate " +
	"and do not list the subresource in --disable-pod-subresources")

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
// See KEP-5972, "Dynamic Subresource".
type Client struct {
	Pods corev1client.PodsGetter
	// FieldManager identifies the writer. It is limited to 128 printable characters.
	FieldManager string
	// DryRun makes the API server validate updates without persisting them.
	DryRun bool
	// ReadinessExempt exempts the containers that you pass to a method from the pod's readiness, so
	// that the pod keeps serving while they start, fail or exit. An exemption can begin only when the
	// container is added. If you pass the container to Apply or Replace again with ReadinessExempt
	// unset, the exemption ends. Kubernetes 1.38 ignores exemptions.
	ReadinessExempt bool

	volumes []v1.Volume
	// NewForConfig sets these fields, which Run needs for attaching and for expiries.
	config *rest.Config
	rest   rest.Interface
	clock  *transport.ServerClock
}

// NewForConfig returns a client for the cluster. Unless the configuration sets QPS, the client does
// not limit its rate. The configuration's Timeout does not apply to watches and streams.
func NewForConfig(config *rest.Config) (Client, error) {
	c := Client{config: transport.ForStreams(config), clock: &transport.ServerClock{}}
	config = rest.CopyConfig(c.config)
	// Each command needs several requests, so the default of 5 per second would delay it.
	config.QPS = cmp.Or(config.QPS, -1)
	config.Wrap(c.clock.Wrap)
	config.Wrap(transport.WrapForWarnings)
	core, err := corev1client.NewForConfig(config)
	if err != nil {
		return Client{}, err
	}
	c.Pods = core
	c.rest = core.RESTClient()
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
	return c.retryAfterDiscard(ctx, pod, containers, func() (*v1.Pod, error) { return c.retryRemoval(ctx, pod, removed, apply) })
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

// applyConfiguration converts a container to an apply configuration without the unset fields.
func applyConfiguration(container *v1.Container) (*corev1ac.ContainerApplyConfiguration, error) {
	data, err := json.Marshal(container)
	if err != nil {
		return nil, err
	}
	configuration := &corev1ac.ContainerApplyConfiguration{}
	if err := json.Unmarshal(data, configuration); err != nil {
		return nil, err
	}
	if r := &container.Resources; r.Limits == nil && r.Requests == nil && r.Claims == nil {
		configuration.Resources = nil
	}
	return configuration, nil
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

// removal deletes containers and expiries by name.
type removal struct {
	containers, expiries []string
	discard              bool
	// resourceVersion is a precondition, unless it is empty.
	resourceVersion string
}

// patch returns a strategic merge patch. The patch also deletes the containers' exemptions, and the
// volumes that are orphaned as a result.
func (r removal) patch(pod *v1.Pod) map[string]any {
	spec := map[string]any{"containers": deletions(r.containers)}
	if volumes := OrphanedVolumes(pod, r.containers...); len(volumes) > 0 {
		spec["volumes"] = deletions(volumes)
	}
	// The map must not be nil, because null deletes all entries.
	annotations := map[string]any{}
	// Kubernetes 1.38 does not drop these annotations on its own.
	for _, key := range staleDiscardAnnotations(pod) {
		annotations[key] = nil
	}
	for _, name := range r.expiries {
		annotations[ExpiryAnnotationPrefix+name] = nil
	}
	for _, name := range r.containers {
		annotations[ReadinessExemptAnnotationPrefix+name] = nil
		if r.discard {
			annotations[DiscardAnnotationPrefix+name] = "true"
		}
	}
	metadata := map[string]any{"uid": pod.UID, "annotations": annotations}
	if r.resourceVersion != "" {
		metadata["resourceVersion"] = r.resourceVersion
	}
	return map[string]any{"metadata": metadata, "spec": spec}
}

// deletions returns the list of a strategic merge patch that deletes the named items. The list is
// never nil, because null deletes all items.
func deletions(names []string) []map[string]string {
	list := []map[string]string{}
	for _, name := range names {
		list = append(list, map[string]string{"name": name, "$patch": "delete"})
	}
	return list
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
	return c.retryAfterDiscard(ctx, pod, containers, func() (*v1.Pod, error) { return c.retryRemoval(ctx, pod, removed, replace) })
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

// jsonPatchOperation is one element of a JSON patch (RFC 6902).
type jsonPatchOperation struct {
	Op    string `json:"op"`
	From  string `json:"from,omitempty"`
	Path  string `json:"path"`
	Value any    `json:"value,omitempty"`
}

// replacementPatch returns the JSON patch for Replace. Unlike a merge patch, a JSON patch cannot
// modify a container that another client added concurrently with the same name. The patch fails if
// the containers to remove are no longer at the same indices.
func replacementPatch(pod *v1.Pod, removed []string, added []v1.Container) []jsonPatchOperation {
	operations := []jsonPatchOperation{{Op: "test", Path: "/metadata/uid", Value: pod.UID}}
	path := func(i int) string { return fmt.Sprintf("/spec/containers/%d", i) }
	var currentNames []string
	// Preserve the position, because clients such as kubectl default to the first container.
	insertAt := -1
	for i, container := range pod.Spec.Containers {
		currentNames = append(currentNames, container.Name)
		if slices.Contains(removed, container.Name) {
			operations = append(operations, jsonPatchOperation{Op: "test", Path: path(i) + "/name", Value: container.Name})
			if insertAt < 0 {
				insertAt = i
			}
		}
	}
	// Iterate backward so that the lower indices stay valid.
	for i, name := range slices.Backward(slices.Clone(currentNames)) {
		if slices.Contains(removed, name) && FindContainer(added, name) == nil {
			operations = append(operations, jsonPatchOperation{Op: "remove", Path: path(i)})
			currentNames = slices.Delete(currentNames, i, i+1)
		}
	}
	for i := range added {
		if insertAt < 0 {
			operations = append(operations, jsonPatchOperation{Op: "add", Path: "/spec/containers/-", Value: &added[i]})
		} else if from := slices.Index(currentNames, added[i].Name); from < 0 || !slices.Contains(removed, added[i].Name) {
			operations = append(operations, jsonPatchOperation{Op: "add", Path: path(insertAt + i), Value: &added[i]})
			currentNames = slices.Insert(currentNames, insertAt+i, added[i].Name)
		} else {
			operations = append(operations, jsonPatchOperation{Op: "move", From: path(from), Path: path(insertAt + i)})
			currentNames = slices.Insert(slices.Delete(currentNames, from, from+1), insertAt+i, added[i].Name)
		}
	}
	return operations
}

// isStalePatch returns true if the API server could not apply a JSON patch to the current pod.
// Unlike a validation error, this Invalid error has no causes.
func isStalePatch(err error) bool {
	var status apierrors.APIStatus
	if !apierrors.IsInvalid(err) || !errors.As(err, &status) {
		return false
	}
	details := status.Status().Details
	return details == nil || len(details.Causes) == 0
}

// IsRejected returns true if the error means that the API server definitely did not persist the
// update. After any other error, such as a lost connection or a 5xx response, the outcome is
// unknown.
func IsRejected(err error) bool {
	if errors.Is(err, ErrNotServed) {
		return true
	}
	var status apierrors.APIStatus
	return errors.As(err, &status) && status.Status().Code < http.StatusInternalServerError
}

// unsafeInYAML matches the characters that JSON allows unescaped, but that YAML rejects or changes.
// The API server parses an apply patch as YAML.
var unsafeInYAML = regexp.MustCompile(`[\x{7f}-\x{9f}\x{fffe}\x{ffff}]`)

// patch sends a patch to the pods/dynamic subresource.
func (c Client) patch(ctx context.Context, pod *v1.Pod, patchType types.PatchType, patch any) (*v1.Pod, error) {
	return c.patchSubresource(ctx, pod, "dynamic", patchType, patch)
}

func (c Client) patchSubresource(ctx context.Context, pod *v1.Pod, subresource string, patchType types.PatchType, patch any) (*v1.Pod, error) {
	data, err := json.Marshal(patch)
	if err != nil {
		return nil, err
	}
	data = unsafeInYAML.ReplaceAllFunc(data, func(char []byte) []byte { return fmt.Appendf(nil, `\u%04x`, bytes.Runes(char)[0]) })
	options := metav1.PatchOptions{FieldManager: c.FieldManager}
	if c.DryRun {
		options.DryRun = []string{metav1.DryRunAll}
	}
	var updated *v1.Pod
	err = c.retryQuota(ctx, func() (err error) {
		ctx, cancel := context.WithTimeout(ctx, requestTimeout)
		defer cancel()
		updated, err = c.Pods.Pods(pod.Namespace).Patch(ctx, pod.Name, patchType, data, options, subresource)
		return err
	})
	if err == nil {
		return updated, nil
	}
	if exceedsQuota(err) {
		return nil, c.explainQuotaDenial(ctx, pod, err)
	}
	// The API server's errors do not identify a recreated pod or a disabled subresource. Get the pod
	// to detect these cases.
	if apierrors.IsNotFound(err) || apierrors.IsConflict(err) || apierrors.IsInvalid(err) {
		if _, getErr := c.get(ctx, pod); apierrors.IsNotFound(getErr) {
			return nil, getErr
		} else if getErr == nil && apierrors.IsNotFound(err) {
			return nil, ErrNotServed
		}
	}
	return nil, err
}

// get returns the current version of the pod, or a NotFound error if the UID has changed.
func (c Client) get(ctx context.Context, pod *v1.Pod) (*v1.Pod, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	current, err := c.Pods.Pods(pod.Namespace).Get(ctx, pod.Name, metav1.GetOptions{})
	if err == nil && current.UID != pod.UID {
		return nil, apierrors.NewNotFound(v1.Resource("pods"), fmt.Sprintf("%s with UID %s", pod.Name, pod.UID))
	}
	return current, err
}

// GenerateName returns the prefix followed by five random characters. The result is not the name of
// a regular container or a retained status in the pod. A long prefix is truncated so that the
// result is a valid container name.
func GenerateName(pod *v1.Pod, prefix string) string {
	const randomLength = 5
	prefix = prefix[:min(len(prefix), validation.DNS1123LabelMaxLength-randomLength)]
	for {
		name := prefix + rand.String(randomLength)
		if FindContainer(pod.Spec.Containers, name) == nil && FindStatus(pod, name) == nil {
			return name
		}
	}
}
