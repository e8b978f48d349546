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
	"os"
	"slices"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/component-helpers/podcontainers"
	podutil "k8s.io/kubernetes/pkg/api/v1/pod"
)

// The rules in this file cover the removed containers that the user discards. All other containers
// must be retained, even if they reuse the name of a discarded one; see mustRetain.

func updateDiscards(pod *v1.Pod, s step) {
	for _, name := range s.Discard {
		// The API server would reject the whole update.
		if !hasContainer(pod, name) {
			metav1.SetMetaDataAnnotation(&pod.ObjectMeta, podcontainers.DiscardAnnotationPrefix+name, "true")
		}
	}
}

// addDiscards discards half of the removed containers with their removal, and some later. Each
// later update also makes the API server drop the stale annotations.
func (g *generator) addDiscards() {
	steps := g.trace.Steps
	removed := map[string][]string{}
	g.trace.Steps = nil
	for _, s := range steps {
		if s.isRemoval() {
			removed[s.Pod] = append(removed[s.Pod], s.Names...)
			s.Discard = slices.DeleteFunc(slices.Clone(s.Names), func(string) bool { return g.IntN(2) == 0 })
		}
		g.trace.Steps = append(g.trace.Steps, s)
		if len(removed[s.Pod]) > 0 && g.IntN(4) == 0 {
			g.trace.Steps = append(g.trace.Steps, step{At: s.At, Op: "discard", Pod: s.Pod, Discard: g.some(removed[s.Pod])})
		}
	}
}

// noteDiscards records the containers that the user's step has discarded: for each name, the last
// container that had it. The stored annotations cannot show that, because one could be inherited.
func (p *podHistory) noteDiscards(s step) {
	for _, name := range s.Discard {
		if !hasContainer(p.pod, name) && podcontainers.IsDiscarded(p.pod.Annotations, name) {
			p.discarded.Insert(p.lastSpecID(name))
			if s.isRemoval() {
				p.discardedWithRemoval.Insert(p.lastSpecID(name))
			}
		}
	}
}

// lastSpecID returns the specID of the last regular container with the name that was in the spec.
func (p *podHistory) lastSpecID(name string) string {
	for _, version := range slices.Backward(p.versions) {
		if c := podcontainers.Find(version.Spec.Containers, name); c != nil {
			return specID(c)
		}
	}
	return ""
}

func (p *podHistory) isDiscarded(s *specHistory) bool {
	return p.discarded.Has(specID(s.Container))
}

// expectDiscard checks that a discarded container loses its status and its logs.
func (k *checker) expectDiscard(p *podHistory, s *specHistory) {
	if !p.isDiscarded(s) || s.running() != nil {
		return
	}
	// The status of a terminal pod is final.
	if podutil.IsPodTerminal(p.pod) || k.mayBeTerminating(p) {
		return
	}
	for _, a := range s.attempts {
		if p.status(a) != nil {
			k.expectEventually(p, "Discard/StatusKept", "the removal of the status of "+a.id)
		}
		if _, err := os.Stat(a.logPath()); err == nil && p.lastSpecID(s.Name) == specID(s.Container) && !hasContainer(p.pod, s.Name) {
			k.expectEventually(p, "Discard/LogsKept", "the deletion of the logs of "+a.id)
		}
	}
}

// checkDiscards checks a status that the API server has just stored.
func (k *checker) checkDiscards(p *podHistory) {
	for _, s := range p.specs {
		if !p.isDiscarded(s) || !s.removed {
			continue
		}
		hasStatus := slices.ContainsFunc(s.attempts, func(a *attempt) bool { return p.status(a) != nil })
		if hasStatus && s.statusDiscarded {
			k.report(p.name, "Discard/StatusReturned", "the status of %s was discarded, but has returned", s.Name)
		}
		// As documented, the kubelet may have dropped the status for the limit, before it saw a late
		// annotation. expectDiscard still applies.
		mayReturn := p.isAtRetentionLimit() && !p.discardedWithRemoval.Has(specID(s.Container))
		if podcontainers.FindStatus(p.pod, s.Name) == nil && !mayReturn {
			s.statusDiscarded = true
		}
	}
}

// isAtRetentionLimit returns true if the status shows that the kubelet may retain no more removed
// containers. A container that has exited counts even while its canceled start shows it as waiting.
func (p *podHistory) isAtRetentionLimit() bool {
	statuses := podcontainers.Statuses(p.pod, podcontainers.Removed, podcontainers.Removing)
	return len(slices.DeleteFunc(statuses, func(s *v1.ContainerStatus) bool { return s.State.Running != nil })) >= maxRetained
}
