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
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"
	"k8s.io/kubernetes/pkg/credentialprovider"
	featurestesting "k8s.io/kubernetes/pkg/features/testing"
	kubeletconfiginternal "k8s.io/kubernetes/pkg/kubelet/apis/config"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
	"k8s.io/kubernetes/pkg/kubelet/images/pullmanager"
	"k8s.io/kubernetes/pkg/kubelet/operations"
)

type pullerFunc func(ctx context.Context, results chan<- pullResult)

func (f pullerFunc) pullImage(ctx context.Context, _ kubecontainer.ImageSpec, _ []credentialprovider.TrackedAuthConfig, results chan<- pullResult, _ *runtimeapi.PodSandboxConfig) {
	f(ctx, results)
}

func pullForPod(ctx context.Context, manager ImageManager, uid types.UID, image string) error {
	pod := &v1.Pod{ObjectMeta: metav1.ObjectMeta{UID: uid}}
	sandbox := &runtimeapi.PodSandboxConfig{Metadata: &runtimeapi.PodSandboxMetadata{}}
	_, _, err := manager.EnsureImageExists(ctx, &v1.ObjectReference{}, pod, image, nil, sandbox, "", v1.PullAlways)
	return err
}

func TestSharePull(t *testing.T) {
	for name, tc := range map[string]struct {
		gateDisabled bool
		// The first caller pulls image "a" for pod "a". The second caller joins during that pull.
		secondPod   types.UID
		secondImage string
		pullErr     error
		// cancelFirst is the cause with which the first caller is canceled, if it is.
		cancelFirst           error
		wantPulls             int32
		wantFirst, wantSecond error
	}{
		"same pod and image":            {secondPod: "a", secondImage: "a", wantPulls: 1},
		"a failure is shared":           {secondPod: "a", secondImage: "a", pullErr: errors.New("not found"), wantPulls: 1, wantFirst: ErrImagePull, wantSecond: ErrImagePull},
		"another pod":                   {secondPod: "b", secondImage: "a", wantPulls: 2},
		"another image":                 {secondPod: "a", secondImage: "b", wantPulls: 2},
		"feature gate disabled":         {gateDisabled: true, secondPod: "a", secondImage: "a", wantPulls: 2},
		"first operation is canceled":   {secondPod: "a", secondImage: "a", cancelFirst: operations.ErrCanceled, wantPulls: 2, wantFirst: ErrImagePull},
		"other cancellations also fail": {secondPod: "a", secondImage: "a", cancelFirst: context.Canceled, wantPulls: 1, wantFirst: ErrImagePull, wantSecond: ErrImagePull},
	} {
		t.Run(name, func(t *testing.T) {
			featurestesting.SetDynamicContainersDuringTest(t, !tc.gateDisabled)
			synctest.Test(t, func(t *testing.T) {
				manager, _, _, _, _, _ := pullerTestEnv(t, pullerTestCase{}, false, nil)
				var pulls atomic.Int32
				manager.(*imageManager).puller = pullerFunc(func(ctx context.Context, results chan<- pullResult) {
					pulls.Add(1)
					select {
					case <-time.After(time.Minute):
						results <- pullResult{imageRef: "image", err: tc.pullErr}
					case <-ctx.Done():
						results <- pullResult{err: ctx.Err()}
					}
				})
				ctx, cancel := context.WithCancelCause(t.Context())
				defer cancel(nil)
				first := make(chan error)
				second := make(chan error)
				go func() { first <- pullForPod(ctx, manager, "a", "a") }()
				time.Sleep(time.Second)
				go func() { second <- pullForPod(t.Context(), manager, tc.secondPod, tc.secondImage) }()
				synctest.Wait()
				if tc.cancelFirst != nil {
					cancel(tc.cancelFirst)
				}
				assert.Equal(t, tc.wantFirst, <-first)
				assert.Equal(t, tc.wantSecond, <-second)
				assert.Equal(t, tc.wantPulls, pulls.Load())

				var wantBackoff time.Duration
				if tc.wantSecond != nil {
					wantBackoff = time.Second
				}
				assert.Equal(t, wantBackoff, manager.(*imageManager).backOff.Get("a_a"))
			})
		})
	}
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
					manager, _, runtime, _, _, _ := pullerTestEnv(t, pullerTestCase{}, false, nil)
					records := &pullRecords{ImagePullManager: manager.(*imageManager).imagePullManager, calls: make(chan string, 2)}
					manager.(*imageManager).imagePullManager = records
					ctx, cancel := context.WithCancelCause(t.Context())
					manager.(*imageManager).puller = pullerFunc(func(_ context.Context, results chan<- pullResult) {
						cancel(operations.ErrCanceled)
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
					_ = pullForPod(ctx, manager, "pod", tc.image)
					assert.Zero(t, time.Since(start), "the caller should not wait for the pull")
					assert.Equal(t, tc.want, <-records.calls)
					time.Sleep(2 * lateImageDelay)
					assert.Empty(t, records.calls, "the pull should be recorded only once")
				})
			})
		}
	}
}
