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
	"encoding/json"
	"os"
	"os/exec"
	"slices"
	"strconv"

	"github.com/onsi/ginkgo/v2"
	"github.com/onsi/gomega"
	"k8s.io/kubernetes/test/e2e/framework"
	e2eskipper "k8s.io/kubernetes/test/e2e/framework/skipper"
)

// localDaemon is a daemon of a cluster that was started on this machine by
// hack/local-up-cluster.sh, hack/kind.sh or hack/vm.sh. hack/vm.sh also exposes the virtual machine
// as a daemon. Killing that daemon simulates a power loss.
type localDaemon struct {
	script, name string
}

// newLocalDaemon returns the named daemon. The spec is skipped if there is no local cluster.
func newLocalDaemon(name string) *localDaemon {
	ginkgo.GinkgoHelper()
	script := os.Getenv("LOCAL_UP_CLUSTER")
	if script == "" {
		e2eskipper.Skipf("requires a local cluster: set LOCAL_UP_CLUSTER to the path of the cluster script")
	}
	return &localDaemon{script, name}
}

// run runs a command of the cluster script for the daemon. Each element of env has the form
// name=value.
func (d *localDaemon) run(ctx context.Context, command string, env ...string) {
	ginkgo.GinkgoHelper()
	cmd := exec.CommandContext(ctx, d.script, command, d.name)
	cmd.Env = append(os.Environ(), env...)
	output, err := cmd.CombinedOutput()
	framework.ExpectNoError(err, "%s %s: %s", command, d.name, output)
}

// start starts the daemon if it is not running.
func (d *localDaemon) start(ctx context.Context) {
	ginkgo.GinkgoHelper()
	d.run(ctx, "start")
}

// localCluster is the JSON status that the cluster script reports.
type localCluster struct {
	RuntimeEndpoint string `json:"runtimeEndpoint"`
	KubeletDir      string `json:"kubeletDir"`
	PodLogsDir      string `json:"podLogsDir"`
	// NodeCommand is the prefix that runs a command on the node. It is empty if the node is this
	// machine.
	NodeCommand []string         `json:"nodeCommand"`
	Components  []localComponent `json:"components"`
}

type localComponent struct {
	Name string `json:"name"`
	// PID is 0 if the component is not running.
	PID int `json:"pid"`
}

// cluster returns the status of the daemon's cluster.
func (d *localDaemon) cluster(ctx context.Context) localCluster {
	ginkgo.GinkgoHelper()
	// If any daemon is down, the script exits with an error but still prints the status.
	status, err := exec.CommandContext(ctx, d.script, "status", "-o", "json").Output()
	var cluster localCluster
	framework.ExpectNoError(json.Unmarshal(status, &cluster), "decode the status of the cluster (%v): %s", err, status)
	return cluster
}

// runOnNode runs a command on the node and returns its combined output.
func (c localCluster) runOnNode(ctx context.Context, command ...string) string {
	ginkgo.GinkgoHelper()
	command = append(slices.Clone(c.NodeCommand), command...)
	output, err := exec.CommandContext(ctx, command[0], command[1:]...).CombinedOutput()
	framework.ExpectNoError(err, "%v: %s", command, output)
	return string(output)
}

// pid returns the daemon's process ID.
func (d *localDaemon) pid(ctx context.Context) int {
	ginkgo.GinkgoHelper()
	cluster := d.cluster(ctx)
	i := slices.IndexFunc(cluster.Components, func(c localComponent) bool { return c.Name == d.name && c.PID != 0 })
	gomega.Expect(i).To(gomega.BeNumerically(">=", 0), "daemon %s must be running: %v", d.name, cluster.Components)
	return cluster.Components[i].PID
}

// signal sends a signal, named as in kill(1), to the daemon. After KILL, the daemon stays down
// until start or restart is called.
func (d *localDaemon) signal(ctx context.Context, signal string) {
	ginkgo.GinkgoHelper()
	pid := d.pid(ctx)
	if signal == "KILL" {
		d.run(ctx, "kill")
		return
	}
	d.cluster(ctx).runOnNode(ctx, "kill", "-"+signal, strconv.Itoa(pid))
}

// restart restarts the daemon. Each element of env has the form name=value and overrides the value
// that the cluster was started with.
func (d *localDaemon) restart(ctx context.Context, env ...string) {
	ginkgo.GinkgoHelper()
	d.run(ctx, "restart", env...)
}
