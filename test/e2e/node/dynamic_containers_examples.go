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
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/onsi/ginkgo/v2"
	"github.com/onsi/gomega"
	appsv1 "k8s.io/api/apps/v1"
	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	utilrand "k8s.io/apimachinery/pkg/util/rand"
	"k8s.io/apimachinery/pkg/util/sets"
	sidecarupgrade "k8s.io/component-helpers/dynamiccontainers/examples/sidecarupgrade/controller"
	steps "k8s.io/component-helpers/dynamiccontainers/examples/steps/runner"
	warmpool "k8s.io/component-helpers/dynamiccontainers/examples/warmpool/pool"
	"k8s.io/component-helpers/podcontainers"
	podutil "k8s.io/kubernetes/pkg/api/v1/pod"
	"k8s.io/kubernetes/pkg/features"
	"k8s.io/kubernetes/test/e2e/framework"
	e2edeployment "k8s.io/kubernetes/test/e2e/framework/deployment"
	e2epod "k8s.io/kubernetes/test/e2e/framework/pod"
	imageutils "k8s.io/kubernetes/test/utils/image"
	admissionapi "k8s.io/pod-security-admission/api"
	"k8s.io/utils/ptr"
)

// These specs run the examples in k8s.io/component-helpers/dynamiccontainers/examples.
var _ = SIGDescribe("Dynamic Containers examples", framework.WithFeatureGate(features.DynamicContainers), func() {
	f := framework.NewDefaultFramework("dynamic-containers-examples")
	f.NamespacePodSecurityLevel = admissionapi.LevelBaseline

	ginkgo.Context("job steps", func() {
		work := v1.VolumeMount{Name: "work", MountPath: "/work"}
		step := func(name, script string) steps.Step {
			return steps.Step{Container: v1.Container{
				Name: name, Image: imageutils.GetE2EImage(imageutils.BusyBox), Command: []string{"sh", "-c", script},
				WorkingDir: work.MountPath, VolumeMounts: []v1.VolumeMount{work},
			}}
		}
		var pod *v1.Pod
		var results []steps.Result
		newRunner := func(groups ...[]steps.Step) *steps.Runner {
			results = nil
			return &steps.Runner{Pods: f.ClientSet.CoreV1(), Pod: pod, Groups: groups, Report: func(result steps.Result) {
				framework.Logf("step %s: exit code %d, log %q", result.Step, result.ExitCode, result.Log)
				results = append(results, result)
			}}
		}
		cleanUp := func(ctx context.Context, runner *steps.Runner) {
			ginkgo.GinkgoHelper()
			framework.ExpectNoError(runner.CleanUp(ctx))
			current, err := f.ClientSet.CoreV1().Pods(pod.Namespace).Get(ctx, pod.Name, metav1.GetOptions{})
			framework.ExpectNoError(err)
			gomega.Expect(specContainerNames(current)).To(gomega.Equal([]string{"idle"}))
		}
		ginkgo.BeforeEach(func(ctx context.Context) {
			pod = dynamicPod("idle")
			// The steps do not handle SIGTERM.
			pod.Spec.TerminationGracePeriodSeconds = ptr.To[int64](1)
			pod.Spec.Volumes = []v1.Volume{{Name: work.Name, VolumeSource: v1.VolumeSource{EmptyDir: &v1.EmptyDirVolumeSource{}}}}
			pod.Spec.Containers[0].VolumeMounts = []v1.VolumeMount{work}
			pod = e2epod.NewPodClient(f).CreateSync(ctx, pod)
		})

		ginkgo.It("should run each step exactly once even if the runner crashes", func(ctx context.Context) {
			groups := [][]steps.Step{
				{step("first", "echo first >>runs; until [ -e go ]; do sleep 0.1; done")},
				// These steps wait for each other, so they must run concurrently.
				{step("ping", "touch ping; until [ -e pong ]; do sleep 0.1; done"), step("pong", "touch pong; until [ -e ping ]; do sleep 0.1; done")},
				{step("last", "cat runs")},
			}
			crashing, crash := context.WithCancel(ctx)
			crashed := make(chan error, 1)
			go func() { crashed <- newRunner(groups...).Run(crashing) }()
			waitForContainer(ctx, f, pod.Name, "first", isRunning)
			crash()
			gomega.Expect(<-crashed).To(gomega.MatchError(context.Canceled))
			gomega.Expect(results).To(gomega.BeEmpty())
			e2epod.ExecCommandInContainer(f, pod.Name, "idle", "touch", "/work/go")

			runner := newRunner(groups...)
			framework.ExpectNoError(runner.Run(ctx))
			gomega.Expect(results).To(gomega.HaveLen(4))
			gomega.Expect(results[0].Step).To(gomega.Equal("first"))
			gomega.Expect(results[3]).To(gomega.Equal(steps.Result{Step: "last", Log: []byte("first\n")}))
			cleanUp(ctx, runner)
		})

		ginkgo.It("should stop at the first failed step", func(ctx context.Context) {
			runner := newRunner(
				[]steps.Step{step("endless", "touch started; while true; do sleep 0.1; done"), step("failing", "until [ -e started ]; do sleep 0.1; done; echo sorry; exit 7")},
				[]steps.Step{step("never", "true")},
			)
			err := runner.Run(ctx)
			var exit *steps.ExitError
			gomega.Expect(errors.As(err, &exit)).To(gomega.BeTrueBecause("Run must return an ExitError for the failed step, got: %v", err))
			gomega.Expect(*exit).To(gomega.Equal(steps.ExitError{Step: "failing", ExitCode: 7, Log: []byte("sorry\n")}))
			cleanUp(ctx, runner)
			stopped := waitForContainer(ctx, f, pod.Name, "endless", isTerminated)
			gomega.Expect(podcontainers.FindStatus(stopped, "never")).To(gomega.BeNil())

			ginkgo.By("running a step that exceeds its timeout")
			late := step("late", "while true; do sleep 0.1; done")
			late.Timeout.Duration = time.Second
			runner = newRunner([]steps.Step{late})
			gomega.Expect(runner.Run(ctx)).To(gomega.MatchError(gomega.ContainSubstring("timed out after 1s")))
			cleanUp(ctx, runner)
			waitForContainer(ctx, f, pod.Name, "late", isTerminated)
		})
	})

	ginkgo.It("should upgrade a sidecar one pod at a time and roll back if the new sidecar fails", func(ctx context.Context) {
		app := labels.Set{"app": "web"}
		// sidecar returns a container that becomes ready shortly after it starts and stays ready on a
		// busy node.
		sidecar := func(name string) v1.Container {
			c := sleepingContainer(name)
			c.ReadinessProbe = &v1.Probe{
				ProbeHandler:  v1.ProbeHandler{Exec: &v1.ExecAction{Command: []string{"true"}}},
				PeriodSeconds: 5, TimeoutSeconds: 60, FailureThreshold: 60,
			}
			return c
		}
		before := map[string]*v1.Pod{}
		for range 3 {
			pod := dynamicPod("main")
			pod.Labels = app
			pod.Spec.Containers = append(pod.Spec.Containers, sidecar("proxy-1"))
			pod = e2epod.NewPodClient(f).CreateSync(ctx, pod)
			before[pod.Name] = pod
		}
		options := metav1.ListOptions{LabelSelector: app.String()}
		stopWatching := watchSidecars(ctx, f, options, "proxy")

		upgradeTo := func(container v1.Container) (stop func()) {
			controller := sidecarupgrade.New(ctx, f.ClientSet, sidecarupgrade.Upgrade{
				Namespace: f.Namespace.Name, Selector: options.LabelSelector, Prefix: "proxy", Container: container, MaxUnavailable: 1, Timeout: f.Timeouts.PodStart,
			})
			ctx, cancel := context.WithCancel(ctx)
			done := make(chan error, 1)
			go func() { done <- controller.Run(ctx) }()
			return func() {
				ginkgo.GinkgoHelper()
				cancel()
				framework.ExpectNoError(<-done)
			}
		}
		// sidecars counts the pods per set of sidecar names, the ready pods, and the pods that are
		// annotated with a failed upgrade.
		sidecars := func(ctx context.Context) (map[string]int, error) {
			pods, err := f.ClientSet.CoreV1().Pods(f.Namespace.Name).List(ctx, options)
			if err != nil {
				return nil, err
			}
			counts := map[string]int{}
			for i := range pods.Items {
				pod := &pods.Items[i]
				counts[strings.Join(specContainerNames(pod)[1:], " ")]++
				if podutil.IsPodReady(pod) {
					counts["ready"]++
				}
				if failed := pod.Annotations[sidecarupgrade.FailedAnnotation]; failed != "" {
					counts[failed+" failed"]++
				}
			}
			return counts, nil
		}

		stop := upgradeTo(sidecar("proxy-2"))
		gomega.Eventually(ctx, sidecars).WithTimeout(f.Timeouts.PodStart).WithPolling(100 * time.Millisecond).Should(gomega.HaveKey(gomega.ContainSubstring("proxy-2")))
		ginkgo.By("restarting the controller during the upgrade")
		stop()
		stop = upgradeTo(sidecar("proxy-2"))
		gomega.Eventually(ctx, sidecars).WithTimeout(f.Timeouts.PodStart).Should(gomega.Equal(map[string]int{"proxy-2": 3, "ready": 3}))
		stop()

		ginkgo.By("upgrading to a sidecar that fails")
		failing := sidecar("proxy-3")
		failing.Command = []string{"sh", "-c", "exit 1"}
		stop = upgradeTo(failing)
		rolledBack := gomega.Equal(map[string]int{"proxy-2": 3, "ready": 3, "proxy-3 failed": 1})
		gomega.Eventually(ctx, sidecars).WithTimeout(f.Timeouts.PodStart).Should(rolledBack)
		stop()
		stop = upgradeTo(failing)
		gomega.Consistently(ctx, sidecars).WithTimeout(5 * time.Second).Should(rolledBack)
		stop()

		gomega.Expect(stopWatching()).To(gomega.BeEmpty())
		for name, pod := range before {
			after, err := f.ClientSet.CoreV1().Pods(f.Namespace.Name).Get(ctx, name, metav1.GetOptions{})
			framework.ExpectNoError(err)
			expectUntouched(pod, after, "main")
		}
	})

	ginkgo.It("should claim pods from a warm pool and refill the pool", func(ctx context.Context) {
		const size = 2
		idle := labels.Set{warmpool.Label: warmpool.Idle}
		deployment := e2edeployment.NewDeployment("warm", size, idle, "idle", imageutils.GetPauseImageName(), appsv1.RollingUpdateDeploymentStrategyType)
		deployment, err := f.ClientSet.AppsV1().Deployments(f.Namespace.Name).Create(ctx, deployment, metav1.CreateOptions{})
		framework.ExpectNoError(err)
		framework.ExpectNoError(e2edeployment.WaitForDeploymentComplete(f.ClientSet, deployment))
		pool, err := warmpool.New(ctx, f.ClientSet, f.Namespace.Name)
		framework.ExpectNoError(err)

		ginkgo.By("claiming more pods than are idle")
		container := sleepingContainer("work")
		container.Command[2] = "echo working; " + container.Command[2]
		var claims [size + 1]*v1.Pod
		var wg sync.WaitGroup
		for i := range claims {
			container := *container.DeepCopy()
			container.Name = fmt.Sprintf("work-%d", i)
			wg.Go(func() {
				defer ginkgo.GinkgoRecover()
				start := time.Now()
				pod, err := pool.Claim(ctx, container)
				framework.ExpectNoError(err)
				started, err := pool.FirstOutput(ctx, pod, container.Name)
				framework.ExpectNoError(err)
				framework.Logf("pod %s: first output %s after the claim", pod.Name, started.Sub(start))
				claims[i] = pod
			})
		}
		wg.Wait()

		claimed := sets.New[string]()
		for _, pod := range claims {
			gomega.Expect(pod).NotTo(gomega.BeNil())
			claimed.Insert(pod.Name)
		}
		gomega.Expect(claimed).To(gomega.HaveLen(len(claims)), "each claim must get a different pod")
		_, err = e2epod.WaitForPodsWithLabelRunningReady(ctx, f.ClientSet, f.Namespace.Name, idle.AsSelector(), size, f.Timeouts.PodStart)
		framework.ExpectNoError(err)
		for i, pod := range claims {
			expectUntouched(pod, waitForContainer(ctx, f, pod.Name, fmt.Sprintf("work-%d", i), isRunning), "idle")
		}

		ginkgo.By("claiming a pod for a container that runs to completion")
		container.Command = []string{"echo", "working"}
		pod, err := pool.Claim(ctx, container)
		framework.ExpectNoError(err)
		_, err = pool.FirstOutput(ctx, pod, container.Name)
		framework.ExpectNoError(err)
		completed := waitForContainer(ctx, f, pod.Name, container.Name, isTerminated)
		gomega.Consistently(ctx, framework.GetObject(f.ClientSet.CoreV1().Pods(f.Namespace.Name).Get, pod.Name, metav1.GetOptions{})).
			WithTimeout(5 * time.Second).Should(gomega.Satisfy(func(pod *v1.Pod) bool {
			expectUntouched(completed, pod, "idle", container.Name)
			return true
		}))
	})

	// claimAndRelease claims a pod from the pool at each interval and releases the pod when its
	// container completes. It verifies that no claim causes a new pod to be created.
	claimAndRelease := func(ctx context.Context, size, claims int, interval time.Duration) {
		ginkgo.GinkgoHelper()
		ginkgo.By(fmt.Sprintf("making %d claims on a pool of %d pods, one every %s", claims, size, interval))
		pool, err := warmpool.New(ctx, f.ClientSet, f.Namespace.Name)
		framework.ExpectNoError(err)
		before := listPods(ctx, f, labels.Set{"app": "warm"})
		gomega.Expect(before).To(gomega.HaveLen(size))

		latencies := make([]time.Duration, claims)
		var wg sync.WaitGroup
		for i := range claims {
			container := sleepingContainer(fmt.Sprintf("work-%s-%d", utilrand.String(5), i))
			container.Command = []string{"echo", "working"}
			wg.Go(func() {
				defer ginkgo.GinkgoRecover()
				start := time.Now()
				pod, err := pool.Claim(ctx, container)
				framework.ExpectNoError(err)
				started, err := pool.FirstOutput(ctx, pod, container.Name)
				framework.ExpectNoError(err)
				latencies[i] = started.Sub(start)
				framework.ExpectNoError(pool.Release(ctx, pod, container.Name))
			})
			time.Sleep(interval)
		}
		wg.Wait()

		slices.Sort(latencies)
		framework.Logf("Latency from claim to first output: median %s, 95th percentile %s, maximum %s", latencies[claims/2], latencies[claims*95/100], latencies[claims-1])
		after := listPods(ctx, f, labels.Set{"app": "warm"})
		gomega.Expect(after).To(gomega.HaveLen(size))
		for name, pod := range after {
			gomega.Expect(before).To(gomega.HaveKey(name), "no new pod must be created")
			expectUntouched(before[name], pod, "idle")
		}
	}

	// createPool creates a Deployment whose selector matches both idle and claimed pods.
	createPool := func(ctx context.Context, size int) {
		ginkgo.GinkgoHelper()
		deployment := e2edeployment.NewDeployment("warm", int32(size), labels.Set{"app": "warm"}, "idle", imageutils.GetPauseImageName(), appsv1.RollingUpdateDeploymentStrategyType)
		deployment.Spec.Template.Labels = labels.Set{"app": "warm", warmpool.Label: warmpool.Idle}
		deployment, err := f.ClientSet.AppsV1().Deployments(f.Namespace.Name).Create(ctx, deployment, metav1.CreateOptions{})
		framework.ExpectNoError(err)
		framework.ExpectNoError(e2edeployment.WaitForDeploymentComplete(f.ClientSet, deployment))
	}

	ginkgo.It("should reuse the pods of a warm pool", func(ctx context.Context) {
		createPool(ctx, 2)
		claimAndRelease(ctx, 2, 6, 0)
	})

	f.It("should reuse the pods of a warm pool under load", framework.WithSlow(), func(ctx context.Context) {
		const size = 30
		createPool(ctx, size)
		claimAndRelease(ctx, size, size, 0)
		claimAndRelease(ctx, size, 180, time.Second/3)
	})
})

// listPods returns the pods that have the given labels, keyed by name.
func listPods(ctx context.Context, f *framework.Framework, set labels.Set) map[string]*v1.Pod {
	ginkgo.GinkgoHelper()
	list, err := f.ClientSet.CoreV1().Pods(f.Namespace.Name).List(ctx, metav1.ListOptions{LabelSelector: set.String()})
	framework.ExpectNoError(err)
	pods := map[string]*v1.Pod{}
	for i := range list.Items {
		pods[list.Items[i].Name] = &list.Items[i]
	}
	return pods
}

// watchSidecars watches the pods until the returned function is called. That function returns every
// observed state in which more than one pod was not ready or a pod had no ready sidecar. A sidecar
// is a container whose name starts with prefix.
func watchSidecars(ctx context.Context, f *framework.Framework, options metav1.ListOptions, prefix string) func() []string {
	ginkgo.GinkgoHelper()
	watcher, err := f.ClientSet.CoreV1().Pods(f.Namespace.Name).Watch(ctx, options)
	framework.ExpectNoError(err)
	var violations []string
	done := make(chan struct{})
	go func() {
		defer ginkgo.GinkgoRecover()
		defer close(done)
		notReady := sets.New[string]()
		for event := range watcher.ResultChan() {
			pod, ok := event.Object.(*v1.Pod)
			if !ok {
				continue
			}
			notReady.Delete(pod.Name)
			if !podutil.IsPodReady(pod) {
				notReady.Insert(pod.Name)
			}
			served := false
			for _, status := range podcontainers.Statuses(pod, podcontainers.Allocated) {
				served = served || strings.HasPrefix(status.Name, prefix) && status.Ready
			}
			if !served || len(notReady) > 1 {
				violations = append(violations, fmt.Sprintf("%s: %s; not ready: %v", pod.Name, describeStatus(pod), sets.List(notReady)))
			}
		}
	}()
	return func() []string {
		watcher.Stop()
		<-done
		return violations
	}
}
