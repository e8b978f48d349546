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

// unpatched is the plain scenario without pods/dynamic, for binaries that do not serve the
// subresource.
const unpatched = "unpatched"

// race measures the scheduling race that docs/operations/scheduling.md describes.
const race = "race"

// controlPlane measures the control plane of a large cluster. It requires kwok.
const controlPlane = "controlplane"

// scenarios lists all scenarios in the order in which they run. Scenarios that do not measure a
// runtime baseline are compared with the baseline of the plain scenario.
var scenarios = []scenario{
	{unpatched, (*benchmark).unpatched},
	{"plain", (*benchmark).plain},
	{"containers", (*benchmark).manyContainers},
	{"fill", (*benchmark).fill},
	{"pods", (*benchmark).manyPods},
	{"batch", (*benchmark).batch},
	{"staggered", (*benchmark).staggered},
	{"burst", (*benchmark).burst},
	{"claims", (*benchmark).claims},
	{"stopping", (*benchmark).stopping},
	{"exit", (*benchmark).exit},
	{"volumes", (*benchmark).volumes},
	{"churn", (*benchmark).churn},
	{race, (*benchmark).race},
	{controlPlane, (*benchmark).controlPlane},
}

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
// the speed of the machine affects all of them equally.
func (b *benchmark) plain(ctx context.Context) error {
	target, err := b.createPods(ctx, 1, 1)
	if err != nil {
		return err
	}
	err = b.interleave(ctx, func(name string) error {
		if err := b.addAndRemove(ctx, name, target[0]); err != nil {
			return err
		}
		return b.pause(ctx)
	})
	if err != nil {
		return err
	}
	return b.deletePods(ctx, target...)
}

func (b *benchmark) unpatched(ctx context.Context) error {
	if err := b.interleave(ctx, func(string) error { return nil }); err != nil {
		return err
	}
	return b.staggeredEphemeral(ctx)
}

// interleave takes the samples of the plain scenario. Each run measures a new pod and the runtime
// baseline, calls dynamic, and then measures an ephemeral container, a resize and an image change
// in the new pod. Each run uses a new pod because ephemeral containers cannot be removed and would
// accumulate. That pod is idle when the ephemeral container is added, like the pod that dynamic
// uses.
func (b *benchmark) interleave(ctx context.Context, dynamic func(scenario string) error) error {
	const name = "plain"
	return b.repeat(ctx, name, func() error {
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
		if err := dynamic(name); err != nil {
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
}

// addWithBaseline measures the runtime baseline, and then the addition and removal of a container.
func (b *benchmark) addWithBaseline(ctx context.Context, scenario, pod string) error {
	if err := b.baseline(ctx, scenario, 1); err != nil {
		return err
	}
	if err := b.pause(ctx); err != nil {
		return err
	}
	return b.addAndRemove(ctx, scenario, pod)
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

func (b *benchmark) manyPods(ctx context.Context) error {
	name := fmt.Sprintf("%d pods on the node", b.options.pods)
	pods, err := b.createPods(ctx, b.options.pods, 1)
	if err != nil {
		return err
	}
	if err := b.repeat(ctx, name, func() error { return b.addWithBaseline(ctx, name, pods[0]) }); err != nil {
		return err
	}
	return b.deletePods(ctx, pods...)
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
	return b.deletePods(ctx, target...)
}

func (b *benchmark) staggered(ctx context.Context) error {
	if err := b.separateRequests(ctx, b.staggeredName(), b.options.stagger); err != nil {
		return err
	}
	return b.staggeredEphemeral(ctx)
}

func (b *benchmark) staggeredName() string {
	return fmt.Sprintf("%d requests %v apart", b.options.batch, b.options.stagger)
}

// staggeredEphemeral repeats the staggered scenario with ephemeral containers, to measure them in a
// pod that is not idle.
func (b *benchmark) staggeredEphemeral(ctx context.Context) error {
	return b.repeat(ctx, b.staggeredName(), func() error {
		pods, err := b.createPods(ctx, 1, 1)
		if err != nil {
			return err
		}
		if err := b.pause(ctx); err != nil {
			return err
		}
		_, added, err := b.addStaggered(ctx, b.options.batch, b.options.stagger, func(ctx context.Context, _ int) (string, sample, error) {
			return b.addEphemeral(ctx, pods[0])
		})
		if err != nil {
			return err
		}
		b.report.add(b.staggeredName(), opEphemeral, added...)
		return b.deletePods(ctx, pods...)
	})
}

func (b *benchmark) burst(ctx context.Context) error {
	return b.separateRequests(ctx, fmt.Sprintf("%d requests at once", b.options.batch), 0)
}

// separateRequests measures overlapping additions to one pod, with one request and one sample per
// container. If interval is zero, it also measures the time until the last container has started,
// and a baseline for the same number of containers.
func (b *benchmark) separateRequests(ctx context.Context, name string, interval time.Duration) error {
	target, err := b.createPods(ctx, 1, 1)
	if err != nil {
		return err
	}
	err = b.repeat(ctx, name, func() error {
		last := name + ", until the last"
		if interval == 0 {
			if err := b.baseline(ctx, last, b.options.batch); err != nil {
				return err
			}
			if err := b.pause(ctx); err != nil {
				return err
			}
		}
		starts := make([]time.Time, b.options.batch)
		names, added, err := b.addStaggered(ctx, b.options.batch, interval, func(ctx context.Context, i int) (string, sample, error) {
			starts[i] = time.Now()
			return b.addOne(ctx, target[0])
		})
		if err != nil {
			return err
		}
		b.report.add(name, opAdd, added...)
		if interval == 0 {
			b.report.add(last, opAdd, untilLast(added, starts))
		}
		_, err = b.remove(ctx, target[0], names...)
		return err
	})
	if err != nil {
		return err
	}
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
		names, added, err := b.addStaggered(ctx, len(pods), 0, func(ctx context.Context, i int) (string, sample, error) {
			return b.addOne(ctx, pods[i])
		})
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
