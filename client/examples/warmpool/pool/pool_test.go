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

package pool

import (
	"context"
	"errors"
	"io"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/kubernetes/fake"
	clienttesting "k8s.io/client-go/testing"

	"dynamic-containers/client/dynamiccontainers"
)

// idlePod returns a pod that is labeled Idle and has the given Ready condition.
func idlePod(name string, ready v1.ConditionStatus) *v1.Pod {
	return &v1.Pod{
		Namespace: "ns", Name: name, Labels: map[string]string{Label: Idle},
		Spec:   v1.PodSpec{Containers: []v1.Container{{Name: "idle"}}},
		Status: v1.PodStatus{Phase: v1.PodRunning, Conditions: []v1.PodCondition{{Type: v1.PodReady, Status: ready}}},
	}
}

func TestClaim(t *testing.T) {
	pool := newPool(t, fake.NewClientset(idlePod("a", v1.ConditionTrue), idlePod("unready", v1.ConditionFalse)))
	pod, err := pool.Claim(t.Context(), v1.Container{Name: "work"})
	if err != nil {
		t.Fatal(err)
	}
	if pod.Name != "a" {
		t.Errorf("got pod %s, want the ready one", pod.Name)
	}
	if pod.Labels[Label] != Claimed || dynamiccontainers.FindContainer(pod.Spec.Containers, "work") == nil || dynamiccontainers.FindContainer(pod.Spec.Containers, "idle") == nil {
		t.Errorf("the pod was not claimed: %+v", pod)
	}
	if policy := dynamiccontainers.FindContainer(pod.Spec.Containers, "work").RestartPolicy; policy == nil || *policy != v1.ContainerRestartPolicyNever {
		t.Errorf("got restart policy %v, want Never", policy)
	}
}

func TestRejectedClaims(t *testing.T) {
	pods := v1.Resource("pods")
	for name, tc := range map[string]struct {
		err error
		// rejections is the number of requests that return err.
		rejections int
		wantError  func(error) bool
	}{
		"forbidden for one pod":              {err: apierrors.NewForbidden(pods, "", errors.New("no")), rejections: 1},
		"invalid for one pod":                {err: apierrors.NewInvalid(schema.GroupKind{Kind: "Pod"}, "", nil), rejections: 1},
		"API server temporarily unavailable": {err: syscall.ECONNREFUSED, rejections: 2},
		"forbidden for all pods":             {err: apierrors.NewForbidden(pods, "", errors.New("no")), rejections: 2, wantError: apierrors.IsForbidden},
		"subresource not served":             {err: apierrors.NewNotFound(pods, ""), rejections: 100, wantError: func(err error) bool { return errors.Is(err, dynamiccontainers.ErrNotServed) }},
	} {
		t.Run(name, func(t *testing.T) {
			clientset := fake.NewClientset(idlePod("a", v1.ConditionTrue), idlePod("b", v1.ConditionTrue))
			requests := 0
			clientset.PrependReactor("patch", "pods", func(clienttesting.Action) (bool, runtime.Object, error) {
				requests++
				return requests <= tc.rejections, nil, tc.err
			})
			ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
			defer cancel()
			pool, err := New(ctx, clientset, "ns")
			if err != nil {
				t.Fatal(err)
			}
			_, err = pool.Claim(ctx, v1.Container{Name: "work"})
			if tc.wantError == nil && err != nil {
				t.Errorf("got error %v, want none", err)
			}
			if tc.wantError != nil && !tc.wantError(err) {
				t.Errorf("unexpected error %v", err)
			}
		})
	}
}

// TestClaimWithLostResponse validates that Claim detects a successful update whose response was
// lost, and does not run the workload in a second pod.
func TestClaimWithLostResponse(t *testing.T) {
	clientset := fake.NewClientset(idlePod("a", v1.ConditionTrue), idlePod("b", v1.ConditionTrue))
	requests := 0
	// The first get request is denied, as by an API server whose RBAC caches have not synced.
	rejections := []error{apierrors.NewForbidden(v1.Resource("pods"), "", errors.New(`User "u" cannot get resource "pods"`))}
	clientset.PrependReactor("get", "pods", func(clienttesting.Action) (bool, runtime.Object, error) {
		if len(rejections) == 0 {
			return false, nil, nil
		}
		rejection := rejections[0]
		rejections = nil
		return true, nil, rejection
	})
	clientset.PrependReactor("patch", "pods", func(action clienttesting.Action) (bool, runtime.Object, error) {
		requests++
		if _, _, err := clienttesting.ObjectReaction(clientset.Tracker())(action); err != nil {
			t.Error(err)
		}
		return true, nil, io.ErrUnexpectedEOF
	})
	pool, err := New(t.Context(), clientset, "ns")
	if err != nil {
		t.Fatal(err)
	}
	pod, err := pool.Claim(t.Context(), v1.Container{Name: "work"})
	if err != nil {
		t.Fatal(err)
	}
	if requests != 1 || dynamiccontainers.FindContainer(pod.Spec.Containers, "work") == nil {
		t.Errorf("got pod %s with containers %v after %d requests", pod.Name, pod.Spec.Containers, requests)
	}
}

// An update that has timed out can still be stored, so Claim must not try another pod.
func TestClaimRepeatsAnUpdateThatTimedOut(t *testing.T) {
	clientset := fake.NewClientset(idlePod("a", v1.ConditionTrue), idlePod("b", v1.ConditionTrue))
	var patched []string
	clientset.PrependReactor("patch", "pods", func(action clienttesting.Action) (bool, runtime.Object, error) {
		patched = append(patched, action.(clienttesting.PatchAction).GetName())
		return len(patched) == 1, nil, apierrors.NewTimeoutError("request did not complete", 0)
	})
	pool, err := New(t.Context(), clientset, "ns")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := pool.Claim(t.Context(), v1.Container{Name: "work"}); err != nil || len(patched) != 2 || patched[0] != patched[1] {
		t.Errorf("got the error %v after updates of %v", err, patched)
	}
}

func TestClaimAfterRestart(t *testing.T) {
	clientset := fake.NewClientset(idlePod("a", v1.ConditionTrue), idlePod("b", v1.ConditionTrue))
	var claimed []string
	for range 2 {
		pool, err := New(t.Context(), clientset, "ns")
		if err != nil {
			t.Fatal(err)
		}
		pod, err := pool.Claim(t.Context(), v1.Container{Name: "work"})
		if err != nil {
			t.Fatal(err)
		}
		claimed = append(claimed, pod.Name)
	}
	if claimed[0] != claimed[1] {
		t.Errorf("the same workload was assigned to pods %v", claimed)
	}
}

func TestRelease(t *testing.T) {
	clientset := fake.NewClientset(idlePod("a", v1.ConditionTrue))
	pool, err := New(t.Context(), clientset, "ns")
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"work-1", "work-2"} {
		pod, err := pool.Claim(t.Context(), v1.Container{Name: name})
		if err != nil {
			t.Fatal(err)
		}
		if len(pod.Spec.Containers) != 2 || pod.Labels[Label] != Claimed {
			t.Errorf("want a claimed pod with only the new workload, got: %+v", pod)
		}
		if err := pool.Release(t.Context(), pod, name); err != nil {
			t.Fatal(err)
		}
	}
}

// newClaimedPod returns a pod whose containers are the workload "work" and "idle".
func newClaimedPod(t *testing.T) (*fake.Clientset, *Pool, *v1.Pod) {
	clientset := fake.NewClientset(idlePod("a", v1.ConditionTrue))
	pool, err := New(t.Context(), clientset, "ns")
	if err != nil {
		t.Fatal(err)
	}
	pod, err := pool.Claim(t.Context(), v1.Container{Name: "work"})
	if err != nil {
		t.Fatal(err)
	}
	return clientset, pool, pod
}

func TestReleaseWithAnotherName(t *testing.T) {
	_, pool, pod := newClaimedPod(t)
	if err := pool.Release(t.Context(), pod, "other"); err == nil || !strings.Contains(err.Error(), "claimed for work, not other") {
		t.Errorf("got error %v, want one that names the workload", err)
	}
}

func TestClaimMatchesOnlyTheWorkload(t *testing.T) {
	_, _, taken := newClaimedPod(t)
	taken.Spec.Containers = append(taken.Spec.Containers, v1.Container{Name: "service"})
	pool, err := New(t.Context(), fake.NewClientset(taken, idlePod("b", v1.ConditionTrue)), "ns")
	if err != nil {
		t.Fatal(err)
	}
	if pod, err := pool.Claim(t.Context(), v1.Container{Name: "idle"}); err == nil {
		t.Errorf("got pod %s for the name of an original container, want an error", pod.Name)
	}
	if pod, err := pool.Claim(t.Context(), v1.Container{Name: "service"}); err != nil || pod.Name != "b" {
		t.Errorf("got pod %v and error %v, want the idle pod", pod, err)
	}
}

func TestReleaseOfChangedPod(t *testing.T) {
	for name, tc := range map[string]struct {
		change    func(*v1.Pod)
		wantError bool
	}{
		"added container":    {change: func(pod *v1.Pod) { pod.Spec.Containers = append(pod.Spec.Containers, v1.Container{Name: "service"}) }},
		"replaced workload":  {change: func(pod *v1.Pod) { pod.Spec.Containers[0].Name = "service" }},
		"added volume":       {change: func(pod *v1.Pod) { pod.Spec.Volumes = []v1.Volume{{Name: "data"}} }},
		"resized container":  {change: func(pod *v1.Pod) { pod.Spec.Containers[1].Resources.Limits = v1.ResourceList{v1.ResourceCPU: {}} }},
		"changed image":      {change: func(pod *v1.Pod) { pod.Spec.Containers[1].Image = "other" }, wantError: true},
		"replaced original":  {change: func(pod *v1.Pod) { pod.Spec.Containers[1].Name = "other" }, wantError: true},
		"debugged":           {change: func(pod *v1.Pod) { pod.Spec.EphemeralContainers = make([]v1.EphemeralContainer, 1) }, wantError: true},
		"missing annotation": {change: func(pod *v1.Pod) { pod.Annotations = nil }, wantError: true},
	} {
		t.Run(name, func(t *testing.T) {
			clientset, pool, pod := newClaimedPod(t)
			pods := clientset.CoreV1().Pods("ns")
			changed := pod.DeepCopy()
			tc.change(changed)
			if _, err := pods.Update(t.Context(), changed, metav1.UpdateOptions{}); err != nil {
				t.Fatal(err)
			}
			releaseErr := pool.Release(t.Context(), pod, "work")
			pod, err := pods.Get(t.Context(), pod.Name, metav1.GetOptions{})
			if err != nil {
				t.Fatal(err)
			}
			isRestored := len(pod.Spec.Containers) == 1 && len(pod.Spec.Volumes) == 0 && pod.Labels[Label] == Idle
			if tc.wantError && (releaseErr == nil || pod.Labels[Label] != Claimed) {
				t.Errorf("got error %v and labels %v, want an error and a claimed pod", releaseErr, pod.Labels)
			}
			if !tc.wantError && (releaseErr != nil || !isRestored) {
				t.Errorf("got error %v and pod %v, want an idle pod without additions", releaseErr, pod)
			}
		})
	}
}

// TestReleaseWithLostResponse validates that a retry does not release a pod that another client
// claimed after the first attempt.
func TestReleaseWithLostResponse(t *testing.T) {
	clientset, pool, pod := newClaimedPod(t)
	requests := 0
	clientset.PrependReactor("patch", "pods", func(clienttesting.Action) (bool, runtime.Object, error) {
		requests++
		next := pod.DeepCopy()
		next.Spec.Containers[0].Name = "next"
		for key, value := range next.Annotations {
			next.Annotations[key] = strings.ReplaceAll(value, `"work"`, `"next"`)
		}
		if err := clientset.Tracker().Update(v1.SchemeGroupVersion.WithResource("pods"), next, "ns"); err != nil {
			t.Error(err)
		}
		return true, nil, syscall.ECONNRESET
	})
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()
	if err := pool.Release(ctx, pod, "work"); err != nil || requests != 1 {
		t.Errorf("got error %v after %d patch requests, want no error and 1 request", err, requests)
	}
}

func TestReleaseTimesOutWithoutAPIServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		clientset := fake.NewClientset()
		clientset.PrependReactor("*", "pods", func(clienttesting.Action) (bool, runtime.Object, error) {
			return true, nil, syscall.ECONNREFUSED
		})
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		pool := &Pool{client: clientset}
		if err := pool.Release(ctx, idlePod("a", v1.ConditionTrue), "work"); !errors.Is(err, syscall.ECONNREFUSED) || ctx.Err() != nil {
			t.Errorf("got error %v and context error %v, want the request error before the context is done", err, ctx.Err())
		}
	})
}

func TestClaimOfReleasedWorkload(t *testing.T) {
	clientset := fake.NewClientset(idlePod("a", v1.ConditionTrue))
	pool, err := New(t.Context(), clientset, "ns")
	if err != nil {
		t.Fatal(err)
	}
	// Simulate an informer that has not observed the release yet.
	old := idlePod("a", v1.ConditionTrue)
	old.Labels[Label] = Claimed
	old.Annotations = map[string]string{claimAnnotation: `{"workload": "work"}`}
	old.Spec.Containers = append(old.Spec.Containers, v1.Container{Name: "work"})
	if err := pool.pods.GetStore().Update(old); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	if pod, err := pool.Claim(ctx, v1.Container{Name: "work"}); err == nil {
		t.Errorf("got a pod with containers %v, want an error because the workload was released", pod.Spec.Containers)
	}
}

func TestIsIdle(t *testing.T) {
	managedByDynamic := func(fields string) func(*v1.Pod) {
		return func(pod *v1.Pod) {
			pod.ManagedFields = []metav1.ManagedFieldsEntry{{Subresource: "dynamic", FieldsV1: metav1.NewFieldsV1(fields)}}
		}
	}
	for name, tc := range map[string]struct {
		change func(*v1.Pod)
		want   bool
	}{
		"idle":               {change: func(*v1.Pod) {}, want: true},
		"added container":    {change: managedByDynamic(`{"f:spec": {"f:containers": {"k:{\"name\":\"x\"}": {".": {}, "f:name": {}}}}}`)},
		"added volume":       {change: managedByDynamic(`{"f:spec": {"f:volumes": {"k:{\"name\":\"x\"}": {".": {}, "f:emptyDir": {}, "f:name": {}}}}}`)},
		"owned token volume": {change: managedByDynamic(`{"f:spec": {"f:volumes": {"k:{\"name\":\"kube-api-access-x\"}": {".": {}, "f:name": {}}}}}`), want: true},
		"released":           {change: managedByDynamic(`{"f:metadata": {"f:labels": {"f:pool": {}}}}`), want: true},
		"debugged":           {change: func(pod *v1.Pod) { pod.Spec.EphemeralContainers = make([]v1.EphemeralContainer, 1) }},
		"claimed":            {change: func(pod *v1.Pod) { pod.Labels[Label] = Claimed }},
		"not ready":          {change: func(pod *v1.Pod) { pod.Status.Conditions[0].Status = v1.ConditionFalse }},
		"release not yet observed by the kubelet": {change: func(pod *v1.Pod) { pod.Generation = 3; pod.Status.ObservedGeneration = 2 }},
		"previous workload is terminating": {change: func(pod *v1.Pod) {
			pod.Status.ContainerStatuses = []v1.ContainerStatus{{Name: "work", State: v1.ContainerState{Running: &v1.ContainerStateRunning{}}}}
		}},
	} {
		t.Run(name, func(t *testing.T) {
			pod := idlePod("a", v1.ConditionTrue)
			tc.change(pod)
			if got := isIdle(pod); got != tc.want {
				t.Errorf("got %v, want %v", got, tc.want)
			}
		})
	}
}

// TestPodIsDeletedIfWorkloadDoesNotStart validates that the kubelet cannot start a workload after
// FirstOutput has reported a start failure.
func TestPodIsDeletedIfWorkloadDoesNotStart(t *testing.T) {
	pod := idlePod("a", v1.ConditionTrue)
	pod.Spec.Containers = append(pod.Spec.Containers, v1.Container{Name: "work"})
	pod.Status.ContainerStatuses = []v1.ContainerStatus{{Name: "work", State: v1.ContainerState{Waiting: &v1.ContainerStateWaiting{Reason: "ErrImagePull"}}}}
	clientset := fake.NewClientset(pod)
	pool, err := New(t.Context(), clientset, "ns")
	if err != nil {
		t.Fatal(err)
	}
	_, err = pool.FirstOutput(t.Context(), pod, "work")
	if want := `container "work" failed: ErrImagePull`; !errors.Is(err, ErrNotStarted) || !strings.HasSuffix(err.Error(), want) {
		t.Errorf("got error %v, want %s", err, want)
	}
	if _, err := clientset.CoreV1().Pods("ns").Get(t.Context(), "a", metav1.GetOptions{}); !apierrors.IsNotFound(err) {
		t.Errorf("got error %v, want NotFound for the deleted pod", err)
	}
}
