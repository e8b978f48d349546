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

package kuberuntime

import (
	"context"
	goruntime "runtime"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"
)

const (
	// maxStopsBeginning is how many containers of a pod may get their signal at the same time. The shim of
	// containerd (seen with 2.4.2) hands the exits of its children, the containers and the processes of
	// runc, on through buffers that hold 32. A stop makes two at once; with more exits than that
	// outstanding, the shim blocks for a second at each, and with 20 stops for minutes. More at the same time
	// would not be over any sooner. See docs/operations/runtimes.md.
	maxStopsBeginning = 10
	// signalDelay is more than it takes until a container has got its signal and has exited, on a node that is not busy.
	signalDelay = 500 * time.Millisecond
	// restBetweenStops is how long the next stop waits when the runtime did not answer the last one. A shim
	// that has more exits outstanding than it can hold works off one a second, and more stops than that
	// would keep it from ever being done.
	restBetweenStops = 5 * time.Second
	// questionTimeout is how long the runtime may take to say whether a container has got its signal, and maxQuestions
	// how often it is asked before the next stop gets the turn all the same.
	questionTimeout = 5 * time.Second
	maxQuestions    = 20
	// noKill is longer than it takes until the kubelet itself has a container killed, in seconds.
	noKill = 600
)

// pacedStops lets only some containers of a pod begin to stop at the same time; the others wait for
// their turn. The zero value is ready to use.
type pacedStops struct {
	lock sync.Mutex
	pods map[types.UID]*podStops
	// begun is called when it is the turn of a container, if it is set: this file stands in a commit of its own, before those that need it.
	begun func(ctx context.Context, podUID types.UID, containerID string)
}

// podStops are the stops in a pod.
type podStops struct {
	// users are those that hold or wait for one of the turns. The lock of pacedStops is held for it.
	users int
	turns semaphore
	// questions lets one stop at a time ask for its signal: an answer makes an exit as well.
	questions semaphore
	// stopping are the containers that are being stopped, and expected those that soon will be, or are. The lock is held for them, too.
	stopping, expected int
	// unanswered is true if the runtime did not answer the last stop that ended. The lock is held for it, too.
	unanswered bool
}

// begin waits for the turn of a stop in the pod, or until the context is done. The stop gives its turn
// back by end, which may be called more than once. If others wait, it does so by itself when the container
// goes on although it has got its signal: how long is its own affair.
func (s *pacedStops) begin(ctx context.Context, podUID types.UID, goesOn func() bool) (end func()) {
	stops := s.use(podUID, 0)
	turns := 1
	err := stops.turns.acquire(ctx, turns)
	if err == nil && s.isUnanswered(podUID) {
		stops.turns.release(turns)
		turns = maxStopsBeginning
		err = stops.turns.acquire(ctx, turns)
	}
	if err != nil {
		// What is called then fails by itself.
		s.leave(podUID, 0)
		return func() {}
	}

	ended := make(chan struct{})
	giveBack := sync.OnceFunc(func() {
		close(ended)
		stops.turns.release(turns)
		s.leave(podUID, 0)
	})
	if turns == maxStopsBeginning {
		time.AfterFunc(restBetweenStops, giveBack)
		return func() {
			if !s.isUnanswered(podUID) {
				giveBack()
			}
		}
	}
	go func() {
		defer giveBack()
		for questions := 0; questions < maxQuestions; {
			select {
			case <-time.After(signalDelay):
			case <-ended:
				return
			}
			// After a stop that was not answered the next one waits for all turns.
			if s.isCrowded(podUID) || s.isUnanswered(podUID) {
				questions++
				if stops.ask(ctx, ended, goesOn) {
					return
				}
			}
		}
	}()
	return giveBack
}

// ask returns whether the container of a stop that has not ended goes on.
func (p *podStops) ask(ctx context.Context, ended <-chan struct{}, goesOn func() bool) bool {
	if p.questions.acquire(ctx, 1) != nil {
		return false
	}
	defer p.questions.release(1)
	select {
	case <-ended:
		return false
	default:
		return goesOn()
	}
}

func (s *pacedStops) use(podUID types.UID, stopping int) *podStops {
	s.lock.Lock()
	defer s.lock.Unlock()
	if s.pods == nil {
		s.pods = map[types.UID]*podStops{}
	}
	stops := s.pods[podUID]
	if stops == nil {
		stops = &podStops{turns: newSemaphore(maxStopsBeginning), questions: newSemaphore(1)}
		s.pods[podUID] = stops
	}
	stops.users++
	stops.stopping += stopping
	return stops
}

func (s *pacedStops) leave(podUID types.UID, stopping int) {
	s.lock.Lock()
	defer s.lock.Unlock()
	stops := s.pods[podUID]
	stops.stopping -= stopping
	if stops.users--; stops.users == 0 {
		delete(s.pods, podUID)
	}
}

// expect tells that so many more containers of the pod are to be stopped together, or less when one has been: the first of them
// cannot see the others yet.
func (s *pacedStops) expect(podUID types.UID, containers int) {
	stops := s.use(podUID, 0)
	defer s.leave(podUID, 0)
	s.lock.Lock()
	defer s.lock.Unlock()
	stops.expected += containers
	stops.users += containers
}

// isCrowded returns true if more containers of the pod are being stopped than may begin to at once.
func (s *pacedStops) isCrowded(podUID types.UID) bool {
	s.lock.Lock()
	defer s.lock.Unlock()
	return s.pods[podUID] != nil && max(s.pods[podUID].stopping, s.pods[podUID].expected) > maxStopsBeginning
}

func (s *pacedStops) isUnanswered(podUID types.UID) bool {
	s.lock.Lock()
	defer s.lock.Unlock()
	return s.pods[podUID] != nil && s.pods[podUID].unanswered
}

// ended tells of a stop in the pod that ended with that error, or none.
func (s *pacedStops) ended(podUID types.UID, err error) {
	s.lock.Lock()
	defer s.lock.Unlock()
	if stops := s.pods[podUID]; stops != nil {
		stops.unanswered = status.Code(err) == codes.DeadlineExceeded
	}
}

// beginStop waits for the turn of a stop of the container, see pacedStops.begin.
func (m *kubeGenericRuntimeManager) beginStop(ctx context.Context, podUID types.UID, id string) (end func()) {
	end = m.pacedStops.begin(ctx, podUID, func() bool { return m.goesOn(ctx, id) })
	if m.pacedStops.begun != nil {
		m.pacedStops.begun(ctx, podUID, id)
	}
	return end
}

// goesOn returns true if the container runs, and has got the signal that the runtime was told to send it. containerd's
// shim does one thing at a time for a container: it answers an update, of nothing, when it is done with the signal,
// and with an error if the container has exited, also if nobody else knows of that yet. Other runtimes have no such shim.
func (m *kubeGenericRuntimeManager) goesOn(ctx context.Context, id string) bool {
	if m.runtimeName != "containerd" || goruntime.GOOS == "windows" {
		return true
	}
	// Until it has answered, containerd lists no containers.
	ctx, cancel := context.WithTimeout(ctx, questionTimeout)
	defer cancel()
	service := m.runtimeService
	if instrumented, ok := service.(*instrumentedRuntimeService); ok {
		// That the container has exited is an answer, and counts as no error of the runtime.
		service = instrumented.service
	}
	err := service.UpdateContainerResources(ctx, id, &runtimeapi.ContainerResources{Linux: &runtimeapi.LinuxContainerResources{}})
	// A shim without updates, as older ones of gVisor, says nothing of the container.
	return err == nil || status.Code(err) == codes.Unimplemented || strings.Contains(err.Error(), "not implemented")
}

// stopContainer stops the container when it is its turn in the pod. The grace period, in seconds, begins then.
func (m *kubeGenericRuntimeManager) stopContainer(ctx context.Context, pod *v1.Pod, id string, gracePeriod int64) error {
	m.pacedStops.use(pod.UID, 1)
	defer m.pacedStops.leave(pod.UID, 1)
	stop := func(gracePeriod int64) error {
		err := m.runtimeService.StopContainer(ctx, id, gracePeriod)
		m.pacedStops.ended(pod.UID, err)
		return err
	}
	end := m.beginStop(ctx, pod.UID, id)
	defer end()
	// The first of many that stop with their pod cannot see the others yet.
	mayBeMany := len(pod.Spec.Containers) > maxStopsBeginning
	// Other runtimes need no help, and one may not take the second order before it has carried out the first: CRI-O with Kata does not.
	if m.runtimeName != "containerd" || !mayBeMany && !m.pacedStops.isCrowded(pod.UID) {
		return stop(gracePeriod)
	}

	// The grace periods of many end at once, and the runtime would kill all that is left then at the same
	// time. So it is told to when it is the container's turn again.
	stopped := make(chan error, 1)
	go func() { stopped <- stop(gracePeriod + noKill) }()
	select {
	case err := <-stopped:
		return err
	case <-time.After(time.Duration(gracePeriod) * time.Second):
	}
	end()
	endKill := m.beginStop(ctx, pod.UID, id)
	defer endKill()
	return stop(0)
}

// semaphore serves those that wait in their order. That of golang.org/x/sync is not in vendor/.
type semaphore struct {
	// first is held by the one that is served: two that each have a part of what they need would wait for each other.
	first, held chan struct{}
}

func newSemaphore(size int) semaphore {
	return semaphore{first: make(chan struct{}, 1), held: make(chan struct{}, size)}
}

// acquire takes n, or nothing if the context is done before they are free.
func (s semaphore) acquire(ctx context.Context, n int) error {
	select {
	case s.first <- struct{}{}:
		defer func() { <-s.first }()
	case <-ctx.Done():
		return ctx.Err()
	}
	for taken := range n {
		select {
		case s.held <- struct{}{}:
		case <-ctx.Done():
			s.release(taken)
			return ctx.Err()
		}
	}
	return nil
}

func (s semaphore) release(n int) {
	for range n {
		<-s.held
	}
}
