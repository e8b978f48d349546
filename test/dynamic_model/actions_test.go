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
	"context"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

const (
	// bulkRemovalSize is the number of containers that remove-many removes in one update. It is more
	// than the containerd shim can stop concurrently.
	bulkRemovalSize = 50
	// bulkRemovalTimeout is the time in which these containers must terminate.
	bulkRemovalTimeout = (gracePeriod + 90) * time.Second
)

// actions holds all actions by the name that .steps files use. The pod has converged before and
// after each action.
var actions = map[string]func(*pod, *rand.Rand) error{
	"churn":                  (*pod).churn,
	"remove-gracefully":      (*pod).removeGracefully,
	"remove-many":            (*pod).removeMany,
	"remove-served":          (*pod).removeServed,
	"restart-containerd":     restart("containerd"),
	"restart-kube-apiserver": restart("kube-apiserver"),
	"restart-kubelet":        restart("kubelet"),
}

func (p *pod) newRandomContainer(r *rand.Rand) *container {
	return p.newContainer([]behavior{quick, graceful}[r.IntN(2)], r.IntN(3) == 0)
}

// updateRandomly adds a container and removes about half of the others. It then pauses briefly, so
// that the next event can occur while the runtime is working on the update.
func (p *pod) updateRandomly(r *rand.Rand) error {
	added, pause := p.newRandomContainer(r), time.Duration(r.IntN(1000))*time.Millisecond
	removed := slices.DeleteFunc(slices.Clone(p.containers[1:]), func(*container) bool { return r.IntN(2) == 0 })
	err := p.update([]*container{added}, removed)
	time.Sleep(pause)
	return err
}

// churn sends several updates without waiting for the kubelet.
func (p *pod) churn(r *rand.Rand) error {
	for range 5 {
		if err := p.updateRandomly(r); err != nil {
			return err
		}
	}
	return p.waitForConvergence()
}

// removeGracefully removes a container that needs its preStop hook and part of its grace period.
func (p *pod) removeGracefully(*rand.Rand) error {
	c := p.newContainer(graceful, false)
	if err := p.addAndWait(c); err != nil {
		return err
	}
	return p.removeAndWait(c)
}

// removeMany adds bulkRemovalSize containers and removes them in one update.
func (p *pod) removeMany(*rand.Rand) error {
	var containers []*container
	for range bulkRemovalSize {
		containers = append(containers, p.newContainer(quick, false))
	}
	if err := p.addAndWait(containers...); err != nil {
		return err
	}
	start := time.Now()
	if err := p.removeAndWait(containers...); err != nil {
		return err
	}
	if took := time.Since(start); took > bulkRemovalTimeout {
		return fmt.Errorf("removing %d containers took %v, want at most %v", bulkRemovalSize, took.Round(time.Second), bulkRemovalTimeout)
	}
	return nil
}

// removeServed removes the container that backs the pod's Service.
func (p *pod) removeServed(*rand.Rand) error {
	if p.served() == nil {
		if err := p.addAndWait(p.newContainer(quick, true)); err != nil {
			return err
		}
	}
	// Let pending syncs of the Service finish. Any other sync would hide a missed endpoint update.
	time.Sleep(3 * time.Second)
	return p.removeAndWait(p.served())
}

// startSlowRemoval adds and removes a container that ignores SIGTERM. It returns when the container
// has received the signal.
func (p *pod) startSlowRemoval() error {
	c := p.newContainer(ignoreTerm, false)
	if err := p.addAndWait(c); err != nil {
		return err
	}
	if err := p.update(nil, []*container{c}); err != nil {
		return err
	}
	return eventually(func() error { return p.checkEvent(c, "term") })
}

// restart returns an action that kills a component while containers are starting and terminating.
func restart(component string) func(*pod, *rand.Rand) error {
	return func(p *pod, r *rand.Rand) error {
		isNodeComponent := component != "kube-apiserver"
		if !isNodeComponent && filepath.Base(p.script) != "local-up-cluster.sh" {
			p.log("skipped, because %s cannot restart %s", p.script, component)
			return nil
		}
		if err := p.startSlowRemoval(); err != nil {
			return err
		}
		if err := p.updateRandomly(r); err != nil {
			return err
		}
		p.log("kill %s", component)
		if err := p.kill(component); err != nil {
			return err
		}
		if isNodeComponent {
			p.interrupted = true
			if err := p.updateRandomly(r); err != nil {
				return err
			}
		}
		if err := p.startKilled(); err != nil {
			return err
		}
		p.log("started %s", component)
		return p.waitForConvergence()
	}
}

// deleteDuringRemoval deletes the pod while a removed container is terminating, and waits until the
// kubelet has cleaned up.
func (p *pod) deleteDuringRemoval() error {
	if err := p.startSlowRemoval(); err != nil {
		return err
	}
	p.log("delete the pod")
	if err := p.client.CoreV1().Pods(p.namespace).Delete(context.Background(), p.name, metav1.DeleteOptions{}); err != nil {
		return err
	}
	return eventually(p.checkDeleted)
}
