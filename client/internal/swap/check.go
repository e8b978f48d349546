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

package swap

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/util/intstr"
	resourcehelper "k8s.io/component-helpers/resource"
	"k8s.io/utils/ptr"

	"dynamic-containers/client/dynamiccontainers"
)

// systemCriticalPriority is the lowest priority of a pod for which the kubelet evicts other pods.
const systemCriticalPriority = 2_000_000_000

const overlapAdvice = "; to avoid running both containers, use --in-place"

// check is a dry run of an update that the upgrade or its rollback needs.
type check struct {
	pod *v1.Pod
	// advice follows the error if the update is rejected.
	advice string
	// hasPlaceholders is true if the update adds placeholders.
	hasPlaceholders bool
}

// applicability returns an error if the method cannot upgrade the old container.
func (u *upgrade) applicability(old *v1.Container) error {
	policy := restartPolicy(u.pod, old)
	isInit := dynamiccontainers.FindContainer(u.pod.Spec.InitContainers, old.Name) != nil
	restartsAll := func(rule v1.ContainerRestartRule) bool {
		return rule.Action == v1.ContainerRestartRuleActionRestartAllContainers
	}
	c := u.request.define(u.request.New, old)
	switch {
	case isInit && old.RestartPolicy == nil && u.pod.Status.Phase == v1.PodPending:
		return fmt.Errorf("container %s is an init container that runs only once; to change its image, use kubectl set image", old.Name)
	case isInit && ptr.Deref(old.RestartPolicy, "") != v1.ContainerRestartPolicyAlways:
		return fmt.Errorf("container %s is an init container that has completed, so only a new pod can run another version", old.Name)
	case isInit && u.request.Method != Restart:
		return fmt.Errorf("container %s is a native sidecar, which cannot be removed%s", old.Name, u.restartAdvice())
	case u.request.Method == Restart && policy != v1.ContainerRestartPolicyAlways:
		return fmt.Errorf("container %s has the restart policy %s, so it could not be restarted for a rollback; to fix an image that cannot be pulled, use kubectl set image; otherwise, pass a new name and --in-place%s", old.Name, policy, u.policyAdvice(c))
	case slices.ContainsFunc(c.RestartPolicyRules, restartsAll):
		return errors.New("a failure of the new container would restart the whole pod; use -f to define it without the rule RestartAllContainers, or create a new pod")
	case u.request.Method != Overlap:
		return nil
	}
	used := usedPorts(old)
	for _, port := range probedPorts(c) {
		if slices.Contains(used, port) {
			return fmt.Errorf("container %s uses port %d and would answer the probes of the new container; use -f to probe another port, or use --in-place%s", old.Name, port, u.restartAdvice())
		}
	}
	if c.StartupProbe != nil && c.ReadinessProbe == nil && c.LivenessProbe == nil {
		return fmt.Errorf("container %s could answer the only probe of the new container; use -f to add a readiness probe, or use --in-place%s", old.Name, u.restartAdvice())
	}
	return nil
}

// policyAdvice says how to avoid the restarts of the new container, if they put the pod at risk.
func (u *upgrade) policyAdvice(c *v1.Container) string {
	canRestart := dynamiccontainers.Client{}.EffectsOfAdding(u.pod, c).Restart
	if dynamiccontainers.FindDeletionRisk(u.pod, effects(canRestart)) == nil || dynamiccontainers.FindDeletionRisk(u.pod, effects(false)) != nil {
		return ""
	}
	return ", and use -f to define the new container with restartPolicy Never"
}

func (u *upgrade) restartAdvice() string {
	return fmt.Sprintf("; to restart %s with a new image, omit the new name", u.request.Old)
}

// placeholderAdvice says how to proceed without the placeholders.
func (u *upgrade) placeholderAdvice(roles ...string) string {
	return "; to proceed without that placeholder, use --skip-placeholders=" + strings.Join(slices.Concat(u.request.SkipPlaceholders, roles), ",")
}

// usedPorts returns the port numbers that the container declares or probes.
func usedPorts(container *v1.Container) []int32 {
	ports := probedPorts(container)
	for _, port := range container.Ports {
		ports = append(ports, port.ContainerPort)
	}
	return ports
}

// probedPorts returns the port numbers of the container's HTTP, TCP and gRPC probes.
func probedPorts(container *v1.Container) (ports []int32) {
	for _, probe := range []*v1.Probe{container.ReadinessProbe, container.StartupProbe, container.LivenessProbe} {
		if port, ok := probePort(container, probe); ok {
			ports = append(ports, port)
		}
	}
	return ports
}

// probePort returns the port number of one of the container's probes, if that probe has a port.
func probePort(container *v1.Container, probe *v1.Probe) (int32, bool) {
	var port intstr.IntOrString
	switch {
	case probe == nil:
		return 0, false
	case probe.HTTPGet != nil:
		port = probe.HTTPGet.Port
	case probe.TCPSocket != nil:
		port = probe.TCPSocket.Port
	case probe.GRPC != nil:
		port = intstr.FromInt32(probe.GRPC.Port)
	default:
		return 0, false
	}
	if i := slices.IndexFunc(container.Ports, func(p v1.ContainerPort) bool { return p.Name == port.String() }); i >= 0 {
		return container.Ports[i].ContainerPort, true
	}
	return int32(port.IntValue()), true
}

// deferralAdvice says how to proceed on a node that lacks capacity.
func (u *upgrade) deferralAdvice(old *v1.Container) string {
	if u.request.Method == Overlap {
		return overlapAdvice
	}
	return u.placeholderAdvice(u.needed(old, pull, drain, hold)...)
}

func (u *upgrade) needed(old *v1.Container, roles ...string) []string {
	return slices.DeleteFunc(slices.Clone(roles), func(role string) bool { return !u.needs(role, old) })
}

// checks returns the dry runs for replacing the container. The first has the upgraded pod.
func (u *upgrade) checks(old *v1.Container) (checks []check) {
	method := u.request.Method
	add := func(advice string, roles ...string) *update {
		e := u.edit()
		e.record = u.newRecord(old)
		checks = append(checks, check{pod: e.save(Verifying), advice: advice, hasPlaceholders: len(roles) > 0})
		for _, role := range roles {
			e.addPlaceholder(role, old)
		}
		return e
	}
	add("").exchangeForNew(old)
	if !isNamed(old.Name, u.request.Old) {
		return checks
	}
	const noRollback = "; the old container could not be restored after a failure"
	if method != Restart {
		add(noRollback).exchangeForOld(old)
	}
	if method == Overlap {
		add(overlapAdvice).installNew(nil, true)
	}
	for _, role := range u.needed(old, Placeholders...) {
		add(u.placeholderAdvice(role), role)
	}
	// A quota must also fit the new container together with the placeholders that outlast the old one.
	if roles := u.needed(old, drain, hold); method == Replace && len(roles) > 0 {
		add(u.placeholderAdvice(roles...), roles...).exchangeForNew(old)
	}
	if method == Restart && u.needs(pull, old) {
		// Only an addition makes admission check the image that the container already has.
		e := add(noRollback, pull)
		findPlaceholder(e.pod, pull).Image = e.record.restoredImage()
	}
	return checks
}

// noteChecks stores the result of the dry runs, or has them repeated with larger placeholders. A
// LimitRange can deny the smallest ones, and has admitted the resources of the old container.
func (u *upgrade) noteChecks(r *result) {
	p := u.progress
	deniesPlaceholder := r.err != nil && r.step.checks[len(r.admitted)].hasPlaceholders
	if deniesPlaceholder && !p.copiesResources {
		p.copiesResources = true
		return
	}
	p.checked = r
}

// newImage returns the image of a Restart. Admission can rewrite the image, for example to that of
// a mirror. If it does so only for new containers, the pull placeholder shows the result.
func (u *upgrade) newImage(old *v1.Container) string {
	requested := u.request.define(old.Name, old).Image
	_, replacement := u.admitted()
	if replacement == nil {
		return requested
	}
	if replacement.Image != requested {
		return replacement.Image
	}
	for _, admitted := range u.progress.checked.admitted {
		if puller := findPlaceholder(admitted, pull); puller != nil {
			return puller.Image
		}
	}
	return requested
}

// admitted returns the upgraded pod and its new container from the first dry run, or nils.
func (u *upgrade) admitted() (*v1.Pod, *v1.Container) {
	if u.progress.checked == nil || len(u.progress.checked.admitted) == 0 {
		return nil, nil
	}
	pod := u.progress.checked.admitted[0]
	return pod, find(pod, u.request.New)
}

// checkError returns an error if the dry runs have shown that the upgrade cannot work.
func (u *upgrade) checkError() error {
	checked := u.progress.checked
	if checked == nil {
		return nil
	}
	if err := u.preemptionError(checked); err != nil {
		return err
	}
	switch rejected := len(checked.admitted); {
	case rejected > 0 && checked.admitted[0].Annotations[recordAnnotation] == "":
		return fmt.Errorf("admission removes the annotation %s, which the upgrade needs", recordAnnotation)
	case checked.err == nil:
		return nil
	case rejected == 0 && apierrors.IsInvalid(checked.err) && u.request.Method != Restart:
		return fmt.Errorf("%w%s", checked.err, u.restartAdvice())
	default:
		return fmt.Errorf("%w%s", checked.err, checked.step.checks[rejected].advice)
	}
}

// preemptionError returns an error if one of the updates raises the requests of a critical pod.
func (u *upgrade) preemptionError(checked *result) error {
	if ptr.Deref(u.pod.Spec.Priority, 0) < systemCriticalPriority || u.request.AllowPreemption {
		return nil
	}
	before := resourcehelper.PodRequests(u.pod, resourcehelper.PodResourcesOptions{})
	for i, admitted := range checked.admitted {
		for name, request := range resourcehelper.PodRequests(admitted, resourcehelper.PodResourcesOptions{}) {
			if request.Cmp(before[name]) > 0 {
				return fmt.Errorf("the kubelet could evict other pods to raise the requests of this critical pod; to allow that, use --allow-preemption%s", checked.step.checks[i].advice)
			}
		}
	}
	return nil
}
