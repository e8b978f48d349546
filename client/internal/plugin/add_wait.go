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
	"cmp"
	"context"
	"errors"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	uexec "k8s.io/utils/exec"
	"k8s.io/utils/ptr"

	"dynamic-containers/client/dynamiccontainers"
)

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
	if ptr.Deref(o.Container.RestartPolicy, corev1.ContainerRestartPolicy(pod.Spec.RestartPolicy)) == corev1.ContainerRestartPolicyAlways {
		o.warn("container %s has exited, and the kubelet restarts it; to run a command once, use \"kubectl dynamic run\"", name)
	}
	return pod, nil
}

// waitForExit waits until the container has exited. Unless it has succeeded, the error has the exit
// code. The container keeps running if the wait ends first.
func (o *AddOptions) waitForExit(ctx context.Context, pod *corev1.Pod) (*corev1.Pod, error) {
	name := o.Container.Name
	if dynamiccontainers.HasCompleted(pod, dynamiccontainers.FindContainer(pod.Spec.Containers, name)) {
		o.warn("container %s has run before, and does not run again; to repeat the task, use another name", name)
	} else {
		fmt.Fprintf(o.ErrOut, "waiting for container %[2]s to exit; to follow its output, run: kubectl logs -f %[1]s -c %[2]s -n %[3]s\n", pod.Name, name, pod.Namespace) //nolint:errcheck
	}
	pod, err := o.wait(ctx, pod, name, dynamiccontainers.Exited)
	if errors.Is(err, errTimeout) || (err != nil && ctx.Err() != nil) {
		// For a workload, the command would run the task again if this pod is deleted meanwhile.
		return nil, fmt.Errorf("%w; the container keeps running; to resume the wait, repeat this command for pod/%s", err, pod.Name)
	}
	if err != nil {
		code := cmp.Or((&dynamiccontainers.StartError{Err: err}).ShellCode(), failedExitCode)
		if hasContainer(pod, name) {
			err = fmt.Errorf("%w%s", err, removalAdvice(err, pod, name))
		}
		return nil, uexec.CodeExitError{Err: err, Code: code}
	}
	if exit := dynamiccontainers.LastExit(dynamiccontainers.FindStatus(pod, name)); exit.ExitCode != 0 {
		err := fmt.Errorf("container %s exited with code %d (%s)%s", name, exit.ExitCode, exit.Reason, logsAdvice(pod, name))
		return nil, uexec.CodeExitError{Err: err, Code: int(exit.ExitCode)}
	}
	return pod, nil
}
