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

package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
)

// scenario is one variant of the measurement.
type scenario struct {
	name string
	run  func(b *benchmark, ctx context.Context) error
}

// race measures the scheduling race that docs/operations/resources.md describes.
const race = "race"

// controlPlane measures the control plane of a large cluster. It requires kwok.
const controlPlane = "controlplane"

// scenarios lists all scenarios in the order in which they run. Scenarios that do not measure a
// runtime baseline are compared with the baseline of the plain scenario.
var scenarios = []scenario{
	{"plain", (*benchmark).plain},
	{"containers", (*benchmark).manyContainers},
	{"fill", (*benchmark).fill},
	{"batch", (*benchmark).batch},
	{"claims", (*benchmark).claims},
	{"stopping", (*benchmark).stopping},
	{"exit", (*benchmark).exit},
	{"volumes", (*benchmark).volumes},
	{"churn", (*benchmark).churn},
	{"statuses", (*benchmark).statuses},
	{"throughput", (*benchmark).throughput},
	{race, (*benchmark).race},
	{controlPlane, (*benchmark).controlPlane},
}

// defaultScenarios are the scenarios that a comparison of two builds needs.
var defaultScenarios = []string{"plain", "containers", "batch", "churn"}

func scenarioNames() []string {
	var names []string
	for _, s := range scenarios {
		names = append(names, s.name)
	}
	return names
}

// pause lets the node become idle between samples. The duration is randomized, so that samples do
// not synchronize with the kubelet's periodic work.
func (b *benchmark) pause(ctx context.Context) error {
	return sleep(ctx, b.options.pause/2+rand.N(b.options.pause+1))
}

func sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// repeat calls run --runs times, with a pause before each call.
func (b *benchmark) repeat(ctx context.Context, scenario string, run func() error) error {
	for i := range b.options.runs {
		if err := b.pause(ctx); err != nil {
			return err
		}
		if err := run(); err != nil {
			return fmt.Errorf("scenario %q, run %d: %w", scenario, i+1, err)
		}
	}
	return nil
}

// plain measures every operation once per run. The operations are interleaved, so that a change in
// the speed of the machine affects all of them equally. Each run uses a new pod for the ephemeral
// container, because ephemeral containers cannot be removed and would accumulate.
func (b *benchmark) plain(ctx context.Context) error {
	const name = "plain"
	target, err := b.createPods(ctx, 1, 1)
	if err != nil {
		return err
	}
	err = b.repeat(ctx, name, func() error {
		pod := b.newPod(1)
		s, err := b.create(ctx, pod)
		if err != nil {
			return err
		}
		b.report.add(name, opNewPod, s)
		if err := b.pause(ctx); err != nil {
			return err
		}
		if err := b.baseline(ctx, name, 1); err != nil {
			return err
		}
		if err := b.pause(ctx); err != nil {
			return err
		}
		if err := b.addAndRemove(ctx, name, target[0]); err != nil {
			return err
		}
		if err := b.pause(ctx); err != nil {
			return err
		}
		if _, s, err = b.addEphemeral(ctx, pod.Name); err != nil {
			return err
		}
		b.report.add(name, opEphemeral, s)
		if err := b.pause(ctx); err != nil {
			return err
		}
		if s, err = b.resize(ctx, pod.Name, resource.MustParse("20m")); err != nil {
			return err
		}
		b.report.add(name, opResize, s)
		if err := b.pause(ctx); err != nil {
			return err
		}
		if s, err = b.changeImage(ctx, pod.Name); err != nil {
			return err
		}
		b.report.add(name, opImage, s)
		return b.deletePods(ctx, pod.Name)
	})
	if err != nil {
		return err
	}
	b.report.summarizeLatency("RuntimeAlone", name, opBaseline, milestoneFirstInstruction)
	b.report.summarizeLatency("NewPod", name, opNewPod, milestoneFirstInstruction)
	b.report.summarizeLatency("Add", name, opAdd, milestoneFirstInstruction)
	b.report.summarizeLatency("Remove", name, opRemove, milestoneTerminated)
	return b.deletePods(ctx, target...)
}

// addAndRemove measures the addition of a container and its removal.
func (b *benchmark) addAndRemove(ctx context.Context, scenario, pod string) error {
	names, added, err := b.add(ctx, pod, 1)
	if err != nil {
		return err
	}
	b.report.add(scenario, opAdd, added...)
	if err := b.pause(ctx); err != nil {
		return err
	}
	removed, err := b.remove(ctx, pod, names...)
	if err != nil {
		return err
	}
	b.report.add(scenario, opRemove, removed...)
	return nil
}

// batch measures several containers in one request. Each milestone is measured until the last
// container reaches it.
func (b *benchmark) batch(ctx context.Context) error {
	name := fmt.Sprintf("%d in one request", b.options.batch)
	target, err := b.createPods(ctx, 1, 1)
	if err != nil {
		return err
	}
	err = b.repeat(ctx, name, func() error {
		if err := b.baseline(ctx, name, b.options.batch); err != nil {
			return err
		}
		if err := b.pause(ctx); err != nil {
			return err
		}
		names, added, err := b.add(ctx, target[0], b.options.batch)
		if err != nil {
			return err
		}
		b.report.add(name, opAdd, slowest(added))
		if err := b.pause(ctx); err != nil {
			return err
		}
		removed, err := b.remove(ctx, target[0], names...)
		if err != nil {
			return err
		}
		b.report.add(name, opRemove, slowest(removed))
		return nil
	})
	if err != nil {
		return err
	}
	b.report.summarizeLatency(fmt.Sprintf("Add/batch=%d", b.options.batch), name, opAdd, milestoneFirstInstruction)
	return b.deletePods(ctx, target...)
}

// claims measures a burst of tasks in a warm pool, in which every pod receives a container at the
// same time.
func (b *benchmark) claims(ctx context.Context) error {
	name := fmt.Sprintf("%d pods at once", b.options.claims)
	pods, err := b.createPods(ctx, b.options.claims, 1)
	if err != nil {
		return err
	}
	err = b.repeat(ctx, name, func() error {
		names, added, err := b.addToEach(ctx, pods)
		if err != nil {
			return err
		}
		b.report.add(name, opAdd, added...)
		b.report.add(name+", until the last", opAdd, slowest(added))
		for i, pod := range pods {
			if _, err := b.remove(ctx, pod, names[i]); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	return b.deletePods(ctx, pods...)
}

// stopping measures additions and removals while another container of the pod is terminating and
// uses its whole grace period.
func (b *benchmark) stopping(ctx context.Context) error {
	name := fmt.Sprintf("a sibling stops for %d s", gracePeriodSeconds)
	// Each sample must complete before the sibling's grace period expires.
	const maxSiblingAge = gracePeriodSeconds / 2 * time.Second
	target, err := b.createPods(ctx, 1, 1)
	if err != nil {
		return err
	}
	pod := target[0]
	var sibling string
	var since time.Time
	err = b.repeat(ctx, name, func() error {
		if sibling == "" || time.Since(since) > maxSiblingAge {
			if sibling, err = b.newTerminatingSibling(ctx, pod, sibling); err != nil {
				return err
			}
			since = time.Now()
		}
		if err := b.addAndRemove(ctx, name, pod); err != nil {
			return err
		}
		if b.watcher.hasTerminated(pod, sibling) {
			return fmt.Errorf("the sibling %s terminated during the sample, %v after its removal", sibling, time.Since(since))
		}
		return nil
	})
	if err != nil {
		return err
	}
	return b.deletePods(ctx, pod)
}

// newTerminatingSibling adds and removes a container that ignores SIGTERM. It first waits for the
// previous sibling, if any, so that at most one sibling is terminating.
func (b *benchmark) newTerminatingSibling(ctx context.Context, pod, previous string) (string, error) {
	if previous != "" {
		waitCtx, cancel := b.withTimeout(ctx)
		defer cancel()
		if _, err := b.watcher.waitTerminated(waitCtx, pod, previous); err != nil {
			return "", err
		}
	}
	sibling := b.newContainer("stopping", printTimeAndIgnoreSIGTERM)
	// An addition would wait for the resources that the sibling holds (G3).
	sibling.Resources = v1.ResourceRequirements{}
	names, _, err := b.addContainers(ctx, pod, []v1.Container{sibling})
	if err != nil {
		return "", err
	}
	if _, _, err := b.requestRemoval(ctx, pod, names...); err != nil {
		return "", err
	}
	return names[0], b.pause(ctx)
}
