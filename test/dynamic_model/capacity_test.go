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
	"strings"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	resourcehelper "k8s.io/component-helpers/resource"
	podutil "k8s.io/kubernetes/pkg/api/v1/pod"
	imageutils "k8s.io/kubernetes/test/utils/image"
	"k8s.io/utils/ptr"
)

// checkCapacity returns an error if the allocated specs or the running containers request more CPU
// than the node has.
func (m *machine) checkCapacity(p *pod, v *snapshot) error {
	p.runningCPU = 0
	for _, runtimeContainer := range v.containers {
		if isRunning(runtimeContainer) {
			p.runningCPU += p.cpu[runtimeContainer.Metadata.Name]
		}
	}
	if v.allocated != nil {
		p.allocatedCPU = milliCPU(v.allocated)
	}
	running, allocated := m.occupiedCPU, m.occupiedCPU
	for _, other := range m.pods {
		running, allocated = running+other.runningCPU, allocated+other.allocatedCPU
	}
	if max(running, allocated) > m.nodeCPU {
		return fmt.Errorf("the node is overcommitted: it has %dm of CPU, %dm is allocated, and running containers request %dm", m.nodeCPU, allocated, running)
	}
	return nil
}

func milliCPU(pod *v1.Pod) int64 {
	requests := resourcehelper.PodRequests(pod, resourcehelper.PodResourcesOptions{})
	return requests.Cpu().MilliValue()
}

// freeCPU waits until the test's pods have converged, and returns the node's unrequested CPU in
// millicores.
func (m *machine) freeCPU() (int64, error) {
	if err := m.waitForAllPods(); err != nil {
		return 0, err
	}
	var free int64
	err := eventually(func() error {
		all, err := m.client.CoreV1().Pods(metav1.NamespaceAll).List(context.Background(), metav1.ListOptions{})
		if err != nil {
			return err
		}
		free = m.nodeCPU
		for i := range all.Items {
			if all.Items[i].DeletionTimestamp != nil {
				return fmt.Errorf("pod %s is being deleted", all.Items[i].Name)
			}
			if !podutil.IsPodTerminal(&all.Items[i]) {
				free -= milliCPU(&all.Items[i])
			}
		}
		return nil
	})
	return free, err
}

// exceedCapacity adds a container that is larger than the node, which must be rejected. It then
// adds a container that would fit only without the other pods, which must be deferred, and removes
// that container.
func (m *machine) exceedCapacity(_ *rand.Rand, p *pod) error {
	if len(m.pods) < 2 {
		return nil
	}
	c := m.newContainer("", "quick")
	if err := m.apply(p, "dynamic", p.addition(c, c.spec(m.nodeCPU+1))); err == nil || !strings.Contains(err.Error(), "enough allocatable resources") {
		return fmt.Errorf("adding a container larger than the node returned %v, want an insufficient resources error", err)
	}
	if err := m.apply(p, "dynamic", p.addition(c, c.spec(m.nodeCPU-milliCPU(&v1.Pod{Spec: p.spec})))); err != nil {
		return err
	}
	if err := m.checkDeferred(p, c); err != nil {
		return err
	}
	return m.apply(p, "dynamic", removal(c))
}

// competeForCapacity creates another pod that occupies CPU, and adds a container that needs more
// than the remainder. The kubelet must defer the addition and a later image change, and allocate
// both after the other pod is deleted.
func (m *machine) competeForCapacity(r *rand.Rand, p *pod) error {
	free, err := m.freeCPU()
	if err != nil {
		return err
	}
	release, err := m.occupyCPU(free / 2)
	defer release()
	if err != nil {
		return err
	}
	c := m.newContainer("", "quick")
	c.port = 8000 + int32(m.lastTag)
	if err := m.apply(p, "dynamic", p.addition(c, c.spec(free*3/4))); err != nil {
		return err
	}
	if err := m.checkDeferred(p, c); err != nil {
		return err
	}
	if err := m.changeImage(r, p); err != nil {
		return err
	}
	if err := m.checkDeferred(p, c); err != nil {
		return err
	}
	release()
	if err := m.waitForConvergence(nil, p); err != nil {
		return err
	}
	return m.apply(p, "dynamic", removal(c))
}

// occupyCPU runs another pod that requests the given CPU until release is called.
func (m *machine) occupyCPU(milliCPU int64) (release func(), err error) {
	pods := m.client.CoreV1().Pods(m.namespace)
	other, err := pods.Create(context.Background(), &v1.Pod{
		ObjectMeta: metav1.ObjectMeta{GenerateName: "other-"},
		Spec: v1.PodSpec{TerminationGracePeriodSeconds: ptr.To[int64](1), Containers: []v1.Container{{
			Name: "main", Image: imageutils.GetE2EImage(imageutils.BusyBox), Command: []string{"sleep", "3600"},
			Resources: v1.ResourceRequirements{Requests: v1.ResourceList{v1.ResourceCPU: *resource.NewMilliQuantity(milliCPU, resource.DecimalSI)}},
		}}},
	}, metav1.CreateOptions{})
	if err != nil {
		return func() {}, err
	}
	m.occupiedCPU = milliCPU
	release = func() {
		m.occupiedCPU = 0
		_ = pods.Delete(context.Background(), other.Name, metav1.DeleteOptions{})
	}
	return release, eventually(func() error {
		current, err := pods.Get(context.Background(), other.Name, metav1.GetOptions{})
		if err == nil && current.Status.Phase != v1.PodRunning {
			err = fmt.Errorf("a pod that fits on the node is %s, want Running: %v", current.Status.Phase, current.Status.Conditions)
		}
		return err
	})
}

// swapLarge replaces a container with a new container in one update. The two containers do not fit
// on the node together.
func (m *machine) swapLarge(_ *rand.Rand, p *pod) error {
	free, err := m.freeCPU()
	if err != nil {
		return err
	}
	before, after := m.newContainer("", "ignore-term"), m.newContainer("", "quick")
	for _, edits := range [][]edit{
		{p.addition(before, before.spec(free*9/10))},
		{removal(before), p.addition(after, after.spec(free*9/10))},
		{removal(after)},
	} {
		if err := m.apply(p, "dynamic", edits...); err != nil {
			return err
		}
		if err := m.waitForConvergence(nil, p); err != nil {
			return err
		}
	}
	return nil
}

// checkDeferred waits until the kubelet defers the desired spec. It returns an error if the added
// container has started or has been a Service endpoint.
func (m *machine) checkDeferred(p *pod, added *container) error {
	if err := eventually(func() error { return m.checkDeferredCondition(p) }); err != nil {
		return err
	}
	j, err := m.journal(p, added)
	if j.started {
		return fmt.Errorf("container %s was started, but its addition is deferred", added.name)
	}
	if added.port != 0 && m.history.wasEndpoint(p, added.port) {
		return fmt.Errorf("container %s became a Service endpoint, but its addition is deferred", added.name)
	}
	return err
}

// checkDeferredCondition returns an error unless the desired spec is Deferred because of
// insufficient CPU.
func (m *machine) checkDeferredCondition(p *pod) error {
	current, err := m.client.CoreV1().Pods(m.namespace).Get(context.Background(), p.name, metav1.GetOptions{})
	if err != nil {
		return err
	}
	for _, condition := range current.Status.Conditions {
		if condition.Type == v1.PodResizePending && condition.ObservedGeneration == p.generation {
			if condition.Reason == v1.PodReasonDeferred && strings.Contains(condition.Message, string(v1.ResourceCPU)) {
				return nil
			}
			return fmt.Errorf("got condition %+v, want Deferred because of insufficient CPU", condition)
		}
	}
	return fmt.Errorf("generation %d does not fit on the node, but has no PodResizePending condition", p.generation)
}
