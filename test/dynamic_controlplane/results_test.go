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

package dynamiccontrolplane

import (
	"context"
	"encoding/json"
	"fmt"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apiserver/pkg/admission"
	"k8s.io/apiserver/pkg/admission/plugin/resourcequota"
	"k8s.io/apiserver/pkg/endpoints/request"
	"k8s.io/apiserver/pkg/registry/rest"
	api "k8s.io/kubernetes/pkg/apis/core"
	_ "k8s.io/kubernetes/pkg/apis/core/install"
	apiv1 "k8s.io/kubernetes/pkg/apis/core/v1"
	quotacore "k8s.io/kubernetes/pkg/quota/v1/evaluator/core"
	quotainstall "k8s.io/kubernetes/pkg/quota/v1/install"
	registrypod "k8s.io/kubernetes/pkg/registry/core/pod"
	schedulerframework "k8s.io/kubernetes/pkg/scheduler/framework"
	"k8s.io/utils/clock"
)

var (
	podsResource = v1.SchemeGroupVersion.WithResource("pods")
	podEvaluator = quotacore.NewPodEvaluator(nil, clock.RealClock{})
	strategies   = map[string]rest.RESTUpdateStrategy{
		"":       registrypod.Strategy,
		"status": registrypod.StatusStrategy,
		"resize": registrypod.ResizeStrategy,
	}
)

// results has each decision of the control plane about an update, by name.
type results map[string]string

// evaluate passes an update through the control plane. The stored pod is nil if the update is
// invalid. Quota's decision is only a result, so a history also continues after a denial.
func evaluate(subresource string, old, requested *v1.Pod) (stored *v1.Pod, _ results) {
	pod := decode(requested)
	if err := rest.BeforeUpdate(strategies[subresource], requestContext("update", subresource), pod, decode(old)); err != nil {
		return nil, results{"validation": err.Error()}
	}
	stored = encode(pod)
	usage, err := podEvaluator.Usage(stored)
	must(err)
	attributes := admission.NewAttributesRecord(pod, decode(old), v1.SchemeGroupVersion.WithKind("Pod"),
		pod.Namespace, pod.Name, podsResource, subresource, admission.Update, nil, false, nil)
	return stored, results{
		"validation":                       "",
		"the stored pod":                   toJSON(stored),
		"quota's charge":                   toJSON(usage),
		"admission by a full CPU quota":    admit(attributes, v1.ResourceCPU, "0"),
		"admission by a full memory quota": admit(attributes, v1.ResourceMemory, "0"),
		"admission by a large quota":       admit(attributes, v1.ResourceMemory, "1Ti"),
		"admission by a scoped quota":      admit(attributes, v1.ResourceMemory, "1Ti", v1.ResourceQuotaScopeTerminating),
		"the quota controller's trigger":   fmt.Sprint(quotainstall.DefaultUpdateFilter()(podsResource, old, stored)),
		"the scheduler's request":          toJSON((&schedulerframework.PodInfo{Pod: stored}).CalculateResource()),
		"the scheduler's trigger":          toJSON(schedulerframework.PodSchedulingPropertiesChange(stored, old, false)),
	}
}

// admit returns the denial, or the usage that the update adds to a quota for requests and limits.
func admit(attributes admission.Attributes, name v1.ResourceName, available string, scopes ...v1.ResourceQuotaScope) string {
	list := func(amount string) v1.ResourceList {
		return v1.ResourceList{"requests." + name: resource.MustParse(amount), "limits." + name: resource.MustParse(amount)}
	}
	quotas, err := resourcequota.CheckRequest([]v1.ResourceQuota{{
		ObjectMeta: metav1.ObjectMeta{Name: "quota"},
		Spec:       v1.ResourceQuotaSpec{Scopes: scopes},
		Status:     v1.ResourceQuotaStatus{Hard: list(available), Used: list("0")},
	}}, attributes, podEvaluator, nil)
	if err != nil {
		return err.Error()
	}
	return "admitted: " + toJSON(quotas[0].Status.Used)
}

func requestContext(verb, subresource string) context.Context {
	return request.WithRequestInfo(request.NewDefaultContext(), &request.RequestInfo{
		IsResourceRequest: true, Verb: verb, APIVersion: "v1", Resource: "pods", Subresource: subresource,
	})
}

// decode returns a copy of the pod, as the API server would get it from a request or from etcd.
func decode(pod *v1.Pod) *api.Pod {
	pod = serialized(pod)
	apiv1.SetObjectDefaults_Pod(pod)
	internal := &api.Pod{}
	must(apiv1.Convert_v1_Pod_To_core_Pod(pod, internal, nil))
	return internal
}

func encode(internal *api.Pod) *v1.Pod {
	pod := &v1.Pod{}
	must(apiv1.Convert_core_Pod_To_v1_Pod(internal, pod, nil))
	return serialized(pod)
}

// serialized returns a copy in which empty maps are nil, as they are after the transfer between the
// two builds. The resource helpers distinguish those.
func serialized(pod *v1.Pod) *v1.Pod {
	data, err := pod.Marshal()
	must(err)
	result := &v1.Pod{}
	must(result.Unmarshal(data))
	return result
}

func toJSON(value any) string {
	data, err := json.MarshalIndent(value, "", " ")
	must(err)
	return string(data)
}
