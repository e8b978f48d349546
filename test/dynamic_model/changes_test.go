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

package dynamicmodel

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"strconv"
	"strings"
	"time"
)

const (
	// maxContainers is the container count at which steps stop adding containers to a pod. The
	// remove-crowd step ignores this limit.
	maxContainers = 12
	// bulkRemovalSize is the number of containers that remove-crowd removes in one update. It is more
	// than the containerd shim can stop concurrently.
	bulkRemovalSize = 50
)

// changes are the actions that are valid during any injected node failure. Each returns nil if it
// has nothing to do.
var changes = map[string]func(*machine, *rand.Rand, *pod) error{
	"add":          (*machine).add,
	"remove":       (*machine).remove,
	"swap":         (*machine).swap,
	"resize":       (*machine).resize,
	"change-image": (*machine).changeImage,
	"replace":      (*machine).replace,
	"change-all":   (*machine).changeAll,
	"in-parallel":  (*machine).changeInParallel,
	"labels":       (*machine).changeLabels,
	"ephemeral":    (*machine).addEphemeral,
}

// actions holds all actions by the name that .steps files use.
var actions = func() map[string]func(*machine, *rand.Rand, *pod) error {
	all := map[string]func(*machine, *rand.Rand, *pod) error{
		"remove-crowd":       (*machine).removeMany,
		"remove-served":      (*machine).removeServed,
		"restart-in-removal": (*machine).restartInRemoval,
		"replace-unseen":     (*machine).replaceUnreported,
		"too-much":           (*machine).exceedCapacity,
		"take-capacity":      (*machine).competeForCapacity,
		"swap-large":         (*machine).swapLarge,
		"end-pod":            (*machine).terminatePod,
		"kill-container":     (*machine).killContainer,
		"delete-container":   (*machine).deleteContainer,
		"stop-sandbox":       (*machine).stopSandbox,
		"fault":              (*machine).injectFailure,
		"rest":               (*machine).waitForConvergence,
	}
	maps.Copy(all, changes)
	return all
}()

// weights holds the relative probability of the actions whose weight is not 1. The fault action
// covers many kinds of failures. The other actions target timing windows of a second or less, which
// random steps rarely hit.
var weights = map[string]int{"fault": 3, "restart-in-removal": 3, "replace-unseen": 3, "remove-served": 3, "remove-crowd": 2}

func (m *machine) newContainer(name, behavior string) *container {
	m.lastTag++
	if name == "" {
		name = fmt.Sprintf("c%d", m.lastTag)
	}
	return &container{name: name, behavior: behavior, tag: strconv.Itoa(m.lastTag)}
}

// randomAdditions returns between 1 and limit additions, or none if the pod has maxContainers.
func (m *machine) randomAdditions(r *rand.Rand, p *pod, limit int) []edit {
	var additions []edit
	if len(p.current()) >= maxContainers {
		return nil
	}
	kinds := []string{"quick", "quick", "quick", "probed", "ignore-term", "hook", "hook", "slow-hook", "crash", "missing-image", "hanging-pull"}
	for range 1 + r.IntN(limit) {
		kind := kinds[r.IntN(len(kinds))]
		if p.inNewSandbox && !behaviors[kind].runs {
			kind = "quick"
		}
		c := m.newContainer("", kind)
		if r.IntN(3) == 0 {
			c.port = 8000 + int32(m.lastTag)
		}
		additions = append(additions, p.addition(c, c.spec(10+r.Int64N(20))))
	}
	return additions
}

// randomContainer returns a random regular container from the desired spec, or nil if there is no
// candidate. The pod's first container must never be removed, so it is a candidate only if
// includeFirst is true.
func (p *pod) randomContainer(r *rand.Rand, includeFirst bool) *container {
	containers := p.current()
	if !includeFirst {
		containers = containers[1:]
	}
	if len(containers) == 0 {
		return nil
	}
	return containers[r.IntN(len(containers))]
}

func (m *machine) add(r *rand.Rand, p *pod) error {
	return m.apply(p, "dynamic", m.randomAdditions(r, p, 3)...)
}

func (m *machine) remove(r *rand.Rand, p *pod) error {
	var removals []edit
	if c := p.randomContainer(r, false); c != nil {
		removals = append(removals, removal(c))
	}
	if r.IntN(4) == 0 {
		removals = nil
		for _, c := range p.current()[1:] {
			removals = append(removals, removal(c))
		}
	}
	return m.apply(p, "dynamic", removals...)
}

func (m *machine) swap(r *rand.Rand, p *pod) error {
	c := p.randomContainer(r, false)
	if c == nil {
		return nil
	}
	return m.apply(p, "dynamic", append(m.randomAdditions(r, p, 1), removal(c))...)
}

func (m *machine) resize(r *rand.Rand, p *pod) error {
	return m.apply(p, []string{"resize", "dynamic"}[r.IntN(2)], randomResize(r, p.randomContainer(r, true)))
}

func (m *machine) changeImage(r *rand.Rand, p *pod) error {
	return m.apply(p, "dynamic", randomImageChange(r, p.randomContainer(r, true)))
}

// randomEdits returns edits of every kind. Each edit targets a different container, so their order
// does not matter.
func (m *machine) randomEdits(r *rand.Rand, p *pod) []edit {
	edits := m.randomAdditions(r, p, 3)
	others := p.current()[1:]
	r.Shuffle(len(others), func(i, j int) { others[i], others[j] = others[j], others[i] })
	if len(others) > 0 {
		edits = append(edits, removal(others[0]))
	}
	if len(others) > 1 {
		edits = append(edits, randomResize(r, others[1]))
	}
	if len(others) > 2 {
		edits = append(edits, randomImageChange(r, others[2]))
	}
	return edits
}

func (m *machine) changeAll(r *rand.Rand, p *pod) error {
	return m.apply(p, "dynamic", m.randomEdits(r, p)...)
}

func (m *machine) changeInParallel(r *rand.Rand, p *pod) error {
	return m.applyInParallel(p, m.randomEdits(r, p))
}

// changeLabels changes the pod's labels, including the label that its Service selects on.
func (m *machine) changeLabels(r *rand.Rand, p *pod) error {
	labels := map[string]string{"number": strconv.Itoa(r.IntN(1000)), servedLabel: strconv.FormatBool(r.IntN(3) > 0)}
	subresources := [][]string{nil, {"dynamic"}}[r.IntN(2)]
	err := m.patch(p, map[string]any{"metadata": map[string]any{"labels": labels}}, subresources...)
	m.log(p, "change labels to %v through %v: %v", labels, subresources, err)
	return err
}

// replace adds a container, removes it, and adds a new container with the same name. The API server
// rejects the second addition while the pod has a status with that name.
func (m *machine) replace(r *rand.Rand, p *pod) error {
	if len(p.current()) >= maxContainers {
		return nil
	}
	c := m.newContainer("", []string{"quick", "ignore-term"}[r.IntN(2)])
	if err := m.apply(p, "dynamic", p.addition(c, c.spec(10))); err != nil {
		return err
	}
	time.Sleep(time.Duration(r.IntN(2)*r.IntN(1000)) * time.Millisecond)
	return m.reuseName(p, c)
}

// reuseName removes the container and tries to add a new container with the same name.
func (m *machine) reuseName(p *pod, c *container) error {
	if err := m.apply(p, "dynamic", removal(c)); err != nil {
		return err
	}
	replacement := m.newContainer(c.name, "quick")
	replacement.reusesName = true
	if err := m.apply(p, "dynamic", p.addition(replacement, replacement.spec(10))); err != nil && !strings.Contains(err.Error(), "use another name") {
		return err
	}
	return nil
}

// addStarted adds a container and waits until it has started. It returns nil if the pod has
// maxContainers.
func (m *machine) addStarted(p *pod, behavior string) (*container, error) {
	if len(p.current()) >= maxContainers {
		return nil, nil
	}
	c := m.newContainer("", behavior)
	if err := m.apply(p, "dynamic", p.addition(c, c.spec(10))); err != nil {
		return nil, err
	}
	return c, m.waitForJournal(p, c, func(j journal) bool { return j.started })
}

// replaceUnreported replaces a container with a new container of the same name before the first
// container's status reaches the API server.
func (m *machine) replaceUnreported(r *rand.Rand, p *pod) error {
	restore, err := m.inject((*machine).rejectStatuses)
	if err == nil {
		var c *container
		if c, err = m.addStarted(p, []string{"quick", "ignore-term"}[r.IntN(2)]); c != nil && err == nil {
			err = m.reuseName(p, c)
		}
	}
	if err := errors.Join(err, restore()); err != nil {
		return err
	}
	// Check the pod now, because the next step could hide a violation.
	return m.waitForConvergence(nil, p)
}

// removeServed removes the container that backs the pod's Service, which is the first container
// with a port.
func (m *machine) removeServed(_ *rand.Rand, p *pod) error {
	served := func() *container {
		for _, c := range p.spec.Containers {
			if len(c.Ports) > 0 {
				return p.find(c.Name)
			}
		}
		return nil
	}
	labels := map[string]string{servedLabel: "true"}
	if err := m.patch(p, map[string]any{"metadata": map[string]any{"labels": labels}}); err != nil {
		return err
	}
	// Remove containers that never become ready first. Removing one can make the pod ready, and that
	// transition would make the endpoint controllers resync the pod.
	for c := served(); c != nil && !behaviors[c.behavior].runs; c = served() {
		if err := m.apply(p, "dynamic", removal(c)); err != nil {
			return err
		}
	}
	if served() == nil {
		c := m.newContainer("", "quick")
		c.port = 8000 + int32(m.lastTag)
		if err := m.apply(p, "dynamic", p.addition(c, c.spec(10))); err != nil {
			return err
		}
	}
	if err := m.waitForConvergence(nil, p); err != nil {
		return err
	}
	// Let pending syncs finish. Any other sync of the pod would hide a missed endpoint update.
	time.Sleep(3 * time.Second)
	if err := m.apply(p, "dynamic", removal(served())); err != nil {
		return err
	}
	return m.waitForConvergence(nil, p)
}

// removeMany adds bulkRemovalSize containers and removes them in one update.
func (m *machine) removeMany(_ *rand.Rand, p *pod) error {
	var additions, removals []edit
	for range bulkRemovalSize {
		c := m.newContainer("", "quick")
		additions, removals = append(additions, p.addition(c, c.spec(5))), append(removals, removal(c))
	}
	for _, edits := range [][]edit{additions, removals} {
		if err := m.apply(p, "dynamic", edits...); err != nil {
			return err
		}
		if err := m.waitForConvergence(nil, p); err != nil {
			return err
		}
	}
	return nil
}
