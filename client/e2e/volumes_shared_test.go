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
	"bufio"
	"net/http"
	"os"
	"os/exec"
	"sync"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/client-go/rest"

	"dynamic-containers/client/dynamiccontainers"
	"dynamic-containers/client/e2e/framework"
)

// beforePatch calls a function before each PATCH request.
type beforePatch struct {
	next http.RoundTripper
	call func()
}

func (b beforePatch) RoundTrip(request *http.Request) (*http.Response, error) {
	if request.Method == http.MethodPatch {
		b.call()
	}
	return b.next.RoundTrip(request)
}

// The inner removal happens after the outer one has read the pod, so each sees the other container.
func TestConcurrentRemovalsDeleteTheSharedVolume(t *testing.T) {
	framework.SkipIfShort(t)
	t.Parallel()
	type method func(dynamiccontainers.Client, *v1.Pod, string) (*v1.Pod, error)
	remove := func(c dynamiccontainers.Client, pod *v1.Pod, name string) (*v1.Pod, error) {
		return c.Remove(t.Context(), pod, name)
	}
	replace := func(c dynamiccontainers.Client, pod *v1.Pod, name string) (*v1.Pod, error) {
		return c.Replace(t.Context(), pod, []string{name})
	}
	prune := func(c dynamiccontainers.Client, pod *v1.Pod, _ string) (*v1.Pod, error) {
		pod, _, err := c.Prune(t.Context(), pod, time.Now().Add(time.Hour))
		return pod, err
	}
	for name, tc := range map[string]struct {
		outer, inner method
		expires      string
	}{
		"Remove during Remove":  {outer: remove, inner: remove},
		"Remove during Replace": {outer: replace, inner: remove},
		"Prune during Remove":   {outer: remove, inner: prune, expires: "inner"},
		"Remove during Prune":   {outer: prune, inner: remove, expires: "outer"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newFixture(t)
			before := f.Start(framework.NewPod("main"))
			client := dynamiccontainers.NewForConfigOrDie(f.Config)
			container, pod := framework.Sleeper(""), before
			container.Env = []v1.EnvVar{dynamiccontainers.ExpiryMarker}
			adder := client.WithVolumes(dynamiccontainers.Mount(&container, "/data", v1.VolumeSource{EmptyDir: &v1.EmptyDirVolumeSource{}}))
			for _, name := range []string{"outer", "inner"} {
				container.Name = name
				_, err := adder.Add(t.Context(), pod, container)
				f.Must(err)
				pod, adder = f.waitFor(pod, name, dynamiccontainers.Started), client
			}
			if tc.expires != "" {
				var err error
				pod, err = client.Renew(t.Context(), pod, tc.expires, time.Now())
				f.Must(err)
			}
			var innerErr error
			removeInner := sync.OnceFunc(func() { _, innerErr = tc.inner(client, pod, "inner") })
			config := rest.CopyConfig(f.Config)
			config.Wrap(func(next http.RoundTripper) http.RoundTripper { return beforePatch{next: next, call: removeInner} })

			_, err := tc.outer(dynamiccontainers.NewForConfigOrDie(config), pod, "outer")

			f.Must(err)
			f.Must(innerErr)
			f.expectContainers(pod, "main")
			f.expectOriginalVolumes(before)
		})
	}
}

func TestCommandsThatAreCanceledTogetherLeaveNoVolume(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	pod := f.Start(framework.NewPod("main"))
	start := func(flag string) *exec.Cmd {
		command := f.Command("kubectl-dynamic", "run", pod.Name, imageFlag, flag, "--", "sh", "-c", "trap 'exit 0' TERM; echo started; sleep 3600 & wait")
		command.Stderr = t.Output()
		stdout, err := command.StdoutPipe()
		f.Must(err)
		f.Must(command.Start())
		_, err = bufio.NewReader(stdout).ReadString('\n')
		f.Must(err)
		return command
	}
	first := start("--volume=emptydir:/data")
	volumes := f.Get(pod).Spec.Volumes
	second := start("--volume-mount=" + volumes[len(volumes)-1].Name + ":/data")

	f.Must(first.Process.Signal(os.Interrupt))
	f.Must(second.Process.Signal(os.Interrupt))
	_, _ = first.Wait(), second.Wait()

	f.expectContainers(pod, "main")
	f.expectOriginalVolumes(pod)
}
