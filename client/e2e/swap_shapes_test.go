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
	"testing"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/apimachinery/pkg/util/intstr"

	"dynamic-containers/client/e2e/framework"
)

// shape has the properties of a default manifest that matter for an upgrade.
type shape struct {
	// alone is true for a daemon that is the only container of its pod.
	alone, native, hostNetwork, hostPort, privileged bool
	ephemeralStorage, critical, guaranteed           bool
	readiness, liveness, startup                     bool
	// isQuick includes the shape in a short run.
	isQuick bool
}

func (s shape) pod(port int32) *v1.Pod {
	pod := framework.NewPod("main")
	c := framework.Sleeper("sidecar")
	c.Command = []string{"sh", "-c", fmt.Sprintf("trap 'exit 0' TERM; httpd -f -p %d -h /etc & wait $!", port)}
	c.Ports = []v1.ContainerPort{{Name: "http", ContainerPort: port}}
	c.SecurityContext = &v1.SecurityContext{Privileged: &s.privileged}
	c.Resources.Requests = v1.ResourceList{v1.ResourceCPU: resource.MustParse("50m"), v1.ResourceMemory: resource.MustParse("64Mi")}
	probe := func(isSet bool) *v1.Probe {
		if !isSet {
			return nil
		}
		handler := v1.ProbeHandler{HTTPGet: &v1.HTTPGetAction{Path: "/passwd", Port: intstr.FromString("http")}}
		return &v1.Probe{PeriodSeconds: 2, TimeoutSeconds: 2, ProbeHandler: handler}
	}
	c.ReadinessProbe, c.LivenessProbe, c.StartupProbe = probe(s.readiness), probe(s.liveness), probe(s.startup)
	if s.hostPort {
		c.Ports[0].HostPort = port
	}
	if s.ephemeralStorage {
		c.Resources.Requests[v1.ResourceEphemeralStorage] = resource.MustParse("50Mi")
		c.Resources.Limits = v1.ResourceList{v1.ResourceEphemeralStorage: resource.MustParse("2Gi")}
	}
	if s.guaranteed {
		c.Resources.Limits = c.Resources.Requests
	}
	if s.critical {
		pod.Spec.PriorityClassName = "system-node-critical"
	}
	pod.Spec.HostNetwork = s.hostNetwork
	switch {
	case s.native:
		c.RestartPolicy = new(v1.ContainerRestartPolicyAlways)
		pod.Spec.InitContainers = []v1.Container{c}
	case s.alone:
		pod.Spec.Containers = []v1.Container{c}
	default:
		pod.Spec.Containers = append(pod.Spec.Containers, c)
	}
	return pod
}

// TestSwapPopularSidecars restarts pods that are shaped like the default manifests of popular
// sidecars and daemons. The images are stand-ins, and the probes are faster than the real ones.
func TestSwapPopularSidecars(t *testing.T) {
	t.Parallel()
	port := int32(21000)
	for name, s := range map[string]shape{
		"Istio":                   {native: true, readiness: true, startup: true},
		"Linkerd":                 {native: true, readiness: true, liveness: true, startup: true},
		"Cloud SQL proxy":         {native: true},
		"OpenTelemetry Collector": {alone: true, hostPort: true, readiness: true, liveness: true},
		"flannel":                 {alone: true, hostNetwork: true, critical: true, isQuick: true},
		"kube-rbac-proxy":         {hostNetwork: true, hostPort: true},
		"Bitnami":                 {ephemeralStorage: true, readiness: true, liveness: true},
		"EBS CSI":                 {privileged: true, critical: true, liveness: true},
		"Fluent Bit":              {alone: true, readiness: true, liveness: true},
		"Promtail":                {alone: true, readiness: true},
		"Vector":                  {alone: true, readiness: true, guaranteed: true},
		"ztunnel":                 {alone: true, critical: true, readiness: true},
		"Dapr":                    {readiness: true, liveness: true},
		"CSI registrar":           {critical: true, liveness: true},
		"Vault agent":             {},
		"NVIDIA device plugin":    {alone: true, critical: true},
		"configmap-reload":        {},
		"node-exporter":           {alone: true, hostNetwork: true, hostPort: true},
	} {
		port++
		pod := s.pod(port)
		if !s.isQuick && testing.Short() {
			continue
		}
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newFixture(t)
			f.kubectl("label", "namespace", f.Namespace, "pod-security.kubernetes.io/enforce=privileged", "--overwrite")
			f.Eventually("the label to take effect", func() bool {
				return f.Command("kubectl", "run", "test", "--image=none", "--privileged", "--dry-run=server").Run() == nil
			})
			// The peer makes the Service survive a drain. It leaves the host port to the pod.
			peer := framework.NewPod("main")
			pod.Labels, peer.Labels = map[string]string{"app": "web"}, map[string]string{"app": "web"}
			pod := f.Start(pod)
			want := "container sidecar restarted"
			// The local cluster's node has a loopback address, which cannot be an endpoint.
			if !net.ParseIP(pod.Status.PodIP).IsLoopback() {
				f.Start(peer)
				f.kubectl("expose", "pod/"+pod.Name, "--name=web", "--port=80")
				f.waitForEndpoints(2)
				want += "(?s:.*)taking the pod out of its Services"
			}
			swap := []string{"swap", pod.Name, "sidecar", "--drain-delay=1s", "--min-ready=2s"}

			f.expectPlugin(0, want, append(swap, "--image="+agnhost)...)
			f.expectSwapped(pod, agnhost)
			f.expectPlugin(1, "rolled back to container sidecar", append(swap, "--image="+framework.Pause)...)
			f.expectSwapped(pod, agnhost)
		})
	}
}
