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

package node

import (
	"cmp"
	"context"
	"fmt"
	"runtime"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apiserver/pkg/authentication/user"
	"k8s.io/apiserver/pkg/authorization/authorizer"
	"k8s.io/client-go/tools/cache"
	"k8s.io/kubernetes/pkg/auth/nodeidentifier"
	"k8s.io/kubernetes/plugin/pkg/auth/authorizer/rbac/bootstrappolicy"
)

// containerReferencing returns a container that references the secret and the config map named
// objectName.
func containerReferencing(name, objectName string) corev1.Container {
	return corev1.Container{Name: name, EnvFrom: []corev1.EnvFromSource{
		{SecretRef: &corev1.SecretEnvSource{LocalObjectReference: corev1.LocalObjectReference{Name: objectName}}},
		{ConfigMapRef: &corev1.ConfigMapEnvSource{LocalObjectReference: corev1.LocalObjectReference{Name: objectName}}},
	}}
}

// A node can read the objects that a container references from the time the container is added
// until it is removed and has terminated.
func TestNodeAuthorizerDynamicContainers(t *testing.T) {
	node1 := &user.DefaultInfo{Name: "system:node:node1", Groups: []string{"system:nodes"}}

	// Container "x" references the secret and config map named x. "x=y" is a container named x that
	// references the objects named y.
	pod := func(uid types.UID, generation, observed int64, containers []string, statuses ...corev1.ContainerStatus) *corev1.Pod {
		pod := &corev1.Pod{
			ObjectMeta: metav1.ObjectMeta{Name: "pod1", Namespace: "ns1", UID: uid, Generation: generation},
			Spec:       corev1.PodSpec{NodeName: "node1"},
			Status:     corev1.PodStatus{Phase: corev1.PodRunning, ObservedGeneration: observed, ContainerStatuses: statuses},
		}
		for _, container := range containers {
			name, objectName, found := strings.Cut(container, "=")
			if !found {
				objectName = name
			}
			pod.Spec.Containers = append(pod.Spec.Containers, containerReferencing(name, objectName))
		}
		return pod
	}
	running := func(name string) corev1.ContainerStatus {
		return corev1.ContainerStatus{Name: name, ContainerID: "1", State: corev1.ContainerState{Running: &corev1.ContainerStateRunning{}}}
	}
	runningAs := func(name, id string) corev1.ContainerStatus {
		status := running(name)
		status.ContainerID = id
		return status
	}
	waiting := func(name string) corev1.ContainerStatus {
		return corev1.ContainerStatus{Name: name, ContainerID: "1", State: corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{}}}
	}
	terminated := func(name string) corev1.ContainerStatus {
		return corev1.ContainerStatus{Name: name, State: corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{}}}
	}
	unallocated := func(name string) corev1.ContainerStatus {
		return corev1.ContainerStatus{Name: name, State: corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: corev1.ContainerReasonUnallocated}}}
	}
	// The status lists the volume, which references the objects named v.
	withVolume := func(pod *corev1.Pod, inSpec bool) *corev1.Pod {
		pod.Status.VolumeStatuses = []corev1.PodVolumeStatus{{Name: "v"}}
		if v := (corev1.LocalObjectReference{Name: "v"}); inSpec {
			pod.Spec.Volumes = []corev1.Volume{{Name: "v", VolumeSource: corev1.VolumeSource{Projected: &corev1.ProjectedVolumeSource{Sources: []corev1.VolumeProjection{
				{Secret: &corev1.SecretProjection{LocalObjectReference: v}}, {ConfigMap: &corev1.ConfigMapProjection{LocalObjectReference: v}},
			}}}}}
		}
		return pod
	}
	pending := func(pod *corev1.Pod) *corev1.Pod {
		pod.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodResizePending, Status: corev1.ConditionTrue}}
		return pod
	}
	succeeded := func(pod *corev1.Pod) *corev1.Pod {
		pod.Status.Phase = corev1.PodSucceeded
		return pod
	}

	type step struct {
		desc string
		// pod is the next version of the pod, or nil if the pod was deleted.
		pod        *corev1.Pod
		want, deny []string
	}
	// A step with this name simulates an API server restart.
	const restarted = "the API server restarts"
	tests := map[string][]step{
		"a container is added": {
			{"created", pod("u", 1, 1, []string{"a"}, running("a")), []string{"a"}, []string{"b"}},
			{"b added", pod("u", 2, 1, []string{"b", "a"}, running("a")), []string{"a", "b"}, nil},
		},
		"a container is removed": {
			{"created", pod("u", 1, 1, []string{"a", "b"}, running("a"), running("b")), []string{"a", "b"}, nil},
			{"b removed", pod("u", 2, 1, []string{"a"}, running("a"), running("b")), []string{"a", "b"}, nil},
			{"observed by the kubelet", pod("u", 2, 2, []string{"a"}, running("a"), running("b")), []string{"a", "b"}, nil},
			{"b has terminated", pod("u", 2, 2, []string{"a"}, running("a"), terminated("b")), []string{"a"}, []string{"b"}},
		},
		"a container is removed, and its status is dropped immediately": {
			{"created", pod("u", 1, 1, []string{"a", "b"}, running("a"), running("b")), []string{"a", "b"}, nil},
			{"b removed", pod("u", 2, 1, []string{"a"}, running("a"), running("b")), []string{"a", "b"}, nil},
			{"b gone", pod("u", 2, 2, []string{"a"}, running("a")), []string{"a"}, []string{"b"}},
		},
		"a container that the node has not started yet is removed": {
			{"created", pod("u", 1, 1, []string{"a"}, running("a")), []string{"a"}, []string{"b"}},
			{"b added", pod("u", 2, 1, []string{"a", "b"}, running("a")), []string{"a", "b"}, nil},
			{"b removed", pod("u", 3, 1, []string{"a"}, running("a"), waiting("b")), []string{"a", "b"}, nil},
			{"observed by the kubelet", pod("u", 3, 3, []string{"a"}, running("a")), []string{"a"}, []string{"b"}},
		},
		"a removal is deferred while another container is added": {
			{"created", pod("u", 1, 1, []string{"a", "b"}, running("a"), running("b")), []string{"a", "b"}, []string{"c"}},
			{"b replaced by c", pod("u", 2, 1, []string{"a", "c"}, running("a"), running("b")), []string{"a", "b", "c"}, nil},
			{"deferred, b crashes", pending(pod("u", 2, 2, []string{"a", "c"}, running("a"), terminated("b"))), []string{"a", "b", "c"}, nil},
			{"allocated", pod("u", 2, 2, []string{"a", "c"}, running("a"), terminated("b")), []string{"a", "c"}, []string{"b"}},
		},
		"a container is added and removed while an update is deferred": {
			{"created", pending(pod("u", 1, 1, []string{"a"}, running("a"))), []string{"a"}, []string{"b"}},
			{"b added", pending(pod("u", 2, 2, []string{"a", "b"}, running("a"), unallocated("b"))), []string{"a", "b"}, nil},
			{"b removed", pending(pod("u", 3, 2, []string{"a"}, running("a"), waiting("b"))), []string{"a", "b"}, nil},
			{"observed by the kubelet", pending(pod("u", 3, 3, []string{"a"}, running("a"))), []string{"a"}, []string{"b"}},
		},
		"an infeasible addition is reverted": {
			{"created", pending(pod("u", 2, 2, []string{"a", "b"}, running("a"), unallocated("b"))), []string{"a", "b"}, nil},
			{"b removed", pending(pod("u", 3, 2, []string{"a"}, running("a"), unallocated("b"))), []string{"a"}, []string{"b"}},
		},
		"a volume is removed": {
			{"created", withVolume(pod("u", 1, 1, []string{"a"}), true), []string{"v"}, nil},
			{"v removed", withVolume(pod("u", 2, 1, []string{"a"}), false), []string{"v"}, nil},
			{"observed by the kubelet", withVolume(pod("u", 2, 2, []string{"a"}), false), []string{"v"}, nil},
			{"v is unmounted", pod("u", 2, 2, []string{"a"}), []string{"a"}, []string{"v"}},
		},
		"a removed container is added again with other references, and the old one still runs": {
			{"created", pod("u", 1, 1, []string{"a", "b"}, running("a"), running("b")), []string{"a", "b"}, []string{"x"}},
			{"b removed", pod("u", 2, 1, []string{"a"}, running("a"), running("b")), []string{"a", "b"}, []string{"x"}},
			{"b added again", pod("u", 3, 1, []string{"a", "b=x"}, running("a"), running("b")), []string{"a", "b", "x"}, nil},
			{"deferred", pending(pod("u", 3, 3, []string{"a", "b=x"}, running("a"), waiting("b"))), []string{"a", "b", "x"}, nil},
			{"allocated, the old b is terminating", pod("u", 3, 3, []string{"a", "b=x"}, running("a"), running("b")), []string{"a", "b", "x"}, nil},
			{"the new b is running", pod("u", 3, 3, []string{"a", "b=x"}, running("a"), runningAs("b", "2")), []string{"a", "x"}, []string{"b"}},
		},
		"a removed container is added again with other references after it has terminated": {
			{"created", pod("u", 1, 1, []string{"a", "b"}, running("a"), running("b")), []string{"a", "b"}, []string{"x"}},
			{"b removed and observed", pod("u", 2, 2, []string{"a"}, running("a"), running("b")), []string{"a", "b"}, []string{"x"}},
			{"b has terminated and is added again", pod("u", 3, 2, []string{"a", "b=x"}, running("a"), terminated("b")), []string{"a", "x"}, []string{"b"}},
			{"observed by the kubelet", pod("u", 3, 3, []string{"a", "b=x"}, running("a"), terminated("b")), []string{"a", "x"}, []string{"b"}},
		},
		"a container name is used three times before the node observes it": {
			{"created", pod("u", 1, 1, []string{"a", "b=x"}, running("a")), []string{"a", "x"}, []string{"y", "z"}},
			{"replaced", pod("u", 3, 1, []string{"a", "b=y"}, running("a"), waiting("b")), []string{"a", "x", "y"}, []string{"z"}},
			{"replaced again", pod("u", 5, 1, []string{"a", "b=z"}, running("a"), waiting("b")), []string{"a", "x", "y", "z"}, nil},
			{"the last b is running", pod("u", 5, 5, []string{"a", "b=z"}, running("a"), runningAs("b", "3")), []string{"a", "z"}, []string{"x", "y"}},
		},
		"the informer misses the removal": {
			{"created", pod("u", 1, 1, []string{"a", "b"}, running("a"), running("b")), []string{"a", "b"}, []string{"x"}},
			{"b replaced by another b", pod("u", 3, 1, []string{"a", "b=x"}, running("a"), running("b")), []string{"a", "b", "x"}, nil},
			{"the new b is running", pod("u", 3, 3, []string{"a", "b=x"}, running("a"), runningAs("b", "2")), []string{"a", "x"}, []string{"b"}},
		},
		"a removed container crashes and waits": {
			{"created", pod("u", 1, 1, []string{"a", "b"}, running("a"), waiting("b")), []string{"a", "b"}, nil},
			{"b removed", pod("u", 2, 1, []string{"a"}, running("a"), waiting("b")), []string{"a", "b"}, nil},
			{"observed by the kubelet", pod("u", 2, 2, []string{"a"}, running("a"), waiting("b")), []string{"a", "b"}, nil},
			{"b has terminated", pod("u", 2, 2, []string{"a"}, running("a"), terminated("b")), []string{"a"}, []string{"b"}},
		},
		"unrelated spec and status updates do not affect access": {
			{"created", pod("u", 1, 1, []string{"a", "b"}, running("a"), running("b")), []string{"a", "b"}, nil},
			{"another update", pod("u", 2, 1, []string{"b", "a"}, running("a"), running("b")), []string{"a", "b"}, nil},
			{"b removed", pod("u", 3, 1, []string{"a"}, running("a"), running("b")), []string{"a", "b"}, nil},
			{"c added", pod("u", 4, 1, []string{"a", "c"}, running("a"), running("b")), []string{"a", "b", "c"}, nil},
			{"the first update is observed", pod("u", 4, 2, []string{"a", "c"}, running("a"), running("b")), []string{"a", "b", "c"}, nil},
			{"all updates are observed", pod("u", 4, 4, []string{"a", "c"}, running("a"), running("b"), running("c")), []string{"a", "b", "c"}, nil},
			{"b has terminated", pod("u", 4, 4, []string{"a", "c"}, running("a"), terminated("b"), running("c")), []string{"a", "c"}, []string{"b"}},
		},
		"the API server restarts while a removed container runs": {
			{"created", pod("u", 1, 1, []string{"a", "b"}, running("a"), running("b")), []string{"a", "b"}, nil},
			{"b removed", pod("u", 2, 1, []string{"a"}, running("a"), running("b")), []string{"a", "b"}, nil},
			{restarted, pod("u", 2, 1, []string{"a"}, running("a"), running("b")), []string{"a"}, []string{"b"}},
			{"observed by the kubelet", pod("u", 2, 2, []string{"a"}, running("a"), running("b")), []string{"a"}, []string{"b"}},
		},
		"the API server restarts after a container was added": {
			{"created", pod("u", 1, 1, []string{"a"}, running("a")), []string{"a"}, []string{"b"}},
			{restarted, pod("u", 2, 1, []string{"a", "b"}, running("a")), []string{"a", "b"}, nil},
		},
		"the pod succeeds": {
			{"created", pod("u", 1, 1, []string{"a", "b"}, running("a"), running("b")), []string{"a", "b"}, nil},
			{"b removed", pod("u", 2, 1, []string{"a"}, running("a"), running("b")), []string{"a", "b"}, nil},
			{"succeeded", succeeded(pod("u", 2, 1, []string{"a"}, running("a"), running("b"))), []string{"a"}, []string{"b"}},
		},
		"the pod is deleted": {
			{"created", pod("u", 1, 1, []string{"a", "b"}, running("b")), []string{"a", "b"}, nil},
			{"b removed", pod("u", 2, 1, []string{"a"}, running("b")), []string{"a", "b"}, nil},
			{"deleted", nil, nil, []string{"a", "b"}},
		},
		"the pod is replaced by one that is not scheduled": {
			{"created", pod("u", 1, 1, []string{"a", "b"}, running("b")), []string{"a", "b"}, nil},
			{"b removed", pod("u", 2, 1, []string{"a"}, running("b")), []string{"a", "b"}, nil},
			{"replaced", &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: "pod1", Namespace: "ns1", UID: "other"}}, nil, []string{"b"}},
		},
		"the pod is replaced by another with the same name": {
			{"created", pod("u", 1, 1, []string{"a", "b"}, running("b")), []string{"a", "b"}, nil},
			{"b removed", pod("u", 2, 1, []string{"a"}, running("b")), []string{"a", "b"}, nil},
			{"replaced", pod("other", 1, 0, []string{"a"}), []string{"a"}, []string{"b"}},
		},
	}
	for name, steps := range tests {
		t.Run(name, func(t *testing.T) {
			g := NewGraph()
			authz := NewAuthorizer(g, nodeidentifier.NewDefaultNodeIdentifier(), bootstrappolicy.NodeRules())
			p := &graphPopulator{graph: g}
			check := func(desc, name string, want authorizer.Decision) {
				t.Helper()
				for _, resource := range []string{"secrets", "configmaps"} {
					got, _, err := authz.Authorize(context.Background(), authorizer.AttributesRecord{
						User: node1, ResourceRequest: true, Verb: "get", Resource: resource, Namespace: "ns1", Name: name})
					if err != nil {
						t.Fatal(err)
					}
					if got != want {
						t.Errorf("%s: %s %s: want %v, got %v", desc, resource, name, want, got)
					}
				}
			}
			var last *corev1.Pod
			for _, s := range steps {
				if s.desc == restarted {
					g = NewGraph()
					authz = NewAuthorizer(g, nodeidentifier.NewDefaultNodeIdentifier(), bootstrappolicy.NodeRules())
					p = &graphPopulator{graph: g}
					last = nil
				}
				switch {
				case s.pod == nil:
					p.deletePod(cache.DeletedFinalStateUnknown{Obj: last})
				case last == nil:
					p.addPod(s.pod)
				default:
					p.updatePod(last, s.pod)
				}
				last = s.pod
				for _, name := range s.want {
					check(s.desc, name, authorizer.DecisionAllow)
				}
				for _, name := range s.deny {
					check(s.desc, name, authorizer.DecisionNoOpinion)
				}
			}
			if (last == nil || last.UID != "u") && len(p.removals) > 0 {
				t.Errorf("the removals of a deleted pod remain: %v", p.removals)
			}
		})
	}
}

// The node can read the objects that a container references only while the pod has that container.
// Access to the objects that the rest of the pod references does not change.
func TestNodeAuthorizerReferencesOfDynamicContainers(t *testing.T) {
	g := NewGraph()
	authz := NewAuthorizer(g, nodeidentifier.NewDefaultNodeIdentifier(), bootstrappolicy.NodeRules())
	p := &graphPopulator{graph: g}
	check := func(desc, verb, resource, subresource, name string, want authorizer.Decision) {
		t.Helper()
		got, reason, err := authz.Authorize(context.Background(), authorizer.AttributesRecord{
			User:            &user.DefaultInfo{Name: "system:node:node1", Groups: []string{"system:nodes"}},
			ResourceRequest: true, Verb: verb, Resource: resource, Subresource: subresource, Namespace: "ns1", Name: name})
		if err != nil {
			t.Fatal(err)
		}
		if got != want {
			t.Errorf("%s: %s %s %s: want %v, got %v (%s)", desc, verb, resource, name, want, got, reason)
		}
	}

	pod := func(generation int64, containers ...corev1.Container) *corev1.Pod {
		return &corev1.Pod{
			ObjectMeta: metav1.ObjectMeta{Name: "pod1", Namespace: "ns1", UID: "u", Generation: generation},
			Spec: corev1.PodSpec{
				NodeName:           "node1",
				ServiceAccountName: "account",
				ImagePullSecrets:   []corev1.LocalObjectReference{{Name: "pull"}},
				InitContainers:     []corev1.Container{containerReferencing("init", "init")},
				Containers:         containers,
				Volumes: []corev1.Volume{
					{Name: "secret", VolumeSource: corev1.VolumeSource{Secret: &corev1.SecretVolumeSource{SecretName: "volume"}}},
					{Name: "claim", VolumeSource: corev1.VolumeSource{PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: "claim"}}},
				},
			},
			Status: corev1.PodStatus{Phase: corev1.PodRunning, ObservedGeneration: generation},
		}
	}
	main := corev1.Container{Name: "main"}
	env := corev1.Container{
		Name: "new",
		Env: []corev1.EnvVar{
			{Name: "A", ValueFrom: &corev1.EnvVarSource{SecretKeyRef: &corev1.SecretKeySelector{LocalObjectReference: corev1.LocalObjectReference{Name: "env"}}}},
			{Name: "B", ValueFrom: &corev1.EnvVarSource{ConfigMapKeyRef: &corev1.ConfigMapKeySelector{LocalObjectReference: corev1.LocalObjectReference{Name: "env"}}}},
		},
		VolumeMounts: []corev1.VolumeMount{{Name: "secret"}, {Name: "claim"}},
	}
	steps := []struct {
		desc string
		pod  *corev1.Pod
		want authorizer.Decision
	}{
		{"before", pod(1, main), authorizer.DecisionNoOpinion},
		{"with the container", pod(2, main, env), authorizer.DecisionAllow},
		{"after", pod(3, main), authorizer.DecisionNoOpinion},
	}
	var last *corev1.Pod
	for _, s := range steps {
		if last == nil {
			p.addPod(s.pod)
		} else {
			p.updatePod(last, s.pod)
		}
		last = s.pod
		check(s.desc, "get", "secrets", "", "env", s.want)
		check(s.desc, "get", "configmaps", "", "env", s.want)
		for _, secret := range []string{"pull", "init", "volume"} {
			check(s.desc, "get", "secrets", "", secret, authorizer.DecisionAllow)
		}
		check(s.desc, "get", "persistentvolumeclaims", "", "claim", authorizer.DecisionAllow)
		check(s.desc, "create", "serviceaccounts", "token", "account", authorizer.DecisionAllow)
		check(s.desc, "get", "secrets", "", "other", authorizer.DecisionNoOpinion)
	}
}

// Status updates and containers without references must not trigger a graph update.
func TestUpdateRemovals(t *testing.T) {
	pod := func(generation int64, containers ...corev1.Container) *corev1.Pod {
		return &corev1.Pod{ObjectMeta: metav1.ObjectMeta{UID: "u", Generation: generation}, Spec: corev1.PodSpec{Containers: containers}}
	}
	plain := func(name string) corev1.Container {
		return corev1.Container{Name: name, Env: []corev1.EnvVar{{Name: "A", Value: "1"}, {Name: "B", ValueFrom: &corev1.EnvVarSource{FieldRef: &corev1.ObjectFieldSelector{}}}}}
	}
	image := containerReferencing("a", "a")
	image.Image = "other"
	tests := map[string]struct {
		old, new *corev1.Pod
		want     bool
	}{
		"the status changes":                                {pod(1, containerReferencing("a", "a")), pod(1, containerReferencing("a", "a")), false},
		"an image changes":                                  {pod(1, containerReferencing("a", "a")), pod(2, image), false},
		"containers are reordered":                          {pod(1, containerReferencing("a", "a"), containerReferencing("b", "b")), pod(2, containerReferencing("b", "b"), containerReferencing("a", "a")), false},
		"a container without references is added":           {pod(1, plain("a")), pod(2, plain("b"), plain("a")), false},
		"a container without references is removed":         {pod(1, plain("a"), plain("b")), pod(2, plain("a")), false},
		"a container is added":                              {pod(1, plain("a")), pod(2, plain("a"), containerReferencing("b", "b")), true},
		"a container is removed":                            {pod(1, plain("a"), containerReferencing("b", "b")), pod(2, plain("a")), true},
		"a container is replaced by one without references": {pod(1, containerReferencing("a", "a")), pod(2, plain("a")), true},
	}
	for name, tc := range tests {
		t.Run(name, func(t *testing.T) {
			p := &graphPopulator{graph: NewGraph()}
			if got := p.updateRemovals(tc.old, tc.new); got != tc.want {
				t.Errorf("want %v, got %v", tc.want, got)
			}
		})
	}
}

// A series of additions and removals must not make later ones more expensive, and must leave
// nothing behind once the kubelet has seen that the containers never ran.
func TestRemovalsWhilePending(t *testing.T) {
	const cycles, references = 40, 500
	for name, kubeletReports := range map[string]bool{"the kubelet reports": true, "the kubelet is down": false} {
		t.Run(name, func(t *testing.T) {
			p := &graphPopulator{graph: NewGraph()}
			last := &corev1.Pod{
				ObjectMeta: metav1.ObjectMeta{Name: "pod1", Namespace: "ns1", UID: "u", Generation: 1},
				Spec:       corev1.PodSpec{NodeName: "node1", Containers: []corev1.Container{{Name: "main"}}},
				Status:     corev1.PodStatus{Phase: corev1.PodRunning, Conditions: []corev1.PodCondition{{Type: corev1.PodResizePending, Status: corev1.ConditionTrue}}},
			}
			p.addPod(last)
			// update returns the allocations, nearly all of which happen under the graph's lock.
			update := func(change func(*corev1.Pod)) uint64 {
				next := last.DeepCopy()
				change(next)
				var before, after runtime.MemStats
				runtime.ReadMemStats(&before)
				p.updatePod(last, next)
				runtime.ReadMemStats(&after)
				last = next
				return after.Mallocs - before.Mallocs
			}
			report := func(pod *corev1.Pod) {
				pod.Status.ObservedGeneration = pod.Generation
				pod.Status.ContainerStatuses = nil
			}
			var newPodCost uint64
			for i := range cycles {
				c := corev1.Container{Name: fmt.Sprint("c", i)}
				for j := range references {
					c.EnvFrom = append(c.EnvFrom, containerReferencing("", fmt.Sprint(c.Name, "-", j)).EnvFrom[0])
				}
				addition := update(func(pod *corev1.Pod) {
					pod.Generation++
					pod.Spec.Containers = append(pod.Spec.Containers, c)
				})
				removal := update(func(pod *corev1.Pod) {
					pod.Generation++
					pod.Spec.Containers = pod.Spec.Containers[:1]
					pod.Status.ContainerStatuses = append(pod.Status.ContainerStatuses, corev1.ContainerStatus{Name: c.Name})
				})
				if kubeletReports {
					update(report)
				}
				if newPodCost = cmp.Or(newPodCost, addition); max(addition, removal) > 10*newPodCost {
					t.Fatalf("cycle %d: the addition needs %d allocations and the removal %d, but a new pod needs %d", i, addition, removal, newPodCost)
				}
			}
			if secrets := len(p.graph.vertices[secretVertexType]["ns1"]); secrets > 5000 {
				t.Errorf("the graph has %d secrets", secrets)
			}
			update(report)
			if secrets := len(p.graph.vertices[secretVertexType]["ns1"]); secrets > 0 {
				t.Errorf("the node can still read %d secrets", secrets)
			}
		})
	}
}
