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
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"dynamic-containers/client/dynamiccontainers"
	"dynamic-containers/client/e2e/framework"
)

const (
	inBusybox = "--container=" + framework.Busybox
	// slurmSleep identifies the processes of tasks that run until they are canceled.
	slurmSleep = "sleep 56056"
	// untilCanceled is a script that prints its job ID, and exits with code 99 on SIGTERM.
	untilCanceled = `trap 'echo terminating; exit 99' TERM; ` + slurmSleep + ` & echo $SLURM_JOB_ID; wait`
)

// slurm is a namespace with the pod of integrations/slurm.
type slurm struct {
	*framework.Fixture
	pod *v1.Pod
}

// TestSlurm runs its subtests sequentially in one pod. Each subtest must leave nothing behind.
func TestSlurm(t *testing.T) {
	if os.Getenv("SLURM_RUNTIME_ENDPOINT") == "" {
		t.Skip("requires the Slurm image; run make test-slurm")
	}
	f := framework.New(t)
	(&slurm{Fixture: f}).mustRun(f.Command("kubectl", "apply", "--filename=../broker/rbac.yaml,../slurm/slurm.yaml"))
	pod := &v1.Pod{Name: "slurm"}
	f.Eventually("Slurm to become ready", func() bool { pod = f.Get(pod); return framework.IsReady(pod) })

	for _, test := range []struct {
		name string
		run  func(*slurm)
	}{
		{"Page", (*slurm).testPage},
		{"Steps", (*slurm).testSteps},
		{"Variables", (*slurm).testVariables},
		{"Isolation", (*slurm).testIsolation},
		{"Cancel", (*slurm).testCancel},
		{"TimeLimit", (*slurm).testTimeLimit},
		{"Latency", (*slurm).testLatency},
		{"200Steps", (*slurm).test200Steps},
		{"APIServerRestart", (*slurm).testAPIServerRestart},
		{"BrokerRestart", (*slurm).testBrokerRestart},
	} {
		t.Run(test.name, func(t *testing.T) {
			s := &slurm{&framework.Fixture{T: t, Client: f.Client, Namespace: f.Namespace, Pods: f.Pods}, pod}
			test.run(s)
			s.expectNothingLeft()
			s.ExpectUntouched(pod, "slurm")
		})
	}
}

func (s *slurm) as(user string, args ...string) *exec.Cmd {
	return s.Command("kubectl", slices.Concat([]string{"exec", "--stdin", "slurm", "--", "run-as", user}, args)...)
}

func (s *slurm) mustRun(command *exec.Cmd) string {
	s.T.Helper()
	output, err := command.CombinedOutput()
	if err != nil {
		s.T.Fatalf("%v: %v\n%s", command, err, output)
	}
	return string(output)
}

// expect runs the command, and checks its exit code, its whole stdout and a part of its stderr.
func (s *slurm) expect(command *exec.Cmd, wantCode int, wantOut, wantErr string) {
	s.T.Helper()
	var stdout, stderr bytes.Buffer
	command.Stdout = &stdout
	command.Stderr = &stderr
	_ = command.Run()
	if code := command.ProcessState.ExitCode(); code != wantCode || stdout.String() != wantOut || !strings.Contains(stderr.String(), wantErr) {
		s.T.Errorf("%q:\n got exit code %d, stdout %.500q, stderr %q\nwant exit code %d, stdout %.500q, stderr with %q",
			command.Args[7:], code, &stdout, &stderr, wantCode, wantOut, wantErr)
	}
}

// startSrun starts srun and returns the first line of its output. wait returns the exit code and
// the rest of the output.
func (s *slurm) startSrun(args ...string) (firstLine string, wait func() (int, string)) {
	command := s.as("alice", append([]string{"srun"}, args...)...)
	var stderr bytes.Buffer
	command.Stderr = &stderr
	pipe, err := command.StdoutPipe()
	if err == nil {
		err = command.Start()
	}
	if err != nil {
		return "", func() (int, string) { return -1, err.Error() }
	}
	stdout := bufio.NewReader(pipe)
	firstLine, _ = stdout.ReadString('\n')
	return strings.TrimSpace(firstLine), func() (int, string) {
		rest, _ := io.ReadAll(stdout)
		_ = command.Wait()
		return command.ProcessState.ExitCode(), string(rest) + stderr.String()
	}
}

// leftovers lists what remains of tasks in the API, in the runtime, on the host and in Slurm.
func (s *slurm) leftovers() []string {
	pod := s.Get(s.pod)
	left := framework.ContainerNames(pod)[2:]
	for _, entry := range pod.ManagedFields {
		if strings.Contains(entry.FieldsV1.GetRawString(), "task-") {
			left = append(left, "fields of manager "+entry.Manager)
		}
	}
	if pods := s.List(""); len(pods) != 1 {
		left = append(left, fmt.Sprintf("%d pods", len(pods)))
	}
	running := s.mustRun(exec.Command(filepath.Join(os.Getenv("GO_OUT"), "crictl"), "--config=/dev/null", "--runtime-endpoint="+os.Getenv("SLURM_RUNTIME_ENDPOINT"),
		"ps", "--quiet", "--label=io.kubernetes.pod.uid="+string(pod.UID)))
	if len(strings.Fields(running)) != 2 {
		left = append(left, "running containers "+running)
	}
	files, err := filepath.Glob("/proc/[0-9]*/cmdline")
	s.Must(err)
	for _, file := range files {
		if cmdline, _ := os.ReadFile(file); strings.ReplaceAll(string(cmdline), "\x00", " ") == slurmSleep+" " {
			left = append(left, "process "+file)
		}
	}
	if output := s.mustRun(s.as("alice", "sh", "-c",
		`squeue --noheader; pgrep -l 'slurmstepd|slurm-dynamic|srun'; find /var/spool/slurmd -maxdepth 1 -name '*job*'`)); output != "" {
		left = append(left, output)
	}
	return left
}

func (s *slurm) expectNothingLeft() {
	s.T.Helper()
	for start := time.Now(); ; time.Sleep(time.Second) {
		left := s.leftovers()
		if len(left) == 0 {
			return
		}
		if time.Since(start) > time.Minute {
			s.T.Fatalf("left behind: %q", left)
		}
	}
}

// testPage runs each shell block of the task page that has expected output, and compares the
// output.
func (s *slurm) testPage() {
	page, err := os.ReadFile("../slurm/README.md")
	s.Must(err)
	blocks := regexp.MustCompile("```shell\n([^`]*)```\n\n```text\n([^`]*)```").FindAllStringSubmatch(string(page), -1)
	// The blocks in "Before you begin" and "Clean up" have no output.
	if want := strings.Count(string(page), "```shell") - 2; len(blocks) != want {
		s.T.Fatalf("found %d blocks with expected output, want %d", len(blocks), want)
	}
	var script, want string
	for _, block := range blocks {
		script += strings.ReplaceAll(block[1], "--namespace=slurm", "--namespace="+s.Namespace)
		want += block[2]
	}
	command := exec.Command("timeout", "2m", "bash", "-c", script)
	command.Env = append(os.Environ(), "KUBECONFIG="+os.Getenv("CLIENT_KUBECONFIG"), "PATH="+os.Getenv("GO_OUT")+":"+os.Getenv("PATH"))
	normalize := func(text string) string {
		return regexp.MustCompile(`(?m)(task-\d+-)\w+| +$`).ReplaceAllString(text, "$1")
	}
	if diff := cmp.Diff(normalize(want), normalize(s.mustRun(command))); diff != "" {
		s.T.Errorf("unexpected output (-want +got):\n%s", diff)
	}
}

func (s *slurm) testSteps() {
	srun := func(args ...string) *exec.Cmd { return s.as("alice", append([]string{"srun", inBusybox}, args...)...) }
	s.expect(srun("sh", "-c", "echo out; echo err >&2; exit 42"), 42, "out\n", "err\n")
	s.expect(srun("sh", "-c", slurmSleep+" & echo out"), 0, "out\n", "slurm-dynamic: warning:")
	s.expect(srun("sh", "-c", `exec > >(while read -r line; do sleep 1; done; echo filtered); seq 13`), 0, "filtered\n", "the wait continues")
	s.expect(srun("sh", "-c", "trap 'exit 0' TERM; kill $PPID; "+slurmSleep+" & wait"), 125, "", "stopped by a signal")
	s.expect(srun("no-such-command"), 127, "", "not found")
	s.mustRun(s.as("alice", "sh", "-c", `mkdir -p bin; printf '#!/bin/sh\necho own' >bin/hostname; chmod +x bin/hostname`))
	s.expect(s.as("alice", "sh", "-c", "PATH=/home/alice/bin:$PATH srun "+inBusybox+" /home/alice/bin/hostname"), 0, "own\n", "")
	// Only this image has the file.
	s.expect(s.as("alice", "srun", "--container=registry.k8s.io/e2e-test-images/agnhost:2.66.1", "ls", "/agnhost"), 0, "/agnhost\n", "")
	s.expect(s.as("alice", "srun", "--container="+framework.MissingImage, "true"), 125, "", "is not allowed")
	s.expect(s.as("alice", "srun", "--container=localhost/missing:1", "true"), 125, "", "ErrImagePull")

	args := []string{"it's", "'", `'"'"'`, "' '", "':x", "", "a\nb", "$(HOME)", "$$", "`id`", `\`, "# '", "%b", "é"}
	s.expect(srun(append([]string{"printf", "<%s>"}, args...)...), 0, "<"+strings.Join(args, "><")+">", "")

	data := strings.Repeat("\x00\xff\x02\x06binary\n", 100_000)
	cat := srun("cat")
	cat.Stdin = strings.NewReader(data)
	s.expect(cat, 0, data, "")

	// Print the CPU quota and the memory limit in MiB, with cgroup v2 or v1.
	const limits = `cd /sys/fs/cgroup; set -- $(cat cpu.max cpu/cpu.cfs_quota_us 2>/dev/null)
		echo $1 $(($(cat memory.max memory/memory.limit_in_bytes 2>/dev/null) >> 20))`
	s.expect(srun("--mem=64M", "-c1", "sh", "-c", limits), 0, "100000 64\n", "")
	s.expect(srun("--mem-per-cpu=48M", "-c2", "sh", "-c", limits), 0, "200000 96\n", "")
	s.expect(srun("--mem=64M", "-n2", "sh", "-c", limits), 0, "100000 32\n100000 32\n", "")
	s.expect(s.as("alice", "salloc", "--quiet", "--mem=256M", "srun", inBusybox, "--mem=40M", "sh", "-c", limits), 0, "100000 40\n", "")
	s.expect(srun("--mem=32M", "dd", "if=/dev/zero", "of=/dev/null", "bs=100M", "count=1"), 137, "", "")

	s.expect(srun("-n2", "sh", "-c", "exit $((SLURM_PROCID * 7))"), 7, "", "task 1: Exited with exit code 7")
	s.expect(s.as("alice", "sbatch", "--quiet", "--wait", "-c2", "--mem=80M", "--output=batch.out", inBusybox, "--wrap="+limits+"; exit 5"), 5, "", "")
	s.expect(s.as("alice", "cat", "batch.out"), 0, "200000 80\n", "")
}

func (s *slurm) testVariables() {
	for _, value := range []string{"it's \"$(HOME)\" $$ `id` \\\nline\n\n", "", strings.Repeat("é", 10_000)} {
		s.expect(s.as("alice", "env", "VALUE="+value, "srun", inBusybox, "sh", "-c", `printf %s "$VALUE"`), 0, value, "")
	}
	s.expect(s.as("alice", "env", "DYNAMIC_CONTAINER_OTHER=1", "srun", inBusybox, "sh", "-c", "env | grep DYNAMIC_CONTAINER_OTHER"), 1, "", "")

	const secret = "example-secret-access-key"
	job, wait := s.startSrun(inBusybox, "--export=ALL,AWS_SECRET_ACCESS_KEY="+secret, "sh", "-c", `echo "$AWS_SECRET_ACCESS_KEY" >&2; `+untilCanceled)
	visible := s.mustRun(s.Command("kubectl", "get", "pods,events", "--output=json")) + s.mustRun(s.Command("kubectl", "logs", "slurm", "--all-containers"))
	if strings.Contains(visible, secret) {
		s.T.Error("the view role can read a variable of the task")
	}
	s.mustRun(s.as("alice", "scancel", job))
	if code, output := wait(); code != 99 || !strings.Contains(output, secret) {
		s.T.Errorf("got exit code %d and %q, want a task that printed the variable and ran until it was canceled", code, output)
	}
}

func (s *slurm) testIsolation() {
	for _, image := range []string{"x; touch pwned", "$(touch pwned)", "`touch pwned`", "x\ntouch pwned\n#", "x\n) (", "x' ; touch pwned; '", `x"`, "--privileged", "/etc"} {
		s.expect(s.as("alice", "srun", "--container="+image, "true"), 125, "", fmt.Sprintf("%q is not an image name", image))
	}
	s.expect(s.as("root", "find", "/", "-xdev", "-name", "pwned"), 0, "", "")
	s.expect(s.as("root", "find", "/home", "/var/spool/slurmd", "-name", "pwned"), 0, "", "")

	// The token exists, but neither a plain step nor a container step can find it.
	const findToken = `find /run /var/run/ /proc/[0-9]*/root/run/ /proc/[0-9]*/root/var/run/ -name token 2>/dev/null | grep -q . && echo found; true`
	s.expect(s.Command("kubectl", "exec", "--container=broker", "slurm", "--", "env", "--", "sh", "-c", findToken), 0, "found\n", "")
	s.expect(s.as("alice", "srun", "sh", "-c", findToken), 0, "", "")
	s.expect(s.as("alice", "srun", inBusybox, "sh", "-c", findToken), 0, "", "")
	s.expect(s.as("alice", "srun", "rm", "/run/broker/socket"), 1, "", "Read-only file system")

	const identity = `echo $(id -u) $(id -G) $(grep -E '^(CapBnd|NoNewPrivs)' /proc/self/status)`
	const unprivileged = " CapBnd: 0000000000000000 NoNewPrivs: 1\n"
	s.expect(s.as("bob", "srun", inBusybox, "sh", "-c", identity), 0, "1002 1002"+unprivileged, "")
	s.expect(s.as("alice", "srun", inBusybox, "ls", "/home/bob"), 1, "", "Permission denied")
	// A user who runs the hook with forged input keeps the same UID.
	s.expect(s.as("alice", "srun", "sh", "-c", `printf 'SLURM_JOB_UID=0\0SLURM_JOB_GID=0\0USER=root\0' >forged; slurm-dynamic forged "$0"`,
		"# 'sh' '-c' '"+`echo $(id -u) $(id -G)`+"':"+framework.Busybox), 0, "1001 1001\n", "")

	// One user's idle connections do not affect another user.
	job, wait := s.startSrun("perl", "-MIO::Socket::UNIX", "-e",
		`@c = map { IO::Socket::UNIX->new("/run/broker/socket") } 1..5200; $| = 1; print "$ENV{SLURM_JOB_ID}\n"; sleep 600`)
	s.expect(s.as("bob", "srun", inBusybox, "true"), 0, "", "")
	s.expect(s.as("alice", "srun", inBusybox, "true"), 125, "", "containers per user")
	s.mustRun(s.as("alice", "scancel", job))
	wait()

	// Slurm authenticates with MUNGE, whose key the user cannot read.
	s.expect(s.as("alice", "sh", "-c", "scontrol show config | grep ^AuthType | tr -d ' '"), 0, "AuthType=auth/munge\n", "")
	s.expect(s.as("alice", "cat", "/etc/munge/munge.key"), 1, "", "Permission denied")
	s.expect(s.as("alice", "sbatch", "--uid=bob", inBusybox, "--wrap=id"), 255, "", "--uid only permitted by root")

	// TestBrokerCanUseOnlyItsOwnPod covers other pods, which admission denies.
	for request, want := range map[string]string{
		"patch pod/slurm --subresource=dynamic": "yes",
		"patch pod/slurm":                       "no", "create pod/slurm --subresource=exec": "no", "create pods": "no", "get secrets": "no",
	} {
		got, _ := s.Command("kubectl", append([]string{"auth", "can-i", "--as=system:serviceaccount:" + s.Namespace + ":container-broker"}, strings.Fields(request)...)...).Output()
		if strings.TrimSpace(string(got)) != want {
			s.T.Errorf("can-i %s: got %q, want %q", request, got, want)
		}
	}
}

func (s *slurm) testCancel() {
	job, wait := s.startSrun(inBusybox, "sh", "-c", untilCanceled)
	// A running task must show up in each check, or else expectNothingLeft proves nothing.
	if left := s.leftovers(); len(left) != 5 {
		s.T.Errorf("got %q, want a container, a field manager, a runtime container, a process and a job", left)
	}
	s.expect(s.as("bob", "scancel", job), 210, "", "Access/permission denied")
	s.mustRun(s.as("alice", "scancel", job))
	if code, output := wait(); code != 99 || !strings.Contains(output, "terminating\n") {
		s.T.Errorf("got exit code %d and %q, want the SIGTERM handler to run", code, output)
	}

	// This command ignores SIGTERM.
	job, wait = s.startSrun(inBusybox, "-n2", "sh", "-c", "trap '' TERM; echo $SLURM_JOB_ID; exec "+slurmSleep)
	s.mustRun(s.as("alice", "scancel", job))
	if code, output := wait(); code != 137 {
		s.T.Errorf("got exit code %d and %q, want 137", code, output)
	}

	// Cancel jobs as soon as their containers are in the spec, typically before the containers start.
	for range 5 {
		s.expectNothingLeft()
		job = strings.TrimSpace(s.mustRun(s.as("alice", "sbatch", "--parsable", inBusybox, "--wrap="+untilCanceled)))
		s.Eventually("the task's container", func() bool { return len(s.Get(s.pod).Spec.Containers) > 2 })
		s.mustRun(s.as("alice", "scancel", job))
	}
}

// testTimeLimit takes up to 90 seconds, because Slurm's shortest time limit is one minute.
func (s *slurm) testTimeLimit() {
	_, wait := s.startSrun(inBusybox, "--time=1", "sh", "-c", untilCanceled)
	if code, output := wait(); code != 99 || !strings.Contains(output, "DUE TO TIME LIMIT") {
		s.T.Errorf("got exit code %d and %q, want 99 and a time limit", code, output)
	}
}

// testAPIServerRestart submits a batch job, because the restart disconnects kubectl exec.
func (s *slurm) testAPIServerRestart() {
	const directory = "/home/alice/restart/"
	read := func(file string) string {
		return s.mustRun(s.as("alice", "sh", "-c", `[ ! -e "$0" ] || cat "$0"`, directory+file))
	}
	s.mustRun(s.as("alice", "sh", "-c", `mkdir "$0" && printf 'cd %s\n%s\n' "$0" "$1" >"$0/task"`, directory, countingScript))
	s.mustRun(s.as("alice", "sbatch", "--chdir="+directory,
		"--wrap=srun --output=stdout --error=stderr "+inBusybox+" sh "+directory+"task; echo $? >code"))
	s.Eventually("the start of the task", func() bool { return read("runs") != "" })

	start := s.StopComponent("kube-apiserver")
	time.Sleep(10 * time.Second)
	start()

	s.Eventually("exec to work again", func() bool { return s.as("alice", "touch", directory+"done").Run() == nil })
	s.Eventually("the exit of the task", func() bool { return read("code") != "" })
	if code := read("code"); code != fmt.Sprintln(countingExitCode) {
		s.T.Fatalf("got exit code %q, want %d:\n%s", code, countingExitCode, read("stderr"))
	}
	expectCounted(s.T, read("stdout"), read("stderr"), read)
}

func (s *slurm) testBrokerRestart() {
	_, wait := s.startSrun(inBusybox, "sh", "-c", untilCanceled)
	// The exec session can be killed together with the container.
	_ = s.Command("kubectl", "exec", "--container=broker", "slurm", "--", "kill", "1").Run()
	if code, output := wait(); code != 125 {
		s.T.Errorf("got exit code %d and %q, want 125", code, output)
	}
	s.expectNothingLeft()
	s.expect(s.as("alice", "srun", inBusybox, "echo", "again"), 0, "again\n", "")
}

// test200Steps runs two steps at a time. It cancels every tenth step, alternately with SIGTERM and
// with SIGKILL, which gives the hook no chance to clean up.
func (s *slurm) test200Steps() {
	var workers sync.WaitGroup
	for worker := range 2 {
		workers.Go(func() {
			for i := worker * 100; i < (worker+1)*100; i++ {
				if i%10 != 9 {
					s.expect(s.as("alice", "srun", inBusybox, "--mem=64M", "-c1", "sh", "-c", "echo $0; exit $0", strconv.Itoa(i)), i, fmt.Sprintln(i), "")
					continue
				}
				job, wait := s.startSrun(inBusybox, "--mem=64M", "-c1", "sh", "-c", untilCanceled)
				args := []string{"scancel", job}
				want := 99
				if i%20 == 9 {
					args = []string{"scancel", "--signal=KILL", job + ".0"}
					want = 137
				}
				s.expect(s.as("alice", args...), 0, "", "")
				if code, output := wait(); code != want {
					s.T.Errorf("step %d: got exit code %d and %q, want %d", i, code, output, want)
				}
			}
		})
	}
	workers.Wait()
}

// testLatency logs the time from submitting a command to having its output and exit code. The
// methods alternate, so that they run under the same load.
func (s *slurm) testLatency() {
	// Use one shell, so that the times do not include kubectl exec.
	shell := s.as("alice", "sh")
	stdin, err := shell.StdinPipe()
	s.Must(err)
	pipe, err := shell.StdoutPipe()
	s.Must(err)
	s.Must(shell.Start())
	defer func() { _ = stdin.Close(); _ = shell.Wait() }()
	stdout := bufio.NewReader(pipe)
	srun := func(flags string) string {
		_, err := fmt.Fprintf(stdin, "echo $(srun --quiet %s --mem=64M -c1 echo hello </dev/null 2>&1; echo $?)\n", flags)
		s.Must(err)
		line, err := stdout.ReadString('\n')
		s.Must(err)
		return line
	}
	runPod := func() string {
		pod := framework.NewPod("step")
		pod.Spec.RestartPolicy = v1.RestartPolicyNever
		pod.Spec.AutomountServiceAccountToken = new(false)
		pod.Spec.Containers[0].Command = []string{"echo", "hello"}
		pod.Spec.Containers[0].Resources = v1.ResourceRequirements{
			Limits:   v1.ResourceList{v1.ResourceCPU: resource.MustParse("1"), v1.ResourceMemory: resource.MustParse("64Mi")},
			Requests: v1.ResourceList{v1.ResourceCPU: {}, v1.ResourceMemory: {}},
		}
		pod, err := s.Pods.Create(s.T.Context(), pod, metav1.CreateOptions{})
		s.Must(err)
		pod, err = dynamiccontainers.Client{Pods: s.Client.CoreV1()}.Wait(s.T.Context(), pod, "step", func(pod *v1.Pod, name string) (bool, error) {
			status := dynamiccontainers.FindStatus(pod, name)
			return status != nil && status.State.Terminated != nil, nil
		})
		s.Must(err)
		log, err := s.Pods.GetLogs(pod.Name, &v1.PodLogOptions{}).DoRaw(s.T.Context())
		s.Must(err)
		s.Must(s.Pods.Delete(s.T.Context(), pod.Name, metav1.DeleteOptions{}))
		return fmt.Sprintln(strings.TrimSpace(string(log)), pod.Status.ContainerStatuses[0].State.Terminated.ExitCode)
	}
	methods := []struct {
		name  string
		run   func() string
		times []time.Duration
	}{
		{name: "srun", run: func() string { return srun("") }},
		{name: "srun --container", run: func() string { return srun(inBusybox) }},
		{name: "new pod", run: runPod},
	}
	const rounds = 20
	// The first round is a warm-up.
	for round := range rounds + 1 {
		for i := range methods {
			start := time.Now()
			if got := methods[i].run(); got != "hello 0\n" {
				s.T.Fatalf("%s: got %q", methods[i].name, got)
			}
			if round > 0 {
				methods[i].times = append(methods[i].times, time.Since(start).Round(time.Millisecond))
			}
		}
		s.Eventually("the pod's deletion", func() bool { return len(s.List("")) == 1 })
	}
	for _, method := range methods {
		slices.Sort(method.times)
		s.T.Logf("%-16s median %v, minimum %v, maximum %v (%d runs)", method.name, method.times[rounds/2], method.times[0], method.times[rounds-1], rounds)
	}
}
