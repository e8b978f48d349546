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
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
)

// newTaskJudge returns a judge whose pod restarts no container.
func newTaskJudge(t *testing.T, s scenario) *judge {
	s.image, s.replicas, s.maxConcurrency, s.neverRestarts = goodImage, 1, 1, true
	return newJudge(t, &s, rand.New(rand.NewPCG(0, 0)))
}

// completeIn kills the command in the state, and then lets the named container exit with 0.
func completeIn(t *testing.T, s scenario, state State, name string) *judge {
	t.Helper()
	for kill := range 30 {
		s.kills = []int{kill}
		j := newTaskJudge(t, s)
		j.run()
		if r := readRecord(j.nodes[0].pod); r != nil && r.State == state {
			j.completeTask(name)
			return j
		}
	}
	t.Fatalf("the pod was never in the state %s", state)
	return nil
}

func (j *judge) completeTask(name string) {
	n := j.nodes[0]
	for statusOf(n.pod, name).State.Terminated == nil {
		if p := n.process(name); p != nil {
			p.isDone = true
		}
		j.advance()
	}
	// The judge expects a pod to become Ready again.
	j.disturbed, j.kills, j.wasReady[n], j.readyBefore[n] = true, nil, false, nil
}

// expectTask checks the command's result, and that the pod has only the named task, which has
// completed and has run once.
func (j *judge) expectTask(status Status, wantState State, wantMessage, name string) {
	j.t.Helper()
	p, n := status.Pods[0], j.nodes[0]
	expectMatch(j.t, p.Message, wantMessage)
	if p.State != wantState || (status.Err != nil) != (wantState == Skipped) {
		j.t.Errorf("got the state %s and the error %v, want %s", p.State, status.Err, wantState)
	}
	tasks := proxiesOf(n.pod)
	if len(tasks) != 1 || tasks[0].Name != name || !hasSucceeded(n.pod, &tasks[0]) || len(placeholdersOf(n.pod))+len(leftovers(n.pod)) > 0 {
		j.t.Errorf("got the containers %v and the annotations %v, want only the completed task %s", describeContainers(n.pod), leftovers(n.pod), name)
	}
}

func TestOldTaskHasCompleted(t *testing.T) {
	const want = "^container proxy has completed.*kubectl dynamic add$"
	for _, method := range []Method{Replace, Overlap} {
		t.Run(string(method)+" before the command", func(t *testing.T) {
			j := newTaskJudge(t, scenario{method: method})
			j.completeTask("proxy")
			j.expectTask(j.run(), Skipped, want, "proxy")
			if j.nodes[0].pod.Generation != 1 {
				t.Error("the pod was changed")
			}
		})
		t.Run(string(method)+" before it is stopped", func(t *testing.T) {
			j := completeIn(t, scenario{method: method}, Preparing, "proxy")
			began := j.seconds
			j.expectTask(j.run(), Skipped, want, "proxy")
			if waited := time.Duration(j.seconds-began) * time.Second; waited >= j.request().Timeout {
				t.Errorf("the command has waited %v of virtual time for a pod that cannot become Ready", waited)
			}
		})
	}
}

func TestNewTaskCompletes(t *testing.T) {
	for name, tc := range map[string]struct {
		method Method
		state  State
	}{
		"Replace, before it is ready":      {Replace, Starting},
		"Replace, during the verification": {Replace, Verifying},
		"Overlap, while the old one stops": {Overlap, Stopping},
		"Overlap, during the verification": {Overlap, Verifying},
	} {
		t.Run(name, func(t *testing.T) {
			j := completeIn(t, scenario{method: tc.method}, tc.state, "proxy2")
			j.expectTask(j.run(), Upgraded, "replaced by proxy2", "proxy2")
			j.violations = nil // The judge wants the new container to stay ready.
			j.expectTask(j.run(), Unchanged, "proxy2 unchanged", "proxy2")
		})
	}

	t.Run("another command takes over", func(t *testing.T) {
		j := completeIn(t, scenario{method: Replace}, Verifying, "proxy2")
		for range lease / time.Second {
			j.advance()
		}
		j.image = retagImage
		j.expectTask(j.run(), Skipped, "container proxy2 is not the requested one", "proxy2")
	})

	t.Run("a Service needs the container", func(t *testing.T) {
		j := completeIn(t, scenario{method: Replace, hasService: true}, Verifying, "proxy2")
		expectMatch(t, j.run().Pods[0].Message, "exit code is 0.*rolled back to container proxy")
	})
}

func TestTaskWarning(t *testing.T) {
	const want = "a rollback runs container proxy again"
	rule := func(operator v1.ContainerRestartRuleOnExitCodesOperator, code int32) []v1.ContainerRestartRule {
		codes := &v1.ContainerRestartRuleOnExitCodes{Operator: operator, Values: []int32{code}}
		return []v1.ContainerRestartRule{{Action: v1.ContainerRestartRuleActionRestart, ExitCodes: codes}}
	}
	for name, tc := range map[string]struct {
		method Method
		policy v1.ContainerRestartPolicy
		rules  []v1.ContainerRestartRule
		want   string
	}{
		"Never":                   {method: Replace, policy: "Never", want: want},
		"OnFailure":               {method: Replace, policy: "OnFailure", want: want},
		"Overlap":                 {method: Overlap, policy: "Never", want: want},
		"Always":                  {method: Replace, policy: "Always"},
		"restart after 0":         {method: Replace, policy: "Never", rules: rule("In", 0)},
		"restart after 1":         {method: Replace, policy: "Never", rules: rule("In", 1), want: want},
		"restart unless it was 0": {method: Replace, policy: "Never", rules: rule("NotIn", 0), want: want},
		"restart unless it was 1": {method: Replace, policy: "Never", rules: rule("NotIn", 1)},
	} {
		t.Run(name, func(t *testing.T) {
			j := newTaskJudge(t, scenario{method: tc.method})
			j.modifyRequest = func(r *Request) {
				r.DryRun = true
				r.Define = func(c *v1.Container) { c.RestartPolicy, c.RestartPolicyRules = &tc.policy, tc.rules }
			}
			expectMatch(t, strings.Join(j.run().Warnings, "\n"), tc.want)
		})
	}
}
