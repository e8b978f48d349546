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

import (
	"encoding/json"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"dynamic-containers/client/dynamiccontainers"
)

// newTestJudge returns a judge with healthy pods. The scenario needs only the fields that matter.
func newTestJudge(t *testing.T, s scenario) *judge {
	s.image, s.replicas, s.maxConcurrency, s.hasService = goodImage, max(s.replicas, 1), 1, true
	return newJudge(t, &s, rand.New(rand.NewPCG(0, 0)))
}

func TestSkippedPods(t *testing.T) {
	probe := func(handler v1.ProbeHandler) *v1.Probe { return &v1.Probe{ProbeHandler: handler} }
	critical := func(pod *v1.Pod) { pod.Spec.Priority = new(int32(systemCriticalPriority)) }
	for name, tc := range map[string]struct {
		scenario scenario
		modify   func(*v1.Pod)
		request  func(*Request)
		// want is a regular expression for the reason. If it is empty, the upgrade must succeed.
		want string
	}{
		"native sidecar": {scenario: scenario{method: Replace, native: true}, want: "native sidecar.*omit the new name"},
		"init container": {
			scenario: scenario{method: Restart, native: true}, want: "init container",
			modify: func(pod *v1.Pod) { pod.Spec.InitContainers[0].RestartPolicy = nil },
		},
		"restart policy Never": {scenario: scenario{method: Restart, neverRestarts: true}, want: "restart policy Never.*--in-place"},
		"Job with OnFailure": {
			scenario: scenario{method: Restart}, want: "--in-place, and use -f .* restartPolicy Never",
			modify: func(pod *v1.Pod) {
				pod.Spec.RestartPolicy = v1.RestartPolicyOnFailure
				pod.OwnerReferences = []metav1.OwnerReference{{APIVersion: "batch/v1", Kind: "Job", Name: "job", Controller: new(true)}}
			},
		},
		"probe on a named port": {
			scenario: scenario{method: Overlap}, want: "uses port 80.*--in-place",
			modify: func(pod *v1.Pod) {
				pod.Spec.Containers[0].Ports = []v1.ContainerPort{{Name: "http", ContainerPort: 80}}
				pod.Spec.Containers[0].LivenessProbe = probe(v1.ProbeHandler{HTTPGet: &v1.HTTPGetAction{Port: intstr.FromString("http")}})
			},
		},
		"probe on its own port": {
			scenario: scenario{method: Overlap},
			modify: func(pod *v1.Pod) {
				pod.Spec.Containers[0].LivenessProbe = probe(v1.ProbeHandler{GRPC: &v1.GRPCAction{Port: 80}})
			},
			request: func(r *Request) {
				r.Define = func(c *v1.Container) { c.Image, c.LivenessProbe.GRPC.Port = goodImage, 81 }
			},
		},
		"only a startup probe": {
			scenario: scenario{method: Overlap}, want: "add a readiness probe",
			modify: func(pod *v1.Pod) { pod.Spec.Containers[0].StartupProbe = &v1.Probe{} },
		},
		"denied rollback":    {scenario: scenario{method: Restart, deniedImage: oldImage}, want: "could not be restored"},
		"denied placeholder": {scenario: scenario{method: Replace, deniedImage: pauseImage}, want: "denied.*--skip-placeholders=stop$"},
		"full node":          {scenario: scenario{method: Replace, replicas: 2, guaranteed: true, fullNode: true}, want: "Deferred.*--skip-placeholders=pull,drain"},
		"critical pod":       {scenario: scenario{method: Restart, guaranteed: true}, modify: critical, want: "--allow-preemption.*--skip-placeholders=pull"},
		"critical pod, preemption allowed": {
			scenario: scenario{method: Restart, guaranteed: true}, modify: critical, request: func(r *Request) { r.AllowPreemption = true },
		},
		"old container has never started":     {scenario: scenario{method: Restart, oldNeverStarts: true}},
		"own addition resets minReadySeconds": {scenario: scenario{method: Overlap, upstream: true, hasProbe: true, minReadySeconds: 15}},
		"old container crashes":               {scenario: scenario{method: Restart, oldCrashes: true}},
		"exit restarts all containers": {
			scenario: scenario{method: Restart}, want: "RestartAllContainers",
			modify: func(pod *v1.Pod) {
				pod.Spec.Containers[0].RestartPolicyRules = []v1.ContainerRestartRule{{Action: v1.ContainerRestartRuleActionRestartAllContainers}}
			},
		},
		"critical pod without requests": {scenario: scenario{method: Restart}, modify: critical},
	} {
		t.Run(name, func(t *testing.T) {
			j := newTestJudge(t, tc.scenario)
			if tc.modify != nil {
				tc.modify(j.nodes[0].pod)
			}
			j.modifyRequest = tc.request
			status := j.run()
			p := status.Pods[0]
			if isSkipped := tc.want != ""; isSkipped != (p.State == Skipped) || isSkipped != (status.Err != nil) || !regexp.MustCompile(tc.want).MatchString(p.Message) {
				t.Errorf("got %s: %s, and the error %v; want %q", p.State, p.Message, status.Err, tc.want)
			}
			if len(j.violations) > 0 {
				t.Error(j.violations)
			}
		})
	}
}

func TestHighestOrdinalIsFirst(t *testing.T) {
	j := newTestJudge(t, scenario{method: Restart, replicas: 11, interruptAt: warmUpSeconds + 25})
	j.run()
	for i, n := range j.nodes {
		// The interruption leaves time for web-10, and maybe for web-9.
		if i == 9 {
			continue
		}
		if wantNew := i == 10; j.hasNew(n.pod) != wantNew {
			t.Errorf("pod %s has %s", n.pod.Name, proxiesOf(n.pod)[0].Image)
		}
	}
}

func TestPrimaryIsLast(t *testing.T) {
	j := newTestJudge(t, scenario{method: Restart, replicas: 2, hasPrimaryService: true})
	j.nodes[0].isPrimary, j.nodes[1].isPrimary = false, true
	j.wait()
	j.image = crashImage
	j.run()
	if j.nodes[0].pod.Generation == 1 || j.nodes[1].pod.Generation > 1 {
		t.Error("the bad version has reached the primary, or not the replica")
	}
}

// A user who can only patch pods must not be able to make swap add or remove a container.
func TestForgedRecord(t *testing.T) {
	for name, forge := range map[string]func(*record){
		"other definition": func(r *record) { r.Old.Command = []string{"evil"} },
		"other container":  func(r *record) { r.Old.Name = "app" },
		"other method":     func(r *record) { r.Method, r.Old.Command = Restart, []string{"evil"} },
		"exemption":        func(r *record) { r.Exempt = true },
	} {
		states := map[State]bool{}
		for kill := range 20 {
			j := newTestJudge(t, scenario{method: Replace, kills: []int{kill}})
			j.run()
			pod := j.nodes[0].pod
			r := readRecord(pod)
			if r == nil {
				continue
			}
			states[r.State] = true
			forge(r)
			r.Failure = "forged"
			data, _ := json.Marshal(r)
			pod.Annotations[recordAnnotation] = string(data)
			j.run()
			pod = j.nodes[0].pod
			isForged := func(c v1.Container) bool { return slices.Contains(c.Command, "evil") }
			if slices.ContainsFunc(pod.Spec.Containers, isForged) || find(pod, "app") == nil || dynamiccontainers.HasReadinessExemption(pod, pod.Spec.Containers[0].Name) {
				t.Errorf("%s, kill %d: got %v", name, kill, pod.Spec.Containers)
			}
		}
		if len(states) != 4 {
			t.Errorf("got the states %v, want those of an upgrade without a drain", states)
		}
	}
}

// killIn runs the command until the first pod is in the state.
func killIn(t *testing.T, s scenario, state State) *judge {
	for kill := range 30 {
		s.kills = []int{kill}
		j := newTestJudge(t, s)
		j.run()
		if r := readRecord(j.nodes[len(j.nodes)-1].pod); r != nil && r.State == state {
			return j
		}
	}
	t.Fatalf("the pod was never in the state %s", state)
	return nil
}

// The new container keeps its marker, so the record of its upgrade stays authentic.
func TestReplayedRecord(t *testing.T) {
	for _, state := range []State{Stopping, RollbackStopping, Verifying} {
		j := killIn(t, scenario{method: Replace}, Verifying)
		r := readRecord(j.nodes[0].pod)
		j.run()
		r.State, r.Failure, r.Stopped = state, map[bool]string{true: "forged"}[state == RollbackStopping], "gone"
		data, _ := json.Marshal(r)
		j.nodes[0].pod.Annotations[recordAnnotation] = string(data)
		j.nodes[0].broken = true
		j.modifyRequest = func(r *Request) { r.Method, r.Old, r.New, r.Define = Restart, "app", "app", func(*v1.Container) {} }
		j.run()
		if proxies := proxiesOf(j.nodes[0].pod); len(proxies) != 1 || proxies[0].Image != goodImage {
			t.Errorf("%s: got %v", state, proxies)
		}
	}
}

func TestDeletedRecord(t *testing.T) {
	j := killIn(t, scenario{method: Replace}, Stopping)
	delete(j.nodes[0].pod.Annotations, recordAnnotation)
	if status := j.run(); status.Err != nil || !j.hasNew(j.nodes[0].pod) {
		t.Errorf("got the error %v and %v", status.Err, j.nodes[0].pod.Spec.Containers)
	}
}

func TestImageIsRevertedByHand(t *testing.T) {
	j := killIn(t, scenario{method: Restart}, Verifying)
	for range 5 {
		j.wait()
	}
	reverted := j.nodes[0].pod.DeepCopy()
	reverted.Spec.Containers[0].Image = oldImage
	j.write(j.nodes[0], reverted)
	for range 5 {
		j.wait()
	}
	if status := j.run(); status.Err != nil || !j.hasNew(j.nodes[0].pod) {
		t.Errorf("got the error %v and %v", status.Err, proxiesOf(j.nodes[0].pod))
	}
}

// Two commands that begin at once, each for one pod, share the pods' budget.
func TestConcurrentCommands(t *testing.T) {
	j := newTestJudge(t, scenario{method: Restart, replicas: 2, minAvailable: 1})
	j.maxConcurrency = 2
	statuses, results := make([]Status, 2), make([]*result, 2)
	for ; !statuses[0].Done || !statuses[1].Done; j.wait() {
		steps := make([]*step, 2)
		for i := range steps {
			statuses[i], steps[i] = plan(j.request(), statuses[i], &observation{
				now: j.now(), pods: []*v1.Pod{j.nodes[i].pod}, neighbors: []*v1.Pod{j.nodes[1-i].pod}, budgets: j.budgets, slices: j.slices, result: results[i],
			})
		}
		for i, next := range steps {
			results[i] = nil
			if next != nil {
				j.shortage = j.describeShortage()
				results[i] = j.perform(next, false)
			}
		}
		if len(j.violations) > 0 || j.seconds > 200 {
			t.Fatal("violations or a livelock:", j.violations)
		}
	}
	if statuses[0].Err != nil || statuses[1].Err != nil {
		t.Error(statuses[0].Err, statuses[1].Err)
	}
}

// A command that waits for its pod to be Ready must leave the next command's upgrade alone.
func TestNextCommandBegins(t *testing.T) {
	j := killIn(t, scenario{method: Restart}, Verifying)
	pod := j.nodes[0].pod
	earlier := &Request{Method: Restart, Old: "app", New: "app", MaxConcurrency: 1}
	last := Status{Pods: []Progress{{Pod: pod, State: Returning, lastRecord: &record{Failure: "failure"}}}}
	if status, next := plan(earlier, last, &observation{now: j.now(), pods: []*v1.Pod{pod}}); next != nil || !status.Done {
		t.Errorf("got the status %+v and a step: %t", status.Pods[0].State, next != nil)
	}
}

func TestAliases(t *testing.T) {
	for _, name := range []string{"proxy", "proxy-swap-12345", strings.Repeat("a", 63)} {
		alias := generateName(&v1.Pod{}, aliasPrefix(name))
		if !isNamed(alias, name) || len(alias) > 63 || strings.Count(alias, "-swap-") != 1 {
			t.Errorf("got the alias %s for %s", alias, name)
		}
		if isNamed("proxy-https", name) {
			t.Errorf("proxy-https counts as an alias of %s", name)
		}
	}
}

func TestCopyAs(t *testing.T) {
	limitOf := func(container string) v1.EnvVar {
		return v1.EnvVar{ValueFrom: &v1.EnvVarSource{ResourceFieldRef: &v1.ResourceFieldSelector{ContainerName: container}}}
	}
	old := &v1.Container{Name: "old", Env: []v1.EnvVar{{Value: "old"}, limitOf("old"), {Name: markerVariable}, limitOf("main")}}
	before := old.DeepCopy()
	want := &v1.Container{Name: "new", Env: []v1.EnvVar{{Value: "old"}, limitOf("new"), limitOf("main")}}
	if diff := cmp.Diff([]*v1.Container{want, before}, []*v1.Container{copyAs("new", old), old}); diff != "" {
		t.Errorf("unexpected copy and original (-want +got):\n%s", diff)
	}
}

func TestVerificationTimes(t *testing.T) {
	probe := &v1.Probe{InitialDelaySeconds: 100, PeriodSeconds: 10, TimeoutSeconds: 1, FailureThreshold: 3}
	pod := &v1.Pod{Spec: v1.PodSpec{TerminationGracePeriodSeconds: new(int64(600)), Containers: []v1.Container{
		{Name: "none"}, {Name: "readiness", ReadinessProbe: probe}, {Name: "liveness", LivenessProbe: probe},
	}}}
	for _, tc := range []struct {
		// The first name is that of the new container.
		names                    string
		flag, minReady           time.Duration
		wantProbing, wantServing time.Duration
	}{
		{names: "none", wantProbing: 3, wantServing: 10},
		{names: "none readiness", wantProbing: 34, wantServing: 10},
		{names: "none liveness", wantProbing: 3, wantServing: 34},
		{names: "liveness", wantProbing: 3, wantServing: 134},
		{names: "none liveness", minReady: 60, wantProbing: 3, wantServing: 60},
		{names: "liveness readiness", flag: 5, minReady: 60, wantProbing: 34, wantServing: 5},
	} {
		u := &upgrade{request: &Request{MinReady: tc.flag * time.Second}, rollout: &rollout{observed: &observation{}}}
		u.rollout.observed.workload.MinReady = tc.minReady * time.Second
		names := strings.Fields(tc.names)
		probing, serving := readinessTime(pod, names[0], names[1:]), u.servingTime(pod, names[0], names[1:])
		if probing != tc.wantProbing*time.Second || serving != tc.wantServing*time.Second {
			t.Errorf("%+v: got %v and %v", tc, probing, serving)
		}
	}
}

func TestDependentLiveness(t *testing.T) {
	probe := func(port int32) *v1.Probe {
		return &v1.Probe{PeriodSeconds: 10, FailureThreshold: 3, HTTPGet: &v1.HTTPGetAction{Port: intstr.FromInt32(port)}}
	}
	for name, tc := range map[string]struct {
		sidecar v1.Container
		port    int32
		want    time.Duration
	}{
		"declared port":            {sidecar: v1.Container{Ports: []v1.ContainerPort{{ContainerPort: 80}}}, port: 80, want: 15 * time.Second},
		"probed port":              {sidecar: v1.Container{LivenessProbe: probe(80)}, port: 80, want: 15 * time.Second},
		"other port":               {sidecar: v1.Container{LivenessProbe: probe(80)}, port: 81},
		"Istio":                    {sidecar: v1.Container{Name: "istio-proxy"}, port: 15020, want: 15 * time.Second},
		"another sidecar in Istio": {sidecar: v1.Container{Name: "exporter"}, port: 15020},
	} {
		pod := &v1.Pod{Spec: v1.PodSpec{Containers: []v1.Container{{Name: "app", LivenessProbe: probe(tc.port)}, {Name: "istio-proxy"}}}}
		if _, got := dependentLiveness(pod, &tc.sidecar); got != tc.want {
			t.Errorf("%s: got %v, want %v", name, got, tc.want)
		}
	}
}

func TestBudgetThatNeverAllowsADisruption(t *testing.T) {
	j := newTestJudge(t, scenario{method: Restart, replicas: 2, minAvailable: 2})
	if err := j.run().Err; err == nil || !strings.Contains(err.Error(), "--ignore-budgets") || j.seconds > warmUpSeconds+3 {
		t.Errorf("got the error %v after %ds", err, j.seconds-warmUpSeconds)
	}
	// The judge must ignore the budget too.
	budgets := j.budgets
	j.minAvailable, j.modifyRequest = 0, func(r *Request) { r.IgnoreBudgets = true }
	if err := j.run().Err; err != nil || len(budgets) != 1 || len(j.budgets) != 1 {
		t.Errorf("got the error %v and the budgets %v", err, j.budgets)
	}
}

func TestTakeover(t *testing.T) {
	for _, state := range []State{Preparing, Draining, Stopping, Starting, Probing, Verifying} {
		j := killIn(t, scenario{method: Replace, replicas: 2}, state)
		j.image, j.kills, j.changesMind = retagImage, nil, true
		if status := j.run(); !isRejected(status) {
			t.Errorf("%s: with a live lease, got the error %v", state, status.Err)
		}
		for range lease / time.Second {
			j.wait()
		}
		if err := j.run().Err; err != nil || len(j.violations) > 0 {
			t.Errorf("%s: got the error %v and the violations %v", state, err, j.violations)
		}
	}
}

func TestTakeoverProtectsAvailability(t *testing.T) {
	j := newTestJudge(t, scenario{method: Restart, replicas: 2, minAvailable: 1, minReadyFlag: 100})
	// Each pod has a command of its own, which is killed while the pod serves.
	for _, n := range j.nodes {
		var status Status
		observed := &observation{}
		for r := readRecord(n.pod); r == nil || r.State != Verifying; r = readRecord(n.pod) {
			var next *step
			observed.now, observed.pods = j.now(), []*v1.Pod{n.pod}
			status, next = plan(j.request(), status, observed)
			observed.result = nil
			if next != nil {
				observed.result = j.perform(next, false)
			}
			j.wait()
		}
	}
	for range 2 * lease / time.Second {
		j.wait()
	}
	j.violations, j.image, j.minReadyFlag = nil, retagImage, 0
	clear(j.outages)
	if err := j.run().Err; err != nil || j.outages["web"] > 0 {
		t.Errorf("got the error %v, and an outage of %ds", err, j.outages["web"])
	}
}

// The containers of a Job can complete during the verification.
func TestCompletedWork(t *testing.T) {
	for _, names := range [][]string{{"app"}, {"app", "proxy2"}} {
		j := killIn(t, scenario{method: Replace, neverRestarts: true}, Verifying)
		for _, name := range names {
			j.nodes[0].process(name).isDone = true
		}
		// The model knows no phase Succeeded, and expects every pod to serve.
		j.disturbed, j.kills, j.wasReady[j.nodes[0]], j.readyBefore[j.nodes[0]] = true, nil, false, nil
		if status := j.run(); status.Err != nil || !j.hasNew(j.nodes[0].pod) || len(placeholdersOf(j.nodes[0].pod)) > 0 {
			t.Errorf("%v: got the error %v and the containers %v", names, status.Err, describeContainers(j.nodes[0].pod))
		}
	}
}

// A restored container has the same marker as the new one had.
func TestRecordIsReplayedAfterARollback(t *testing.T) {
	j := killIn(t, scenario{method: Replace}, Verifying)
	r := readRecord(j.nodes[0].pod)
	for _, failure := range []string{"forged", ""} {
		r.Failure, r.Attempts = failure, nil
		data, _ := json.Marshal(r)
		j.nodes[0].pod.Annotations[recordAnnotation] = string(data)
		if j.run().Err == nil && !j.hasNew(j.nodes[0].pod) {
			t.Errorf("the command succeeds with the containers %v", describeContainers(j.nodes[0].pod))
		}
	}
}

func TestDeletedPod(t *testing.T) {
	for name, labels := range map[string]map[string]string{"only pod": nil, "LeaderWorkerSet": {"leaderworkerset.sigs.k8s.io/name": "set"}} {
		j := newTestJudge(t, scenario{method: Restart, replicas: 1 + len(labels)})
		for _, n := range j.nodes {
			n.pod.Labels = labels
		}
		last := Status{hasUpdated: true, Pods: []Progress{{Pod: j.nodes[0].pod, State: Verifying}}}
		observed := &observation{now: j.now()}
		for _, n := range j.nodes[1:] {
			observed.pods = append(observed.pods, n.pod)
		}
		if status, _ := plan(j.request(), last, observed); status.Err == nil || !strings.Contains(status.Err.Error(), "was deleted") {
			t.Errorf("%s: got the error %v", name, status.Err)
		}
	}
}

func TestLateSecret(t *testing.T) {
	for _, s := range []scenario{{method: Overlap}, {method: Replace}, {method: Restart}, {method: Restart, native: true}} {
		for seconds, wantState := range map[int]State{1: Upgraded, 12: Upgraded, 16: Failed} {
			s.secretSeconds = seconds
			j := newTestJudge(t, s)
			p := j.run().Pods[0]
			namesCause := strings.Contains(p.Message, "CreateContainerConfigError")
			if p.State != wantState || namesCause != (wantState == Failed) || len(j.violations) > 0 {
				t.Errorf("%s with a Secret after %ds: got %s: %s, and the violations %q", s.method, seconds, p.State, p.Message, j.violations)
			}
		}
	}
}

func TestDrainForABudget(t *testing.T) {
	for name, tc := range map[string]struct {
		scenario      scenario
		ignoreBudgets bool
		wantDrains    int
	}{
		"Restart":                  {scenario: scenario{method: Restart, minAvailable: 1}, wantDrains: 2},
		"Replace":                  {scenario: scenario{method: Replace, minAvailable: 1}, wantDrains: 2},
		"--ignore-budgets":         {scenario: scenario{method: Restart, minAvailable: 1}, ignoreBudgets: true, wantDrains: 2},
		"publishNotReadyAddresses": {scenario: scenario{method: Restart, minAvailable: 1, hasPeerServices: true}, wantDrains: 2},
		"Overlap":                  {scenario: scenario{method: Overlap, minAvailable: 1}},
		"no budget":                {scenario: scenario{method: Restart}},
		"only DNS names":           {scenario: scenario{method: Restart, minAvailable: 1, hasHeadlessService: true}},
		"primary":                  {scenario: scenario{method: Restart, minAvailable: 1, hasPrimaryService: true}, wantDrains: 1},
	} {
		s := tc.scenario
		s.image, s.replicas, s.maxConcurrency = goodImage, 2, 1
		j := newJudge(t, &s, rand.New(rand.NewPCG(0, 0)))
		j.modifyRequest = func(r *Request) { r.IgnoreBudgets = tc.ignoreBudgets }
		if err := j.run().Err; err != nil || j.drains != tc.wantDrains || len(j.violations) > 0 {
			t.Errorf("%s: got %d drains, want %d; got the error %v and the violations %q", name, j.drains, tc.wantDrains, err, j.violations)
		}
	}
}
