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

package e2e

import (
	"fmt"
	"net"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	"sigs.k8s.io/yaml"

	"dynamic-containers/client/dynamiccontainers"
	"dynamic-containers/client/e2e/framework"
)

// deployHAProxy runs the example's Deployment with HAProxy as a native sidecar, after modify has
// changed its pods.
func deployHAProxy(f *fixture, replicas int, modify func(*v1.PodSpec)) []v1.Pod {
	data, err := os.ReadFile(haproxyExample + "native.yaml")
	f.Must(err)
	before, rest, _ := strings.Cut(string(data), "apiVersion: apps/v1")
	deployment, service, _ := strings.Cut(rest, "---")
	var parsed struct {
		Spec struct{ Template v1.PodTemplateSpec }
	}
	f.Must(yaml.Unmarshal([]byte(deployment), &parsed))
	pod := &v1.Pod{Spec: parsed.Spec.Template.Spec}
	pod.Spec.Containers[0].Name = "main"
	modify(&pod.Spec)
	f.apply(before + service)
	return f.deploy(int32(replicas), pod, nil)
}

// TestSwapUnderLoad validates that a Service loses no request while HAProxy, which does not hand
// over its port here, is upgraded or rolled back.
func TestSwapUnderLoad(t *testing.T) {
	t.Parallel()
	replicas := shortened(2, 3)
	regular := func(spec *v1.PodSpec) {
		spec.InitContainers[0].RestartPolicy = nil
		spec.InitContainers, spec.Containers = nil, append(spec.Containers, spec.InitContainers...)
	}
	for name, tc := range map[string]struct {
		modify    func(*v1.PodSpec)
		good, bad []string
		// restricted makes the pods Guaranteed, and enforces that Pod Security level.
		restricted bool
		isSlow     bool
	}{
		"Restart":             {good: []string{"proxy"}, bad: []string{"proxy"}},
		"Restart, restricted": {good: []string{"proxy"}, bad: []string{"proxy"}, restricted: true, isSlow: true},
		"Replace":             {modify: regular, good: []string{"proxy", "v2", "--in-place"}, bad: []string{"v2", "v3", "--in-place"}, isSlow: true},
		"Replace, restricted": {modify: regular, good: []string{"proxy", "v2", "--in-place"}, bad: []string{"v2", "v3", "--in-place"}, restricted: true, isSlow: true},
	} {
		if tc.isSlow && testing.Short() {
			continue
		}
		t.Run(name, func(t *testing.T) {
			// The full load of several tests would exceed the CPU of a small machine.
			if testing.Short() {
				t.Parallel()
			}
			f := newFixture(t)
			if tc.restricted {
				f.kubectl("label", "namespace", f.Namespace, "pod-security.kubernetes.io/enforce=restricted", "--overwrite")
			}
			pods := deployHAProxy(f, replicas, func(spec *v1.PodSpec) {
				if tc.restricted {
					restrict(f, spec)
				}
				if tc.modify != nil {
					tc.modify(spec)
				}
			})
			if tc.restricted && pods[0].Status.QOSClass != v1.PodQOSGuaranteed {
				t.Fatalf("got the QoS class %s", pods[0].Status.QOSClass)
			}
			defer startLoad(f, "web", replicas).expectNoFailure(replicas - 1)

			f.expectPlugin(0, fmt.Sprint(replicas, " upgraded"), append([]string{"swap", "deployment/web", "--image=localhost/haproxy:3.0", "--min-ready=2s"}, tc.good...)...)
			f.expectPlugin(1, "rolled back to", append([]string{"swap", "deployment/web", "--image=" + notHAProxy}, tc.bad...)...)

			for _, pod := range pods {
				f.expectSwapped(&pod, "localhost/haproxy:3.0")
			}
		})
	}

	t.Run("requests fail without draining", func(t *testing.T) {
		framework.SkipIfShort(t)
		f := newFixture(t)
		deployHAProxy(f, replicas, func(*v1.PodSpec) {})
		load := startLoad(f, "web", replicas)
		f.expectPlugin(0, "3 upgraded", "swap", "deployment/web", "proxy", "--image=localhost/haproxy:3.0", "--skip-placeholders=drain")
		if load.stop(); load.failures.Load() == 0 {
			t.Error("no request failed, so the other tests do not show that draining works")
		}
	})
}

// restrict makes a pod Guaranteed, and fit for the restricted Pod Security level.
func restrict(f *fixture, spec *v1.PodSpec) {
	for _, c := range []*v1.Container{&spec.InitContainers[0], &spec.Containers[0]} {
		f.Must(yaml.Unmarshal([]byte(`
resources: {limits: {cpu: 200m, memory: 128Mi}}
securityContext:
  runAsUser: 1000
  runAsNonRoot: true
  allowPrivilegeEscalation: false
  capabilities: {drop: [ALL]}
  seccompProfile: {type: RuntimeDefault}`), c))
	}
}

// TestSwapNodeExporter validates that a daemon on the host network gets its port from the old
// version. hack/testing/swap.sh provides the cluster and the images.
func TestSwapNodeExporter(t *testing.T) {
	requireDebianImages(t)
	const oldImage, newImage = "localhost/node-exporter:bookworm", "localhost/node-exporter:trixie"
	for name, tc := range map[string]struct {
		port   string
		fields string
		args   []string
	}{
		"Restart": {port: "9100", fields: "ports: [{containerPort: 9100}]"},
		"Replace": {port: "9101", fields: "lifecycle: {preStop: {sleep: {seconds: 20}}}", args: []string{"exporter-2", "--in-place"}},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			f.kubectl("label", "namespace", f.Namespace, "pod-security.kubernetes.io/enforce=privileged", "--overwrite")
			f.apply(fmt.Sprintf(`
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: exporter}
spec:
  selector: {matchLabels: {app: exporter}}
  template:
    metadata: {labels: {app: exporter}}
    spec:
      hostNetwork: true
      containers:
      - {name: exporter, image: %q, args: ["--web.listen-address=:%s"], %s}`, oldImage, tc.port, tc.fields))
			f.kubectl("rollout", "status", "daemonset/exporter", "--timeout=3m")
			pods := f.List("")
			if len(pods) != 2 {
				t.Fatalf("got %d pods, want one on each of two workers", len(pods))
			}

			closed := closedDuring(f, pods, tc.port, func() {
				f.expectPlugin(0, "2 upgraded", append([]string{"swap", "daemonset/exporter", "exporter", "--image=" + newImage}, tc.args...)...)
			})

			for i, pod := range pods {
				f.expectSwapped(&pod, newImage)
				t.Logf("%s: the port was closed for %v", pod.Spec.NodeName, closed[i])
			}
		})
	}
}

// BenchmarkSwap compares for how long the port of a server is closed during its upgrade with that
// time for kubectl set image. Run it with "make bench-clients".
func BenchmarkSwap(b *testing.B) {
	for _, method := range []struct {
		name string
		args []string
	}{{"Restart", nil}, {"Replace", []string{"new", "--in-place"}}} {
		b.Run(method.name, func(b *testing.B) {
			f := newFixture(b)
			downtime := func(upgrade func(pod *v1.Pod)) framework.Way {
				return func() time.Duration {
					defer f.deleteAllPods()
					pod := framework.NewPod("main")
					pod.Spec.Containers = append(pod.Spec.Containers, server("old", 0))
					pod = f.Start(pod)
					return closedDuring(f, []v1.Pod{*pod}, "8080", func() { upgrade(pod) })[0]
				}
			}
			framework.Compare(b, downtime(func(pod *v1.Pod) {
				f.expectPlugin(0, "", append([]string{"swap", pod.Name, "--image=" + agnhost, "--min-ready=1s", "old"}, method.args...)...)
			}), downtime(func(pod *v1.Pod) {
				f.kubectl("set", "image", "pod/"+pod.Name, "old="+agnhost)
				f.Eventually("the restart", func() bool { return dynamiccontainers.FindStatus(f.Get(pod), "old").RestartCount > 0 })
			}))
		})
	}
}

// closedDuring returns for how long the port of each pod was closed during and after the action.
func closedDuring(f *fixture, pods []v1.Pod, port string, action func()) []time.Duration {
	isOpen := func(pod v1.Pod) bool {
		conn, err := net.DialTimeout("tcp", net.JoinHostPort(pod.Status.PodIP, port), time.Second)
		return err == nil && conn.Close() == nil
	}
	closed := make([]time.Duration, len(pods))
	done := make(chan struct{})
	var pollers sync.WaitGroup
	for i, pod := range pods {
		f.Eventually("the port to open", func() bool { return isOpen(pod) })
		pollers.Go(func() {
			for last := time.Now(); ; last = time.Now() {
				select {
				case <-done:
					return
				case <-time.After(10 * time.Millisecond):
					if !isOpen(pod) {
						closed[i] += time.Since(last).Round(time.Millisecond)
					}
				}
			}
		})
	}
	defer pollers.Wait()
	defer close(done)
	action()
	for _, pod := range pods {
		f.Eventually("the port to open", func() bool { return isOpen(pod) })
	}
	return closed
}
