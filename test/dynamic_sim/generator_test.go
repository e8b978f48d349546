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
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"
)

const (
	stepsPerTrace             = 100
	stepsPerDifferentialTrace = 6
	// One in differentialEvery seeds has a differential trace, and one has a neighbor trace.
	differentialEvery = 5
)

// generator chooses the steps of a trace. It does not see their results, so some are rejected.
//
// Each trace uses a random subset of the operations and behaviors ("swarm testing"). A failure
// that is present in every trace would hide the bugs that need its absence.
type generator struct {
	*rand.Rand
	trace    trace
	now      time.Duration
	features map[string]bool
	pods     []*generatedPod
	serial   int
}

type generatedPod struct {
	name                string
	containers, removed []string
	sidecars, volumes   []string
	// resizableInit has the regular init containers with resources.
	resizableInit []string
	hasResources  bool
	restart       v1.RestartPolicy
}

// operation is a kind of step. The generator chooses among them in proportion to their weight.
type operation struct {
	name   string
	weight int
	// always exempts the operation from the choice of features.
	always bool
	// comparable allows the operation in differential traces.
	comparable bool
}

var operations = []operation{
	{name: "add", weight: 100, always: true},
	{name: "remove", weight: 100, always: true},
	{name: "swap", weight: 50},
	{name: "resize", weight: 80, comparable: true},
	{name: "setImage", weight: 50, comparable: true},
	{name: "contend", weight: 10, comparable: true},
	{name: "revert", weight: 20},
	{name: "debug", weight: 6, comparable: true},
	{name: "delete", weight: 8, comparable: true},
	{name: "forceDelete", weight: 2},
	{name: "setDeadline", weight: 2, comparable: true},
	{name: "evict", weight: 3, comparable: true},
	{name: "exit", weight: 30, comparable: true},
	{name: "failProbe", weight: 20, comparable: true},
	{name: "useMemory", weight: 10},
	{name: "shareMemory", weight: 10},
	{name: "addInfeasible", weight: 20},
	{name: "deleteRemoved", weight: 4},
	{name: "killSandbox", weight: 4, comparable: true},
	{name: "stopSandbox", weight: 4, comparable: true},
	{name: "memoryPressure", weight: 1},
	{name: "crashKubelet", weight: 12, comparable: true},
	{name: "reboot", weight: 4, comparable: true},
	{name: "crashRuntime", weight: 4},
	{name: "fail", weight: 15},
	{name: "loseResponse", weight: 10},
	{name: "stall", weight: 10},
}

// callFailures are the operations that make calls fail or block.
var callFailures = []string{"fail", "loseResponse", "stall", "crashRuntime"}

// generate returns the trace of a seed.
func generate(seed uint64) trace {
	g := &generator{Rand: rand.New(rand.NewPCG(seed, 0)), features: map[string]bool{}}
	g.trace = trace{Seed: seed, Differential: seed%differentialEvery == 0, Neighbors: seed%differentialEvery == 1, CRIO: seed%4 == 3}
	if g.trace.Neighbors {
		g.neighborTrace()
		return g.trace
	}
	pods := 1 + g.IntN(3)
	steps := stepsPerTrace
	if g.trace.Differential {
		pods = 1
		steps = stepsPerDifferentialTrace
	}
	if g.trace.Differential && g.sometimes("largePod", 5) {
		g.largeTrace()
		return g.trace
	}
	if !g.trace.Differential && g.IntN(3) == 0 {
		// Quota requires every container to have limits.
		g.features["quota"], g.features["allLimits"] = true, true
	}
	var choices []string
	for _, op := range operations {
		if g.usesOperation(op) {
			choices = append(choices, slices.Repeat([]string{op.name}, op.weight)...)
		}
	}
	// Failed calls suspend the time limits, so most traces have none.
	if g.IntN(3) > 0 {
		choices = slices.DeleteFunc(choices, func(op string) bool { return slices.Contains(callFailures, op) })
	}
	if !g.trace.Differential && g.sometimes("fullNode", 2) {
		// Updates are deferred until another pod shrinks.
		g.append(step{Op: "create", Pod: "large", Containers: []containerSpec{{Name: "c", CPU: nodeCPUs*1000 - int64(pods)*750, Memory: 10}}})
	}
	var p *generatedPod
	for len(g.trace.Steps) < steps {
		if len(g.pods) < pods {
			p = g.create()
			continue
		}
		// Consecutive steps tend to affect the same pod, so that they interact.
		if !slices.Contains(g.pods, p) || g.IntN(3) == 0 {
			p = oneOf(g, g.pods...)
		}
		op := oneOf(g, choices...)
		s := g.step(op, p)
		g.append(s)
		addsRegularContainers := len(s.Containers) > 0 && s.Op != "debug"
		switch {
		case op == "addInfeasible":
			g.removeInfeasible(p, s)
		case op == "setImage" && !g.trace.Differential && g.sometimes("rollbacks", 2):
			g.upgradeAndRollBack(p, oneOf(g, slices.Concat(p.sidecars, p.containers[:1])...))
		case op == "useMemory" && p.hasResources && g.IntN(2) == 0:
			g.replaceDuringStuckResize(p)
		case op == "shareMemory" && len(p.containers) > 1 && g.IntN(2) == 0:
			// The memory outlasts its writers.
			g.append(step{Op: "remove", Pod: p.name, Names: slices.Clone(p.containers[1:])})
			p.containers = p.containers[:1]
		case !g.trace.Differential && addsRegularContainers && g.sometimes("shortLived", 2):
			g.removeWhileStarting(p, s.Containers)
		case len(s.Containers) > 0 && s.Containers[0].RestartAll && g.IntN(2) == 0:
			// The removal races with the rule.
			g.now += g.between(time.Second, 5*time.Second)
			g.append(step{Op: "exit", Pod: p.name, Names: []string{s.Containers[0].Name}, ExitCode: exitCodeRestartAll})
			g.removeWhileStarting(p, s.Containers)
		}
		g.now += g.pause()
	}
	// Let the pods complete, if their restart policy allows it.
	for _, p := range g.pods {
		if p.restart == v1.RestartPolicyNever || p.restart == v1.RestartPolicyOnFailure {
			g.now += g.pause()
			g.append(step{Op: "exit", Pod: p.name, Names: slices.Concat(p.containers, p.removed)})
		}
	}
	if !g.trace.Differential && g.uses("exemptions") {
		g.addExemptions()
	}
	if !g.trace.Differential && g.uses("discards") {
		g.addDiscards()
	}
	if g.features["quota"] {
		g.addQuota()
	}
	if !g.trace.Differential && g.features["podResources"] && g.uses("partialPodResources") {
		g.omitPodResource()
	}
	if !g.trace.Differential && g.uses("temporaryContainers") {
		g.addTemporaryContainers()
	}
	if !g.trace.Differential && g.uses("storageLimits") {
		g.addStorageLimits()
	}
	return g.trace
}

// addStorageLimits gives each pod an ephemeral storage limit that all its retained containers fit.
func (g *generator) addStorageLimits() {
	for i, s := range g.trace.Steps {
		if s.Op == "create" {
			g.trace.Steps[i].Storage = 1024
		}
	}
}

// omitPodResource removes either CPU or memory from the pods that are created with pod-level
// resources, so that only added containers request that resource at first. Half of the resizes then
// use pods/dynamic, which has its own rule for pod-level defaults.
func (g *generator) omitPodResource() {
	omit := oneOf(g, func(cpu, _ *int64) { *cpu = 0 }, func(_, memory *int64) { *memory = 0 })
	for i := range g.trace.Steps {
		s := &g.trace.Steps[i]
		if s.Op == "resize" && g.IntN(2) == 0 {
			s.Op = "swap"
		}
		if s.Op != "create" || s.CPU == 0 {
			continue
		}
		omit(&s.CPU, &s.Memory)
		for _, containers := range [][]containerSpec{s.Init, s.Containers} {
			for j := range containers {
				omit(&containers[j].CPU, &containers[j].Memory)
			}
		}
	}
}

// largeTrace appends the steps of a differential trace that terminates a pod with many containers.
func (g *generator) largeTrace() {
	create := step{Op: "create", Pod: g.name("p"), Grace: oneOf[int64](g, 3, 15, 30, 60)}
	if g.IntN(4) > 0 {
		create.Init = []containerSpec{{Name: g.name("c"), Restart: v1.ContainerRestartPolicyAlways}}
		create.Init[0].PreStop = oneOf(g, 0, 0, time.Second, 3*time.Minute)
	}
	longestStop := oneOf(g, 2*time.Second, 25*time.Second, 25*time.Second, 2*time.Minute)
	for range oneOf(g, 12, 25, 50, 99) {
		c := containerSpec{Name: g.name("c"), StopAfter: g.between(time.Millisecond, longestStop)}
		if g.sometimes(preStop, 2) {
			c.PreStop = g.between(time.Millisecond, longestStop/2)
		}
		create.Containers = append(create.Containers, c)
	}
	g.append(create)
	g.append(step{Op: oneOf(g, "delete", "delete", "evict", "setDeadline", "killSandbox"), Pod: create.Pod})
}

func (g *generator) append(s step) {
	if !g.trace.Differential {
		s.At = g.now
	}
	g.trace.Steps = append(g.trace.Steps, s)
}

func oneOf[T any](g *generator, values ...T) T {
	return values[g.IntN(len(values))]
}

// uses returns true if the trace uses the feature. It decides on the first call.
func (g *generator) uses(feature string) bool {
	if _, decided := g.features[feature]; !decided {
		g.features[feature] = g.IntN(2) == 0
	}
	return g.features[feature]
}

// usesOperation returns true if the trace may have steps of that kind.
func (g *generator) usesOperation(op operation) bool {
	if g.trace.Differential {
		return op.comparable
	}
	return op.always || g.uses(op.name)
}

// sometimes returns true once in n times, if the trace uses the feature.
func (g *generator) sometimes(feature string, n int) bool {
	return g.uses(feature) && g.IntN(n) == 0
}

func (g *generator) between(low, high time.Duration) time.Duration {
	return (low + time.Duration(g.Int64N(int64(high-low)))).Round(time.Millisecond)
}

// pause returns the time between two steps. Most pauses are as short as a call or a sync, to race
// with them. Some are long enough for a deadline to pass.
func (g *generator) pause() time.Duration {
	switch n := g.IntN(100); {
	case n < 25:
		return g.between(0, 30*time.Millisecond)
	case n < 60:
		return g.between(0, 400*time.Millisecond)
	case n < 88:
		return g.between(0, 3*time.Second)
	case n < 98:
		return g.between(0, 15*time.Second)
	default:
		return g.between(0, time.Minute)
	}
}

// duration returns the duration of a hook, a pull or a stop.
func (g *generator) duration() time.Duration {
	switch n := g.IntN(40); {
	case n < 20:
		return g.between(time.Millisecond, 2*time.Second)
	case n < 39:
		return g.between(2*promptBound, 40*time.Second).Round(time.Second)
	default:
		// This is how a hook hangs. Kubernetes 1.37 would wait forever for one that never returns.
		return 3 * time.Minute
	}
}

func (g *generator) cpu() int64 {
	// Multiples of 125m convert to CPU shares exactly.
	if g.sometimes("largeRequests", 12) {
		return oneOf[int64](g, 1500, 2000, 2500)
	}
	return oneOf[int64](g, 125, 250, 375)
}

func (g *generator) memory() int64 {
	return oneOf[int64](g, 50, 80, 100, 120, 150, 200, 300, 500)
}

func (g *generator) image() string {
	switch {
	case g.sometimes("slowPulls", 5):
		return "slow-" + g.duration().String()
	case !g.trace.Differential && g.sometimes("failingPulls", 8):
		return "failing-" + oneOf(g, g.between(time.Second, 30*time.Second), time.Hour).String()
	case !g.trace.Differential && !g.trace.Neighbors && g.sometimes("slowStartups", 5):
		return slowStartupImage
	default:
		return fmt.Sprint("v", 2+g.IntN(98))
	}
}

func (g *generator) name(prefix string) string {
	g.serial++
	return fmt.Sprint(prefix, g.serial)
}

// container returns a container that can be in a new pod.
func (g *generator) container(p *generatedPod) containerSpec {
	c := containerSpec{Name: g.name("c"), Image: g.image()}
	// A pod cgroup has limits only if all containers do.
	if p.hasResources && (g.uses("allLimits") || g.IntN(4) > 0) {
		c.CPU = g.cpu()
		c.Memory = g.memory()
		c.ZeroRequests = g.sometimes("zeroRequests", 3)
		c.RestartOnResize = p.restart != v1.RestartPolicyNever && g.sometimes("restartOnResize", 4)
	}
	if g.sometimes("restartPolicy", 2) {
		c.Restart = oneOf(g, v1.ContainerRestartPolicyNever, v1.ContainerRestartPolicyNever, v1.ContainerRestartPolicyOnFailure, v1.ContainerRestartPolicyAlways)
	}
	if g.sometimes("slowStops", 3) {
		c.StopAfter = oneOf(g, g.duration(), time.Hour)
	}
	if g.sometimes("stopCodes", 2) {
		c.StopCode = exitCodeTerminated
	}
	if g.sometimes(postStart, 3) {
		c.PostStart = g.duration()
	}
	if g.uses(preStop) && g.IntN(4) > 0 {
		c.PreStop = g.duration()
	}
	for _, probe := range []string{startup, liveness, readiness} {
		if g.sometimes(probe, 2) {
			c.Probes = append(c.Probes, probe)
		}
	}
	// A differential trace needs containers that stop restarting.
	if !g.trace.Differential {
		c.PostStartFails = c.PostStart > 0 && g.sometimes("failingHooks", 4)
		if g.sometimes("exitAfter", 3) {
			c.ExitAfter = g.duration()
			c.ExitCode = oneOf[int32](g, 0, 0, 1)
		}
		c.Periods = map[string]time.Duration{}
		for _, probe := range c.Probes {
			if g.sometimes("probePeriods", 2) {
				c.Periods[probe] = oneOf(g, time.Second, time.Minute, 365*24*time.Hour)
			}
		}
		if g.sometimes("probeGrace", 2) {
			c.ProbeGrace = oneOf[int64](g, 1, 90, 3600)
		}
	}
	return c
}

// create appends the steps that create a pod.
func (g *generator) create() *generatedPod {
	p := &generatedPod{name: g.name("p"), hasResources: g.IntN(4) > 0 || g.features["quota"]}
	s := step{Op: "create", Pod: p.name, Grace: oneOf[int64](g, 1, 3, 15, 30, 60)}
	if g.uses("podRestartPolicy") {
		s.Restart = oneOf(g, v1.RestartPolicyAlways, v1.RestartPolicyOnFailure, v1.RestartPolicyNever, v1.RestartPolicyNever)
		p.restart = s.Restart
	}
	if p.hasResources && g.sometimes("podResources", 2) {
		s.CPU = 1250
		s.Memory = 2000
	}
	if g.trace.Differential && p.hasResources && g.uses("allLimits") {
		s.Guaranteed = g.uses("guaranteed")
	}
	var initTime time.Duration
	if g.sometimes("initContainers", 3) || g.sometimes("restartAll", 2) {
		initTime = oneOf(g, g.between(time.Millisecond, time.Second), 2*promptBound)
		c := containerSpec{Name: g.name("init"), ExitAfter: initTime}
		if p.hasResources && g.uses("allLimits") {
			c.CPU, c.Memory = 125, oneOf(g, 50, g.memory())
			p.resizableInit = []string{c.Name}
		}
		s.Init = append(s.Init, c)
	}
	// A pod has only one first update, so make sure that it often coincides with a restart.
	restart := ""
	if !g.trace.Differential {
		restart = oneOf(g, "", "", "", "failProbe", "failProbe", "exit", "setImage")
	}
	// Containers can be added only after the pod has started, so most pods start quickly.
	original := func() containerSpec {
		c := g.container(p)
		if !g.trace.Differential && g.IntN(4) > 0 {
			c.Image, c.PostStart, c.PostStartFails, c.ExitAfter = "", min(c.PostStart, time.Second), false, 0
		}
		c.CPU = min(c.CPU, 250)
		// Only the comparisons can judge this field. See varyPod.
		c.Restart = ""
		if restart == "failProbe" && !slices.Contains(c.Probes, liveness) {
			c.Probes = append(c.Probes, liveness)
		}
		return c
	}
	if g.sometimes("sidecars", 3) {
		c := original()
		// The pod's initialization would wait for a slow probe.
		c.Restart = v1.ContainerRestartPolicyAlways
		c.Periods = nil
		s.Init = append(s.Init, c)
		p.sidecars = []string{c.Name}
	}
	for range 1 + g.IntN(3) {
		c := original()
		s.Containers = append(s.Containers, c)
		p.containers = append(p.containers, c.Name)
	}
	if g.trace.Differential {
		g.varyPod(&s, original)
		p.sidecars = sidecarsOf(s)
	}
	if first := &s.Containers[0]; p.hasResources {
		first.CPU = 125
		first.ZeroRequests = false
		first.Memory = g.memory()
	}
	g.pods = append(g.pods, p)
	g.append(s)
	if g.trace.Differential && g.sometimes("contend", 2) {
		g.append(step{Op: "contend", Pod: p.name, For: forever})
	}
	g.now += initTime + g.between(3*time.Second, 7*time.Second)
	if restart != "" {
		g.append(g.step(restart, p))
		g.now += g.between(0, 2*probePeriod)
	}
	return p
}

// some returns a few of the names, or sometimes many. It prefers the last ones, which are the
// containers that may still be starting.
func (g *generator) some(names []string) []string {
	if len(names) == 0 {
		return nil
	}
	switch n := g.IntN(10); {
	case n < 4:
		return []string{names[len(names)-1]}
	case n < 8 && len(names) < 6:
		return []string{oneOf(g, names...)}
	default:
		return slices.Clone(names[g.IntN(len(names)):])
	}
}

// volume returns the name of a dynamic volume. An earlier name shares that volume, or reuses its
// name.
func (g *generator) volume(p *generatedPod) string {
	if len(p.volumes) > 0 && g.sometimes("reuseVolumes", 3) {
		return oneOf(g, p.volumes[max(len(p.volumes)-3, 0):]...)
	}
	p.volumes = append(p.volumes, g.name(oneOf(g, "scratch", "scratch", "scratch", "scratch", "config", "config", missingVolume)+"-"))
	return p.volumes[len(p.volumes)-1]
}

func (g *generator) add(p *generatedPod) []containerSpec {
	template := g.container(p)
	if g.sometimes("volumes", 6) {
		template.Volume = oneOf(g, "config", "config", missingVolume)
	}
	if g.sometimes("dynamicVolumes", 2) {
		template.Volume = g.volume(p)
	}
	if g.sometimes("failingStarts", 10) {
		template.ExitCode = oneOf[int32](g, exitCodeCannotStart, exitCodeMissingCommand)
	}
	template.RestartAll = g.sometimes("restartAll", 10)
	count := oneOf(g, 1, 1, 1, 1, 2, 3)
	if g.sometimes("bursts", 20) {
		count = oneOf(g, 6, 20)
		template.CPU = 0
		template.Memory = 0
		template.RestartOnResize = false
	}
	var added []containerSpec
	for range count {
		c := template
		c.Name = g.name("c")
		if len(p.removed) > 0 && g.sometimes("reuseNames", 10) {
			c.Name = p.removed[len(p.removed)-1]
			p.removed = p.removed[:len(p.removed)-1]
		}
		added = append(added, c)
		p.containers = append(p.containers, c.Name)
	}
	return added
}

func (g *generator) remove(p *generatedPod) []string {
	names := g.some(p.containers[1:])
	switch {
	case len(p.containers) > 12:
		names = slices.Clone(p.containers[1+g.IntN(3):])
	case len(p.containers) > 1 && !p.hasResources && g.IntN(10) == 0:
		// In other pods, the first container determines the QoS class.
		names = []string{p.containers[0]}
	}
	p.containers = slices.DeleteFunc(p.containers, func(name string) bool { return slices.Contains(names, name) })
	return names
}

// removeWhileStarting appends the removal of containers that were just added.
func (g *generator) removeWhileStarting(p *generatedPod, added []containerSpec) {
	g.now += g.between(0, oneOf(g, 150*time.Millisecond, 500*time.Millisecond))
	first := len(p.containers) - len(added)
	g.append(step{Op: "remove", Pod: p.name, Names: slices.Clone(p.containers[first:])})
	p.containers = p.containers[:first]
}

// upgradeAndRollBack appends an update of the container to an image that does not start up, and the
// rollback of that update.
func (g *generator) upgradeAndRollBack(p *generatedPod, name string) {
	g.append(step{Op: "setImage", Pod: p.name, Updates: []containerSpec{{Name: name, Image: slowStartupImage}}})
	g.now += g.between(time.Second, 15*time.Second)
	g.append(step{Op: "setImage", Pod: p.name, Updates: []containerSpec{{Name: name, Image: "v1"}}})
}

// replaceDuringStuckResize appends a resize below the memory usage, and then replacements of a
// container that ignores SIGTERM. The resize stays stuck during the later steps too.
func (g *generator) replaceDuringStuckResize(p *generatedPod) {
	first := p.containers[0]
	g.append(step{Op: "useMemory", Pod: p.name, Names: []string{first}})
	g.append(step{Op: oneOf(g, "resize", "swap"), Pod: p.name, Updates: []containerSpec{{Name: first, Memory: 40}}})
	for range g.IntN(5) {
		g.now += g.between(0, 3*time.Second)
		c := containerSpec{Name: g.name("c"), CPU: 375, Memory: g.memory(), StopAfter: time.Hour}
		s := step{Op: "swap", Pod: p.name, Names: slices.Clone(p.containers[1:]), Containers: []containerSpec{c}}
		if g.uses("laterPodResources") {
			s.CPU, s.Memory = 750, oneOf[int64](g, 0, 600)
		}
		g.append(s)
		p.containers = []string{first, c.Name}
	}
}

// removeInfeasible appends the removal of what the step has added. Until then, the kubelet
// allocates no other update of the pod.
func (g *generator) removeInfeasible(p *generatedPod, added step) {
	g.now += oneOf(g, g.pause(), g.duration())
	s := step{Op: "remove", Pod: p.name, Names: []string{added.Containers[0].Name}}
	if added.CPU > nodeCPUs*1000 {
		s.CPU, s.Memory = 1250, 2000
	}
	g.append(s)
}

func (g *generator) step(op string, p *generatedPod) step {
	// Keep the pod between one and about six containers, except after a burst.
	switch {
	case op == "remove" && len(p.containers) == 1:
		op = "add"
	case op == "add" && len(p.containers) > 6:
		op = "remove"
	case op == "resize" && !p.hasResources:
		op = "setImage"
	}
	s := step{Op: op, Pod: p.name}
	all := slices.Concat(p.sidecars, p.containers)
	switch op {
	case "add":
		s.Containers = g.add(p)
		s.KeepVolumes = g.uses("keepVolumes")
	case "remove", "swap":
		s.Names = g.remove(p)
		s.KeepVolumes = g.sometimes("keepVolumes", 2)
		if op == "swap" {
			s.Containers = g.add(p)
			if p.hasResources && g.IntN(4) == 0 {
				s.Updates = []containerSpec{{Name: p.containers[0], Memory: g.memory()}}
			}
		}
		if p.hasResources && g.sometimes("laterPodResources", 8) {
			s.CPU, s.Memory = oneOf[int64](g, 750, 1250), oneOf[int64](g, 300, 500, 2000)
		}
		p.removed = append(p.removed, s.Names...)
	case "addInfeasible":
		// The same update can lower any other value.
		s.Op = "swap"
		s.Containers = []containerSpec{{Name: g.name("c"), CPU: nodeCPUs*1000 + 125, Memory: 50}}
		if g.IntN(2) == 0 {
			s.Names = g.remove(p)
			p.removed = append(p.removed, s.Names...)
		}
		if p.hasResources && g.IntN(2) == 0 {
			for _, name := range slices.Concat(p.sidecars, p.containers) {
				s.Updates = append(s.Updates, containerSpec{Name: name, Memory: 50})
			}
			if g.uses("laterPodResources") {
				s.CPU, s.Memory = 2*nodeCPUs*1000, int64(50*len(s.Updates)+50)
			}
		}
	case "resize":
		names := g.some(all[max(len(all)-4, 0):])
		if len(p.resizableInit) > 0 && g.IntN(3) == 0 {
			names = oneOf(g, p.resizableInit, slices.Concat(p.resizableInit, names))
		}
		for _, name := range names {
			s.Updates = append(s.Updates, oneOf(g, containerSpec{Name: name, CPU: g.cpu()}, containerSpec{Name: name, Memory: g.memory()}))
		}
		if g.sometimes("podResources", 4) {
			s.CPU = oneOf[int64](g, 1000, 1250, 1500)
			s.Memory = oneOf[int64](g, 1500, 2000)
		}
	case "setImage":
		names := g.some(all)
		if g.trace.Differential && g.IntN(2) == 0 {
			names = all
		}
		for _, name := range names {
			s.Updates = append(s.Updates, containerSpec{Name: name, Image: g.image()})
		}
	case "debug":
		s.Containers = []containerSpec{{Name: g.name("debug"), Image: g.image(), ExitAfter: oneOf(g, 0, time.Second)}}
		if len(p.volumes) > 0 && g.IntN(2) == 0 {
			s.Containers[0].Volume = p.volumes[len(p.volumes)-1]
		}
	case "delete", "forceDelete", "setDeadline", "evict":
		if op == "delete" {
			s.Grace = oneOf[int64](g, 0, 0, 1, 5)
		}
		g.pods = slices.DeleteFunc(g.pods, func(other *generatedPod) bool { return other == p })
	case "exit":
		s.Names = oneOf(g, g.some(all), g.some(all), all)
		s.ExitCode = oneOf[int32](g, 0, 0, 1)
		if g.trace.Differential && g.sometimes("restartRules", 2) {
			s.ExitCode = exitCodeRestartAll
		}
	case "failProbe":
		s.Names = g.some(all)
		s.Call = oneOf(g, liveness, liveness, readiness)
		if g.trace.Differential {
			// The order of several failures depends on timing.
			s.Names = s.Names[:1]
		}
	case "useMemory", "shareMemory":
		s.Names = g.some(all)
	case "contend":
		s.For = oneOf(g, time.Minute, forever)
	case "memoryPressure":
		s.Pod = ""
		s.For = 10 * time.Second
	case "crashKubelet", "reboot", "crashRuntime":
		s.Pod = ""
		s.For = g.between(100*time.Millisecond, 8*time.Second)
	case "fail", "loseResponse", "stall":
		s.Pod = ""
		s.Call = oneOf(g, slices.Sorted(maps.Keys(latencies))...)
		s.For = g.between(100*time.Millisecond, 15*time.Second)
	}
	return s
}
