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
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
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
	c.Workload = func() (swap.Workload, error) { return swap.Workload{}, nil }
	if o.Request.Method == swap.Overlap {
		o.warnIfExemptionsAreIgnored()
	}
	if c.Namespace, _, err = f.ToRawKubeConfigLoader().Namespace(); err != nil {
		return err
	}
	var workload runtime.Object
	if c.Selector.LabelSelector == "" {
		if workload, err = o.completeWorkload(f, target); err != nil {
			return err
		}
	}
	selector, err := labels.Parse(c.Selector.LabelSelector)
	if err != nil {
		return err
	}
	belongs, err := membership(context.Background(), o.Clientset, workload, selector)
	c.Selects = func(pod *corev1.Pod) bool { return selector.Matches(labels.Set(pod.Labels)) && belongs(pod) }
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
			switch {
			case c.Name != o.Request.Old:
			case o.Image != "" && o.Image != c.Image:
				o.warn("the pod template of %s is not changed, so new pods still get container %s with image %s", name, c.Name, c.Image)
			case o.Request.Method != swap.Restart:
				o.warn("the pod template of %s is not changed, so new pods still get container %s instead of %s", name, c.Name, o.Request.New)
			}
		}
		return nil
	})
	return nil
}
