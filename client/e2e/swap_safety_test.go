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

// Each test in this file has a workload that a careless upgrade would harm.

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	v1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"dynamic-containers/client/dynamiccontainers"
	"dynamic-containers/client/e2e/framework"
)

// server returns a container that serves port 8080, and keeps it for some seconds after SIGTERM.
func server(name string, stopSeconds int) v1.Container {
	c := framework.Sleeper(name)
	c.Command = []string{"sh", "-c", fmt.Sprintf("trap 'sleep %d; exit 0' TERM; httpd -f -p 8080 -h /etc & wait $!", stopSeconds)}
	return c
}

func execProbe(command ...string) *v1.Probe {
	return &v1.Probe{PeriodSeconds: 1, TimeoutSeconds: 2, FailureThreshold: 2, Exec: &v1.ExecAction{Command: command}}
}

// shortened returns the first value in a short run, and the second one otherwise.
func shortened(short, long int) int {
	if testing.Short() {
		return short
	}
	return long
}

func TestSwapWatchesTheApplication(t *testing.T) {
	framework.SkipIfShort(t)
	t.Parallel()
	f := newFixture(t)
	template := framework.NewPod("main")
	template.Spec.Containers[0].ReadinessProbe = execProbe("wget", "-qO/dev/null", "127.0.0.1:8080/passwd")
	template.Spec.Containers = append(template.Spec.Containers, server("old", 0))
	pods := f.deploy(3, template, nil)

	f.expectPlugin(1, "container main did not stay ready; rolled back", "swap", "deployment/web", "old", "new", "--image="+agnhost, "--", "sleep", "3600")

	f.expectSwapped(&pods[0], framework.Busybox)
	f.ExpectUntouched(&pods[1], "main", "old")
	f.ExpectUntouched(&pods[2], "main", "old")
}

func TestSwapHonorsMinReadySeconds(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	pods := f.deploy(2, framework.NewPod("main", "old"), func(spec *appsv1.DeploymentSpec) { spec.MinReadySeconds = int32(shortened(22, 60)) })

	f.expectPlugin(1, "container new did not stay ready", "swap", "deployment/web", "old", "new", "--in-place", "--image="+agnhost, "--", "sleep", fmt.Sprint(shortened(13, 40)))

	f.expectSwapped(&pods[0], framework.Busybox)
	f.ExpectUntouched(&pods[1], "main", "old")
}

func TestSwapHonorsDisruptionBudget(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	template := framework.NewPod("main", "old")
	template.Spec.Containers[0].ReadinessProbe = execProbe("test", "!", "-e", "/tmp/down")
	pods := f.deploy(3, template, nil)
	f.kubectl("create", "poddisruptionbudget", "web", "--selector=app=web", "--min-available=2")
	f.kubectl("exec", pods[2].Name, "--container=main", "--", "touch", "/tmp/down")
	f.kubectl("wait", "--for=condition=Ready=false", "pod/"+pods[2].Name)

	f.expectPlugin(1, "PodDisruptionBudget web allows no disruption", "swap", "deployment/web", "old", "new", "--in-place", "--max-concurrency=2", "--timeout=15s", "--min-ready=1s")

	f.ExpectUntouched(&pods[0], "main", "old")
	f.ExpectUntouched(&pods[1], "main", "old")
	f.expectContainers(&pods[2], "main", "new")
}

// Without a Service, only the drain tells the budget that the pod lacks its sidecar.
func TestSwapKeepsTheOtherReplicaFromBeingEvicted(t *testing.T) {
	framework.SkipIfShort(t)
	t.Parallel()
	for method, args := range map[string][]string{"Restart": {"--image=" + agnhost}, "Replace": {"new", "--in-place"}} {
		t.Run(method, func(t *testing.T) {
			t.Parallel()
			f := newFixture(t)
			template := framework.NewPod("main", "old")
			template.Spec.TerminationGracePeriodSeconds = new(int64(60))
			template.Spec.Containers[1].Command = script("trap 'touch /dev/shm/stopping; until [ -e /dev/shm/exit ]; do sleep 0.2; done; exit 0' TERM; sleep 3600 & wait")
			pods := f.deploy(2, template, nil)
			f.kubectl("create", "poddisruptionbudget", "web", "--selector=app=web", "--min-available=1")
			evictOther := func() error {
				eviction := &policyv1.Eviction{Name: pods[1].Name, DeleteOptions: &metav1.DeleteOptions{DryRun: []string{metav1.DryRunAll}}}
				return f.Client.CoreV1().RESTClient().Post().Namespace(f.Namespace).Resource("pods").Name(pods[1].Name).SubResource("eviction").
					Body(eviction).MaxRetries(0).Do(t.Context()).Error()
			}
			f.Eventually("the budget to allow an eviction", func() bool { return evictOther() == nil })
			command := f.Command("kubectl-dynamic", append([]string{"swap", pods[0].Name, "--min-ready=1s", "old"}, args...)...)
			command.Stderr = t.Output()
			f.Must(command.Start())
			f.kubectl("exec", pods[0].Name, "--container=main", "--", "sh", "-c", "until [ -e /dev/shm/stopping ]; do sleep 0.2; done")

			if err := evictOther(); !apierrors.IsTooManyRequests(err) {
				t.Errorf("while the sidecar stops, the eviction of the other replica returns %v, want a denial", err)
			}

			for _, pod := range pods {
				f.kubectl("exec", pod.Name, "--container=main", "--", "touch", "/dev/shm/exit")
			}
			f.Must(command.Wait())
			f.Eventually("the budget to allow an eviction again", func() bool { return evictOther() == nil })
		})
	}
}

func TestSwapWaitsForThePort(t *testing.T) {
	t.Parallel()
	for _, policy := range []v1.RestartPolicy{v1.RestartPolicyAlways, v1.RestartPolicyNever} {
		t.Run(string(policy), func(t *testing.T) {
			t.Parallel()
			f := newFixture(t)
			pod := framework.NewPod("main")
			pod.Spec.Containers = append(pod.Spec.Containers, server("old", shortened(5, 20)))
			pod.Spec.RestartPolicy, pod.Spec.TerminationGracePeriodSeconds = policy, new(int64(25))
			if policy == v1.RestartPolicyAlways {
				pod = f.Start(pod)
			} else {
				_, err := f.Client.BatchV1().Jobs(f.Namespace).Create(t.Context(), &batchv1.Job{
					Name: "job", Spec: batchv1.JobSpec{Template: v1.PodTemplateSpec{Spec: pod.Spec}},
				}, metav1.CreateOptions{})
				f.Must(err)
				f.kubectl("wait", "--for=jsonpath={.status.ready}=1", "job/job", "--timeout=3m")
				pod = &f.List("")[0]
			}

			f.expectPlugin(0, "replaced by new", "swap", pod.Name, "old", "new", "--in-place", "--image="+agnhost, "--timeout=40s", "--min-ready=1s")

			f.expectSwapped(pod, agnhost)
			if status := dynamiccontainers.FindStatus(f.Get(pod), "new"); status.RestartCount > 0 {
				t.Errorf("the new container has restarted %d times", status.RestartCount)
			}
		})
	}
}

func TestSwapSkipsPods(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	pending, unrelated, pod := framework.NewPod("main", "old"), framework.NewPod("main"), framework.NewPod("main", "old")
	pending.Spec.NodeSelector = map[string]string{"no": "node"}
	for name, pod := range map[string]*v1.Pod{"a": pending, "b": unrelated, "c": pod} {
		pod.Name, pod.Labels = name, map[string]string{"app": "web"}
	}
	_, err := f.Pods.Create(t.Context(), pending, metav1.CreateOptions{})
	f.Must(err)
	f.Start(unrelated)
	f.Start(pod)
	// Without exemptions, the unavailable pod would block the upgrade.
	swap := []string{"swap", "--selector=app=web", "old", "new", "--max-concurrency=2", "--timeout=20s", "--min-ready=1s"}

	f.expectPlugin(1, `pod/a skipped: the pod is Pending\npod/b skipped: the pod has no container "old".*\n3 pods: 1 upgraded, 2 skipped\nerror: [^\n]*upgraded\n$`, swap...)
	f.expectContainers(pod, "main", "new")

	f.kubectl("label", "pod/b", "app-")
	f.expectPlugin(0, "pod/a skipped: the pod is Pending\n2 pods: 1 unchanged, 1 skipped\n$", swap...)
}

func TestSwapRejectsWrongNames(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	pod := f.Start(framework.NewPod("main", "proxy"))
	file := filepath.Join(t.TempDir(), "proxy.yaml")
	f.Must(os.WriteFile(file, []byte(fmt.Sprintf("{image: %q, command: [sleep, '3600']}", framework.Busybox)), 0o600))
	for _, flags := range [][]string{nil, {"--env=A=B"}, {"--image=" + agnhost}, {"-f", file}} {
		f.expectPlugin(1, `no container "proxy-2", and container proxy is not the requested one`, append([]string{"swap", pod.Name, "proxy-2", "proxy"}, flags...)...)
	}
	f.expectPlugin(1, "expected either a pod", "swap", "", "proxy", "--image="+agnhost)
	f.ExpectUntouched(pod, "main", "proxy")

	// The stored container has defaults and a token that the file lacks.
	f.expectPlugin(0, "replaced by proxy-2", "swap", pod.Name, "proxy", "proxy-2", "-f", file, "--in-place", "--min-ready=1s")
	f.expectPlugin(0, "container proxy-2 unchanged", "swap", pod.Name, "proxy", "proxy-2", "-f", file, "--in-place", "--min-ready=1s")
}

func TestSwapUpdatesTheDefaultContainer(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	pod := framework.NewPod("main", "old")
	pod.Annotations = map[string]string{"kubectl.kubernetes.io/default-container": "old"}
	pod = f.Start(pod)

	f.expectPlugin(0, "replaced by new", "swap", pod.Name, "old", "new", "--env=VERSION=2", "--min-ready=1s")

	f.kubectl("exec", pod.Name, "--", "sh", "-c", `test "$VERSION" = 2`)
}

func TestSwapNamesTheMethodThatWorks(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	pod := framework.NewPod("main")
	pod.Spec.InitContainers = []v1.Container{framework.Sleeper("istio-proxy")}
	pod.Spec.InitContainers[0].RestartPolicy = new(v1.ContainerRestartPolicyAlways)
	pod = f.Start(pod)

	f.expectPlugin(1, "native sidecar, .* omit the new name", "swap", pod.Name, "istio-proxy", "new", "--image="+agnhost)
	f.expectPlugin(0, `\(Restart: pull the image; change the image; verify for 10s\) \(server dry run\)`, "swap", pod.Name, "istio-proxy", "--image="+agnhost, "--dry-run=server")
	f.expectSwapped(pod, framework.Busybox)
	f.expectPlugin(0, "container istio-proxy restarted", "swap", pod.Name, "istio-proxy", "--image="+agnhost, "--min-ready=1s")
	f.expectSwapped(pod, agnhost)
}

// The quota fits each container, but not the new one together with the drain placeholder.
func TestSwapChecksThePeakQuota(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	template := framework.NewPod("old")
	template.Spec.Containers[0].Resources.Limits = v1.ResourceList{v1.ResourceCPU: resource.MustParse("50m"), v1.ResourceMemory: resource.MustParse("100Mi")}
	f.deploy(2, template, nil)
	f.expose(2)
	f.kubectl("create", "quota", "memory", "--hard=limits.memory=270Mi")
	f.kubectl("wait", `--for=jsonpath={.status.used.limits\.memory}=200Mi`, "quota/memory")
	swap := []string{"swap", "deployment/web", "old", "new", "--in-place", "--requests=memory=150Mi", "--limits=memory=150Mi", "--dry-run=server"}

	f.expectPlugin(1, "exceeded quota.*--skip-placeholders=drain", swap...)
	f.expectPlugin(0, "2 upgraded", append(swap, "--skip-placeholders=drain")...)
}

// A Job that completes during the upgrade of its sidecar has not failed.
func TestSwapInACompletingPod(t *testing.T) {
	framework.SkipIfShort(t)
	t.Parallel()
	f := newFixture(t)
	pod := framework.NewPod("main")
	pod.Spec.RestartPolicy = v1.RestartPolicyNever
	pod.Spec.Containers[0].Command = []string{"sh", "-c", "until [ -e /dev/shm/agnhost ]; do sleep 0.1; done"}
	pod.Spec.InitContainers = []v1.Container{{
		Name: "sidecar", Image: framework.Busybox, RestartPolicy: new(v1.ContainerRestartPolicyAlways), Command: []string{"sh", "-c", "[ ! -e /agnhost ] || touch /dev/shm/agnhost; sleep 3600"},
	}}
	pod = f.Start(pod)

	f.expectPlugin(0, "", "swap", pod.Name, "sidecar", "--image="+agnhost)

	f.kubectl("wait", "--for=jsonpath={.status.phase}=Succeeded", "pod/"+pod.Name, "--timeout=1m")
}
