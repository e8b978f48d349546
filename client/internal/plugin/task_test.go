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
	"errors"
	"io"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/cli-runtime/pkg/genericiooptions"
	clienttesting "k8s.io/client-go/testing"

	"dynamic-containers/client/dynamiccontainers"
)

func TestHasTask(t *testing.T) {
	type change = func(*corev1.Pod)
	reports := func(status corev1.ContainerStatus) change {
		status.Name = "w"
		return func(pod *corev1.Pod) { pod.Status.ContainerStatuses = []corev1.ContainerStatus{status} }
	}
	deleted := func(pod *corev1.Pod) { pod.DeletionTimestamp = new(metav1.Now()) }
	evicted := func(pod *corev1.Pod) { pod.Status.Phase = corev1.PodFailed }
	removed := func(pod *corev1.Pod) { pod.Spec.Containers = pod.Spec.Containers[:1] }
	discarded := func(pod *corev1.Pod) {
		removed(pod)
		pod.Annotations = map[string]string{dynamiccontainers.DiscardAnnotationPrefix + "w": "true"}
		pod.Status.Conditions = []corev1.PodCondition{{Type: "DynamicallyUpdated"}}
	}
	for name, tc := range map[string]struct {
		changes []change
		want    bool
	}{
		"absent":                       {[]change{removed}, false},
		"without a status":             {nil, true},
		"running":                      {[]change{reports(running)}, true},
		"succeeded":                    {[]change{reports(exited(0))}, true},
		"retained":                     {[]change{reports(exited(0)), removed}, true},
		"being discarded":              {[]change{reports(exited(0)), discarded}, false},
		"starting in a deleted pod":    {[]change{deleted}, true},
		"running in a deleted pod":     {[]change{reports(running), deleted}, true},
		"terminating in a deleted pod": {[]change{reports(running), discarded, deleted}, true},
		"exited in a deleted pod":      {[]change{reports(exited(1)), deleted}, false},
		"succeeded in a failed pod":    {[]change{reports(exited(0)), evicted}, true},
		"in a failed and deleted pod":  {[]change{reports(unallocated), evicted, deleted}, false},
	} {
		pod := newPod("main", "w")
		for _, change := range tc.changes {
			change(pod)
		}
		if got := hasTask(pod, "w"); got != tc.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}

func TestTaskFlags(t *testing.T) {
	const rules = "restartPolicyRules: [{action: Restart, exitCodes: {operator: In, values: [1]}}]"
	for args, wantErr := range map[string]string{
		"--restart=OnFailure": "implies --restart=Never",
		"-f -":                "delete its restartPolicyRules",
		"--dry-run=server":    "cannot be used with --dry-run",
	} {
		o := NewAddOptions(genericiooptions.IOStreams{In: strings.NewReader(rules)})
		cmd := o.newCommand(nil)
		if err := cmd.ParseFlags(strings.Fields("web w --image=i --wait=exit " + args)); err != nil {
			t.Fatal(err)
		}
		if err := o.Complete(nil, cmd, cmd.Flags().Args()); !matchesError(err, wantErr) {
			t.Errorf("%s: got the error %v, want %q", args, err, wantErr)
		}
	}
}

func TestTaskIsRemovedOnlyAfterAFailedStart(t *testing.T) {
	noImage := failing("ErrImagePull", "")
	denied := apierrors.NewForbidden(corev1.Resource("pods"), "p", errors.New("policy"))
	for name, tc := range map[string]struct {
		statuses []corev1.ContainerStatus
		// patchErrors has the results of the updates, in order.
		patchErrors []error
		wantErr     string
		wantInSpec  bool
	}{
		"success":        {statuses: []corev1.ContainerStatus{running, exited(0)}, wantInSpec: true},
		"failure":        {statuses: []corev1.ContainerStatus{running, exited(3)}, wantErr: "exited with code 3", wantInSpec: true},
		"timeout":        {statuses: []corev1.ContainerStatus{unallocated}, wantErr: "kubectl dynamic wait p new", wantInSpec: true},
		"failed hook":    {statuses: []corev1.ContainerStatus{failing("PostStartHookError", "")}, wantErr: "kubectl dynamic remove p new", wantInSpec: true},
		"failed pull":    {statuses: []corev1.ContainerStatus{noImage}, wantErr: "ErrImagePull; the task was removed"},
		"lost removal":   {statuses: []corev1.ContainerStatus{noImage}, patchErrors: []error{nil, io.ErrUnexpectedEOF}, wantErr: "the task was removed"},
		"denied removal": {statuses: []corev1.ContainerStatus{noImage}, patchErrors: []error{nil, denied}, wantErr: "the task can still start", wantInSpec: true},
		"lost addition":  {patchErrors: []error{io.ErrUnexpectedEOF}, wantErr: "the task may have been added\nTo wait"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				node := newFakeNode(t, newPod("main"), tc.statuses...)
				node.PrependReactor("patch", "pods", func(clienttesting.Action) (_ bool, _ runtime.Object, err error) {
					if len(tc.patchErrors) > 0 {
						err, tc.patchErrors = tc.patchErrors[0], tc.patchErrors[1:]
					}
					return err != nil, nil, err
				})
				err := newTaskOptions(node).Run(t.Context())
				if !matchesError(err, tc.wantErr) || slices.Contains(node.containers(), "new") != tc.wantInSpec {
					t.Errorf("got the error %v and the containers %v, want %q", err, node.containers(), tc.wantErr)
				}
			})
		})
	}
}

// The kubelet's next pull succeeds just before the removal.
func TestTaskThatOvertakesItsRemovalKeepsItsLogs(t *testing.T) {
	pod, status := newPod("main", "new"), exited(143)
	status.Name, status.State.Terminated.StartedAt = "new", metav1.Now()
	pod.Status.ContainerStatuses = []corev1.ContainerStatus{status}
	node := newFakeNode(t, pod)
	if got := newTaskOptions(node).withdrawTask(t.Context(), pod); !strings.Contains(got, "had started meanwhile") {
		t.Errorf("got %q", got)
	}
	if _, isDiscarded := node.pod().Annotations[dynamiccontainers.DiscardAnnotationPrefix+"new"]; isDiscarded {
		t.Error("the task's logs are discarded")
	}
}

func newTaskOptions(node *fakeNode) *AddOptions {
	return &AddOptions{
		updateOptions: node.options(genericiooptions.NewTestIOStreamsDiscard()),
		Wait:          waitUntilExit,
		Container:     &corev1.Container{Name: "new", Image: "new:1"},
	}
}
