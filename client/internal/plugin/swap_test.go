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
	"regexp"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/spf13/cobra"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/apimachinery/pkg/util/validation/field"
	"k8s.io/cli-runtime/pkg/genericiooptions"
	clienttesting "k8s.io/client-go/testing"

	"dynamic-containers/client/dynamiccontainers"
)

func TestSwap(t *testing.T) {
	for name, tc := range map[string]struct {
		statuses       []corev1.ContainerStatus
		inPlace        bool
		rejected       bool   // The API server rejects the removal of the old container.
		lost           bool   // The response to the removal is lost, and the retry is rejected.
		removedByOther string // Another client removes this container before the first status update.
		wantContainers string // A regular expression.
		wantError      string // A regular expression.
	}{
		"new container becomes ready":           {statuses: []corev1.ContainerStatus{running, ready}, wantContainers: "new main"},
		"in place, new container becomes ready": {statuses: []corev1.ContainerStatus{running, ready}, inPlace: true, wantContainers: "new main"},
		"in place, new container fails once":    {statuses: []corev1.ContainerStatus{exited(1), ready}, inPlace: true, wantContainers: "new main"},
		"new container fails": {
			statuses: []corev1.ContainerStatus{running, exited(1)}, wantContainers: "old main",
			wantError: `exit code 1 \(Error\) before it was ready\nContainer new was removed; container old keeps running$`,
		},
		"in place, new container fails": {
			statuses: []corev1.ContainerStatus{failing("ErrImagePull", "")}, inPlace: true, wantContainers: "old-swap-..... main",
			wantError: `ErrImagePull\nContainer new was removed; container old-swap-..... was added as a copy of old$`,
		},
		"removal of the old container is rejected": {
			statuses: []corev1.ContainerStatus{running, ready}, rejected: true, wantContainers: "old main",
			wantError: `the downward API references its resources\nContainer new was removed; container old keeps running$`,
		},
		"response to the removal is lost and the retry is rejected": {
			statuses: []corev1.ContainerStatus{running, ready}, lost: true, wantContainers: "new main",
		},
		"another client replaces the old container": {
			statuses: []corev1.ContainerStatus{running, ready}, removedByOther: "old", wantContainers: "main new",
			wantError: `^container new is ready, but another client removed or replaced old`,
		},
		"another client removes the old container and the new container fails": {
			statuses: []corev1.ContainerStatus{exited(1)}, removedByOther: "old", wantContainers: "main", wantError: `container old is also missing`,
		},
		"in place, another client removes the new container": {
			statuses: []corev1.ContainerStatus{running}, inPlace: true, removedByOther: "new", wantContainers: "main", wantError: `container old is also missing`,
		},
		"new container crashes after it was ready": {
			statuses: []corev1.ContainerStatus{ready, exited(1)}, wantContainers: "old main",
			wantError: `did not stay ready; its last exit code is 1\nContainer new was removed; container old keeps running$`,
		},
		"new container fails without the old container": {
			statuses: []corev1.ContainerStatus{ready, ready, ready, ready, ready, running}, wantContainers: "old-swap-..... main",
			wantError: `did not stay ready\nContainer new was removed; container old-swap-..... was added as a copy of old$`,
		},
		"new container times out": {statuses: []corev1.ContainerStatus{running}, wantContainers: "old main", wantError: `timed out after 10s`},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				node := newFakeNode(t, newPod("old", "main"), tc.statuses...)
				patches := 0
				node.PrependReactor("patch", "pods", func(action clienttesting.Action) (bool, runtime.Object, error) {
					if patches++; tc.lost && patches == 2 {
						_, _, err := clienttesting.ObjectReaction(node.Tracker())(action)
						return true, nil, errors.Join(err, syscall.ECONNRESET)
					}
					patch := string(action.(clienttesting.PatchAction).GetPatch())
					rejected := tc.rejected && strings.Contains(patch, `"value":"old"`) || tc.lost && patches == 3
					return rejected, nil, apierrors.NewInvalid(corev1.SchemeGroupVersion.WithKind("Pod").GroupKind(), "p", field.ErrorList{
						field.Forbidden(field.NewPath("spec", "containers"), "the downward API references its resources"),
					})
				})
				streams := genericiooptions.NewTestIOStreamsDiscard()
				o := &podSwap{updateOptions: node.options(streams), InPlace: tc.inPlace, OldName: "old"}
				o.Old = &o.Pod.Spec.Containers[0]
				o.New = &corev1.Container{Name: "new", Image: "image"}

				if tc.removedByOther != "" {
					time.AfterFunc(time.Millisecond, func() {
						if _, err := o.Client.Remove(t.Context(), o.Pod, tc.removedByOther); err != nil {
							t.Error(err)
						}
					})
				}
				_, err := o.run(t.Context())
				if (err != nil) != (tc.wantError != "") || err != nil && !regexp.MustCompile(tc.wantError).MatchString(err.Error()) {
					t.Errorf("got error %v, want %q", err, tc.wantError)
				}
				if annotations := node.pod().Annotations; len(annotations) > 0 && tc.removedByOther == "" {
					t.Errorf("the pod still has the annotations %v", annotations)
				}
				if got := strings.Join(node.containers(), " "); !regexp.MustCompile("^" + tc.wantContainers + "$").MatchString(got) {
					t.Errorf("the pod has containers %s, want %s", got, tc.wantContainers)
				}
				for _, container := range node.pod().Spec.Containers {
					if strings.HasPrefix(container.Name, "old") && container.Image != "old:1" {
						t.Errorf("container %s has image %s", container.Name, container.Image)
					}
				}
			})
		})
	}
}

func TestSwapDoesNotWaitForARemovedContainer(t *testing.T) {
	pod := newPod("main")
	pod.Status.ContainerStatuses = []corev1.ContainerStatus{{Name: "new", State: running.State}}
	if _, err := (&podSwap{InPlace: true}).ready(pod, "new"); err == nil {
		t.Error("got no error for a removed container, want a failure")
	}
}

func TestSwapInPlaceRequiresRollback(t *testing.T) {
	node := newFakeNode(t, newPod("old", "main"))
	node.PrependReactor("patch", "pods", func(action clienttesting.Action) (bool, runtime.Object, error) {
		patch := action.(clienttesting.PatchActionImpl)
		if len(patch.PatchOptions.DryRun) == 0 {
			t.Errorf("got a patch that is not a dry run: %s", patch.Patch)
		}
		if strings.Contains(string(patch.Patch), "old:1") {
			return true, nil, apierrors.NewForbidden(corev1.Resource("pods"), "p", errors.New("the image is no longer allowed"))
		}
		return true, newPod("new", "main"), nil
	})
	o := &podSwap{updateOptions: node.options(genericiooptions.NewTestIOStreamsDiscard()), InPlace: true, New: &corev1.Container{Name: "new"}}
	o.Old = &o.Pod.Spec.Containers[0]
	if err := o.checkRollback(t.Context()); err == nil || !strings.Contains(err.Error(), "could not be restored") {
		t.Errorf("got error %v", err)
	}
}

func TestValidateSwap(t *testing.T) {
	probe := func(handler corev1.ProbeHandler) *corev1.Probe { return &corev1.Probe{ProbeHandler: handler} }
	ports := []corev1.ContainerPort{{Name: "http", ContainerPort: 80}}
	grpc := corev1.Container{ReadinessProbe: probe(corev1.ProbeHandler{GRPC: &corev1.GRPCAction{Port: 80}})}
	named := corev1.Container{Ports: ports, LivenessProbe: probe(corev1.ProbeHandler{HTTPGet: &corev1.HTTPGetAction{Port: intstr.FromString("http")}})}
	own := corev1.Container{Ports: ports, ReadinessProbe: probe(corev1.ProbeHandler{TCPSocket: &corev1.TCPSocketAction{Port: intstr.FromInt32(81)}})}
	exec := corev1.Container{Ports: ports, ReadinessProbe: probe(corev1.ProbeHandler{Exec: &corev1.ExecAction{}})}
	for name, tc := range map[string]struct {
		old, new  corev1.Container
		inPlace   bool
		wantError string
	}{
		"only a startup probe":         {new: corev1.Container{StartupProbe: &corev1.Probe{}}, wantError: "add a readiness probe"},
		"exec probe":                   {old: exec, new: exec},
		"same probed port":             {old: grpc, new: grpc, wantError: "uses port 80"},
		"same probed port, by name":    {old: grpc, new: named, wantError: "uses port 80"},
		"same probed port, in place":   {old: grpc, new: grpc, inPlace: true},
		"probe on a declared port":     {old: exec, new: grpc, wantError: "uses port 80"},
		"shared port, own health port": {old: named, new: own},
	} {
		t.Run(name, func(t *testing.T) {
			o := &podSwap{Old: &tc.old, New: &tc.new, InPlace: tc.inPlace}
			if err := o.validate(); (err != nil) != (tc.wantError != "") || err != nil && !strings.Contains(err.Error(), tc.wantError) {
				t.Errorf("got error %v, want %q", err, tc.wantError)
			}
		})
	}
}

func TestFindSwapped(t *testing.T) {
	long := strings.Repeat("a", 63)
	for _, name := range []string{"proxy", long} {
		pod := newPod("main", "proxy-https")
		if c := findSwapped(pod, name, nil); c != nil {
			t.Errorf("%s matches container %s", name, c.Name)
		}
		generated := generateSwapName(pod, name)
		if c := findSwapped(newPod("main", generated), name, nil); c == nil || len(generated) > len(long) {
			t.Errorf("%s does not match the generated name %s, or that name is too long", name, generated)
		}
	}
}

func TestRollbackRestoresVolumes(t *testing.T) {
	before := newPod("old")
	old := &before.Spec.Containers[0]
	source := corev1.VolumeSource{Secret: &corev1.SecretVolumeSource{SecretName: "tls"}}
	before.Spec.Volumes = []corev1.Volume{dynamiccontainers.Mount(old, "/shared", source), dynamiccontainers.Mount(old, "/own", source)}
	after := newPod("new")
	after.Spec.Volumes = before.Spec.Volumes[:1]

	oldCopy, volumes := (&podSwap{updateOptions: updateOptions{Pod: before}, OldName: "old", Old: old}).copyOfOld(after)

	if len(volumes) != 1 || volumes[0].Secret != source.Secret || volumes[0].Name == before.Spec.Volumes[1].Name {
		t.Fatalf("got volumes %v, want a renamed copy of the removed volume", volumes)
	}
	want := []corev1.VolumeMount{old.VolumeMounts[0], {Name: volumes[0].Name, MountPath: "/own"}}
	if diff := cmp.Diff(want, oldCopy.VolumeMounts); diff != "" {
		t.Errorf("unexpected mounts (-want +got):\n%s", diff)
	}
}

func TestCopyAs(t *testing.T) {
	limitOf := func(container string) *corev1.EnvVarSource {
		return &corev1.EnvVarSource{ResourceFieldRef: &corev1.ResourceFieldSelector{ContainerName: container, Resource: "limits.cpu"}}
	}
	old := &corev1.Container{
		Name:  "old",
		Ports: []corev1.ContainerPort{{ContainerPort: 9100}},
		Env: []corev1.EnvVar{
			{Name: "VALUE", Value: "old"}, {Name: "OWN_LIMIT", ValueFrom: limitOf("old")}, {Name: "OTHER_LIMIT", ValueFrom: limitOf("main")},
		},
	}
	want := &corev1.Container{
		Name: "new", Ports: old.Ports,
		Env: []corev1.EnvVar{
			{Name: "VALUE", Value: "old"}, {Name: "OWN_LIMIT", ValueFrom: limitOf("new")}, {Name: "OTHER_LIMIT", ValueFrom: limitOf("main")},
		},
	}
	before := old.DeepCopy()
	if diff := cmp.Diff(want, copyAs("new", old)); diff != "" {
		t.Errorf("unexpected copy (-want +got):\n%s", diff)
	}
	if diff := cmp.Diff(before, old); diff != "" {
		t.Errorf("the original has changed (-before +after):\n%s", diff)
	}
}

func TestProbeWindow(t *testing.T) {
	pod := &corev1.Pod{Spec: corev1.PodSpec{TerminationGracePeriodSeconds: new(int64(30))}}
	probe := &corev1.Probe{PeriodSeconds: 10, TimeoutSeconds: 1, FailureThreshold: 3}
	for want, container := range map[time.Duration]corev1.Container{
		3 * time.Second:  {},
		34 * time.Second: {ReadinessProbe: probe},
		64 * time.Second: {ReadinessProbe: probe, LivenessProbe: probe},
	} {
		if got := probeWindow(pod, &container); got != want {
			t.Errorf("got %v, want %v", got, want)
		}
	}
}

func TestSwapWithSelectorPreservesCommand(t *testing.T) {
	cmd := &cobra.Command{}
	if err := cmd.ParseFlags([]string{"old", "new", "--", "sleep", "1"}); err != nil {
		t.Fatal(err)
	}
	// The invalid MaxConcurrency ends Complete before it needs a cluster.
	o := &SwapOptions{Selector: "app=web"}
	if err := o.Complete(nil, cmd, cmd.Flags().Args()); err == nil {
		t.Fatal("got no error")
	}
	if got := strings.Join(o.Command, " "); got != "sleep 1" {
		t.Errorf("got the command %q, want %q", got, "sleep 1")
	}
}
