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
	"strings"
	"testing"
	"time"

	"dynamic-containers/client/e2e/framework"
)

const (
	// countingScript records its run, and then counts on stdout and stderr until the file "done"
	// exists. It uses the working directory.
	countingScript = `echo run >>runs; i=0
until [ -e done ]; do i=$((i + 1)); echo out $i; echo err $i >&2; sleep 0.5; done
echo $i >count; exit 3`
	countingExitCode = 3
)

// expectCounted checks the output of countingScript. read returns a file of its directory.
func expectCounted(t testing.TB, stdout, stderr string, read func(file string) string) {
	t.Helper()
	if runs := read("runs"); runs != "run\n" {
		t.Errorf("got the runs %q, want one", runs)
	}
	var count int
	if _, err := fmt.Sscan(read("count"), &count); err != nil || count == 0 {
		t.Fatalf("got the count %d and error %v", count, err)
	}
	for prefix, got := range map[string]string{"out": stdout, "err": stderr} {
		var want strings.Builder
		for i := range count {
			fmt.Fprintln(&want, prefix, i+1)
		}
		if got != want.String() {
			t.Errorf("std%s: got %q, want the numbers up to %d", prefix, got, count)
		}
	}
}

// TestOutage stops one component at a time. All commands share each outage, to save time.
func TestOutage(t *testing.T) {
	setting := os.Getenv("OUTAGE_DURATION")
	if setting == "" {
		t.Skip("stops components of the cluster; run make test-outages")
	}
	duration, err := time.ParseDuration(setting)
	if err != nil {
		t.Fatalf("OUTAGE_DURATION: %v", err)
	}
	for _, component := range []string{"kubelet", "containerd", "kube-apiserver"} {
		t.Run(component, func(t *testing.T) { testOutage(t, component, duration) })
	}
}

func testOutage(t *testing.T, component string, duration time.Duration) {
	f := newMCPFixture(t)
	pod := framework.NewPod("main")
	framework.WithState(pod)
	pod = f.Start(pod)
	finishMCPCommand := startAgent(f).startCounting()
	var transfers []*framework.Transfer
	for protocol, flags := range map[string][]string{
		"spdy":       nil,
		"websockets": {"--server=" + f.StartGateway(f.Config, framework.RejectSPDY)},
	} {
		// One command is blocked with full buffers, and the other is idle when the outage begins.
		busy := f.StartTransfer(pod, protocol+"-busy", 16e6, flags...)
		idle := f.StartTransfer(pod, protocol+"-idle", 1e6, flags...)
		busy.Receive(1e6)
		idle.Receive(1e6)
		transfers = append(transfers, busy, idle)
	}

	start := f.StopComponent(component)
	for _, transfer := range transfers {
		transfer.EndInput()
		transfer.ReceiveRest()
	}
	time.Sleep(duration)
	start()

	f.Eventually("exec to work again", func() bool {
		return f.Command("kubectl", "exec", pod.Name, "--container=main", "--", "true").Run() == nil
	})
	for _, transfer := range transfers {
		transfer.Finish()
	}
	finishMCPCommand()
	if names := framework.ContainerNames(f.Get(pod)); len(names) != 1 {
		t.Errorf("got the containers %v, want only main", names)
	}
	f.ExpectUntouched(pod, "main")
}

// startCounting returns after countingScript has started in a new workspace. finish lets the
// script exit, and checks the result of the call.
func (a *agent) startCounting() (finish func()) {
	id, _ := a.createWorkspace()
	var result toolResult
	returned := make(chan error, 1)
	go func() {
		var err error
		result, err = a.try(a.T.Context(), "run_command", with(shell(id, countingScript), "timeoutSeconds", 900))
		returned <- err
	}()
	a.Eventually("the start of the MCP command", func() bool {
		r, err := a.try(a.T.Context(), "read_file", arguments{"workspace": id, "path": "runs"})
		return err == nil && r.Text != ""
	})
	return func() {
		a.call("write_file", arguments{"workspace": id, "path": "done", "text": ""})
		if err := <-returned; err != nil || result.ExitCode != countingExitCode || result.Note != "" {
			a.T.Errorf("run_command: got error %v and %+v, want exit code %d", err, result, countingExitCode)
			return
		}
		expectCounted(a.T, result.Stdout.Text, result.Stderr.Text, func(file string) string {
			return a.call("read_file", arguments{"workspace": id, "path": file}).Text
		})
	}
}
