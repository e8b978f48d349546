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

package images

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	v1 "k8s.io/api/core/v1"
	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"
	"k8s.io/kubernetes/pkg/credentialprovider"
	featurestesting "k8s.io/kubernetes/pkg/features/testing"
	kubeletconfiginternal "k8s.io/kubernetes/pkg/kubelet/apis/config"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
	"k8s.io/kubernetes/pkg/kubelet/images/pullmanager"
	"k8s.io/kubernetes/test/utils/ktesting"
)

type pullerFunc func(ctx context.Context, results chan<- pullResult)

func (f pullerFunc) pullImage(ctx context.Context, _ kubecontainer.ImageSpec, _ []credentialprovider.TrackedAuthConfig, results chan<- pullResult, _ *runtimeapi.PodSandboxConfig) {
	f(ctx, results)
}

func TestPullAfterCanceledPull(t *testing.T) {
	cases := map[string]struct {
		cause    error
		isQueued bool
		wantErr  error
	}{
		"container removed during the pull":          {cause: kubecontainer.ErrStartAbandoned},
		"container removed while the pull is queued": {cause: kubecontainer.ErrStartAbandoned, isQueued: true},
		"any other cancellation triggers a backoff":  {cause: context.Canceled, wantErr: ErrImagePullBackOff},
	}
	for name, tc := range cases {
		t.Run(name, func(t *testing.T) {
			tCtx := ktesting.Init(t)
			manager, _, _, container, _, _ := pullerTestEnv(tCtx, pullerTestCase{containerImage: "missing_image", policy: v1.PullIfNotPresent}, false, nil)
			pod, sandbox := &v1.Pod{}, &runtimeapi.PodSandboxConfig{Metadata: &runtimeapi.PodSandboxMetadata{}}
			pull := func(ctx context.Context, puller pullerFunc) error {
				manager.(*imageManager).puller = puller
				_, _, err := manager.EnsureImageExists(ctx, &v1.ObjectReference{}, pod, container.Image, nil, sandbox, "", container.ImagePullPolicy)
				return err
			}

			ctx, cancel := context.WithCancelCause(tCtx)
			err := pull(ctx, func(ctx context.Context, results chan<- pullResult) {
				cancel(tc.cause)
				if !tc.isQueued {
					results <- pullResult{err: ctx.Err()}
				}
			})
			assert.Equal(t, ErrImagePull, err)

			err = pull(tCtx, func(_ context.Context, results chan<- pullResult) { results <- pullResult{imageRef: "image"} })
			assert.Equal(t, tc.wantErr, err)
		})
	}
}

// CRI-O merges concurrent pulls of an image within a pod. If the first pull is canceled, all of
// them fail.
func TestPullCanceledByAnotherContainerIsRetried(t *testing.T) {
	featurestesting.SetDynamicContainersDuringTest(t, true)
	tCtx := ktesting.Init(t)
	manager, _, _, container, _, _ := pullerTestEnv(tCtx, pullerTestCase{containerImage: "missing_image", policy: v1.PullIfNotPresent}, false, nil)
	pulls := 0
	manager.(*imageManager).puller = pullerFunc(func(_ context.Context, results chan<- pullResult) {
		if pulls++; pulls == 1 {
			results <- pullResult{err: status.Error(codes.Unknown, "copying system image from manifest list: context canceled")}
			return
		}
		results <- pullResult{imageRef: "image"}
	})
	sandbox := &runtimeapi.PodSandboxConfig{Metadata: &runtimeapi.PodSandboxMetadata{}}
	ref, _, err := manager.EnsureImageExists(tCtx, &v1.ObjectReference{}, &v1.Pod{}, container.Image, nil, sandbox, "", container.ImagePullPolicy)
	require.NoError(t, err)
	assert.Equal(t, "image", ref)
}

// pullRecords captures the calls that resolve a pull intent record.
type pullRecords struct {
	pullmanager.ImagePullManager
	calls chan string
}

func (r *pullRecords) RecordImagePullFailed(context.Context, string) { r.calls <- "failed" }

func (r *pullRecords) RecordImagePulled(_ context.Context, _, imageRef string, credentials *kubeletconfiginternal.ImagePullCredentials) {
	r.calls <- fmt.Sprintf("pulled %s, credentials known: %t", imageRef, credentials != nil)
}

// An image that a canceled pull fetched requires credentials. An image that was already on the node
// does not.
func TestCanceledPullIsRecorded(t *testing.T) {
	for name, tc := range map[string]struct {
		image string
		// completesLate is true if the runtime completes the pull after it reports the cancellation.
		completesLate bool
		result        pullResult
		want          string
	}{
		"canceled":                        {image: "missing_image", result: pullResult{err: context.Canceled}, want: "failed"},
		"canceled but completed":          {image: "missing_image", completesLate: true, result: pullResult{err: context.Canceled}, want: "pulled missing_image:latest, credentials known: false"},
		"completed":                       {image: "missing_image", result: pullResult{imageRef: "missing_image:latest", credentialsUsed: &credentialprovider.TrackedAuthConfig{}}, want: "pulled missing_image:latest, credentials known: true"},
		"canceled, image already present": {image: "present_image", result: pullResult{err: context.Canceled}, want: "failed"},
	} {
		for _, isQueued := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s, queued: %t", name, isQueued), func(t *testing.T) {
				featurestesting.SetDynamicContainersDuringTest(t, true)
				synctest.Test(t, func(t *testing.T) {
					manager, _, runtime, container, _, _ := pullerTestEnv(t, pullerTestCase{containerImage: tc.image, policy: v1.PullAlways}, false, nil)
					records := &pullRecords{ImagePullManager: manager.(*imageManager).imagePullManager, calls: make(chan string, 2)}
					manager.(*imageManager).imagePullManager = records
					ctx, cancel := context.WithCancelCause(t.Context())
					manager.(*imageManager).puller = pullerFunc(func(_ context.Context, results chan<- pullResult) {
						cancel(kubecontainer.ErrStartAbandoned)
						if isQueued {
							time.Sleep(time.Minute)
						}
						results <- tc.result
						if tc.completesLate {
							time.Sleep(time.Second)
							runtime.Lock()
							defer runtime.Unlock()
							runtime.ImageList = append(runtime.ImageList, kubecontainer.Image{ID: tc.image + ":latest"})
						}
					})
					start := time.Now()
					sandbox := &runtimeapi.PodSandboxConfig{Metadata: &runtimeapi.PodSandboxMetadata{}}
					_, _, _ = manager.EnsureImageExists(ctx, &v1.ObjectReference{}, &v1.Pod{}, container.Image, nil, sandbox, "", container.ImagePullPolicy)
					assert.Zero(t, time.Since(start), "the caller should not wait for the pull")
					assert.Equal(t, tc.want, <-records.calls)
					synctest.Wait()
					assert.Empty(t, records.calls, "the pull should be recorded only once")
				})
			})
		}
	}
}
