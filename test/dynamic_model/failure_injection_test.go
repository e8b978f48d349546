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

package dynamicmodel

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/emptypb"
	admissionregistrationv1 "k8s.io/api/admissionregistration/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
)

// failure is a failure that the test can inject. inject starts the failure and returns a function
// that undoes it.
type failure struct {
	name   string
	inject func(m *machine) (restore func() error, err error)
	// disturbs is true if the kubelet's container operations can fail during the failure.
	disturbs bool
	// blocksUpdates is true if pods cannot be updated during the failure.
	blocksUpdates bool
	// localOnly is true if the failure requires hack/local-up-cluster.sh.
	localOnly bool
}

var failures = []failure{
	{name: "kubelet killed", inject: stopDaemon("kill", "kubelet")},
	{name: "kubelet killed", inject: stopDaemon("kill", "kubelet")},
	{name: "kubelet stopped", inject: stopDaemon("stop", "kubelet")},
	{name: "containerd killed", inject: stopDaemon("kill", "containerd"), disturbs: true},
	{name: "kube-apiserver killed", inject: stopDaemon("kill", "kube-apiserver"), blocksUpdates: true, localOnly: true},
	{name: "etcd killed", inject: stopDaemon("kill", "etcd"), blocksUpdates: true, localOnly: true},
	{name: "status updates rejected", inject: (*machine).rejectStatuses},
	{name: "checkpoint writes fail", inject: (*machine).lockCheckpoints, localOnly: true},
	{name: "CRI calls fail", inject: (*machine).failRuntime, disturbs: true, localOnly: true},
}

// injectFailure changes the pod, injects a random failure while that change may be in progress, and
// makes more changes during the failure.
func (m *machine) injectFailure(r *rand.Rand, p *pod) error {
	f := failures[r.IntN(len(failures))]
	if f.localOnly && filepath.Base(m.script) != "local-up-cluster.sh" {
		return nil
	}
	names := slices.Sorted(maps.Keys(changes))
	change := func(milliseconds int) error {
		err := changes[names[r.IntN(len(names))]](m, r, p)
		time.Sleep(time.Duration(r.IntN(milliseconds)) * time.Millisecond)
		return err
	}
	if err := change(4000); err != nil {
		return err
	}
	m.log(p, "FAILURE INJECTED: %s", f.name)
	start := time.Now()
	restore, err := m.inject(f.inject)
	if restore == nil {
		return err
	}
	for range r.IntN(4) {
		if f.blocksUpdates {
			time.Sleep(time.Second)
		} else if err == nil {
			err = change(1000)
		}
	}
	if f.disturbs {
		m.disturbAll(start)
	}
	err = errors.Join(err, restore())
	m.log(p, "RESTORED: %s", f.name)
	return err
}

// restartInRemoval restarts the kubelet while a removed container is terminating, usually after its
// preStop hook has completed.
func (m *machine) restartInRemoval(r *rand.Rand, p *pod) error {
	inHook, behavior := r.IntN(4) == 0, "hook-ignore-term"
	if inHook {
		behavior = "hook"
	}
	c, err := m.addStarted(p, behavior)
	if c == nil || err != nil {
		return err
	}
	if err := m.apply(p, "dynamic", removal(c)); err != nil {
		return err
	}
	if err := m.waitForJournal(p, c, func(j journal) bool { return j.signaled || inHook && j.hooks > 0 }); err != nil {
		return err
	}
	restore, err := m.inject(stopDaemon("kill", "kubelet"))
	return errors.Join(err, restore())
}

// inject starts a failure that lasts until restore is called or the test is interrupted.
func (m *machine) inject(start func(*machine) (func() error, error)) (restore func() error, err error) {
	// If the test is interrupted during the injection, the state of the components is unknown, so all
	// of them must be started.
	restoreAll := func() error {
		err := m.daemon("kill", "kubelet")
		for _, daemon := range []string{"etcd", "kube-apiserver", "containerd", "kubelet"} {
			err = errors.Join(err, m.daemon("start", daemon))
		}
		return err
	}
	m.restore.Store(&restoreAll)
	undo, err := start(m)
	if undo == nil {
		m.restore.Store(nil)
		return nil, err
	}
	m.restore.Store(&undo)
	return func() error {
		defer m.restore.Store(nil)
		return undo()
	}, err
}

func (m *machine) disturbAll(since time.Time) {
	for _, p := range m.pods {
		m.disturb(p, since)
	}
}

// restoreOnInterrupt undoes any injected failure and cleans up if the test is interrupted, so that
// a preexisting cluster stays usable.
func (c *cluster) restoreOnInterrupt() {
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM)
	go func() {
		<-signals
		if restore := c.restore.Load(); restore != nil {
			fmt.Println("Interrupted. Result of restoring the cluster:", (*restore)())
		}
		if err := c.cleanup(); err != nil {
			fmt.Println("Failed to clean up:", err)
		}
		os.Exit(1)
	}()
}

// stopDaemon returns a failure that stops or kills a component. Its restore function starts the
// component again.
func stopDaemon(command, daemon string) func(*machine) (func() error, error) {
	return func(m *machine) (func() error, error) {
		err := m.daemon(command, daemon)
		m.disturbAll(time.Now())
		return func() error { return errors.Join(m.daemon("start", daemon), eventually(m.checkHealthy)) }, err
	}
}

// checkHealthy returns an error if the container runtime does not respond or the API server does
// not accept writes.
func (m *machine) checkHealthy() error {
	if _, err := m.runtime.Version(context.Background(), ""); err != nil {
		return err
	}
	_, err := m.client.CoreV1().Namespaces().Patch(context.Background(), m.namespace, types.MergePatchType, []byte(`{"metadata": {"labels": {"dry": "run"}}}`),
		metav1.PatchOptions{DryRun: []string{metav1.DryRunAll}})
	return err
}

const rejectStatusLabel = "dynamic-model-statuses"

// createStatusRejectionPolicy creates an admission policy that rejects pod status updates in
// namespaces with rejectStatusLabel.
func (c *cluster) createStatusRejectionPolicy() error {
	_, err := c.client.AdmissionregistrationV1().ValidatingAdmissionPolicies().Create(context.Background(), &admissionregistrationv1.ValidatingAdmissionPolicy{
		ObjectMeta: metav1.ObjectMeta{Name: c.namespace},
		Spec: admissionregistrationv1.ValidatingAdmissionPolicySpec{
			MatchConstraints: &admissionregistrationv1.MatchResources{
				NamespaceSelector: &metav1.LabelSelector{MatchLabels: map[string]string{rejectStatusLabel: "rejected"}},
				ResourceRules: []admissionregistrationv1.NamedRuleWithOperations{{RuleWithOperations: admissionregistrationv1.RuleWithOperations{
					Operations: []admissionregistrationv1.OperationType{admissionregistrationv1.Update},
					Rule:       admissionregistrationv1.Rule{APIGroups: []string{""}, APIVersions: []string{"v1"}, Resources: []string{"pods/status"}},
				}}},
			},
			Validations: []admissionregistrationv1.Validation{{Expression: "false", Message: "status update rejected by the test"}},
		},
	}, metav1.CreateOptions{})
	if err != nil {
		return err
	}
	_, err = c.client.AdmissionregistrationV1().ValidatingAdmissionPolicyBindings().Create(context.Background(), &admissionregistrationv1.ValidatingAdmissionPolicyBinding{
		ObjectMeta: metav1.ObjectMeta{Name: c.namespace},
		Spec: admissionregistrationv1.ValidatingAdmissionPolicyBindingSpec{
			PolicyName: c.namespace, ValidationActions: []admissionregistrationv1.ValidationAction{admissionregistrationv1.Deny},
		},
	}, metav1.CreateOptions{})
	return err
}

// rejectStatuses makes the API server reject all status updates for the test's pods.
func (m *machine) rejectStatuses() (func() error, error) {
	set := func(value string, rejected bool) error {
		patch := fmt.Sprintf(`{"metadata": {"labels": {%q: %q}}}`, rejectStatusLabel, value)
		if _, err := m.client.CoreV1().Namespaces().Patch(context.Background(), m.namespace, types.MergePatchType, []byte(patch), metav1.PatchOptions{}); err != nil {
			return err
		}
		return eventually(func() error {
			_, err := m.client.CoreV1().Pods(m.namespace).Patch(context.Background(), m.pods[0].name, types.MergePatchType, []byte(`{"status": {"message": "dry run"}}`),
				metav1.PatchOptions{DryRun: []string{metav1.DryRunAll}}, "status")
			if rejected != (err != nil && strings.Contains(err.Error(), "status update rejected by the test")) {
				return fmt.Errorf("status updates are not %s yet: %v", value, err)
			}
			return nil
		})
	}
	return func() error { return set("accepted", false) }, set("rejected", true)
}

// lockCheckpoints makes the kubelet's directory of allocation checkpoints read-only.
func (m *machine) lockCheckpoints() (func() error, error) {
	dir := m.checkpointsDir()
	run := func(command string, args ...string) error {
		output, err := exec.Command(command, args...).CombinedOutput()
		if err != nil {
			return fmt.Errorf("%s %v: %w: %s", command, args, err, output)
		}
		return nil
	}
	if err := run("mount", "--bind", dir, dir); err != nil {
		return nil, err
	}
	return func() error { return run("umount", "--lazy", dir) }, run("mount", "-o", "remount,bind,ro", dir)
}

// failRuntime restarts the kubelet behind a CRI proxy that randomly delays calls, or fails them
// before or after forwarding them to the container runtime.
func (m *machine) failRuntime() (func() error, error) {
	dir, err := os.MkdirTemp("", "cri")
	if err != nil {
		return nil, err
	}
	listener, err := net.Listen("unix", filepath.Join(dir, "s"))
	if err != nil {
		return nil, err
	}
	runtime, err := grpc.NewClient(m.RuntimeEndpoint, grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		return nil, err
	}
	var fails atomic.Bool
	server := grpc.NewServer(grpc.UnknownServiceHandler(func(_ any, stream grpc.ServerStream) error {
		method, _ := grpc.MethodFromServerStream(stream)
		chance := rand.IntN(20)
		if !fails.Load() {
			chance = -1
		}
		// Protobuf preserves unknown fields, so an Empty message can carry any request.
		request := &emptypb.Empty{}
		if err := stream.RecvMsg(request); err != nil {
			return err
		}
		switch chance {
		case 0:
			return status.Errorf(codes.Unknown, "injected failure before forwarding %s", method)
		case 1:
			time.Sleep(time.Duration(rand.IntN(3000)) * time.Millisecond)
		}
		upstream, err := runtime.NewStream(stream.Context(), &grpc.StreamDesc{ServerStreams: true}, method)
		if err != nil {
			return err
		}
		if err := errors.Join(upstream.SendMsg(request), upstream.CloseSend()); err != nil {
			return err
		}
		for {
			response := &emptypb.Empty{}
			switch err := upstream.RecvMsg(response); {
			case errors.Is(err, io.EOF):
				return nil
			case err != nil:
				return err
			case chance == 2:
				return status.Errorf(codes.Unknown, "injected failure after %s succeeded", method)
			}
			if err := stream.SendMsg(response); err != nil {
				return err
			}
		}
	}))
	go func() { _ = server.Serve(listener) }()
	restart := func(env ...string) error {
		m.disturbAll(time.Now())
		return errors.Join(m.daemon("kill", "kubelet"), m.daemon("start", "kubelet", env...))
	}
	err = restart("CONTAINER_RUNTIME_ENDPOINT=unix://" + listener.Addr().String())
	fails.Store(true)
	return func() error {
		defer os.RemoveAll(dir)
		defer runtime.Close()
		defer server.Stop()
		return restart()
	}, err
}
