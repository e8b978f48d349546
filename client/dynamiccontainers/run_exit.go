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

package dynamiccontainers

import (
	"cmp"
	"context"

	v1 "k8s.io/api/core/v1"
)

// awaitExit waits until the container has exited and its output is complete.
func (r *run) awaitExit(ctx context.Context, pod *v1.Pod, added *v1.Container, s *stream) (*ExitStatus, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	exited := make(chan *ExitStatus, 1)
	client := r.client
	go func() {
		pod, err := client.Wait(ctx, pod, added.Name, exitedUnchanged(added))
		if err != nil {
			cancel(err)
			return
		}
		exited <- exitStatusOf(pod, added.Name)
		s.noteExit()
	}()
	select {
	case <-s.done:
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
	if s.err != nil {
		return nil, cmp.Or(context.Cause(ctx), s.err)
	}
	if exit := exitStatusFromStream(added, s.exitCode); exit != nil && ctx.Err() == nil {
		return exit, nil
	}
	select {
	case exit := <-exited:
		return exit, nil
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}

// exitStatusFromStream returns the exit status that the pod is about to report, or nil if the exit
// code from the streams does not tell.
func exitStatusFromStream(c *v1.Container, code *int) *ExitStatus {
	// A preStop hook can end the command without a signal.
	if code == nil || c.Lifecycle != nil {
		return nil
	}
	if *code == 0 {
		return &ExitStatus{Reason: "Completed"}
	}
	hasOtherMessage := c.TerminationMessagePath != v1.TerminationMessagePathDefault || c.TerminationMessagePolicy != v1.TerminationMessageReadFile
	// The kubelet must see a failure that a restart rule can match.
	if hasOtherMessage || canRestart(c) {
		return nil
	}
	return &ExitStatus{Code: *code, Reason: "Error"}
}

// exitedUnchanged returns the milestone Exited, but fails if an update makes the kubelet stop the
// added container.
func exitedUnchanged(added *v1.Container) Milestone {
	return func(pod *v1.Pod, name string) (bool, error) {
		if c := FindContainer(pod.Spec.Containers, name); c != nil && needsRestart(added, c) {
			return false, &Failure{Container: name, Explanation: "its image or resources were updated, which restarts it"}
		}
		return Exited(pod, name)
	}
}

func needsRestart(before, after *v1.Container) bool {
	for _, policy := range after.ResizePolicy {
		name := policy.ResourceName
		isUnchanged := after.Resources.Requests[name].Equal(before.Resources.Requests[name]) && after.Resources.Limits[name].Equal(before.Resources.Limits[name])
		if policy.RestartPolicy == v1.RestartContainer && !isUnchanged {
			return true
		}
	}
	return after.Image != before.Image
}

// exitStatusOf returns nil if the container has no status, or has not exited.
func exitStatusOf(pod *v1.Pod, name string) *ExitStatus {
	status := FindStatus(pod, name)
	if status == nil || LastExit(status) == nil {
		return nil
	}
	exit := LastExit(status)
	if exit.ExitCode == 0 {
		return &ExitStatus{Reason: exit.Reason}
	}
	return &ExitStatus{Code: int(exit.ExitCode), Reason: exit.Reason, Message: exit.Message}
}
