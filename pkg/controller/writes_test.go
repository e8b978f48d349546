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

package controller_test

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	autoscalingv1 "k8s.io/api/autoscaling/v1"
	autoscalingv2 "k8s.io/api/autoscaling/v2"
	batchv1 "k8s.io/api/batch/v1"
	v1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta/testrestmapper"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/kubernetes/fake"
	scalefake "k8s.io/client-go/scale/fake"
	clienttesting "k8s.io/client-go/testing"
	"k8s.io/kubernetes/pkg/api/legacyscheme"
	_ "k8s.io/kubernetes/pkg/apis/apps/install"
	"k8s.io/kubernetes/pkg/controller/endpoint"
	"k8s.io/kubernetes/pkg/controller/endpointslice"
	"k8s.io/kubernetes/pkg/controller/job"
	"k8s.io/kubernetes/pkg/controller/podautoscaler"
	metricsclient "k8s.io/kubernetes/pkg/controller/podautoscaler/metrics"
	metricsv1beta1 "k8s.io/metrics/pkg/apis/metrics/v1beta1"
	metricsfake "k8s.io/metrics/pkg/client/clientset/versioned/fake"
	"k8s.io/utils/ptr"
)

// upstreamWrites is a golden file with one line per API write of the unpatched controllers. To
// regenerate it, run hack/update-upstream-writes.sh.
const upstreamWrites = "testdata/upstream_writes.txt"

// If no containers are added or removed, the patched controllers must make the same API writes as
// the upstream controllers.
func TestControllerWritesMatchUpstream(t *testing.T) {
	var got []write
	for seed := range uint64(12) {
		synctest.Test(t, func(t *testing.T) { got = append(got, recordWrites(t, seed)...) })
	}
	var lines strings.Builder
	for i := range got {
		fmt.Fprintln(&lines, got[i].line())
	}
	if os.Getenv("UPDATE_UPSTREAM_WRITES") != "" {
		if err := os.WriteFile(upstreamWrites, []byte(lines.String()), 0644); err != nil {
			t.Fatal(err)
		}
		return
	}
	data, err := os.ReadFile(upstreamWrites)
	if err != nil {
		t.Fatal(err)
	}
	want := strings.Split(strings.TrimSpace(string(data)), "\n")
	for i := range min(len(want), len(got)) {
		if got[i].line() != want[i] {
			t.Fatalf("write %d:\n got %s\nwant %s\n%s", i+1, got[i].line(), want[i], got[i].object)
		}
	}
	if len(got) != len(want) {
		t.Errorf("got %d writes, want %d as recorded from upstream", len(got), len(want))
	}
}

// write is an API write made by a controller.
type write struct {
	// step describes the simulation step that caused the write.
	step string
	// operation is the verb and the resource, for example "update jobs/status".
	operation string
	object    string
}

func (w *write) line() string {
	return fmt.Sprintf("%s: %s %.4x", w.step, w.operation, sha256.Sum256([]byte(w.object)))
}

const namespace = "default"

// cluster simulates the API server and the nodes. Pods change state at random.
type cluster struct {
	*fake.Clientset
	random *rand.Rand
	// generated holds the counters for generated names, IP addresses and resource versions.
	generated map[string]int
	// writes holds the writes of the current step. For repeated updates of an object, it holds only
	// the last update.
	writes map[string]write
	mutex  sync.Mutex // guards writes
}

// recordWrites runs a random simulation with the given seed and returns the controllers' writes.
func recordWrites(t *testing.T, seed uint64) []write {
	c := &cluster{Clientset: fake.NewSimpleClientset(), random: rand.New(rand.NewPCG(seed, 0)), generated: map[string]int{}, writes: map[string]write{}}
	c.PrependReactor("*", "*", c.react)
	ctx, cancel := context.WithCancel(t.Context())
	defer c.startControllers(ctx, t)()
	defer cancel()

	time.Sleep(5 * time.Second)
	var writes []write
	for step := range 40 {
		description := "start"
		if step == 0 {
			c.createObjects(ctx, t)
		} else {
			description = c.change(ctx, t)
		}
		// The initial 5s offset keeps steps from coinciding with the autoscaler's 15s sync.
		time.Sleep(time.Duration(1+c.random.IntN(4)) * 15 * time.Second)
		synctest.Wait()
		done := slices.SortedFunc(maps.Values(c.writes), func(a, b write) int {
			return cmp.Or(cmp.Compare(a.operation, b.operation), cmp.Compare(a.object, b.object))
		})
		for i := range done {
			done[i].step = fmt.Sprintf("%d.%d %s", seed, step, description)
		}
		writes = append(writes, done...)
		clear(c.writes)
	}
	return writes
}

// react handles a write as the API server would, and records it.
func (c *cluster) react(action clienttesting.Action) (bool, runtime.Object, error) {
	resource := action.GetResource()
	tracker := c.Tracker()
	switch action := action.(type) {
	case clienttesting.PatchAction:
		_, patched, err := clienttesting.ObjectReaction(tracker)(action)
		if err != nil {
			return true, nil, err
		}
		c.record(action, action.GetName(), string(action.GetPatch()))
		return true, patched, tracker.Update(resource, c.bumpResourceVersion(patched), namespace)
	case clienttesting.DeleteAction:
		deleted, err := tracker.Get(resource, namespace, action.GetName())
		if err != nil {
			return true, nil, err
		}
		c.record(action, action.GetName(), "")
		deleted = deleted.DeepCopyObject()
		deleted.(object).SetDeletionTimestamp(ptr.To(metav1.Now()))
		return true, deleted, tracker.Update(resource, c.bumpResourceVersion(deleted), namespace)
	case clienttesting.CreateAction: // Update actions also implement CreateAction.
		written := action.GetObject().(object)
		if action.GetVerb() == "create" {
			c.record(action, "", written)
			if prefix := written.GetGenerateName(); written.GetName() == "" {
				c.generated[prefix]++
				written.SetName(fmt.Sprintf("%s%d", prefix, c.generated[prefix]))
			}
			written.SetUID(types.UID(written.GetName()))
			written.SetCreationTimestamp(metav1.Now())
			return true, written, tracker.Create(resource, c.bumpResourceVersion(written), action.GetNamespace())
		}
		current, err := tracker.Get(resource, namespace, written.GetName())
		if err != nil {
			return true, nil, err
		}
		if version := written.GetResourceVersion(); version != "" && version != current.(object).GetResourceVersion() {
			return true, nil, apierrors.NewConflict(resource.GroupResource(), written.GetName(), nil)
		}
		c.record(action, written.GetName(), written)
		written.SetUID(types.UID(written.GetName()))
		return true, written, tracker.Update(resource, c.bumpResourceVersion(written), namespace)
	}
	return false, nil, nil
}

// record stores a write after normalizing its nondeterministic fields.
func (c *cluster) record(action clienttesting.Action, name string, written any) {
	if action.GetResource().Resource == "events" {
		return
	}
	operation := action.GetVerb() + " " + strings.TrimSuffix(action.GetResource().Resource+"/"+action.GetSubresource(), "/")
	key := operation + " " + name
	if o, ok := written.(object); ok {
		o = o.DeepCopyObject().(object)
		o.SetResourceVersion("")
		if slice, ok := o.(*discoveryv1.EndpointSlice); ok {
			slice.Name = ""
			slices.SortFunc(slice.Endpoints, func(a, b discoveryv1.Endpoint) int { return cmp.Compare(a.Addresses[0], b.Addresses[0]) })
			slices.SortFunc(slice.Ports, func(a, b discoveryv1.EndpointPort) int { return cmp.Compare(*a.Name, *b.Name) })
		}
		written = o
	}
	data, err := json.MarshalIndent(written, "", "  ")
	if err != nil {
		panic(err)
	}
	c.mutex.Lock()
	defer c.mutex.Unlock()
	if action.GetVerb() != "update" {
		key = fmt.Sprintf("%s %d", operation, len(c.writes))
	}
	c.writes[key] = write{operation: operation, object: string(data)}
}

// object is an API object with metadata.
type object interface {
	runtime.Object
	metav1.Object
}

// bumpResourceVersion assigns a new resource version to the object and returns the object.
func (c *cluster) bumpResourceVersion(o runtime.Object) object {
	c.generated["resource version"]++
	o.(object).SetResourceVersion(strconv.Itoa(c.generated["resource version"]))
	return o.(object)
}

// startControllers starts the patched controllers. The returned function waits for them to exit.
func (c *cluster) startControllers(ctx context.Context, t *testing.T) func() {
	factory := informers.NewSharedInformerFactory(c, 0)
	core := factory.Core().V1()
	const batchPeriod = time.Second
	jobs, err := job.NewController(ctx, c, core.Pods(), factory.Batch().V1().Jobs(), nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	autoscaler := podautoscaler.NewHorizontalController(ctx, c.CoreV1(), c.scales(ctx), c.AutoscalingV2(), testrestmapper.TestOnlyStaticRESTMapper(legacyscheme.Scheme),
		metricsclient.NewRESTMetricsClient(c.metrics(ctx).MetricsV1beta1(), nil, nil), factory.Autoscaling().V2().HorizontalPodAutoscalers(), core.Pods(),
		15*time.Second, time.Minute, 0.1, time.Minute, 30*time.Second)

	var running sync.WaitGroup
	for _, run := range []func(context.Context, int){
		endpoint.NewEndpointController(ctx, core.Pods(), core.Services(), core.Endpoints(), c, batchPeriod).Run,
		endpointslice.NewController(ctx, core.Pods(), core.Services(), core.Nodes(), factory.Discovery().V1().EndpointSlices(), 100, c, batchPeriod).Run,
		jobs.Run, autoscaler.Run,
	} {
		running.Go(func() { run(ctx, 1) })
	}
	factory.Start(ctx.Done())
	return func() {
		running.Wait()
		factory.Shutdown()
	}
}

// scales returns a fake scale client for the web pods. Scale updates are recorded but do not change
// the number of pods.
func (c *cluster) scales(ctx context.Context) *scalefake.FakeScaleClient {
	client := &scalefake.FakeScaleClient{}
	client.AddReactor("get", "replicasets", func(action clienttesting.Action) (bool, runtime.Object, error) {
		pods, err := c.CoreV1().Pods(namespace).List(ctx, metav1.ListOptions{LabelSelector: "app=web"})
		return true, &autoscalingv1.Scale{
			ObjectMeta: metav1.ObjectMeta{Name: "web", Namespace: namespace},
			Spec:       autoscalingv1.ScaleSpec{Replicas: int32(len(pods.Items))},
			Status:     autoscalingv1.ScaleStatus{Replicas: int32(len(pods.Items)), Selector: "app=web"},
		}, err
	})
	client.AddReactor("update", "replicasets", func(action clienttesting.Action) (bool, runtime.Object, error) {
		scale := action.(clienttesting.UpdateAction).GetObject()
		c.record(action, "web", scale)
		return true, scale, nil
	})
	return client
}

// metrics returns a fake metrics client. Container usage grows with the number of pods.
func (c *cluster) metrics(ctx context.Context) *metricsfake.Clientset {
	client := &metricsfake.Clientset{}
	client.AddReactor("list", "pods", func(action clienttesting.Action) (bool, runtime.Object, error) {
		pods, err := c.CoreV1().Pods(namespace).List(ctx, metav1.ListOptions{LabelSelector: action.(clienttesting.ListAction).GetListRestrictions().Labels.String()})
		if err != nil {
			return true, nil, err
		}
		usages := &metricsv1beta1.PodMetricsList{}
		for i := range pods.Items {
			usage := metricsv1beta1.PodMetrics{ObjectMeta: pods.Items[i].ObjectMeta, Timestamp: metav1.Now(), Window: metav1.Duration{Duration: 15 * time.Second}}
			for j, status := range pods.Items[i].Status.ContainerStatuses {
				if status.State.Running != nil {
					milliCPU := int64(30 + 20*j + 40*int(status.RestartCount) + 5*len(pods.Items))
					usage.Containers = append(usage.Containers, metricsv1beta1.ContainerMetrics{Name: status.Name, Usage: v1.ResourceList{v1.ResourceCPU: *resource.NewMilliQuantity(milliCPU, resource.DecimalSI)}})
				}
			}
			if len(usage.Containers) > 0 {
				usages.Items = append(usages.Items, usage)
			}
		}
		return true, usages, nil
	})
	return client
}

func containerWithPort(name, port string, number int32) v1.Container {
	return v1.Container{
		Name:      name,
		Ports:     []v1.ContainerPort{{Name: port, ContainerPort: number, Protocol: v1.ProtocolTCP}},
		Resources: v1.ResourceRequirements{Requests: v1.ResourceList{v1.ResourceCPU: resource.MustParse("100m")}},
	}
}

// createObjects creates the initial objects for the controllers to reconcile.
func (c *cluster) createObjects(ctx context.Context, t *testing.T) {
	_, err := c.CoreV1().Nodes().Create(ctx, &v1.Node{ObjectMeta: metav1.ObjectMeta{Name: "node"}}, metav1.CreateOptions{})
	must(t, err)
	for range 3 {
		c.createWebPod(ctx, t)
	}
	for _, port := range []intstr.IntOrString{intstr.FromString("http"), intstr.FromString("metrics"), intstr.FromString("admin"), intstr.FromInt32(80)} {
		_, err := c.CoreV1().Services(namespace).Create(ctx, &v1.Service{
			ObjectMeta: metav1.ObjectMeta{Name: "to-" + port.String()},
			Spec:       v1.ServiceSpec{Selector: webLabels, ClusterIP: "10.0.0.1", IPFamilies: []v1.IPFamily{v1.IPv4Protocol}, Ports: []v1.ServicePort{{Name: "port", Port: 80, TargetPort: port, Protocol: v1.ProtocolTCP}}},
		}, metav1.CreateOptions{})
		must(t, err)
	}
	_, err = c.AutoscalingV2().HorizontalPodAutoscalers(namespace).Create(ctx, &autoscalingv2.HorizontalPodAutoscaler{
		ObjectMeta: metav1.ObjectMeta{Name: "web"},
		Spec: autoscalingv2.HorizontalPodAutoscalerSpec{
			ScaleTargetRef: autoscalingv2.CrossVersionObjectReference{APIVersion: "apps/v1", Kind: "ReplicaSet", Name: "web"},
			MinReplicas:    ptr.To[int32](2),
			MaxReplicas:    8,
			Metrics: []autoscalingv2.MetricSpec{{Type: autoscalingv2.ResourceMetricSourceType, Resource: &autoscalingv2.ResourceMetricSource{
				Name: v1.ResourceCPU, Target: autoscalingv2.MetricTarget{Type: autoscalingv2.UtilizationMetricType, AverageUtilization: ptr.To[int32](70)},
			}}},
		},
	}, metav1.CreateOptions{})
	must(t, err)
	c.createJob(ctx, t, v1.RestartPolicyNever)
	c.createJob(ctx, t, v1.RestartPolicyOnFailure)
}

var webLabels = map[string]string{"app": "web"}

func (c *cluster) createWebPod(ctx context.Context, t *testing.T) {
	sidecar := containerWithPort("sidecar", "admin", 15000)
	sidecar.RestartPolicy = ptr.To(v1.ContainerRestartPolicyAlways)
	_, err := c.CoreV1().Pods(namespace).Create(ctx, &v1.Pod{
		ObjectMeta: metav1.ObjectMeta{GenerateName: "web-", Labels: webLabels},
		Spec:       v1.PodSpec{InitContainers: []v1.Container{sidecar}, Containers: []v1.Container{containerWithPort("web", "http", 8080), containerWithPort("helper", "metrics", 9090)}},
	}, metav1.CreateOptions{})
	must(t, err)
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func (c *cluster) createJob(ctx context.Context, t *testing.T, restartPolicy v1.RestartPolicy) {
	c.generated["job"]++
	name := fmt.Sprintf("job%d", c.generated["job"])
	labels := map[string]string{"job": name}
	job := &batchv1.Job{ObjectMeta: metav1.ObjectMeta{Name: name}, Spec: batchv1.JobSpec{
		Parallelism:    ptr.To[int32](2),
		Completions:    ptr.To[int32](4),
		BackoffLimit:   ptr.To[int32](4),
		CompletionMode: ptr.To(batchv1.NonIndexedCompletion),
		Suspend:        ptr.To(false),
		Selector:       &metav1.LabelSelector{MatchLabels: labels},
		Template: v1.PodTemplateSpec{
			ObjectMeta: metav1.ObjectMeta{Labels: labels},
			Spec:       v1.PodSpec{RestartPolicy: restartPolicy, Containers: []v1.Container{containerWithPort("work", "http", 80), containerWithPort("other", "", 81)}},
		},
	}}
	if restartPolicy == v1.RestartPolicyNever {
		onExitCode := func(action batchv1.PodFailurePolicyAction, exitCode int32) batchv1.PodFailurePolicyRule {
			return batchv1.PodFailurePolicyRule{Action: action, OnExitCodes: &batchv1.PodFailurePolicyOnExitCodesRequirement{Operator: batchv1.PodFailurePolicyOnExitCodesOpIn, Values: []int32{exitCode}}}
		}
		job.Spec.PodFailurePolicy = &batchv1.PodFailurePolicy{Rules: []batchv1.PodFailurePolicyRule{
			onExitCode(batchv1.PodFailurePolicyActionFailJob, 42), onExitCode(batchv1.PodFailurePolicyActionIgnore, 137),
		}}
	}
	_, err := c.BatchV1().Jobs(namespace).Create(ctx, job, metav1.CreateOptions{})
	must(t, err)
}

// change applies a random change that does not add or remove containers, and returns a description
// of the change.
func (c *cluster) change(ctx context.Context, t *testing.T) string {
	list, err := c.CoreV1().Pods(namespace).List(ctx, metav1.ListOptions{})
	must(t, err)
	if n := c.random.IntN(25); n == 0 || len(list.Items) == 0 {
		c.createJob(ctx, t, []v1.RestartPolicy{v1.RestartPolicyNever, v1.RestartPolicyOnFailure}[c.random.IntN(2)])
		return "new job"
	} else if n < 3 {
		c.createWebPod(ctx, t)
		return "new pod"
	}
	slices.SortFunc(list.Items, func(a, b v1.Pod) int { return cmp.Compare(a.Name, b.Name) })
	pod := &list.Items[c.random.IntN(len(list.Items))]
	description := c.changePod(pod)
	if pod.DeletionTimestamp != nil && len(pod.Finalizers) == 0 {
		must(t, c.Tracker().Delete(podResource, namespace, pod.Name))
	} else {
		must(t, c.Tracker().Update(podResource, c.bumpResourceVersion(pod), namespace))
	}
	return pod.Name + " " + description
}

var podResource = schema.GroupVersionResource{Version: "v1", Resource: "pods"}

func (c *cluster) changePod(pod *v1.Pod) string {
	// Simulate a resize or an image update.
	pod.Generation++
	statuses := pod.Status.ContainerStatuses
	switch n := c.random.IntN(10); {
	case pod.DeletionTimestamp != nil && pod.Status.Phase == v1.PodRunning:
		return c.terminate(pod)
	case pod.DeletionTimestamp != nil:
		return "finalized"
	case len(statuses) == 0:
		c.generated["IP"]++
		pod.Spec.NodeName = "node"
		pod.Status.PodIP = fmt.Sprintf("10.1.0.%d", c.generated["IP"])
		pod.Status.PodIPs = []v1.PodIP{{IP: pod.Status.PodIP}}
		pod.Status.Phase = v1.PodRunning
		pod.Status.StartTime = ptr.To(metav1.Now())
		for _, container := range pod.Spec.Containers {
			pod.Status.ContainerStatuses = append(pod.Status.ContainerStatuses, v1.ContainerStatus{Name: container.Name, State: v1.ContainerState{Running: &v1.ContainerStateRunning{StartedAt: metav1.Now()}}})
		}
		setReady(pod, true)
		return "runs"
	case n < 3:
		setReady(pod, !statuses[0].Ready)
		return "readiness"
	case n < 6 && pod.Spec.RestartPolicy != v1.RestartPolicyNever:
		statuses[c.random.IntN(len(statuses))].RestartCount++
		return "restart"
	case n < 7 && pod.Labels["app"] != "":
		pod.Labels = map[string]string{"app": []string{"web", "other"}[c.random.IntN(2)]}
		return "labels"
	case n < 8:
		pod.DeletionTimestamp = ptr.To(metav1.Now())
		return "deleted"
	}
	return c.terminate(pod)
}

// terminate marks all containers of the pod as terminated, with random exit codes.
func (c *cluster) terminate(pod *v1.Pod) string {
	pod.Status.Phase = v1.PodSucceeded
	for i := range pod.Status.ContainerStatuses {
		exitCode := []int32{0, 0, 0, 0, 1, 42, 137}[c.random.IntN(7)]
		if exitCode != 0 {
			pod.Status.Phase = v1.PodFailed
		}
		pod.Status.ContainerStatuses[i].State = v1.ContainerState{Terminated: &v1.ContainerStateTerminated{ExitCode: exitCode, FinishedAt: metav1.Now()}}
	}
	setReady(pod, false)
	return "terminates"
}

func setReady(pod *v1.Pod, ready bool) {
	status := v1.ConditionFalse
	if ready {
		status = v1.ConditionTrue
	}
	pod.Status.Conditions = []v1.PodCondition{{Type: v1.PodReady, Status: status, LastTransitionTime: metav1.Now()}}
	for i := range pod.Status.ContainerStatuses {
		pod.Status.ContainerStatuses[i].Ready = ready
	}
}
