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
	"bytes"
	"errors"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"dynamic-containers/client/dynamiccontainers"
)

func TestContainerTable(t *testing.T) {
	minuteAgo := metav1.NewTime(time.Now().Add(-time.Minute))
	runningSince := corev1.ContainerState{Running: &corev1.ContainerStateRunning{StartedAt: minuteAgo}}
	terminated := corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{ExitCode: 7, Reason: "Error", FinishedAt: minuteAgo}}
	pod := newPod("main", "restarted", "exited", "pulling", "added", "new")
	pod.Status = corev1.PodStatus{
		Conditions: []corev1.PodCondition{{Type: corev1.PodResizePending, Reason: corev1.PodReasonDeferred, Message: "no cpu"}},
		ContainerStatuses: []corev1.ContainerStatus{
			{Name: "added", State: unallocated.State},
			{Name: "crashing", Image: "crashing:1", State: terminated, Resources: &corev1.ResourceRequirements{}},
			{Name: "exited", State: terminated},
			{Name: "gone", Image: "gone:1", State: terminated},
			{Name: "killed", Image: "killed:1", State: exited(137).State},
			{Name: "main", Ready: true, State: runningSince},
			{Name: "pulling", State: failing("ErrImagePull", "manifest unknown").State},
			{Name: "restarted", Ready: true, RestartCount: 2, State: runningSince, LastTerminationState: terminated},
			{Name: "stopping", Image: "stopping:1", State: runningSince},
		},
	}
	allocated := newPod("main", "pulling", "stopping")
	for _, name := range []string{"main", "pulling", "added"} {
		metav1.SetMetaDataAnnotation(&pod.ObjectMeta, dynamiccontainers.ReadinessExemptAnnotationPrefix+name, "true")
	}
	for _, name := range []string{"pulling", "stopping"} {
		metav1.SetMetaDataAnnotation(&allocated.ObjectMeta, dynamiccontainers.ReadinessExemptAnnotationPrefix+name, "true")
	}
	var out bytes.Buffer
	table := newContainerTable(&out, func(*corev1.Pod) (*corev1.Pod, error) { return allocated, nil })
	changed := pod.DeepCopy()
	dynamiccontainers.FindStatus(changed, "main").Ready = false
	if err := errors.Join(table.print(pod), table.print(changed)); err != nil {
		t.Fatal(err)
	}
	want := `
NAME        STATE         READY   EXEMPT   RESTARTS   EXIT CODE   AGE   IMAGE         REASON
main        Running       true    false    0                      60s   main:1
restarted   Running       true    false    2          7           60s   restarted:1
exited      Terminated    false   false    0          7           60s   exited:1      Error
pulling     Waiting       false   true     0                            pulling:1     ErrImagePull: manifest unknown
added       Unallocated   false   true     0                            added:1       Deferred: no cpu
new         Waiting       false   false    0                            new:1         no status reported yet
crashing    Removing      false            0          7           60s   crashing:1
gone        Removed       false            0          7           60s   gone:1
killed      Removed       false            0          137               killed:1      Stopped by SIGKILL
stopping    Removing      false   true     0                      60s   stopping:1    Deferred: no cpu
main        Running       false   false    0                      60s   main:1
`
	got := regexp.MustCompile(` +\n`).ReplaceAllString(out.String(), "\n")
	if diff := cmp.Diff(strings.TrimPrefix(want, "\n"), got); diff != "" {
		t.Errorf("unexpected table (-want +got):\n%s", diff)
	}
}
