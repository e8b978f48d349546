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
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/cli-runtime/pkg/genericiooptions"
	clienttesting "k8s.io/client-go/testing"

	"dynamic-containers/client/dynamiccontainers"
)

// TestRemoveDoesNotReportExitAsProgress validates that --wait does not print the exit reason as if
// it were the reason for waiting.
func TestRemoveDoesNotReportExitAsProgress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		pod := newPod("main", "server")
		pod.Status.ContainerStatuses = []corev1.ContainerStatus{{Name: "server", State: running.State}}
		node := newFakeNode(t, pod)
		node.PrependWatchReactor("pods", func(clienttesting.Action) (bool, watch.Interface, error) {
			watcher := watch.NewRaceFreeFake()
			go func() {
				// The kubelet can report the exit before it releases the resources.
				for i, resources := range []*corev1.ResourceRequirements{{}, nil} {
					time.Sleep(2 * progressDelay)
					pod := node.pod()
					pod.ResourceVersion = strconv.Itoa(i + 2)
					pod.Status.ContainerStatuses = []corev1.ContainerStatus{{Name: "server", State: exited(137).State, Resources: resources}}
					watcher.Modify(pod)
				}
			}()
			return true, watcher, nil
		})
		streams, _, _, errOut := genericiooptions.NewTestIOStreams()
		o := &RemoveOptions{updateOptions: node.options(streams), Wait: true, Names: []string{"server"}}
		if err := o.Run(t.Context()); err != nil {
			t.Fatal(err)
		}
		if errOut.String() != "" {
			t.Errorf("got progress %q, want none", errOut)
		}
	})
}

func TestRemoveWithFeatureDisabled(t *testing.T) {
	node := newFakeNode(t, newPod("main", "server"))
	node.PrependReactor("patch", "pods", func(clienttesting.Action) (bool, runtime.Object, error) {
		return true, nil, apierrors.NewNotFound(corev1.Resource("pods"), "p")
	})
	o := &RemoveOptions{updateOptions: node.options(genericiooptions.NewTestIOStreamsDiscard()), Names: []string{"server"}}
	if err := o.Run(t.Context()); !errors.Is(err, dynamiccontainers.ErrNotServed) {
		t.Errorf("got error %v, want ErrNotServed", err)
	}
}

func TestRemoveIgnoreNotFound(t *testing.T) {
	for name, tc := range map[string]struct {
		names            []string
		wantOut, wantErr string
	}{
		"missing":           {names: []string{"missing"}},
		"some are missing":  {names: []string{"missing", "server", "server"}, wantOut: "pod/p removal of container server requested\n"},
		"sidecar container": {names: []string{"sidecar"}, wantErr: "only regular containers can be removed"},
	} {
		t.Run(name, func(t *testing.T) {
			pod := newPod("main", "server")
			pod.Spec.InitContainers = []corev1.Container{{Name: "sidecar"}}
			streams, _, out, _ := genericiooptions.NewTestIOStreams()
			o := &RemoveOptions{updateOptions: newFakeNode(t, pod).options(streams), IgnoreNotFound: true, Names: tc.names}
			err := o.Run(t.Context())
			if !matchesError(err, tc.wantErr) || out.String() != tc.wantOut {
				t.Errorf("got %q and error %v, want %q and %q", out, err, tc.wantOut, tc.wantErr)
			}
		})
	}
}

func TestRemoveDoesNotWaitForAPodThatIsNotRunning(t *testing.T) {
	allocated := exited(0)
	allocated.Resources = &corev1.ResourceRequirements{}
	for name, tc := range map[string]struct {
		phase  corev1.PodPhase
		status *corev1.ContainerStatus
		want   bool
	}{
		"not scheduled":           {phase: corev1.PodPending, want: true},
		"completed":               {phase: corev1.PodSucceeded, status: &allocated, want: true},
		"failed with its node":    {phase: corev1.PodFailed, status: &running},
		"removal is not observed": {phase: corev1.PodRunning},
		"can still restart":       {phase: corev1.PodRunning, status: &allocated},
	} {
		pod := newPod("main")
		pod.Generation, pod.Status.Phase = 2, tc.phase
		if tc.status != nil {
			pod.Status.ContainerStatuses = []corev1.ContainerStatus{*tc.status}
			pod.Status.ContainerStatuses[0].Name = "w"
		}
		if got, err := terminated(pod, "w"); got != tc.want || err != nil {
			t.Errorf("%s: got %t and error %v, want %t", name, got, err, tc.want)
		}
	}
}
