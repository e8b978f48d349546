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
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	v1 "k8s.io/api/core/v1"
	"k8s.io/api/imagepolicy/v1alpha1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	clientset "k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/clientcmd"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"
	"k8s.io/kubernetes/test/integration/framework"
	testutils "k8s.io/kubernetes/test/utils"
)

// imagePolicyConfig starts an ImagePolicyWebhook backend that denies the image "denied". It returns
// the path of an admission configuration file that uses the backend.
func imagePolicyConfig(t *testing.T) string {
	t.Helper()
	url := serveWebhook(t, func(review *v1alpha1.ImageReview) {
		review.Status.Allowed = true
		for _, container := range review.Spec.Containers {
			if container.Image == "denied" {
				review.Status = v1alpha1.ImageReviewStatus{Reason: "denied by the test backend"}
			}
		}
	})
	dir := t.TempDir()
	kubeconfig := filepath.Join(dir, "kubeconfig")
	if err := clientcmd.WriteToFile(clientcmdapi.Config{
		Clusters:       map[string]*clientcmdapi.Cluster{"backend": {Server: url, CertificateAuthorityData: testutils.LocalhostCert}},
		AuthInfos:      map[string]*clientcmdapi.AuthInfo{"api-server": {}},
		Contexts:       map[string]*clientcmdapi.Context{"backend": {Cluster: "backend", AuthInfo: "api-server"}},
		CurrentContext: "backend",
	}, kubeconfig); err != nil {
		t.Fatal(err)
	}
	config := filepath.Join(dir, "admission.yaml")
	if err := os.WriteFile(config, fmt.Appendf(nil, `
apiVersion: apiserver.config.k8s.io/v1
kind: AdmissionConfiguration
plugins:
- name: ImagePolicyWebhook
  configuration:
    imagePolicy:
      kubeConfigFile: %s
      allowTTL: 1
      denyTTL: 1
      retryBackoff: 10
      defaultAllow: false
`, kubeconfig), 0o600); err != nil {
		t.Fatal(err)
	}
	return config
}

// pluginTest is a test case for how an admission plugin handles an update through pods/dynamic.
type pluginTest struct {
	// namespace and account change the namespace and its default service account before they are
	// created.
	namespace func(*v1.Namespace)
	account   func(*v1.ServiceAccount)
	// The before hook runs before the pod is created. The after hook runs once the pod is running.
	before, after func(t *testing.T, client clientset.Interface, namespace string)
	// node is the pod's node. It defaults to dynamicNode.
	node string
	// createPod modifies the pod before it is created, and update modifies it for the update.
	createPod, update func(*v1.Pod)
	// want is a substring of the expected error, or empty if the update must be allowed.
	want string
	// check verifies the updated pod.
	check func(t *testing.T, client clientset.Interface, pod *v1.Pod)
}

// Every built-in admission plugin that acts on a pod's contents also acts on updates through
// pods/dynamic.
func TestDynamicAdmissionPlugins(t *testing.T) {
	client, _ := startDynamicServerWithFlags(t, true, []string{
		"--endpoint-reconciler-type=none",
		"--enable-admission-plugins=AlwaysPullImages,ImagePolicyWebhook,PodTolerationRestriction",
		"--admission-control-config-file=" + imagePolicyConfig(t),
	})
	for name, tc := range map[string]pluginTest{
		"AlwaysPullImages": {
			update: withAddedContainer(func(w *v1.Container) { w.ImagePullPolicy = v1.PullNever }),
			check: func(t *testing.T, _ clientset.Interface, pod *v1.Pod) {
				if got := pod.Spec.Containers[2].ImagePullPolicy; got != v1.PullAlways {
					t.Errorf("the added container has pull policy %s", got)
				}
			},
		},
		"ImagePolicyWebhook": {
			update: withAddedContainer(func(w *v1.Container) { w.Image = "denied" }),
			want:   "image policy webhook backend denied one or more images: denied by the test backend",
		},
		"PodSecurity/replacement with the same image and added capabilities": {
			namespace: func(ns *v1.Namespace) {
				ns.Labels = map[string]string{"pod-security.kubernetes.io/enforce": "baseline"}
			},
			update: func(pod *v1.Pod) {
				pod.Spec.Containers[1] = v1.Container{Name: "w", Image: "image", SecurityContext: &v1.SecurityContext{
					Capabilities: &v1.Capabilities{Add: []v1.Capability{"SYS_ADMIN"}},
				}}
			},
			want: `violates PodSecurity "baseline:latest"`,
		},
		"PodResizeValidator": {
			createPod: withCPURequests("2"),
			update:    withAddedContainer(func(w *v1.Container) { w.Resources = cpuRequests("100") }),
			want:      "node didn't have enough allocatable resources: cpu",
		},
		"NodeDeclaredFeatureValidator": {
			node:   staticNode,
			update: withAddedContainer(),
			want:   "DynamicContainers",
		},
		"LimitRanger/limit": {
			before: limitContainers(v1.LimitRangeItem{Max: v1.ResourceList{v1.ResourceMemory: resource.MustParse("1Gi")}}),
			update: withAddedContainer(func(w *v1.Container) {
				w.Resources.Limits = v1.ResourceList{v1.ResourceMemory: resource.MustParse("2Gi")}
			}),
			want: "maximum memory usage per Container is 1Gi, but limit is 2Gi",
		},
		"LimitRanger/defaults": {
			createPod: withCPURequests("2"),
			after:     limitContainers(v1.LimitRangeItem{DefaultRequest: v1.ResourceList{v1.ResourceCPU: resource.MustParse("250m")}}),
			update:    withAddedContainer(),
			check: func(t *testing.T, _ clientset.Interface, pod *v1.Pod) {
				var got []string
				for _, container := range pod.Spec.Containers {
					got = append(got, container.Resources.Requests.Cpu().String())
				}
				if diff := cmp.Diff([]string{"2", "0", "250m"}, got); diff != "" {
					t.Errorf("unexpected cpu requests (-want +got):\n%s", diff)
				}
			},
		},
		"LimitRanger/removal from a pod above the maximum": {
			createPod: withCPURequests("2", "1"),
			after:     limitPods("1"),
			update:    func(pod *v1.Pod) { pod.Spec.Containers = pod.Spec.Containers[:1] },
		},
		"LimitRanger/addition to a pod above the maximum": {
			createPod: withCPURequests("2", "1"),
			after:     limitPods("1"),
			update:    withAddedContainer(func(w *v1.Container) { w.Resources = cpuRequests("100m") }),
			want:      "maximum cpu usage per Pod is 1",
		},
		"LimitRanger/default that added containers cannot have": {
			createPod: withCPURequests("2"),
			after: limitContainers(v1.LimitRangeItem{DefaultRequest: v1.ResourceList{
				v1.ResourceCPU: resource.MustParse("250m"), v1.ResourceEphemeralStorage: resource.MustParse("1Gi"),
			}}),
			update: withAddedContainer(),
			want:   `container "w" would get the default for ephemeral-storage of LimitRange "limits"`,
		},
		"LimitRanger/default that containers in BestEffort pods cannot have": {
			after:  limitContainers(v1.LimitRangeItem{DefaultRequest: v1.ResourceList{v1.ResourceCPU: resource.MustParse("250m")}}),
			update: withAddedContainer(),
			want:   "to override the defaults of a LimitRange, set the limits to 0",
		},
		"LimitRanger/default overridden by zero limits": {
			after: limitContainers(v1.LimitRangeItem{DefaultRequest: v1.ResourceList{v1.ResourceCPU: resource.MustParse("250m")}}),
			update: withAddedContainer(func(w *v1.Container) {
				w.Resources.Limits = v1.ResourceList{v1.ResourceCPU: resource.MustParse("0"), v1.ResourceMemory: resource.MustParse("0")}
			}),
		},
		"ResourceQuota/quota exceeded": {
			before:    cpuQuota("3"),
			createPod: withCPURequests("1", "1"),
			update:    withAddedContainer(func(w *v1.Container) { w.Resources = cpuRequests("1500m") }),
			want:      "exceeded quota: quota, requested: requests.cpu=1500m, used: requests.cpu=2, limited: requests.cpu=3",
		},
		"ResourceQuota/charged": {
			before:    cpuQuota("4"),
			createPod: withCPURequests("1", "1"),
			update:    withAddedContainer(func(w *v1.Container) { w.Resources = cpuRequests("1500m") }),
			check: func(t *testing.T, client clientset.Interface, pod *v1.Pod) {
				quota, err := client.CoreV1().ResourceQuotas(pod.Namespace).Get(t.Context(), "quota", metav1.GetOptions{})
				if err != nil {
					t.Fatal(err)
				}
				used := quota.Status.Used[v1.ResourceRequestsCPU]
				if used.String() != "3500m" {
					t.Errorf("want 3500m of the quota used, got %s", used.String())
				}
			},
		},
		"ResourceQuota/replacement of a container that is still running": {
			before:    cpuQuota("2"),
			createPod: withCPURequests("1", "1"),
			after:     reportResources,
			update: func(pod *v1.Pod) {
				pod.ResourceVersion = ""
				pod.Spec.Containers[1] = v1.Container{Name: "w", Image: "image", Resources: cpuRequests("1")}
			},
		},
		"ServiceAccount/mountable secrets": {
			account: func(account *v1.ServiceAccount) {
				account.Annotations = map[string]string{"kubernetes.io/enforce-mountable-secrets": "true"}
			},
			update: withAddedContainer(func(w *v1.Container) {
				w.EnvFrom = []v1.EnvFromSource{{SecretRef: &v1.SecretEnvSource{LocalObjectReference: v1.LocalObjectReference{Name: "other"}}}}
			}),
			want: `container w with envFrom referencing secret.secretName="other" is not allowed`,
		},
		"ServiceAccount/token": {
			update: withAddedContainer(),
			check: func(t *testing.T, _ clientset.Interface, pod *v1.Pod) {
				if len(pod.Spec.Containers[0].VolumeMounts) != 1 {
					t.Fatalf("the pod was created without the token")
				}
				if diff := cmp.Diff(pod.Spec.Containers[0].VolumeMounts, pod.Spec.Containers[2].VolumeMounts); diff != "" {
					t.Errorf("the mounts of the added container differ from those of the others (-want +got):\n%s", diff)
				}
			},
		},
		"PodTolerationRestriction": {
			namespace: func(ns *v1.Namespace) {
				ns.Annotations = map[string]string{"scheduler.alpha.kubernetes.io/tolerationsWhitelist": `[{"operator": "Exists", "effect": "NoExecute"}]`}
			},
			update: func(pod *v1.Pod) {
				pod.Spec.Tolerations = append(pod.Spec.Tolerations, v1.Toleration{Key: "other", Operator: v1.TolerationOpExists, Effect: v1.TaintEffectNoSchedule})
			},
			want: "conflict with its namespace whitelist",
		},
		"Priority/client that dropped the priority": {
			update: func(pod *v1.Pod) {
				pod.Spec.Priority = nil
				pod.Spec.PreemptionPolicy = nil
				withAddedContainer()(pod)
			},
		},
		"DefaultTolerationSeconds/client that dropped the tolerations": {
			update: func(pod *v1.Pod) {
				pod.Spec.Tolerations = nil
				withAddedContainer()(pod)
			},
		},
	} {
		t.Run(name, func(t *testing.T) { tc.run(t, client) })
	}
}

func (tc pluginTest) run(t *testing.T, client clientset.Interface) {
	ns := tc.prepareNamespace(t, client)
	defer framework.DeleteNamespaceOrDie(client, ns, t)
	if tc.before != nil {
		tc.before(t, client, ns.Name)
	}
	node := dynamicNode
	createPod := func(*v1.Pod) {}
	if tc.node != "" {
		node = tc.node
	}
	if tc.createPod != nil {
		createPod = tc.createPod
	}
	pod := createRunningPodWith(t, client, ns.Name, node, createPod)
	if tc.after != nil {
		tc.after(t, client, ns.Name)
	}
	tc.update(pod)
	updated, err := client.CoreV1().Pods(ns.Name).UpdateDynamic(t.Context(), pod.Name, pod, metav1.UpdateOptions{})
	switch {
	case tc.want == "" && err != nil:
		t.Fatalf("unexpected error: %v", err)
	case tc.want != "" && (err == nil || !strings.Contains(err.Error(), tc.want)):
		t.Fatalf("want an error containing %q, got: %v", tc.want, err)
	}
	if tc.check != nil {
		tc.check(t, client, updated)
	}
}

// prepareNamespace creates the namespace and its default service account.
func (tc pluginTest) prepareNamespace(t *testing.T, client clientset.Interface) *v1.Namespace {
	t.Helper()
	ns := &v1.Namespace{ObjectMeta: metav1.ObjectMeta{GenerateName: "dynamic-admission-"}}
	if tc.namespace != nil {
		tc.namespace(ns)
	}
	ns, err := client.CoreV1().Namespaces().Create(t.Context(), ns, metav1.CreateOptions{})
	if err != nil {
		t.Fatal(err)
	}
	account := &v1.ServiceAccount{ObjectMeta: metav1.ObjectMeta{Name: "default"}}
	if tc.account != nil {
		tc.account(account)
	}
	if _, err := client.CoreV1().ServiceAccounts(ns.Name).Create(t.Context(), account, metav1.CreateOptions{}); err != nil {
		t.Fatal(err)
	}
	return ns
}

// withAddedContainer returns a function that adds a container named "w" to a pod.
func withAddedContainer(with ...func(*v1.Container)) func(*v1.Pod) {
	return func(pod *v1.Pod) {
		w := v1.Container{Name: "w", Image: "image"}
		for _, change := range with {
			change(&w)
		}
		pod.Spec.Containers = append(pod.Spec.Containers, w)
	}
}

// withCPURequests returns a function that sets the CPU request of container i to amounts[i].
func withCPURequests(amounts ...string) func(*v1.Pod) {
	return func(pod *v1.Pod) {
		for i, amount := range amounts {
			pod.Spec.Containers[i].Resources = cpuRequests(amount)
		}
	}
}

func cpuQuota(hard string) func(*testing.T, clientset.Interface, string) {
	return func(t *testing.T, client clientset.Interface, namespace string) {
		createQuota(t, client, namespace, hard)
	}
}

// limitContainers returns a function that creates a LimitRange for containers. If the LimitRange
// has defaults, the function waits until the LimitRanger plugin has observed it.
func limitContainers(limit v1.LimitRangeItem) func(*testing.T, clientset.Interface, string) {
	limit.Type = v1.LimitTypeContainer
	return func(t *testing.T, client clientset.Interface, namespace string) {
		createLimitRange(t, client, namespace, limit)
		if limit.DefaultRequest == nil {
			return
		}
		waitFor(t, func() error {
			probe := &v1.Pod{ObjectMeta: metav1.ObjectMeta{Name: "probe"}, Spec: v1.PodSpec{Containers: []v1.Container{{Name: "a", Image: "image"}}}}
			probe, err := client.CoreV1().Pods(namespace).Create(t.Context(), probe, metav1.CreateOptions{DryRun: []string{metav1.DryRunAll}})
			if err == nil && probe.Spec.Containers[0].Resources.Requests.Cpu().IsZero() {
				err = errors.New("the LimitRange has no effect")
			}
			return err
		})
	}
}

// limitPods returns a function that creates a LimitRange for pods and waits until the LimitRanger
// plugin has observed it.
func limitPods(maxCPU string) func(*testing.T, clientset.Interface, string) {
	return func(t *testing.T, client clientset.Interface, namespace string) {
		createLimitRange(t, client, namespace, v1.LimitRangeItem{Type: v1.LimitTypePod, Max: v1.ResourceList{v1.ResourceCPU: resource.MustParse(maxCPU)}})
		waitFor(t, func() error {
			probe := &v1.Pod{ObjectMeta: metav1.ObjectMeta{Name: "probe"}, Spec: v1.PodSpec{Containers: []v1.Container{{Name: "a", Image: "image"}}}}
			_, err := client.CoreV1().Pods(namespace).Create(t.Context(), probe, metav1.CreateOptions{DryRun: []string{metav1.DryRunAll}})
			if err == nil {
				return errors.New("the LimitRange has no effect")
			}
			return nil
		})
	}
}

// reportResources updates the status of every pod in the namespace to report that its containers
// have the resources in their spec.
func reportResources(t *testing.T, client clientset.Interface, namespace string) {
	pods, err := client.CoreV1().Pods(namespace).List(t.Context(), metav1.ListOptions{})
	if err != nil {
		t.Fatal(err)
	}
	for _, pod := range pods.Items {
		for i, container := range pod.Spec.Containers {
			pod.Status.ContainerStatuses[i].AllocatedResources = container.Resources.Requests
			pod.Status.ContainerStatuses[i].Resources = &container.Resources
		}
		if _, err := client.CoreV1().Pods(namespace).UpdateStatus(t.Context(), &pod, metav1.UpdateOptions{}); err != nil {
			t.Fatal(err)
		}
	}
}
