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

package dynamiccontainers

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"regexp"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
)

// unsafeInYAML matches the characters that JSON allows unescaped, but that YAML rejects or changes.
// The API server parses an apply patch as YAML.
var unsafeInYAML = regexp.MustCompile(`[\x{7f}-\x{9f}\x{fffe}\x{ffff}]`)

// patch sends a patch to the pods/dynamic subresource.
func (c Client) patch(ctx context.Context, pod *v1.Pod, patchType types.PatchType, patch any) (*v1.Pod, error) {
	return c.patchSubresource(ctx, pod, "dynamic", patchType, patch)
}

func (c Client) patchSubresource(ctx context.Context, pod *v1.Pod, subresource string, patchType types.PatchType, patch any) (*v1.Pod, error) {
	data, err := json.Marshal(patch)
	if err != nil {
		return nil, err
	}
	data = unsafeInYAML.ReplaceAllFunc(data, func(char []byte) []byte { return fmt.Appendf(nil, `\u%04x`, bytes.Runes(char)[0]) })
	options := metav1.PatchOptions{FieldManager: c.FieldManager}
	if c.DryRun {
		options.DryRun = []string{metav1.DryRunAll}
	}
	var updated *v1.Pod
	err = c.retryQuota(ctx, func() (err error) {
		ctx, cancel := context.WithTimeout(ctx, requestTimeout)
		defer cancel()
		updated, err = c.Pods.Pods(pod.Namespace).Patch(ctx, pod.Name, patchType, data, options, subresource)
		return err
	})
	if err == nil {
		return updated, nil
	}
	if exceedsQuota(err) {
		return nil, c.explainQuotaDenial(ctx, pod, err)
	}
	// The API server's errors do not identify a recreated pod, a disabled subresource, or the cause
	// of a terminal phase. Get the pod to detect these cases.
	if apierrors.IsNotFound(err) || apierrors.IsConflict(err) || apierrors.IsInvalid(err) {
		switch current, getErr := c.get(ctx, pod); {
		case apierrors.IsNotFound(getErr):
			return nil, getErr
		case getErr == nil && apierrors.IsNotFound(err):
			return nil, ErrNotServed
		case getErr == nil && isTerminal(current) && phaseCause(current) != "":
			return nil, fmt.Errorf("pod %s has terminated%s: %w", pod.Name, phaseCause(current), err)
		}
	}
	return nil, err
}

// get returns the current version of the pod, or a NotFound error if the UID has changed.
func (c Client) get(ctx context.Context, pod *v1.Pod) (*v1.Pod, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	current, err := c.Pods.Pods(pod.Namespace).Get(ctx, pod.Name, metav1.GetOptions{})
	if err == nil && current.UID != pod.UID {
		return nil, apierrors.NewNotFound(v1.Resource("pods"), fmt.Sprintf("%s with UID %s", pod.Name, pod.UID))
	}
	return current, err
}
