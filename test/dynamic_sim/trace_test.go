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
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"go.yaml.in/yaml/v2"

	v1 "k8s.io/api/core/v1"
	"k8s.io/component-helpers/podcontainers"
)

// trace is the complete input of one simulation.
type trace struct {
	// Violation is the rule that the trace violated when it was saved.
	Violation string `yaml:"violation,omitempty"`
	// Seed determines the latency of each call, and thereby the order of concurrent calls.
	Seed uint64 `yaml:"seed"`
	// Differential compares the kubelet with the unpatched one, with the feature gates enabled and
	// disabled. Each step then also waits for the previous one to take effect.
	Differential bool `yaml:"differential,omitempty"`
	// Neighbors runs the steps with and without the additions and removals, and compares the original
	// containers, the phase and the conditions. At is ignored, and For is the pause after an addition
	// or a removal.
	Neighbors bool `yaml:"neighbors,omitempty"`
	// CRIO makes the runtime differ from containerd as CRI-O does. The runtime ends the event stream
	// at once, reports a missing command from CreateContainer, and deletes a container whose start
	// failed. Statistics wait for a stopping container, and block deletions in the meantime. Exited
	// containers have no statistics. In a shared process namespace, the children of a container keep
	// running until the container is deleted.
	CRIO bool `yaml:"crio,omitempty"`
	// GateDisabled disables both feature gates, so that the API server rejects additions and
	// removals.
	GateDisabled bool `yaml:"gateDisabled,omitempty"`
	// Upstream runs the unpatched kubelet instead, with the feature gates disabled.
	Upstream bool `yaml:"upstream,omitempty"`
	// AsDynamic applies the rules for dynamic pods to every pod.
	AsDynamic bool `yaml:"asDynamic,omitempty"`
	// Without disables an exemption.
	Without exemption `yaml:"without,omitempty"`
	Steps   []step    `yaml:"steps,omitempty"`
}

// step is a user operation or an event on the node. A step that does not apply, such as a rejected
// update, has no effect, so every subsequence of a trace is a valid trace.
type step struct {
	// At is the virtual time since the first kubelet started.
	At time.Duration `yaml:"at,omitempty"`
	// Op is a key of userOperations or nodeEvents, which describe the remaining fields.
	Op  string `yaml:"op"`
	Pod string `yaml:"pod,omitempty"`

	Restart v1.RestartPolicy `yaml:"restart,omitempty"`
	// Grace is a grace period in seconds.
	Grace int64 `yaml:"grace,omitempty"`
	// CPU and Memory are pod-level resources, in the units of containerSpec.
	CPU    int64 `yaml:"cpu,omitempty"`
	Memory int64 `yaml:"memory,omitempty"`
	// Storage is the ephemeral storage limit of the pod's first container, in MiB. The request is 0.
	Storage int64 `yaml:"storage,omitempty"`
	// Guaranteed creates the pod with requests that equal its limits. Resizes keep them equal.
	Guaranteed            bool `yaml:"guaranteed,omitempty"`
	HostNetwork           bool `yaml:"hostNetwork,omitempty"`
	ShareProcessNamespace bool `yaml:"shareProcessNamespace,omitempty"`

	// Names are existing containers.
	Names      []string        `yaml:"names,omitempty"`
	Init       []containerSpec `yaml:"init,omitempty"`
	Containers []containerSpec `yaml:"containers,omitempty"`
	// Updates have the name of an existing container and its new image or resources.
	Updates []containerSpec `yaml:"updates,omitempty"`
	// KeepVolumes leaves the dynamic volumes in the spec that no container mounts.
	KeepVolumes bool `yaml:"keepVolumes,omitempty"`
	// Exempt and Unexempt are the containers whose readiness exemption is set and deleted.
	Exempt   []string `yaml:"exempt,omitempty"`
	Unexempt []string `yaml:"unexempt,omitempty"`
	// Discard are the removed containers whose status and logs are discarded.
	Discard []string `yaml:"discard,omitempty"`

	// Conflicts is how often the update passes admission, but another client writes to the pod first.
	// Each of those attempts takes the time For. The API server then retries the update, unless it
	// has a Precondition. At the end of the first attempt, the pod Rival uses the remaining quota.
	Conflicts    int    `yaml:"conflicts,omitempty"`
	Precondition bool   `yaml:"precondition,omitempty"`
	Rival        string `yaml:"rival,omitempty"`

	ExitCode int32 `yaml:"exitCode,omitempty"`
	// Status is a part of a status line in the timeline, such as "c1=Ready".
	Status string `yaml:"status,omitempty"`
	// Call is a key of latencies. For failProbe, it is the probe.
	Call string        `yaml:"call,omitempty"`
	For  time.Duration `yaml:"for,omitempty"`
	// Delay postpones an addition in a neighbor trace, so that it races with the next step's effects.
	Delay time.Duration `yaml:"delay,omitempty"`
}

// containerSpec describes a container and its behavior. By default, a container has a cached image
// and no resources, and runs until it receives SIGTERM.
type containerSpec struct {
	Name string `yaml:"name"`
	// Image is an image tag. Pulling "slow-20s" takes 20 seconds. Pulling "failing-20s" fails until
	// 20 seconds after the first attempt. All other images are cached. See also slowStartupImage.
	Image string `yaml:"image,omitempty"`
	// PullAlways sets the image pull policy Always.
	PullAlways bool `yaml:"pullAlways,omitempty"`
	// Volume is "config" to mount a ConfigMap, "missing" to mount one that does not exist, or
	// "scratch" to mount an emptyDir. The pod is created with these. A dynamic volume is named
	// "config-X", "missing-X" or "scratch-X".
	Volume  string                    `yaml:"volume,omitempty"`
	SubPath string                    `yaml:"subPath,omitempty"`
	Restart v1.ContainerRestartPolicy `yaml:"restart,omitempty"`
	// CPU is the request in millicores. The limit is twice the request. More than the node has makes
	// an update Infeasible.
	CPU int64 `yaml:"cpu,omitempty"`
	// Memory is the limit in MiB. The request is half the limit.
	Memory int64 `yaml:"memory,omitempty"`
	// ZeroRequests sets the requests to 0, and keeps the limits.
	ZeroRequests    bool `yaml:"zeroRequests,omitempty"`
	RestartOnResize bool `yaml:"restartOnResize,omitempty"`
	// Temporary is "attached" or "logged" for a temporary container.
	Temporary string `yaml:"temporary,omitempty"`

	// RestartAll adds a RestartAllContainers rule for exitCodeRestartAll, and RestartRule adds a
	// Restart rule. With RuleOnAnyFailure, the rule matches every exit code but 0.
	RestartAll       bool `yaml:"restartAll,omitempty"`
	RestartRule      bool `yaml:"restartRule,omitempty"`
	RuleOnAnyFailure bool `yaml:"ruleOnAnyFailure,omitempty"`

	ExitAfter time.Duration `yaml:"exitAfter,omitempty"`
	// ExitCode can also be exitCodeCannotStart or exitCodeMissingCommand.
	ExitCode int32 `yaml:"exitCode,omitempty"`
	// StopAfter is how long the container keeps running after SIGTERM. It then exits with StopCode.
	StopAfter time.Duration `yaml:"stopAfter,omitempty"`
	StopCode  int32         `yaml:"stopCode,omitempty"`

	// PostStart and PreStop are the durations of the hooks, if any.
	PostStart      time.Duration `yaml:"postStart,omitempty"`
	PostStartFails bool          `yaml:"postStartFails,omitempty"`
	PreStop        time.Duration `yaml:"preStop,omitempty"`
	// Probes lists "startup", "liveness" and "readiness" probes. They succeed until a failProbe step.
	Probes []string `yaml:"probes,omitempty"`
	// Periods has the periods of the probes that do not use probePeriod.
	Periods map[string]time.Duration `yaml:"periods,omitempty"`
	// ProbeGrace is the grace period of the liveness probe, in seconds.
	ProbeGrace int64 `yaml:"probeGrace,omitempty"`
}

func (s step) String() string {
	line := mustMarshal(struct {
		Step step `yaml:"s,flow"`
	}{s})
	// Undo the library's line wrapping.
	line = strings.Join(strings.Fields(strings.TrimPrefix(line, "s: ")), " ")
	return strings.NewReplacer("[ ", "[", "{ ", "{").Replace(line)
}

// String returns the trace as YAML, with one step per line.
func (t trace) String() string {
	var out strings.Builder
	steps := t.Steps
	t.Steps = nil
	fmt.Fprintf(&out, "%ssteps:\n", mustMarshal(t))
	for _, s := range steps {
		fmt.Fprintf(&out, "- %s\n", s)
	}
	return out.String()
}

func (t trace) clone() trace {
	var clone trace
	must(yaml.Unmarshal([]byte(mustMarshal(t)), &clone))
	return clone
}

// maxRestartBackoff returns the kubelet's limit for CrashLoopBackOff. Most traces use a low limit,
// so that their time limits are short.
func (t trace) maxRestartBackoff() time.Duration {
	if t.Neighbors {
		return 5 * time.Minute
	}
	return 10 * time.Second
}

func (t trace) has(op string) bool {
	return slices.ContainsFunc(t.Steps, func(s step) bool { return s.Op == op })
}

func readTrace(path string) (trace, error) {
	var t trace
	data, err := os.ReadFile(path)
	if err != nil {
		return t, err
	}
	if err := yaml.UnmarshalStrict(data, &t); err != nil {
		return t, fmt.Errorf("%s: %w", path, err)
	}
	if len(t.Steps) == 0 {
		return t, fmt.Errorf("%s: steps: at least one step is required", path)
	}
	if t.Without != "" && !slices.Contains(exemptions, t.Without) {
		return t, fmt.Errorf("%s: without: %q is not one of %q", path, t.Without, exemptions)
	}
	for i, s := range t.Steps {
		if err := s.validate(t.Steps[:i]); err != nil {
			return t, fmt.Errorf("%s: steps[%d]: %w", path, i, err)
		}
		if t.Upstream && s.isAdditionOrRemoval() {
			return t, fmt.Errorf("%s: steps[%d]: op: the unpatched kubelet cannot %s containers; remove the step or upstream", path, i, s.Op)
		}
	}
	return t, nil
}

// validate finds the mistakes in a handwritten step that would look like the kubelet's behavior.
func (s step) validate(earlier []step) error {
	var errs []error
	check := func(valid bool, format string, args ...any) {
		if !valid {
			errs = append(errs, fmt.Errorf(format, args...))
		}
	}
	checkOneOf := func(field, value string, values ...string) {
		check(slices.Contains(values, value), "%s: %q is not one of %q", field, value, values)
	}
	checkDurations := func(durations ...time.Duration) {
		for _, d := range durations {
			check(d == 0 || d >= time.Millisecond, "duration %v is less than 1ms; write a unit, such as 5s", d)
		}
	}

	checkOneOf("op", s.Op, slices.Concat(slices.Sorted(maps.Keys(userOperations)), slices.Sorted(maps.Keys(nodeEvents)))...)
	checkDurations(s.At, s.For, s.Delay)
	check(len(earlier) == 0 || s.At >= earlier[len(earlier)-1].At, "at: must not be before the previous step")
	switch s.Op {
	case "setQuota":
		check(len(earlier) == 0, "op: setQuota must be the first step")
	case "add":
		check(len(s.Names) == 0, "names: use op swap to also remove containers")
	case "remove":
		check(len(s.Containers) == 0, "containers: list the containers to remove in names")
	case "failProbe":
		checkOneOf("call", s.Call, liveness, readiness)
	case "fail", "loseResponse", "stall":
		checkOneOf("call", s.Call, slices.Sorted(maps.Keys(latencies))...)
	}
	for _, c := range slices.Concat(s.Init, s.Containers, s.Updates) {
		pullTime, outage := parseImage(c.Image)
		check(!strings.Contains(c.Image, "-") || pullTime+outage > 0, "image: %q must end in a duration, such as slow-20s", c.Image)
		checkDurations(c.ExitAfter, c.StopAfter, c.PostStart, c.PreStop)
		if s.Op == "create" || !dynamicVolumeName.MatchString(c.Volume) {
			checkOneOf("volume", c.Volume, "", "config", "scratch", missingVolume)
		}
		check(c.Volume != missingVolume || s.Op != "create", "volume: a pod never starts if its own containers mount %q", missingVolume)
		checkOneOf("temporary", c.Temporary, "", podcontainers.TemporaryAttached, podcontainers.TemporaryLogged)
		check(c.Temporary == "" || s.isAdditionOrRemoval(), "temporary: only an added container can be temporary")
		for _, probe := range c.Probes {
			checkOneOf("probes", probe, startup, liveness, readiness)
		}
	}
	return errors.Join(errs...)
}

func mustMarshal(value any) string {
	data, err := yaml.Marshal(value)
	must(err)
	return string(data)
}

// must panics on an error that indicates a bug in the simulator or a broken host.
func must(err error) {
	if err != nil {
		panic(err)
	}
}

func TestTraceRoundTrip(t *testing.T) {
	path := filepath.Join(t.TempDir(), "trace.yaml")
	for seed := range uint64(20) {
		want := generate(seed)
		must(os.WriteFile(path, []byte(want.String()), 0o644))
		got, err := readTrace(path)
		if err != nil {
			t.Fatal(err)
		}
		if diff := cmp.Diff(generate(seed), got, cmpopts.EquateEmpty()); diff != "" {
			t.Errorf("seed %d changed (-generated +read):\n%s", seed, diff)
		}
	}
}

func TestInvalidTraces(t *testing.T) {
	for steps, want := range map[string]string{
		"":                                      "at least one step",
		"{op: ad}":                              `op: "ad" is not one of`,
		"{op: add, at: 5}":                      "write a unit",
		"{op: add, at: 2s}, {op: add, at: 1s}":  "steps[1]: at:",
		"{op: remove, containers: [{name: a}]}": "containers:",
		"{op: fail, call: Stop}":                `call: "Stop"`,
		"{op: add, containers: [{name: a, probes: [livenes]}]}":  "probes:",
		"{op: add, containers: [{name: a, image: slow-20}]}":     "image:",
		"{op: create, containers: [{name: a, volume: missing}]}": "volume:",
	} {
		path := filepath.Join(t.TempDir(), "trace.yaml")
		must(os.WriteFile(path, []byte("steps: ["+steps+"]"), 0o644))
		if _, err := readTrace(path); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("steps [%s]: got error %v, want one that contains %q", steps, err, want)
		}
	}
}
