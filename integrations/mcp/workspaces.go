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

package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/wait"
	corev1client "k8s.io/client-go/kubernetes/typed/core/v1"

	"dynamic-containers/integrations/internal/untrusted"
)

// A workspace is a pod of the pool in pool.yaml. Its ID is the pod's name and UID, so that an agent
// cannot guess the ID of another workspace.

const (
	// label is idle or claimed. The pool's Deployment replaces a pod once it is claimed.
	label   = "workspace"
	idle    = "idle"
	claimed = "claimed"
	// expiryAnnotation holds the time after which any server deletes a claimed pod. The servers'
	// own clocks can differ, so all of them use the API server's.
	expiryAnnotation = "workspace-expiry"

	claimTimeout = 2 * time.Minute
	// maxLifetime stops the pod of a workspace even if no server is left to delete it.
	maxLifetime = 24 * time.Hour
)

func (s *server) pods() corev1client.PodInterface {
	return s.client.Pods.Pods(s.namespace)
}

// createWorkspace claims an idle pod. It waits for one if the pool is empty.
func (s *server) createWorkspace(ctx context.Context, _ struct{}) (ref workspaceRef, err error) {
	err = wait.PollUntilContextTimeout(ctx, 250*time.Millisecond, claimTimeout, true, func(ctx context.Context) (bool, error) {
		s.claimLock.Lock()
		defer s.claimLock.Unlock()
		list, err := s.pods().List(ctx, metav1.ListOptions{LabelSelector: label})
		if err != nil {
			return false, err
		}
		if countWorkspaces(list.Items) >= s.maxWorkspaces {
			return false, fmt.Errorf("the limit of %d workspaces is reached; call release_workspace, or wait until one expires", s.maxWorkspaces)
		}
		for _, i := range rand.Perm(len(list.Items)) {
			pod := &list.Items[i]
			if pod.Labels[label] != idle || !isReady(pod) {
				continue
			}
			if err := untrusted.ValidatePod(pod); err != nil {
				return false, err
			}
			// The resource version prevents two servers from claiming the same pod.
			err := s.renew(ctx, pod, map[string]any{"resourceVersion": pod.ResourceVersion, "labels": map[string]string{label: claimed}},
				map[string]any{"activeDeadlineSeconds": int64((s.client.Now().Sub(pod.CreationTimestamp.Time) + maxLifetime).Seconds())})
			if !apierrors.IsConflict(err) {
				ref.Workspace = pod.Name + "/" + string(pod.UID)
				return true, err
			}
		}
		return false, nil
	})
	if errors.Is(err, context.DeadlineExceeded) {
		err = fmt.Errorf("no pod with the label %s=%s became ready in namespace %s; create the pool, or scale it up", label, idle, s.namespace)
	}
	return ref, err
}

// countWorkspaces ignores failed pods, which hold no resources.
func countWorkspaces(pods []v1.Pod) (count int) {
	for _, pod := range pods {
		if pod.Labels[label] == claimed && pod.DeletionTimestamp == nil && pod.Status.Phase != v1.PodFailed {
			count++
		}
	}
	return count
}

func isReady(pod *v1.Pod) bool {
	return pod.DeletionTimestamp == nil && slices.ContainsFunc(pod.Status.Conditions, func(c v1.PodCondition) bool {
		return c.Type == v1.PodReady && c.Status == v1.ConditionTrue
	})
}

// renew postpones the expiry of the pod, and merges the given fields into it.
func (s *server) renew(ctx context.Context, pod *v1.Pod, metadata, spec map[string]any) error {
	metadata["uid"] = pod.UID
	metadata["annotations"] = map[string]string{expiryAnnotation: s.client.Now().Add(s.expireAfter).UTC().Format(time.RFC3339Nano)}
	patch, err := json.Marshal(map[string]any{"metadata": metadata, "spec": spec})
	if err == nil {
		_, err = s.pods().Patch(ctx, pod.Name, types.MergePatchType, patch, metav1.PatchOptions{}, "dynamic")
	}
	return err
}

// expiry returns the zero time if the annotation is missing or invalid.
func expiry(pod *v1.Pod) time.Time {
	t, _ := time.Parse(time.RFC3339Nano, pod.Annotations[expiryAnnotation])
	return t
}

func (s *server) getWorkspace(ctx context.Context, id string) (*v1.Pod, error) {
	notFound := fmt.Errorf("workspace: %q does not exist or has expired; call create_workspace", id)
	name, uid, _ := strings.Cut(id, "/")
	if name == "" {
		return nil, notFound
	}
	pod, err := s.pods().Get(ctx, name, metav1.GetOptions{})
	switch {
	case apierrors.IsNotFound(err):
		return nil, notFound
	case err != nil:
		return nil, err
	case string(pod.UID) != uid || pod.Labels[label] != claimed:
		// The name belongs to another pod, or to one that is not a workspace.
		return nil, notFound
	case pod.DeletionTimestamp != nil:
		return nil, notFound
	case pod.Status.Phase == v1.PodFailed:
		return nil, fmt.Errorf("workspace: %q has failed; call create_workspace: %s", id, pod.Status.Message)
	}
	return pod, nil
}

// useWorkspace returns the pod of a workspace, which does not expire until ctx is done.
func (s *server) useWorkspace(ctx context.Context, id string) (*v1.Pod, error) {
	pod, err := s.getWorkspace(ctx, id)
	if err == nil {
		go s.keepAlive(ctx, pod)
	}
	return pod, err
}

// keepAlive renews the workspace until ctx is done, whenever a tenth of its time has passed.
func (s *server) keepAlive(ctx context.Context, pod *v1.Pod) {
	period := s.expireAfter / 10
	for delay := expiry(pod).Sub(s.client.Now()) - s.expireAfter + period; ; delay = period {
		select {
		case <-ctx.Done():
			return
		case <-time.After(delay):
		}
		if err := s.renew(context.WithoutCancel(ctx), pod, map[string]any{}, map[string]any{}); err != nil {
			log.Printf("Failed to renew workspace %s: %v", pod.Name, err)
		}
	}
}

func (s *server) releaseWorkspace(ctx context.Context, ref workspaceRef) (struct{}, error) {
	pod, err := s.getWorkspace(ctx, ref.Workspace)
	if err == nil {
		err = s.pods().Delete(ctx, pod.Name, *metav1.NewPreconditionDeleteOptions(string(pod.UID)))
	}
	return struct{}{}, err
}

// deleteExpiredWorkspaces periodically cleans up after all servers in the namespace, including
// those that were killed. It returns when ctx is done.
func (s *server) deleteExpiredWorkspaces(ctx context.Context) {
	wait.UntilWithContext(ctx, func(ctx context.Context) {
		list, err := s.pods().List(ctx, metav1.ListOptions{LabelSelector: label + "=" + claimed})
		if err != nil {
			log.Printf("Failed to list workspaces: %v", err)
			return
		}
		for i := range list.Items {
			pod := &list.Items[i]
			if now := s.client.Now(); now.Before(expiry(pod)) {
				_, _, err = s.client.Prune(ctx, pod, now)
			} else {
				// The resource version prevents the deletion of a workspace that was just renewed.
				err = s.pods().Delete(ctx, pod.Name, *metav1.NewRVDeletionPrecondition(pod.ResourceVersion))
			}
			if err != nil && !apierrors.IsNotFound(err) && !apierrors.IsConflict(err) {
				log.Printf("Failed to clean up workspace %s: %v", pod.Name, err)
			}
		}
	}, min(s.expireAfter/3, time.Minute))
}
