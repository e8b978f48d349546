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

package plugin

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/liggitt/tabwriter"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/duration"
	"k8s.io/cli-runtime/pkg/printers"

	"dynamic-containers/client/dynamiccontainers"
)

// containerTable prints a row for each regular container, including the removed containers that
// still have a status. It prints a container again only if its row has changed.
type containerTable struct {
	withNamespace, withPod, wide bool

	out          *tabwriter.Writer
	getAllocated func(*corev1.Pod) (*corev1.Pod, error)
	hasHeader    bool
	// printed has the latest rows of each pod, without their ages.
	printed map[types.UID][]containerRow
}

type containerRow struct {
	namespace, pod, name, state, ready, exempt, restarts, exitCode, age, image, requests, limits, reason string
}

func newContainerTable(out io.Writer, getAllocated func(*corev1.Pod) (*corev1.Pod, error)) *containerTable {
	return &containerTable{out: printers.GetNewTabWriter(out), getAllocated: getAllocated, printed: map[types.UID][]containerRow{}}
}

func (t *containerTable) print(pods ...*corev1.Pod) error {
	for _, pod := range pods {
		previous := t.printed[pod.UID]
		t.evict(pod)
		for _, row := range t.rows(pod) {
			ageless := row
			ageless.age = ""
			t.printed[pod.UID] = append(t.printed[pod.UID], ageless)
			if !slices.Contains(previous, ageless) {
				t.write(row)
			}
		}
	}
	return t.out.Flush()
}

func (t *containerTable) evict(pod *corev1.Pod) {
	delete(t.printed, pod.UID)
}

func (t *containerTable) write(row containerRow) {
	if !t.hasHeader {
		t.hasHeader = true
		t.write(containerRow{"NAMESPACE", "POD", "NAME", "STATE", "READY", "EXEMPT", "RESTARTS", "EXIT CODE", "AGE", "IMAGE", "REQUESTS", "LIMITS", "REASON"})
	}
	var cells []string
	if t.withNamespace {
		cells = append(cells, row.namespace)
	}
	if t.withPod {
		cells = append(cells, row.pod)
	}
	cells = append(cells, row.name, row.state, row.ready, row.exempt, row.restarts, row.exitCode, row.age, escapeCell(row.image))
	if t.wide {
		cells = append(cells, row.requests, row.limits)
	}
	fmt.Fprintln(t.out, strings.Join(append(cells, escapeCell(row.reason)), "\t")) //nolint:errcheck // Flush returns the error.
}

// rows returns the containers in the spec, followed by the removed containers.
func (t *containerTable) rows(pod *corev1.Pod) (rows []containerRow) {
	containers := slices.Clone(pod.Spec.Containers)
	for _, status := range pod.Status.ContainerStatuses {
		if !hasContainer(pod, status.Name) {
			containers = append(containers, corev1.Container{Name: status.Name, Image: status.Image})
		}
	}
	getAllocated := sync.OnceValues(func() (*corev1.Pod, error) { return t.getAllocated(pod) })
	for _, c := range containers {
		status := cmp.Or(dynamiccontainers.FindStatus(pod, c.Name), &corev1.ContainerStatus{Name: c.Name})
		row := containerRow{
			namespace: pod.Namespace, pod: pod.Name, name: c.Name, image: c.Image,
			state:    stateOf(pod, status),
			ready:    strconv.FormatBool(status.Ready),
			exempt:   exemptionOf(pod, status, getAllocated),
			restarts: strconv.Itoa(int(status.RestartCount)),
			reason:   reasonOf(pod, status),
		}
		if t.wide {
			row.requests, row.limits = formatResources(c.Resources.Requests), formatResources(c.Resources.Limits)
		}
		if exit := dynamiccontainers.LastExit(status); exit != nil {
			row.exitCode, row.age = strconv.Itoa(int(exit.ExitCode)), ageOf(exit.FinishedAt)
		}
		if status.State.Running != nil {
			row.age = ageOf(status.State.Running.StartedAt)
		}
		rows = append(rows, row)
	}
	return rows
}

// exemptionOf returns the value of the EXEMPT column. The annotation alone proves nothing, because
// the kubelet ignores one that was set after the addition.
func exemptionOf(pod *corev1.Pod, status *corev1.ContainerStatus, getAllocated func() (*corev1.Pod, error)) string {
	annotated := dynamiccontainers.HasReadinessExemption(pod, status.Name)
	// An exemption lasts until the kubelet allocates the removal, or the deletion of the annotation.
	isAllocated := dynamiccontainers.PendingUpdate(pod) == nil
	switch state := dynamiccontainers.StateOf(pod, status); {
	case state == dynamiccontainers.StateRemoved:
		return ""
	case state == dynamiccontainers.StateRemoving && isAllocated:
		return ""
	case !annotated && isAllocated:
		return "false"
	}
	allocated, err := getAllocated()
	switch {
	case err != nil:
		return "unknown"
	case !hasContainer(allocated, status.Name):
		return strconv.FormatBool(annotated)
	}
	return strconv.FormatBool(dynamiccontainers.HasReadinessExemption(allocated, status.Name))
}

// reasonOf returns the value of the REASON column. The runtime reports the reason Error for every
// exit code but 0, although a removed container is expected to exit on a signal.
func reasonOf(pod *corev1.Pod, status *corev1.ContainerStatus) string {
	exit := status.State.Terminated
	if exit == nil || exit.Reason != "Error" || hasContainer(pod, status.Name) {
		return dynamiccontainers.Explain(pod, status.Name)
	}
	return cmp.Or(map[int32]string{137: "Stopped by SIGKILL", 143: "Stopped by SIGTERM"}[exit.ExitCode], exit.Message)
}

func formatResources(resources corev1.ResourceList) string {
	var values []string
	for _, name := range slices.Sorted(maps.Keys(resources)) {
		values = append(values, fmt.Sprintf("%s=%s", name, resources.Name(name, "")))
	}
	return cmp.Or(strings.Join(values, ","), none)
}

// stateOf returns the value of the STATE column. An allocated container is shown as Running,
// Terminated or Waiting.
func stateOf(pod *corev1.Pod, status *corev1.ContainerStatus) string {
	state := dynamiccontainers.StateOf(pod, status)
	removed, _ := dynamiccontainers.Removed(pod, status.Name)
	switch {
	// The kubelet can restart an exited container until it has allocated the removal.
	case state == dynamiccontainers.StateRemoved && !removed:
		return string(dynamiccontainers.StateRemoving)
	case state != dynamiccontainers.StateAllocated:
		return string(state)
	case status.State.Running != nil:
		return "Running"
	case status.State.Terminated != nil:
		return "Terminated"
	default:
		return "Waiting"
	}
}

func ageOf(timestamp metav1.Time) string {
	if timestamp.IsZero() {
		return ""
	}
	return duration.HumanDuration(time.Since(timestamp.Time))
}
