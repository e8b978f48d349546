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

package node

import (
	"context"
	"path/filepath"
	"strings"
	"time"

	"github.com/onsi/ginkgo/v2"
	"github.com/onsi/gomega"
	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/kubernetes/pkg/features"
	"k8s.io/kubernetes/test/e2e/framework"
	e2ekubectl "k8s.io/kubernetes/test/e2e/framework/kubectl"
	e2epod "k8s.io/kubernetes/test/e2e/framework/pod"
	admissionapi "k8s.io/pod-security-admission/api"
	"k8s.io/utils/ptr"
)

// This spec is serial because the requests of an unallocated container prevent the scheduler from
// placing other pods on the node.
var _ = SIGDescribe("Dynamic Containers with kubectl", framework.WithFeatureGate(features.DynamicContainers), framework.WithSerial(), func() {
	f := framework.NewDefaultFramework("dynamic-containers-kubectl")
	f.NamespacePodSecurityLevel = admissionapi.LevelBaseline
	ginkgo.BeforeEach(func(ctx context.Context) { waitForTerminatingNamespaces(ctx, f) })

	// loggingContainer returns a container that ignores SIGTERM and logs its name until /tmp/stop
	// exists.
	loggingContainer := func(name string, milliCPU int64) v1.Container {
		c := sleepingContainer(name)
		c.Command = []string{"sh", "-c", "trap '' TERM; echo this is " + name + " >/tmp/name; until [ -e /tmp/stop ]; do cat /tmp/name; sleep 0.5; done"}
		c.Resources.Requests = v1.ResourceList{v1.ResourceCPU: *resource.NewMilliQuantity(milliCPU, resource.DecimalSI)}
		return c
	}

	ginkgo.It("should display and access containers according to their state", func(ctx context.Context) {
		podClient := e2epod.NewPodClient(f)
		createPod := func(nodeName string, containers ...v1.Container) *v1.Pod {
			pod := dynamicPod()
			pod.Spec.NodeName = nodeName
			pod.Spec.TerminationGracePeriodSeconds = ptr.To[int64](600)
			pod.Spec.Containers = containers
			pod = podClient.CreateSync(ctx, pod)
			ginkgo.DeferCleanup(podClient.DeleteSync, pod.Name, *metav1.NewDeleteOptions(1), f.Timeouts.PodDelete)
			return pod
		}
		pod := createPod("", loggingContainer("main", 10))
		node, err := f.ClientSet.CoreV1().Nodes().Get(ctx, pod.Spec.NodeName, metav1.GetOptions{})
		framework.ExpectNoError(err)
		// This request fits the node's allocatable CPU, but not while the second pod is running, so the
		// kubelet defers the update.
		largeRequest := node.Status.Allocatable.Cpu().MilliValue() - 100
		createPod(pod.Spec.NodeName, loggingContainer("main", 200))
		kubectl := func(args ...string) (string, error) {
			timeout := time.Minute
			if args[0] == "attach" {
				// kubectl attach does not return until the container exits.
				timeout = 20 * time.Second
			}
			stdout, stderr, err := e2ekubectl.NewKubectlCommand(f.Namespace.Name, args...).WithTimeout(time.After(timeout)).ExecWithFullOutput()
			if err != nil {
				return err.Error(), err
			}
			return stderr + stdout, nil
		}

		ginkgo.By("creating a container in each state")
		patchDynamic(ctx, f, pod.Name, patchToAdd(loggingContainer("removed", 10), loggingContainer("removing", 20), loggingContainer("running", 10)))
		for _, name := range []string{"removed", "removing", "running"} {
			waitForContainer(ctx, f, pod.Name, name, isRunning)
		}
		patchDynamic(ctx, f, pod.Name, patchToRemove("removed"))
		patchDynamic(ctx, f, pod.Name, patchToRemove("removing"))
		createExitFile(ctx, f, pod.Name, "removed", "/tmp/stop")
		waitForContainer(ctx, f, pod.Name, "removed", isTerminated)
		patchDynamic(ctx, f, pod.Name, patchToAdd(loggingContainer("unallocated", largeRequest)))
		waitForContainer(ctx, f, pod.Name, "unallocated", isWaitingFor(v1.ContainerReasonUnallocated))

		const failed = "command failed: "
		local := ginkgo.GinkgoT().TempDir()
		image := sleepingContainer("").Image
		defaulted := `Defaulted container "main" out of: main, running, unallocated`
		for _, tc := range []struct {
			command string
			// want lists substrings of the output, after whitespace is collapsed to single spaces. If the
			// command must fail, the first substring starts with "command failed: ".
			want []string
		}{
			{"get pod POD", []string{"NAME READY STATUS RESTARTS AGE POD 2/3 Unallocated 0 "}},
			{"get pod POD --subresource=allocated", []string{"NAME CONTAINERS IMAGES AGE POD main,running " + image + "," + image + " "}},
			{"describe pod POD", []string{"State: Waiting Reason: Unallocated", "Containers Being Removed: removing: ", "Requests: cpu: 20m Removed Containers: removed: "}},
			{"wait --for=condition=Ready pod/POD --timeout=1m", []string{"condition met"}},

			{"logs POD --tail=1", []string{defaulted, "this is main"}},
			{"exec POD -- cat /tmp/name", []string{defaulted, "this is main"}},
			{"cp POD:/tmp/name LOCAL/main", []string{defaulted}},
			{"attach POD", []string{failed + "timed out", defaulted, "this is main"}},
			{"logs POD --tail=1 --all-containers", []string{"this is main", "this is running"}},
			{"__complete logs POD r", []string{"running removed removing :"}},

			{"logs POD --tail=1 -c running", []string{"this is running"}},
			{"exec POD -c running -- cat /tmp/name", []string{"this is running"}},
			{"cp POD:/tmp/name LOCAL/running -c running", nil},
			{"attach POD -c running", []string{failed + "timed out", "this is running"}},

			{"logs POD --tail=1 -c removing", []string{"this is removing"}},
			{"exec POD -c removing -- cat /tmp/name", []string{"this is removing"}},
			{"cp POD:/tmp/name LOCAL/removing -c removing", nil},
			{"attach POD -c removing", []string{failed + "timed out", "this is removing"}},
			{"debug POD --image=" + image + " --target=removing", []string{failed, `Not found: "removing"`}},

			{"logs POD --tail=1 -c removed", []string{"this is removed"}},
			{"exec POD -c removed -- cat /tmp/name", []string{failed, "container removed was removed from pod POD and has terminated"}},
			{"cp POD:/tmp/name LOCAL/removed -c removed", []string{failed, "container removed was removed from pod POD and has terminated"}},
			{"attach POD -c removed", []string{failed, "container removed was removed from pod POD and has terminated"}},
			{"debug POD --image=" + image + " --target=removed", []string{failed, `Not found: "removed"`}},

			{"logs POD -c unallocated", []string{failed, "is waiting to start: Unallocated"}},
			{"exec POD -c unallocated -- cat /tmp/name", []string{failed, `container not found ("unallocated")`}},
			{"cp POD:/tmp/name LOCAL/unallocated -c unallocated", []string{failed, `container not found ("unallocated")`}},
			{"attach POD -c unallocated", []string{failed, "container unallocated not found"}},
		} {
			ginkgo.By("kubectl " + tc.command)
			replace := strings.NewReplacer("POD", pod.Name, "LOCAL", local)
			out, err := kubectl(strings.Fields(replace.Replace(tc.command))...)
			out = strings.Join(strings.Fields(out), " ")
			if err != nil {
				out = failed + out
			}
			gomega.Expect(strings.HasPrefix(out, failed)).To(gomega.Equal(len(tc.want) > 0 && strings.HasPrefix(tc.want[0], failed)), "unexpected success or failure of the command:\n%s", out)
			for _, want := range tc.want {
				gomega.Expect(out).To(gomega.ContainSubstring(replace.Replace(want)))
			}
		}
		copied, err := filepath.Glob(filepath.Join(local, "*"))
		framework.ExpectNoError(err)
		gomega.Expect(copied).To(gomega.HaveLen(3), "files written by kubectl cp")

		ginkgo.By("kubectl describe node")
		out, err := kubectl("describe", "node", pod.Spec.NodeName)
		framework.ExpectNoError(err)
		_, rows, _ := strings.Cut(out, "Non-terminated Pods:")
		rows, totals, _ := strings.Cut(rows, "Allocated resources:")
		sum := resource.Quantity{}
		total := resource.Quantity{}
		for _, line := range strings.Split(rows, "\n") {
			// The columns are namespace, name, CPU requests, and CPU requests as a percentage.
			if fields := strings.Fields(line); len(fields) > 3 && strings.HasSuffix(fields[3], "%)") {
				sum.Add(resource.MustParse(fields[2]))
			}
		}
		for _, line := range strings.Split(totals, "\n") {
			if fields := strings.Fields(line); len(fields) > 1 && fields[0] == "cpu" {
				total = resource.MustParse(fields[1])
			}
		}
		gomega.Expect(rows).To(gomega.MatchRegexp(`%s\s+%s `, pod.Name, resource.NewMilliQuantity(largeRequest+20, resource.DecimalSI)), "CPU requests must be the larger of the spec and what the containers hold")
		gomega.Expect(total.String()).To(gomega.Equal(sum.String()), "total CPU requests")
	})
})
