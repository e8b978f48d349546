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

// dynamic_perf measures how long it takes to add a container to a running pod and to remove it. It
// compares the results with an ephemeral container, a new pod, and the runtime baseline, which is
// the time that the container runtime alone needs. Reports label the baseline "floor".
//
// dynamic_perf must run as root on the node under test, because it calls the container runtime,
// reads container logs, and needs all timestamps to come from one clock. The image must already be
// present on the node.
//
// If a milestone cannot be observed, the run fails without a report. No value is ever estimated.
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/pflag"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/component-helpers/podcontainers"
	"k8s.io/klog/v2"
	imageutils "k8s.io/kubernetes/test/utils/image"
)

const usageText = `Measures how long it takes to add a container to a running pod and to remove it.

Run this benchmark through hack/bench/run.sh, which sets the flags that describe the cluster. If the
local cluster is not running, the script starts it and shuts it down afterward.

Examples:
  # Compare an addition with a new pod and the runtime baseline (about a minute)
  hack/bench/run.sh --scenarios=plain

  # Measure the cost of a steady load of two containers per second across ten pods
  hack/bench/run.sh --scenarios=churn --churn-pods=10 --churn-rates=2`

type options struct {
	kubeconfig      string
	runtimeEndpoint string
	cgroupParent    string
	node            string
	image           string
	outputDir       string
	kubeletDir      string
	pids            map[string]int
	timeout         time.Duration

	// checkOnly lets scripts validate the flags without running the benchmark.
	checkOnly     bool
	scenarios     sets.Set[string]
	runs          int
	pause         time.Duration
	containers    []int
	fill          int
	nodes         int
	batch         int
	claims        int
	churnDuration time.Duration
	churnDwell    time.Duration
	churnPods     []int
	churnSize     int
	churnRates    []float64
}

func parseOptions(args []string) (options, error) {
	var o options
	var names []string
	flags := pflag.NewFlagSet("dynamic_perf", pflag.ContinueOnError)
	flags.SortFlags = false
	flags.Usage = func() {
		fmt.Fprintf(os.Stderr, "%s\n\nFlags:\n%s", usageText, flags.FlagUsages())
	}
	flags.StringVar(&o.kubeconfig, "kubeconfig", "", "Path to the kubeconfig. Defaults to $KUBECONFIG, then to ~/.kube/config.")
	flags.StringVar(&o.runtimeEndpoint, "runtime-endpoint", "unix:///run/containerd/containerd.sock", "Endpoint of the container runtime that the kubelet uses.")
	flags.StringVar(&o.cgroupParent, "cgroup-parent", "", "Parent cgroup for the runtime baseline's sandboxes. Must not be managed by the kubelet. Removed after the run if it is empty. Defaults to the container runtime's default.")
	flags.StringVar(&o.node, "node", "", "Name of the node that runs the benchmark. Required if the cluster has more than one node.")
	flags.StringVar(&o.image, "image", imageutils.GetE2EImage(imageutils.BusyBox), "Image with a shell that supports EPOCHREALTIME. This image and agnhost, which the image change uses, must be present on the node.")
	flags.StringVar(&o.outputDir, "output-dir", "", "Directory for the report as text and as PerfData JSON, and for its summary in the format of benchstat. If unset, the report is printed instead of its summary.")
	flags.StringToIntVar(&o.pids, "pid", nil, "Processes to measure during churn, as name=pid. May be repeated. The process named kubelet is paused for a few seconds during each baseline sample. The removal baseline and the containers and fill scenarios require the kubelet's PID.")
	flags.StringVar(&o.kubeletDir, "kubelet-dir", "", "Root directory of the kubelet. If set, the churn scenario counts pod checkpoint writes.")
	flags.DurationVar(&o.timeout, "timeout", 5*time.Minute, "How long to wait for a single operation before the run fails.")
	flags.StringSliceVar(&names, "scenarios", defaultScenarios, "Scenarios to run, in this fixed order: "+strings.Join(scenarioNames(), ", ")+". The summary covers only statuses and the default ones. Some scenarios are compared with the runtime baseline only if plain also runs. "+
		"statuses raises the churn in the first of --churn-pods through --churn-rates, until it misses the SLO of KEP-5972. "+
		race+" counts the pods that a full node rejects during --churn-duration. "+
		controlPlane+" updates pods on --nodes simulated nodes, using --churn-rates, --churn-dwell and --churn-duration.")
	flags.BoolVar(&o.checkOnly, "check-flags", false, "Validate the flags and exit.")
	if err := flags.MarkHidden("check-flags"); err != nil {
		return o, err
	}
	flags.IntVar(&o.runs, "runs", 9, "Number of runs of each scenario except fill, churn, statuses, throughput, race and controlplane.")
	flags.DurationVar(&o.pause, "pause", 150*time.Millisecond, "Mean pause between samples. Each pause is randomized between 50 and 150 percent of this value.")
	flags.IntSliceVar(&o.containers, "containers", []int{30}, "Numbers of idle containers in the pods of the containers scenario.")
	flags.IntVar(&o.fill, "fill", 100, "Number of containers that the fill scenario adds to one pod.")
	flags.IntVar(&o.nodes, "nodes", 1000, "Number of simulated nodes in the controlplane scenario. Each node has 5 pods.")
	flags.IntVar(&o.batch, "batch", 10, "Number of containers to add in the batch scenario.")
	flags.IntVar(&o.claims, "claims", 30, "Number of pods that concurrently receive a container in the claims scenario.")
	flags.DurationVar(&o.churnDuration, "churn-duration", 20*time.Second, "How long the churn scenario starts new cycles at each rate.")
	flags.DurationVar(&o.churnDwell, "churn-dwell", 0, "How long the churn scenario waits before it removes a container that is reported as running.")
	flags.IntSliceVar(&o.churnPods, "churn-pods", []int{1, 20}, "Numbers of pods across which the churn scenario spreads its cycles.")
	flags.IntVar(&o.churnSize, "churn-containers", 1, "Number of idle containers in each pod of the churn scenario.")
	flags.Float64SliceVar(&o.churnRates, "churn-rates", []float64{3}, "Rates of the churn scenario, in cycles per second across all pods. A cycle adds and removes one container. Arrivals follow a Poisson process and are identical in every run.")
	if err := flags.Parse(args); err != nil {
		return o, err
	}
	o.scenarios = sets.New(names...)
	return o, o.validate(flags.Args())
}

func (o *options) validate(args []string) error {
	if len(args) > 0 {
		return fmt.Errorf("unexpected arguments %q", args)
	}
	if unknown := o.scenarios.Difference(sets.New(scenarioNames()...)); len(unknown) > 0 {
		return fmt.Errorf("--scenarios: unknown scenarios %v, must be among %v", sets.List(unknown), scenarioNames())
	}
	if len(o.scenarios) == 0 {
		return fmt.Errorf("--scenarios must name at least one of %v", scenarioNames())
	}
	if slices.Min(slices.Concat([]int{o.runs, o.fill, o.nodes, o.claims, o.churnSize}, o.containers, o.churnPods)) < 1 {
		return fmt.Errorf("--runs, --containers, --fill, --nodes, --claims, --churn-pods and --churn-containers must be at least 1")
	}
	if o.batch < 1 || o.batch > podcontainers.MaxRemovedContainerStatuses {
		return fmt.Errorf("--batch must be from 1 to %d: the kubelet retains only that many statuses of removed containers", podcontainers.MaxRemovedContainerStatuses)
	}
	if slices.ContainsFunc(o.churnRates, func(rate float64) bool { return rate <= 0 }) {
		return fmt.Errorf("--churn-rates must be positive")
	}
	if min(o.timeout, o.churnDuration) <= 0 || o.pause < 0 {
		return fmt.Errorf("--timeout and --churn-duration must be positive, and --pause must not be negative")
	}
	if o.churnDwell < 0 || o.churnDwell >= o.timeout {
		return fmt.Errorf("--churn-dwell must be non-negative and less than --timeout")
	}
	return nil
}

func run(args []string) error {
	o, err := parseOptions(args)
	if err != nil || o.checkOnly {
		return err
	}
	// The first signal cancels the run and starts the cleanup. A second signal exits immediately.
	signals := []os.Signal{os.Interrupt, syscall.SIGTERM}
	if !signal.Ignored(syscall.SIGHUP) {
		signals = append(signals, syscall.SIGHUP)
	}
	ctx, stop := signal.NotifyContext(context.Background(), signals...)
	defer stop()
	context.AfterFunc(ctx, stop)

	b, err := newBenchmark(ctx, o)
	if err != nil {
		return err
	}
	if err = b.run(ctx); ctx.Err() != nil {
		err = errors.New("interrupted, no report was written")
	} else if err == nil {
		err = b.report.write(o.outputDir)
	}
	return errors.Join(err, b.cleanup(context.WithoutCancel(ctx)))
}

func main() {
	err := run(os.Args[1:])
	klog.Flush()
	if err != nil && !errors.Is(err, pflag.ErrHelp) {
		fmt.Fprintf(os.Stderr, "dynamic_perf: %v\n", err)
		os.Exit(1)
	}
}
