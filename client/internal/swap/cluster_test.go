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

package swap

// This file models a cluster: an API server, kubelets, a workload, Services and a budget. The
// model advances in steps of one second. It never reads the planner's record.

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"

	v1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	policyv1 "k8s.io/api/policy/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/kubectl/pkg/util/podutils"
	"k8s.io/kubectl/pkg/util/qos"
	"k8s.io/utils/ptr"

	"dynamic-containers/client/dynamiccontainers"
	"dynamic-containers/client/internal/transport/transporttest"
)

// The name of an image says how its software behaves.
const (
	oldImage     = "old"
	goodImage    = "good"
	retagImage   = "retag" // Another tag of the old image.
	missingImage = "missing"
	configImage  = "config-error"
	crashImage   = "crash"
	unreadyImage = "never-ready"
	silentImage  = "does-not-serve" // Runs, and passes its own probe.
	lateImage    = "crash-later"
	trafficImage = "crash-under-traffic"
	hookImage    = "hook-hangs" // Never returns from its postStart hook.
	pauseImage   = "pause"
)

const (
	// probeSeconds is the time that a probe of the model needs to fail.
	probeSeconds = 2
	// proxySeconds is the delay from a pod's status to the proxies.
	proxySeconds = 3
	// livenessSeconds is the time that the application's liveness probe needs to fail.
	livenessSeconds = 60
	// startupSeconds is the time that the proxy's startup probe needs to fail.
	startupSeconds = 600
	proxyPort      = 8080
	discardPrefix  = "discard.dynamic-containers/"
)

var epoch = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)

// process is a container as the kubelet knows it.
type process struct {
	spec v1.Container
	// image is that of the latest attempt, which began at startedAt. attempts counts them.
	image                        string
	attempts                     int
	running, exempt, removed     bool
	startedAt, stopsAt, startsAt int
	waiting                      string
	exitCode                     int32
	ready                        bool
	failedProbes, failedLiveness int
	// isDone makes the container exit with 0.
	isDone bool
	// servedSeconds is for how long the latest attempt has had traffic.
	servedSeconds int
}

// node is a pod with its kubelet.
type node struct {
	pod       *v1.Pod
	processes []*process
	// images has the time at which each image is on the node.
	images              map[string]int
	allocated, observed int64
	allocatedCPU        int64
	// The kubelet does nothing before syncsAt, and a pending pod does not start before startsAt.
	syncsAt, startsAt int
	// statuses are on their way to the API server.
	statuses []v1.PodStatus
	// served has the readiness of the pod in the last seconds.
	served []bool
	// broken keeps the application from being ready.
	broken bool
	// lacksOldImage keeps the pod Pending, because the registry has deleted that image.
	lacksOldImage bool
	// isDynamic is true once the kubelet has allocated an addition.
	isDynamic bool
	// isPrimary is true for the one pod that the Service "primary" selects.
	isPrimary bool
	// secretAt is when the node has the Secret of the new version, or 0 before its first start.
	secretAt int
}

func (n *node) hasTraffic() bool {
	return len(n.served) > 0 && n.served[0]
}

type cluster struct {
	*scenario
	rand     *rand.Rand
	seconds  int
	version  int
	nodes    []*node
	created  int
	budgets  []*policyv1.PodDisruptionBudget
	services []*v1.Service
	slices   []*discoveryv1.EndpointSlice
	// outages has the seconds for which each Service has had no serving endpoint.
	outages map[string]int
	// drains counts the drain placeholders that the kubelets have allocated.
	drains int
	// isNearQuota, if it is set, says whether etcd is near its quota.
	isNearQuota func() bool
	// violations has the guarantees that were broken.
	violations []string
}

func (c *cluster) now() time.Time {
	return epoch.Add(time.Duration(c.seconds) * time.Second)
}

func (c *cluster) violate(format string, args ...any) {
	c.violations = append(c.violations, fmt.Sprintf("%ds: ", c.seconds)+fmt.Sprintf(format, args...))
}

func (c *cluster) store(n *node, pod *v1.Pod) {
	c.version++
	pod.ResourceVersion = strconv.Itoa(c.version)
	n.pod = pod
}

// createPod creates a pod from the workload's template.
func (c *cluster) createPod(startsAt int) *node {
	name := fmt.Sprint("web-", c.created)
	pod := &v1.Pod{
		Name: name, UID: types.UID(name), Generation: 1,
		Labels:      map[string]string{"apps.kubernetes.io/pod-index": fmt.Sprint(c.created)},
		Annotations: map[string]string{defaultContainer: "proxy"},
	}
	c.created++
	probe := &v1.Probe{PeriodSeconds: 1, TimeoutSeconds: 1, FailureThreshold: probeSeconds, Exec: &v1.ExecAction{}}
	app, proxy := v1.Container{Name: "app", Image: "app", ReadinessProbe: probe}, v1.Container{Name: "proxy", Image: oldImage}
	if c.hasProbe {
		proxy.ReadinessProbe = probe
	}
	if c.hasStartupProbe {
		proxy.StartupProbe = &v1.Probe{PeriodSeconds: 1, TimeoutSeconds: 1, FailureThreshold: startupSeconds}
	}
	if c.image == hookImage {
		proxy.Lifecycle = &v1.Lifecycle{PostStart: &v1.LifecycleHandler{}}
	}
	if c.hasLiveness {
		app.LivenessProbe = &v1.Probe{PeriodSeconds: 10, FailureThreshold: livenessSeconds / 10}
		app.LivenessProbe.TCPSocket = &v1.TCPSocketAction{Port: intstr.FromInt32(proxyPort + 1)}
	}
	if c.livenessThroughProxy {
		proxy.Ports = []v1.ContainerPort{{ContainerPort: proxyPort}}
		app.LivenessProbe.TCPSocket.Port = intstr.FromInt32(proxyPort)
	}
	if c.guaranteed {
		size := v1.ResourceList{v1.ResourceCPU: resource.MustParse("100m"), v1.ResourceMemory: resource.MustParse("1Gi")}
		app.Resources = v1.ResourceRequirements{Requests: size, Limits: size}
		proxy.Resources = app.Resources
	}
	pod.Spec = v1.PodSpec{Containers: []v1.Container{proxy, app}, RestartPolicy: v1.RestartPolicyAlways, TerminationGracePeriodSeconds: new(int64(max(c.stopSeconds+1, c.graceSeconds)))}
	switch {
	case c.native:
		proxy.RestartPolicy = new(v1.ContainerRestartPolicyAlways)
		pod.Spec.InitContainers, pod.Spec.Containers = []v1.Container{proxy}, []v1.Container{app}
	case c.alone:
		pod.Spec.Containers = []v1.Container{proxy}
	}
	if c.neverRestarts {
		pod.Spec.RestartPolicy = v1.RestartPolicyNever
	}
	pod.Status = v1.PodStatus{Phase: v1.PodPending, QOSClass: qos.ComputePodQOS(pod)}
	n := &node{startsAt: startsAt, images: map[string]int{"app": 0, oldImage: 0, pauseImage: 0}, allocatedCPU: cpuOf(pod)}
	n.isPrimary = c.created == 1
	c.store(n, pod)
	c.nodes = append(c.nodes, n)
	return n
}

func cpuOf(pod *v1.Pod) (total int64) {
	for _, container := range containersOf(pod) {
		total += container.Resources.Requests.Cpu().MilliValue()
	}
	return total
}

func containersOf(pod *v1.Pod) []v1.Container {
	return slices.Concat(pod.Spec.InitContainers, pod.Spec.Containers)
}

// isProxy returns true for each version of the container under upgrade.
func isProxy(c v1.Container) bool {
	return strings.HasPrefix(c.Name, "proxy")
}

// admit returns the error of the API server for an update.
func (c *cluster) admit(pod, updated *v1.Pod) error {
	if pod.DeletionTimestamp != nil || pod.Status.Phase == v1.PodFailed {
		return errors.New("the pod does not accept updates")
	}
	if len(updated.Spec.Containers) > len(pod.Spec.Containers) && c.isNearQuota != nil && c.isNearQuota() {
		return transporttest.StorageNearQuota(70 + c.seconds%10)
	}
	sameName := func(a, b v1.Container) bool { return a.Name == b.Name }
	if pod.Status.Phase == v1.PodPending && !slices.EqualFunc(pod.Spec.Containers, updated.Spec.Containers, sameName) {
		c.violate("the containers of the Pending pod %s are changed", pod.Name)
	}
	if len(updated.Spec.Containers) == 0 || qos.ComputePodQOS(updated) != pod.Status.QOSClass {
		c.violate("invalid update of pod %s", pod.Name)
	}
	for _, container := range containersOf(updated) {
		existing := dynamiccontainers.FindContainer(containersOf(pod), container.Name)
		if container.Image == c.deniedImage && (existing == nil || existing.Image != container.Image) {
			return fmt.Errorf("image %s is denied", container.Image)
		}
		if c.hasLimitRange && container.Resources.Requests.Cpu().MilliValue() < 100 {
			return errors.New("minimum cpu usage per Container is 100m")
		}
		if existing == nil && dynamiccontainers.FindStatus(pod, container.Name) != nil {
			c.violate("the name %s is reserved", container.Name)
		}
		if key := discardPrefix + container.Name; updated.Annotations[key] != "" && pod.Annotations[key] == "" {
			c.violate("container %s is discarded, but is in the spec", container.Name)
		}
		if existing != nil {
			existing.Image = container.Image
			if !equality.Semantic.DeepEqual(*existing, container) {
				c.violate("container %s is immutable", container.Name)
			}
		}
	}
	for _, container := range pod.Spec.Containers {
		// Kubernetes 1.38 rejects the removal of a container that has no status yet.
		isRemoved := dynamiccontainers.FindContainer(updated.Spec.Containers, container.Name) == nil
		if c.upstream && isRemoved && dynamiccontainers.FindStatus(pod, container.Name) == nil {
			return fmt.Errorf("container %s has no status", container.Name)
		}
	}
	return nil
}

func (c *cluster) write(n *node, updated *v1.Pod) {
	updated = updated.DeepCopy()
	for _, container := range updated.Spec.Containers {
		delete(updated.Annotations, discardPrefix+container.Name)
	}
	if !equality.Semantic.DeepEqual(n.pod.Spec, updated.Spec) {
		updated.Generation++
		n.syncsAt = max(n.syncsAt, c.seconds+c.rand.IntN(c.lag+1))
	}
	c.store(n, updated)
}

// advance lets one second pass.
func (c *cluster) advance() {
	c.seconds++
	c.runControllers()
	for _, n := range c.nodes {
		if c.seconds < n.startsAt || n.pod.Status.Phase == v1.PodFailed {
			continue
		}
		if c.seconds >= n.syncsAt {
			c.allocate(n)
		}
		for _, p := range n.processes {
			c.syncProcess(n, p)
		}
		n.processes = slices.DeleteFunc(n.processes, func(p *process) bool { return p.removed && !c.retains(n, p) })
		n.statuses = append(n.statuses, c.statusOf(n))
		if len(n.statuses) > min(c.lag, 1) {
			c.publish(n, n.statuses[0])
			n.statuses = n.statuses[1:]
		}
	}
}

// retains returns true if the kubelet reports a status for the removed container.
func (c *cluster) retains(n *node, p *process) bool {
	if p.running {
		return true
	}
	hasRun := p.attempts > 0 && p.exitCode != 128
	return hasRun && (c.upstream || n.pod.Annotations[discardPrefix+p.spec.Name] == "")
}

// runControllers acts on the pods of the previous second, so its results lag behind.
func (c *cluster) runControllers() {
	c.nodes = slices.DeleteFunc(c.nodes, func(n *node) bool {
		return n.pod.DeletionTimestamp != nil && !c.now().Before(n.pod.DeletionTimestamp.Time)
	})
	if len(c.nodes) < c.replicas && c.rand.IntN(3) == 0 {
		c.createPod(c.seconds + 4)
	}
	healthy := 0
	for _, n := range c.nodes {
		ready := podutils.IsPodReady(n.pod) && n.pod.DeletionTimestamp == nil
		n.served = append(n.served[max(len(n.served)-proxySeconds+1, 0):], ready)
		if ready {
			healthy++
		}
	}
	c.services, c.slices = nil, nil
	if c.hasService {
		c.publishService("web", false, c.nodes)
	}
	if c.hasPrimaryService {
		c.publishService("primary", false, slices.DeleteFunc(slices.Clone(c.nodes), func(n *node) bool { return !n.isPrimary }))
	}
	if c.hasHeadlessService {
		c.publishHeadlessService()
	}
	if c.hasPeerServices {
		for i, n := range c.nodes {
			c.publishService(n.pod.Name, true, c.nodes[i:i+1])
		}
	}
	if c.minAvailable > 0 {
		c.budgets = []*policyv1.PodDisruptionBudget{{
			Name:   "budget",
			Spec:   policyv1.PodDisruptionBudgetSpec{Selector: &metav1.LabelSelector{}},
			Status: policyv1.PodDisruptionBudgetStatus{ExpectedPods: int32(len(c.nodes)), DesiredHealthy: int32(c.minAvailable), DisruptionsAllowed: int32(max(healthy-c.minAvailable, 0))},
		}}
	}
}

// publishService publishes a Service that selects the nodes, and its EndpointSlice.
func (c *cluster) publishService(name string, publishNotReady bool, nodes []*node) {
	slice := &discoveryv1.EndpointSlice{Labels: map[string]string{discoveryv1.LabelServiceName: name}}
	isServed := publishNotReady
	for _, n := range nodes {
		serving := n.served[len(n.served)-1]
		isServed = isServed || serving
		if n.pod.Status.ObservedGeneration > 0 {
			slice.Endpoints = append(slice.Endpoints, discoveryv1.Endpoint{TargetRef: &v1.ObjectReference{UID: n.pod.UID}, Conditions: discoveryv1.EndpointConditions{Serving: &serving}})
		}
	}
	if !isServed {
		c.outages[name]++
	}
	c.slices = append(c.slices, slice)
	c.services = append(c.services, &v1.Service{Name: name, Spec: v1.ServiceSpec{PublishNotReadyAddresses: publishNotReady}})
}

// publishHeadlessService publishes a Service in which each pod has its own DNS name.
func (c *cluster) publishHeadlessService() {
	c.publishService("members", false, c.nodes)
	c.services[len(c.services)-1].Spec.ClusterIP = v1.ClusterIPNone
	listed := c.slices[len(c.slices)-1].Endpoints
	for i := range listed {
		listed[i].Hostname = new(string(listed[i].TargetRef.UID))
	}
	for _, n := range c.nodes {
		// If the pod has another Service, a drain for that one takes priority (U7).
		if !c.hasService && n.startsAt == 0 && !n.served[len(n.served)-1] {
			c.outages[n.pod.Name+".members"]++
		}
	}
}

func (c *cluster) allocate(n *node) {
	n.observed = n.pod.Generation
	if n.allocated == n.observed {
		return
	}
	// A full node defers an update that increases the requests.
	if c.fullNode && cpuOf(n.pod) > n.allocatedCPU {
		return
	}
	isUpdate := n.allocated > 0
	n.allocated = n.observed
	containers := containersOf(n.pod)
	for _, container := range containers {
		exempt := !c.upstream && dynamiccontainers.HasReadinessExemption(n.pod, container.Name)
		p := n.process(container.Name)
		if p == nil {
			n.isDynamic = n.isDynamic || isUpdate
			if strings.HasPrefix(container.Name, "swap-drain-") {
				c.drains++
			}
			n.processes = append(n.processes, &process{spec: container, exempt: exempt, waiting: "ContainerCreating"})
			continue
		}
		// An allocated container can lose its exemption, but cannot gain one.
		p.exempt = p.exempt && exempt
		if p.spec.Image != container.Image {
			p.spec, p.startsAt = container, 0
			c.terminate(n, p)
		}
	}
	for _, p := range n.processes {
		if !p.removed && dynamiccontainers.FindContainer(containers, p.spec.Name) == nil {
			p.removed = true
			c.terminate(n, p)
		}
	}
}

func (n *node) process(name string) *process {
	if i := slices.IndexFunc(n.processes, func(p *process) bool { return p.spec.Name == name }); i >= 0 {
		return n.processes[i]
	}
	return nil
}

func (c *cluster) terminate(n *node, p *process) {
	if !p.running || p.stopsAt > 0 {
		return
	}
	p.stopsAt = c.seconds
	if isProxy(p.spec) {
		p.stopsAt += c.stopSeconds
		c.checkStop(n, p)
	}
	// An image update waits for a hook and, as in Kubernetes 1.37, for the startup probe of a sidecar.
	failsStartupProbe := p.image == unreadyImage && p.spec.StartupProbe != nil
	if failsStartupProbe && c.native && !n.isDynamic {
		p.stopsAt = p.startedAt + startupSeconds
	} else if p.image == hookImage && !p.removed {
		p.stopsAt = math.MaxInt
	}
}

// crashes returns true if the running container exits now.
func (c *cluster) crashes(p *process) bool {
	age := c.seconds - p.startedAt
	switch p.image {
	case crashImage:
		return age >= 1
	case lateImage:
		return age >= c.crashSeconds
	case trafficImage:
		return p.servedSeconds >= c.crashSeconds
	case oldImage:
		return c.oldCrashes && age >= 2
	}
	return p.failedLiveness >= livenessSeconds
}

// syncProcess runs the container for a second.
func (c *cluster) syncProcess(n *node, p *process) {
	if c.hasService && n.hasTraffic() {
		p.servedSeconds++
	}
	p.failedLiveness++
	if p.spec.LivenessProbe == nil || !c.livenessThroughProxy || n.serves() {
		p.failedLiveness = 0
	}
	switch {
	case p.running && p.stopsAt > 0 && c.seconds >= p.stopsAt:
		p.running, p.stopsAt, p.exitCode, p.waiting = false, 0, 0, ""
	case p.running && p.isDone:
		p.running, p.exitCode = false, 0
	case p.running && c.crashes(p):
		p.running, p.stopsAt, p.exitCode, p.waiting = false, 0, 1, ""
		if p.image == p.spec.Image {
			p.startsAt = c.seconds + 1 + min(p.attempts-1, 3)*3
		}
	}
	mayStart := p.attempts == 0 || restartPolicy(n.pod, &p.spec) == v1.ContainerRestartPolicyAlways
	if !p.running && !p.removed && mayStart {
		c.start(n, p)
	}
	p.failedProbes++
	if p.spec.ReadinessProbe == nil || c.passesReadinessProbe(n, p) {
		p.failedProbes, p.ready = 0, true
	}
	canBeReady := p.running && !p.removed && p.image != hookImage
	if !canBeReady || p.failedProbes >= probeSeconds {
		p.ready = false
	}
}

func (c *cluster) passesReadinessProbe(n *node, p *process) bool {
	if p.spec.Name == "app" {
		return !n.broken && (!c.dependsOnProxy || n.serves())
	}
	if isProxy(p.spec) && c.sharedProbe && n.serves() {
		return true
	}
	return p.image != unreadyImage && p.image != pauseImage && c.seconds > p.startedAt
}

func (c *cluster) start(n *node, p *process) {
	image := p.spec.Image
	if _, ok := n.images[image]; !ok {
		n.images[image] = c.seconds + c.pullSeconds
	}
	readsSecret := isProxy(p.spec) && image != oldImage
	if readsSecret && n.secretAt == 0 {
		n.secretAt = c.seconds + c.secretSeconds
	}
	switch {
	case c.seconds < p.startsAt:
		p.waiting = "CrashLoopBackOff"
	case c.seconds < n.images[image]:
		// The pull is in progress.
	case p.attempts == 0 && c.slowStarts && c.rand.IntN(2) == 0:
		// The runtime needs another second to create the container.
	case image == missingImage, image == oldImage && n.lacksOldImage:
		p.waiting = "ErrImagePull"
	case image == configImage, image == oldImage && c.oldNeverStarts, readsSecret && c.seconds < n.secretAt:
		p.waiting = "CreateContainerConfigError"
	case len(p.spec.Command) > 0:
		p.attempts, p.image, p.exitCode, p.waiting = p.attempts+1, image, 128, ""
	default:
		if isProxy(p.spec) {
			c.checkStart(n)
		}
		p.attempts, p.image, p.running, p.startedAt, p.ready, p.waiting = p.attempts+1, image, true, c.seconds, false, ""
		p.servedSeconds, p.failedLiveness = 0, 0
	}
}

// serves returns true if a proxy in the pod answers requests.
func (n *node) serves() bool {
	return slices.ContainsFunc(n.processes, func(p *process) bool {
		return isProxy(p.spec) && p.running && !slices.Contains([]string{crashImage, unreadyImage, silentImage, hookImage}, p.image)
	})
}

// containerStatusOf returns the status that the kubelet reports for the container.
func (c *cluster) containerStatusOf(p *process) v1.ContainerStatus {
	s := v1.ContainerStatus{Name: p.spec.Name, Ready: p.ready, RestartCount: int32(max(p.attempts-1, 0))}
	// A sync that began before the first successful probe can overwrite its result.
	if c.flaps && p.spec.ReadinessProbe != nil && c.seconds == p.startedAt+2 {
		s.Ready = false
	}
	exit := &v1.ContainerStateTerminated{ExitCode: p.exitCode, Reason: map[int32]string{0: "Completed", 1: "Error", 128: "StartError"}[p.exitCode]}
	if p.attempts > 0 {
		s.ContainerID, s.ImageID = fmt.Sprint(p.spec.Name, "/", p.attempts), strings.Replace(p.image, retagImage, oldImage, 1)
	}
	switch {
	case p.running && p.image == hookImage:
		s.State.Waiting = &v1.ContainerStateWaiting{Reason: "ContainerCreating"}
	case p.running:
		s.State.Running = &v1.ContainerStateRunning{StartedAt: metav1.NewTime(epoch.Add(time.Duration(p.startedAt) * time.Second))}
	case p.waiting != "" && !p.removed:
		s.State.Waiting = &v1.ContainerStateWaiting{Reason: p.waiting}
	default:
		s.State.Terminated = exit
	}
	exitedAttempts := p.attempts
	if p.running {
		exitedAttempts--
	}
	if s.State.Terminated == nil && exitedAttempts > 0 {
		s.LastTerminationState.Terminated = exit
	}
	return s
}

func (c *cluster) statusOf(n *node) v1.PodStatus {
	status := v1.PodStatus{Phase: v1.PodFailed, QOSClass: n.pod.Status.QOSClass, ObservedGeneration: n.observed}
	ready, counted := true, false
	for _, p := range n.processes {
		s := c.containerStatusOf(p)
		if !p.removed && !p.exempt {
			ready, counted = ready && s.Ready, true
		}
		if !p.removed && (s.State.Terminated == nil || restartPolicy(n.pod, &p.spec) == v1.ContainerRestartPolicyAlways) {
			status.Phase = v1.PodRunning
		}
		if c.native && isProxy(p.spec) {
			status.InitContainerStatuses = append(status.InitContainerStatuses, s)
		} else {
			status.ContainerStatuses = append(status.ContainerStatuses, s)
		}
	}
	if proxy := n.process("proxy"); n.lacksOldImage && n.pod.Status.Phase == v1.PodPending && proxy.attempts == 0 {
		status.Phase = v1.PodPending
	}
	status.Conditions = []v1.PodCondition{{Type: v1.PodReady, Status: map[bool]v1.ConditionStatus{true: v1.ConditionTrue, false: v1.ConditionFalse}[ready && counted]}}
	if n.allocated < n.observed && n.observed == n.pod.Generation {
		status.Conditions = append(status.Conditions, v1.PodCondition{Type: v1.PodResizePending, Reason: v1.PodReasonDeferred, ObservedGeneration: n.observed})
		for _, container := range n.pod.Spec.Containers {
			if n.process(container.Name) == nil {
				status.ContainerStatuses = append(status.ContainerStatuses, v1.ContainerStatus{Name: container.Name, State: v1.ContainerState{Waiting: &v1.ContainerStateWaiting{Reason: dynamiccontainers.ReasonUnallocated}}})
			}
		}
	}
	return status
}

func (c *cluster) publish(n *node, status v1.PodStatus) {
	status.Conditions[0].LastTransitionTime = metav1.NewTime(c.now())
	if before := n.pod.Status.Conditions; len(before) > 0 && before[0].Status == status.Conditions[0].Status {
		status.Conditions[0].LastTransitionTime = before[0].LastTransitionTime
	}
	if samePodStatus(&status, &n.pod.Status) {
		return
	}
	pod := *n.pod
	pod.Status = status
	c.store(n, &pod)
}

// samePodStatus is much faster than a deep comparison, which would dominate the test's duration.
func samePodStatus(a, b *v1.PodStatus) bool {
	if a.Phase != b.Phase || a.ObservedGeneration != b.ObservedGeneration {
		return false
	}
	return slices.Equal(a.Conditions, b.Conditions) &&
		slices.EqualFunc(a.ContainerStatuses, b.ContainerStatuses, sameContainerStatus) &&
		slices.EqualFunc(a.InitContainerStatuses, b.InitContainerStatuses, sameContainerStatus)
}

func sameContainerStatus(a, b v1.ContainerStatus) bool {
	sameAttempt := a.Name == b.Name && a.ContainerID == b.ContainerID
	sameState := (a.State.Running == nil) == (b.State.Running == nil) && ptr.Equal(a.State.Waiting, b.State.Waiting)
	return sameAttempt && sameState && a.Ready == b.Ready
}

// prune does what the documentation of "kubectl dynamic prune" says.
func (c *cluster) prune(n *node) {
	pod := n.pod.DeepCopy()
	pod.Spec.Containers = slices.DeleteFunc(pod.Spec.Containers, func(container v1.Container) bool {
		expiry, err := time.Parse(time.RFC3339, pod.Annotations[dynamiccontainers.ExpiryAnnotationPrefix+container.Name])
		if err != nil || !expiry.Before(c.now()) || !slices.Contains(container.Env, dynamiccontainers.ExpiryMarker) {
			return false
		}
		maps.DeleteFunc(pod.Annotations, func(key, _ string) bool { return strings.HasSuffix(key, "/"+container.Name) })
		pod.Annotations[discardPrefix+container.Name] = "true"
		return true
	})
	c.write(n, pod)
}
