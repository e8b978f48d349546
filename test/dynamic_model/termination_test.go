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
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	v1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// terminations are the ways in which terminatePod terminates a pod. The pod is always deleted
// afterward.
var terminations = map[string]func(*machine, *pod) error{
	"deletion":                       func(*machine, *pod) error { return nil },
	"eviction":                       (*machine).evict,
	"deadline":                       (*machine).exceedDeadline,
	"deletion, kubelet killed after": (*machine).killKubeletAfterDeletion,
}

// terminatePod terminates the pod while removed containers are terminating, and creates a
// replacement pod.
func (m *machine) terminatePod(r *rand.Rand, p *pod) error {
	if err := m.remove(r, p); err != nil {
		return err
	}
	time.Sleep(time.Duration(r.IntN(2000)) * time.Millisecond)
	names := slices.Sorted(maps.Keys(terminations))
	name := names[r.IntN(len(names))]
	m.log(p, "terminate pod by %s", name)
	if err := terminations[name](m, p); err != nil {
		return err
	}
	if err := m.deletePod(p); err != nil {
		return err
	}
	replacement, err := m.newPod()
	if err != nil {
		return err
	}
	m.pods[slices.Index(m.pods, p)] = replacement
	return m.waitForConvergence(nil, replacement)
}

func (m *machine) evict(p *pod) error {
	return m.client.PolicyV1().Evictions(m.namespace).Evict(context.Background(), &policyv1.Eviction{ObjectMeta: metav1.ObjectMeta{Namespace: m.namespace, Name: p.name}})
}

// exceedDeadline sets activeDeadlineSeconds so that the kubelet fails the pod, as it does during a
// node-pressure eviction.
func (m *machine) exceedDeadline(p *pod) error {
	if err := m.patch(p, map[string]any{"spec": map[string]any{"activeDeadlineSeconds": 1}}); err != nil {
		return err
	}
	var violation error
	err := eventually(func() error {
		v, err := m.takeSnapshot(p)
		if err != nil {
			return err
		}
		if v.pod.Status.Phase != v1.PodFailed {
			return fmt.Errorf("the pod is %s after its deadline", v.pod.Status.Phase)
		}
		if i := slices.IndexFunc(v.containers, isRunning); i >= 0 {
			violation = fmt.Errorf("the pod has failed, but container %s is running", v.containers[i].Metadata.Name)
		}
		return nil
	})
	return errors.Join(err, violation)
}

// killKubeletAfterDeletion deletes the pod and restarts the kubelet, which must resume terminating
// the pod and its removed containers.
func (m *machine) killKubeletAfterDeletion(p *pod) error {
	if err := eventually(func() error { return m.checkRemovalsStarted(p) }); err != nil {
		return err
	}
	if err := m.client.CoreV1().Pods(m.namespace).Delete(context.Background(), p.name, metav1.DeleteOptions{}); err != nil {
		return err
	}
	start, err := m.inject(stopDaemon("kill", "kubelet"))
	for _, c := range p.containers {
		// The pod's deletion terminates all containers.
		c.disturbed = true
	}
	return errors.Join(err, start())
}

// checkRemovalsStarted returns an error if the preStop hook of a removed container has not started
// yet. If the pod were deleted at that point, the container would terminate as part of the pod, and
// a restarted kubelet would not know that its hook has run.
func (m *machine) checkRemovalsStarted(p *pod) error {
	v, err := m.takeSnapshot(p)
	if err != nil {
		return err
	}
	if err := p.checkAllAllocated(v); err != nil {
		return err
	}
	for _, runtimeContainer := range v.containers {
		c := p.find(runtimeContainer.Metadata.Name)
		if !isRunning(runtimeContainer) || !c.removed || behaviors[c.behavior].preStop == "" {
			continue
		}
		if j, err := m.journal(p, c); err != nil || j.hooks == 0 {
			return fmt.Errorf("container %s was removed, but its preStop hook has not started (%v)", c.name, err)
		}
	}
	return nil
}

// deletePod deletes the pod and waits until it is fully cleaned up. Exited runtime containers may
// remain, because garbage collection removes them later.
func (m *machine) deletePod(p *pod) error {
	pods := m.client.CoreV1().Pods(m.namespace)
	if err := pods.Delete(context.Background(), p.name, metav1.DeleteOptions{}); err != nil && !apierrors.IsNotFound(err) {
		return err
	}
	start := time.Now()
	var violation error
	err := eventually(func() error {
		if violation = errors.Join(m.history.check(), m.checkJournals(p)); violation != nil {
			return nil
		}
		if _, err := pods.Get(context.Background(), p.name, metav1.GetOptions{}); !apierrors.IsNotFound(err) {
			return fmt.Errorf("the deleted pod still exists (%v)", err)
		}
		if !m.history.isDeleted(p.uid) {
			return errors.New("the informer has not observed the pod's deletion")
		}
		containers, err := m.containers(p)
		if err != nil {
			return err
		}
		if i := slices.IndexFunc(containers, isRunning); i >= 0 {
			return fmt.Errorf("container %s of the deleted pod is still running", containers[i].Metadata.Name)
		}
		return m.checkFiles(p)
	})
	m.log(p, "deleted after %.1f s", time.Since(start).Seconds())
	if violation == nil {
		// The final status updates may have arrived since the last check.
		violation = errors.Join(m.history.check(), m.checkJournals(p))
	}
	return errors.Join(violation, err)
}

func (m *machine) checkpointsDir() string {
	return filepath.Join(m.KubeletDir, "allocated_pods_state_by_pod")
}

// checkFiles returns an error if a deleted pod still has kubelet files or cgroups.
func (m *machine) checkFiles(p *pod) error {
	uid := string(p.uid)
	for _, pattern := range []string{
		filepath.Join(m.KubeletDir, "pods", uid),
		filepath.Join(m.checkpointsDir(), uid),
		"/sys/fs/cgroup" + m.CgroupRoot + "/kubepods/*/pod" + uid,
		"/sys/fs/cgroup/*" + m.CgroupRoot + "/kubepods/*/pod" + uid,
	} {
		if left, _ := filepath.Glob(pattern); len(left) > 0 {
			return fmt.Errorf("the deleted pod left behind %v", left)
		}
	}
	records, _ := filepath.Glob(filepath.Join(m.KubeletDir, "container_removals", "*"))
	for _, record := range records {
		if data, _ := os.ReadFile(record); strings.Contains(string(data), uid) {
			return fmt.Errorf("the deleted pod is still in checkpoint %s: %s", record, data)
		}
	}
	return nil
}
