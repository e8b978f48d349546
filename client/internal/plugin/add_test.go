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
	"errors"
	"strings"
	"testing"
	"testing/synctest"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/version"
	"k8s.io/cli-runtime/pkg/genericiooptions"
	fakediscovery "k8s.io/client-go/discovery/fake"
	clienttesting "k8s.io/client-go/testing"
)

func TestAddWarnsAboutReadinessOnlyIfAccepted(t *testing.T) {
	for name, rejected := range map[string]bool{"accepted": false, "rejected": true} {
		t.Run(name, func(t *testing.T) {
			pod := newPod("main")
			pod.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}}
			node := newFakeNode(t, pod)
			node.PrependReactor("*", "pods", func(action clienttesting.Action) (bool, runtime.Object, error) {
				return rejected && action.GetSubresource() == "dynamic", nil, apierrors.NewForbidden(corev1.Resource("pods"), "p", errors.New("exceeded quota"))
			})
			streams, _, _, errOut := genericiooptions.NewTestIOStreams()
			o := &AddOptions{updateOptions: node.options(streams), Container: &corev1.Container{Name: "new", Image: "new:1"}}
			if err := o.Run(t.Context()); (err != nil) != rejected {
				t.Fatalf("got error %v", err)
			}
			if warned := strings.Contains(errOut.String(), "under a new name with --readiness-exempt"); warned == rejected {
				t.Errorf("got stderr %q", errOut)
			}
		})
	}
}

func TestQuotaDenialNamesTheFix(t *testing.T) {
	err := withHint(apierrors.NewForbidden(corev1.Resource("pods"), "p", errors.New("exceeded quota: q")), newPod("main"))
	if !apierrors.IsForbidden(err) || !strings.Contains(err.Error(), "exceeded quota: q; lower the requests") {
		t.Errorf("got error %v", err)
	}
}

func TestAddWaitFailsIfCommandFailsAtOnce(t *testing.T) {
	for name, tc := range map[string]struct {
		statuses            []corev1.ContainerStatus
		wantErr, wantErrOut string
	}{
		"keeps running":          {statuses: []corev1.ContainerStatus{running}},
		"has failed":             {statuses: []corev1.ContainerStatus{exited(3)}, wantErr: "exited with code 3"},
		"is reported as running": {statuses: []corev1.ContainerStatus{running, exited(3)}, wantErr: "exited with code 3"},
		"has succeeded":          {statuses: []corev1.ContainerStatus{exited(0)}, wantErrOut: "the kubelet restarts it"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				pod := newPod("main")
				pod.Spec.RestartPolicy = corev1.RestartPolicyAlways
				node := newFakeNode(t, pod, tc.statuses...)
				node.interval = startGrace / 2
				streams, _, _, errOut := genericiooptions.NewTestIOStreams()
				o := &AddOptions{updateOptions: node.options(streams), Wait: waitUntilStarted, Container: &corev1.Container{Name: "new", Image: "new:1"}}
				err := o.Run(t.Context())
				if !matchesError(err, tc.wantErr) || !strings.Contains(errOut.String(), tc.wantErrOut) {
					t.Errorf("got error %v and stderr %q, want %q and %q", err, errOut, tc.wantErr, tc.wantErrOut)
				}
			})
		})
	}
}

func TestAddDoesNotTakeACommandForAName(t *testing.T) {
	for args, wantRejected := range map[string]bool{
		"web --image=i sh": true, "web sh --image=i": false, "--image=i web sh": false, "web --image=i sh -- true": false,
	} {
		o := NewAddOptions(genericiooptions.NewTestIOStreamsDiscard())
		cmd := o.newCommand(nil)
		// The invalid flag ends Complete before it needs a cluster.
		if err := cmd.ParseFlags(strings.Fields("--restart=invalid " + args)); err != nil {
			t.Fatal(err)
		}
		if err := o.Complete(nil, cmd, cmd.Flags().Args()); strings.Contains(err.Error(), `to run the command "sh"`) != wantRejected {
			t.Errorf("%s: got the error %v", args, err)
		}
	}
}

func TestAddWaitFlag(t *testing.T) {
	for args, want := range map[string]struct {
		wait waitMode
		err  string
	}{
		"web w":                     {},
		"web w --wait":              {wait: waitUntilStarted},
		"web w --wait=true":         {wait: waitUntilStarted},
		"web w --wait=false":        {},
		"web w --wait=ready":        {wait: waitUntilReady},
		"web w --wait=exit":         {wait: waitUntilExit},
		"-l a=b --wait exit":        {wait: waitUntilStarted, err: "use --wait=exit"},
		"web w --wait=ready --wait": {wait: waitUntilStarted},
		"web ready --wait":          {wait: waitUntilStarted},
		"web w --wait=soon":         {err: "must be true, ready, exit or false"},
		"web --wait ready":          {wait: waitUntilStarted, err: "use --wait=ready"},
		"web w --wait ready":        {wait: waitUntilStarted, err: "use --wait=ready"},
	} {
		o := NewAddOptions(genericiooptions.NewTestIOStreamsDiscard())
		cmd := o.newCommand(nil)
		err := cmd.ParseFlags(strings.Fields(args))
		if err == nil {
			// Without --image, Complete ends before it needs a cluster.
			err = o.Complete(nil, cmd, cmd.Flags().Args())
		}
		if o.Wait != want.wait || !matchesError(err, cmp.Or(want.err, "--image is required")) {
			t.Errorf("%s: got wait=%d and error %v, want %+v", args, o.Wait, err, want)
		}
	}
}

func TestAddWaitsUntilReady(t *testing.T) {
	ready := running
	ready.Ready = true
	for name, tc := range map[string]struct {
		statuses []corev1.ContainerStatus
		wantErr  string
	}{
		"becomes ready":     {statuses: []corev1.ContainerStatus{running, running, running, running, ready}},
		"is never ready":    {statuses: []corev1.ContainerStatus{running}, wantErr: "the container is running, but not ready"},
		"exits before":      {statuses: []corev1.ContainerStatus{running, exited(0)}, wantErr: "before it was ready"},
		"exits right after": {statuses: []corev1.ContainerStatus{ready, exited(0)}, wantErr: "exited with code 0"},
		"has no image":      {statuses: []corev1.ContainerStatus{failing("ErrImagePull", "")}, wantErr: "ErrImagePull"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				node := newFakeNode(t, newPod("main"), tc.statuses...)
				node.interval = startGrace / 2
				o := &AddOptions{updateOptions: node.options(genericiooptions.NewTestIOStreamsDiscard()), Wait: waitUntilReady, Container: &corev1.Container{Name: "new", Image: "new:1"}}
				if err := o.Run(t.Context()); !matchesError(err, tc.wantErr) {
					t.Errorf("got error %v, want %q", err, tc.wantErr)
				}
				if tc.wantErr == "" && !node.pod().Status.ContainerStatuses[0].Ready {
					t.Error("the container is not ready")
				}
			})
		})
	}
}

func TestDefaultExemptionDoesNotHideADeletionRisk(t *testing.T) {
	for minor, wantErr := range map[string]string{"37": "", "38": "agent-sandbox deletes"} {
		pod := newPod("main")
		pod.Labels = map[string]string{"agents.x-k8s.io/warm-pool-sandbox": "a"}
		node := newFakeNode(t, pod)
		node.Discovery().(*fakediscovery.FakeDiscovery).FakedServerVersion = &version.Info{Major: "1", Minor: minor, GitVersion: "v1." + minor + ".0"}
		o := &AddOptions{updateOptions: node.options(genericiooptions.NewTestIOStreamsDiscard()), isExemptByDefault: true, Container: &corev1.Container{Name: "new", Image: "new:1"}}
		o.Client.ReadinessExempt = true
		if err := o.Run(t.Context()); !matchesError(err, wantErr) {
			t.Errorf("1.%s: got error %v, want %q", minor, err, wantErr)
		}
	}
}

func TestSelectorImpliesAllPods(t *testing.T) {
	// Without --image, Complete ends before it needs a cluster.
	for args, wantErr := range map[string]string{
		"-l a=b w":                  "--image is required",
		"-l a=b w --all-pods":       "--image is required",
		"-l a=b w --all-pods=false": "--all-pods=false cannot be used with --selector",
		"web w --all-pods=false":    "--image is required",
	} {
		o := NewAddOptions(genericiooptions.NewTestIOStreamsDiscard())
		cmd := o.newCommand(nil)
		err := cmd.ParseFlags(strings.Fields(args))
		if err == nil {
			err = o.Complete(nil, cmd, cmd.Flags().Args())
		}
		if !matchesError(err, wantErr) {
			t.Errorf("%s: got the error %v, want %q", args, err, wantErr)
		}
	}
}
