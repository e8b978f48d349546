//go:build linux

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

package dynamicsim

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/go-logr/logr"
	"github.com/go-logr/logr/funcr"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes/fake"
	"k8s.io/klog/v2"
	podutil "k8s.io/kubernetes/pkg/api/v1/pod"
	"k8s.io/kubernetes/pkg/kubelet/cm"
)

// world is everything outside the kubelet during one simulation.
type world struct {
	trace     trace
	dir       string
	began     time.Time
	logger    klog.Logger
	clientset *fake.Clientset

	// mu guards the fields below and all that they refer to. It is never held while time passes.
	mu      sync.Mutex
	api     *apiServer
	runtime *fakeRuntime
	cgroups map[types.UID]*cm.ResourceConfig
	// sharedMemory has the bytes in each pod's /dev/shm.
	sharedMemory map[string]int64
	// kubelet is nil while the kubelet is down.
	kubelet *kubeletProcess
	crashes int
	// calls are the mutating CRI calls in progress.
	calls               []*call
	faults              map[string]fault
	memoryPressureUntil time.Time
	// contendedUntil has the end of each pod's last contend step.
	contendedUntil map[string]time.Time
	// quota is nil unless the trace sets one.
	quota *namespaceQuota
	// previous holds each pod as it was before its last update.
	previous map[string]*v1.Pod
	// usedSubresource is true once the API server has accepted an update of pods/dynamic.
	usedSubresource bool
	checker         *checker
	// meter is nil unless options.Costs is set.
	meter *costMeter

	// resultMu guards result.Timeline, to which the kubelet can log at any time.
	resultMu sync.Mutex
	options  options
	result   result
}

// options control how much a simulation runs and records.
type options struct {
	Timeline bool
	// KubeletVerbosity adds the kubelet's log to the timeline if it is positive.
	KubeletVerbosity int
	// StopAt ends the simulation as soon as this rule has a violation that cannot be inherited.
	StopAt string
	// Baseline omits the additions and removals of a neighbor trace.
	Baseline bool
	// Jitter numbers the repetitions of a differential trace, which differ in their timing.
	Jitter int
	// ComparedWithGates applies the exceptions to G1 in a run without the feature gates, so that the
	// run is comparable to one with them.
	ComparedWithGates bool
	// Costs sets result.Costs. No method is then slow, as on an idle node.
	Costs bool
}

// result is the outcome of a simulation.
type result struct {
	// Violations has the first violations of each rule. See checker.report.
	Violations []violation
	// Operations counts the user operations that the API server accepted.
	Operations int
	// Rejected has the indexes of the steps that the API server rejected, unless the trace is a
	// comparison.
	Rejected []int
	Timeline []event
	// Outcomes has the outcome of each step and of the final deletion, if the trace is differential.
	Outcomes []outcome
	// Neighbors has the observations after each compared step of a neighbor trace, by the name
	// of the container or the pod.
	Neighbors []map[string][]observation
	// Costs has the total cost before each step.
	Costs []cost
}

type violation struct {
	Rule, Pod, Message string
	// Kind says what differs in a comparison. A smaller trace can differ for another reason, such as
	// one that the generator avoids, so the shrinker keeps the kind.
	Kind string
	// MayBeInherited is true if the violation does not count in case the unpatched kubelet has it too.
	MayBeInherited bool
}

// event is an entry in the timeline. Pod is empty if the event affects all pods.
type event struct {
	At                  time.Duration
	Pod, Source, Detail string
}

func (r result) violation(rule string) (violation, bool) {
	if i := slices.IndexFunc(r.Violations, func(v violation) bool { return v.Rule == rule }); i >= 0 {
		return r.Violations[i], true
	}
	return violation{}, false
}

func newWorld(t trace, o options, dir string) *world {
	// The node exists in advance, because the kubelet holds a mutex while it waits to register.
	node := &v1.Node{ObjectMeta: metav1.ObjectMeta{Name: nodeName}}
	configMap := &v1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Namespace: metav1.NamespaceDefault, Name: "config"}}
	w := &world{
		trace:        t,
		dir:          dir,
		began:        time.Now(),
		logger:       logr.Discard(),
		clientset:    fake.NewSimpleClientset(node, configMap),
		runtime:      newFakeRuntime(),
		cgroups:      map[types.UID]*cm.ResourceConfig{},
		sharedMemory: map[string]int64{},
		faults:       map[string]fault{},
		previous:     map[string]*v1.Pod{},
		options:      o,

		contendedUntil: map[string]time.Time{},
	}
	w.checker = newChecker(w)
	w.api = &apiServer{pods: map[string]*v1.Pod{}, changed: func(name string, pod *v1.Pod) {
		w.checker.podChanged(name, pod)
		if w.quota != nil {
			// Admission writes the quota before the pod is stored, so the controller sees that first.
			w.after(time.Nanosecond, func() { w.quota.podChanged(name, w.api.pods[name]) })
		}
		if w.kubelet != nil {
			w.kubelet.events <- podEvent{name, pod.DeepCopy(), time.Now()}
		}
	}}
	if o.Costs {
		w.meter = newCostMeter()
	}
	if o.KubeletVerbosity > 0 {
		w.logger = funcr.New(func(_, line string) { w.log("", "log", "%s", line) }, funcr.Options{Verbosity: o.KubeletVerbosity})
	}
	return w
}

func (w *world) log(pod, source, format string, args ...any) {
	if w.options.Timeline {
		w.resultMu.Lock()
		defer w.resultMu.Unlock()
		w.result.Timeline = append(w.result.Timeline, event{time.Since(w.began), pod, source, fmt.Sprintf(format, args...)})
	}
}

// after calls f with w.mu held after the duration.
func (w *world) after(duration time.Duration, f func()) {
	time.AfterFunc(duration, func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		f()
	})
}

// advance lets virtual time pass. It releases w.mu in the meantime.
func (w *world) advance(duration time.Duration) {
	w.mu.Unlock()
	defer w.mu.Lock()
	time.Sleep(duration)
}

// run runs the trace, waits for its updates to take effect, and deletes the pods. It must be called
// in a synctest bubble.
func (w *world) run() result {
	w.startKubelet()
	w.mu.Lock()
	defer w.mu.Unlock()
	defer w.meter.close()
	w.checker.checkPeriodically()

	for i, s := range w.trace.Steps {
		if w.isDone() {
			break
		}
		// The offset keeps steps from coinciding with the kubelet's timers.
		w.advance(max(s.At-time.Since(w.began), 0) + time.Microsecond)
		if w.meter != nil {
			w.result.Costs = append(w.result.Costs, w.meter.read(w.rootDir()))
		}
		switch {
		case w.trace.Neighbors:
			w.runNeighborStep(s)
		case w.trace.Differential:
			w.runComparedStep(func() { w.apply(s) })
		default:
			if rejected := w.apply(s); rejected {
				w.result.Rejected = append(w.result.Rejected, i)
			}
		}
	}
	if w.trace.Differential {
		w.runComparedStep(w.deletePods)
	} else {
		// Wait long enough to see whether the first backoff ends in time.
		lastStep := time.Now()
		w.waitFor(func() bool { return w.checker.isSettled() && time.Since(lastStep) > 3*syncBackoff })
		w.deletePods()
		w.waitFor(w.checker.isSettled)
	}
	if w.kubelet != nil {
		w.kubelet.crash()
	}
	w.resultMu.Lock()
	defer w.resultMu.Unlock()
	return w.result
}

func (w *world) deletePods() {
	for _, name := range slices.Sorted(maps.Keys(w.api.pods)) {
		w.log(name, "user", "end of the trace: delete")
		must(w.api.delete(name, metav1.DeleteOptions{}))
	}
}

// apply runs a step, and returns true if the API server rejected it.
func (w *world) apply(s step) (rejected bool) {
	w.checker.observeAllocations()
	if s.Pod != "" && s.Op != "create" && w.checker.pods[s.Pod] == nil {
		w.log("", "skipped", "%v: the pod was never created", s)
		return false
	}
	if w.hasG1Exceptions() && s.Op == "resize" && podutil.IsPodTerminal(w.checker.pods[s.Pod].pod) {
		w.log(s.Pod, "skipped", "%v: KEP-5972 forbids allocations in a terminal pod", s)
		return false
	}
	if w.hasG1Exceptions() && s.Op == "setImage" && w.checker.pods[s.Pod].resizePending() != nil {
		w.log(s.Pod, "skipped", "%v: with KEP-5972, an image update waits for the pending resize", s)
		return false
	}
	if event := nodeEvents[s.Op]; event != nil {
		w.log(s.Pod, "node", "%v", s)
		event(w, s)
		return false
	}
	w.log(s.Pod, "user", "%v", s)
	err := userOperations[s.Op](w, s)
	if isStored := err == nil || errors.Is(err, errNoChange); isStored && len(s.Discard) > 0 {
		w.checker.pods[s.Pod].noteDiscards(s)
	}
	switch {
	case errors.Is(err, errNoChange):
		w.log(s.Pod, "skipped", "%v", err)
	case err != nil:
		w.log(s.Pod, "api", "rejected: %v", err)
		return true
	default:
		w.result.Operations++
	}
	return false
}

// waitFor waits until the condition is true, or until every deadline must have passed.
func (w *world) waitFor(condition func() bool) {
	for range 3 * recoveryBound / checkPeriod {
		if w.isDone() {
			return
		}
		w.advance(checkPeriod)
		if condition() {
			return
		}
	}
}

func (w *world) isDone() bool {
	return slices.ContainsFunc(w.result.Violations, func(v violation) bool {
		return (v.Rule == w.options.StopAt && !v.MayBeInherited) || v.Rule == hotLoop
	})
}
