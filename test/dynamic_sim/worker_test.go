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
	"bytes"
	"context"
	"encoding/gob"
	"fmt"
	"io"
	"math/rand"
	"os"
	"os/exec"
	"os/signal"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-logr/logr"

	utilruntime "k8s.io/apimachinery/pkg/util/runtime"
	utilfeature "k8s.io/apiserver/pkg/util/feature"
	featuregatetesting "k8s.io/component-base/featuregate/testing"
	"k8s.io/klog/v2"
	"k8s.io/kubernetes/pkg/features"
)

// Simulations run in child processes, for three reasons: a kubelet sets global variables, its
// goroutines never exit, and a panic or a deadlock must be reported like any other violation.

const (
	// workerEnv makes the test binary a worker. Its value is the worker's directory.
	workerEnv = "DYNAMIC_SIM_WORKER_DIR"
	// runsPerWorker bounds the memory that the goroutines of earlier kubelets hold.
	runsPerWorker = 40
	// stallTimeout is how long virtual time may stand still before a simulation counts as deadlocked.
	stallTimeout = time.Minute
	// raceExitCode is the exit code of a worker in which the race detector has found a data race.
	raceExitCode = 66
	// dataRace is the rule that such a worker has violated.
	dataRace = "Process/DataRace"
)

type workerRequest struct {
	Trace   trace
	Options options
}

// simulator runs traces on the patched and the unpatched kubelet.
type simulator struct {
	patched, upstream worker
}

func newSimulator() *simulator {
	executable, err := os.Executable()
	must(err)
	return &simulator{patched: worker{executable: executable}, upstream: worker{executable: *upstreamBinary}}
}

// run simulates the trace. It runs a differential or neighbor trace more than once, and compares
// the results.
func (s *simulator) run(t trace, o options) result {
	if t.Upstream {
		t.GateDisabled = true
		return s.upstream.run(t, o)
	}
	r := s.patched.run(t, o)
	if t.Neighbors {
		baseline := s.patched.run(t, options{Baseline: true})
		r.Violations = slices.Concat(r.Violations, baseline.Violations, compareNeighbors(t, r.Neighbors, baseline.Neighbors))
	}
	if t.Differential && *upstreamBinary != "" {
		r.Violations = append(r.Violations, s.compareWithUpstream(t, r)...)
	}
	return r
}

// findViolation runs a saved trace until it violates its rule, at most runsPerTrace times.
func (s *simulator) findViolation(t trace) (v violation, violated bool) {
	for i := 0; i < runsPerTrace && !violated; i++ {
		v, violated = s.run(t, options{StopAt: t.Violation}).violation(t.Violation)
	}
	return v, violated
}

func (s *simulator) stop() {
	s.patched.stop()
	s.upstream.stop()
}

// worker runs one simulation at a time in a child process.
type worker struct {
	executable string

	cmd      *exec.Cmd
	dir      string
	output   bytes.Buffer
	pipe     io.Closer
	requests *gob.Encoder
	results  *gob.Decoder
	runs     int
}

func (w *worker) run(t trace, o options) (r result) {
	if w.cmd == nil {
		w.start()
	}
	cmd := w.cmd
	err := w.requests.Encode(workerRequest{t, o})
	if err == nil {
		err = w.results.Decode(&r)
	}
	w.runs++
	if err != nil || w.runs == runsPerWorker {
		w.stop()
	}
	if err != nil {
		rule := "Process/PanicOrDeadlock"
		if cmd.ProcessState.ExitCode() == raceExitCode {
			rule = dataRace
		}
		r.Violations = []violation{{Rule: rule, Message: w.output.String()}}
	}
	return r
}

func (w *worker) start() {
	// Checkpoints call fsync, so prefer a tmpfs.
	dir, err := os.MkdirTemp("/dev/shm", "dynamic-sim")
	if err != nil {
		dir, err = os.MkdirTemp("", "dynamic-sim")
	}
	must(err)
	reader, writer, err := os.Pipe()
	must(err)
	cmd := exec.Command(w.executable, "-test.run=^TestSimulation$")
	*w = worker{executable: w.executable, cmd: cmd, dir: dir, pipe: reader, results: gob.NewDecoder(reader)}
	// With one thread, the kubelet's goroutines run in nearly the same order every time.
	w.cmd.Env = append(os.Environ(), workerEnv+"="+dir, "GOMAXPROCS=1", "GODEBUG=randseednop=0", "GOGC=400")
	// The worker never exits by itself, so the race detector would otherwise not fail any test.
	w.cmd.Env = append(w.cmd.Env, fmt.Sprint("GORACE=halt_on_error=1 exitcode=", raceExitCode))
	w.cmd.Stdout = &w.output
	w.cmd.Stderr = &w.output
	w.cmd.ExtraFiles = []*os.File{writer}
	stdin, err := w.cmd.StdinPipe()
	must(err)
	w.requests = gob.NewEncoder(stdin)
	must(w.cmd.Start())
	must(writer.Close())
}

func (w *worker) stop() {
	if w.cmd == nil {
		return
	}
	// The process may have exited already.
	_ = w.cmd.Process.Kill()
	_ = w.cmd.Wait()
	must(w.pipe.Close())
	must(os.RemoveAll(w.dir))
	w.cmd = nil
}

// serveRequests is the main function of a worker process.
func serveRequests(t *testing.T, dir string) {
	klog.SetLogger(logr.Discard())
	// The default handlers limit their rate by real time, and would sleep for years of virtual time.
	utilruntime.ErrorHandlers = []utilruntime.ErrorHandler{func(context.Context, error, string, ...any) {}}
	requests := gob.NewDecoder(os.Stdin)
	results := gob.NewEncoder(os.NewFile(3, "results"))
	// If the parent is interrupted, the pipes close and the worker cleans up.
	signal.Ignore(syscall.SIGINT, syscall.SIGTERM)
	defer func() { must(os.RemoveAll(dir)) }()
	for {
		var request workerRequest
		if requests.Decode(&request) != nil {
			return
		}
		if results.Encode(simulate(t, request, dir)) != nil {
			return
		}
	}
}

// simulate runs the request on virtual time.
func simulate(t *testing.T, request workerRequest, dir string) (r result) {
	dir, err := os.MkdirTemp(dir, "")
	must(err)
	finished := false
	defer func() {
		// synctest panics at the end, because some of the kubelet's goroutines never exit.
		if finished {
			_ = recover()
		}
		must(os.RemoveAll(dir))
	}()
	var progressed atomic.Bool
	defer watchForDeadlock(&progressed)()
	synctest.Test(t, func(t *testing.T) {
		go func() {
			for range time.Tick(checkPeriod) {
				progressed.Store(true)
			}
		}()
		featuregatetesting.SetFeatureGateDuringTest(t, utilfeature.DefaultFeatureGate, features.DynamicContainers, !request.Trace.GateDisabled)
		featuregatetesting.SetFeatureGateDuringTest(t, utilfeature.DefaultFeatureGate, features.DynamicNodeLocalEphemeralVolumes, !request.Trace.GateDisabled)
		rand.Seed(int64(request.Trace.Seed) + int64(request.Options.Jitter)<<32) //nolint:staticcheck // The kubelet's jitter uses the global source.
		r = newWorld(request.Trace, request.Options, dir).run()
		finished = true
	})
	return r
}

// watchForDeadlock calls reportDeadlock unless progressed is set at least once per stallTimeout.
func watchForDeadlock(progressed *atomic.Bool) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	go func() {
		for {
			select {
			case <-ctx.Done():
				return
			case <-time.After(stallTimeout):
				if !progressed.Swap(false) {
					reportDeadlock()
				}
			}
		}
	}()
	return cancel
}

// reportDeadlock prints the goroutines that keep virtual time from advancing, and exits. The usual
// cause is a goroutine that waits for a mutex that another one holds during a CRI or API call.
func reportDeadlock() {
	stacks := make([]byte, 1<<28)
	fmt.Printf("virtual time has stopped, because these goroutines are not durably blocked:\n\n")
	for stack := range strings.SplitSeq(string(stacks[:runtime.Stack(stacks, true)]), "\n\n") {
		if header, _, _ := strings.Cut(stack, "\n"); strings.Contains(header, "synctest bubble") && !strings.Contains(header, "durable") {
			fmt.Printf("%s\n\n", stack)
		}
	}
	os.Exit(1)
}
