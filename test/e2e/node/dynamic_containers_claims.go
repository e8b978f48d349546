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

package node

import (
	"context"
	"os"
	"path/filepath"
	"strings"

	"github.com/onsi/ginkgo/v2"
	"github.com/onsi/gomega"
	v1 "k8s.io/api/core/v1"
	resourceapi "k8s.io/api/resource/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/dynamic-resource-allocation/kubeletplugin"
	"k8s.io/dynamic-resource-allocation/resourceslice"
	"k8s.io/kubernetes/pkg/features"
	testdriver "k8s.io/kubernetes/test/e2e/dra/test-driver/app"
	"k8s.io/kubernetes/test/e2e/framework"
	e2epod "k8s.io/kubernetes/test/e2e/framework/pod"
	admissionapi "k8s.io/pod-security-admission/api"
	"k8s.io/utils/ptr"
)

var _ = SIGDescribe("Dynamic Containers with a ResourceClaim", framework.WithFeatureGate(features.DynamicContainers), framework.WithDisruptive(), framework.WithSerial(), func() {
	f := framework.NewDefaultFramework("dynamic-containers-claims")
	f.NamespacePodSecurityLevel = admissionapi.LevelBaseline
	ginkgo.BeforeEach(func(ctx context.Context) { waitForTerminatingNamespaces(ctx, f) })

	ginkgo.It("should expose the claimed device to added containers", func(ctx context.Context) {
		kubelet := newLocalDaemon("kubelet")
		// Keep the driver name short. It is part of socket paths, which are limited to 107 characters and
		// include the path of the repository.
		const driver = "dra.example.com"
		startDriver(ctx, f, driver, kubelet.cluster(ctx).KubeletDir)

		class, err := f.ClientSet.ResourceV1().DeviceClasses().Create(ctx, &resourceapi.DeviceClass{
			ObjectMeta: metav1.ObjectMeta{Name: f.UniqueName},
			Spec: resourceapi.DeviceClassSpec{Selectors: []resourceapi.DeviceSelector{{
				CEL: &resourceapi.CELDeviceSelector{Expression: `device.driver == "` + driver + `"`},
			}}},
		}, metav1.CreateOptions{})
		framework.ExpectNoError(err)
		ginkgo.DeferCleanup(framework.IgnoreNotFound(f.ClientSet.ResourceV1().DeviceClasses().Delete), class.Name, metav1.DeleteOptions{})
		claim, err := f.ClientSet.ResourceV1().ResourceClaims(f.Namespace.Name).Create(ctx, &resourceapi.ResourceClaim{
			ObjectMeta: metav1.ObjectMeta{Name: "claim"},
			Spec: resourceapi.ResourceClaimSpec{Devices: resourceapi.DeviceClaim{Requests: []resourceapi.DeviceRequest{{
				Name: "device", Exactly: &resourceapi.ExactDeviceRequest{DeviceClassName: class.Name},
			}}}},
		}, metav1.CreateOptions{})
		framework.ExpectNoError(err)

		podClient := e2epod.NewPodClient(f)
		pod := dynamicPod("main")

		pod.Spec.ResourceClaims = []v1.PodResourceClaim{{Name: "pod-claim", ResourceClaimName: ptr.To(claim.Name)}}
		pod = podClient.CreateSync(ctx, pod)
		// Delete the pod while the driver is still running.
		ginkgo.DeferCleanup(podClient.DeleteSync, pod.Name, metav1.DeleteOptions{}, f.Timeouts.PodDelete)
		ginkgo.DeferCleanup(kubelet.start)
		// hasDevice returns true if PID 1 of the container has the environment variable that the driver
		// injects for the claim.
		hasDevice := func(container string) bool {
			ginkgo.GinkgoHelper()
			return strings.Contains(e2epod.ExecCommandInContainer(f, pod.Name, container, "cat", "/proc/1/environ"), "claim_claim_device=true")
		}
		gomega.Expect(hasDevice("main")).To(gomega.BeFalseBecause("the container does not reference the claim"))

		for _, name := range []string{"first", "second"} {
			ginkgo.By("adding container " + name)
			added := sleepingContainer(name)
			added.Resources.Claims = []v1.ResourceClaim{{Name: pod.Spec.ResourceClaims[0].Name}}
			patchDynamic(ctx, f, pod.Name, patchToAdd(added))
			waitForContainer(ctx, f, pod.Name, name, isRunning)
			gomega.Expect(hasDevice(name)).To(gomega.BeTrueBecause("the container references the claim"))

			ginkgo.By("killing the kubelet and removing container " + name)
			kubelet.signal(ctx, "KILL")
			kubelet.start(ctx)
			patchDynamic(ctx, f, pod.Name, patchToRemove(name))
			expectUntouched(pod, waitForContainer(ctx, f, pod.Name, name, isTerminated), "main")
		}
	})
})

// startDriver starts a DRA driver that has one device on the node of the local cluster.
func startDriver(ctx context.Context, f *framework.Framework, name, kubeletDir string) {
	ginkgo.GinkgoHelper()
	// This is one of containerd's default CDI spec directories.
	const cdiDir = "/var/run/cdi"
	data := filepath.Join(kubeletDir, "plugins", name)
	for _, dir := range []string{cdiDir, data} {
		framework.ExpectNoError(os.MkdirAll(dir, 0o755))
	}
	nodes, err := f.ClientSet.CoreV1().Nodes().List(ctx, metav1.ListOptions{})
	framework.ExpectNoError(err)
	node := nodes.Items[0].Name
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	plugin, err := testdriver.StartPlugin(ctx, cdiDir, name, f.ClientSet, node, testdriver.FileOperations{
		DriverResources: &resourceslice.DriverResources{Pools: map[string]resourceslice.Pool{
			node: {Slices: []resourceslice.Slice{{Devices: []resourceapi.Device{{Name: "device"}}}}},
		}},
	}, kubeletplugin.RegistrarDirectoryPath(filepath.Join(kubeletDir, "plugins_registry")), kubeletplugin.PluginDataDirectoryPath(data))
	framework.ExpectNoError(err, "start the DRA driver")
	ginkgo.DeferCleanup(func() {
		plugin.Stop()
		cancel()
		// Remove fails if another driver still has files in the directory.
		_ = os.Remove(cdiDir)
	})
}
