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

// Each test in this file has a workload on which a careless swap would do worse than
// "kubectl set image". The images are stand-ins.

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"dynamic-containers/client/dynamiccontainers"
	"dynamic-containers/client/e2e/framework"
)

// podHistory is what happened to a pod while it was watched.
type podHistory struct {
	wasDrained bool
	unready    time.Duration
}

// watchPods records the history of each pod by name, until stop is called.
func (f *fixture) watchPods() (stop func() map[string]podHistory) {
	f.T.Helper()
	watcher, err := f.Pods.Watch(f.T.Context(), metav1.ListOptions{})
	f.Must(err)
	histories, unreadySince := map[string]podHistory{}, map[string]time.Time{}
	var watching sync.WaitGroup
	watching.Go(func() {
		for event := range watcher.ResultChan() {
			pod, ok := event.Object.(*v1.Pod)
			if !ok {
				continue
			}
			history := histories[pod.Name]
			if slices.ContainsFunc(framework.ContainerNames(pod), func(name string) bool { return strings.HasPrefix(name, "swap-drain-") }) {
				history.wasDrained = true
			}
			if since, wasUnready := unreadySince[pod.Name]; wasUnready {
				history.unready += time.Since(since)
			}
			delete(unreadySince, pod.Name)
			if !framework.IsReady(pod) {
				unreadySince[pod.Name] = time.Now()
			}
			histories[pod.Name] = history
		}
	})
	return func() map[string]podHistory {
		watcher.Stop()
		watching.Wait()
		if len(unreadySince) > 0 {
			f.T.Errorf("these pods are not Ready: %v", unreadySince)
		}
		return histories
	}
}

// nodePortAddress returns where the test can reach the Service.
func (f *fixture) nodePortAddress(name string) string {
	f.T.Helper()
	service, err := f.Client.CoreV1().Services(f.Namespace).Get(f.T.Context(), name, metav1.GetOptions{})
	f.Must(err)
	return net.JoinHostPort(f.List("")[0].Status.HostIP, fmt.Sprint(service.Spec.Ports[0].NodePort))
}

// byImage returns a command that runs one script in busybox, and another one in agnhost.
func byImage(inBusybox, inAgnhost string) []string {
	return []string{"sh", "-c", fmt.Sprintf("trap 'exit 0' TERM; if [ -e /agnhost ]; then %s; else %s; fi & wait $!", inAgnhost, inBusybox)}
}

func TestSwapNeverDrainsThePrimary(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	pods := f.deploy(2, framework.NewPod("main", "exporter"), nil)
	f.kubectl("label", "pod/"+pods[0].Name, "role=primary")
	f.kubectl("expose", "deployment/web", "--name=primary", "--selector=role=primary", "--port=80")
	f.kubectl("expose", "deployment/web", "--cluster-ip=None", "--port=80")
	f.waitForEndpoints(3)
	swap := []string{"swap", "deployment/web", "exporter", "--image=" + agnhost, "--drain-delay=1s", "--min-ready=1s", "--max-concurrency=2"}
	warning := "warning: pod " + pods[0].Name + " is the only serving endpoint of Service primary"

	f.expectPlugin(0, warning, append(swap, "--dry-run=server")...)
	stop := f.watchPods()
	f.expectPlugin(0, warning, swap...)

	if got := stop(); got[pods[0].Name].wasDrained || !got[pods[1].Name].wasDrained {
		t.Errorf("got %+v, want a drain of only the replica %s", got, pods[1].Name)
	}
}

func TestSwapVerifiesUnderTraffic(t *testing.T) {
	framework.SkipIfShort(t)
	t.Parallel()
	f := newFixture(t)
	template := framework.NewPod("main", "proxy")
	template.Spec.Containers[1].Command = byImage("httpd -f -p 8080", "nc -l -p 8080 </dev/null; echo out of memory; sleep 20; exit 1")
	pods := f.deploy(2, template, nil)
	f.kubectl("expose", "deployment/web", "--type=NodePort", "--port=8080")
	f.waitForEndpoints(2)
	address := f.nodePortAddress("web")
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	go func() {
		for tick := time.Tick(200 * time.Millisecond); ctx.Err() == nil; <-tick {
			if conn, err := net.DialTimeout("tcp", address, time.Second); err == nil {
				_ = conn.Close()
			}
		}
	}()

	f.expectPlugin(1, `/proxy\] out of memory\n(?s:.*)for the rollback(?s:.*)rolled back to container proxy`, "swap", "deployment/web", "proxy", "--image="+agnhost, "--min-ready=40s")

	f.expectSwapped(&pods[0], framework.Busybox)
	f.ExpectUntouched(&pods[1], "main", "proxy")
}

func TestSwapDoesNotWaitForTheGracePeriod(t *testing.T) {
	framework.SkipIfShort(t)
	t.Parallel()
	f := newFixture(t)
	template := framework.NewPod("main", "sidecar")
	template.Spec.TerminationGracePeriodSeconds = new(int64(600))
	template.Spec.Containers[0].LivenessProbe = execProbe("true")
	template.Spec.Containers[0].LivenessProbe.FailureThreshold = 10
	f.deploy(2, template, nil)
	f.expose(2)
	swap := []string{"swap", "deployment/web", "sidecar", "--image=" + agnhost, "--dry-run=server"}

	f.expectPlugin(0, "verify for 3s; undrain; verify for 25s under traffic", swap...)
	f.expectPlugin(0, "verify for 3s; undrain; verify for 1s under traffic", append(swap, "--min-ready=1s")...)
}

func TestSwapRollsBackBeforeALivenessProbeFails(t *testing.T) {
	framework.SkipIfShort(t)
	t.Parallel()
	f := newFixture(t)
	throughProxy := v1.ProbeHandler{TCPSocket: &v1.TCPSocketAction{Port: intstr.FromInt32(8080)}}
	pod := framework.NewPod("main", "proxy")
	pod.Spec.Containers[0].LivenessProbe = &v1.Probe{ProbeHandler: throughProxy, PeriodSeconds: 3, FailureThreshold: 10}
	pod.Spec.Containers[1].ReadinessProbe = &v1.Probe{ProbeHandler: throughProxy, PeriodSeconds: 1}
	pod.Spec.Containers[1].Command = byImage("httpd -f -p 8080", "sleep 3600")
	pod = f.Start(pod)

	f.expectPlugin(1, "warning: the liveness probe of container main depends on container proxy(?s:.*)not ready within 15s.*rolled back", "swap", pod.Name, "proxy", "--image="+agnhost)

	f.expectSwapped(pod, framework.Busybox)
}

func TestSwapFitsTheLimitRange(t *testing.T) {
	framework.SkipIfShort(t)
	t.Parallel()
	for name, limit := range map[string]string{"minimum": "min: {memory: 64Mi}", "ratio": "maxLimitRequestRatio: {memory: 2}"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newFixture(t)
			f.apply("{apiVersion: v1, kind: LimitRange, metadata: {name: limits}, spec: {limits: [{type: Container, " + limit + "}]}}")
			template := framework.NewPod("sidecar")
			template.Spec.Containers[0].Resources.Limits = v1.ResourceList{v1.ResourceMemory: resource.MustParse("64Mi")}
			pods := f.deploy(2, template, nil)
			f.expose(2)

			f.expectPlugin(0, "taking the pod out of its Services", "swap", pods[0].Name, "sidecar", "--image="+agnhost, "--drain-delay=1s", "--min-ready=1s")

			f.expectSwapped(&pods[0], agnhost)
		})
	}
}

func TestSwapWithABudgetForThePrimary(t *testing.T) {
	framework.SkipIfShort(t)
	t.Parallel()
	f := newFixture(t)
	pods := f.deploy(1, framework.NewPod("main", "sidecar"), nil)
	f.kubectl("create", "poddisruptionbudget", "primary", "--selector=app=web", "--min-available=1")
	f.kubectl("wait", "--for=jsonpath={.status.currentHealthy}=1", "poddisruptionbudget/primary")
	swap := []string{"swap", "deployment/web", "sidecar", "--image=" + agnhost, "--min-ready=1s"}

	f.expectPlugin(1, "PodDisruptionBudget primary can never allow a disruption.*--ignore-budgets", swap...)
	f.ExpectUntouched(&pods[0], "main", "sidecar")

	f.expectPlugin(0, "restarted", append(swap, "--ignore-budgets")...)
	f.expectSwapped(&pods[0], agnhost)
}

func TestSwapFixesAPendingPod(t *testing.T) {
	framework.SkipIfShort(t)
	t.Parallel()
	f := newFixture(t)
	pending, running := framework.NewPod("main", "sidecar"), framework.NewPod("main", "sidecar")
	pending.Labels, running.Labels = map[string]string{"app": "web"}, map[string]string{"app": "web"}
	pending.Spec.Containers[1].Image = framework.MissingImage
	pending, err := f.Pods.Create(t.Context(), pending, metav1.CreateOptions{})
	f.Must(err)
	running = f.Start(running)
	f.Eventually("the pull to fail", func() bool {
		pending = f.Get(pending)
		_, err := dynamiccontainers.Started(pending, "sidecar")
		return err != nil && dynamiccontainers.FindStatus(pending, "main").Ready
	})

	f.expectPlugin(0, "2 upgraded", "swap", "--selector=app=web", "sidecar", "--image="+agnhost, "--min-ready=1s")

	pending.Status.Phase = v1.PodRunning
	f.expectSwapped(pending, agnhost)
	f.expectSwapped(running, agnhost)
}

func TestSwapUsesTheMirror(t *testing.T) {
	framework.SkipIfShort(t)
	t.Parallel()
	f := newFixture(t)
	// As a mutator of CREATE under create-equivalent admission, the policy sees only new containers.
	f.apply(fmt.Sprintf(`
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicy
metadata: {name: %[1]s}
spec:
  reinvocationPolicy: Never
  matchConstraints:
    namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: %[1]s}}
    resourceRules:
    - {apiGroups: [""], apiVersions: [v1], operations: [CREATE, UPDATE], resources: [pods, pods/dynamic]}
  mutations:
  - patchType: ApplyConfiguration
    applyConfiguration:
      expression: >-
        Object{spec: Object.spec{containers: object.spec.containers
          .filter(c, c.image == %[2]q && (oldObject == null || !oldObject.spec.containers.exists(o, o.name == c.name)))
          .map(c, Object.spec.containers{name: c.name, image: %[3]q})}}
---
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicyBinding
metadata: {name: %[1]s}
spec: {policyName: %[1]s}`, f.Namespace, framework.MissingImage, agnhost))
	defer f.kubectl("delete", "mutatingadmissionpolicybinding,mutatingadmissionpolicy", f.Namespace)
	f.Eventually("the policy to take effect", func() bool {
		return strings.Contains(f.kubectl("run", "test", "--image="+framework.MissingImage, "--dry-run=server", "-o=yaml"), agnhost)
	})
	pod := f.Start(framework.NewPod("main", "sidecar"))
	swap := []string{"swap", pod.Name, "sidecar", "--image=" + framework.MissingImage}

	f.expectPlugin(0, "restarted with image "+agnhost, swap...)
	f.expectSwapped(pod, agnhost)
	f.expectPlugin(0, "unchanged", swap...)
}

func TestSwapRollsBackByDigest(t *testing.T) {
	framework.SkipIfShort(t)
	t.Parallel()
	f := newFixture(t)
	registry := startRegistry(f, "")
	stable, goodDigest := registry.push("stable", "busybox")
	pod := framework.NewPod("main", "sidecar")
	pod.Spec.Containers[1].Image, pod.Spec.Containers[1].ImagePullPolicy = stable, v1.PullAlways
	pod = f.Start(pod)
	// The pause image has no shell.
	registry.push("stable", "pause")
	bad, _ := registry.push("2", "pause")

	f.expectPlugin(1, "rolled back to container sidecar with image "+stable+"@"+goodDigest+"\n", "swap", pod.Name, "sidecar", "--image="+bad)

	f.expectSwapped(pod, stable+"@"+goodDigest)
}

func TestSwapFailsIfThePodIsDeleted(t *testing.T) {
	framework.SkipIfShort(t)
	t.Parallel()
	f := newFixture(t)
	pod := f.Start(framework.NewPod("main", "sidecar"))
	command := f.Command("kubectl-dynamic", "swap", pod.Name, "sidecar", "--image="+agnhost, "--allow-pod-deletion")
	command.Stderr = t.Output()
	f.Must(command.Start())
	f.Eventually("the first update", func() bool { return f.Get(pod).Generation > pod.Generation })

	f.Must(f.Pods.Delete(t.Context(), pod.Name, metav1.DeleteOptions{}))

	if err := command.Wait(); command.ProcessState.ExitCode() != 1 {
		t.Errorf("got %v, want exit code 1", err)
	}
}

func TestSwapReplacesTheOnlyContainer(t *testing.T) {
	framework.SkipIfShort(t)
	t.Parallel()
	f := newFixture(t)
	pod := f.Start(framework.NewPod("old"))

	_, stderr, exitCode := f.plugin("", "swap", pod.Name, "old", "new", "--in-place", "--min-ready=1s", "--retain")

	if exitCode != 0 || strings.Contains(stderr, "merge patch") || dynamiccontainers.FindStatus(f.Get(pod), "old") == nil {
		t.Errorf("got exit code %d, want 0, no advice and a retained status:\n%s", exitCode, stderr)
	}
}
