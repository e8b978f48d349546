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

package framework

import (
	"fmt"
	"os"
	"testing"
	"time"
)

const (
	// cleanupTime lets the node finish an operation's work, such as deleting its container.
	cleanupTime = time.Second
	// clockTick is the unit of /proc/stat.
	clockTick = 10 * time.Millisecond
	// maxIdleCores is the load above which other work would drown out the operation.
	maxIdleCores = 0.5
)

// CPUMeter measures the CPU time of the whole machine. On the local cluster, that covers the
// client, the control plane, the kubelet, the runtime with its shims, and the containers.
type CPUMeter struct {
	t testing.TB
	// idleCores is the machine's load without any operation.
	idleCores float64
}

// NewCPUMeter takes a few seconds to measure the idle load. It skips the test on a busy machine.
func NewCPUMeter(t testing.TB) CPUMeter {
	m := CPUMeter{t: t}
	time.Sleep(cleanupTime)
	const period = 3 * time.Second
	m.idleCores = m.measure(func() { time.Sleep(period) }).Seconds() / period.Seconds()
	if m.idleCores > maxIdleCores {
		t.Skipf("requires an idle machine, but %.1f cores are busy", m.idleCores)
	}
	return m
}

// Way returns a way that reports the CPU time above the idle load, instead of the elapsed time.
func (m CPUMeter) Way(way Way) Way {
	return func() time.Duration {
		return m.measure(func() {
			way()
			time.Sleep(cleanupTime)
		})
	}
}

func (m CPUMeter) measure(operation func()) time.Duration {
	start, before := time.Now(), m.busyTime()
	operation()
	return m.busyTime() - before - time.Duration(m.idleCores*float64(time.Since(start)))
}

func (m CPUMeter) busyTime() time.Duration {
	stat, err := os.ReadFile("/proc/stat")
	if err != nil {
		m.t.Fatal(err)
	}
	var user, nice, system, idle, ioWait, irq, softIRQ int64
	if _, err := fmt.Sscanf(string(stat), "cpu %d %d %d %d %d %d %d", &user, &nice, &system, &idle, &ioWait, &irq, &softIRQ); err != nil {
		m.t.Fatalf("parsing /proc/stat: %v", err)
	}
	return time.Duration(user+nice+system+irq+softIRQ) * clockTick
}
