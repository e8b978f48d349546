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

// selectPods makes the cluster select the pods of its label selector or, without one, of the
// target. It returns the target, or nil for a selector or a custom resource.
func (o *updateOptions) selectPods(f cmdutil.Factory, c *swap.Cluster, target string) (workload runtime.Object, err error) {
	c.Clientset, c.Client, c.Now = o.Clientset, o.Client, o.Clock.Now
	c.Workload = func() (swap.Workload, error) { return swap.Workload{}, nil }
	if c.Namespace, _, err = f.ToRawKubeConfigLoader().Namespace(); err != nil {
		return nil, err
	}
	if c.Selector.LabelSelector == "" {
		if workload, err = selectWorkload(f, c, target); err != nil {
			return nil, err
		}
	}
	selector, err := labels.Parse(c.Selector.LabelSelector)
	if err != nil {
		return nil, fmt.Errorf("invalid --selector: %w", err)
	}
	belongs, err := membership(context.Background(), o.Clientset, workload, selector)
	c.Selects = func(pod *corev1.Pod) bool { return selector.Matches(labels.Set(pod.Labels)) && belongs(pod) }
	return workload, err
}

// selectWorkload sets the selector of the target. It returns the target, or nil for a custom
// resource.
func selectWorkload(f cmdutil.Factory, c *swap.Cluster, target string) (runtime.Object, error) {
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
		var selector labels.Selector
		if _, selector, err = polymorphichelpers.SelectorsForObject(typed); err == nil {
			c.Selector.LabelSelector = selector.String()
		}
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
