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

package dynamiccontainers

import (
	"testing"

	v1 "k8s.io/api/core/v1"
)

func TestHasCompleted(t *testing.T) {
	rule := func(operator v1.ContainerRestartRuleOnExitCodesOperator, code int32) []v1.ContainerRestartRule {
		codes := &v1.ContainerRestartRuleOnExitCodes{Operator: operator, Values: []int32{code}}
		return []v1.ContainerRestartRule{{Action: v1.ContainerRestartRuleActionRestart, ExitCodes: codes}}
	}
	for name, tc := range map[string]struct {
		podPolicy v1.RestartPolicy
		policy    v1.ContainerRestartPolicy
		rules     []v1.ContainerRestartRule
		// want has the results for the exit codes 0 and 1.
		want [2]bool
	}{
		"Always":                 {podPolicy: "Always"},
		"OnFailure":              {podPolicy: "OnFailure", want: [2]bool{true, false}},
		"Never":                  {podPolicy: "Never", want: [2]bool{true, true}},
		"own Never":              {podPolicy: "Always", policy: "Never", want: [2]bool{true, true}},
		"own Always":             {podPolicy: "Never", policy: "Always"},
		"restart after 0":        {policy: "Never", rules: rule("In", 0), want: [2]bool{false, true}},
		"restart unless 0":       {policy: "Never", rules: rule("NotIn", 0), want: [2]bool{true, false}},
		"rule for another code":  {policy: "Never", rules: rule("In", 42), want: [2]bool{true, true}},
		"policy after the rules": {policy: "OnFailure", rules: rule("In", 42), want: [2]bool{true, false}},
	} {
		for code, want := range tc.want {
			pod := withStatus(v1.ContainerState{Terminated: &v1.ContainerStateTerminated{ExitCode: int32(code)}})
			pod.Spec.RestartPolicy = tc.podPolicy
			c := FindContainer(pod.Spec.Containers, "w")
			if tc.policy != "" {
				c.RestartPolicy, c.RestartPolicyRules = &tc.policy, tc.rules
			}
			if got := HasCompleted(pod, c); got != want {
				t.Errorf("%s, exit code %d: got %t", name, code, got)
			}
			// The rule for a pod must agree with the rule for its only container.
			pod.Spec.Containers = []v1.Container{*c}
			if got := hasWorkloadCompleted(pod); got != want {
				t.Errorf("%s, exit code %d: got %t for the workload", name, code, got)
			}
			if FindStatus(pod, "w").State = running; HasCompleted(pod, c) {
				t.Errorf("%s: a running container has completed", name)
			}
		}
	}
}
