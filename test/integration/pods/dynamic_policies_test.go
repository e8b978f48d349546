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
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	admissionregistrationv1 "k8s.io/api/admissionregistration/v1"
	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/yaml"
	"k8s.io/client-go/kubernetes/scheme"
	featurestesting "k8s.io/kubernetes/pkg/features/testing"
	"k8s.io/kubernetes/test/integration/framework"
)

// readPolicy returns the policy and the binding that are defined in a file.
func readPolicy(t *testing.T, path string) []runtime.Object {
	t.Helper()
	file, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	var objects []runtime.Object
	for reader := yaml.NewYAMLReader(bufio.NewReader(file)); ; {
		document, err := reader.Read()
		if errors.Is(err, io.EOF) {
			return objects
		}
		if err != nil {
			t.Fatal(err)
		}
		object, _, err := scheme.Codecs.UniversalDeserializer().Decode(document, nil, nil)
		if err != nil {
			t.Fatalf("%s: %v", path, err)
		}
		objects = append(objects, object)
	}
}

// findSamplePolicies returns the directory of the sample policies, which is outside the Kubernetes
// tree. In an exported fork, it skips the test unless SAMPLE_POLICIES names that directory.
func findSamplePolicies(t *testing.T) string {
	if dir := os.Getenv("SAMPLE_POLICIES"); dir != "" {
		return dir
	}
	const dir = "../../../../../docs/operations/policies"
	if _, err := os.Stat(dir); err != nil {
		t.Skipf("set SAMPLE_POLICIES to docs/operations/policies of the Dynamic Containers repository: %v", err)
	}
	return dir
}

// Each sample policy denies and allows the requests that it documents.
func TestDynamicPolicies(t *testing.T) {
	samplePolicies := findSamplePolicies(t)
	featurestesting.SetDynamicVolumesDuringTest(t, true)
	client, _ := startDynamicServer(t, true)
	ns := framework.CreateNamespaceOrDie(client, "dynamic-policies", t)
	defer framework.DeleteNamespaceOrDie(client, ns, t)

	// patch sends a patch as a dry run, and returns the error.
	patch := func(t *testing.T, pod *v1.Pod, subresource, body string) error {
		var subresources []string
		if subresource != "" {
			subresources = append(subresources, subresource)
		}
		_, err := patchPod(t, client, pod, body, dryRun, subresources...)
		return err
	}
	type request struct{ name, subresource, patch string }
	addW := func(image string) request {
		return request{"add a container with image " + image, "dynamic", fmt.Sprintf(`{"spec":{"containers":[{"name":"w","image":%q}]}}`, image)}
	}
	addTemporary := func(value string) request {
		return request{"add a container that is " + value, "dynamic", fmt.Sprintf(
			`{"spec":{"containers":[{"name":"w","image":"registry.k8s.io/image","env":[{"name":"A"},{"name":"DYNAMIC_CONTAINER_TEMPORARY","value":%q}]}]}}`, value)}
	}
	attached, logged := addTemporary("attached"), addTemporary("logged")
	discard := request{"remove and discard", "dynamic", `{"metadata":{"annotations":{"discard.dynamic-containers/b":"true"}},"spec":{"containers":[{"name":"b","$patch":"delete"}]}}`}
	remove := func(name string) request {
		return request{"remove " + name, "dynamic", fmt.Sprintf(`{"spec":{"containers":[{"name":%q,"$patch":"delete"}]}}`, name)}
	}
	setImage := func(subresource, name, image string) request {
		return request{"change the image of " + name + " through pods/" + subresource, subresource, fmt.Sprintf(`{"spec":{"containers":[{"name":%q,"image":%q}]}}`, name, image)}
	}
	debug := func(image string) request {
		return request{"add a debug container with image " + image, "ephemeralcontainers", fmt.Sprintf(`{"spec":{"ephemeralContainers":[{"name":"debug","image":%q}]}}`, image)}
	}
	label := func(subresource, value string) request {
		return request{"label the pod " + value + " through pods/" + subresource, subresource, fmt.Sprintf(`{"metadata":{"labels":{"example.com/dynamic-containers":%q}}}`, value)}
	}
	setMetadata := func(subresource, fields string) request {
		return request{"set " + fields + " through pods/" + subresource, subresource, `{"metadata":{` + fields + `}}`}
	}
	bring := func(source string) request {
		return request{"add a volume with " + source, "dynamic", addVolume(source)}
	}

	tests := map[string]struct {
		pod func(*v1.Pod)
		// earlier is sent before the policy exists.
		earlier *request
		// earlierApply is applied to pods/dynamic before the policy exists. %s is the pod's name.
		earlierApply string
		denied       []request
		allowed      []request
		message      string
		// exempt modifies a pod so that the policy allows all of the denied requests.
		exempt func(*v1.Pod)
	}{
		"deny-discarding.yaml": {
			earlier: &request{"add an attached container", "dynamic", strings.Replace(attached.patch, `"name":"w"`, `"name":"earlier"`, 1)},
			denied:  []request{discard, attached},
			allowed: []request{addW("image"), logged, remove("b"), remove("earlier"), setMetadata("dynamic", `"annotations":{"expiry.dynamic-containers/earlier":"x"}`)},
			message: "containers cannot be discarded",
		},
		"disable-dynamic-containers.yaml": {
			denied:  []request{addW("image"), attached, logged, remove("b")},
			allowed: []request{setImage("dynamic", "a", "other"), setImage("", "a", "other"), debug("image")},
			message: "Dynamic Containers are disabled: adding or removing main containers is not allowed.",
		},
		"pod-intent-immutable.yaml": {
			denied: []request{addW("image"), remove("b"), setImage("dynamic", "a", "other"), setImage("", "a", "other"), debug("image")},
			allowed: []request{
				{"label the pod", "", `{"metadata":{"labels":{"some":"label"}}}`},
				{"tolerate", "dynamic", `{"spec":{"tolerations":[{"key":"new","operator":"Exists"}]}}`},
			},
			message: "immutable",
		},
		"allowed-images.yaml": {
			denied:  []request{addW("example.com/image"), addW("image"), setImage("dynamic", "a", "example.com/image"), setImage("", "a", "example.com/image"), debug("example.com/image"), bring(`"image":{"reference":"example.com/image"}`)},
			allowed: []request{addW("registry.example.com/image"), addW("registry.k8s.io/pause:3.10"), attached, logged, remove("b"), setImage("dynamic", "a", "registry.example.com/image"), debug("registry.k8s.io/image"), bring(`"image":{"reference":"registry.k8s.io/image"}`)},
			message: "container images must come from an allowed registry: ",
		},
		"immutable-metadata.yaml": {
			pod: func(pod *v1.Pod) {
				pod.Labels = map[string]string{"tier": "restricted"}
				pod.Annotations = map[string]string{"owner": "a", v1.DeprecatedAppArmorBetaContainerAnnotationKeyPrefix + "b": "runtime/default"}
			},
			// The removal of x changes the entry that claims the label.
			earlierApply: `metadata: {name: %s, labels: {tier: restricted}, annotations: {readiness-exempt.dynamic-containers/x: "true"}}, spec: {containers: [{name: x, image: image}]}`,
			denied: []request{
				setMetadata("dynamic", `"labels":{"tier":null}`), setMetadata("dynamic", `"labels":{"exempt":"true"}`),
				setMetadata("dynamic", `"annotations":{"owner":null}`), setMetadata("dynamic", `"annotations":{"exempt":"true"}`),
				setMetadata("dynamic", `"annotations":{"kubernetes.io/limit-ranger-x":"true"}`), setMetadata("dynamic", `"generateName":"other-"`),
				setMetadata("dynamic", `"finalizers":["example.com/block"]`),
				setMetadata("dynamic", `"ownerReferences":[{"apiVersion":"v1","kind":"Pod","name":"other","uid":"1"}]`),
			},
			allowed: []request{addW("image"), remove("b"), remove("x"), setMetadata("dynamic", `"annotations":{"expiry.dynamic-containers/w":"x","readiness-exempt.dynamic-containers/w":"true"}`),
				discard, attached, logged, setMetadata("", `"labels":{"tier":null}`)},
			message: "cannot be changed through pods/dynamic",
		},
		// hack/testing/controllers.sh tests both policies of this file with Kueue itself.
		"kueue.yaml": {
			pod:     func(pod *v1.Pod) { pod.Labels = map[string]string{"kueue.x-k8s.io/managed": "true"} },
			denied:  []request{addW("image"), attached, logged, remove("b"), setImage("dynamic", "a", "other")},
			allowed: []request{setMetadata("dynamic", `"annotations":{"owner":"a"}`), debug("image")},
			message: "Kueue would delete the pod",
			exempt: func(pod *v1.Pod) {
				pod.Labels = map[string]string{"kueue.x-k8s.io/managed": "true", "kueue.x-k8s.io/pod-group-name": "group"}
			},
		},
		"labeled-pods-only.yaml": {
			denied: []request{addW("image"), attached, logged, remove("b"), bring(`"emptyDir":{}`), label("dynamic", "allowed"),
				{"label the pod and add a container", "dynamic", `{"metadata":{"labels":{"example.com/dynamic-containers":"allowed"}},"spec":{"containers":[{"name":"w","image":"image"}]}}`}},
			allowed: []request{label("", "allowed"), setImage("dynamic", "a", "other")},
			message: "example.com/dynamic-containers",
			exempt:  func(pod *v1.Pod) { pod.Labels = map[string]string{"example.com/dynamic-containers": "allowed"} },
		},
	}
	files, err := os.ReadDir(samplePolicies)
	if err != nil {
		t.Fatal(err)
	}
	// TestRecommendedSetup covers these files.
	files = slices.DeleteFunc(files, func(file os.DirEntry) bool {
		return file.Name() == "kustomization.yaml" || strings.HasPrefix(file.Name(), "untrusted-")
	})
	for _, file := range files {
		t.Run(file.Name(), func(t *testing.T) {
			tc, found := tests[file.Name()]
			if !found {
				t.Fatalf("this policy has no test case")
			}
			change := func(*v1.Pod) {}
			if tc.pod != nil {
				change = tc.pod
			}
			pod := createRunningPodWith(t, client, ns.Name, dynamicNode, change)
			reportResources(t, client, ns.Name)
			if r := tc.earlier; r != nil {
				if _, err := patchPod(t, client, pod, r.patch, metav1.PatchOptions{}, r.subresource); err != nil {
					t.Fatalf("%s: %v", r.name, err)
				}
			}
			if tc.earlierApply != "" {
				body := fmt.Appendf(nil, "{apiVersion: v1, kind: Pod, "+tc.earlierApply+"}", pod.Name)
				if _, err := client.CoreV1().Pods(ns.Name).Patch(t.Context(), pod.Name, types.ApplyYAMLPatchType, body, metav1.PatchOptions{FieldManager: "earlier"}, "dynamic"); err != nil {
					t.Fatal(err)
				}
			}
			for _, r := range append(append([]request{}, tc.denied...), tc.allowed...) {
				if err := patch(t, pod, r.subresource, r.patch); err != nil {
					t.Fatalf("%s: denied even without the policy: %v", r.name, err)
				}
			}

			objects := readPolicy(t, filepath.Join(samplePolicies, file.Name()))
			replaceObjects(t, client, objects)
			defer func() {
				deleteObjects(t, client, objects)
				waitFor(t, func() error { return patch(t, pod, tc.denied[0].subresource, tc.denied[0].patch) })
			}()
			waitFor(t, func() error {
				if err := patch(t, pod, tc.denied[0].subresource, tc.denied[0].patch); err == nil {
					return fmt.Errorf("%s: not denied", tc.denied[0].name)
				}
				return nil
			})
			policy := objects[0].(*admissionregistrationv1.ValidatingAdmissionPolicy)
			expectDenied := func(pod *v1.Pod, requests []request) {
				for _, r := range requests {
					err := patch(t, pod, r.subresource, r.patch)
					if err == nil || !strings.Contains(err.Error(), fmt.Sprintf("ValidatingAdmissionPolicy '%s'", policy.Name)) || !strings.Contains(err.Error(), tc.message) {
						t.Errorf("%s: want a denial containing %q, got: %v", r.name, tc.message, err)
					}
				}
			}
			expectDenied(pod, tc.denied)
			for _, r := range tc.allowed {
				if err := patch(t, pod, r.subresource, r.patch); err != nil {
					t.Errorf("%s: %v", r.name, err)
				}
			}
			if tc.exempt != nil {
				pod := createRunningPodWith(t, client, ns.Name, dynamicNode, tc.exempt)
				reportResources(t, client, ns.Name)
				for _, r := range tc.denied {
					if err := patch(t, pod, r.subresource, r.patch); err != nil {
						t.Errorf("%s on an exempt pod: %v", r.name, err)
					}
				}
			}
		})
	}
	if len(files) != len(tests) {
		t.Errorf("got %d policies but %d test cases", len(files), len(tests))
	}
}
