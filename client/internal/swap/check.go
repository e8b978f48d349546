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
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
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
}

// applicability returns an error if the method cannot upgrade the old container.
func (u *upgrade) applicability(old *v1.Container) error {
	policy := restartPolicy(u.Pod, old)
	isInit := dynamiccontainers.FindContainer(u.Pod.Spec.InitContainers, old.Name) != nil
	restartsAll := func(rule v1.ContainerRestartRule) bool {
		return rule.Action == v1.ContainerRestartRuleActionRestartAllContainers
	}
	c := u.define(u.New, old)
	owner := ptr.Deref(metav1.GetControllerOf(u.Pod), metav1.OwnerReference{})
	switch {
	case isInit && ptr.Deref(old.RestartPolicy, "") != v1.ContainerRestartPolicyAlways:
		return fmt.Errorf("container %s is an init container that has completed, so only a new pod can run another version", old.Name)
	case isInit && u.Method != Restart:
		return fmt.Errorf("container %s is a native sidecar, which cannot be removed%s", old.Name, u.restartAdvice())
	case u.Method == Restart && policy != v1.ContainerRestartPolicyAlways:
		return fmt.Errorf("container %s has the restart policy %s, so it could not be restarted for a rollback; pass a new name and --in-place", old.Name, policy)
	case u.Method == Restart && owner.Kind == "Job" && u.Pod.Spec.RestartPolicy == v1.RestartPolicyOnFailure:
		return fmt.Errorf("restarts of container %s could exhaust the backoffLimit of Job %s; for a regular container, pass a new name and --in-place", old.Name, owner.Name)
	case slices.ContainsFunc(c.RestartPolicyRules, restartsAll):
		return errors.New("a failure of the new container would restart the whole pod; use -f to define it without the rule RestartAllContainers, or create a new pod")
	case u.Method != Overlap:
		return nil
	}
	used := probedPorts(old)
	for _, port := range old.Ports {
		used = append(used, port.ContainerPort)
	}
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

func (u *upgrade) restartAdvice() string {
	return fmt.Sprintf("; to restart %s with a new image, omit the new name", u.Old)
}

// placeholderAdvice says how to proceed without the placeholders.
func (u *upgrade) placeholderAdvice(roles ...string) string {
	return "; to proceed without that placeholder, use --skip-placeholders=" + strings.Join(slices.Concat(u.SkipPlaceholders, roles), ",")
}

// probedPorts returns the port numbers of the container's HTTP, TCP and gRPC probes.
func probedPorts(container *v1.Container) (ports []int32) {
	for _, probe := range []*v1.Probe{container.ReadinessProbe, container.StartupProbe, container.LivenessProbe} {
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
		if i := slices.IndexFunc(container.Ports, func(p v1.ContainerPort) bool { return p.Name == port.String() }); i >= 0 {
			port = intstr.FromInt32(container.Ports[i].ContainerPort)
		}
		ports = append(ports, int32(port.IntValue()))
	}
	return ports
}

// deferralAdvice says how to proceed on a node that lacks capacity.
func (u *upgrade) deferralAdvice(old *v1.Container) string {
	if u.Method == Overlap {
		return overlapAdvice
	}
	return u.placeholderAdvice(u.needed(old, pull, drain, hold)...)
}

func (u *upgrade) needed(old *v1.Container, roles ...string) []string {
	return slices.DeleteFunc(slices.Clone(roles), func(role string) bool { return !u.needs(role, old) })
}

// checks returns the dry runs for replacing the container. The first has the upgraded pod.
func (u *upgrade) checks(old *v1.Container) (checks []check) {
	add := func(advice string) *update {
		e := u.edit()
		e.record = u.newRecord(old)
		checks = append(checks, check{e.save(verifying), advice})
		return e
	}
	add("").exchange(old)
	if !isNamed(old.Name, u.Old) {
		return checks
	}
	const noRollback = "; the old container could not be restored after a failure"
	if u.Method != Restart {
		e := add(noRollback)
		e.record.Failure = "dry run"
		e.exchange(old)
	}
	if u.Method == Overlap {
		add(overlapAdvice).install(nil, true)
	}
	for _, role := range u.needed(old, Placeholders...) {
		add(u.placeholderAdvice(role)).addPlaceholder(role, old)
	}
	// A quota must also fit the new container together with the placeholders that outlast the old one.
	if roles := u.needed(old, drain, hold); u.Method == Replace && len(roles) > 0 {
		e := add(u.placeholderAdvice(roles...))
		e.exchange(old)
		for _, role := range roles {
			e.addPlaceholder(role, old)
		}
	}
	if u.Method == Restart && u.needs(pull, old) {
		// Only an addition makes admission check the image that the container already has.
		e := add(noRollback)
		e.addPlaceholder(pull, old)
		findPlaceholder(e.pod, pull).Image = old.Image
	}
	return checks
}

// admitted returns the upgraded pod and its new container from the first dry run, or nils.
func (u *upgrade) admitted() (*v1.Pod, *v1.Container) {
	if u.checked == nil || len(u.checked.admitted) == 0 {
		return nil, nil
	}
	pod := u.checked.admitted[0]
	return pod, find(pod, u.New)
}

// checkError returns an error if the dry runs have shown that the upgrade cannot work.
func (u *upgrade) checkError() error {
	if u.checked == nil {
		return nil
	}
	checks, err := u.checked.step.checks, u.checked.err
	if ptr.Deref(u.Pod.Spec.Priority, 0) >= systemCriticalPriority && !u.AllowPreemption {
		before := resourcehelper.PodRequests(u.Pod, resourcehelper.PodResourcesOptions{})
		for i, admitted := range u.checked.admitted {
			for name, request := range resourcehelper.PodRequests(admitted, resourcehelper.PodResourcesOptions{}) {
				if request.Cmp(before[name]) > 0 {
					return fmt.Errorf("the kubelet could evict other pods to raise the requests of this critical pod; to allow that, use --allow-preemption%s", checks[i].advice)
				}
			}
		}
	}
	switch rejected := len(u.checked.admitted); {
	case rejected > 0 && u.checked.admitted[0].Annotations[recordAnnotation] == "":
		return fmt.Errorf("admission removes the annotation %s, which the upgrade needs", recordAnnotation)
	case err == nil:
		return nil
	case rejected == 0 && apierrors.IsInvalid(err) && u.Method != Restart:
		return fmt.Errorf("%w%s", err, u.restartAdvice())
	default:
		return fmt.Errorf("%w%s", err, checks[rejected].advice)
	}
}
