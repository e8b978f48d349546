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

package populator

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	utilfeature "k8s.io/apiserver/pkg/util/feature"
	"k8s.io/client-go/kubernetes/fake"
	featuregatetesting "k8s.io/component-base/featuregate/testing"
	"k8s.io/kubernetes/pkg/features"
	featurestesting "k8s.io/kubernetes/pkg/features/testing"
	"k8s.io/kubernetes/pkg/kubelet/volumemanager/cache"
	"k8s.io/kubernetes/pkg/volume"
	volumetesting "k8s.io/kubernetes/pkg/volume/testing"
	"k8s.io/kubernetes/pkg/volume/util"
	"k8s.io/kubernetes/test/utils/ktesting"
	"k8s.io/utils/ptr"
)

// After a restart, the kubelet sees the pod without its removed containers and finds their volumes
// only on disk.
func TestVolumesOfRemovedContainersAreDesiredAfterARestart(t *testing.T) {
	filesystemDir := func(host volume.VolumeHost, pod *v1.Pod) string {
		return host.GetPodVolumeDir(pod.UID, "fake-plugin", "pv")
	}
	blockDir := func(host volume.VolumeHost, pod *v1.Pod) string {
		return filepath.Join(host.GetPodVolumeDeviceDir(pod.UID, "fake-plugin"), "pv")
	}
	options := &v1.SELinuxOptions{User: "system_u", Role: "object_r", Type: "container_t", Level: "s0:c1,c2"}

	for name, tc := range map[string]struct {
		gateDisabled bool
		mode         v1.PersistentVolumeMode
		// existingDir returns the volume's existing directory on disk. It is nil if there is none.
		existingDir    func(volume.VolumeHost, *v1.Pod) string
		notBound       bool
		seLinuxOptions *v1.SELinuxOptions
		// containers are additional containers that use the volume.
		containers   []v1.Container
		wantVolumes  []string
		wantContext  string
		wantLookedUp bool
		wantError    string
	}{
		"a volume that was mounted for a removed container": {
			existingDir:  filesystemDir,
			wantVolumes:  []string{"left", "used"},
			wantLookedUp: true,
		},
		"a block volume that was mapped for a removed container": {
			mode:         v1.PersistentVolumeBlock,
			existingDir:  blockDir,
			wantVolumes:  []string{"left", "used"},
			wantLookedUp: true,
		},
		"a volume that was mounted with the SELinux context of the pod": {
			existingDir:    filesystemDir,
			seLinuxOptions: options,
			wantVolumes:    []string{"left", "used"},
			wantContext:    "system_u:object_r:container_file_t:s0:c1,c2",
			wantLookedUp:   true,
		},
		"a block volume that an added container lists in volumeMounts": {
			mode:        v1.PersistentVolumeBlock,
			existingDir: blockDir,
			containers: []v1.Container{
				{Name: "running", VolumeDevices: []v1.VolumeDevice{{Name: "left"}}},
				{Name: "added", VolumeMounts: []v1.VolumeMount{{Name: "left"}}},
			},
			wantVolumes:  []string{"left", "used"},
			wantLookedUp: true,
			wantError:    "volume left has volumeMode Block, but is specified in volumeMounts",
		},
		"a volume that an added container uses with another SELinux context": {
			existingDir: filesystemDir,
			containers: []v1.Container{
				{Name: "running", VolumeMounts: []v1.VolumeMount{{Name: "left"}}, SecurityContext: &v1.SecurityContext{SELinuxOptions: options}},
				{Name: "added", VolumeMounts: []v1.VolumeMount{{Name: "left"}}, SecurityContext: &v1.SecurityContext{
					SELinuxOptions: &v1.SELinuxOptions{User: "system_u", Role: "object_r", Type: "spc_t", Level: "s0"},
				}},
			},
			wantVolumes:  []string{"left", "used"},
			wantContext:  "system_u:object_r:container_file_t:s0:c1,c2",
			wantLookedUp: true,
			wantError:    "multiple SELinux labels found",
		},
		"a volume that was never mounted is not looked up": {
			wantVolumes: []string{"used"},
		},
		"a volume that cannot be looked up does not fail the pod": {
			existingDir:  filesystemDir,
			notBound:     true,
			wantVolumes:  []string{"used"},
			wantLookedUp: true,
		},
		"gate disabled": {
			gateDisabled: true,
			existingDir:  filesystemDir,
			wantVolumes:  []string{"used"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			featuregatetesting.SetFeatureGatesDuringTest(t, utilfeature.DefaultFeatureGate, featuregatetesting.FeatureOverrides{
				features.InPlacePodVerticalScaling:    true,
				features.NodeDeclaredFeatures:         true,
				features.DynamicContainers:            !tc.gateDisabled,
				features.SELinuxMountReadWriteOncePod: true,
			})
			if tc.mode == "" {
				tc.mode = v1.PersistentVolumeFilesystem
			}
			pod := &v1.Pod{
				ObjectMeta: metav1.ObjectMeta{Name: "p", Namespace: "ns", UID: "uid"},
				Spec: v1.PodSpec{
					Containers: []v1.Container{{Name: "main", VolumeMounts: []v1.VolumeMount{{Name: "used"}}}},
					Volumes: []v1.Volume{
						{Name: "left", VolumeSource: v1.VolumeSource{PersistentVolumeClaim: &v1.PersistentVolumeClaimVolumeSource{ClaimName: "claim"}}},
						{Name: "used", VolumeSource: v1.VolumeSource{EmptyDir: &v1.EmptyDirVolumeSource{}}},
					},
				},
			}
			pod.Spec.Containers = append(pod.Spec.Containers, tc.containers...)
			if tc.seLinuxOptions != nil {
				pod.Spec.SecurityContext = &v1.PodSecurityContext{SELinuxOptions: tc.seLinuxOptions}
			}
			pv := &v1.PersistentVolume{
				ObjectMeta: metav1.ObjectMeta{Name: "pv"},
				Spec: v1.PersistentVolumeSpec{
					ClaimRef:               &v1.ObjectReference{Namespace: "ns", Name: "claim"},
					VolumeMode:             ptr.To(tc.mode),
					AccessModes:            []v1.PersistentVolumeAccessMode{v1.ReadWriteOncePod},
					PersistentVolumeSource: v1.PersistentVolumeSource{RBD: &v1.RBDPersistentVolumeSource{}},
				},
			}
			pvc := &v1.PersistentVolumeClaim{
				ObjectMeta: metav1.ObjectMeta{Name: "claim", Namespace: "ns"},
				Spec:       v1.PersistentVolumeClaimSpec{VolumeName: "pv"},
				Status:     v1.PersistentVolumeClaimStatus{Phase: v1.ClaimBound},
			}
			if tc.notBound {
				pvc.Status.Phase = v1.ClaimPending
			}
			pluginMgr, plugin := volumetesting.GetTestKubeletVolumePluginMgr(t)
			plugin.SupportsSELinux = true
			plugin.SupportsRemount = true
			dswp, podManager, dsw, _, _ := createDswpWithVolumeWithCustomPluginMgr(pv, pvc, pluginMgr)
			client := fake.NewClientset(pv, pvc)
			dswp.kubeClient = client
			podManager.AddPod(pod)
			if tc.existingDir != nil {
				if err := os.MkdirAll(tc.existingDir(pluginMgr.Host, pod), 0o755); err != nil {
					t.Fatal(err)
				}
			}

			tCtx := ktesting.Init(t)
			dswp.findAndAddNewPods(tCtx)

			podName := util.GetUniquePodName(pod)
			volumes := dsw.GetVolumeNamesForPod(podName)
			if diff := cmp.Diff(tc.wantVolumes, sets.List(sets.KeySet(volumes))); diff != "" {
				t.Errorf("volumes of the pod in the desired state of world (-want +got):\n%s", diff)
			}
			if left, ok := volumes["left"]; ok && !dsw.PodExistsInVolume(podName, left, tc.wantContext) {
				t.Errorf("the volume is not desired with the SELinux context %q, and would be unmounted", tc.wantContext)
			}
			if lookedUp := len(client.Actions()) > 0; lookedUp != tc.wantLookedUp {
				t.Errorf("got API calls %v, want any calls: %v", client.Actions(), tc.wantLookedUp)
			}
			if errs := strings.Join(dsw.PopPodErrors(podName), "; "); !strings.Contains(errs, tc.wantError) || tc.wantError == "" && errs != "" {
				t.Errorf("errors of the pod: %q, want %q", errs, tc.wantError)
			}
			if processed := dswp.podPreviouslyProcessed(podName); processed != (tc.wantError == "") {
				t.Errorf("pod marked as processed: got %v, want the opposite", processed)
			}

			// Volumes that need periodic remounts, such as token volumes, must still be updated.
			reconcileASW(dswp.actualStateOfWorld, dsw, t)
			dswp.ReprocessPod(podName)
			dswp.findAndAddNewPods(tCtx)
			_, _, err := dswp.actualStateOfWorld.PodExistsInVolume(tCtx.Logger(), podName, volumes["used"], resource.Quantity{}, "")
			if !cache.IsRemountRequiredError(err) {
				t.Errorf("the next sync should remount the volume, got: %v", err)
			}
		})
	}
}

// The kubelet must not retry an unmountable volume, such as one for a missing secret, after the
// last container that uses the volume is removed.
func TestVolumeThatWasNeverMountedIsDroppedWithItsLastContainer(t *testing.T) {
	featurestesting.SetDynamicContainersDuringTest(t, true)
	tCtx := ktesting.Init(t)
	volumes := []v1.Volume{}
	for _, name := range []string{"used", "missing", "attached", "mounted"} {
		volumes = append(volumes, v1.Volume{Name: name, VolumeSource: v1.VolumeSource{EmptyDir: &v1.EmptyDirVolumeSource{}}})
	}
	pod := &v1.Pod{ObjectMeta: metav1.ObjectMeta{Name: "p", Namespace: "ns", UID: "uid"}, Spec: v1.PodSpec{Volumes: volumes}}
	for _, volume := range volumes {
		pod.Spec.Containers = append(pod.Spec.Containers, v1.Container{Name: volume.Name, VolumeMounts: []v1.VolumeMount{{Name: volume.Name}}})
	}
	pluginMgr, _ := volumetesting.GetTestKubeletVolumePluginMgr(t)
	dswp, podManager, dsw, _, _ := createDswpWithVolumeWithCustomPluginMgr(nil, nil, pluginMgr)
	podManager.AddPod(pod)
	dswp.findAndAddNewPods(tCtx)
	podName := util.GetUniquePodName(pod)
	reconcileASW(dswp.actualStateOfWorld, dsw, t)
	for _, name := range []string{"missing", "attached"} {
		if err := dswp.actualStateOfWorld.MarkVolumeAsUnmounted(podName, dsw.GetVolumeNamesForPod(podName)[name]); err != nil {
			t.Fatal(err)
		}
	}
	dswp.actualStateOfWorld.MarkVolumeAsDetached(dsw.GetVolumeNamesForPod(podName)["missing"], "")

	pod = pod.DeepCopy()
	pod.Spec.Containers = pod.Spec.Containers[:1]
	podManager.UpdatePod(pod)
	dswp.ReprocessPod(podName)
	dswp.findAndAddNewPods(tCtx)

	if diff := cmp.Diff([]string{"attached", "mounted", "used"}, sets.List(sets.KeySet(dsw.GetVolumeNamesForPod(podName)))); diff != "" {
		t.Errorf("volumes of the pod in the desired state of world (-want +got):\n%s", diff)
	}
}
