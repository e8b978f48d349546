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
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/wait"
	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"
	"k8s.io/kubernetes/pkg/credentialprovider"
	featurestesting "k8s.io/kubernetes/pkg/features/testing"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
)

// slowImageService takes a minute for each pull.
type slowImageService struct {
	kubecontainer.ImageService
}

func (slowImageService) PullImage(context.Context, kubecontainer.ImageSpec, []credentialprovider.TrackedAuthConfig, *runtimeapi.PodSandboxConfig) (string, *credentialprovider.TrackedAuthConfig, error) {
	time.Sleep(time.Minute)
	return "image", &credentialprovider.TrackedAuthConfig{}, nil
}

func TestPullsOfOnePodDoNotStarveAnother(t *testing.T) {
	for name, tc := range map[string]struct {
		serialized       bool
		maxParallelPulls *int32
		// The first pod pulls six images. The second pod pulls one.
		wantSecond, wantAll time.Duration
	}{
		"serialized":           {serialized: true, wantSecond: 2 * time.Minute, wantAll: 7 * time.Minute},
		"one parallel pull":    {maxParallelPulls: new(int32(1)), wantSecond: 2 * time.Minute, wantAll: 7 * time.Minute},
		"three parallel pulls": {maxParallelPulls: new(int32(3)), wantSecond: time.Minute, wantAll: 3 * time.Minute},
		"no limit":             {wantSecond: time.Minute, wantAll: time.Minute},
	} {
		t.Run(name, func(t *testing.T) {
			featurestesting.SetDynamicContainersDuringTest(t, true)
			synctest.Test(t, func(t *testing.T) {
				// The serial puller runs until this channel and its queue are closed.
				original := wait.NeverStop
				wait.NeverStop = t.Context().Done()
				defer func() { wait.NeverStop = original }()
				env, _, runtime, _, _, _ := pullerTestEnv(t, pullerTestCase{}, false, nil)
				base := env.(*imageManager)
				manager := NewImageManager(base.recorder, base.nodeKeyring, slowImageService{runtime}, base.imagePullManager, base.backOff,
					tc.serialized, tc.maxParallelPulls, 0, 0, base.podPullingTimeRecorder)
				defer closeQueue(manager.(*imageManager).puller)
				pull := func(uid, image string) {
					pod := &v1.Pod{ObjectMeta: metav1.ObjectMeta{UID: types.UID(uid)}}
					sandbox := &runtimeapi.PodSandboxConfig{Metadata: &runtimeapi.PodSandboxMetadata{Uid: uid}}
					_, _, err := manager.EnsureImageExists(t.Context(), &v1.ObjectReference{}, pod, image, nil, sandbox, "", v1.PullAlways)
					assert.NoError(t, err)
				}

				began := time.Now()
				var pulls sync.WaitGroup
				for i := range 6 {
					pulls.Go(func() { pull("first", fmt.Sprint("image", i)) })
				}
				synctest.Wait()
				pull("second", "other")
				assert.Equal(t, tc.wantSecond, time.Since(began), "time until the second pod has its image")
				pulls.Wait()
				assert.Equal(t, tc.wantAll, time.Since(began), "time until all pulls have completed")
			})
		})
	}
}

func closeQueue(puller imagePuller) {
	switch puller := puller.(type) {
	case *podLimitedPuller:
		closeQueue(puller.puller)
	case *serialImagePuller:
		close(puller.pullRequests)
	}
}
