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

// The warmpool command runs a workload in an idle pod and prints the startup latency. See
// docs/tasks/recipes.md.
//
// Note: the example only works with the code within the same release/branch.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"syscall"
	"time"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/rand"
	corev1client "k8s.io/client-go/kubernetes/typed/core/v1"

	"dynamic-containers/client/dynamiccontainers"
	exampleclient "dynamic-containers/client/examples/internal/client"
	"dynamic-containers/client/examples/warmpool/pool"
)

func main() {
	image := flag.String("image", "", "container image of the workload")
	secret := flag.String("secret", "", "name of a Secret to mount at /secret, for this workload only")
	scratch := flag.Bool("scratch", false, "mount an empty directory at /scratch, for this workload only")
	reuse := flag.Bool("reuse", false, "wait for the workload to exit, then return the pod to the pool")
	compare := flag.Bool("compare", false, "also run the workload in a new pod and print that startup latency")
	flag.Usage = func() {
		fmt.Fprintln(flag.CommandLine.Output(), "Usage: warmpool --image=IMAGE [--secret=NAME] [--scratch] [--reuse] [--compare] [-- COMMAND [ARG...]]\nThe workload must write output, because the startup latency is measured up to its first output.")
		flag.PrintDefaults()
	}
	flag.Parse()
	if *image == "" {
		flag.Usage()
		os.Exit(2)
	}
	// A real controller would derive the name from its task, so that it finds the claimed pod again
	// after a restart.
	workload := v1.Container{Name: "work-" + rand.String(8), Image: *image, Command: flag.Args()}
	var volumes []v1.Volume
	if *secret != "" {
		volumes = append(volumes, dynamiccontainers.Mount(&workload, "/secret", v1.VolumeSource{Secret: &v1.SecretVolumeSource{SecretName: *secret}}))
	}
	if *scratch {
		volumes = append(volumes, dynamiccontainers.Mount(&workload, "/scratch", v1.VolumeSource{EmptyDir: &v1.EmptyDirVolumeSource{}}))
	}
	if err := run(workload, volumes, *reuse, *compare); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func run(workload v1.Container, volumes []v1.Volume, reuse, compare bool) error {
	client, namespace, err := exampleclient.New()
	if err != nil {
		return err
	}

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	// Restore the default signal handling, so that a second signal terminates the process.
	context.AfterFunc(ctx, stop)
	// Ignore SIGPIPE so that cleanup still runs if stdout is closed.
	signal.Ignore(syscall.SIGPIPE)
	warmPool, err := pool.New(ctx, client, namespace)
	if err != nil {
		return err
	}
	claimed := time.Now()
	pod, err := warmPool.Claim(ctx, workload, volumes...)
	if err != nil {
		return err
	}
	started, err := warmPool.FirstOutput(ctx, pod, workload.Name)
	if err == nil {
		fmt.Printf("pod/%s: first output %d ms after the claim\n", pod.Name, started.Sub(claimed).Milliseconds())
	} else {
		err = fmt.Errorf("pod/%s: %w", pod.Name, err)
	}
	// The workload can be running even if its output could not be read.
	mayBeRunning := !errors.Is(err, pool.ErrNotStarted)
	if compare && err == nil {
		err = startInNewPod(ctx, client.CoreV1().Pods(namespace), warmPool, pod, workload)
	}
	if !reuse {
		return err
	}
	if mayBeRunning {
		err = errors.Join(err, waitForSuccess(ctx, client.CoreV1(), pod, workload.Name))
	}
	return errors.Join(err, warmPool.Release(context.WithoutCancel(ctx), pod, workload.Name))
}

// waitForSuccess waits for the workload to exit, and returns an error if the exit code is nonzero.
func waitForSuccess(ctx context.Context, pods corev1client.PodsGetter, pod *v1.Pod, workload string) error {
	succeeded := dynamiccontainers.TaskSucceeded(dynamiccontainers.FindContainer(pod.Spec.Containers, workload))
	_, err := dynamiccontainers.Client{Pods: pods}.Wait(ctx, pod, workload, succeeded)
	return err
}

// startInNewPod measures the startup latency without a pool. It runs the workload as the only
// container in a copy of the claimed pod, prints the latency, and deletes the copy.
func startInNewPod(ctx context.Context, pods corev1client.PodInterface, warmPool *pool.Pool, claimed *v1.Pod, workload v1.Container) error {
	spec := claimed.Spec
	spec.NodeName = ""
	spec.RestartPolicy = v1.RestartPolicyNever
	spec.Containers = []v1.Container{workload}
	spec.EphemeralContainers = nil
	meta := metav1.ObjectMeta{Name: workload.Name, OwnerReferences: []metav1.OwnerReference{{APIVersion: "v1", Kind: "Pod", Name: claimed.Name, UID: claimed.UID}}}
	created := time.Now()
	pod, err := pods.Create(context.WithoutCancel(ctx), &v1.Pod{ObjectMeta: meta, Spec: spec}, metav1.CreateOptions{})
	if err != nil {
		return err
	}
	started, err := warmPool.FirstOutput(ctx, pod, workload.Name)
	if errors.Is(err, pool.ErrNotStarted) {
		return fmt.Errorf("pod/%s: %w", pod.Name, err)
	}
	if err == nil {
		fmt.Printf("new pod: first output %d ms after creation\n", started.Sub(created).Milliseconds())
	}
	return errors.Join(err, pods.Delete(context.WithoutCancel(ctx), pod.Name, metav1.DeleteOptions{}))
}
