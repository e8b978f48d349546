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
	"fmt"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/cli-runtime/pkg/resource"
	cmdutil "k8s.io/kubectl/pkg/cmd/util"
	"k8s.io/kubectl/pkg/polymorphichelpers"
	"k8s.io/kubectl/pkg/scheme"

	"dynamic-containers/client/internal/swap"
)

// completeCluster creates the client, and selects the pods of the selector or of the target.
func (o *SwapOptions) completeCluster(f cmdutil.Factory, target string) (err error) {
	if err := o.completeClient(f); err != nil {
		return err
	}
	c := &o.Cluster
	c.Clientset, c.Client, c.Now, c.Offline = o.Clientset, o.Client, o.Clock.Now, o.DryRunStrategy == cmdutil.DryRunClient
	c.Validate = o.validate
	c.ShowLogs = o.showLogs
	var workload runtime.Object
	var selector labels.Selector
	c.Selects = func(pod *corev1.Pod) bool {
		return selector.Matches(labels.Set(pod.Labels)) && belongsTo(pod, workload)
	}
	c.Workload = func() (swap.Workload, error) { return swap.Workload{}, nil }
	if o.Request.Method == swap.Overlap {
		o.warnIfExemptionsAreIgnored()
	}
	if c.Namespace, _, err = f.ToRawKubeConfigLoader().Namespace(); err != nil {
		return err
	}
	if c.Selector.LabelSelector == "" {
		if workload, err = o.completeWorkload(f, target); err != nil {
			return err
		}
	}
	selector, err = labels.Parse(c.Selector.LabelSelector)
	return err
}

// completeWorkload sets the selector of the target. It returns the target, or nil for a custom
// resource.
func (o *SwapOptions) completeWorkload(f cmdutil.Factory, target string) (runtime.Object, error) {
	c := &o.Cluster
	infos, err := f.NewBuilder().Unstructured().NamespaceParam(c.Namespace).ResourceNames("pods", target).Do().Infos()
	if err != nil {
		return nil, err
	}
	info := infos[0]
	typed, err := scheme.Scheme.ConvertToVersion(info.Object, info.Mapping.GroupVersionKind.GroupVersion())
	if _, isPod := typed.(*corev1.Pod); isPod {
		c.Selector.FieldSelector = "metadata.name=" + info.Name
		return typed, nil
	}

	helper := resource.NewHelper(info.Client, info.Mapping)
	if err == nil {
		err = o.selectPodsOf(typed, target)
	} else {
		// A custom resource has its selector and its replicas in its scale subresource.
		var scale runtime.Object
		if scale, err = helper.WithSubresource("scale").Get(c.Namespace, info.Name); err == nil {
			c.Selector.LabelSelector, _, err = unstructured.NestedString(scale.(*unstructured.Unstructured).Object, "status", "selector")
		}
	}
	if err != nil || c.Selector.LabelSelector == "" {
		return nil, fmt.Errorf("cannot tell which pods belong to %s; use --selector", target)
	}
	c.Workload = func() (swap.Workload, error) {
		object, err := helper.Get(c.Namespace, info.Name)
		if err != nil {
			return swap.Workload{}, err
		}
		return swap.Workload{
			Replicas: max(number(object, "spec.replicas"), number(object, "status.desiredNumberScheduled")),
			MinReady: time.Duration(number(info.Object, "spec.minReadySeconds")) * time.Second,
		}, nil
	}
	return typed, nil
}

// number returns the field of an unstructured object, or 0.
func number(object runtime.Object, path string) int {
	value, _, _ := unstructured.NestedInt64(object.(*unstructured.Unstructured).Object, strings.Split(path, ".")...)
	return int(value)
}

// selectPodsOf selects the pods of a built-in workload or a Service.
func (o *SwapOptions) selectPodsOf(workload runtime.Object, name string) error {
	_, selector, err := polymorphichelpers.SelectorsForObject(workload)
	if err != nil {
		return err
	}
	o.Cluster.Selector.LabelSelector = selector.String()
	// The function only reads the template. It fails for a Service, which has none.
	_, _ = polymorphichelpers.UpdatePodSpecForObjectFn(workload, func(template *corev1.PodSpec) error {
		for _, c := range append(template.InitContainers, template.Containers...) {
			if c.Name == o.Request.Old && (o.Request.Method != swap.Restart || c.Image != o.Image) {
				o.warn("the pod template of %s is not changed, so new pods still get container %s with image %s", name, c.Name, c.Image)
			}
		}
		return nil
	})
	return nil
}

// belongsTo returns false if the workload does not control the pod. Selectors can overlap.
func belongsTo(pod *corev1.Pod, workload runtime.Object) bool {
	switch workload := workload.(type) {
	case nil, *corev1.Service:
		return true
	case *corev1.Pod:
		return pod.Name == workload.Name
	case *appsv1.Deployment:
		// Comparing names needs no permission to list ReplicaSets.
		owner := metav1.GetControllerOf(pod)
		return owner != nil && owner.Name == workload.Name+"-"+pod.Labels[appsv1.DefaultDeploymentUniqueLabelKey]
	default:
		return metav1.IsControlledBy(pod, workload.(metav1.Object))
	}
}
