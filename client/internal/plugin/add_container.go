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

package plugin

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	corev1 "k8s.io/api/core/v1"
	cmdutil "k8s.io/kubectl/pkg/cmd/util"

	"dynamic-containers/client/dynamiccontainers"
)

// startGrace is how long --wait watches a started container. The kubelet can report a container as
// running although its command fails at once.
const startGrace = time.Second

// completeContainer applies the defaults for a container that is not a task.
func (o *AddOptions) completeContainer(f cmdutil.Factory, cmd *cobra.Command, target string) error {
	o.defaultExemption(cmd, !servesTraffic(o.Container))
	if o.AllPods && o.DryRunStrategy == cmdutil.DryRunNone {
		if o.Wait == waitNever && cmd.Flags().Changed("wait") {
			return errWaitIsImplied
		}
		o.Wait = waitUntilReady
	}
	return o.completeTarget(f, target, podChoice{advice: "; to change all of its pods, use --all-pods"})
}

// addToAllPods adds the container to each selected pod that lacks it.
func (o *AddOptions) addToAllPods(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	name, isDisruptive := o.Container.Name, !o.Client.ReadinessExempt || o.upstreamVersion() != ""
	s, err := o.newSequence(ctx, &o.Cluster, podChange{
		container:     name,
		mustStayReady: o.Wait == waitUntilReady,
		isInSpec:      func(pod *corev1.Pod) bool { return hasContainer(pod, name) },
		isDisruptive:  func(*corev1.Pod) bool { return isDisruptive },
		apply:         o.addToPod,
	})
	if err != nil {
		return err
	}
	return s.run(ctx)
}

// addToPod adds the container to one pod, waits as --wait says, and prints the result.
func (o *AddOptions) addToPod(ctx context.Context, pod *corev1.Pod) (*corev1.Pod, error) {
	o.Pod = pod
	container, err := o.inherit(o.Container, pod)
	if err != nil {
		return nil, err
	}
	o.warnAboutCopiedHook(container)
	var volumes []string
	for _, volume := range o.newVolumes {
		volumes = append(volumes, volume.Name)
	}
	result := "added" + withVolumes(volumes)
	if o.AllPods && hasContainer(pod, container.Name) {
		result, err = "unchanged", o.compareWithExisting(ctx, container)
	} else {
		pod, err = o.add(ctx, container)
	}
	if err != nil {
		return nil, err
	}
	if o.Wait != waitNever {
		if pod, err = o.waitForStart(ctx, pod); err != nil {
			return nil, fmt.Errorf("%w%s", err, removalAdvice(err, pod, container.Name))
		}
	}
	return pod, o.print(pod, "container %s %s", container.Name, result)
}

// warnAboutCopiedHook warns about the application's preStop hook. Unlike a task, a container that
// keeps running can need the same hook, such as a delay.
func (o *AddOptions) warnAboutCopiedHook(container *corev1.Container) {
	source := dynamiccontainers.DropCopiedHook(o.Pod, container.DeepCopy())
	if source != "" && source != container.Name && !o.hasWarned {
		o.warn("container %s has the same preStop hook as container %s; if that hook drains the application, so does the removal of %[1]s", container.Name, source)
	}
}

// waitForStart waits for the container to start or to be ready, and fails if its command fails
// within startGrace.
func (o *AddOptions) waitForStart(ctx context.Context, pod *corev1.Pod) (*corev1.Pod, error) {
	name := o.Container.Name
	milestone := dynamiccontainers.Started
	if o.Wait == waitUntilReady {
		milestone = dynamiccontainers.Ready
	}
	pod, err := o.wait(ctx, pod, name, milestone)
	if err != nil {
		if errors.Is(err, errTimeout) {
			err = fmt.Errorf("%w%s", err, timeoutAdvice)
		}
		if status := dynamiccontainers.FindStatus(pod, name); status != nil && status.State.Running != nil {
			err = fmt.Errorf("%w; the container is running, but not ready; to see the results of its probes, run: kubectl describe pod %s -n %s", err, pod.Name, pod.Namespace)
		}
		return pod, err
	}
	// The sequence keeps watching all pods that are done.
	if o.AllPods {
		return pod, nil
	}
	ctx, cancel := context.WithTimeout(ctx, startGrace)
	defer cancel()
	if pod, err = o.Client.Wait(ctx, pod, name, dynamiccontainers.Exited); errors.Is(err, context.DeadlineExceeded) {
		return pod, nil
	} else if err != nil {
		return pod, err
	}
	if exit := dynamiccontainers.LastExit(dynamiccontainers.FindStatus(pod, name)); exit.ExitCode != 0 || o.Wait == waitUntilReady {
		return pod, fmt.Errorf("container %s was added, but exited with code %d (%s)%s", name, exit.ExitCode, exit.Reason, logsAdvice(pod, name))
	}
	if dynamiccontainers.RestartsAfter(pod, o.Container, 0) {
		o.warn("container %s has exited, and the kubelet restarts it; to run a command once, use \"kubectl dynamic run\"", name)
	}
	return pod, nil
}
