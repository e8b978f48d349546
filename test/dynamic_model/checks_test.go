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
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	v1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"
	kubelettypes "k8s.io/kubelet/pkg/types"
	"k8s.io/utils/ptr"
)

// waitForConvergence waits until all components agree with the model. It then checks that no
// container was restarted, and that the removed containers terminated correctly.
func (p *pod) waitForConvergence() error {
	start := time.Now()
	var running map[string]string
	err := eventually(func() (err error) {
		if running, err = p.runningContainers(); err != nil {
			return err
		}
		return p.checkConverged(running)
	})
	if err != nil {
		return fmt.Errorf("the pod did not converge: %w", err)
	}
	p.log("converged after %.1f s", time.Since(start).Seconds())
	for _, c := range p.containers {
		if c.id != "" && c.id != running[c.name] {
			return fmt.Errorf("container %s was restarted: its ID changed from %s to %s", c.name, c.id, running[c.name])
		}
		c.id = running[c.name]
	}
	for _, c := range p.removed {
		if err := p.checkTermination(c); err != nil {
			return err
		}
	}
	p.removed, p.interrupted = nil, false
	return nil
}

// runningContainers returns the IDs of the pod's running runtime containers, by name.
func (p *pod) runningContainers() (map[string]string, error) {
	containers, err := p.runtime.ListContainers(context.Background(), &runtimeapi.ContainerFilter{
		State:         &runtimeapi.ContainerStateValue{State: runtimeapi.ContainerState_CONTAINER_RUNNING},
		LabelSelector: map[string]string{kubelettypes.KubernetesPodUIDLabel: string(p.uid)},
	})
	if err != nil {
		return nil, err
	}
	running := map[string]string{}
	for _, c := range containers {
		if other, found := running[c.Metadata.Name]; found {
			return nil, fmt.Errorf("two running containers have the name %s: %s and %s", c.Metadata.Name, other, c.Id)
		}
		running[c.Metadata.Name] = "containerd://" + c.Id
	}
	return running, nil
}

// checkConverged returns an error unless the runtime, the containers, the status, pods/allocated
// and the Service all match the model.
func (p *pod) checkConverged(running map[string]string) error {
	want := slices.Sorted(slices.Values(names(p.containers)))
	if got := slices.Sorted(maps.Keys(running)); !slices.Equal(got, want) {
		return fmt.Errorf("the runtime runs containers %v, want %v", got, want)
	}
	for _, c := range p.containers {
		if err := p.checkEvent(c, "start"); err != nil {
			return err
		}
	}
	current, err := p.client.CoreV1().Pods(p.namespace).Get(context.Background(), p.name, metav1.GetOptions{})
	if err != nil {
		return err
	}
	return errors.Join(checkStatus(current, running), p.checkAllocated(), p.checkEndpoints(current.Status.PodIP))
}

// checkStatus returns an error unless the status is current, and reports every container that is
// not running as terminated.
func checkStatus(current *v1.Pod, running map[string]string) error {
	if current.Status.ObservedGeneration != current.Generation {
		return fmt.Errorf("observedGeneration is %d, want %d", current.Status.ObservedGeneration, current.Generation)
	}
	reported := map[string]string{}
	for _, s := range current.Status.ContainerStatuses {
		if s.State.Running != nil {
			reported[s.Name] = s.ContainerID
		} else if s.State.Waiting != nil {
			return fmt.Errorf("container %s is waiting: %s", s.Name, s.State.Waiting.Reason)
		}
	}
	if !maps.Equal(reported, running) {
		return fmt.Errorf("the status reports running containers %v, but the runtime runs %v", reported, running)
	}
	return nil
}

// checkAllocated returns an error unless pods/allocated has the desired containers.
func (p *pod) checkAllocated() error {
	allocated, err := p.client.CoreV1().Pods(p.namespace).GetAllocated(context.Background(), p.name, metav1.GetOptions{})
	if err != nil {
		return err
	}
	var got []string
	for _, c := range allocated.Spec.Containers {
		got = append(got, c.Name)
	}
	if want := names(p.containers); !slices.Equal(got, want) {
		return fmt.Errorf("pods/allocated has containers %v, want %v", got, want)
	}
	return nil
}

// checkEndpoints returns an error unless the only endpoint of the pod's Service is ready and
// targets the first container that has a port.
func (p *pod) checkEndpoints(podIP string) error {
	list, err := p.client.DiscoveryV1().EndpointSlices(p.namespace).List(context.Background(), metav1.ListOptions{LabelSelector: discoveryv1.LabelServiceName + "=" + p.name})
	if err != nil {
		return err
	}
	const format = "%s:%d, ready: %v"
	var got, want []string
	for _, slice := range list.Items {
		for _, endpoint := range slice.Endpoints {
			for _, port := range slice.Ports {
				got = append(got, fmt.Sprintf(format, endpoint.Addresses[0], ptr.Deref(port.Port, 0), ptr.Deref(endpoint.Conditions.Ready, true)))
			}
		}
	}
	if c := p.served(); c != nil {
		want = append(want, fmt.Sprintf(format, podIP, c.port, true))
	}
	if !slices.Equal(got, want) {
		return fmt.Errorf("the Service has endpoints %q, want %q", got, want)
	}
	return nil
}

// journal returns the events of the container's latest attempt.
func (p *pod) journal(c *container) ([]string, error) {
	data, err := os.ReadFile(filepath.Join(p.KubeletDir, "pods", string(p.uid), "volumes/kubernetes.io~empty-dir", journalVolume, c.name))
	text := string(data)
	return strings.Fields(text[max(strings.LastIndex(text, "start"), 0):]), err
}

// checkEvent returns an error unless the container's journal has the event.
func (p *pod) checkEvent(c *container, event string) error {
	events, err := p.journal(c)
	if err == nil && !slices.Contains(events, event) {
		return fmt.Errorf("container %s observed %v, but not %s", c.name, events, event)
	}
	return err
}

// checkTermination returns an error unless a removed container ran its preStop hook once, then
// received SIGTERM, and had time to exit.
func (p *pod) checkTermination(c *container) error {
	if c.id == "" {
		// A container that is removed while it starts can be killed without its preStop hook. See "Known
		// issues" in docs/operations/troubleshooting.md.
		return nil
	}
	events, err := p.journal(c)
	if err != nil {
		return err
	}
	if p.interrupted {
		// A restart can make the hook or the signal fail or repeat. However, the kubelet checkpoints the
		// hook's completion before it sends SIGTERM.
		if i := slices.Index(events, "term"); i >= 0 && slices.Contains(events[:i], "hook") && slices.Contains(events[i:], "hook") {
			return fmt.Errorf("the preStop hook of container %s ran again after SIGTERM: %v", c.name, events)
		}
	} else if !slices.Equal(events, c.behavior.events) {
		return fmt.Errorf("removed container %s observed %v, want %v", c.name, events, c.behavior.events)
	}
	return nil
}

// checkDeleted returns an error if the pod still exists, or has running containers, kubelet files
// or cgroups. Exited runtime containers may remain, because garbage collection removes them later.
func (p *pod) checkDeleted() error {
	if _, err := p.client.CoreV1().Pods(p.namespace).Get(context.Background(), p.name, metav1.GetOptions{}); !apierrors.IsNotFound(err) {
		return fmt.Errorf("the deleted pod still exists (%v)", err)
	}
	running, err := p.runningContainers()
	if err != nil {
		return err
	}
	if len(running) > 0 {
		return fmt.Errorf("the deleted pod still has running containers %v", running)
	}
	uid := string(p.uid)
	for _, pattern := range []string{
		filepath.Join(p.KubeletDir, "pods", uid),
		filepath.Join(p.KubeletDir, "allocated_pods_state_by_pod", uid),
		"/sys/fs/cgroup" + p.CgroupRoot + "/kubepods/*/pod" + uid,
		"/sys/fs/cgroup/*" + p.CgroupRoot + "/kubepods/*/pod" + uid,
	} {
		if leaked, _ := filepath.Glob(pattern); len(leaked) > 0 {
			return fmt.Errorf("the deleted pod left behind %v", leaked)
		}
	}
	return nil
}
