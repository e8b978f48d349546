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
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"k8s.io/apimachinery/pkg/types"
	featurestesting "k8s.io/kubernetes/pkg/features/testing"
	"k8s.io/kubernetes/pkg/kubelet/container"
	containertest "k8s.io/kubernetes/pkg/kubelet/container/testing"
	"k8s.io/kubernetes/test/utils/ktesting"
)

// deletingRuntime simulates containers that are deleted between listing them and getting their
// status.
type deletingRuntime struct {
	*containertest.FakeRuntime
}

func (deletingRuntime) GetContainerStatus(context.Context, types.UID, container.ContainerID) (*container.Status, error) {
	return nil, status.Error(codes.NotFound, "no such container")
}

func TestDetectImagesToleratesDeletedContainer(t *testing.T) {
	featurestesting.SetDynamicContainersDuringTest(t, true)
	manager, runtime := newRealImageGCManager(ImageGCPolicy{}, nil)
	runtime.ImageList = []container.Image{makeImage(0, 1024)}
	runtime.AllPodList = []*containertest.FakePod{{Pod: &container.Pod{Containers: []*container.Container{{Name: "removed"}}}}}
	manager.runtime = deletingRuntime{runtime}
	_, err := manager.detectImages(ktesting.Init(t), zero)
	require.NoError(t, err)
	assert.Equal(t, 1, manager.imageRecordsLen())
}
