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
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/google/go-cmp/cmp"

	admissionv1 "k8s.io/api/admission/v1"
	admissionregistrationv1 "k8s.io/api/admissionregistration/v1"
	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	clientset "k8s.io/client-go/kubernetes"
	"k8s.io/kubernetes/test/integration/framework"
)

const (
	createEquivalentFlag = "--enable-create-equivalent-admission"
	// appendContainerW specifies the order. Otherwise, a mutator for pods/dynamic would see w first.
	appendContainerW = `{"spec":{"$setElementOrder/containers":[{"name":"a"},{"name":"b"},{"name":"w"}],"containers":[{"name":"w","image":"image"}]}}`
)

var (
	updatePods = ruleFor("pods", admissionregistrationv1.Update)
	anyWrite   = ruleFor("pods/*", admissionregistrationv1.Create, admissionregistrationv1.Update)
)

// fakeEngine is a webhook that logs its requests.
type fakeEngine struct {
	mu       sync.Mutex
	requests []*admissionv1.AdmissionRequest
}

// startFakeEngine creates a namespace with a running pod, and then registers a webhook for that
// namespace. respond can change the response, which allows the request by default.
func startFakeEngine(t testing.TB, client clientset.Interface, kind string, rules []admissionregistrationv1.RuleWithOperations, changePod func(*v1.Pod),
	respond func(*admissionv1.AdmissionRequest, *v1.Pod, *admissionv1.AdmissionResponse)) (*fakeEngine, *v1.Pod) {
	t.Helper()
	ns, err := client.CoreV1().Namespaces().Create(t.Context(), &v1.Namespace{ObjectMeta: metav1.ObjectMeta{GenerateName: "engine-"}}, metav1.CreateOptions{})
	if err != nil {
		t.Fatal(err)
	}
	pod := createRunningPodWith(t, client, ns.Name, dynamicNode, changePod)
	engine := &fakeEngine{}
	url := serveWebhook(t, func(review *admissionv1.AdmissionReview) {
		engine.mu.Lock()
		defer engine.mu.Unlock()
		engine.requests = append(engine.requests, review.Request)
		review.Response = &admissionv1.AdmissionResponse{UID: review.Request.UID, Allowed: true}
		respond(review.Request, podOf(t, review.Request), review.Response)
	})
	replaceObjects(t, client, interceptor{kind: kind, name: ns.Name, webhookURL: url, namespaced: true, rules: rules}.objects())
	waitFor(t, func() error {
		if _, err := patchPod(t, client, pod, appendContainerW, dryRun, "dynamic"); len(engine.take()) == 0 {
			return fmt.Errorf("the webhook was not called, and the request returned: %w", err)
		}
		return nil
	})
	return engine, pod
}

func podOf(t testing.TB, request *admissionv1.AdmissionRequest) *v1.Pod {
	pod := &v1.Pod{}
	if err := json.Unmarshal(request.Object.Raw, pod); err != nil {
		t.Error(err)
	}
	return pod
}

// take returns and clears the logged requests.
func (e *fakeEngine) take() (requests []*admissionv1.AdmissionRequest) {
	e.mu.Lock()
	defer e.mu.Unlock()
	requests, e.requests = e.requests, nil
	return requests
}

func allow(*admissionv1.AdmissionRequest, *v1.Pod, *admissionv1.AdmissionResponse) {}

func expectError(t *testing.T, err error, want string) {
	t.Helper()
	if want == "" && err != nil || want != "" && (err == nil || !strings.Contains(err.Error(), want)) {
		t.Fatalf("got error %v, want %q", err, want)
	}
}

func TestCreateEquivalentAdmission(t *testing.T) {
	auditLog := filepath.Join(t.TempDir(), "audit.log")
	client, _ := startDynamicServer(t, true, createEquivalentFlag, "--audit-policy-file=testdata/audit-policy.yaml", "--audit-log-path="+auditLog, "--audit-log-mode=blocking")
	for name, test := range map[string]func(*testing.T, clientset.Interface){
		"requests":     testEquivalentRequests,
		"validation":   testEquivalentValidation,
		"mutation":     testEquivalentMutation,
		"reinvocation": testEquivalentReinvocation,
		"policies":     testEquivalentPolicies,
		"reinjection":  testEquivalentReinjection,
	} {
		t.Run(name, func(t *testing.T) { test(t, client) })
	}

	t.Run("audit annotations", func(t *testing.T) {
		_, pod := startFakeEngine(t, client, "ValidatingWebhookConfiguration", []admissionregistrationv1.RuleWithOperations{anyWrite}, func(*v1.Pod) {},
			func(request *admissionv1.AdmissionRequest, _ *v1.Pod, response *admissionv1.AdmissionResponse) {
				response.AuditAnnotations = map[string]string{"saw": string(request.Operation) + "/" + request.SubResource}
			})
		_, err := patchPod(t, client, pod, appendContainerW, dryRun, "dynamic")
		expectError(t, err, "")
		waitFor(t, func() error {
			log, err := os.ReadFile(auditLog)
			for prefix, value := range map[string]string{"": "UPDATE/dynamic", "as-create.": "CREATE/", "as-update.": "UPDATE/", "as-resize.": "UPDATE/resize"} {
				if want := fmt.Sprintf(`"%sinterceptor.example.com/saw":%q`, prefix, value); !strings.Contains(string(log), want) {
					return fmt.Errorf("the audit log lacks %s: %w", want, err)
				}
			}
			return nil
		})
	})
}

func testEquivalentRequests(t *testing.T, client clientset.Interface) {
	for _, kind := range []string{"ValidatingWebhookConfiguration", "MutatingWebhookConfiguration"} {
		engine, pod := startFakeEngine(t, client, kind, []admissionregistrationv1.RuleWithOperations{anyWrite}, func(*v1.Pod) {}, allow)
		pod, err := patchPod(t, client, pod, `{"spec":{"ephemeralContainers":[{"name":"debug","image":"image"}]}}`, metav1.PatchOptions{}, "ephemeralcontainers")
		expectError(t, err, "")
		user := engine.take()[0].UserInfo.Username
		updates := []string{"UPDATE/dynamic", "UPDATE/", "UPDATE/resize"}
		for _, tc := range []struct {
			patch string
			want  []string
		}{
			{appendContainerW, slices.Insert(slices.Clone(updates), 1, "CREATE/")},
			{removeContainerB, updates},
			{`{"spec":{"containers":[{"name":"a","image":"other"}]}}`, updates},
		} {
			stored, err := patchPod(t, client, pod, tc.patch, metav1.PatchOptions{}, "dynamic")
			expectError(t, err, "")
			var got []string
			// The API server repeats admission if its cache was stale.
			requests := engine.take()
			for _, request := range requests[max(len(requests)-len(tc.want), 0):] {
				got = append(got, string(request.Operation)+"/"+request.SubResource)
				isCreate := request.Operation == admissionv1.Create
				object := podOf(t, request)
				if *request.DryRun || (request.OldObject.Raw == nil) != isCreate || request.UserInfo.Username != user ||
					request.RequestSubResource != request.SubResource || !slices.Equal(containerNames(object), containerNames(stored)) {
					t.Errorf("%s: unexpected request: %+v", kind, request)
				}
				if !isCreate {
					continue
				}
				want := &v1.Pod{TypeMeta: object.TypeMeta, ObjectMeta: metav1.ObjectMeta{Name: pod.Name, GenerateName: pod.GenerateName, Namespace: pod.Namespace}, Spec: stored.Spec}
				want.Spec.NodeName = ""
				want.Spec.EphemeralContainers = nil
				if kind == "MutatingWebhookConfiguration" {
					want.Name = ""
				} else {
					want.UID = pod.UID
					want.Generation = 1
					want.CreationTimestamp = object.CreationTimestamp
					want.Status = v1.PodStatus{Phase: v1.PodPending, QOSClass: v1.PodQOSBestEffort}
				}
				if diff := cmp.Diff(want, object); diff != "" || !strings.Contains(string(request.Options.Raw), `"kind":"CreateOptions"`) {
					t.Errorf("%s: unexpected CREATE with options %s (-want +got):\n%s", kind, request.Options.Raw, diff)
				}
			}
			if diff := cmp.Diff(tc.want, got); diff != "" {
				t.Errorf("%s: unexpected requests for %s (-want +got):\n%s", kind, tc.patch, diff)
			}
		}
	}
}

func testEquivalentValidation(t *testing.T, client clientset.Interface) {
	const addForbidden = `{"spec":{"containers":[{"name":"w","image":"forbidden"}]}}`
	// denyOn denies a forbidden image, but only in one type of request.
	denyOn := func(only string) func(*admissionv1.AdmissionRequest, *v1.Pod, *admissionv1.AdmissionResponse) {
		return func(request *admissionv1.AdmissionRequest, pod *v1.Pod, response *admissionv1.AdmissionResponse) {
			if string(request.Operation)+"/"+request.SubResource == only && pod.Labels["exempt"] == "" &&
				slices.ContainsFunc(pod.Spec.Containers, func(c v1.Container) bool { return c.Image == "forbidden" }) {
				response.Allowed = false
				response.Result = &metav1.Status{Message: "forbidden image"}
			}
		}
	}
	for name, tc := range map[string]struct {
		rule           admissionregistrationv1.RuleWithOperations
		only, imageOfA string
		patch, wantErr string
	}{
		"compliant addition":        {createPods, "CREATE/", "image", appendContainerW, ""},
		"forbidden addition":        {createPods, "CREATE/", "image", addForbidden, "forbidden image (pods/dynamic was evaluated as CREATE of the resulting pod)"},
		"webhook that skips UPDATE": {anyWrite, "CREATE/", "image", addForbidden, "forbidden image"},
		"forbidden image update":    {updatePods, "UPDATE/", "image", `{"spec":{"containers":[{"name":"a","image":"forbidden"}]}}`, "forbidden image"},
		"resize webhook":            {ruleFor("pods/resize", admissionregistrationv1.Update), "UPDATE/resize", "image", addForbidden, "forbidden image"},
		"pods/dynamic webhook":      {updateDynamic, "UPDATE/dynamic", "image", addForbidden, "forbidden image"},
		"addition to an older pod":  {createPods, "CREATE/", "forbidden", appendContainerW, "forbidden image"},
		"removal from an older pod": {createPods, "CREATE/", "forbidden", removeContainerB, ""},
		"exemption in the same request": {createPods, "CREATE/", "image",
			`{"metadata":{"labels":{"exempt":"true"}},"spec":{"containers":[{"name":"w","image":"forbidden"}]}}`, "with its old labels"},
	} {
		t.Run(name, func(t *testing.T) {
			_, pod := startFakeEngine(t, client, "ValidatingWebhookConfiguration", []admissionregistrationv1.RuleWithOperations{tc.rule},
				func(pod *v1.Pod) { pod.Spec.Containers[0].Image = tc.imageOfA }, denyOn(tc.only))
			_, err := patchPod(t, client, pod, tc.patch, metav1.PatchOptions{}, "dynamic")
			expectError(t, err, tc.wantErr)
		})
	}
}

func testEquivalentMutation(t *testing.T, client clientset.Interface) {
	add := func(path, value string) string { return fmt.Sprintf(`{"op":"add","path":%q,"value":%s}`, path, value) }
	// The pod has the containers a and b, and the volume "existing". The added container is third.
	var (
		mutateAll        = add("/spec/containers/0/workingDir", `"/mutated"`) + "," + add("/spec/containers/2/workingDir", `"/mutated"`)
		injectSidecar    = add("/spec/containers/0", `{"name":"sidecar","image":"image"}`)
		injectVolume     = add("/spec/volumes/-", `{"name":"injected","emptyDir":{}}`)
		injectAnnotation = add("/metadata/annotations", `{"injected":"true"}`)
		injectLabel      = add("/metadata/labels", `{"injected":"true"}`)
	)
	mount := func(name string) string {
		return add("/spec/containers/2/volumeMounts", fmt.Sprintf(`[{"name":%q,"mountPath":"/mnt"}]`, name))
	}
	for name, tc := range map[string]struct {
		rule      admissionregistrationv1.RuleWithOperations
		mutations []string
		// want applies the expected mutation to the added container.
		want    func(*v1.Container)
		wantErr string
	}{
		"only the added container changes": {rule: createPods, mutations: []string{mutateAll, injectSidecar, injectVolume, injectAnnotation, add("/spec/nodeSelector", `{"a":"b"}`)},
			want: func(w *v1.Container) { w.WorkingDir = "/mutated" }},
		"sidecar is injected again": {rule: createPods, mutations: []string{add("/spec/containers/0", `{"name":"b","image":"other"}`)}},
		"volume is injected again": {rule: createPods, mutations: []string{add("/spec/volumes/-", `{"name":"existing","emptyDir":{}}`), mount("existing")},
			want: func(w *v1.Container) { w.VolumeMounts = []v1.VolumeMount{{Name: "existing", MountPath: "/mnt"}} }},
		"injected volume":  {rule: createPods, mutations: []string{injectVolume, mount("injected")}, wantErr: `"w" depends on a change to spec.volumes[injected] that webhook "interceptor.example.com" makes`},
		"changed volume":   {rule: createPods, mutations: []string{add("/spec/volumes/0/emptyDir/medium", `"Memory"`), mount("existing")}, wantErr: "spec.volumes[existing]"},
		"security context": {rule: createPods, mutations: []string{add("/spec/securityContext/runAsUser", "1")}, wantErr: "spec.securityContext"},
		"runtime class":    {rule: createPods, mutations: []string{add("/spec/runtimeClassName", `"gvisor"`)}, wantErr: "spec.runtimeClassName"},
		"pull secret":      {rule: createPods, mutations: []string{add("/spec/imagePullSecrets", `[{"name":"mirror"}]`)}, wantErr: "spec.imagePullSecrets"},
		"AppArmor annotation": {rule: createPods, mutations: []string{add("/metadata/annotations", `{"container.apparmor.security.beta.kubernetes.io/w":"localhost/strict"}`)},
			wantErr: "metadata.annotations['container.apparmor"},
		"referenced annotation": {rule: createPods, mutations: []string{injectAnnotation, add("/spec/containers/2/env", `[{"name":"A","valueFrom":{"fieldRef":{"fieldPath":"metadata.annotations['injected']"}}}]`)},
			wantErr: "metadata.annotations['injected']"},
		"label that could select a policy":         {rule: createPods, mutations: []string{injectLabel}, wantErr: "--overwrite injected=true"},
		"name of the sidecar":                      {rule: createPods, mutations: []string{add("/spec/containers/-", `{"name":"w","image":"other"}`)}, wantErr: "injects; use another name"},
		"renamed container":                        {rule: createPods, mutations: []string{add("/spec/containers/2/name", `"other"`)}, wantErr: `webhook "interceptor.example.com" removes or renames added container "w"`},
		"UPDATE does not mutate the addition":      {rule: updatePods, mutations: []string{add("/spec/containers/2/image", `"mirror"`)}},
		"pod is older than an injector for UPDATE": {rule: updatePods, mutations: []string{injectSidecar}},
		"resize mutates only existing resources":   {rule: ruleFor("pods/resize", admissionregistrationv1.Update), mutations: []string{mutateAll, injectLabel, add("/spec/containers/2/resources", `{"requests":{"cpu":"1"}}`)}},
	} {
		t.Run(name, func(t *testing.T) {
			_, pod := startFakeEngine(t, client, "MutatingWebhookConfiguration", []admissionregistrationv1.RuleWithOperations{tc.rule},
				func(pod *v1.Pod) {
					pod.Spec.Volumes = []v1.Volume{{Name: "existing"}}
					pod.Spec.Containers[0].Resources = cpuRequests("1")
				},
				func(_ *admissionv1.AdmissionRequest, _ *v1.Pod, response *admissionv1.AdmissionResponse) {
					response.PatchType = new(admissionv1.PatchTypeJSONPatch)
					response.Patch = []byte("[" + strings.Join(tc.mutations, ",") + "]")
				})
			got, err := patchPod(t, client, pod, appendContainerW, metav1.PatchOptions{}, "dynamic")
			if expectError(t, err, tc.wantErr); err != nil {
				return
			}
			w := pod.Spec.Containers[1]
			if w.Name = "w"; tc.want != nil {
				tc.want(&w)
			}
			pod.Spec.Containers = append(pod.Spec.Containers, w)
			if diff := cmp.Diff([]any{pod.Spec, pod.Labels, pod.Annotations}, []any{got.Spec, got.Labels, got.Annotations}); diff != "" {
				t.Errorf("unexpected pod (-want +got):\n%s", diff)
			}
		})
	}
}

// A mutation of an added container reinvokes the built-in plugins. A webhook with
// reinvocationPolicy Never is still called only once.
func testEquivalentReinvocation(t *testing.T, client clientset.Interface) {
	engine, pod := startFakeEngine(t, client, "MutatingWebhookConfiguration", []admissionregistrationv1.RuleWithOperations{createPods},
		withCPURequests("1", "1"), func(_ *admissionv1.AdmissionRequest, _ *v1.Pod, response *admissionv1.AdmissionResponse) {
			response.PatchType = new(admissionv1.PatchTypeJSONPatch)
			response.Patch = []byte(`[{"op":"add","path":"/spec/containers/2/resources","value":{}}]`)
		})
	createLimitRange(t, client, pod.Namespace, v1.LimitRangeItem{Type: v1.LimitTypeContainer, DefaultRequest: cpuRequests("250m").Requests})
	waitFor(t, func() error {
		engine.take()
		got, err := patchPod(t, client, pod, appendContainerW, dryRun, "dynamic")
		if err != nil {
			return err
		}
		if request, calls := got.Spec.Containers[2].Resources.Requests.Cpu(), len(engine.take()); request.String() != "250m" || calls != 1 {
			return fmt.Errorf("got a request of %v after %d calls, want 250m after one", request, calls)
		}
		return nil
	})
}

func testEquivalentPolicies(t *testing.T, client clientset.Interface) {
	ns := framework.CreateNamespaceOrDie(client, "create-equivalent-policies", t)
	pod := createRunningPod(t, client, ns.Name, dynamicNode)
	objects := func(kind string) []runtime.Object {
		return interceptor{kind: kind, name: ns.Name, namespaced: true, rules: []admissionregistrationv1.RuleWithOperations{createPods}}.objects()
	}
	mutating := objects("MutatingAdmissionPolicy")
	validating := objects("ValidatingAdmissionPolicy")
	mutating[0].(*admissionregistrationv1.MutatingAdmissionPolicy).Spec.Mutations[0].ApplyConfiguration.Expression =
		`Object{spec: Object.spec{containers: object.spec.containers.map(c, Object.spec.containers{name: c.name, workingDir: "/" + c.image})}}`
	spec := &validating[0].(*admissionregistrationv1.ValidatingAdmissionPolicy).Spec
	spec.MatchConditions = []admissionregistrationv1.MatchCondition{{Name: "create", Expression: "request.operation == 'CREATE'"}}
	// Validation must see what is stored: only the added container is mutated.
	spec.Validations[0].Expression = `object.spec.containers.map(c, c.?workingDir.orValue("")) == ["", "", "/image"]`
	replaceObjects(t, client, slices.Concat(mutating, validating))

	waitFor(t, func() error {
		if _, err := patchPod(t, client, pod, `{"spec":{"containers":[{"name":"w","image":"other"}]}}`, dryRun, "dynamic"); err == nil || !strings.Contains(err.Error(), seen) {
			return fmt.Errorf("want a denial by the policy, got: %w", err)
		}
		_, err := patchPod(t, client, pod, appendContainerW, dryRun, "dynamic")
		return err
	})
	_, err := patchPod(t, client, pod, removeContainerB, dryRun, "dynamic")
	expectError(t, err, "")

	mutating[0].(*admissionregistrationv1.MutatingAdmissionPolicy).Spec.Mutations[0].ApplyConfiguration.Expression =
		`Object{metadata: Object.metadata{labels: {"dry-run": string(request.dryRun)}}}`
	replaceObjects(t, client, mutating)
	waitFor(t, func() error {
		want := fmt.Sprintf("MutatingAdmissionPolicy %q changes metadata.labels[dry-run]", ns.Name)
		if _, err := patchPod(t, client, pod, appendContainerW, dryRun, "dynamic"); err == nil || !strings.Contains(err.Error(), want) {
			return fmt.Errorf("want an error that names the policy, got: %w", err)
		}
		return nil
	})
	// The label has the value that the policy sets, unless the policy sees a dry run.
	pod, err = patchPod(t, client, pod, `{"metadata":{"labels":{"dry-run":"false"}}}`, metav1.PatchOptions{})
	expectError(t, err, "")
	deleteObjects(t, client, validating)
	waitFor(t, func() error {
		_, err := patchPod(t, client, pod, appendContainerW, metav1.PatchOptions{}, "dynamic")
		return err
	})
}

// A policy that lists each container must not see a reinjected sidecar twice.
func testEquivalentReinjection(t *testing.T, client clientset.Interface) {
	ns := framework.CreateNamespaceOrDie(client, "create-equivalent-reinjection", t)
	pod := createRunningPod(t, client, ns.Name, dynamicNode)
	for name, mutation := range map[string]admissionregistrationv1.Mutation{
		"1-inject": {PatchType: admissionregistrationv1.PatchTypeJSONPatch, JSONPatch: &admissionregistrationv1.JSONPatch{
			Expression: `[JSONPatch{op: "add", path: "/spec/containers/-", value: Object.spec.containers{name: "b", image: "image"}}]`}},
		"2-configure": {PatchType: admissionregistrationv1.PatchTypeApplyConfiguration, ApplyConfiguration: &admissionregistrationv1.ApplyConfiguration{
			Expression: `Object{spec: Object.spec{containers: object.spec.containers.map(c, Object.spec.containers{name: c.name, workingDir: "/configured"})}}`}},
	} {
		objects := interceptor{kind: "MutatingAdmissionPolicy", name: ns.Name, namespaced: true, rules: []admissionregistrationv1.RuleWithOperations{createPods}}.objects()
		policy := objects[0].(*admissionregistrationv1.MutatingAdmissionPolicy)
		binding := objects[1].(*admissionregistrationv1.MutatingAdmissionPolicyBinding)
		policy.Name += "-" + name
		policy.Spec.Mutations = []admissionregistrationv1.Mutation{mutation}
		policy.Spec.FailurePolicy = new(admissionregistrationv1.Fail)
		if mutation.ApplyConfiguration != nil {
			// The order of policies is not defined. This one also runs after the injector.
			policy.Spec.ReinvocationPolicy = admissionregistrationv1.IfNeededReinvocationPolicy
		}
		binding.Name = policy.Name
		binding.Spec.PolicyName = policy.Name
		replaceObjects(t, client, objects)
	}
	// A real CREATE shows when both policies are in effect.
	waitFor(t, func() error {
		probe := &v1.Pod{ObjectMeta: metav1.ObjectMeta{Name: "probe"}, Spec: v1.PodSpec{Containers: []v1.Container{{Name: "a", Image: "image"}}}}
		probe, err := client.CoreV1().Pods(ns.Name).Create(t.Context(), probe, metav1.CreateOptions{DryRun: dryRun.DryRun})
		if err == nil && (len(probe.Spec.Containers) != 2 || probe.Spec.Containers[1].WorkingDir == "") {
			return fmt.Errorf("the policies are not in effect: %v", probe.Spec.Containers)
		}
		return err
	})
	got, err := patchPod(t, client, pod, appendContainerW, dryRun, "dynamic")
	expectError(t, err, "")
	if dir := got.Spec.Containers[2].WorkingDir; dir != "/configured" {
		t.Errorf("got the working directory %q", dir)
	}
}

// BenchmarkCreateEquivalentAdmission measures a dry-run addition in each mode.
func BenchmarkCreateEquivalentAdmission(b *testing.B) {
	for _, enabled := range []bool{false, true} {
		b.Run(fmt.Sprintf("enabled=%t", enabled), func(b *testing.B) {
			client, _ := startDynamicServer(b, true, fmt.Sprintf("%s=%t", createEquivalentFlag, enabled))
			measure := func(name string, pod *v1.Pod) {
				b.Run(name, func(b *testing.B) {
					for b.Loop() {
						if _, err := patchPod(b, client, pod, appendContainerW, dryRun, "dynamic"); err != nil {
							b.Fatal(err)
						}
					}
				})
			}
			measure("no webhook", createRunningPod(b, client, metav1.NamespaceDefault, dynamicNode))
			_, pod := startFakeEngine(b, client, "ValidatingWebhookConfiguration", []admissionregistrationv1.RuleWithOperations{anyWrite}, func(*v1.Pod) {}, allow)
			measure("webhook", pod)
		})
	}
}
