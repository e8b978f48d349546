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
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/creack/pty"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"

	"dynamic-containers/client/dynamiccontainers"
	"dynamic-containers/client/e2e/framework"
)

// These tests need only the API, so CLIENT_KUBECONFIG can name a cluster with any runtime.

// beyondBuffers is more than the plugin, the relay and their pipes hold. To deliver that much, the
// plugin needs a working connection.
const beyondBuffers = 3 << 20

// proxiedPod is a pod with framework.WithState, which the plugin reaches through a proxy.
type proxiedPod struct {
	*fixture
	pod   *v1.Pod
	proxy *faultyProxy
	// flags make the plugin use the proxy.
	flags []string
}

const (
	overSPDY       = "SPDY"
	overWebSockets = "WebSockets"
)

func startProxiedPod(t *testing.T, protocol string, modifications ...func(*v1.Pod)) proxiedPod {
	f, pod := startHeldPod(t, append(modifications, framework.WithState)...)
	proxy := &faultyProxy{}
	if protocol == overWebSockets {
		proxy.target = strings.TrimPrefix(f.startGateway(framework.RejectSPDY), "http://")
	}
	return proxiedPod{f, pod, proxy, proxy.flags(f)}
}

// forEachProtocol runs the test over both protocols. With -short, it runs only over the protocol
// in the argument short, which can be "".
func forEachProtocol(t *testing.T, short string, test func(proxiedPod), modifications ...func(*v1.Pod)) {
	t.Parallel()
	for _, protocol := range []string{overSPDY, overWebSockets} {
		t.Run(protocol, func(t *testing.T) {
			if protocol != short {
				framework.SkipIfShort(t)
			}
			test(startProxiedPod(t, protocol, modifications...))
		})
	}
}

func (p proxiedPod) startTransfer(name string, size int, flags ...string) *framework.Transfer {
	p.T.Helper()
	return p.StartTransfer(p.pod, name, size, slices.Concat(p.flags, flags)...)
}

// attachConnection returns the connection that has carried the streams of a transfer.
func (p proxiedPod) attachConnection() (found *proxyConnection) {
	p.T.Helper()
	p.proxy.each(func(c *proxyConnection) {
		if c.bytes.Load() > 1<<20 {
			found = c
		}
	})
	if found == nil {
		p.T.Fatal("no open connection has carried the streams")
	}
	return found
}

// transferWithResets resets all connections in the middle of a transfer. Each reset hits a new
// attach connection.
func (p proxiedPod) transferWithResets(resets, bytesBetween int, flags ...string) {
	p.T.Helper()
	transfer := p.startTransfer("transfer", (resets+1)*bytesBetween, flags...)
	for range resets {
		transfer.Receive(bytesBetween)
		p.attachConnection()
		p.proxy.resetAll()
	}
	transfer.Finish()
	p.expectContainers(p.pod, "main")
}

func TestCommandSurvivesOneReset(t *testing.T) {
	forEachProtocol(t, overWebSockets, func(p proxiedPod) { p.transferWithResets(1, beyondBuffers) })
}

func TestCommandSurvivesEightResets(t *testing.T) {
	forEachProtocol(t, "", func(p proxiedPod) { p.transferWithResets(8, beyondBuffers) })
}

// The last output and the exit code are in flight when the connection is reset.
func TestCommandSurvivesResetAfterItsExit(t *testing.T) {
	forEachProtocol(t, overSPDY, func(p proxiedPod) {
		transfer := p.startTransfer("transfer", 1<<20)
		transfer.Receive(1 << 20)
		p.attachConnection().isOutputFrozen.Store(true)
		transfer.EndInput()
		p.Eventually("the exit of the command", transfer.HasExited)
		p.proxy.resetAll()
		transfer.Finish()
		p.expectContainers(p.pod, "main")
	})
}

// Depending on its time, a reset hits the end of the input, the last output, the exit code, the
// last acknowledgment or the removal.
func TestCommandSurvivesResetsDuringItsExit(t *testing.T) {
	forEachProtocol(t, "", func(p proxiedPod) {
		for _, resets := range []int{1, 8} {
			for pause := 250 * time.Microsecond; pause < 300*time.Millisecond; pause *= 4 {
				transfer := p.startTransfer(fmt.Sprintf("resets-%d-after-%dus", resets, pause.Microseconds()), 64<<10)
				transfer.Receive(64 << 10)
				transfer.EndInput()
				for range resets {
					time.Sleep(pause)
					p.proxy.resetAll()
				}
				transfer.Finish()
			}
		}
		p.expectContainers(p.pod, "main")
	})
}

// transferAfterFreeze calls freeze early in a transfer. The runtime also writes the remaining
// output to the frozen connection, and blocks when all sockets on that path are full, unless the
// kubelet has closed it.
func (p proxiedPod) transferAfterFreeze(size int, freeze func()) {
	p.T.Helper()
	transfer := p.startTransfer("transfer", size)
	transfer.Receive(1 << 20)
	freeze()
	transfer.Finish()
	p.expectContainers(p.pod, "main")
}

func (c *proxyConnection) freeze() {
	c.isInputFrozen.Store(true)
	c.isOutputFrozen.Store(true)
}

func TestCommandSurvivesSilentConnection(t *testing.T) {
	forEachProtocol(t, overSPDY, func(p proxiedPod) {
		p.transferAfterFreeze(32e6, func() { p.attachConnection().freeze() })
	})
}

// If a load balancer fails, the connections for the watch and for other requests are silent too.
func TestCommandSurvivesSilentLoadBalancer(t *testing.T) {
	forEachProtocol(t, "", func(p proxiedPod) {
		p.transferAfterFreeze(64e6, func() { p.proxy.each((*proxyConnection).freeze) })
	})
}

func TestTerminalSurvivesLostConnection(t *testing.T) {
	forEachProtocol(t, overSPDY, func(p proxiedPod) {
		shell := p.startTerminal(p.pod, append(p.flags, imageFlag, framework.StateMount, "--", "sh", "-c", "echo run >>/state/runs; exec sh")...)
		shell.send("", "# ")
		shell.send("answer=42; cd /state; stty size\r", "24 200\r\n")
		// The outage splits this line.
		shell.send("echo $answer", "$answer")

		p.proxy.isDown.Store(true)
		p.proxy.resetAll()
		// The plugin learns of the outage between the two groups of keys.
		shell.send(" $PWD", "")
		time.Sleep(5 * time.Second)
		text := fmt.Sprintf("%x", randomBytes(32))
		shell.send(" "+text+" | tee -a typed\r", "")
		p.Must(pty.Setsize(shell.terminal, &pty.Winsize{Rows: 41, Cols: 133}))
		time.Sleep(5 * time.Second)
		p.proxy.isDown.Store(false)

		want := "42 /state " + text
		shell.send("", want+"\r\n")
		// The window size does not travel in order with the keys.
		shell.send(`for i in $(seq 300); do [ "$(stty size)" = "24 200" ] && sleep 0.1; done; stty size >size; echo mea''sured`+"\r", "measured")
		shell.exit()
		for file, want := range map[string]string{"runs": "run\n", "typed": want + "\n", "size": "41 133\n"} {
			if got := p.ReadState(p.pod, file); got != want {
				p.T.Errorf("/state/%s: got %q, want %q", file, got, want)
			}
		}
	})
}

func TestInterruptInATerminalDuringAnOutage(t *testing.T) {
	p := startProxiedPod(t, overSPDY)
	shell := p.startTerminal(p.pod, append(p.flags, imageFlag, "--quiet=false", "--", "sh")...)
	shell.send("", "# ")
	shell.send("echo typed", "typed")
	p.proxy.isDown.Store(true)
	p.proxy.resetAll()
	shell.send("", "\r\nwarning: lost the connection")

	shell.send("\x03", "interrupt again to stop waiting")
	shell.send("\x03", "")
	if err := shell.command.Wait(); err == nil || err.Error() != "signal: interrupt" {
		t.Errorf("got %v, want the second Ctrl-C to terminate the plugin", err)
	}
}

func TestErrorAfterALongOutageNamesTheConnection(t *testing.T) {
	framework.SkipIfShort(t)
	p := startProxiedPod(t, overSPDY)
	command, stderr := p.startScript(p.pod, "echo started; until [ -e /state/end ]; do sleep 0.1; done", append(p.flags, framework.StateMount)...)
	p.proxy.isDown.Store(true)
	p.proxy.resetAll()
	p.execInMain(p.pod, "touch /state/end")
	p.Eventually("the kubelet to stop the container", func() bool {
		return dynamiccontainers.FindStatus(p.Get(p.pod), "w").State.Terminated != nil
	})
	p.proxy.isDown.Store(false)
	p.expectExitWithMessage(command, stderr, 125, "the command may have completed")
}

// killClientHalfway kills a plugin whose command has received a part of its input. When stop
// returns, the command must have got the stop signal, and never the end of its input.
func (p proxiedPod) killClientHalfway(stop func()) {
	p.T.Helper()
	// As a database does, the command outlasts the stop signal, and commits at the end of its input.
	const restore = `echo run >>/state/events; trap 'echo signal >>/state/events' TERM; exec 3<&0
		{ trap '' TERM; cat >/state/input; echo commit >>/state/events; } <&3 &
		while :; do sleep 1 & wait $!; done`
	command := p.Command("kubectl-dynamic", slices.Concat([]string{"run", p.pod.Name, "restore", "-i", imageFlag, framework.StateMount}, p.flags, []string{"--", "sh", "-c", restore})...)
	stdin, err := command.StdinPipe()
	p.Must(err)
	p.Must(command.Start())
	half := randomBytes(1e6)
	_, err = stdin.Write(half)
	p.Must(err)
	p.Eventually("the first half of the input", func() bool {
		return strings.HasPrefix(p.execInMain(p.pod, "touch /state/input; sha256sum /state/input"), fmt.Sprintf("%x ", sha256.Sum256(half)))
	})
	p.Must(command.Process.Kill())
	_ = command.Wait()

	stop()
	if got, want := p.ReadState(p.pod, "events"), "run\nsignal\n"; got != want {
		p.T.Errorf("got the events %q, want %q", got, want)
	}
}

func withShortGracePeriod(pod *v1.Pod) { pod.Spec.TerminationGracePeriodSeconds = new(int64(3)) }

func TestKilledClientDoesNotEndInput(t *testing.T) {
	forEachProtocol(t, overSPDY, func(p proxiedPod) {
		// The command keeps reading during its grace period.
		p.killClientHalfway(func() { p.expectPlugin(0, "", "remove", p.pod.Name, "restore") })
	}, withShortGracePeriod)
}

func TestKubeletStopsCommandOfKilledClient(t *testing.T) {
	forEachProtocol(t, "", func(p proxiedPod) {
		p.killClientHalfway(func() {
			p.Eventually("the kubelet to stop the command", func() bool {
				return dynamiccontainers.FindStatus(p.Get(p.pod), "restore").State.Terminated != nil
			})
		})
	}, withShortGracePeriod)
}

func TestCleanupSparesACommandThatReusesTheName(t *testing.T) {
	p := startProxiedPod(t, overSPDY)
	first, firstStderr := p.startScript(p.pod, "echo started; exec sleep 3600", p.flags...)
	p.proxy.isDown.Store(true)
	p.proxy.resetAll()
	p.expectPlugin(0, "", "remove", p.pod.Name, "w", "--discard")
	second, secondStderr := p.startScript(p.pod, "echo started; until [ -e /state/end ]; do sleep 0.1; done", framework.StateMount)

	p.proxy.isDown.Store(false)
	p.expectExit(first, firstStderr, 125)

	p.execInMain(p.pod, "touch /state/end")
	p.expectExit(second, secondStderr, 0)
}

// asBurstableNonRoot lets a command have a limit, which a BestEffort pod would reject.
func asBurstableNonRoot(pod *v1.Pod) {
	pod.Spec.Containers[0].Resources.Requests = v1.ResourceList{v1.ResourceMemory: resource.MustParse("16Mi")}
	pod.Spec.SecurityContext = &v1.PodSecurityContext{RunAsUser: new(int64(1234)), RunAsNonRoot: new(true)}
}

// The relay's buffers count toward the limit.
const smallLimitFlag = "--limits=memory=16Mi"

// The next test covers this case too, but not every node has user namespaces.
func TestCommandSurvivesResetWithSmallLimit(t *testing.T) {
	framework.SkipIfShort(t)
	startProxiedPod(t, overSPDY, asBurstableNonRoot).transferWithResets(1, 16e6, smallLimitFlag)
}

func TestCommandSurvivesResetInUserNamespace(t *testing.T) {
	if !newFixture(t).hasUserNamespaces() {
		t.Skip("the runtime does not support user namespaces")
	}
	p := startProxiedPod(t, overSPDY, asBurstableNonRoot, func(pod *v1.Pod) {
		// Kernels before 6.3 cannot map the IDs of the token volume, which is a tmpfs.
		pod.Spec.HostUsers, pod.Spec.AutomountServiceAccountToken = new(false), new(false)
	})
	p.transferWithResets(1, 16e6, smallLimitFlag)
}

func (f *fixture) hasUserNamespaces() bool {
	return !strings.Contains(f.kubectl("get", "nodes", `-o=jsonpath={..runtimeHandlers[?(@.name=="")].features.userNamespaces}`), "false")
}

// With cgroup v2, the kernel kills the relay together with the command.
func TestOOMKillIsReportedAfterReset(t *testing.T) {
	p := startProxiedPod(t, overSPDY, asBurstableNonRoot)
	command, stderr := p.startScript(p.pod, "echo started; until [ -e /state/go ]; do sleep 0.1; done; exec dd if=/dev/zero of=/dev/null bs=64M count=1",
		append(p.flags, framework.StateMount, smallLimitFlag)...)
	p.proxy.resetAll()
	p.execInMain(p.pod, "touch /state/go")
	p.expectExitWithMessage(command, stderr, 137, "OOMKilled")
}
