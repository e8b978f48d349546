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
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/tools/record"
	"k8s.io/client-go/util/flowcontrol"
	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"
	"k8s.io/kubernetes/pkg/credentialprovider"
	featurestesting "k8s.io/kubernetes/pkg/features/testing"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
	containertest "k8s.io/kubernetes/pkg/kubelet/container/testing"
	"k8s.io/kubernetes/pkg/kubelet/images/pullmanager"
	"k8s.io/kubernetes/pkg/kubelet/operations"
)

const testPullDuration = 10 * time.Millisecond

// testNode has an image manager with the kubelet's default backoff and rate, and a registry that
// can fail.
type testNode struct {
	kubecontainer.ImageService
	manager ImageManager
	isDown  atomic.Bool
	pulls   atomic.Int32
	// These are the contexts of an original container, a new one, and any other added one.
	original, fresh, added context.Context
}

func (n *testNode) PullImage(context.Context, kubecontainer.ImageSpec, []credentialprovider.TrackedAuthConfig, *runtimeapi.PodSandboxConfig) (string, *credentialprovider.TrackedAuthConfig, error) {
	n.pulls.Add(1)
	time.Sleep(testPullDuration)
	if n.isDown.Load() {
		return "", nil, errors.New("internal server error")
	}
	return "image", &credentialprovider.TrackedAuthConfig{}, nil
}

func (n *testNode) pull(ctx context.Context, uid, image string) error {
	pod := &v1.Pod{ObjectMeta: metav1.ObjectMeta{UID: types.UID(uid)}}
	sandbox := &runtimeapi.PodSandboxConfig{Metadata: &runtimeapi.PodSandboxMetadata{Uid: uid}}
	_, _, err := n.manager.EnsureImageExists(ctx, &v1.ObjectReference{}, pod, image, nil, sandbox, "", v1.PullAlways)
	return err
}

// failOnce fails one pull of the image "image" in the pod "pod".
func (n *testNode) failOnce(ctx context.Context, t *testing.T) {
	t.Helper()
	n.isDown.Store(true)
	require.ErrorIs(t, n.pull(ctx, "pod", "image"), ErrImagePull)
	n.isDown.Store(false)
}

type noPullTimeRecorder struct{}

func (noPullTimeRecorder) RecordImageStartedPulling(types.UID)  {}
func (noPullTimeRecorder) RecordImageFinishedPulling(types.UID) {}

func runOnTestNode(t *testing.T, test func(t *testing.T, n *testNode)) {
	featurestesting.SetDynamicContainersDuringTest(t, true)
	synctest.Test(t, func(t *testing.T) {
		ctx := t.Context()
		n := &testNode{ImageService: &containertest.FakeRuntime{}, original: ctx, fresh: ForAddedContainer(ctx, true), added: ForAddedContainer(ctx, false)}
		n.manager = NewImageManager(&record.FakeRecorder{}, &credentialprovider.BasicDockerKeyring{}, n, &pullmanager.NoopImagePullManager{},
			flowcontrol.NewBackOff(10*time.Second, 5*time.Minute), false, new(int32(1)), 5, 10, noPullTimeRecorder{})
		test(t, n)
	})
}

func TestAddedContainersDoNotAdvanceOriginalBackOff(t *testing.T) {
	runOnTestNode(t, func(t *testing.T, n *testNode) {
		n.failOnce(n.fresh, t)
		require.NoError(t, n.pull(n.original, "pod", "image"))
		require.ErrorIs(t, n.pull(n.added, "pod", "image"), ErrImagePullBackOff)
	})
}

func TestAddedContainersDoNotResetOriginalBackOff(t *testing.T) {
	runOnTestNode(t, func(t *testing.T, n *testNode) {
		n.failOnce(n.original, t)
		require.NoError(t, n.pull(n.added, "pod", "image"))
		require.ErrorIs(t, n.pull(n.original, "pod", "image"), ErrImagePullBackOff)
	})
}

func TestSuccessResetsOnlyAddedBackOff(t *testing.T) {
	runOnTestNode(t, func(t *testing.T, n *testNode) {
		afterSecondFailure := func(ctx context.Context) error {
			n.failOnce(ctx, t)
			time.Sleep(10 * time.Second)
			require.NoError(t, n.pull(ctx, "pod", "image"))
			n.failOnce(ctx, t)
			time.Sleep(10 * time.Second)
			return n.pull(ctx, "pod", "image")
		}
		require.NoError(t, afterSecondFailure(n.added))
		require.ErrorIs(t, afterSecondFailure(n.original), ErrImagePullBackOff)
	})
}

func TestNewContainerPullsDespiteBackOff(t *testing.T) {
	for age, wantWait := range map[time.Duration]time.Duration{0: 2 * time.Second, time.Second: time.Second, 3 * time.Second: 0} {
		t.Run(age.String(), func(t *testing.T) {
			runOnTestNode(t, func(t *testing.T, n *testNode) {
				n.failOnce(n.fresh, t)
				time.Sleep(age)
				began := time.Now()
				require.NoError(t, n.pull(n.fresh, "pod", "image"))
				assert.Equal(t, wantWait+testPullDuration, time.Since(began))
				require.NoError(t, n.pull(n.added, "pod", "image"))
			})
		})
	}
}

func TestNewContainersPullOnceInTwoSeconds(t *testing.T) {
	runOnTestNode(t, func(t *testing.T, n *testNode) {
		n.isDown.Store(true)
		var containers sync.WaitGroup
		for range 70 {
			// A container in backoff must not pass its result to a new one.
			containers.Go(func() { assert.Error(t, n.pull(n.added, "pod", "image")) })
			containers.Go(func() { assert.ErrorIs(t, n.pull(n.fresh, "pod", "image"), ErrImagePull) })
			time.Sleep(100 * time.Millisecond)
		}
		containers.Wait()
		assert.EqualValues(t, 5, n.pulls.Load())

		n.isDown.Store(false)
		time.Sleep(2 * time.Second)
		require.NoError(t, n.pull(n.added, "pod", "image"), "the backoff should end 10 seconds after the first failure")
	})
}

func TestNewContainerPullsAfterAnotherIsCanceled(t *testing.T) {
	runOnTestNode(t, func(t *testing.T, n *testNode) {
		n.failOnce(n.fresh, t)
		began := time.Now()
		removed, cancel := context.WithCancelCause(n.fresh)
		time.AfterFunc(time.Second, func() { cancel(operations.ErrCanceled) })
		go func() { assert.Error(t, n.pull(removed, "pod", "image")) }()
		synctest.Wait()
		require.NoError(t, n.pull(n.fresh, "pod", "image"))
		assert.Equal(t, 2*time.Second+testPullDuration, time.Since(began))
	})
}

func TestAddedContainersWaitForRegistryPullQPS(t *testing.T) {
	runOnTestNode(t, func(t *testing.T, n *testNode) {
		began := time.Now()
		var containers sync.WaitGroup
		for i := range 20 {
			containers.Go(func() { assert.NoError(t, n.pull(n.fresh, "pod", fmt.Sprint("image", i))) })
		}
		time.Sleep(time.Second / 2)

		// All other containers still have the whole burst, and no more.
		for range 10 {
			assert.NoError(t, n.pull(n.original, "pod", "image"))
		}
		assert.ErrorIs(t, n.pull(n.original, "plain", "image"), ErrImagePull)

		otherBegan := time.Now()
		assert.NoError(t, n.pull(n.fresh, "other", "image"))
		assert.Less(t, time.Since(otherBegan), time.Second/2, "another pod should not wait for all pulls of the first")

		containers.Wait()
		assert.InDelta(t, 2.2, time.Since(began).Seconds(), 0.1, "11 pulls are over the burst")
	})
}
