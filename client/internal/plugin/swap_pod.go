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
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/apimachinery/pkg/util/rand"
	cmdutil "k8s.io/kubectl/pkg/cmd/util"
	"k8s.io/utils/ptr"

	"dynamic-containers/client/dynamiccontainers"
)

// minReadyTime is how long a new container must stay ready even without probes. It also covers the
// delay of the pod status.
const minReadyTime = 3 * time.Second

// podSwap replaces a container in one pod. Pod is the version from before the replacement.
type podSwap struct {
	updateOptions
	InPlace bool
	// OldName is the name that the user specified. The name of Old can have a generated suffix.
	OldName  string
	Old, New *corev1.Container
	// OldIsExempt is true if the kubelet exempts Old from pod readiness.
	OldIsExempt bool
}

// isExempt returns true if the kubelet exempts the container from pod readiness. The annotation
// alone does not show that, because the kubelet ignores one that was not part of the addition.
func (o *podSwap) isExempt(ctx context.Context, name string) bool {
	if !dynamiccontainers.HasReadinessExemption(o.Pod, name) {
		return false
	}
	allocated := &corev1.Pod{}
	if err := o.Clientset.CoreV1().RESTClient().Get().Namespace(o.Pod.Namespace).Resource("pods").Name(o.Pod.Name).SubResource("allocated").Do(ctx).Into(allocated); err != nil {
		o.warn("the new container counts toward pod readiness, because pods/allocated cannot confirm the exemption of %s: %v", name, err)
		return false
	}
	return !hasContainer(allocated, name) || dynamiccontainers.HasReadinessExemption(allocated, name)
}

// isLeftover returns true if a killed run of the same command has added the existing container.
func (o *podSwap) isLeftover(ctx context.Context, existing *corev1.Container) (bool, error) {
	if o.InPlace || !dynamiccontainers.HasReadinessExemption(o.Pod, existing.Name) {
		return false, nil
	}
	// Compare the versions after defaulting and admission.
	dryRun := o.adding(o.newVolumes, true)
	name := generateSwapName(o.Pod, existing.Name)
	dryRun.DryRunStrategy = cmdutil.DryRunServer
	dryRun.Client.DryRun = true
	pod, err := dryRun.replace(ctx, []string{existing.Name}, *copyAs(name, o.New))
	if err != nil {
		return false, err
	}
	// The volumes of --volume have random names, so compare their sources.
	describe := func(pod *corev1.Pod, name string) (*corev1.Container, []corev1.VolumeSource) {
		container := copyAs("", dynamiccontainers.FindContainer(pod.Spec.Containers, name))
		var sources []corev1.VolumeSource
		for i, mount := range container.VolumeMounts {
			if v := slices.IndexFunc(pod.Spec.Volumes, func(v corev1.Volume) bool { return v.Name == mount.Name }); v >= 0 && strings.HasPrefix(mount.Name, dynamiccontainers.ContainerVolumePrefix) {
				container.VolumeMounts[i].Name = ""
				sources = append(sources, pod.Spec.Volumes[v].VolumeSource)
			}
		}
		return container, sources
	}
	want, wantSources := describe(pod, name)
	got, gotSources := describe(o.Pod, existing.Name)
	return equality.Semantic.DeepEqual(got, want) && equality.Semantic.DeepEqual(gotSources, wantSources), nil
}

// confirm handles a pod in which only the new container is left. It waits for that container to be
// ready, and completes an interrupted verification, so that a rollout does not continue past a
// broken pod. image can be empty.
func (o *podSwap) confirm(ctx context.Context, existing *corev1.Container, image string) (_ *corev1.Pod, result string, err error) {
	// Admission may have changed the image, so this is not an error.
	if image != "" && existing.Image != image {
		o.warn("container %s has the image %s instead of %s; to change it, swap it for a container with another name", existing.Name, existing.Image, image)
	}
	result = fmt.Sprintf("already has container %s", existing.Name)
	if o.DryRunStrategy != cmdutil.DryRunNone {
		return o.Pod, result, nil
	}
	pod, err := o.wait(ctx, o.Pod, existing.Name, dynamiccontainers.Ready)
	if err != nil {
		return nil, "", err
	}
	for _, status := range pod.Status.ContainerStatuses {
		isOld := status.Name == o.OldName || strings.HasPrefix(status.Name, swapNamePrefix(o.OldName))
		if exit := status.State.Terminated; isOld && (exit == nil || o.Clock.now().Sub(exit.FinishedAt.Time) < probeWindow(pod, existing)) {
			o.Old = &corev1.Container{Name: status.Name}
			o.New = existing
			pod, err = o.verify(ctx, pod)
			return pod, result, err
		}
	}
	return pod, result, nil
}

// validate returns an error if the probes of the new container could not detect that it fails.
func (o *podSwap) validate() error {
	used := probedPorts(o.Old)
	for _, port := range o.Old.Ports {
		used = append(used, port.ContainerPort)
	}
	for _, port := range probedPorts(o.New) {
		if slices.Contains(used, port) && !o.InPlace {
			return fmt.Errorf("container %s uses port %d and would answer the probes of the new container; use -f to probe another port, or use --in-place", o.Old.Name, port)
		}
	}
	if o.New.StartupProbe != nil && o.New.ReadinessProbe == nil && o.New.LivenessProbe == nil {
		return fmt.Errorf("container %s could answer the startup probe of the new container, and no other probe would detect a failure; use -f to add a readiness probe", o.Old.Name)
	}
	return nil
}

// probedPorts returns the port numbers of the container's HTTP, TCP and gRPC probes.
func probedPorts(container *corev1.Container) (ports []int32) {
	for _, probe := range []*corev1.Probe{container.ReadinessProbe, container.StartupProbe, container.LivenessProbe} {
		var port intstr.IntOrString
		switch {
		case probe == nil:
			continue
		case probe.HTTPGet != nil:
			port = probe.HTTPGet.Port
		case probe.TCPSocket != nil:
			port = probe.TCPSocket.Port
		case probe.GRPC != nil:
			port = intstr.FromInt32(probe.GRPC.Port)
		default:
			continue
		}
		if i := slices.IndexFunc(container.Ports, func(p corev1.ContainerPort) bool { return p.Name == port.String() }); i >= 0 {
			port = intstr.FromInt32(container.Ports[i].ContainerPort)
		}
		ports = append(ports, int32(port.IntValue()))
	}
	return ports
}

// adding returns the options for an update that adds the volumes. The containers in that update are
// exempt from pod readiness if exempt is true, or if the old container is exempt.
func (o *podSwap) adding(volumes []corev1.Volume, exempt bool) *updateOptions {
	options := o.updateOptions
	options.Client = o.Client.WithVolumes(volumes...)
	options.newVolumes = volumes
	options.Client.ReadinessExempt = exempt || o.OldIsExempt
	return &options
}

// checkRollback uses dry runs to verify that the old container can be restored. An admission policy
// that is newer than the old container might deny a copy of that container.
func (o *podSwap) checkRollback(ctx context.Context) error {
	if o.DryRunStrategy == cmdutil.DryRunClient {
		return nil
	}
	replaced := []string{o.Old.Name}
	if hasContainer(o.Pod, o.New.Name) {
		replaced = append(replaced, o.New.Name)
	}
	dryRun := o.adding(o.newVolumes, false)
	dryRun.Client.DryRun = true
	swapped, err := dryRun.replace(ctx, replaced, *o.New)
	if err != nil {
		return err
	}
	oldCopy, volumes := o.copyOfOld(swapped)
	dryRun = o.adding(volumes, false)
	dryRun.Client.DryRun = true
	if _, err := dryRun.replace(ctx, replaced, *oldCopy); err != nil {
		return fmt.Errorf("container %s could not be restored if %s fails: %w\nThe pod was not updated. Add the new container and remove the old container separately", o.Old.Name, o.New.Name, err)
	}
	return nil
}

// copyOfOld returns a copy of the old container with an unused name, to add to the given version of
// the pod. It also returns copies of the volumes that were removed together with the old container.
func (o *podSwap) copyOfOld(pod *corev1.Pod) (oldCopy *corev1.Container, volumes []corev1.Volume) {
	oldCopy = copyAs(generateSwapName(pod, o.OldName), o.Old)
	for _, volume := range o.Pod.Spec.Volumes {
		isOld := func(mount corev1.VolumeMount) bool { return mount.Name == volume.Name }
		if !slices.ContainsFunc(oldCopy.VolumeMounts, isOld) || slices.ContainsFunc(pod.Spec.Volumes, func(v corev1.Volume) bool { return v.Name == volume.Name }) {
			continue
		}
		// The name of a removed volume is reserved until the volume is unmounted.
		name := dynamiccontainers.ContainerVolumePrefix + rand.String(8)
		for i := range oldCopy.VolumeMounts {
			if isOld(oldCopy.VolumeMounts[i]) {
				oldCopy.VolumeMounts[i].Name = name
			}
		}
		volumes = append(volumes, corev1.Volume{Name: name, VolumeSource: volume.VolumeSource})
	}
	return oldCopy, volumes
}

// run replaces the container, and rolls back if the new container does not become ready. If the pod
// already has the new container, run continues with that container.
func (o *podSwap) run(ctx context.Context) (pod *corev1.Pod, err error) {
	isDryRun := o.DryRunStrategy != cmdutil.DryRunNone
	// Do not cancel a request, because rollback depends on whether the pod was updated.
	switch requestCtx := context.WithoutCancel(ctx); {
	case isDryRun && hasContainer(o.Pod, o.New.Name):
		pod, err = o.adding(nil, false).replace(requestCtx, []string{o.Old.Name, o.New.Name}, *o.New)
	case isDryRun || o.InPlace:
		pod, err = o.adding(o.newVolumes, false).replace(requestCtx, []string{o.Old.Name}, *o.New)
	case hasContainer(o.Pod, o.New.Name):
		pod = o.Pod
	default:
		pod, err = o.adding(o.newVolumes, true).replace(requestCtx, nil, *o.New)
	}
	if isDryRun || !o.mayHaveAdded(o.New.Name, err) {
		return pod, err
	}
	if err == nil {
		pod, err = o.wait(ctx, pod, o.New.Name, o.ready)
	}
	if err == nil && !o.InPlace {
		// A container without a readiness probe is ready even if it is about to crash.
		pod, err = o.staysReadyFor(ctx, pod, minReadyTime)
	}
	if err != nil {
		return nil, o.rollBack(ctx, err, o.InPlace)
	}
	if !o.InPlace {
		if pod, err = o.removeOld(ctx); err != nil {
			return nil, err
		}
	}
	if pod, err = o.verify(ctx, pod); err != nil && ctx.Err() != nil && !o.InPlace {
		// A rollback would replace a healthy container, and make the pod unready.
		return nil, fmt.Errorf("%w\nContainer %s has replaced %s, but is not verified. To verify it, run the command again", err, o.New.Name, o.Old.Name)
	} else if err != nil {
		return nil, o.rollBack(ctx, err, true)
	}
	return pod, nil
}

// verify checks that the new container stays ready without the old container, which may have
// answered its probes so far.
func (o *podSwap) verify(ctx context.Context, pod *corev1.Pod) (_ *corev1.Pod, err error) {
	// Only the stored container has the defaults of its probes.
	window := probeWindow(pod, cmp.Or(dynamiccontainers.FindContainer(pod.Spec.Containers, o.New.Name), o.New))
	fmt.Fprintf(o.ErrOut, "verifying that container %s stays ready for %v after %s has terminated\n", o.New.Name, window, o.Old.Name) //nolint:errcheck
	terminating := o.updateOptions
	staysReady := o.staysReady(pod)
	if terminating.Timeout > 0 {
		terminating.Timeout += gracePeriod(pod)
	}
	pod, err = terminating.wait(ctx, pod, o.Old.Name, func(pod *corev1.Pod, name string) (bool, error) {
		// In an in-place swap, the new container may fail until the old container releases its port.
		if _, err := staysReady(pod, o.New.Name); err != nil && !o.InPlace {
			return false, err
		}
		return dynamiccontainers.Removed(pod, name)
	})
	if err == nil {
		pod, err = o.wait(ctx, pod, o.New.Name, o.ready)
	}
	if err != nil {
		return nil, err
	}
	return o.staysReadyFor(ctx, pod, window)
}

// staysReady returns a milestone that is never reached, and that fails if the new container is not
// ready or has restarted since the given version of the pod.
func (o *podSwap) staysReady(since *corev1.Pod) dynamiccontainers.Milestone {
	restarts := ptr.Deref(dynamiccontainers.FindStatus(since, o.New.Name), corev1.ContainerStatus{}).RestartCount
	return func(pod *corev1.Pod, name string) (bool, error) {
		status := ptr.Deref(dynamiccontainers.FindStatus(pod, name), corev1.ContainerStatus{})
		if status.Ready && status.RestartCount == restarts {
			return false, nil
		}
		explanation := "it did not stay ready"
		if exit := dynamiccontainers.LastExit(&status); exit != nil {
			explanation += fmt.Sprintf("; its last exit code is %d", exit.ExitCode)
		}
		return false, &dynamiccontainers.Failure{Container: name, Explanation: explanation}
	}
}

// staysReadyFor returns an error unless the new container stays ready for the duration.
func (o *podSwap) staysReadyFor(ctx context.Context, pod *corev1.Pod, duration time.Duration) (*corev1.Pod, error) {
	elapsed := errors.New("the duration has elapsed")
	staysReady := o.staysReady(pod)
	waitCtx, cancel := context.WithTimeoutCause(ctx, duration, elapsed)
	defer cancel()
	if _, err := o.Client.Wait(waitCtx, pod, o.New.Name, staysReady); !errors.Is(err, elapsed) {
		return nil, err
	}
	// The watch may have been disconnected.
	if err := cleanUp(ctx, func(ctx context.Context) (err error) {
		pod, err = o.Client.Pods.Pods(o.Pod.Namespace).Get(ctx, o.Pod.Name, metav1.GetOptions{})
		return err
	}); err != nil {
		return nil, err
	}
	_, err := staysReady(pod, o.New.Name)
	return pod, err
}

// probeWindow returns the longest time until the pod status shows that a container fails.
func probeWindow(pod *corev1.Pod, container *corev1.Container) time.Duration {
	toFail := func(probe *corev1.Probe) time.Duration {
		return time.Duration(probe.FailureThreshold*max(probe.PeriodSeconds, probe.TimeoutSeconds)+probe.TimeoutSeconds) * time.Second
	}
	var window time.Duration
	if container.ReadinessProbe != nil {
		window = toFail(container.ReadinessProbe)
	}
	if liveness := container.LivenessProbe; liveness != nil {
		// The container stays ready until the kubelet has stopped it.
		window = max(window, time.Duration(liveness.InitialDelaySeconds)*time.Second+toFail(liveness)+gracePeriod(pod))
	}
	return window + minReadyTime
}

func gracePeriod(pod *corev1.Pod) time.Duration {
	return time.Duration(ptr.Deref(pod.Spec.TerminationGracePeriodSeconds, 0)) * time.Second
}

// removeOld removes the old container, and in the same update ends the exemption of the new
// container and moves it to the old position. The position matters because kubectl exec and kubectl
// logs default to the first container.
func (o *podSwap) removeOld(ctx context.Context) (pod *corev1.Pod, err error) {
	// Unless every attempt was rejected, one of them might have removed the old container.
	allRejected := true
	err = cleanUp(ctx, func(ctx context.Context) (err error) {
		pod, err = o.adding(nil, false).replace(ctx, []string{o.Old.Name, o.New.Name}, *o.New)
		allRejected = allRejected && dynamiccontainers.IsRejected(err)
		return err
	})
	if err == nil {
		return pod, nil
	}
	getErr := cleanUp(ctx, func(ctx context.Context) (err error) {
		pod, err = o.Client.Pods.Pods(o.Pod.Namespace).Get(ctx, o.Pod.Name, metav1.GetOptions{})
		return err
	})
	switch onlyNew := getErr == nil && hasContainer(pod, o.New.Name) && !hasContainer(pod, o.Old.Name); {
	case onlyNew && !allRejected:
		return pod, nil
	case onlyNew:
		return nil, fmt.Errorf("container %s is ready, but another client removed or replaced %s\nTo check the containers, run: kubectl dynamic list %s -n %s",
			o.New.Name, o.Old.Name, o.Pod.Name, o.Pod.Namespace)
	case allRejected && getErr == nil:
		return nil, o.rollBack(ctx, err, false)
	}
	return nil, fmt.Errorf("container %s is ready, but %s may still be in the pod: %w%s", o.New.Name, o.Old.Name, err, removalAdvice(err, o.Pod, o.Old.Name))
}

// hasContainer returns true if the pod spec has a regular container with the given name.
func hasContainer(pod *corev1.Pod, name string) bool {
	return dynamiccontainers.FindContainer(pod.Spec.Containers, name) != nil
}

// ready is the milestone for the new container. In an in-place swap, an exit of the new container
// is not a failure, because the terminating old container might still hold a port that the new
// container needs.
func (o *podSwap) ready(pod *corev1.Pod, name string) (bool, error) {
	ready, err := dynamiccontainers.Ready(pod, name)
	if ready || !o.InPlace || !hasContainer(pod, name) {
		return ready, err
	}
	_, err = dynamiccontainers.Started(pod, name)
	return false, err
}

// rollBack removes the new container and, if this command has removed the old container, adds a
// copy of it. It returns an error that wraps cause and describes the result.
func (o *podSwap) rollBack(ctx context.Context, cause error, removedOld bool) error {
	var pod *corev1.Pod
	err := cleanUp(ctx, func(ctx context.Context) (err error) {
		pod, err = o.Client.Pods.Pods(o.Pod.Namespace).Get(ctx, o.Pod.Name, metav1.GetOptions{})
		if err != nil || !hasContainer(pod, o.New.Name) {
			return err
		}
		if !removedOld || hasContainer(pod, o.Old.Name) {
			pod, err = o.adding(nil, false).replace(ctx, []string{o.New.Name})
			return err
		}
		oldCopy, volumes := o.copyOfOld(pod)
		pod, err = o.adding(volumes, false).replace(ctx, []string{o.New.Name}, *oldCopy)
		return err
	})
	if err != nil {
		return fmt.Errorf("%w\nFailed to roll back: %w\nTo check the containers, run: kubectl dynamic list %s -n %s", cause, err, o.Pod.Name, o.Pod.Namespace)
	}
	outcome := fmt.Sprintf("container %s is also missing, because another client updated the pod", o.Old.Name)
	if hasContainer(pod, o.Old.Name) {
		outcome = fmt.Sprintf("container %s keeps running", o.Old.Name)
	} else if oldCopy := findSwapped(pod, o.OldName, nil); oldCopy != nil {
		outcome = fmt.Sprintf("container %s was added as a copy of %s", oldCopy.Name, o.Old.Name)
	}
	return fmt.Errorf("%w\nContainer %s was removed; %s", cause, o.New.Name, outcome)
}
