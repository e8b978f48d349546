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
	"context"
	"slices"
	"strings"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/util/retry"
)

// ExpiryAnnotationPrefix, followed by a container's name, is the key of a pod annotation with the
// time, in RFC 3339 format, after which Prune removes that container. Only clients interpret it.
const ExpiryAnnotationPrefix = "expiry.dynamic-containers/"

// ExpiryMarker is in the environment of each container that can expire. Unlike the annotation, it
// is immutable, so a stale or forged annotation cannot cause the removal of another container.
var ExpiryMarker = v1.EnvVar{Name: "DYNAMIC_CONTAINER_EXPIRES", Value: "true"}

func withExpiryMarker(container v1.Container) v1.Container {
	if !slices.Contains(container.Env, ExpiryMarker) {
		container.Env = append(slices.Clip(container.Env), ExpiryMarker)
	}
	return container
}

// Renew sets the expiry of the named container.
func (c Client) Renew(ctx context.Context, pod *v1.Pod, name string, expiry time.Time) (*v1.Pod, error) {
	return c.patch(ctx, pod, types.MergePatchType, map[string]any{
		"metadata": map[string]any{"uid": pod.UID, "annotations": map[string]string{ExpiryAnnotationPrefix + name: formatExpiry(expiry)}},
	})
}

// Prune discards the containers that expired before now, and returns the pod and their names. A
// command with exact streams also expires 30 seconds after it has terminated. Prune makes no
// request if nothing in the given pod has expired. Pass the result of Now, because the local clock
// can be ahead.
func (c Client) Prune(ctx context.Context, pod *v1.Pod, now time.Time) (_ *v1.Pod, removed []string, err error) {
	current := pod
	err = retry.RetryOnConflict(replaceBackoff, func() (err error) {
		if current == nil {
			if current, err = c.get(ctx, pod); err != nil {
				return err
			}
		}
		var annotated []string
		annotated, removed = expired(current, now)
		if len(annotated) > 0 && AcceptsUpdates(current) {
			// The resource version prevents the removal of a container that was just renewed.
			r := removal{containers: removed, expiries: annotated, discard: true, resourceVersion: current.ResourceVersion}
			current, err = c.patch(ctx, pod, types.StrategicMergePatchType, r.patch(current))
			return err
		}
		removed = nil
		return nil
	})
	if err != nil {
		return nil, nil, err
	}
	return current, removed, nil
}

// expired returns the names whose expiry is before now, and those of them that Prune removes.
func expired(pod *v1.Pod, now time.Time) (annotated, containers []string) {
	isExpired := map[string]bool{}
	for key, value := range pod.Annotations {
		name, ok := strings.CutPrefix(key, ExpiryAnnotationPrefix)
		expiry, err := time.Parse(time.RFC3339, value)
		if !ok || err != nil {
			continue
		}
		if expiry.Before(now) || isAbandoned(pod, name, now) {
			annotated = append(annotated, name)
			isExpired[name] = true
		}
	}
	for _, c := range pod.Spec.Containers {
		if isExpired[c.Name] && slices.Contains(c.Env, ExpiryMarker) {
			containers = append(containers, c.Name)
		}
	}
	return annotated, containers
}

func formatExpiry(expiry time.Time) string {
	return expiry.UTC().Format(time.RFC3339)
}
