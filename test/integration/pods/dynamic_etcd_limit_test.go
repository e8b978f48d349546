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

package pods

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	clientset "k8s.io/client-go/kubernetes"
	"k8s.io/klog/v2"
	"k8s.io/kubernetes/test/integration/framework"
)

// TestDynamicEtcdLimit fills a small etcd with the history of one pod.
func TestDynamicEtcdLimit(t *testing.T) {
	const quota = 32 << 20
	url, stop, err := framework.RunCustomEtcd(klog.Background(), "etcd_limit", []string{fmt.Sprint("--quota-backend-bytes=", quota)})
	require.NoError(t, err)
	t.Cleanup(stop)
	etcd, err := clientv3.New(clientv3.Config{Endpoints: []string{url}})
	require.NoError(t, err)
	t.Cleanup(func() { assert.NoError(t, etcd.Close()) })
	storage := framework.SharedEtcd()
	storage.Transport.ServerList = []string{url}
	client, _ := startDynamicServerOnEtcd(t, true, framework.DefaultTestServerFlags(), storage)
	namespace := framework.CreateNamespaceOrDie(client, "etcd-limit", t).Name
	pod := createRunningPodWith(t, client, namespace, dynamicNode, func(pod *v1.Pod) {
		pod.Annotations = map[string]string{"padding": strings.Repeat("x", 100<<10)}
	})

	// Each cycle writes 0.2 MB. The pause limits the growth between two readings to 2 MB.
	cycles := 0
	cycle := func() error {
		cycles++
		time.Sleep(100 * time.Millisecond)
		if err := patchDynamicOnce(t.Context(), client, pod, fmt.Sprintf(`{"spec":{"containers":[{"name":"c%d","image":"image"}]}}`, cycles)); err != nil {
			return err
		}
		require.NoError(t, patchDynamicOnce(t.Context(), client, pod, fmt.Sprintf(`{"spec":{"containers":[{"name":"c%d","$patch":"delete"}]}}`, cycles)))
		return nil
	}
	for err == nil {
		err = cycle()
	}
	require.True(t, apierrors.IsTooManyRequests(err), "got %v", err)
	require.True(t, apierrors.HasStatusCause(err, "StorageNearQuota"), "got %v", err)
	t.Logf("Cycle %d: %v", cycles, err)
	status, err := etcd.Status(t.Context(), url)
	require.NoError(t, err)
	assert.Greater(t, status.DbSizeInUse, int64(quota*2/3))

	// A replacement, its rollback and other writes pass.
	require.NoError(t, patchDynamicOnce(t.Context(), client, pod, `{"spec":{"containers":[{"name":"b","$patch":"delete"},{"name":"new","image":"new"}]}}`))
	require.NoError(t, patchDynamicOnce(t.Context(), client, pod, `{"spec":{"containers":[{"name":"new","$patch":"delete"},{"name":"old","image":"image"}]}}`))
	_, err = client.CoreV1().ConfigMaps(namespace).Create(t.Context(), &v1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: "other"}}, metav1.CreateOptions{})
	require.NoError(t, err)
	require.True(t, apierrors.HasStatusCause(cycle(), "StorageNearQuota"))

	// Additions resume after a compaction, although the file keeps its size.
	_, err = etcd.Compact(t.Context(), status.Header.Revision, clientv3.WithCompactPhysical())
	require.NoError(t, err)
	waitFor(t, cycle)
	for range 20 {
		require.NoError(t, cycle())
	}
}

// patchDynamicOnce sends a patch to pods/dynamic, and does not retry after a Retry-After header.
func patchDynamicOnce(ctx context.Context, client clientset.Interface, pod *v1.Pod, patch string) error {
	return client.CoreV1().RESTClient().Patch(types.StrategicMergePatchType).MaxRetries(0).
		Namespace(pod.Namespace).Resource("pods").Name(pod.Name).SubResource("dynamic").
		Body([]byte(patch)).Do(ctx).Error()
}
