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
	"bytes"
	"crypto/sha256"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/creack/pty"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"

	"dynamic-containers/client/dynamiccontainers"
	"dynamic-containers/client/e2e/framework"
)

// runCase is a command that must behave the same through "kubectl dynamic run", through the
// library, and as a plain process on the host. All use BusyBox.
type runCase struct {
	name    string
	command []string
	// stdin is nil if the command has no input.
	stdin []byte
	// keys are typed into a terminal after the first line of output.
	keys *string
	// env is passed with --env, or with envFrom from a ConfigMap.
	env     map[string]string
	envFrom bool
	// readDelay is how long the reader of stdout stalls after its first bytes.
	readDelay time.Duration

	// The plain process ignores the remaining fields.
	flags []string
	// definition is passed with "-f -", before stdin.
	definition string
	proxy      *faultyProxy
	// webSockets puts a gateway that rejects SPDY in front of the API server.
	webSockets bool
	sharePIDs  bool
	// mayFail allows run to report that it failed.
	mayFail bool
	// needsRelay allows that only on a cluster without kubelet-hold.
	needsRelay bool
	// always includes the case in a short run.
	always bool
}

func script(format string, args ...any) []string {
	return []string{"sh", "-c", fmt.Sprintf(format, args...)}
}

func randomBytes(size int) []byte {
	data := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{}).Read(data)
	return data
}

func redirectionCases() (cases []runCase) {
	for _, size := range []int{0, 1, 65537, 5e6} {
		input := randomBytes(size)
		for i, redirection := range []string{"", ">/dev/null", "2>/dev/null", ">&-", "2>&-", ">&- 2>&-", "2>&1", ">&2", "3>&1 1>&2 2>&3", ">/dev/null 2>&1"} {
			for name, body := range map[string]string{
				"copy":           "cat 2>/dev/null || cat >/dev/null",
				"copy to stderr": "cat >/dev/stderr 2>/dev/null || cat >/dev/null",
				// The exit code shows lost input even if the command has no output.
				"verify": fmt.Sprintf(`sleep 0.05; [ "$(sha256sum 2>/dev/null)" = "%x  -" ] || exit 99`, sha256.Sum256(input)),
			} {
				cases = append(cases, runCase{name: fmt.Sprintf("redirection/%s %d bytes after %s", name, size, redirection), stdin: input,
					command: script("exec %s; %s; exit %d", redirection, body, i%3*7), always: name == "verify" && size == 5e6 && i == 1})
			}
		}
		cases = append(cases,
			runCase{name: fmt.Sprint("redirection/dd ", size), stdin: input, command: []string{"dd", "of=/dev/null", "bs=1M", "iflag=fullblock", "status=noxfer"}},
			// Input that arrives after the exit resets the connection.
			runCase{name: fmt.Sprint("redirection/unread input ", size), stdin: input, command: script("exec <&-; echo a"), needsRelay: size > 1},
			runCase{name: fmt.Sprint("redirection/definition and input ", size), stdin: input, command: []string{"cat"}, definition: "---\nworkingDir: /\n---\n", always: size == 1})
	}
	return cases
}

func processCases() (cases []runCase) {
	add := func(name string, command ...string) {
		for _, share := range []bool{false, true} {
			cases = append(cases, runCase{name: fmt.Sprintf("process/%s, sharePIDs=%t", name, share), command: command, sharePIDs: share})
		}
	}
	for name := range strings.FieldsSeq("HUP INT ABRT KILL USR1 SEGV PIPE ALRM TERM") {
		add("killed by "+name, script("echo a; kill -%s $$; echo b", name)...)
		add("handles "+name, script("trap 'echo handled; exit 3' %[1]s; kill -%[1]s $$; echo b", name)...)
	}
	for _, code := range []int{1, 125, 126, 127, 130, 137, 255} {
		add(fmt.Sprint("exit code ", code), script("echo a; echo b >&2; exit %d", code)...)
	}
	add("signal masks", "grep", "^Sig[IB]", "/proc/self/status")
	add("file descriptors", script("for fd in 0 1 2 3 4 5 6 7 8 9; do [ -e /proc/$$/fd/$fd ] && echo $fd; done; true")...)
	add("no children", script(`read -r children </proc/$$/task/$$/children; echo "[$children]"`)...)
	add("no input", "readlink", "/proc/self/fd/0")
	add("broken pipe", script("yes | head -n 1")...)
	add("arguments", "printf", "[%s]", "", "a b", "$$", "$(A)", "*", "-", "--", "a=b", "'\"\\\n#é")
	add("handshake in the output", "printf", `\006\002\006\n`)
	return cases
}

func environmentCases() (cases []runCase) {
	for name := range strings.FieldsSeq("A log.level a-b 1st PWD OLDPWD SHLVL _ _line _fifo IFS PS1 PPID RANDOM LC_ALL") {
		// Short runs cover a name that a shell cannot have, and one that a shell sets.
		isSampledName := name == "log.level" || name == "PWD"
		for kind, value := range map[string]string{"empty": "", "hostile": "a 'b' \"c\" #\\ $(id) $$ `id` * é\n\n", "large": strings.Repeat("a'#\n", 20e3)} {
			for _, envFrom := range []bool{false, true} {
				cases = append(cases, runCase{name: fmt.Sprintf("environment/%s %s, envFrom=%t", kind, name, envFrom), env: map[string]string{name: value}, envFrom: envFrom,
					// kubectl rejects this name in --env.
					mayFail: name == "1st" && !envFrom,
					command: []string{"cat", "/proc/self/environ"}, always: envFrom && kind == "hostile" && isSampledName})
			}
		}
	}
	return cases
}

func terminalCases() (cases []runCase) {
	for name, tc := range map[string]struct{ script, keys string }{
		"Ctrl-C":          {"echo ready; exec sleep 300", "\x03"},
		"Ctrl-backslash":  {"ulimit -c 0; echo ready; exec sleep 300", "\x1c"},
		"Ctrl-C, handled": {"trap 'echo handled' INT; echo ready; sleep 300; sleep 0.2; exit 4", "\x03"},
		"Ctrl-D":          {"echo ready; exec cat", "\x04"},
		"a line":          {`echo ready; read line; echo "[$line]" >&2`, "ab\x7fc\r"},
		"size":            {"echo ready; read line; stty size", "\r"},
		"streams":         {"for fd in 0 1 2; do [ -t $fd ] || exit 9; done; echo ready", ""},
		"signal masks":    {"echo ready; exec grep '^Sig[IB]' /proc/self/status", ""},
	} {
		for _, share := range []bool{false, true} {
			cases = append(cases, runCase{name: fmt.Sprintf("terminal/%s, sharePIDs=%t", name, share), command: script("%s", tc.script), keys: &tc.keys, sharePIDs: share, always: name == "Ctrl-C"})
		}
	}
	return cases
}

func connectionCases() (cases []runCase) {
	const idle = 6 * time.Second
	add := func(name string, c runCase) {
		c.name = "connection/" + name
		cases = append(cases, c)
	}
	for _, lines := range []int{10, 100e3, 500e3, 3e6} {
		output := script("seq %d; echo done >&2", lines)
		add(fmt.Sprint("slow reader ", lines), runCase{command: output, readDelay: 2 * idle})
		add(fmt.Sprint("silence, then a slow reader ", lines), runCase{command: script("sleep 5; seq %d", lines), readDelay: idle, always: lines == 500e3})
		add(fmt.Sprint("slow reader behind a load balancer ", lines), runCase{command: output, readDelay: 2 * idle, proxy: &faultyProxy{idleTimeout: idle}, needsRelay: lines > 10})
		for _, reset := range []bool{false, true} {
			add(fmt.Sprintf("cut after 200 kB %d, reset=%t", lines, reset), runCase{command: output, proxy: &faultyProxy{cutAfter: 200e3, reset: reset}, needsRelay: lines > 10, always: lines == 100e3 && reset})
		}
	}
	add("silence behind a load balancer", runCase{command: script("sleep 15; echo a"), proxy: &faultyProxy{idleTimeout: idle}, always: true})
	add("silence between input and output", runCase{command: script("cat; sleep 15; echo a"), stdin: []byte("a"), proxy: &faultyProxy{idleTimeout: idle}})
	add("cut during the input", runCase{command: []string{"sha256sum"}, stdin: randomBytes(5e6), proxy: &faultyProxy{cutAfter: 1e6}, needsRelay: true})
	return cases
}

func webSocketCases() []runCase {
	cases := []runCase{
		{name: "binary", command: script(`cat; printf 'a\r\n' >&2; exit 3`), stdin: randomBytes(5e6), always: true},
		{name: "no input", command: script(`seq 100000; printf 'a\r\n' >&2`), always: true},
		{name: "closed outputs", command: script("exec >&- 2>&-; sleep 1")},
		{name: "silence", command: script("sleep 15; echo a")},
		{name: "slow reader", command: script("seq 500000; echo done >&2"), readDelay: 12 * time.Second},
		{name: "slow reader after the input", command: script("cat; seq 500000"), stdin: []byte("a"), readDelay: 12 * time.Second, needsRelay: true},
		{name: "terminal", command: script(`echo ready; read line; echo "[$line]"`), keys: new("a\r"), always: true},
	}
	for i := range cases {
		cases[i].name, cases[i].webSockets = "WebSockets/"+cases[i].name, true
	}
	return cases
}

func flagCases(t *testing.T) (cases []runCase) {
	for _, flags := range [][]string{
		{"--request-timeout=2s"}, {"--as=user", "--as-group=system:masters"}, {"--kubeconfig=" + os.Getenv("CLIENT_KUBECONFIG")}, {"--tls-server-name=kubernetes"},
		{"--insecure-skip-tls-verify"}, {"--disable-compression"}, {"--cache-dir=" + t.TempDir()}, {"--quiet"}, {"--timeout=0"},
	} {
		name, _, _ := strings.Cut(flags[0], "=")
		cases = append(cases,
			runCase{name: "flags/copy " + name, flags: flags, command: []string{"cat"}, stdin: randomBytes(1e6)},
			runCase{name: "flags/slow " + name, flags: flags, command: script("echo a; sleep 3; echo b >&2; exit 3")})
	}
	return cases
}

// outcome is what the caller of a command observes.
type outcome struct {
	stdout, stderr string
	exitCode       int
}

func (o outcome) String() string {
	return fmt.Sprintf("exit code %d, stdout of %d bytes %.100q, stderr of %d bytes %.600q", o.exitCode, len(o.stdout), o.stdout, len(o.stderr), o.stderr)
}

// observe runs the command with the streams of the case. Like a shell, it reports signal N as the
// exit code 128+N.
func (c runCase) observe(f *fixture, command *exec.Cmd, stdin []byte, readDelay time.Duration) outcome {
	var stdout, stderr bytes.Buffer
	if c.keys != nil {
		terminal, err := pty.StartWithSize(command, &pty.Winsize{Rows: 31, Cols: 97})
		f.Must(err)
		defer terminal.Close() //nolint:errcheck
		output := bufio.NewReader(io.TeeReader(terminal, &stdout))
		for line := ""; err == nil && !strings.HasPrefix(line, "ready"); {
			line, err = output.ReadString('\n')
		}
		// Let the shell start its last command.
		time.Sleep(time.Second)
		_, _ = terminal.WriteString(*c.keys)
		_, _ = io.Copy(io.Discard, output)
	} else {
		if stdin != nil {
			command.Stdin = bytes.NewReader(stdin)
		}
		command.Stdout = &stallingWriter{&stdout, readDelay}
		command.Stderr = &stderr
		f.Must(command.Start())
	}
	_ = command.Wait()
	result := outcome{stdout.String(), stderr.String(), command.ProcessState.ExitCode()}
	if status := command.ProcessState.Sys().(syscall.WaitStatus); status.Signaled() {
		result.exitCode = 128 + int(status.Signal())
	}
	return c.normalize(result)
}

func (c runCase) normalize(result outcome) outcome {
	// The cluster or this test inherits the ignored signal 32 if make has started it. Go cannot reset
	// that signal.
	result.stdout = strings.Replace(result.stdout, "SigIgn:\t0000000080000000", "SigIgn:\t0000000000000000", 1)
	if c.env != nil {
		variables := slices.DeleteFunc(strings.Split(result.stdout, "\x00"), runtimeVariable.MatchString)
		result.stdout = strings.Join(slices.Sorted(slices.Values(variables)), "\x00")
	}
	return result
}

type stallingWriter struct {
	io.Writer
	delay time.Duration
}

func (w *stallingWriter) Write(data []byte) (int, error) {
	time.Sleep(w.delay)
	w.delay = 0
	return w.Writer.Write(data)
}

var (
	// runtimeVariable matches the variables that every container has, and those of Run.
	runtimeVariable = regexp.MustCompile(`^(PATH|HOME|HOSTNAME|KUBERNETES_\w+|DYNAMIC_CONTAINER_\w+)=`)
	// notices are the messages of run that do not report a difference.
	notices = regexp.MustCompile(progressPattern + `|warning: Kubernetes \S+ cannot exempt containers .*\n|` +
		`container \S+ terminated with exit code \d+: Error\r?\n$`)
	// connectionNotices matches the lines for a lost and a restored connection.
	connectionNotices = regexp.MustCompile(`warning: (lost|restored) the connection to container .*\n`)
)

// throughRun runs the case with "kubectl dynamic run".
func (c runCase) throughRun(f *fixture, pod *v1.Pod) outcome {
	args := append([]string{"run", pod.Name, imageFlag, "--timeout=" + framework.Timeout.String()}, c.flags...)
	stdin := c.stdin
	if c.keys != nil {
		args = append(args, "-it")
	} else if stdin != nil {
		args = append(args, "-i")
	}
	if c.definition != "" {
		args = append(args, "-f", "-")
		stdin = append([]byte(c.definition), stdin...)
	}
	if c.envFrom {
		args = append(args, "-f", "-")
		stdin = fmt.Appendf(nil, "envFrom: [{configMapRef: {name: %s}}]", c.createConfigMap(f))
	} else {
		for name, value := range c.env {
			args = append(args, "--env="+name+"="+value)
		}
	}
	if c.webSockets {
		args = append(args, "--server="+f.startGateway(framework.RejectSPDY))
	}
	if c.proxy != nil {
		args = append(args, "--server=https://"+c.proxy.start(f), "--tls-server-name=kubernetes")
	}
	result := c.observe(f, f.Command("kubectl-dynamic", slices.Concat(args, []string{"--"}, c.command)...), stdin, c.readDelay)
	if c.proxy != nil && c.proxy.cutAfter > 0 {
		result.stderr = connectionNotices.ReplaceAllString(result.stderr, "")
	}
	if result.stderr = notices.ReplaceAllString(result.stderr, ""); c.keys != nil {
		result.stdout = notices.ReplaceAllString(result.stdout, "")
	}
	return result
}

func (c runCase) createConfigMap(f *fixture) (name string) {
	configMap, err := f.Client.CoreV1().ConfigMaps(f.Namespace).Create(f.T.Context(), &v1.ConfigMap{GenerateName: "env-", Data: c.env}, metav1.CreateOptions{})
	f.Must(err)
	return configMap.Name
}

// needsPlugin returns true if the case tests a flag, a file or the local terminal.
func (c runCase) needsPlugin() bool {
	return c.flags != nil || c.definition != "" || c.keys != nil
}

// throughLibrary runs the case with Client.Run. It reports a failure as the plugin does.
func (c runCase) throughLibrary(f *fixture, pod *v1.Pod) outcome {
	var stdout, stderr bytes.Buffer
	cmd := dynamiccontainers.Command{Container: v1.Container{Image: framework.Busybox, Command: c.command}, Stdout: &stallingWriter{&stdout, c.readDelay}, Stderr: &stderr}
	if c.stdin != nil {
		cmd.Stdin = bytes.NewReader(c.stdin)
	}
	if c.envFrom {
		cmd.Container.EnvFrom = []v1.EnvFromSource{{ConfigMapRef: &v1.ConfigMapEnvSource{Name: c.createConfigMap(f)}}}
	} else {
		for name, value := range c.env {
			cmd.Container.Env = append(cmd.Container.Env, v1.EnvVar{Name: name, Value: value})
		}
	}
	config := rest.CopyConfig(f.Config)
	if c.webSockets {
		config = &rest.Config{Host: f.startGateway(framework.RejectSPDY)}
	}
	if c.proxy != nil {
		config.Host, config.ServerName = "https://"+c.proxy.start(f), "kubernetes"
	}
	exit, err := dynamiccontainers.NewForConfigOrDie(config).Run(f.T.Context(), &v1.Pod{Namespace: pod.Namespace, Name: pod.Name}, cmd)
	if exit == nil {
		return outcome{stderr: fmt.Sprint("error: ", err), exitCode: 125}
	}
	return c.normalize(outcome{stdout.String(), stderr.String(), exit.Code})
}

// asPlainProcess runs the case on the host, with the applets in the directory.
func (c runCase) asPlainProcess(f *fixture, applets string) outcome {
	command := exec.CommandContext(f.T.Context(), filepath.Join(applets, c.command[0]), c.command[1:]...)
	command.Args[0] = c.command[0]
	command.Env = []string{"PATH=" + applets}
	for name, value := range c.env {
		command.Env = append(command.Env, name+"="+value)
	}
	return c.observe(f, command, c.stdin, 0)
}

// TestRunMatrix validates that a command has the same output and exit code through run as a plain
// process has, and that run prints no warning. If a case allows it, run may report a failure.
func TestRunMatrix(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	applets := t.TempDir()
	f.Must(exec.Command("busybox", "--install", "-s", applets).Run())
	// A background job ignores some signals, and the plain processes would inherit that.
	resetIgnoredSignals(t)
	shared := framework.NewPod("main")
	shared.Spec.ShareProcessNamespace = new(true)
	pods := map[bool]*v1.Pod{false: f.Start(framework.NewPod("main")), true: f.Start(shared)}

	cases := slices.Concat(redirectionCases(), processCases(), environmentCases(), terminalCases(), connectionCases(), webSocketCases(), flagCases(t))
	slices.SortFunc(cases, func(a, b runCase) int { return strings.Compare(a.name, b.name) })
	for i, c := range cases {
		for offset, way := range []struct {
			name string
			run  func(*fixture, *v1.Pod) outcome
		}{{"plugin", c.throughRun}, {"library", c.throughLibrary}} {
			// In a short run, the two ways share the sample.
			isSampled := i%22 == 11*offset || (c.always && offset == 0)
			if testing.Short() && !isSampled {
				continue
			}
			if way.name == "library" && c.needsPlugin() {
				continue
			}
			t.Run(way.name+"/"+c.name, func(t *testing.T) {
				t.Parallel()
				f := fixture{new(*f.Fixture)}
				f.T = t
				got := way.run(&f, pods[c.sharePIDs])
				want := c.asPlainProcess(&f, applets)
				hasReportedFailure := got.exitCode == 125 && strings.Contains(got.stderr, "error: ")
				mayFail := c.mayFail || (c.needsRelay && !f.HasHeldCommands())
				if got != want && mayFail && hasReportedFailure {
					t.Logf("run reported a failure: %v", got)
				} else if got != want {
					t.Errorf("%.200q:\nthrough run:   %v\nplain process: %v", c.command, got, want)
				}
			})
		}
	}
}

// resetIgnoredSignals gives child processes the default action for the signals that the test
// ignores.
func resetIgnoredSignals(t *testing.T) {
	signals := make(chan os.Signal, 1)
	for _, s := range []os.Signal{syscall.SIGHUP, syscall.SIGINT} {
		if signal.Ignored(s) {
			signal.Notify(signals, s)
		}
	}
	t.Cleanup(func() { signal.Stop(signals) })
}
