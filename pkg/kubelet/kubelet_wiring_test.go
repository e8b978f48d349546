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

package kubelet

import (
	"context"
	"crypto/rand"
	"slices"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	noopoteltrace "go.opentelemetry.io/otel/trace/noop"
	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	apiruntime "k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/kubernetes/fake"
	clienttesting "k8s.io/client-go/testing"
	"k8s.io/client-go/tools/record"
	"k8s.io/component-base/metrics"
	"k8s.io/component-base/metrics/legacyregistry"
	internalapi "k8s.io/cri-api/pkg/apis"
	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"
	critest "k8s.io/cri-api/pkg/apis/testing"
	"k8s.io/klog/v2"
	kubelettypes "k8s.io/kubelet/pkg/types"
	podutil "k8s.io/kubernetes/pkg/api/v1/pod"
	featurestesting "k8s.io/kubernetes/pkg/features/testing"
	"k8s.io/kubernetes/pkg/kubelet/allocation"
	kubeletconfiginternal "k8s.io/kubernetes/pkg/kubelet/apis/config"
	"k8s.io/kubernetes/pkg/kubelet/attachments"
	cadvisortest "k8s.io/kubernetes/pkg/kubelet/cadvisor/testing"
	"k8s.io/kubernetes/pkg/kubelet/cm"
	"k8s.io/kubernetes/pkg/kubelet/config"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
	containertest "k8s.io/kubernetes/pkg/kubelet/container/testing"
	"k8s.io/kubernetes/pkg/kubelet/eviction"
	"k8s.io/kubernetes/pkg/kubelet/kubeletconfig"
	"k8s.io/kubernetes/pkg/kubelet/lifecycle"
	"k8s.io/kubernetes/pkg/kubelet/metrics/collectors"
	"k8s.io/kubernetes/pkg/kubelet/pleg"
	"k8s.io/kubernetes/pkg/kubelet/status"
	"k8s.io/kubernetes/pkg/kubelet/util"
	"k8s.io/kubernetes/pkg/volume/util/hostutil"
	"k8s.io/kubernetes/test/utils/ktesting"
	"k8s.io/mount-utils"
)

// newTestKubelet connects the kubelet's components itself, so its tests cannot notice a mistake in
// NewMainKubelet or in the startup. The helpers in this file run that code.

// newMainKubelet returns a kubelet from NewMainKubelet that does not run. The feature gates must be
// set.
func newMainKubelet(tCtx ktesting.TContext, containerManager cm.ContainerManager) *Kubelet {
	kubeCfg := &kubeletconfiginternal.KubeletConfiguration{
		SyncFrequency: metav1.Duration{Duration: time.Minute},
		ConfigMapAndSecretChangeDetectionStrategy: kubeletconfiginternal.GetChangeDetectionStrategy,
		ContainerLogMaxSize:                       "10Mi",
		ContainerLogMaxFiles:                      5,
		ImagePullCredentialsVerificationPolicy:    "NeverVerify",
		CrashLoopBackOff:                          kubeletconfiginternal.CrashLoopBackOffConfig{MaxContainerRestartPeriod: &metav1.Duration{Duration: time.Minute}},
	}
	recorder := &record.FakeRecorder{}
	startupTracker := util.NewPodStartupLatencyTracker()
	deps := &Dependencies{
		CAdvisorInterface:        &cadvisortest.Fake{},
		ContainerManager:         containerManager,
		HeartbeatClient:          fake.NewClientset(),
		HostUtil:                 hostutil.NewFakeHostUtil(nil),
		KubeClient:               fake.NewClientset(&v1.Node{ObjectMeta: metav1.ObjectMeta{Name: testKubeletHostname}}),
		Mounter:                  mount.NewFakeMounter(nil),
		OSInterface:              &containertest.FakeOS{},
		PodConfig:                config.NewPodConfig(recorder, startupTracker),
		PodStartupLatencyTracker: startupTracker,
		Recorder:                 recorder,
		RemoteImageService:       critest.NewFakeImageService(),
		RemoteRuntimeService:     critest.NewFakeRuntimeService(),
		TracerProvider:           noopoteltrace.NewTracerProvider(),
	}
	tCtx.Cleanup(releaseCertificateCollector)
	kl, err := NewMainKubelet(tCtx, kubeCfg, deps, &kubeletconfig.ContainerRuntimeOptions{}, testKubeletHostname, testKubeletHostname,
		nil, "", "", "", tCtx.TempDir(), tCtx.TempDir(), "", "", false, nil, nil, "", false, false, metav1.Duration{}, 1, -1, nil, 0, false)
	require.NoError(tCtx, err)
	return kl
}

// releaseCertificateCollector lets the next NewMainKubelet register its metrics collector.
func releaseCertificateCollector() {
	collector := collectors.PodCertificateCollectorFor(nil)
	collector.Create(nil, collector)
	legacyregistry.Registerer().Unregister(collector)
	// The collector is also in the default Prometheus registry, which this package must not import.
	descriptors := make(chan *metrics.Desc, 1)
	collector.DescribeWithStability(descriptors)
	descriptor := <-descriptors
	*descriptor = *metrics.NewDesc("unused_"+rand.Text(), "Unused.", []string{"signer_name", "state"}, nil, metrics.ALPHA, "")
}

// spyContainerManager records what the kubelet passes to the resource managers.
type spyContainerManager struct {
	cm.ContainerManager
	activePods  cm.ActivePodsFunc
	lastRequest *lifecycle.PodAdmitAttributes
}

func (m *spyContainerManager) Start(_ context.Context, _ *v1.Node, activePods cm.ActivePodsFunc, _ cm.GetNodeFunc, _ config.SourcesReady, _ status.PodStatusProvider, _ internalapi.RuntimeService, _ bool) error {
	m.activePods = activePods
	return nil
}

func (m *spyContainerManager) GetAllocateResourcesPodAdmitHandler(klog.Logger) lifecycle.PodAdmitHandler {
	return m
}

// Admit rejects every request, so that the test needs no pod worker.
func (m *spyContainerManager) Admit(_ context.Context, attrs *lifecycle.PodAdmitAttributes) lifecycle.PodAdmitResult {
	m.lastRequest = attrs
	return lifecycle.PodAdmitResult{Reason: "NoCPUs"}
}

// idleEvictionManager does not read the kubelet's state in the background.
type idleEvictionManager struct{ eviction.Manager }

func (idleEvictionManager) Start(context.Context, eviction.DiskInfoProvider, eviction.ActivePodsFunc, eviction.PodCleanedUpFunc, time.Duration) {
}

// startContainerManager runs the startup of a test kubelet's modules. It returns the function from
// which the resource managers learn which containers still hold their resources.
func startContainerManager(tCtx ktesting.TContext, kl *Kubelet) cm.ActivePodsFunc {
	spy := &spyContainerManager{ContainerManager: kl.containerManager}
	kl.containerManager = spy
	kl.evictionManager = idleEvictionManager{kl.evictionManager}
	kl.initializeRuntimeDependentModules(tCtx)
	return spy.activePods
}

// A probe result that arrives between an update and the next sync must not make the pod unready.
func TestReadinessUpdateIgnoresUnallocatedContainer(t *testing.T) {
	featurestesting.SetDynamicContainersDuringTest(t, true)
	tCtx := ktesting.Init(t)
	kl := newMainKubelet(tCtx, cm.NewStubContainerManager())
	allocated := podOfContainers("main", "other")
	kl.podManager.SetPods([]*v1.Pod{podOfContainers("main", "other", "new")})
	require.NoError(t, kl.allocationManager.SetAllocatedResources(tCtx.Logger(), allocated))
	kl.statusManager.SetPodStatus(tCtx.Logger(), allocated, v1.PodStatus{
		Phase:      v1.PodRunning,
		Conditions: []v1.PodCondition{{Type: v1.PodReady, Status: v1.ConditionFalse}, {Type: v1.ContainersReady, Status: v1.ConditionFalse}},
		ContainerStatuses: []v1.ContainerStatus{
			{Name: "main", ContainerID: "test://main", State: v1.ContainerState{Running: &v1.ContainerStateRunning{}}},
			{Name: "other", ContainerID: "test://other", Ready: true, State: v1.ContainerState{Running: &v1.ContainerStateRunning{}}},
		},
	})

	kl.statusManager.SetContainerReadiness(tCtx.Logger(), allocated.UID, kubecontainer.ContainerID{Type: "test", ID: "main"}, true)

	got, ok := kl.statusManager.GetPodStatus(allocated.UID)
	require.True(t, ok)
	assert.True(t, podutil.IsPodReadyConditionTrue(got), "conditions: %v", got.Conditions)
}

// The resource managers give exclusive CPUs and memory only to the containers of an AddOperation.
func TestResourceManagersAdmitAddedContainers(t *testing.T) {
	featurestesting.SetDynamicContainersDuringTest(t, true)
	tCtx := ktesting.Init(t)
	spy := &spyContainerManager{ContainerManager: cm.NewStubContainerManager()}
	kl := newMainKubelet(tCtx, spy)
	pod := podOfContainers()
	pod.Spec.Containers = []v1.Container{guaranteed("main", "1")}
	pod.Status.QOSClass = v1.PodQOSGuaranteed
	allocateAll(tCtx, kl, pod)
	desired := pod.DeepCopy()
	desired.Spec.Containers = append(desired.Spec.Containers, guaranteed("added", "1"))
	kl.podManager.SetPods([]*v1.Pod{desired})

	kl.allocationManager.PushPendingResize(tCtx.Logger(), pod.UID)
	kl.allocationManager.RetryPendingResizes(tCtx, allocation.TriggerReasonPodUpdated)

	require.NotNil(t, spy.lastRequest)
	assert.Equal(t, lifecycle.AddOperation, spy.lastRequest.Operation)
	assert.Equal(t, []string{"main", "added"}, containerNames(spy.lastRequest.Pod))
}

// A volume stays mounted until the kubelet allocates its removal, so it still needs a certificate.
func TestCertificatesAreRequestedForAllocatedVolumes(t *testing.T) {
	featurestesting.SetDynamicContainersDuringTest(t, true)
	tCtx := ktesting.Init(t)
	kl := newMainKubelet(tCtx, cm.NewStubContainerManager())
	_, err := kl.kubeClient.CoreV1().ServiceAccounts("ns").Create(tCtx, &v1.ServiceAccount{ObjectMeta: metav1.ObjectMeta{Name: "default"}}, metav1.CreateOptions{})
	require.NoError(t, err)
	podWithCertificate := func(name string) *v1.Pod {
		pod := podOfContainers("main")
		pod.Spec.ServiceAccountName = "default"
		pod.Spec.Volumes = []v1.Volume{{Name: name, VolumeSource: v1.VolumeSource{Projected: &v1.ProjectedVolumeSource{
			Sources: []v1.VolumeProjection{{PodCertificate: &v1.PodCertificateProjection{SignerName: "example.com/" + name, KeyType: "ED25519"}}},
		}}}}
		return pod
	}
	allocateAll(tCtx, kl, podWithCertificate("allocated"))
	desired := podWithCertificate("unallocated")
	kl.podManager.SetPods([]*v1.Pod{desired})

	kl.podCertificateManager.TrackPod(tCtx, desired)

	var signers []string
	require.Eventually(t, func() bool {
		for state := range kl.podCertificateManager.MetricReport().PodCertificateStates {
			signers = append(signers, state.SignerName)
		}
		return len(signers) > 0
	}, wait.ForeverTestTimeout, 10*time.Millisecond)
	assert.Equal(t, []string{"example.com/allocated"}, signers)
}

// The first addition to a pod, or one after the others are gone, must not pay for its neighbors.
func TestRelistOfDynamicPodInspectsOnlyChanges(t *testing.T) {
	featurestesting.SetDynamicContainersDuringTest(t, true)
	for name, tc := range map[string]struct {
		isDynamic       bool
		wantInspections int
	}{
		"dynamic pod": {isDynamic: true, wantInspections: 1},
		"other pod":   {wantInspections: 4},
	} {
		t.Run(name, func(t *testing.T) {
			tCtx := ktesting.Init(t)
			kl := newMainKubelet(tCtx, cm.NewStubContainerManager())
			kl.podWorkers = &detachingPodWorkers{dynamic: tc.isDynamic}
			runtime := kl.runtimeService.(*critest.FakeRuntimeService)
			labels := map[string]string{kubelettypes.KubernetesPodUIDLabel: "uid"}
			sandbox := &runtimeapi.PodSandboxConfig{Metadata: &runtimeapi.PodSandboxMetadata{Uid: "uid"}, Labels: labels}
			sandboxID, err := runtime.RunPodSandbox(tCtx, sandbox, "")
			require.NoError(t, err)
			startAndRelist := func(names ...string) {
				for _, name := range names {
					config := &runtimeapi.ContainerConfig{Metadata: &runtimeapi.ContainerMetadata{Name: name}, Image: &runtimeapi.ImageSpec{}, Labels: labels}
					id, err := runtime.CreateContainer(tCtx, sandboxID, config, sandbox)
					require.NoError(t, err)
					require.NoError(t, runtime.StartContainer(tCtx, id))
				}
				kl.pleg.(*pleg.GenericPLEG).Relist(tCtx)
			}
			startAndRelist("a", "b", "c")
			before := len(runtime.GetCalls())

			startAndRelist("added")

			inspections := slices.DeleteFunc(runtime.GetCalls()[before:], func(call string) bool { return call != "ContainerStatus" })
			assert.Len(t, inspections, tc.wantInspections)
		})
	}
}

func TestFailedLeaseKeepsRelayedContainerRunning(t *testing.T) {
	featurestesting.SetDynamicContainersDuringTest(t, true)
	tCtx := ktesting.Init(t)
	kl := newMainKubelet(tCtx, cm.NewStubContainerManager())
	var requests atomic.Int32
	kl.heartbeatClient.(*fake.Clientset).PrependReactor("*", "leases", func(clienttesting.Action) (bool, apiruntime.Object, error) {
		requests.Add(1)
		return true, nil, syscall.ECONNREFUSED
	})
	go kl.nodeLeaseController.Run(klog.NewContext(tCtx, klog.Logger{}))
	require.Eventually(t, func() bool { return requests.Load() > 1 }, wait.ForeverTestTimeout, 10*time.Millisecond)

	kl.attachments.Watch(klog.Logger{}, "uid", map[kubecontainer.ContainerID]attachments.Container{commandID: {Relayed: true}}, func() {})
	defer kl.attachments.RemovePod("uid")
	assert.Never(t, func() bool { return kl.attachments.Abandoned("uid", commandID) != nil }, 200*time.Millisecond, 10*time.Millisecond)
}
