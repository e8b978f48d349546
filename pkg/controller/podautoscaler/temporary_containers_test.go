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

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	corelisters "k8s.io/client-go/listers/core/v1"
	core "k8s.io/client-go/testing"
	"k8s.io/client-go/tools/cache"
	"k8s.io/component-helpers/podcontainers"
	metricsclient "k8s.io/kubernetes/pkg/controller/podautoscaler/metrics"
	metricsapi "k8s.io/metrics/pkg/apis/metrics/v1beta1"
	metricsfake "k8s.io/metrics/pkg/client/clientset/versioned/fake"
)

// Container main requests 100m of CPU and uses 50m. Every other container uses 300m.
func TestReplicasWithTemporaryContainers(t *testing.T) {
	cpu := func(amount string) v1.ResourceList {
		return v1.ResourceList{v1.ResourceCPU: resource.MustParse(amount)}
	}
	temporary := func(name string, requests v1.ResourceList) v1.Container {
		return v1.Container{
			Name:      name,
			Env:       []v1.EnvVar{{Name: podcontainers.TemporaryEnvName, Value: podcontainers.TemporaryLogged}},
			Resources: v1.ResourceRequirements{Requests: requests},
		}
	}
	mainContainer := v1.Container{Name: "main", Resources: v1.ResourceRequirements{Requests: cpu("100m")}}
	withoutRequest := []v1.Container{temporary("w", nil)}
	const missingRequest = "missing request for cpu in container w of Pod p"

	for name, tc := range map[string]struct {
		added       []v1.Container
		isPlain     bool
		podRequests v1.ResourceList
		// isUnmeasured means that only another replica, which has no added container, has metrics.
		isUnmeasured bool
		// container is the target of a ContainerResource metric.
		container       string
		wantUtilization int32
		wantErr         string
		// wantUsage is the result for an AverageValue target, which needs no requests.
		wantUsage int64
	}{
		"with a request":              {added: []v1.Container{temporary("w", cpu("100m"))}, wantUtilization: 175, wantUsage: 350},
		"with a request of 0":         {added: []v1.Container{temporary("w", cpu("0"))}, wantUtilization: 350, wantUsage: 350},
		"without a request":           {added: withoutRequest, wantUtilization: 50, wantUsage: 350},
		"with only a memory request":  {added: []v1.Container{temporary("w", v1.ResourceList{v1.ResourceMemory: resource.MustParse("1Mi")})}, wantUtilization: 50, wantUsage: 350},
		"with and without a request":  {added: []v1.Container{temporary("v", cpu("100m")), temporary("w", nil)}, wantUtilization: 175, wantUsage: 650},
		"pod-level request":           {added: withoutRequest, podRequests: cpu("1"), wantUtilization: 35, wantUsage: 350},
		"pod without metrics":         {added: withoutRequest, isUnmeasured: true, wantUtilization: 50, wantUsage: 50},
		"metric of another container": {added: withoutRequest, container: "main", wantUtilization: 50, wantUsage: 50},
		"metric of the container":     {added: withoutRequest, container: "w", wantErr: missingRequest, wantUsage: 300},
		"not temporary":               {added: []v1.Container{temporary("v", nil), {Name: "w"}}, wantErr: missingRequest, wantUsage: 650},
		"plain pod":                   {added: withoutRequest, isPlain: true, wantErr: missingRequest, wantUsage: 350},
	} {
		t.Run(name, func(t *testing.T) {
			replica := &v1.Pod{
				ObjectMeta: metav1.ObjectMeta{Name: "replica", Namespace: testNamespace},
				Spec:       v1.PodSpec{Containers: []v1.Container{mainContainer}},
				Status: v1.PodStatus{
					Phase:      v1.PodRunning,
					StartTime:  &metav1.Time{},
					Conditions: []v1.PodCondition{{Type: v1.PodReady, Status: v1.ConditionTrue}},
				},
			}
			pod := replica.DeepCopy()
			pod.Name = "p"
			pod.Spec.Containers = append(pod.Spec.Containers, tc.added...)
			if tc.podRequests != nil {
				pod.Spec.Resources = &v1.ResourceRequirements{Requests: tc.podRequests}
			}
			if !tc.isPlain {
				pod.Status.Conditions = append(pod.Status.Conditions, v1.PodCondition{Type: v1.DynamicallyUpdated})
			}
			before := pod.DeepCopy()

			measured := pod
			if tc.isUnmeasured {
				measured = replica
			}
			pods := cache.NewIndexer(cache.MetaNamespaceKeyFunc, cache.Indexers{cache.NamespaceIndex: cache.MetaNamespaceIndexFunc})
			require.NoError(t, pods.Add(pod))
			require.NoError(t, pods.Add(measured))
			metrics := metricsapi.PodMetrics{ObjectMeta: measured.ObjectMeta, Containers: []metricsapi.ContainerMetrics{{Name: "main", Usage: cpu("50m")}}}
			for _, c := range measured.Spec.Containers[1:] {
				metrics.Containers = append(metrics.Containers, metricsapi.ContainerMetrics{Name: c.Name, Usage: cpu("300m")})
			}
			client := &metricsfake.Clientset{}
			client.AddReactor("list", "pods", func(core.Action) (bool, runtime.Object, error) {
				return true, &metricsapi.PodMetricsList{Items: []metricsapi.PodMetrics{metrics}}, nil
			})
			calculator := NewReplicaCalculator(metricsclient.NewRESTMetricsClient(client.MetricsV1beta1(), nil, nil), corelisters.NewPodLister(pods), 0, 0)

			_, utilization, _, _, err := calculator.GetResourceReplicas(t.Context(), 1, 100, v1.ResourceCPU, Tolerances{}, testNamespace, labels.Everything(), tc.container)
			if tc.wantErr == "" {
				require.NoError(t, err)
			} else {
				require.EqualError(t, err, tc.wantErr)
			}
			assert.Equal(t, tc.wantUtilization, utilization, "utilization")

			_, usage, _, err := calculator.GetRawResourceReplicas(t.Context(), 1, 100, v1.ResourceCPU, Tolerances{}, testNamespace, labels.Everything(), tc.container)
			require.NoError(t, err)
			assert.Equal(t, tc.wantUsage, usage, "usage")
			assert.Equal(t, before, pod, "the pod in the informer cache")
		})
	}
}
