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
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
	cmdutil "k8s.io/kubectl/pkg/cmd/util"
	"k8s.io/kubectl/pkg/polymorphichelpers"

	"dynamic-containers/client/internal/swap"
)

// completeCluster creates the client, and selects the pods of the selector or of the target.
func (o *SwapOptions) completeCluster(f cmdutil.Factory, target string) error {
	if err := o.completeClient(f); err != nil {
		return err
	}
	c := &o.Cluster
	c.Offline, c.Validate, c.ShowLogs = o.DryRunStrategy == cmdutil.DryRunClient, o.validate, o.showLogs
	if o.Request.Method == swap.Overlap {
		o.warnIfExemptionsAreIgnored()
	}
	workload, err := o.selectPods(f, c, target)
	if _, isPod := workload.(*corev1.Pod); err == nil && !isPod {
		o.warnAboutTemplate(workload, target)
	}
	return err
}

// warnAboutTemplate warns if new pods of the workload will get the old container.
func (o *SwapOptions) warnAboutTemplate(workload runtime.Object, name string) {
	// The function only reads the template. It fails for a Service, which has none, and for nil.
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
}
