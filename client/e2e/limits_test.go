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

package e2e

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"dynamic-containers/client/dynamiccontainers"
	"dynamic-containers/client/e2e/framework"
)

func newLimitsFixture(t *testing.T) *fixture {
	t.Helper()
	f := newFixture(t)
	if !f.canDiscard() {
		t.Skip("Kubernetes 1.38 does not have this project's limits and annotations")
	}
	return f
}

// sendToDynamic sends a patch that has the annotations and the containers.
func (f *fixture) sendToDynamic(pod *v1.Pod, patchType types.PatchType, options metav1.PatchOptions, annotations map[string]string, containers any) (*v1.Pod, error) {
	f.T.Helper()
	metadata := map[string]any{"name": pod.Name}
	if annotations != nil {
		metadata["annotations"] = annotations
	}
	patch, err := json.Marshal(map[string]any{"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": map[string]any{"containers": containers}})
	f.Must(err)
	return f.Pods.Patch(f.T.Context(), pod.Name, patchType, patch, options, "dynamic")
}

func (f *fixture) dryRunAddition(pod *v1.Pod, containers ...v1.Container) error {
	f.T.Helper()
	_, err := f.sendToDynamic(pod, types.StrategicMergePatchType, metav1.PatchOptions{DryRun: []string{metav1.DryRunAll}}, nil, containers)
	return err
}

func (f *fixture) expectInvalid(err error, want string) {
	f.T.Helper()
	if !apierrors.IsInvalid(err) || !strings.Contains(err.Error(), want) {
		f.T.Errorf("got the error %.500v, want one that contains %q", err, want)
	}
}

// expectNotManaged checks that no name of a field manager, and no path, contains the text.
func (f *fixture) expectNotManaged(pod *v1.Pod, text string) {
	f.T.Helper()
	for _, entry := range pod.ManagedFields {
		if fields := entry.FieldsV1.GetRawString(); strings.Contains(entry.Manager+fields, text) {
			f.T.Errorf("field manager %s remains, and owns %.300s", entry.Manager, fields)
		}
	}
}

func TestRemovalLeavesNoManagedFields(t *testing.T) {
	t.Parallel()
	f := newLimitsFixture(t)
	pod := f.Start(framework.NewPod("main"))
	for i, patchType := range []types.PatchType{types.StrategicMergePatchType, types.ApplyPatchType} {
		name := fmt.Sprint("task-", i)
		exemption := map[string]string{dynamiccontainers.ReadinessExemptAnnotationPrefix + name: "true"}
		_, err := f.sendToDynamic(pod, patchType, metav1.PatchOptions{FieldManager: name}, exemption, []v1.Container{framework.Sleeper(name)})
		f.Must(err)
		removed, err := f.sendToDynamic(pod, types.StrategicMergePatchType, metav1.PatchOptions{}, nil, []map[string]string{{"name": name, "$patch": "delete"}})
		f.Must(err)
		f.expectNotManaged(removed, name)
	}
}

func TestStaleManagedFieldsAreDropped(t *testing.T) {
	t.Parallel()
	f := newLimitsFixture(t)
	pod := f.Start(framework.NewPod("main"))
	// These paths alone exceed the size limit.
	var paths []string
	for i := range 4000 {
		paths = append(paths, fmt.Sprintf(`"f:%stask-%058d":{}`, dynamiccontainers.ReadinessExemptAnnotationPrefix, i))
	}
	entry := `{"manager":"tasks","operation":"Apply","apiVersion":"v1","subresource":"dynamic","fieldsType":"FieldsV1",` +
		`"fieldsV1":{"f:metadata":{"f:annotations":{` + strings.Join(paths, ",") + `}}}}`
	pod, err := f.Pods.Patch(t.Context(), pod.Name, types.JSONPatchType, []byte(`[{"op":"add","path":"/metadata/managedFields/-","value":`+entry+`}]`), metav1.PatchOptions{})
	f.Must(err)
	if pod.Size() < 384<<10 {
		t.Fatalf("the pod has only %d bytes", pod.Size())
	}

	pod, err = f.sendToDynamic(pod, types.StrategicMergePatchType, metav1.PatchOptions{}, nil, []v1.Container{framework.Sleeper("added")})
	f.Must(err)
	f.expectNotManaged(pod, "task")
}

func TestFieldsThatTheRuntimeListsAreLimited(t *testing.T) {
	t.Parallel()
	f := newLimitsFixture(t)
	pod := f.Start(framework.NewPod("main"))
	withHook := func(size int) v1.Container {
		container := framework.Sleeper("hook")
		container.Lifecycle = &v1.Lifecycle{PreStop: &v1.LifecycleHandler{Exec: &v1.ExecAction{Command: []string{"true", strings.Repeat("x", size)}}}}
		return container
	}
	withPorts := framework.Sleeper("ports")
	for port := range int32(500) {
		withPorts.Ports = append(withPorts.Ports, v1.ContainerPort{ContainerPort: 1000 + port})
	}
	f.expectInvalid(f.dryRunAddition(pod, withHook(360_000)), "spec.containers[1].lifecycle.preStop: Forbidden")
	f.expectInvalid(f.dryRunAddition(pod, withPorts), "spec.containers[1].ports: Forbidden")

	_, err := f.sendToDynamic(pod, types.StrategicMergePatchType, metav1.PatchOptions{}, nil, []v1.Container{withHook(16_000)})
	f.Must(err)
	f.waitFor(pod, "hook", dynamiccontainers.Ready)
}

func TestSupplementalGroupsCountForEachContainer(t *testing.T) {
	t.Parallel()
	f := newLimitsFixture(t)
	pod := framework.NewPod("main")
	pod.Spec.SecurityContext = &v1.PodSecurityContext{}
	for group := range int64(2000) {
		pod.Spec.SecurityContext.SupplementalGroups = append(pod.Spec.SecurityContext.SupplementalGroups, 1000+group)
	}
	pod = f.Start(pod)
	var containers []v1.Container
	for i := range 255 {
		containers = append(containers, framework.Sleeper(fmt.Sprint("task-", i)))
	}
	// Each status has 6,000 bytes of groups, so etcd could not store the statuses of all containers.
	if size := pod.Status.ContainerStatuses[0].Size(); size < 6000 {
		t.Skipf("the runtime does not report groups: the status has %d bytes", size)
	}
	f.expectInvalid(f.dryRunAddition(pod, containers...), "supplementalGroups")
	f.Must(f.dryRunAddition(pod, containers[:40]...))
}

func TestErrorsForDiscardAnnotationsAreLimited(t *testing.T) {
	t.Parallel()
	f := newLimitsFixture(t)
	pod := f.Start(framework.NewPod("main"))
	annotations := map[string]string{}
	for i := range 300 {
		annotations[fmt.Sprint(dynamiccontainers.DiscardAnnotationPrefix, i)] = "true"
	}
	patch, err := json.Marshal(map[string]any{"metadata": map[string]any{"annotations": annotations}})
	f.Must(err)
	for _, subresources := range [][]string{nil, {"status"}} {
		_, err := f.Pods.Patch(t.Context(), pod.Name, types.MergePatchType, patch, metav1.PatchOptions{}, subresources...)
		f.expectInvalid(err, "200 more errors are not shown")
	}
}
