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

package storage

import (
	"context"
	"errors"
	"net/http"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	apiresource "k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apiserver/pkg/admission"
	"k8s.io/apiserver/pkg/admission/plugin/resourcequota"
	webhookerrors "k8s.io/apiserver/pkg/admission/plugin/webhook/errors"
	genericapirequest "k8s.io/apiserver/pkg/endpoints/request"
	"k8s.io/apiserver/pkg/quota/v1/generic"
	genericregistry "k8s.io/apiserver/pkg/registry/generic/registry"
	"k8s.io/apiserver/pkg/registry/rest"
	"k8s.io/apiserver/pkg/storage"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/kubernetes/fake"
	podtest "k8s.io/kubernetes/pkg/api/pod/testing"
	api "k8s.io/kubernetes/pkg/apis/core"
	_ "k8s.io/kubernetes/pkg/apis/core/install"
	registrypod "k8s.io/kubernetes/pkg/registry/core/pod"
)

// conflictingStorage retries an update until an attempt fails, as if another write always came
// first.
type conflictingStorage struct {
	storage.Interface
	pod *api.Pod
}

func (conflictingStorage) Versioner() storage.Versioner { return storage.APIObjectVersioner{} }

func (s conflictingStorage) GuaranteedUpdate(_ context.Context, _ string, _ runtime.Object, _ bool, _ *storage.Preconditions, tryUpdate storage.UpdateFunc, _ runtime.Object) error {
	for {
		if _, _, err := tryUpdate(s.pod.DeepCopy(), storage.ResponseMeta{}); err != nil {
			return err
		}
	}
}

func TestRefundAfterFailedRetry(t *testing.T) {
	denial := func(code int32) error {
		return webhookerrors.ToStatusErr("webhook", &metav1.Status{Code: code})
	}
	for name, tc := range map[string]struct {
		err      error
		wantUsed int64
	}{
		"a webhook denies without a code": {denial(0), 0},
		"a webhook denies with 403":       {denial(http.StatusForbidden), 0},
		"a webhook denies with 429":       {denial(http.StatusTooManyRequests), 0},
		"conflict":                        {apierrors.NewConflict(api.Resource("pods"), "pod", errors.New("stale")), 0},
		"internal error":                  {apierrors.NewInternalError(errors.New("failed")), 1},
		"timeout":                         {apierrors.NewTimeoutError("too slow", 0), 1},
		"error without a code":            {context.DeadlineExceeded, 1},
	} {
		t.Run(name, func(t *testing.T) {
			pod := podtest.MakePod("pod", podtest.SetResourceVersion("1"))
			pod.Status.Conditions = []api.PodCondition{{Type: api.DynamicallyUpdated, Status: api.ConditionTrue}}
			client := fake.NewClientset(&v1.ResourceQuota{
				ObjectMeta: metav1.ObjectMeta{Namespace: pod.Namespace, Name: "quota", ResourceVersion: "1"},
				Status: v1.ResourceQuotaStatus{
					Hard: v1.ResourceList{"count/pods": apiresource.MustParse("10")},
					Used: v1.ResourceList{"count/pods": apiresource.MustParse("0")},
				},
			})
			used := func() int64 {
				quota, err := client.CoreV1().ResourceQuotas(pod.Namespace).Get(t.Context(), "quota", metav1.GetOptions{})
				require.NoError(t, err)
				return quota.Status.Used.Name("count/pods", apiresource.DecimalSI).Value()
			}
			plugin, err := resourcequota.NewResourceQuota(nil, 1)
			require.NoError(t, err)
			plugin.SetDrainedNotification(t.Context().Done())
			plugin.SetExternalKubeClientSet(client)
			plugin.SetExternalKubeInformerFactory(informers.NewSharedInformerFactory(client, 0))
			plugin.SetQuotaConfiguration(generic.NewConfiguration(nil, nil))
			require.NoError(t, plugin.ValidateInitialization())

			// The first attempt is charged, and the retry fails. The kind of the charge does not matter.
			admit := func(ctx context.Context, _, _ runtime.Object) error {
				if used() > 0 {
					return tc.err
				}
				return plugin.Validate(ctx, admission.NewAttributesRecord(&v1.Pod{}, nil, v1.SchemeGroupVersion.WithKind("Pod"), pod.Namespace, pod.Name,
					v1.SchemeGroupVersion.WithResource("pods"), "", admission.Create, nil, false, nil), nil)
			}
			store := &genericregistry.Store{
				NewFunc:        func() runtime.Object { return &api.Pod{} },
				KeyFunc:        func(_ context.Context, name string) (string, error) { return name, nil },
				UpdateStrategy: registrypod.Strategy,
				Storage:        genericregistry.DryRunnableStorage{Storage: conflictingStorage{pod: pod}},
			}
			ctx := genericapirequest.WithNamespace(t.Context(), pod.Namespace)
			ctx = genericapirequest.WithRequestInfo(ctx, &genericapirequest.RequestInfo{APIVersion: "v1", Resource: "pods"})
			_, _, err = updateAndChargeOnce(ctx, store, pod.Name, rest.DefaultUpdatedObjectInfo(pod), nil, admit, false, &metav1.UpdateOptions{})

			require.ErrorIs(t, err, tc.err)
			assert.Equal(t, tc.wantUsed, used())
		})
	}
}
