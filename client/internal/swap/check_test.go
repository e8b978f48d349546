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
		"Job that counts restarts": {
			scenario: scenario{method: Restart, native: true}, want: "backoffLimit of Job job",
			modify: func(pod *v1.Pod) {
				pod.Spec.RestartPolicy = v1.RestartPolicyOnFailure
				pod.OwnerReferences = []metav1.OwnerReference{{Kind: "Job", Name: "job", Controller: new(true)}}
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
		if j.hasNew(n.pod) && i < 9 || !j.hasNew(n.pod) && i == 10 {
			t.Errorf("pod %s has %s", n.pod.Name, proxiesOf(n.pod)[0].Image)
		}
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
		phases := map[phase]bool{}
		for kill := range 20 {
			j := newTestJudge(t, scenario{method: Replace, kills: []int{kill}})
			j.run()
			pod := j.nodes[0].pod
			r := readRecord(pod)
			if r == nil {
				continue
			}
			phases[r.Phase] = true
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
		if len(phases) != 3 {
			t.Errorf("got the phases %v, want all but Draining", phases)
		}
	}
}

func TestAliases(t *testing.T) {
	for _, name := range []string{"proxy", "proxy-swap-12345", strings.Repeat("a", 63)} {
		alias := generateName(&v1.Pod{}, aliasPrefix(name))
		if !isNamed(alias, name) || len(alias) > 63 || strings.Count(alias, "-swap-") != 1 || isNamed("proxy-https", name) {
			t.Errorf("got the alias %s for %s", alias, name)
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

func TestProbeWindow(t *testing.T) {
	probe := &v1.Probe{PeriodSeconds: 10, TimeoutSeconds: 1, FailureThreshold: 3}
	delayed := &v1.Probe{InitialDelaySeconds: 100, PeriodSeconds: 10, TimeoutSeconds: 1, FailureThreshold: 3}
	pod := &v1.Pod{Spec: v1.PodSpec{TerminationGracePeriodSeconds: new(int64(30)), Containers: []v1.Container{
		{Name: "none"}, {Name: "readiness", ReadinessProbe: probe}, {Name: "liveness", LivenessProbe: delayed},
	}}}
	for names, want := range map[string]time.Duration{"none": 3, "readiness none": 34, "liveness none": 64, "liveness": 164} {
		if got := probeWindow(pod, strings.Fields(names)); got != want*time.Second {
			t.Errorf("%s: got %v, want %ds", names, got, want)
		}
	}
}
