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
	"os"
	"path/filepath"
	"testing"

	v1 "k8s.io/api/core/v1"

	"dynamic-containers/client/dynamiccontainers"
	"dynamic-containers/client/e2e/framework"
)

// BenchmarkRoundTrip reports the median time that each way to run "sleep 0.3" needs on top of the
// command's 300 ms, in a small and in a large pod. hack/bench/run.sh runs it.
func BenchmarkRoundTrip(b *testing.B) {
	for _, size := range []int{1, 100} {
		b.Run(fmt.Sprint("containers=", size), func(b *testing.B) { benchmarkRoundTrip(b, size) })
	}
}

func benchmarkRoundTrip(b *testing.B, size int) {
	f := newFixture(b)
	names := []string{"main"}
	for i := 1; i < size; i++ {
		names = append(names, fmt.Sprint("idle-", i))
	}
	pod := f.Start(framework.NewPod(names...))
	client := dynamiccontainers.NewForConfigOrDie(f.Config)
	command := func(binary string, args ...string) func() {
		return func() {
			if output, err := f.Command(binary, append(args, "--", "sleep", "0.3")...).CombinedOutput(); err != nil {
				b.Fatalf("%s: %v\n%s", binary, err, output)
			}
		}
	}
	methods := map[string]func(){
		"kubectl-exec": command("kubectl", "exec", pod.Name, "--container=main"),
		"plugin":       command("kubectl-dynamic", "run", pod.Name, imageFlag, "--streams=exact"),
		// kubectl starts first, and then executes the plugin.
		"kubectl-dynamic-run": func() {
			run := f.Command("kubectl-dynamic", "run", pod.Name, imageFlag, "--streams=exact", "--", "sleep", "0.3")
			run.Path, run.Args = filepath.Join(os.Getenv("GO_OUT"), "kubectl"), append([]string{"kubectl", "dynamic"}, run.Args[1:]...)
			run.Env = append(run.Env, "PATH="+os.Getenv("GO_OUT"))
			f.Must(run.Run())
		},
		"new-pod": func() {
			command("kubectl", "run", dynamiccontainers.GenerateName(pod, "new-"), imageFlag, "--rm", "--attach", "--restart=Never")()
		},
		"go-client": func() {
			_, err := client.Run(b.Context(), pod, dynamiccontainers.Command{Container: v1.Container{Image: framework.Busybox, Command: []string{"sleep", "0.3"}}})
			f.Must(err)
		},
	}
	framework.ReportOverheads(b, methods)
}
