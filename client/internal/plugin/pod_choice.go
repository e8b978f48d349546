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
	"errors"
	"fmt"
	"slices"
	"sort"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	cmdutil "k8s.io/kubectl/pkg/cmd/util"
	"k8s.io/kubectl/pkg/util/podutils"

	"dynamic-containers/client/internal/swap"
)

var errNoPods = errors.New("no running pods")

// podChoice says which pod of a workload a command needs. The zero value accepts any pod.
type podChoice struct {
	// check can reject the pods of the workload before one is chosen.
	check func([]*corev1.Pod) error
	// has returns true for a pod that the command must prefer. At most one pod may match.
	has func(*corev1.Pod) bool
	// what names the containers that has looks for.
	what string
	// advice continues the message that names the chosen pod.
	advice string
}

// complete creates the client, and gets the pod or any pod of the workload.
func (o *updateOptions) complete(f cmdutil.Factory, target string) error {
	if err := o.completeClient(f); err != nil {
		return err
	}
	return o.completePod(f, target, podChoice{})
}

// completePod gets the pod, or chooses one of a workload that is specified as TYPE/NAME.
func (o *updateOptions) completePod(f cmdutil.Factory, target string, choice podChoice) error {
	ctx := context.Background()
	// Resolving a type needs discovery, which is slow.
	if !strings.Contains(target, "/") {
		namespace, _, err := f.ToRawKubeConfigLoader().Namespace()
		if err == nil {
			o.Pod, err = o.Clientset.CoreV1().Pods(namespace).Get(ctx, target, metav1.GetOptions{})
		}
		return err
	}
	var c swap.Cluster
	workload, err := o.selectPods(f, &c, target)
	if err != nil {
		return err
	}
	if pod, isPod := workload.(*corev1.Pod); isPod {
		o.Pod = pod
		return nil
	}
	list, err := o.Clientset.CoreV1().Pods(c.Namespace).List(ctx, c.Selector)
	if err != nil {
		return err
	}
	var pods []*corev1.Pod
	for i := range list.Items {
		if pod := &list.Items[i]; c.Selects(pod) {
			pods = append(pods, pod)
		}
	}
	if o.Pod, err = choice.choose(pods, target); err == nil && !o.Quiet {
		fmt.Fprintf(o.ErrOut, "using pod/%s of %s%s\n", o.Pod.Name, target, choice.advice) //nolint:errcheck
	}
	return err
}

// choose returns the one pod that matches, or else the pod that "kubectl exec" would choose.
func (c podChoice) choose(pods []*corev1.Pod, workload string) (*corev1.Pod, error) {
	if c.check != nil {
		if err := c.check(pods); err != nil {
			return nil, err
		}
	}
	matching := slices.DeleteFunc(slices.Clone(pods), func(pod *corev1.Pod) bool { return c.has == nil || !c.has(pod) })
	switch {
	case len(pods) == 0:
		return nil, fmt.Errorf("%w belong to %s", errNoPods, workload)
	case len(matching) == 1:
		return matching[0], nil
	case len(matching) > 1:
		return nil, fmt.Errorf("%d pods of %s have %s (%s); name one of them, or use --all-pods", len(matching), workload, c.what, podNames(matching))
	}
	// A pod that is being deleted can still be Ready.
	if live := slices.DeleteFunc(slices.Clone(pods), isTerminating); len(live) > 0 {
		pods = live
	}
	sort.Sort(sort.Reverse(podutils.ActivePods(pods)))
	return pods[0], nil
}
