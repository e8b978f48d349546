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
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"strconv"
	"time"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/utils/ptr"
)

// machine is the state machine that runs one sequence of steps and tracks the expected state.
type machine struct {
	*cluster
	pods []*pod
	// lastTag is the tag of the most recently created container.
	lastTag int
	// occupiedCPU is the CPU requested by the pod that occupyCPU creates, in millicores.
	occupiedCPU int64
}

// runSequence runs the steps against new pods, and returns the first violation.
func (c *cluster) runSequence(steps []step) error {
	m := &machine{cluster: c}
	// Discard violations from earlier sequences.
	_ = c.history.check()
	defer func() {
		for _, p := range m.pods {
			_ = c.client.CoreV1().Pods(c.namespace).Delete(context.Background(), p.name, metav1.DeleteOptions{GracePeriodSeconds: ptr.To[int64](1)})
		}
	}()
	for range *pods {
		p, err := m.newPod()
		if err != nil {
			return err
		}
		m.pods = append(m.pods, p)
	}
	if err := m.waitForAllPods(); err != nil {
		return err
	}
	for _, s := range steps {
		p := m.pods[s.pod]
		m.log(p, "STEP %v", s)
		if err := actions[s.action](m, rand.New(rand.NewPCG(s.seed, 0)), p); err != nil {
			return m.logViolation(p, fmt.Errorf("%v: %w", s, err))
		}
		if err := m.check(); err != nil {
			return err
		}
	}
	if err := m.waitForAllPods(); err != nil {
		return err
	}
	for _, p := range m.pods {
		if err := m.deletePod(p); err != nil {
			return m.logViolation(p, err)
		}
	}
	return nil
}

// log prints an action immediately and with a timestamp, so that it can be correlated with the
// component logs.
func (m *machine) log(p *pod, format string, args ...any) {
	fmt.Printf("%s %s: %s\n", time.Now().Format("15:04:05.000"), p.name, fmt.Sprintf(format, args...))
}

// newPod creates a pod, and a Service that targets the named port of containers that are added
// later.
func (m *machine) newPod() (*pod, error) {
	main := m.newContainer("main", "quick")
	p := &pod{accepted: map[int64]string{}, cpu: map[string]int64{}, containers: []*container{main}}
	emptyDir := v1.VolumeSource{EmptyDir: &v1.EmptyDirVolumeSource{}}
	selector := map[string]string{"pod": strconv.FormatInt(time.Now().UnixNano(), 36), servedLabel: "true"}
	response, err := m.client.CoreV1().Pods(m.namespace).Create(context.Background(), &v1.Pod{
		ObjectMeta: metav1.ObjectMeta{GenerateName: "p-", Labels: selector},
		Spec: v1.PodSpec{
			Containers:                    []v1.Container{main.spec(10)},
			TerminationGracePeriodSeconds: ptr.To[int64](gracePeriod),
			Volumes:                       []v1.Volume{{Name: journalVolume, VolumeSource: emptyDir}, {Name: lateVolume, VolumeSource: emptyDir}},
		},
	}, metav1.CreateOptions{})
	if err != nil {
		return nil, err
	}
	p.name, p.uid = response.Name, response.UID
	p.recordAccepted(response)
	_, err = m.client.CoreV1().Services(m.namespace).Create(context.Background(), &v1.Service{
		ObjectMeta: metav1.ObjectMeta{
			Name:            p.name,
			OwnerReferences: []metav1.OwnerReference{{APIVersion: "v1", Kind: "Pod", Name: p.name, UID: p.uid}},
		},
		Spec: v1.ServiceSpec{Selector: selector, Ports: []v1.ServicePort{{Port: 80, TargetPort: intstr.FromString(portName)}}},
	}, metav1.CreateOptions{})
	return p, err
}

// waitForConvergence waits until the pod has converged, and checks the invariants on every poll.
func (m *machine) waitForConvergence(_ *rand.Rand, p *pod) error {
	start := time.Now()
	var violation error
	err := eventually(func() error {
		v, err := m.takeSnapshot(p)
		if err != nil {
			return err
		}
		if violation = m.checkInvariants(p, v); violation != nil {
			return nil
		}
		return m.checkConverged(p, v)
	})
	if violation != nil {
		return violation
	}
	if err != nil {
		return fmt.Errorf("the pod did not converge: %w", err)
	}
	p.inNewSandbox = false
	m.log(p, "converged after %.1f s", time.Since(start).Seconds())
	return nil
}

// waitForAllPods waits until all pods have converged.
func (m *machine) waitForAllPods() error {
	for _, p := range m.pods {
		if err := m.waitForConvergence(nil, p); err != nil {
			return m.logViolation(p, err)
		}
	}
	return m.check()
}

// logViolation logs the error with the pod's status, and returns the error prefixed with the pod's
// name.
func (m *machine) logViolation(p *pod, err error) error {
	current, _ := m.client.CoreV1().Pods(m.namespace).Get(context.Background(), p.name, metav1.GetOptions{})
	status, _ := json.MarshalIndent(current.Status, "", "  ")
	m.log(p, "VIOLATION: %v\n%s", err, status)
	return fmt.Errorf("%s: %w", p.name, err)
}
