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

package preflight

import (
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/fake"
	clienttesting "k8s.io/client-go/testing"

	"dynamic-containers/client/dynamiccontainers"
)

type podOption func(*corev1.Pod)

var (
	running     = corev1.ContainerState{Running: &corev1.ContainerStateRunning{}}
	terminated  = corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{}}
	unallocated = corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: "Unallocated"}}
	creating    = corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: "ContainerCreating"}}
)

func newPod(name string, options ...podOption) *corev1.Pod {
	pod := &corev1.Pod{Namespace: "ns", Name: name, Status: corev1.PodStatus{Phase: corev1.PodRunning}}
	for _, option := range append([]podOption{container("main"), status("main", running)}, options...) {
		option(pod)
	}
	return pod
}

func container(name string) podOption {
	return func(pod *corev1.Pod) { pod.Spec.Containers = append(pod.Spec.Containers, corev1.Container{Name: name}) }
}

func status(name string, state corev1.ContainerState) podOption {
	return func(pod *corev1.Pod) {
		pod.Status.ContainerStatuses = append(pod.Status.ContainerStatuses, corev1.ContainerStatus{Name: name, State: state})
	}
}

func exempt(name string) podOption {
	return func(pod *corev1.Pod) {
		metav1.SetMetaDataAnnotation(&pod.ObjectMeta, dynamiccontainers.ReadinessExemptAnnotationPrefix+name, "true")
	}
}

func expiringContainer(name string) podOption {
	return func(pod *corev1.Pod) {
		pod.Spec.Containers = append(pod.Spec.Containers, corev1.Container{Name: name, Env: []corev1.EnvVar{dynamiccontainers.ExpiryMarker}})
	}
}

func phase(phase corev1.PodPhase) podOption {
	return func(pod *corev1.Pod) { pod.Status.Phase = phase }
}

func debugger(target string) podOption {
	return func(pod *corev1.Pod) {
		pod.Spec.EphemeralContainers = append(pod.Spec.EphemeralContainers, corev1.EphemeralContainer{
			Name:                "debug-" + target,
			TargetContainerName: target,
		})
	}
}

func TestCheckPods(t *testing.T) {
	deferred := func(pod *corev1.Pod) {
		pod.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodResizePending, Status: corev1.ConditionTrue, Reason: corev1.PodReasonDeferred}}
	}
	restarting := func(pod *corev1.Pod) {
		pod.Status.ContainerStatuses[0] = corev1.ContainerStatus{Name: "main", State: creating, LastTerminationState: terminated}
	}
	initContainer := func(pod *corev1.Pod) { pod.Spec.InitContainers = []corev1.Container{{Name: "init"}} }
	volumes := func(pod *corev1.Pod) {
		for _, name := range []string{"regular", "init", "ephemeral", "unmounted"} {
			pod.Spec.Volumes = append(pod.Spec.Volumes, corev1.Volume{Name: name, EmptyDir: &corev1.EmptyDirVolumeSource{}})
		}
		pod.Spec.Volumes = append(pod.Spec.Volumes, corev1.Volume{Name: "secret", Secret: &corev1.SecretVolumeSource{}})
		initContainer(pod)
		debugger("")(pod)
		pod.Spec.Containers[0].VolumeMounts = []corev1.VolumeMount{{Name: "regular"}}
		pod.Spec.InitContainers[0].VolumeMounts = []corev1.VolumeMount{{Name: "init"}}
		pod.Spec.EphemeralContainers[0].VolumeMounts = []corev1.VolumeMount{{Name: "ephemeral"}}
	}
	for name, tc := range map[string]struct {
		options []podOption
		want    []string
	}{
		"allocated addition":       {[]podOption{container("a"), status("a", running)}, nil},
		"addition that waits":      {[]podOption{container("a"), status("a", creating)}, []string{"containers have not started: a"}},
		"new pod that waits":       {[]podOption{container("a"), status("a", creating), phase(corev1.PodPending)}, nil},
		"restart that waits":       {[]podOption{restarting}, nil},
		"unallocated addition":     {[]podOption{container("a"), status("a", unallocated)}, []string{"containers are not allocated: a"}},
		"unreported addition":      {[]podOption{container("a")}, []string{"containers are not allocated: a"}},
		"new pod without statuses": {[]podOption{container("a"), phase(corev1.PodPending)}, nil},
		"deferred resize":          {[]podOption{deferred}, nil},
		"complete removal":         {[]podOption{status("a", terminated), status("b", unallocated)}, nil},
		"removal in progress":      {[]podOption{status("a", running), status("b", creating)}, []string{"removal might not be complete: a, b"}},
		"deferred swap of an exited container": {
			[]podOption{deferred, container("new"), status("new", unallocated), status("old", terminated)},
			[]string{"containers are not allocated: new", "removal might not be complete: old"},
		},
		"unmounted emptyDir after a removal":   {[]podOption{volumes, status("a", terminated)}, []string{"emptyDir volumes might hold data of removed containers: unmounted"}},
		"unmounted emptyDir without a removal": {[]podOption{volumes}, nil},
		"ephemeral container targets": {
			[]podOption{initContainer, debugger(""), debugger("main"), debugger("init"), debugger("a")},
			[]string{"ephemeral containers target removed containers: debug-a"},
		},
		"exempt container that has exited": {
			[]podOption{container("a"), exempt("a"), status("a", terminated)},
			[]string{"containers are exempt from pod readiness: a"},
		},
		"exempt container that can exit later": {
			[]podOption{container("a"), exempt("a"), status("a", running)},
			[]string{"containers are exempt from pod readiness: a"},
		},
		"exemption without a container": {[]podOption{exempt("a")}, nil},
		"placeholder that drains the pod": {
			[]podOption{expiringContainer("a"), status("a", creating)},
			[]string{"containers have not started: a", "containers belong to run or swap: a"},
		},
		"queued pod": {
			[]podOption{func(pod *corev1.Pod) { pod.Labels = map[string]string{"kueue.x-k8s.io/managed": "true"} }},
			[]string{"Kueue deletes a queued pod after any change to its containers"},
		},
		"terminating pod": {[]podOption{func(pod *corev1.Pod) { pod.DeletionTimestamp = &metav1.Time{} }, status("a", running)}, nil},
		"terminal pod is unsafe only for the API server": {
			[]podOption{phase(corev1.PodFailed), container("b"), status("b", unallocated), debugger("a")},
			[]string{"ephemeral containers target removed containers: debug-a"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			for upgrade, status := range map[bool]string{true: "Warning", false: "Info"} {
				var want []string
				for _, message := range tc.want {
					// A controller that deletes pods is a risk without an upgrade too.
					if strings.HasPrefix(message, "Kueue") {
						status = "Warning"
					}
					want = append(want, status+"|ns/p|"+message)
				}
				expectResults(t, want, checkPods(t.Context(), fake.NewSimpleClientset(newPod("p", tc.options...)), upgrade))
			}
		})
	}
}

func TestCheckPodsPaginates(t *testing.T) {
	client := fake.NewSimpleClientset()
	client.PrependReactor("list", "pods", func(action clienttesting.Action) (bool, runtime.Object, error) {
		options := action.(clienttesting.ListActionImpl).ListOptions
		if options.Limit == 0 {
			t.Error("the request has no limit")
		}
		if options.Continue == "xx" {
			return true, nil, apierrors.NewResourceExpired("expired")
		}
		next := options.Continue + "x"
		return true, &corev1.PodList{Continue: next, Items: []corev1.Pod{*newPod(next, container("a"))}}, nil
	})
	expectResults(t, []string{
		"Warning|ns/x|containers are not allocated: a",
		"Warning|ns/xx|containers are not allocated: a",
		"Error||could not run: expired",
	}, checkPods(t.Context(), client, true))
}
