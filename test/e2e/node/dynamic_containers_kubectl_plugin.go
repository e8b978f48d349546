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
	"bytes"
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/onsi/ginkgo/v2"
	"github.com/onsi/gomega"
	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/component-helpers/podcontainers"
	podutil "k8s.io/kubernetes/pkg/api/v1/pod"
	"k8s.io/kubernetes/pkg/features"
	"k8s.io/kubernetes/test/e2e/framework"
	e2ekubectl "k8s.io/kubernetes/test/e2e/framework/kubectl"
	e2epod "k8s.io/kubernetes/test/e2e/framework/pod"
	imageutils "k8s.io/kubernetes/test/utils/image"
	admissionapi "k8s.io/pod-security-admission/api"
)

var _ = SIGDescribe("Dynamic Containers with the kubectl dynamic plugin", framework.WithFeatureGate(features.DynamicContainers), func() {
	f := framework.NewDefaultFramework("dynamic-containers-plugin")
	f.NamespacePodSecurityLevel = admissionapi.LevelBaseline
	image := "--image=" + imageutils.GetE2EImage(imageutils.BusyBox)

	var pod *v1.Pod
	current := func(ctx context.Context) *v1.Pod {
		ginkgo.GinkgoHelper()
		current, err := f.ClientSet.CoreV1().Pods(f.Namespace.Name).Get(ctx, pod.Name, metav1.GetOptions{})
		framework.ExpectNoError(err)
		return current
	}
	ginkgo.BeforeEach(func(ctx context.Context) {
		if _, err := os.Stat(kubectlDynamicPath()); err != nil {
			framework.Failf("kubectl-dynamic must be in the same directory as kubectl: %v", err)
		}
		pod = e2epod.NewPodClient(f).CreateSync(ctx, dynamicPod("main"))
	})

	ginkgo.It("should run commands and return their output and exit code", func(ctx context.Context) {
		for name, tc := range map[string]struct {
			args         []string
			stdin        string
			wantOutput   string
			wantExitCode int
		}{
			"running a command that fails":             {args: []string{image, "--", "sh", "-c", "echo out; sleep 1; echo err >&2; exit 7"}, wantOutput: "out\nerr\n", wantExitCode: 7},
			"running a command that exits immediately": {args: []string{image, "--", "true"}},
			"running a slow command":                   {args: []string{image, "--", "sh", "-c", "for i in 1 2 3; do echo $i; sleep 1; done"}, wantOutput: "1\n2\n3\n"},
			"running a command that reads stdin":       {args: []string{image, "-i", "--", "sh", "-c", "echo before; cat"}, stdin: "some\ninput\n", wantOutput: "before\nsome\ninput\n"},
			"running with -it but without a terminal":  {args: []string{image, "-it", "--", "sh"}, stdin: "echo out\n", wantOutput: "out\n"},
			"running a command that does not exist":    {args: []string{image, "--", "/no/such/command"}, wantExitCode: 1},
		} {
			ginkgo.By(name)
			stdout, stderr, exitCode := kubectlDynamic(ctx, f, tc.stdin, append([]string{"run", pod.Name}, tc.args...)...)
			gomega.Expect(stdout).To(gomega.Equal(tc.wantOutput), "output; stderr:\n%s", stderr)
			gomega.Expect(exitCode).To(gomega.Equal(tc.wantExitCode), "exit code; stderr:\n%s", stderr)
			gomega.Expect(specContainerNames(current(ctx))).To(gomega.Equal([]string{"main"}))
		}
	})

	ginkgo.It("should remove the container when kubectl dynamic run is interrupted", func(ctx context.Context) {
		command := kubectlDynamicCommand(f, "run", pod.Name, "w", image, "--", "sleep", "3600")
		framework.ExpectNoError(command.Start())
		waitForContainer(ctx, f, pod.Name, "w", isRunning)
		framework.ExpectNoError(command.Process.Signal(os.Interrupt))
		var exit *exec.ExitError
		gomega.Expect(errors.As(command.Wait(), &exit)).To(gomega.BeTrueBecause("the plugin must fail when it is interrupted"))
		gomega.Expect(exit.ExitCode()).To(gomega.Equal(130))
		gomega.Expect(specContainerNames(current(ctx))).To(gomega.Equal([]string{"main"}))
	})

	ginkgo.It("should remove the container when kubectl dynamic run cannot write to stdout", func(ctx context.Context) {
		command := kubectlDynamicCommand(f, "run", pod.Name, image, "--", "sh", "-c", "while echo out; do sleep 1; done")
		stdout, err := command.StdoutPipe()
		framework.ExpectNoError(err)
		framework.ExpectNoError(command.Start())
		_, err = stdout.Read(make([]byte, len("out\n")))
		framework.ExpectNoError(err)
		framework.ExpectNoError(stdout.Close())
		var exit *exec.ExitError
		gomega.Expect(errors.As(command.Wait(), &exit)).To(gomega.BeTrueBecause("the plugin must fail when it cannot write its output"))
		gomega.Expect(exit.ExitCode()).To(gomega.Equal(1))
		gomega.Expect(specContainerNames(current(ctx))).To(gomega.Equal([]string{"main"}))
	})

	ginkgo.It("should report why a container failed to start and remove the container", func(ctx context.Context) {
		_, stderr, exitCode := kubectlDynamic(ctx, f, "", "run", pod.Name, "--image="+imageutils.GetE2EImage(imageutils.InvalidRegistryImage), "--", "true")
		gomega.Expect(exitCode).To(gomega.Equal(1))
		gomega.Expect(stderr).To(gomega.ContainSubstring("ErrImagePull"))
		gomega.Expect(specContainerNames(current(ctx))).To(gomega.Equal([]string{"main"}))
	})

	ginkgo.It("should add, list, swap and remove containers", func(ctx context.Context) {
		run := func(args ...string) string {
			ginkgo.GinkgoHelper()
			stdout, stderr, exitCode := kubectlDynamic(ctx, f, "", args...)
			gomega.Expect(exitCode).To(gomega.Equal(0), "exit code of %v; stderr:\n%s", args, stderr)
			return stdout
		}
		sleep := append([]string{"--"}, sleepingContainer("").Command...)

		gomega.Expect(run(append([]string{"add", pod.Name, "blue", image, "--wait"}, sleep...)...)).To(gomega.Equal("pod/" + pod.Name + " container blue added\n"))
		gomega.Expect(podcontainers.FindStatus(current(ctx), "blue").State.Running).NotTo(gomega.BeNil())

		gomega.Expect(run("swap", pod.Name, "blue", "green", "--env=COLOR=green")).To(gomega.Equal("pod/" + pod.Name + " container blue replaced by green\n"))
		swapped := current(ctx)
		gomega.Expect(specContainerNames(swapped)).To(gomega.ConsistOf("main", "green"))
		gomega.Expect(podcontainers.FindStatus(swapped, "green").Ready).To(gomega.BeTrueBecause("swap must wait until the new container is ready"))
		run("swap", pod.Name, "green", "red", "--in-place")

		ginkgo.By("swapping to a container that fails to start")
		_, stderr, exitCode := kubectlDynamic(ctx, f, "", "swap", pod.Name, "red", "broken", "--", "/no/such/command")
		gomega.Expect(exitCode).To(gomega.Equal(1))
		gomega.Expect(stderr).To(gomega.ContainSubstring("container red keeps running"))
		gomega.Expect(specContainerNames(current(ctx))).To(gomega.ConsistOf("main", "red"))

		run("remove", pod.Name, "red", "--wait")
		rows := map[string]string{}
		for _, line := range strings.Split(run("list", pod.Name), "\n") {
			if fields := strings.Fields(line); len(fields) > 1 {
				rows[fields[0]] = fields[1]
			}
		}
		gomega.Expect(rows).To(gomega.HaveKeyWithValue("main", "Running"))
		gomega.Expect(rows).To(gomega.HaveKeyWithValue("red", "Removed"))

		_, stderr, exitCode = kubectlDynamic(ctx, f, "", "add", pod.Name, "red", image)
		gomega.Expect(exitCode).To(gomega.Equal(1))
		gomega.Expect(stderr).To(gomega.ContainSubstring("use another name"))
		gomega.Expect(podutil.IsPodReady(current(ctx))).To(gomega.BeTrueBecause("all remaining containers are ready"))
	})
})

// kubectlDynamicPath returns the path of the plugin, which is in the same directory as kubectl.
func kubectlDynamicPath() string {
	return filepath.Join(filepath.Dir(framework.TestContext.KubectlPath), "kubectl-dynamic")
}

// kubectlDynamicCommand returns a command that runs the plugin in the test namespace with the
// framework's pod start timeout.
func kubectlDynamicCommand(f *framework.Framework, args ...string) *exec.Cmd {
	if args[0] != "list" {
		args = slices.Insert(slices.Clone(args), 1, "--timeout="+f.Timeouts.PodStart.String())
	}
	config := e2ekubectl.NewTestKubeconfig(framework.TestContext.CertDir, framework.TestContext.Host, framework.TestContext.KubeConfig,
		framework.TestContext.KubeContext, kubectlDynamicPath(), f.Namespace.Name)
	return config.KubectlCmd(args...)
}

// kubectlDynamic runs the plugin in the test namespace and returns its stdout, stderr and exit
// code.
func kubectlDynamic(ctx context.Context, f *framework.Framework, stdin string, args ...string) (string, string, int) {
	ginkgo.GinkgoHelper()
	ctx, cancel := context.WithTimeout(ctx, 2*f.Timeouts.PodStart)
	defer cancel()
	command := kubectlDynamicCommand(f, args...)
	var stdout, stderr bytes.Buffer
	command.Stdin, command.Stdout, command.Stderr = strings.NewReader(stdin), &stdout, &stderr
	framework.ExpectNoError(command.Start())
	stop := context.AfterFunc(ctx, func() { _ = command.Process.Kill() })
	defer stop()
	var exit *exec.ExitError
	if err := command.Wait(); err != nil && !errors.As(err, &exit) {
		framework.ExpectNoError(err)
	}
	framework.Logf("kubectl dynamic %v: exit code %d\n%s%s", args, command.ProcessState.ExitCode(), &stdout, &stderr)
	return stdout.String(), stderr.String(), command.ProcessState.ExitCode()
}
