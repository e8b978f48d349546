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

package dynamiccontainers_test

import (
	"context"
	"fmt"
	"log"

	v1 "k8s.io/api/core/v1"
	"k8s.io/client-go/kubernetes/fake"

	"dynamic-containers/client/dynamiccontainers"
)

// A container that keeps running needs Add and Remove. To run a command once, use Run.
func ExampleClient_Add() {
	ctx := context.Background()
	pod := &v1.Pod{
		Namespace: "default", Name: "web", UID: "uid",
		Spec: v1.PodSpec{Containers: []v1.Container{{Name: "main", Image: "web:1"}}},
	}
	client := dynamiccontainers.Client{Pods: fake.NewClientset(pod).CoreV1()}

	// The pod keeps serving while the added container starts or fails.
	client.ReadinessExempt = true
	pod, err := client.Add(ctx, pod, v1.Container{Name: "exporter", Image: "exporter:1"})
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(len(pod.Spec.Containers), "containers")
	pod, err = client.Remove(ctx, pod, "exporter")
	if err != nil {
		log.Fatal(err)
	}

	fmt.Println(len(pod.Spec.Containers), "container")
	// Output:
	// 2 containers
	// 1 container
}

// Two controllers manage containers in the same pod without coordination. Each controller applies
// only its own containers, and can safely reapply them.
func ExampleClient_Apply() {
	ctx := context.Background()
	pod := &v1.Pod{
		Namespace: "default", Name: "warm",
		Spec: v1.PodSpec{Containers: []v1.Container{{Name: "main", Image: "pause"}}},
	}
	pods := fake.NewClientset(pod).CoreV1()
	claims := dynamiccontainers.Client{Pods: pods, FieldManager: "claims/42"}
	upgrades := dynamiccontainers.Client{Pods: pods, FieldManager: "upgrades"}

	steps := []func() (*v1.Pod, error){
		func() (*v1.Pod, error) { return claims.Apply(ctx, pod, v1.Container{Name: "workload", Image: "job:1"}) },
		func() (*v1.Pod, error) {
			return upgrades.Apply(ctx, pod, v1.Container{Name: "proxy-1", Image: "proxy:1"})
		},
		func() (*v1.Pod, error) { return claims.Apply(ctx, pod, v1.Container{Name: "workload", Image: "job:1"}) }, // No-op.
		func() (*v1.Pod, error) {
			return upgrades.Apply(ctx, pod, v1.Container{Name: "proxy-2", Image: "proxy:2"})
		},
		func() (*v1.Pod, error) { return claims.Apply(ctx, pod) },
	}
	for _, step := range steps {
		changed, err := step()
		if err != nil {
			fmt.Println(err)
			return
		}
		var names []string
		for _, container := range changed.Spec.Containers {
			names = append(names, container.Name)
		}
		fmt.Println(names)
	}
	// Output:
	// [main workload]
	// [main workload proxy-1]
	// [main workload proxy-1]
	// [main workload proxy-2]
	// [main proxy-2]
}
