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

package e2e

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	resourcehelper "k8s.io/component-helpers/resource"

	"dynamic-containers/client/e2e/framework"
)

const (
	queued        = "labels: {kueue.x-k8s.io/queue-name: queue}"
	kueuePolicies = "--filename=../../docs/operations/policies/kueue.yaml"
)

// newQueue creates a namespace whose LocalQueue has its own ClusterQueue, with a quota of 50m.
func newQueue(t *testing.T, name string) *fixture {
	f := newControllerFixture(t)
	f.apply(fmt.Sprintf(`{apiVersion: kueue.x-k8s.io/v1beta2, kind: ResourceFlavor, metadata: {name: %[1]s}}
---
{apiVersion: kueue.x-k8s.io/v1beta2, kind: ClusterQueue, metadata: {name: %[1]s}, spec: {namespaceSelector: {},
  resourceGroups: [{coveredResources: [cpu], flavors: [{name: %[1]s, resources: [{name: cpu, nominalQuota: 50m}]}]}]}}
---
{apiVersion: kueue.x-k8s.io/v1beta2, kind: LocalQueue, metadata: {name: %[2]s}, spec: {clusterQueue: %[1]s}}`, f.Namespace, name))
	return f
}

// workload returns a queued object of the kind, with one pod. metadata is added to its template.
func workload(kind, metadata, spec string) string {
	template := "template: {metadata: {labels: {app: a}, " + metadata + "}, spec: " + spec + "}"
	switch kind {
	case "Pod":
		return "{apiVersion: v1, kind: Pod, metadata: {name: a, " + queued + ", " + metadata + "}, spec: " + spec + "}"
	case "Job":
		return "{apiVersion: batch/v1, kind: Job, metadata: {name: a, " + queued + "}, spec: {" + strings.Replace(template, "spec: {", "spec: {restartPolicy: Never, ", 1) + "}}"
	default:
		return "{apiVersion: apps/v1, kind: " + kind + ", metadata: {name: a, " + queued + "}, spec: {selector: {matchLabels: {app: a}}, " + template + "}}"
	}
}

// indexAnnotation makes Kueue label the pods of a StatefulSet when they are created.
const indexAnnotation = "annotations: {kueue.x-k8s.io/pod-group-pod-index-label: apps.kubernetes.io/pod-index}"

func TestControllerKueueDeletesSinglePods(t *testing.T) {
	const rejection = "Kueue deletes .*--allow-pod-deletion"
	addition := []string{"add", "tool", imageFlag}
	for name, test := range map[string]struct {
		queue, manifest string
		// forced is a command without its pod.
		forced []string
	}{
		"Pod":           {"queue", workload("Pod", "", sleepers), addition},
		"Deployment":    {"queue", workload("Deployment", "", sleepers), []string{"remove", "sidecar", "--wait=false"}},
		"default queue": {"default", strings.Replace(workload("Pod", "", sleepers), queued, "labels: {}", 1), addition},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newQueue(t, test.queue)
			f.kubectl("wait", "--for=condition=Active", "localqueue/"+test.queue)
			f.apply(test.manifest)
			pod := &f.readyPods(1)[0]
			f.expectReported(pod, "Kueue")
			f.expectPlugin(125, rejection, "run", pod.Name, imageFlag, "--", "true")
			f.expectPlugin(1, rejection, "add", pod.Name, "tool", imageFlag)
			f.expectPlugin(1, rejection, "remove", pod.Name, "sidecar")
			f.expectPlugin(1, rejection, "swap", pod.Name, "sidecar", "--image="+agnhost)
			f.expectPlugin(1, rejection, "swap", pod.Name, "sidecar", "sidecar-v2")
			f.expectPlugin(1, rejection, "swap", pod.Name, "sidecar", "sidecar-v2", "--in-place")
			f.expectPlugin(0, "No expired containers", "prune", pod.Name)
			f.expectSurvives(*pod)
			f.expectPlugin(0, "", append([]string{test.forced[0], pod.Name, "--allow-pod-deletion"}, test.forced[1:]...)...)
			f.Eventually("the deletion of the pod", func() bool { return f.isDeleted(pod) })
		})
	}
}

func TestControllerKueueStatefulSet(t *testing.T) {
	for name, metadata := range map[string]string{"fix from the error": "", "annotation in the template": indexAnnotation} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newQueue(t, "queue")
			f.apply(workload("StatefulSet", metadata, sleepers))
			pod := &f.readyPods(1)[0]
			if metadata == "" {
				_, stderr, _ := f.plugin("", "add", pod.Name, "tool", imageFlag, "--readiness-exempt")
				fix := regexp.MustCompile(`run: kubectl (label .*) \(pods/dynamic`).FindStringSubmatch(stderr)
				if fix == nil {
					t.Fatalf("the error has no command: %s", stderr)
				}
				f.kubectl(strings.Fields(fix[1])...)
			}
			f.expectPlugin(0, "hello", "run", pod.Name, imageFlag, "--", "echo", "hello")
			f.expectPlugin(0, "", "swap", pod.Name, "sidecar", "sidecar-v2")
			f.expectPlugin(0, "", "swap", pod.Name, "sidecar-v2", "--image="+agnhost)
			f.expectSurvives(*pod)
		})
	}
}

func TestControllerKueueJob(t *testing.T) {
	t.Parallel()
	f := newQueue(t, "queue")
	f.apply(workload("Job", "", sleepers))
	pod := &f.readyPods(1)[0]
	f.expectPlugin(0, "hello", "run", pod.Name, imageFlag, "--", "echo", "hello")
	f.expectPlugin(1, "Kueue evicts .*--allow-pod-deletion", "add", pod.Name, "tool", imageFlag, "--readiness-exempt")
	// Without the policies, the pod can exceed the quota.
	f.expectPlugin(0, "added", "add", pod.Name, "tool", imageFlag, "--allow-pod-deletion", "--requests=cpu=100m", "--wait", "--", "sleep", "3600")
	f.expectSurvives(*pod)
	if got := resourcehelper.PodRequests(f.Get(pod), resourcehelper.PodResourcesOptions{})[v1.ResourceCPU]; !got.Equal(resource.MustParse("150m")) {
		t.Errorf("the pod requests %v, want 150m", &got)
	}
}

// TestControllerKueuePolicies does not run in parallel, because the policies cover the cluster.
func TestControllerKueuePolicies(t *testing.T) {
	const more, frozen, deletes = "requests cannot increase", "of a queued pod cannot be changed", "Kueue would delete"
	const tool = `"containers": [{"name": "tool", "image": "a", "resources": {"requests": {"cpu": "%s"}}}]`
	add := func(cpu string) string { return `{"spec": {` + fmt.Sprintf(tool, cpu) + `}}` }
	withSpec := func(fields string) string { return strings.Replace(sleepers, "{", "{"+fields+", ", 1) }
	replace := func(cpu string) string {
		return strings.Replace(add(cpu), "[", `[{"name": "main", "$patch": "delete"}, `, 1)
	}
	common := map[string]string{
		`{"metadata": {"labels": {"app": null}}}`: frozen,
		`{"metadata": {"ownerReferences": null}}`: frozen,
		add("0"):       "",
		add("1m"):      more,
		replace("50m"): "",
		replace("51m"): more,
		`{"spec": {"containers": [{"name": "main", "resources": {"requests": {"cpu": "51m"}}}]}}`:                      more,
		`{"spec": {"containers": [{"name": "tool", "image": "a", "resources": {"limits": {"cpu": "1m"}}}]}}`:           more,
		`{"spec": {"containers": [{"name": "tool", "image": "a", "resources": {"requests": {"memory": "1Mi"}}}]}}`:     more,
		`{"spec": {"resources": {"requests": {"cpu": "1"}}}}`:                                                          more,
		`{"metadata": {"labels": {"kueue.x-k8s.io/podset": null}}}`:                                                    frozen,
		`{"metadata": {"annotations": {"kueue.x-k8s.io/pod-group-total-count": "9", "kueue.x-k8s.io/workload": "x"}}}`: frozen,
	}
	admin := newControllerFixture(t)
	admin.kubectl("apply", kueuePolicies)
	defer admin.kubectl("delete", kueuePolicies)
	for name, test := range map[string]struct {
		manifest string
		// denials has the expected error for each patch, or "".
		denials map[string]string
	}{
		"Job":         {workload("Job", "", sleepers), common},
		"StatefulSet": {workload("StatefulSet", indexAnnotation, sleepers), common},
		"pod-level requests": {workload("Job", "", strings.Replace(withSpec("resources: {requests: {cpu: 50m}}"), "cpu: 50m}}}", "cpu: 20m}}}", 1)), map[string]string{
			add("30m"): "",
			add("31m"): "must be greater than or equal to aggregate container requests",
			`{"spec": {"resources": {"requests": {"cpu": "51m"}}}}`: more,
		}},
		"native sidecar": {workload("Job", "", withSpec(`initContainers: [{name: native, restartPolicy: Always, image: "`+framework.Pause+`"}]`)), map[string]string{
			`{"spec": {"initContainers": [{"name": "native", "resources": {"requests": {"cpu": "1m"}}}]}}`: more,
		}},
		"Pod": {workload("Pod", "", sleepers), map[string]string{
			add("0"): deletes,
			`{"spec": {"containers": [{"name": "sidecar", "image": "b"}]}}`:                 deletes,
			`{"metadata": {"labels": {"kueue.x-k8s.io/managed": null}}}`:                    frozen,
			`{"metadata": {"annotations": {"expiry.dynamic-containers/sidecar": "never"}}}`: "",
		}},
		"not queued": {strings.Replace(workload("Pod", "", sleepers), queued, "labels: {}", 1), map[string]string{
			add("1"): "",
			`{"metadata": {"labels": {"kueue.x-k8s.io/managed": "true"}}}`:              frozen,
			`{"metadata": {"annotations": {"kueue.x-k8s.io/pod-group-name": "other"}}}`: frozen,
		}},
	} {
		t.Run(name, func(t *testing.T) {
			f := newQueue(t, "queue")
			f.apply(test.manifest)
			pod := &f.readyPods(1)[0]
			for patch, want := range test.denials {
				_, err := f.Pods.Patch(t.Context(), pod.Name, types.StrategicMergePatchType, []byte(patch), metav1.PatchOptions{DryRun: []string{metav1.DryRunAll}}, "dynamic")
				if want == "" && err != nil {
					t.Errorf("%s: got error %v, want none", patch, err)
				}
				if want != "" && (err == nil || !strings.Contains(err.Error(), want)) {
					t.Errorf("%s: got error %v, want %q", patch, err, want)
				}
			}
		})
	}
	t.Run("waiting for quota", func(t *testing.T) {
		f := newQueue(t, "queue")
		f.apply(workload("Pod", "", strings.Replace(sleepers, "50m", "51m", 1)))
		_, err := f.Pods.Patch(t.Context(), "a", types.StrategicMergePatchType, []byte(`{"spec": {"schedulingGates": null}}`), metav1.PatchOptions{}, "dynamic")
		if err == nil || !strings.Contains(err.Error(), "has scheduling gates") {
			t.Errorf("got error %v, want a denial", err)
		}
	})
}
