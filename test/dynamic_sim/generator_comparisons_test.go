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
	"cmp"
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"
	podutil "k8s.io/kubernetes/pkg/api/v1/pod"
)

// A comparison needs no model of the kubelet, so its pods can use every field that decides what the
// kubelet starts, stops or reports. README.md lists the fields that are missing.

// stepsPerNeighborTrace counts the steps after the creation that are compared.
const stepsPerNeighborTrace = 5

// varyPod adds sidecars, init containers and the fields that only the comparisons generate to a
// create step. newContainer returns a container that keeps running.
func (g *generator) varyPod(create *step, newContainer func() containerSpec) {
	create.HostNetwork = g.sometimes("hostNetwork", 3)
	for range oneOf(g, 0, 0, 1, 2, 3) {
		c := newContainer()
		c.Restart = v1.ContainerRestartPolicyAlways
		if g.sometimes("initContainers", 2) {
			// Every kubelet must see the container run, or only some runs inherit the resulting violation.
			// See testdata/triage/inherited/init-container-rerun.yaml.
			c = containerSpec{Name: c.Name, CPU: c.CPU, Memory: c.Memory, ExitAfter: g.between(3*time.Second, 4*time.Second)}
			c.Restart = oneOf(g, "", v1.ContainerRestartPolicyNever, v1.ContainerRestartPolicyOnFailure)
		}
		create.Init = append(create.Init, c)
	}
	for i := range create.Containers {
		if g.sometimes("ownRestartPolicy", 2) {
			create.Containers[i].Restart = oneOf(g, v1.ContainerRestartPolicyNever, v1.ContainerRestartPolicyOnFailure, v1.ContainerRestartPolicyAlways)
		}
	}
	for _, containers := range [][]containerSpec{create.Init, create.Containers} {
		for i := range containers {
			g.varyContainer(&containers[i], create.Restart)
		}
	}
}

func (g *generator) varyContainer(c *containerSpec, podPolicy v1.RestartPolicy) {
	if g.sometimes("restartRules", 2) {
		// A rule requires a policy.
		c.Restart = cmp.Or(c.Restart, v1.ContainerRestartPolicy(podPolicy), v1.ContainerRestartPolicyAlways)
		*oneOf(g, &c.RestartAll, &c.RestartAll, &c.RestartRule) = true
		c.RuleOnAnyFailure = g.IntN(2) == 0
		if c.ExitAfter > 0 && c.Restart == v1.ContainerRestartPolicyAlways {
			// That policy would make an init container a sidecar.
			c.Restart = v1.ContainerRestartPolicyOnFailure
		}
	}
	if g.sometimes("volumes", 2) {
		c.Volume = oneOf(g, "config", "scratch")
		c.SubPath = oneOf(g, "", "key")
	}
	c.PullAlways = g.sometimes("pullAlways", 3)
}

func sidecarsOf(create step) (names []string) {
	for _, c := range create.Init {
		if c.Restart == v1.ContainerRestartPolicyAlways {
			names = append(names, c.Name)
		}
	}
	return names
}

// neighborTrace appends the steps of a trace for G7. It avoids the exceptions of that guarantee:
// added containers are exempt from pod readiness, have no resources and no restart rule, and are
// too few for G6.
func (g *generator) neighborTrace() {
	create := g.neighborPod()
	// In the first period after its start, the kubelet delays each probe at random. These delays add
	// up over sidecars with startup probes.
	g.now = probePeriod
	g.append(create)
	p := &generatedPod{name: create.Pod}
	// Unless it is temporary, an added container can decide the phase. It may then outlast a step only
	// if the pod cannot complete.
	neverCompletes := create.Restart == v1.RestartPolicyAlways && slices.ContainsFunc(create.Containers, func(c containerSpec) bool {
		return c.Restart == "" || c.Restart == v1.ContainerRestartPolicyAlways
	})
	// The first addition can come at any time.
	firstAddition := oneOf(g, 0, 0, g.IntN(stepsPerNeighborTrace))
	for i := range stepsPerNeighborTrace {
		s := g.neighborStep(create, i == stepsPerNeighborTrace-1)
		switch {
		case i < firstAddition:
		case !neverCompletes && !g.uses("temporaryContainers"):
			g.runTask(p)
		case g.sometimes("racingAdditions", 2):
			add := g.neighborAddition(p)
			add.Delay = g.between(time.Millisecond, oneOf(g, time.Second, 6*time.Second))
			g.append(add)
		default:
			for range 1 + g.IntN(2) {
				g.addOrRemoveNeighbors(p)
			}
		}
		g.append(s)
	}
}

// neighborPod returns the create step of a neighbor trace.
func (g *generator) neighborPod() step {
	create := step{Op: "create", Pod: g.name("p"), Grace: oneOf[int64](g, 3, 30), Restart: v1.RestartPolicyAlways}
	if g.uses("podRestartPolicy") {
		create.Restart = oneOf(g, v1.RestartPolicyOnFailure, v1.RestartPolicyNever)
	}
	hasResources := g.IntN(5) > 0
	if hasResources && g.sometimes("podResources", 2) {
		create.CPU, create.Memory = 1250, 4000
	}
	// These durations and the longest backoff must fit into neighborPeriod.
	brief := func(feature string) time.Duration {
		if g.sometimes(feature, 2) {
			return g.between(time.Millisecond, 2*time.Second)
		}
		return 0
	}
	newContainer := func() containerSpec {
		c := containerSpec{Name: g.name("c"), Probes: []string{liveness, readiness}}
		if hasResources {
			c.CPU, c.Memory = 125, 100
			c.RestartOnResize = create.Restart != v1.RestartPolicyNever && g.sometimes("restartOnResize", 2)
		}
		if g.sometimes(startup, 2) {
			c.Probes = append(c.Probes, startup)
		}
		c.PostStart = brief(postStart)
		c.PreStop = brief(preStop)
		c.StopAfter = brief("slowStops")
		c.StopCode = oneOf[int32](g, 0, exitCodeTerminated)
		return c
	}
	for range 1 + g.IntN(3) {
		create.Containers = append(create.Containers, newContainer())
	}
	g.varyPod(&create, newContainer)
	return create
}

// neighborStep returns a step whose effects on the pod are compared.
func (g *generator) neighborStep(create step, isLast bool) step {
	originals := sidecarsOf(create)
	for _, c := range create.Containers {
		originals = append(originals, c.Name)
	}
	ops := []string{"failProbe", "failProbe", "failProbe", "exit", "exit", "exit", "setImage", "setImage", "resize", "crashKubelet"}
	for _, op := range []string{"killSandbox", "stopSandbox", "reboot"} {
		if g.uses(op) && !differsInNewSandbox(create, op) {
			ops = append(ops, op)
		}
	}
	if isLast && g.uses("termination") {
		ops = append(ops, "delete", "setDeadline")
	}
	s := step{Op: oneOf(g, ops...), Pod: create.Pod}
	// Repeated restarts of one container show its backoff.
	switch name := oneOf(g, originals[0], oneOf(g, originals...)); s.Op {
	case "failProbe":
		s.Names = []string{name}
		s.Call = oneOf(g, liveness, liveness, liveness, readiness)
		if differsAfterFailedProbe(create, name) || extendsSidecarGracePeriod(create, name) {
			s.Call = readiness
		}
	case "exit":
		s.Names = []string{name}
		s.ExitCode = oneOf[int32](g, 0, 0, 1, exitCodeRestartAll)
	case "setImage":
		s.Updates = []containerSpec{{Name: name, Image: g.neighborImage(create, name)}}
	case "resize":
		s.Updates = []containerSpec{{Name: name, Memory: g.memory()}}
	case "crashKubelet", "reboot":
		s.Pod = ""
		s.For = g.between(100*time.Millisecond, 8*time.Second)
	}
	return s
}

// neighborImage returns a new image for an original container.
func (g *generator) neighborImage(create step, name string) string {
	duration := g.between(time.Second, 8*time.Second).String()
	switch {
	case g.sometimes("slowPulls", 2):
		return "slow-" + duration
	case g.sometimes("failingPulls", 2) && !differsInDelayedRestart(create, name):
		return "failing-" + duration
	default:
		return g.name("v")
	}
}

// The next functions return true for the cases that guarantees.md lists under "Differences from a
// plain Pod". testdata/differences has a trace for each.

// differsInDelayedRestart returns true if a plain pod does not simply restart the container after
// its exit on SIGTERM. See delayed-restart.yaml and delayed-restart-rule.yaml.
func differsInDelayedRestart(create step, name string) bool {
	return slices.ContainsFunc(slices.Concat(create.Init, create.Containers), func(spec containerSpec) bool {
		restarts := podutil.ContainerShouldRestart(spec.build(0), v1.PodSpec{RestartPolicy: create.Restart}, spec.StopCode)
		return spec.Name == name && (!restarts || spec.restartsAllOnSIGTERM())
	})
}

// differsAfterFailedProbe returns true if a plain pod can stop its sandbox together with the
// container, although a rule restarts that container. See probe-stops-sandbox.yaml.
func differsAfterFailedProbe(create step, name string) bool {
	return create.Restart == v1.RestartPolicyNever && slices.ContainsFunc(create.Containers, func(c containerSpec) bool {
		return c.Name == name && c.RuleOnAnyFailure
	})
}

// extendsSidecarGracePeriod returns true if the container's failed liveness probe can complete the
// pod, and its stop is slow enough to show in a sidecar's timeout. See probe-sidecar-grace.yaml.
func extendsSidecarGracePeriod(create step, name string) bool {
	return len(sidecarsOf(create)) > 0 && slices.ContainsFunc(create.Containers, func(c containerSpec) bool {
		neverRestarts := create.Restart == v1.RestartPolicyNever || c.Restart == v1.ContainerRestartPolicyNever
		return c.Name == name && neverRestarts && c.PreStop+c.StopAfter > time.Second
	})
}

func (s containerSpec) restartsAllOnSIGTERM() bool {
	return s.RestartAll && s.RuleOnAnyFailure && s.StopCode != 0
}

// differsInNewSandbox returns true if the pods can differ after op has ended their sandbox.
func differsInNewSandbox(create step, op string) bool {
	mayRunAgain := func(c containerSpec) bool { return c.Restart != v1.ContainerRestartPolicyNever }
	if create.Restart != v1.RestartPolicyNever && !slices.ContainsFunc(create.Containers, mayRunAgain) {
		// See no-regular-container-remains.yaml.
		return true
	}
	return slices.ContainsFunc(create.Containers, func(c containerSpec) bool {
		policy := cmp.Or(v1.RestartPolicy(c.Restart), create.Restart)
		runsOnce := policy == v1.RestartPolicyNever
		// Only after killSandbox does the kubelet stop the containers itself.
		isInterrupted := op == "killSandbox" && !runsOnce
		switch {
		case create.Restart == v1.RestartPolicyNever:
			// See no-new-sandbox.yaml.
			return !runsOnce || c.RestartRule
		case runsOnce:
			// See own-policy-never.yaml and interrupted-restart-rule.yaml.
			return len(create.Init) == 0 || (op == "killSandbox" && c.restartsAllOnSIGTERM())
		case c.StopCode == 0:
			// See interrupted-success.yaml.
			return isInterrupted && policy == v1.RestartPolicyOnFailure
		default:
			// See interrupted-restart-rule.yaml.
			return isInterrupted && c.restartsAllOnSIGTERM()
		}
	})
}

// runTask appends the addition and the removal of a container that leaves nothing behind.
func (g *generator) runTask(p *generatedPod) {
	names := []string{g.name("c")}
	g.append(step{Op: "add", Pod: p.name, Containers: []containerSpec{{Name: names[0]}}, Exempt: names, For: g.between(time.Millisecond, 3*time.Second)})
	remove := step{Op: "remove", Pod: p.name, Names: names, For: 2 * promptBound}
	if g.uses("discards") {
		remove.Discard = names
	}
	g.append(remove)
}

func (g *generator) addOrRemoveNeighbors(p *generatedPod) {
	s := step{Op: "remove", Pod: p.name, Names: p.containers}
	if len(p.containers) > 0 && g.IntN(2) == 0 {
		p.containers = nil
	} else {
		s = g.neighborAddition(p)
	}
	s.For = g.between(time.Millisecond, 3*time.Second)
	g.append(s)
}

func (g *generator) neighborAddition(p *generatedPod) step {
	c := g.container(p)
	if g.uses("temporaryContainers") {
		g.makeTemporary(&c)
	}
	shortensSidecarGracePeriod := c.Temporary == "" && g.uses("termination")
	if shortensSidecarGracePeriod || g.uses("killSandbox") || g.uses("restartRules") {
		// If the kubelet stops all containers, the original ones can wait for the added ones. See
		// testdata/differences/all-containers-stop.yaml.
		c.PreStop = 0
		c.StopAfter = 0
	}
	p.containers = append(p.containers, c.Name)
	return step{Op: "add", Pod: p.name, Containers: []containerSpec{c}, Exempt: []string{c.Name}}
}
