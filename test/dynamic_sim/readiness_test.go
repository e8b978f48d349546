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
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/component-helpers/podcontainers"
	podutil "k8s.io/kubernetes/pkg/api/v1/pod"
)

// The rules in this file say which containers count for pod readiness. expectPodState checks that
// the Ready condition follows those containers.

// After a restart, the kubelet briefly reports a container that started in the last 10 seconds as
// ready, whatever its probes return.
const readyAfterKubeletRestart exemption = "ready-after-kubelet-restart"

func updateExemptions(pod *v1.Pod, s step) {
	for _, name := range s.Exempt {
		metav1.SetMetaDataAnnotation(&pod.ObjectMeta, podcontainers.ReadinessExemptAnnotationPrefix+name, "true")
	}
	for _, name := range s.Unexempt {
		delete(pod.Annotations, podcontainers.ReadinessExemptAnnotationPrefix+name)
	}
}

// addExemptions exempts most added containers of the trace. It also drops some exemptions, alone or
// together with a removal, and sets some too late.
func (g *generator) addExemptions() {
	steps := g.trace.Steps
	names := map[string][]string{}
	g.trace.Steps = nil
	for _, s := range steps {
		if s.isRemoval() {
			s.Unexempt = g.some(names[s.Pod])
		}
		for _, c := range s.Containers {
			names[s.Pod] = append(names[s.Pod], c.Name)
			if s.isAdditionOrRemoval() && g.IntN(4) > 0 {
				s.Exempt = append(s.Exempt, c.Name)
			}
		}
		g.trace.Steps = append(g.trace.Steps, s)
		if annotate := (step{At: s.At, Op: "annotate", Pod: s.Pod}); s.Pod != "" && g.IntN(10) == 0 {
			*oneOf(g, &annotate.Exempt, &annotate.Unexempt) = g.some(names[s.Pod])
			g.trace.Steps = append(g.trace.Steps, annotate)
		}
	}
}

func isAnnotated(pod *v1.Pod, name string) bool {
	return podcontainers.HasReadinessExemption(pod.Annotations, name)
}

// checkExemptions checks the exemptions in a new allocation. old is the previous one, or nil.
func (k *checker) checkExemptions(p *podHistory, old *v1.Pod) {
	allocated := p.allocated()
	// Later versions are still pending, and must have no effect.
	versions := p.versions
	for len(versions) > 0 && !sameAllocation(versions[len(versions)-1], allocated) {
		versions = versions[:len(versions)-1]
	}
	for i := range allocated.Spec.Containers {
		id := specID(&allocated.Spec.Containers[i])
		s := p.specs[id]
		// A container can get an exemption only with its addition.
		isAddition := old != nil && findSpec(old, id) == nil
		mayBeExempt := s.exempt || isAddition
		s.exempt = isAnnotated(allocated, s.Name)
		wasRequested := slices.ContainsFunc(versions, func(v *v1.Pod) bool { return findSpec(v, id) != nil && isAnnotated(v, s.Name) == s.exempt })
		switch {
		case s.exempt && (!mayBeExempt || !wasRequested):
			k.report(p.name, "Readiness/ExemptedLate", "%s is exempt, but was not added with an exemption", s.Name)
		case !s.exempt && mayBeExempt && !wasRequested:
			k.report(p.name, "Readiness/ExemptionLost", "%s is not exempt, but no allocated update has dropped its exemption", s.Name)
		}
	}
}

// expectExemptionDropped checks that an exemption ends with its annotation.
func (k *checker) expectExemptionDropped(p *podHistory, s *specHistory) {
	if s.exempt && !isAnnotated(p.pod, s.Name) && sameAllocation(p.pod, p.allocated()) {
		k.expectPromptly(p, "Readiness/ExemptionKept", "the end of the exemption of "+s.Name, 0)
	}
}

// checkReadiness checks a status that the API server has just stored.
func (k *checker) checkReadiness(p *podHistory) {
	for _, conditionType := range []v1.PodConditionType{v1.PodReady, v1.ContainersReady} {
		_, condition := podutil.GetPodCondition(&p.pod.Status, conditionType)
		if condition == nil {
			continue
		}
		// The message lists the containers that make the condition false.
		for _, name := range strings.FieldsFunc(condition.Message, func(r rune) bool { return strings.ContainsRune(" [],", r) }) {
			versions := slices.DeleteFunc(slices.Clone(p.versions), func(v *v1.Pod) bool { return podcontainers.Find(v.Spec.Containers, name) == nil })
			if len(versions) > 0 && !slices.ContainsFunc(versions, func(v *v1.Pod) bool { return !isAnnotated(v, name) }) {
				k.report(p.name, "Readiness/ExemptContainerCounts", "%s has always been exempt, but %s has the message %q", name, conditionType, condition.Message)
			}
		}
	}
	if !p.isDynamic() {
		return
	}
	for _, s := range p.specs {
		a := s.last()
		if a == nil || !a.knownUnready {
			continue
		}
		if status := p.status(a); status != nil && status.Ready {
			k.report(p.name, "Readiness/ReadyAfterKubeletRestart", "%s is ready, but its readiness probe has failed since before the kubelet started", a.id)
		}
	}
}
