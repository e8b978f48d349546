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

package plugin

import (
	"context"
	"fmt"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes"
)

// membership returns a function that says whether a pod that matches the selector belongs to the
// workload, which can be nil. The selectors of two workloads can overlap.
func membership(ctx context.Context, client kubernetes.Interface, workload runtime.Object, selector labels.Selector) (func(*corev1.Pod) bool, error) {
	switch workload := workload.(type) {
	case nil, *corev1.Service:
		return func(*corev1.Pod) bool { return true }, nil
	case *corev1.Pod:
		return func(pod *corev1.Pod) bool { return pod.Name == workload.Name }, nil
	case *appsv1.Deployment:
		return deploymentMembership(ctx, client, workload, metav1.ListOptions{LabelSelector: selector.String()})
	default:
		return func(pod *corev1.Pod) bool { return metav1.IsControlledBy(pod, workload.(metav1.Object)) }, nil
	}
}

// deploymentMembership follows the owner references through the ReplicaSets, because one that the
// Deployment has adopted can have any name.
func deploymentMembership(ctx context.Context, client kubernetes.Interface, deployment *appsv1.Deployment, options metav1.ListOptions) (func(*corev1.Pod) bool, error) {
	isControlled := map[types.UID]bool{}
	belongs := func(pod *corev1.Pod) bool {
		owner := metav1.GetControllerOfNoCopy(pod)
		if owner == nil {
			return false
		}
		if controlled, isListed := isControlled[owner.UID]; isListed {
			return controlled
		}
		// The Deployment gives this name to each ReplicaSet that it creates.
		return owner.Name == deployment.Name+"-"+pod.Labels[appsv1.DefaultDeploymentUniqueLabelKey]
	}
	replicaSets, listErr := client.AppsV1().ReplicaSets(deployment.Namespace).List(ctx, options)
	if listErr == nil {
		for i := range replicaSets.Items {
			isControlled[replicaSets.Items[i].UID] = metav1.IsControlledBy(&replicaSets.Items[i], deployment)
		}
		return belongs, nil
	}
	if !apierrors.IsForbidden(listErr) {
		return nil, listErr
	}

	// The permission is not needed if the names account for all pods.
	pods, err := client.CoreV1().Pods(deployment.Namespace).List(ctx, options)
	if err != nil {
		return nil, err
	}
	for i := range pods.Items {
		pod := &pods.Items[i]
		if owner := metav1.GetControllerOfNoCopy(pod); owner != nil && owner.Kind == "ReplicaSet" && !belongs(pod) {
			return nil, fmt.Errorf("cannot tell whether pod %s of ReplicaSet %s belongs to Deployment %s: %w; request that permission, or use --selector", pod.Name, owner.Name, deployment.Name, listErr)
		}
	}
	return belongs, nil
}
