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

package pool

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/util/retry"

	"dynamic-containers/client/dynamiccontainers"
)

const (
	// claimAnnotation holds a claim as JSON. It is in the pod, so that it outlasts the caller.
	claimAnnotation = "pool-claim"
	// releaseTimeout is how long Release retries if the API server is unavailable.
	releaseTimeout = time.Minute
)

// claim describes a pod as it was before Claim added the workload.
type claim struct {
	Workload   string   `json:"workload"`
	Containers []string `json:"containers"`
	Volumes    []string `json:"volumes"`
	// Digest detects the changes that a removal does not revert.
	Digest string `json:"digest"`
}

// newClaim returns the value of claimAnnotation for an idle pod.
func newClaim(pod *v1.Pod, workload string) (string, error) {
	if dynamiccontainers.FindContainer(pod.Spec.Containers, workload) != nil {
		return "", fmt.Errorf("the pool's pods already have a container %s; use another name for the workload", workload)
	}
	c := claim{Workload: workload}
	for _, container := range pod.Spec.Containers {
		c.Containers = append(c.Containers, container.Name)
	}
	for _, volume := range pod.Spec.Volumes {
		c.Volumes = append(c.Volumes, volume.Name)
	}
	var err error
	if c.Digest, err = c.digest(pod); err != nil {
		return "", err
	}
	data, err := json.Marshal(c)
	return string(data), err
}

// claimOf parses the pod's claimAnnotation.
func claimOf(pod *v1.Pod) (c claim, err error) {
	err = json.Unmarshal([]byte(pod.Annotations[claimAnnotation]), &c)
	return c, err
}

// digest covers the containers and volumes that would remain in the pod after the release.
func (c *claim) digest(pod *v1.Pod) (string, error) {
	spec := pod.Spec.DeepCopy()
	containers := slices.DeleteFunc(spec.Containers, func(container v1.Container) bool { return !slices.Contains(c.Containers, container.Name) })
	containers = append(containers, spec.InitContainers...)
	// An autoscaler can resize a container at any time.
	for i := range containers {
		containers[i].Resources = v1.ResourceRequirements{}
	}
	volumes := slices.DeleteFunc(spec.Volumes, func(volume v1.Volume) bool { return !slices.Contains(c.Volumes, volume.Name) })
	data, err := json.Marshal(v1.PodSpec{Containers: containers, EphemeralContainers: spec.EphemeralContainers, Volumes: volumes})
	return fmt.Sprintf("%x", sha256.Sum256(data)), err
}

// Release returns a pod to the pool. Pass the pod that Claim returned, and the name that was passed
// to Claim. In a single update, Release removes every container and volume that anyone has added
// since the claim, discards the statuses and logs of all removed containers, and labels the pod as
// Idle. The pod can be claimed again after those containers are gone.
//
// Release returns an error if it cannot restore the pod's containers and volumes, for example
// because of an ephemeral container, or if the update does not succeed within one minute. The pod
// then stays claimed.
//
// Use Release only if the Deployment also selects claimed pods and the next workload may see the
// data that this workload leaves in the pod's original volumes. Otherwise, delete the pod.
func (p *Pool) Release(ctx context.Context, pod *v1.Pod, container string) error {
	ctx, cancel := context.WithTimeout(ctx, releaseTimeout)
	defer cancel()
	return dynamiccontainers.Retry(ctx, func(ctx context.Context) error {
		err := retry.RetryOnConflict(retry.DefaultRetry, func() error { return p.releaseOnce(ctx, pod, container) })
		if apierrors.IsConflict(err) {
			// Do not wrap err, because Retry stops at a Conflict error.
			return fmt.Errorf("pod %s was not released, because other clients keep updating it", pod.Name)
		}
		return err
	})
}

func (p *Pool) releaseOnce(ctx context.Context, pod *v1.Pod, workload string) error {
	pods := p.client.CoreV1().Pods(pod.Namespace)
	current, err := pods.Get(ctx, pod.Name, metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		return nil
	}
	if err != nil {
		return err
	}
	// An earlier attempt can have succeeded although its response was lost.
	if current.UID != pod.UID || current.DeletionTimestamp != nil || current.Labels[Label] != Claimed {
		return nil
	}
	c, err := claimOf(current)
	if err != nil {
		return notReusable(pod, "its annotation "+claimAnnotation+" is missing or invalid")
	}
	if c.Workload != workload {
		// Another client has claimed the pod since such an attempt.
		if hasWorkload(pod, workload) {
			return nil
		}
		return apierrors.NewBadRequest(fmt.Sprintf("pod %s was not released, because it is claimed for %s, not %s; pass the pod and the name of the same claim", pod.Name, c.Workload, workload))
	}
	if digest, err := c.digest(current); err != nil || digest != c.Digest {
		return notReusable(pod, "an ephemeral container was added, or an original container or volume was changed")
	}
	patch, err := c.releasePatch(current)
	if err != nil {
		return err
	}
	_, err = pods.Patch(ctx, pod.Name, types.StrategicMergePatchType, patch, metav1.PatchOptions{}, "dynamic")
	for _, container := range current.Spec.Containers {
		if apierrors.IsInvalid(err) && dynamiccontainers.FindStatus(current, container.Name) == nil {
			// Do not wrap err, because Retry stops at an Invalid error.
			return fmt.Errorf("container %s has no status yet, and Kubernetes 1.38 cannot remove it until the kubelet reports one", container.Name)
		}
	}
	return err
}

// notReusable returns a type of error at which Retry stops.
func notReusable(pod *v1.Pod, reason string) error {
	return apierrors.NewBadRequest(fmt.Sprintf("pod %s cannot return to the pool, because %s; delete the pod instead", pod.Name, reason))
}

func (c *claim) releasePatch(pod *v1.Pod) ([]byte, error) {
	annotations := map[string]any{claimAnnotation: nil}
	spec := map[string][]map[string]string{}
	remove := func(field, name string) {
		spec[field] = append(spec[field], map[string]string{"name": name, "$patch": "delete"})
	}
	for _, container := range pod.Spec.Containers {
		if name := container.Name; !slices.Contains(c.Containers, name) {
			remove("containers", name)
			annotations[dynamiccontainers.DiscardAnnotationPrefix+name] = "true"
			annotations[dynamiccontainers.ExpiryAnnotationPrefix+name] = nil
			annotations[dynamiccontainers.ReadinessExemptAnnotationPrefix+name] = nil
		}
	}
	// A container that was removed earlier still has its logs.
	for _, status := range pod.Status.ContainerStatuses {
		if !slices.Contains(c.Containers, status.Name) {
			annotations[dynamiccontainers.DiscardAnnotationPrefix+status.Name] = "true"
		}
	}
	for _, volume := range pod.Spec.Volumes {
		if !slices.Contains(c.Volumes, volume.Name) {
			remove("volumes", volume.Name)
		}
	}
	return json.Marshal(map[string]any{
		// The resourceVersion precondition prevents the release from missing a concurrent addition.
		"metadata": map[string]any{"resourceVersion": pod.ResourceVersion, "labels": map[string]string{Label: Idle}, "annotations": annotations},
		"spec":     spec,
	})
}
