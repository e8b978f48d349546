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

package podautoscaler

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	corelisters "k8s.io/client-go/listers/core/v1"
	core "k8s.io/client-go/testing"
	"k8s.io/client-go/tools/cache"
	metricsclient "k8s.io/kubernetes/pkg/controller/podautoscaler/metrics"
	"k8s.io/kubernetes/test/utils/ktesting"
	metricsapi "k8s.io/metrics/pkg/apis/metrics/v1beta1"
	metricsfake "k8s.io/metrics/pkg/client/clientset/versioned/fake"
	"k8s.io/utils/ptr"
)

// The metrics predate the addition or removal of a container. Container main requests 100m of CPU
// and uses 96m. Every other container requests and uses 1000m.
func TestReplicasWithAddedAndRemovedContainers(t *testing.T) {
	const noMetrics = "did not receive metrics for targeted pods (pods might be unready)"
	running := v1.ContainerStatus{Name: "w", State: v1.ContainerState{Running: &v1.ContainerStateRunning{StartedAt: metav1.Now()}}}
	creating := v1.ContainerStatus{Name: "w", State: v1.ContainerState{Waiting: &v1.ContainerStateWaiting{Reason: "ContainerCreating"}}}
	pulling := v1.ContainerStatus{Name: "w", State: v1.ContainerState{Waiting: &v1.ContainerStateWaiting{Reason: "PullingImage"}}}
	failing := v1.ContainerStatus{Name: "w", State: v1.ContainerState{Waiting: &v1.ContainerStateWaiting{Reason: "ImagePullBackOff"}}}
	unallocated := v1.ContainerStatus{Name: "w", State: v1.ContainerState{Waiting: &v1.ContainerStateWaiting{Reason: v1.ContainerReasonUnallocated}}}
	crashing := v1.ContainerStatus{
		Name:                 "w",
		State:                v1.ContainerState{Waiting: &v1.ContainerStateWaiting{Reason: "CrashLoopBackOff"}},
		LastTerminationState: v1.ContainerState{Terminated: &v1.ContainerStateTerminated{ExitCode: 1}},
	}

	type result struct {
		Replicas    int32
		Utilization int32
		Usage       int64
		Err         string
	}
	for name, tc := range map[string]struct {
		isPlain    bool
		containers []string
		sidecar    string
		statuses   []v1.ContainerStatus
		measured   []string
		// container is the target of a ContainerResource metric.
		container string
		want      result
	}{
		"plain pod": {
			isPlain: true, containers: []string{"main", "w"}, measured: []string{"main", "w"},
			want: result{Replicas: 1, Utilization: 99, Usage: 1096},
		},
		"plain pod, all usage counts": {
			isPlain: true, containers: []string{"main"}, measured: []string{"main", "w"},
			want: result{Replicas: 11, Utilization: 1096, Usage: 1096},
		},
		"plain pod, all requests count": {
			isPlain: true, containers: []string{"main", "w"}, statuses: []v1.ContainerStatus{running}, measured: []string{"main"},
			want: result{Replicas: 1, Utilization: 8, Usage: 96},
		},
		"removed": {
			containers: []string{"main"}, measured: []string{"main", "w"},
			want: result{Replicas: 1, Utilization: 96, Usage: 96},
		},
		"all measured containers removed": {
			containers: []string{"main"}, measured: []string{"v", "w"},
			want: result{Err: noMetrics},
		},
		"added and not measured": {
			containers: []string{"main", "w"}, statuses: []v1.ContainerStatus{running}, measured: []string{"main"},
			want: result{Replicas: 1, Utilization: 96, Usage: 96},
		},
		"added and no status yet": {
			containers: []string{"main", "w"}, measured: []string{"main"},
			want: result{Replicas: 1, Utilization: 96, Usage: 96},
		},
		"added and unallocated": {
			containers: []string{"main", "w"}, statuses: []v1.ContainerStatus{unallocated}, measured: []string{"main"},
			want: result{Replicas: 1, Utilization: 96, Usage: 96},
		},
		"added and crashing, request counts": {
			containers: []string{"main", "w"}, statuses: []v1.ContainerStatus{crashing}, measured: []string{"main"},
			want: result{Replicas: 1, Utilization: 8, Usage: 96},
		},
		"added and being created": {
			containers: []string{"main", "w"}, statuses: []v1.ContainerStatus{creating}, measured: []string{"main"},
			want: result{Replicas: 1, Utilization: 96, Usage: 96},
		},
		"added and pulling": {
			containers: []string{"main", "w"}, statuses: []v1.ContainerStatus{pulling}, measured: []string{"main"},
			want: result{Replicas: 1, Utilization: 96, Usage: 96},
		},
		"resized pod, all usage and requests count": {
			containers: []string{"main", "w"}, statuses: []v1.ContainerStatus{running}, measured: []string{"main", "w"},
			want: result{Replicas: 1, Utilization: 99, Usage: 1096},
		},
		"resized pod, the usage and requests of a sidecar count": {
			containers: []string{"main"}, sidecar: "w", measured: []string{"main", "w"},
			want: result{Replicas: 1, Utilization: 99, Usage: 1096},
		},
		"resized pod, container metric": {
			containers: []string{"main", "w"}, statuses: []v1.ContainerStatus{running}, measured: []string{"main", "w"}, container: "main",
			want: result{Replicas: 1, Utilization: 96, Usage: 96},
		},
		"resized pod with a container that never started, request counts": {
			containers: []string{"main", "w"}, statuses: []v1.ContainerStatus{failing}, measured: []string{"main"},
			want: result{Replicas: 1, Utilization: 8, Usage: 96},
		},
		"replaced": {
			containers: []string{"main", "w"}, statuses: []v1.ContainerStatus{running}, measured: []string{"main", "v"},
			want: result{Replicas: 1, Utilization: 96, Usage: 96},
		},
		"container metric, another container removed": {
			containers: []string{"main"}, measured: []string{"main", "w"}, container: "main",
			want: result{Replicas: 1, Utilization: 96, Usage: 96},
		},
		"container metric, target container removed": {
			containers: []string{"main"}, measured: []string{"main", "w"}, container: "w",
			want: result{Err: noMetrics},
		},
	} {
		t.Run(name, func(t *testing.T) {
			pod := &v1.Pod{
				ObjectMeta: metav1.ObjectMeta{Name: "p", Namespace: testNamespace, Generation: 2},
				Status: v1.PodStatus{
					Phase:             v1.PodRunning,
					StartTime:         &metav1.Time{},
					Conditions:        []v1.PodCondition{{Type: v1.PodReady, Status: v1.ConditionTrue}},
					ContainerStatuses: tc.statuses,
				},
			}
			if !tc.isPlain {
				pod.Status.Conditions = append(pod.Status.Conditions, v1.PodCondition{Type: v1.DynamicallyUpdated})
			}
			for _, name := range tc.containers {
				request := resource.MustParse("1")
				if name == "main" {
					request = resource.MustParse("100m")
				}
				pod.Spec.Containers = append(pod.Spec.Containers, v1.Container{
					Name: name, Resources: v1.ResourceRequirements{Requests: v1.ResourceList{v1.ResourceCPU: request}},
				})
			}
			if tc.sidecar != "" {
				pod.Spec.InitContainers = []v1.Container{{
					Name:          tc.sidecar,
					RestartPolicy: ptr.To(v1.ContainerRestartPolicyAlways),
					Resources:     v1.ResourceRequirements{Requests: v1.ResourceList{v1.ResourceCPU: resource.MustParse("1")}},
				}}
			}
			metrics := metricsapi.PodMetrics{ObjectMeta: metav1.ObjectMeta{Name: pod.Name, Namespace: pod.Namespace}, Timestamp: metav1.NewTime(time.Now().Add(-time.Minute))}
			for _, name := range tc.measured {
				usage := resource.MustParse("1")
				if name == "main" {
					usage = resource.MustParse("96m")
				}
				metrics.Containers = append(metrics.Containers, metricsapi.ContainerMetrics{Name: name, Usage: v1.ResourceList{v1.ResourceCPU: usage}})
			}
			client := &metricsfake.Clientset{}
			client.AddReactor("list", "pods", func(core.Action) (bool, runtime.Object, error) {
				return true, &metricsapi.PodMetricsList{Items: []metricsapi.PodMetrics{metrics}}, nil
			})
			pods := cache.NewIndexer(cache.MetaNamespaceKeyFunc, cache.Indexers{cache.NamespaceIndex: cache.MetaNamespaceIndexFunc})
			if err := pods.Add(pod); err != nil {
				t.Fatal(err)
			}
			before := pod.DeepCopy()
			calculator := NewReplicaCalculator(metricsclient.NewRESTMetricsClient(client.MetricsV1beta1(), nil, nil), corelisters.NewPodLister(pods), time.Minute, time.Minute)

			ctx := ktesting.Init(t)
			tolerances := Tolerances{defaultTestingTolerance, defaultTestingTolerance}
			var got result
			var err error
			got.Replicas, got.Utilization, got.Usage, _, err = calculator.GetResourceReplicas(ctx, 1, 100, v1.ResourceCPU, tolerances, testNamespace, labels.Everything(), tc.container)
			if err != nil {
				got.Err = err.Error()
			}
			if diff := cmp.Diff(tc.want, got); diff != "" {
				t.Errorf("unexpected result for a target of 100%% (-want +got):\n%s", diff)
			}
			_, usage, _, err := calculator.GetRawResourceReplicas(ctx, 1, 100, v1.ResourceCPU, tolerances, testNamespace, labels.Everything(), tc.container)
			if usage != tc.want.Usage || (err != nil) != (tc.want.Err != "") {
				t.Errorf("usage for a target of 100m: got %dm and error %v, want %dm and error %q", usage, err, tc.want.Usage, tc.want.Err)
			}
			if diff := cmp.Diff(before, pod); diff != "" {
				t.Errorf("pod in the informer cache was mutated (-before +after):\n%s", diff)
			}
		})
	}
}
