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
	"context"
	"os"
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/component-helpers/podcontainers"
	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"
	"k8s.io/cri-streaming/pkg/streaming/remotecommand"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
)

// The rules in this file cover what upstream lacks: the log, the client and the termination reason
// of a temporary container. Neighbor traces check that such a container does not affect the phase.

// attachTimeout is how long an attached container may run without a client.
const attachTimeout = 30 * time.Second

// makeTemporary makes an added container temporary.
func (g *generator) makeTemporary(c *containerSpec) {
	c.Temporary = oneOf(g, podcontainers.TemporaryAttached, podcontainers.TemporaryLogged)
	if c.Temporary == podcontainers.TemporaryAttached {
		// A client cannot follow its command through a restart.
		c.Restart = v1.ContainerRestartPolicyNever
		c.RestartAll = false
		c.RestartOnResize = false
	}
}

// addTemporaryContainers makes half of the trace's added containers temporary, and attaches clients
// to some of them.
func (g *generator) addTemporaryContainers() {
	steps := g.trace.Steps
	names := map[string][]string{}
	g.trace.Steps = nil
	for _, s := range steps {
		for i := range s.Containers {
			if s.isAdditionOrRemoval() && g.IntN(2) == 0 {
				g.makeTemporary(&s.Containers[i])
				names[s.Pod] = append(names[s.Pod], s.Containers[i].Name)
			}
		}
		g.trace.Steps = append(g.trace.Steps, s)
		if len(names[s.Pod]) > 0 && g.IntN(8) == 0 {
			g.trace.Steps = append(g.trace.Steps, step{At: s.At, Op: "attach", Pod: s.Pod, Names: g.some(names[s.Pod]), For: g.duration()})
		}
	}
}

// temporaryValue returns containerSpec.Temporary, which is the only variable of a container.
func temporaryValue(c *v1.Container) string {
	if len(c.Env) == 0 {
		return ""
	}
	return c.Env[0].Value
}

// decidesPhase returns true unless the container is temporary and the pod has one that is not.
func decidesPhase(pod *v1.Pod, c *v1.Container) bool {
	hasWorkload := slices.ContainsFunc(pod.Spec.Containers, func(other v1.Container) bool { return temporaryValue(&other) == "" })
	return temporaryValue(c) == "" || !hasWorkload
}

// runsOnce returns true if the container is temporary and cannot restart. Neither an update nor
// RestartAllContainers starts it again.
func (p *podHistory) runsOnce(s *specHistory) bool {
	return temporaryValue(s.Container) != "" && p.restartPolicy(s) == v1.RestartPolicyNever && len(s.RestartPolicyRules) == 0
}

// attach sends the kubelet an attach request that stays in flight for the step's duration.
func (w *world) attach(s step, c *container) {
	kubelet := w.kubelet
	if kubelet == nil {
		return
	}
	go func() {
		ctx, cancel := context.WithTimeout(context.Background(), s.For)
		defer cancel()
		pod := kubecontainer.BuildPodFullName(s.Pod, metav1.NamespaceDefault)
		if _, err := kubelet.GetAttach(ctx, pod, "", c.name(), remotecommand.Options{Stdout: true}); err == nil {
			<-ctx.Done()
		}
	}()
}

// Attach tells the checker when the request begins and ends.
func (r *runtimeClient) Attach(ctx context.Context, request *runtimeapi.AttachRequest) (*runtimeapi.AttachResponse, error) {
	r.w.mu.Lock()
	defer r.w.mu.Unlock()
	a := r.w.checker.attempts[r.w.runtime.container(request.ContainerId)]
	if a == nil || r.connection.Err() != nil {
		return nil, errUnavailable
	}
	r.w.log(a.pod(), "cri", "Attach %s", a.id)
	a.wasAbandoned = a.mayBeAbandoned()
	a.clients++
	context.AfterFunc(ctx, func() {
		r.w.mu.Lock()
		defer r.w.mu.Unlock()
		// The crash of a kubelet has already ended its requests.
		if r.connection.Err() == nil {
			r.w.log(a.pod(), "user", "detached from %s", a.id)
			a.clients--
			a.idleSince = time.Now()
		}
	})
	return &runtimeapi.AttachResponse{}, nil
}

func (a *attempt) isAttached() bool {
	return temporaryValue(a.spec.Container) == podcontainers.TemporaryAttached
}

// isAbandoned returns true if the kubelet must stop the attempt, because it has no client.
func (a *attempt) isAbandoned() bool {
	return a.isAttached() && a.clients == 0 && time.Since(latest(a.startedAt, a.idleSince)) >= attachTimeout
}

// mayBeAbandoned is like isAbandoned, but a client that came too late does not count.
func (a *attempt) mayBeAbandoned() bool {
	return a.wasAbandoned || a.isAbandoned()
}

// checkLogDiscarded checks that an attached container starts with a null device as its log, if the
// host allows that.
func (k *checker) checkLogDiscarded(p *podHistory, a *attempt) {
	if !a.isAttached() || !allowsDevices(k.w.dir) {
		return
	}
	if info, err := os.Lstat(a.logPath()); err != nil || info.Mode()&os.ModeCharDevice == 0 {
		k.report(p.name, "Temporary/Logged", "%s is attached, but its log is not a device", a.id)
	}
}

func allowsDevices(dir string) bool {
	path := filepath.Join(dir, "null")
	if err := unix.Mknod(path, unix.S_IFCHR|0o600, int(unix.Mkdev(1, 3))); err != nil && !os.IsExist(err) {
		return false
	}
	_, err := os.ReadFile(path)
	return err == nil
}

// checkTerminationReason checks that the status tells whether the kubelet has cut a command.
func (k *checker) checkTerminationReason(p *podHistory, a *attempt, reason string) {
	// A client knows that a removed container was stopped, and only reads the last attempt.
	if temporaryValue(a.spec.Container) == "" || a.spec.removed || a != a.spec.last() {
		return
	}
	// After a force deletion, no client can read the status. Without the container, there is no exit.
	if p.gone || reason == "ContainerStatusUnknown" {
		return
	}
	isInterrupted := reason == "Interrupted"
	if !a.sigtermAt.IsZero() && !isInterrupted {
		k.report(p.name, "Temporary/InterruptionHidden", "%s got its stop signal, but has the reason %s", a.id, reason)
	}
	if a.stopCalledAt.IsZero() && isInterrupted {
		k.report(p.name, "Temporary/InterruptedWithoutStop", "%s was never stopped, but has the reason %s", a.id, reason)
	}
}
