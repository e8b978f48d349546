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
	"strings"
	"testing"

	"dynamic-containers/client/dynamiccontainers"
	"dynamic-containers/client/e2e/framework"
)

func warningLine(err error) string { return "warning: " + err.Error() + "\n" }

func TestRunWaitsForASlowFilter(t *testing.T) {
	f, pod := startHeldPod(t)
	const script = `exec > >(while read -r line; do sleep 0.15; echo "$line"; done); yes | head -n 100`
	f.expectRun(outcome{stdout: strings.Repeat("y\n", 100), stderr: warningLine(dynamiccontainers.ErrOutputPending)}, pod, imageFlag, "--", "sh", "-c", script)
}

// sort writes only after the end of its input, which the server would delay forever.
func TestServerDoesNotKeepAFilterOpen(t *testing.T) {
	f, pod := startHeldPod(t)
	for _, redirection := range []string{"", "2>&1"} {
		script := "exec > >(sort) " + redirection + "; sleep 3600 & echo b; echo a; exit 3"
		f.expectRun(outcome{"a\nb\n", warningLine(dynamiccontainers.ErrOutputCut), 3}, pod, imageFlag, "--", "sh", "-c", script)
	}
}

func TestServerThatLooksLikeAFilter(t *testing.T) {
	framework.SkipIfShort(t)
	f, pod := startHeldPod(t)
	f.expectPlugin(125, "exited with code 0, .* idle for 1m0s; .*redirect its stdout and stderr", "run", pod.Name, imageFlag, "--", "sh", "-c", "echo x | sleep 3600 &")
}
