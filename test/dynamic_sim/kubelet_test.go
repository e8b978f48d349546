//go:build linux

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

package dynamicsim

import (
	"context"
	"crypto/rand"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"strings"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/tools/record"
	"k8s.io/component-base/metrics"
	"k8s.io/klog/v2"
	kubeletconfigv1beta1 "k8s.io/kubelet/config/v1beta1"
	"k8s.io/kubernetes/pkg/kubelet"
	kubeletconfig "k8s.io/kubernetes/pkg/kubelet/apis/config"
	kubeletscheme "k8s.io/kubernetes/pkg/kubelet/apis/config/scheme"
	"k8s.io/kubernetes/pkg/kubelet/cm"
	"k8s.io/kubernetes/pkg/kubelet/config"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
	runtimeconfig "k8s.io/kubernetes/pkg/kubelet/kubeletconfig"
	"k8s.io/kubernetes/pkg/kubelet/metrics/collectors"
	"k8s.io/kubernetes/pkg/kubelet/pluginmanager/cache"
	kubetypes "k8s.io/kubernetes/pkg/kubelet/types"
	"k8s.io/kubernetes/pkg/kubelet/util"
	"k8s.io/kubernetes/pkg/util/oom"
	"k8s.io/kubernetes/pkg/volume/configmap"
	"k8s.io/kubernetes/pkg/volume/emptydir"
	"k8s.io/kubernetes/pkg/volume/util/hostutil"
	"k8s.io/kubernetes/pkg/volume/util/subpath"
	"k8s.io/mount-utils"
)

// nodeName is an IP address, so that the kubelet does not look it up in DNS.
const nodeName = "192.0.2.1"

// kubeletProcess is a kubelet from its start to its crash.
type kubeletProcess struct {
	*kubelet.Kubelet
	events chan podEvent
	// crash disconnects the kubelet. Its goroutines cannot be killed, but they have no effect anymore.
	crash context.CancelFunc
}

func newKubeletConfig(t trace) *kubeletconfig.KubeletConfiguration {
	scheme, _, err := kubeletscheme.NewSchemeAndCodecs()
	must(err)
	versioned := &kubeletconfigv1beta1.KubeletConfiguration{}
	c := &kubeletconfig.KubeletConfiguration{}
	scheme.Default(versioned)
	must(scheme.Convert(versioned, c, nil))

	// G2 does not apply to serialized or rate-limited pulls.
	c.SerializeImagePulls = false
	c.MaxParallelImagePulls = nil
	c.RegistryPullQPS = 0
	c.CrashLoopBackOff.MaxContainerRestartPeriod = &metav1.Duration{Duration: t.maxRestartBackoff()}
	c.ConfigMapAndSecretChangeDetectionStrategy = kubeletconfig.GetChangeDetectionStrategy
	c.EvictionHard = nil
	c.EnforceNodeAllocatable = nil
	c.EvictionPressureTransitionPeriod.Duration = 0
	if t.has("memoryPressure") {
		c.EvictionHard = map[string]string{"memory.available": "100Mi"}
	}
	// These settings avoid the host.
	c.MakeIPTablesUtilChains = false
	c.ResolverConfig = ""
	// The default is the socket of the host's runtime.
	c.ContainerRuntimeEndpoint = ""
	c.LocalStorageCapacityIsolation = false
	// These settings avoid periodic work that does not affect pods.
	c.NodeStatusUpdateFrequency.Duration = forever
	c.NodeLeaseDurationSeconds = int32(forever.Seconds())
	c.ImageGCHighThresholdPercent = 100
	c.VolumeStatsAggPeriod.Duration = 0
	c.ContainerLogMonitorInterval.Duration = forever
	return c
}

// setNeverStop replaces the channel on which many of the kubelet's loops wait. The original was
// created outside the bubble, so waiting for it would stop virtual time.
//
// The previous kubelet has read the variable at an earlier virtual time, but the race detector does
// not know of that order.
//
//go:norace
func setNeverStop(stop <-chan struct{}) {
	wait.NeverStop = stop
}

// startKubelet runs a new kubelet on a copy of the previous kubelet's root directory. The caller
// must not hold w.mu.
func (w *world) startKubelet() {
	ctx, crash := context.WithCancel(klog.NewContext(context.Background(), w.logger))
	setNeverStop(ctx.Done())
	renameCollectedMetrics()

	runtime := &runtimeClient{w: w, connection: ctx}
	client := &apiClient{Clientset: w.clientset, w: w, connection: ctx}
	recorder := &record.FakeRecorder{}
	if w.meter != nil {
		recorder.Events = w.meter.events
	}
	startupTracker := util.NewPodStartupLatencyTracker()
	deps := &kubelet.Dependencies{
		Options:                   []kubelet.Option{disablePluginManager},
		CAdvisorInterface:         &fakeCadvisor{w: w},
		ContainerManager:          &containerManager{cm.NewStubContainerManager(), podCgroups{w: w, connection: ctx}},
		KubeClient:                client,
		HeartbeatClient:           client,
		Mounter:                   &mount.FakeMounter{},
		HostUtil:                  fakeHostUtil{hostutil.NewFakeHostUtil(nil)},
		OOMAdjuster:               oom.NewFakeOOMAdjuster(),
		OSInterface:               confinedOS{dir: w.dir, connection: ctx},
		PodConfig:                 config.NewPodConfig(recorder, startupTracker),
		Recorder:                  recorder,
		Subpather:                 &subpath.FakeSubpath{},
		TracerProvider:            syncTracing{w: w, connection: ctx},
		VolumePlugins:             append(configmap.ProbeVolumePlugins(), emptydir.ProbeVolumePlugins()...),
		RemoteRuntimeService:      runtime,
		RemoteImageService:        runtime,
		PodStartupLatencyTracker:  startupTracker,
		NodeStartupLatencyTracker: util.NewNodeStartupLatencyTracker(w.logger),
	}
	// The unpatched kubelet has no such field. TestCycleCost fails if the writers are not used.
	if field := reflect.ValueOf(deps).Elem().FieldByName("StatusWriterClient"); field.IsValid() {
		field.Set(reflect.ValueOf(&apiClient{Clientset: w.clientset, w: w, connection: ctx, isForWriters: true}))
	}
	source := deps.PodConfig.Channel(ctx, kubetypes.ApiserverSource)
	must(os.MkdirAll(w.rootDir(), 0o755))
	k, err := kubelet.NewMainKubelet(ctx, newKubeletConfig(w.trace), deps, &runtimeconfig.ContainerRuntimeOptions{},
		nodeName, nodeName, nil, "", "", "", w.rootDir(), filepath.Join(w.dir, "logs"), "", "", false, nil, nil, "",
		false, false, metav1.Duration{}, 1, -1, nil, 0, false)
	must(err)

	w.mu.Lock()
	defer w.mu.Unlock()
	w.kubelet = &kubeletProcess{Kubelet: k, events: make(chan podEvent, 1000), crash: crash}
	w.checker.kubeletStarted()
	go client.watchPods(w.api.list(), w.kubelet.events, func(pods []*v1.Pod) {
		select {
		case source <- struct{ Pods []*v1.Pod }{pods}:
		case <-ctx.Done():
		}
	})
	k.StartGarbageCollection(ctx)
	go k.Run(ctx, deps.PodConfig.Updates())
}

func (w *world) rootDir() string {
	return filepath.Join(w.dir, fmt.Sprint("kubelet", w.crashes))
}

// crashKubelet disconnects the kubelet and copies its root directory for the next one.
func (w *world) crashKubelet() {
	old := w.rootDir()
	w.crashes++
	must(os.CopyFS(w.rootDir(), os.DirFS(old)))
	w.kubelet.crash()
	w.kubelet = nil
}

// renameCollectedMetrics allows another kubelet in this process to register its collectors.
func renameCollectedMetrics() {
	descriptors := make(chan *metrics.Desc, 100)
	collectors.NewVolumeStatsCollector(nil).DescribeWithStability(descriptors)
	collectors.NewLogMetricsCollector(nil).DescribeWithStability(descriptors)
	collectors.PodCertificateCollectorFor(nil).DescribeWithStability(descriptors)
	close(descriptors)
	for descriptor := range descriptors {
		*descriptor = *metrics.NewDesc("unused_"+rand.Text(), "Unused.", nil, nil, metrics.ALPHA, "")
	}
}

// disablePluginManager prevents the kubelet from watching the file system, which would stop virtual
// time. The plugin manager is the only such component that Dependencies cannot replace.
func disablePluginManager(k *kubelet.Kubelet) {
	// Options run after NewMainKubelet has set the field.
	field := reflect.ValueOf(k).Elem().FieldByName("pluginManager")
	reflect.NewAt(field.Type(), field.Addr().UnsafePointer()).Elem().Set(reflect.ValueOf(noPluginManager{}))
}

type noPluginManager struct{}

func (noPluginManager) Run(context.Context, config.SourcesReady, <-chan struct{}) {}
func (noPluginManager) AddHandler(string, cache.PluginHandler)                    {}

// fakeHostUtil adds what the kubelet needs for a subPath.
type fakeHostUtil struct {
	*hostutil.FakeHostUtil
}

func (fakeHostUtil) GetMode(string) (os.FileMode, error) { return 0o755, nil }

// confinedOS ignores changes outside the simulation's directory, such as /var/log/containers, and
// all changes by a kubelet that has crashed.
type confinedOS struct {
	kubecontainer.RealOS
	dir        string
	connection context.Context
}

func (o confinedOS) confine(path string, operation func() error) error {
	if o.connection.Err() != nil || !strings.HasPrefix(path, o.dir) {
		return nil
	}
	return operation()
}

func (o confinedOS) MkdirAll(path string, mode os.FileMode) error {
	return o.confine(path, func() error { return os.MkdirAll(path, mode) })
}

func (o confinedOS) Symlink(target, path string) error {
	return o.confine(path, func() error { return os.Symlink(target, path) })
}

func (o confinedOS) Remove(path string) error {
	return o.confine(path, func() error { return os.Remove(path) })
}

func (o confinedOS) RemoveAll(path string) error {
	return o.confine(path, func() error { return os.RemoveAll(path) })
}

func (o confinedOS) Glob(pattern string) (matches []string, err error) {
	err = o.confine(pattern, func() (err error) {
		matches, err = filepath.Glob(pattern)
		return err
	})
	return matches, err
}
