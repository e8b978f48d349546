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
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/apiserver/pkg/admission/plugin/resourcequota"
	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"
	podutil "k8s.io/kubernetes/pkg/api/v1/pod"
	api "k8s.io/kubernetes/pkg/apis/core"
	"k8s.io/kubernetes/pkg/apis/core/pods"
)

// userOperations are requests to the API server.
var userOperations = map[string]func(*world, step) error{
	// create creates Pod from Restart, Grace, CPU, Memory, Storage, Init and Containers.
	"create": (*world).createPod,
	// add, remove and swap remove Names, add Containers and apply Updates, through pods/dynamic.
	// They also add and remove the containers' dynamic volumes, subject to KeepVolumes, and apply
	// Exempt, Unexempt and Discard. CPU and Memory set pod-level resources.
	"add":    updateThrough("dynamic"),
	"remove": updateThrough("dynamic"),
	"swap":   updateThrough("dynamic"),
	// fill adds one of Containers, with as much memory as quota admits.
	"fill": (*world).fill,
	// setQuota creates a ResourceQuota with Memory for the limits, and half of that for the requests.
	"setQuota": (*world).setQuota,
	// resize applies Updates, CPU and Memory.
	"resize": updateThrough("resize"),
	// setImage applies Updates.
	"setImage": updateThrough(""),
	// annotate applies Exempt and Unexempt.
	"annotate": func(w *world, s step) error {
		_, err := w.api.update(s.Pod, "", func(pod *v1.Pod) error {
			updateExemptions(pod, s)
			return nil
		})
		return err
	},
	// discard applies Discard.
	"discard": func(w *world, s step) error {
		_, err := w.api.update(s.Pod, "dynamic", func(pod *v1.Pod) error {
			updateDiscards(pod, s)
			return nil
		})
		return err
	},
	// contend makes another client annotate the pod after each read by the kubelet, for the time For.
	"contend": func(w *world, s step) error {
		w.contendedUntil[s.Pod] = time.Now().Add(s.For)
		return nil
	},
	// revert undoes the last change to the pod's regular containers.
	"revert": (*world).revert,
	// debug adds Containers as ephemeral containers.
	"debug": func(w *world, s step) error {
		return w.updatePod(s, "ephemeralcontainers", func(pod *v1.Pod) error {
			for _, c := range s.Containers {
				common := v1.EphemeralContainerCommon(c.build(pod.Generation))
				pod.Spec.EphemeralContainers = append(pod.Spec.EphemeralContainers, v1.EphemeralContainer{EphemeralContainerCommon: common})
			}
			return nil
		})
	},
	// delete deletes the pod with Grace, or by default with the pod's grace period.
	"delete": func(w *world, s step) error {
		if s.Grace == 0 {
			return w.api.delete(s.Pod, metav1.DeleteOptions{})
		}
		return w.api.delete(s.Pod, *metav1.NewDeleteOptions(s.Grace))
	},
	// setDeadline sets an activeDeadlineSeconds that has passed.
	"setDeadline": func(w *world, s step) error {
		return w.updatePod(s, "", func(pod *v1.Pod) error {
			pod.Spec.ActiveDeadlineSeconds = new(int64(1))
			return nil
		})
	},
	"forceDelete": func(w *world, s step) error {
		return w.api.delete(s.Pod, *metav1.NewDeleteOptions(0))
	},
	// evict does what pods/eviction does.
	"evict": func(w *world, s step) error {
		_, err := w.api.update(s.Pod, "status", func(pod *v1.Pod) error {
			podutil.UpdatePodCondition(&pod.Status, &v1.PodCondition{Type: v1.DisruptionTarget, Status: v1.ConditionTrue, Reason: "EvictionByEvictionAPI"})
			return nil
		})
		return errors.Join(err, w.api.delete(s.Pod, metav1.DeleteOptions{}))
	},
}

// nodeEvents are events in containers and failures of the node's components.
var nodeEvents = map[string]func(*world, step){
	// exit makes Names exit with ExitCode.
	"exit": inContainers(func(w *world, s step, c *container) { w.exit(c, s.ExitCode) }),
	// failProbe makes the probe Call fail in Names until they restart.
	"failProbe": inContainers(func(_ *world, s step, c *container) { c.failingProbes.Insert(s.Call) }),
	// attach attaches a client to Names for the time For.
	"attach": inContainers((*world).attach),
	// useMemory makes Names use nearly all of their memory limit.
	"useMemory": inContainers(func(_ *world, _ step, c *container) {
		c.memoryUsage = max(c.memoryUsage, c.resources.MemoryLimitInBytes-mebibyte)
	}),
	// shareMemory makes Names write most of their memory limit to /dev/shm, where it stays.
	"shareMemory": inContainers(func(w *world, s step, c *container) {
		w.sharedMemory[s.Pod] = max(w.sharedMemory[s.Pod], c.resources.MemoryLimitInBytes*3/4)
	}),
	// deleteRemoved deletes the pod's terminating and retained containers, but not their logs.
	"deleteRemoved": func(w *world, s step) {
		w.runtime.containers = slices.DeleteFunc(w.runtime.containers, func(c *container) bool {
			a := w.checker.attempts[c]
			isRemoved := a != nil && a.spec.removed
			if c.pod() != s.Pod || !isRemoved || c.starting {
				return false
			}
			a.deletedExternally = true
			w.exit(c, exitCodeKilled)
			return true
		})
	},
	// killSandbox kills the sandbox's process. The containers keep running.
	"killSandbox": func(w *world, s step) { w.loseSandbox(s.Pod, false) },
	// stopSandbox kills the sandbox and its containers, like "crictl stopp".
	"stopSandbox": func(w *world, s step) { w.loseSandbox(s.Pod, true) },
	// memoryPressure makes the kubelet evict pods.
	"memoryPressure": func(w *world, s step) {
		w.memoryPressureUntil = time.Now().Add(s.For)
		w.checker.memoryPressureBegan(s.For)
	},
	// crashKubelet kills the kubelet, and starts a new one after For.
	"crashKubelet": (*world).restartKubelet,
	// reboot kills the kubelet and every container and sandbox, and starts a new kubelet after For.
	"reboot": func(w *world, s step) {
		w.restartKubelet(s)
		for _, sandbox := range w.runtime.sandboxes {
			w.loseSandbox(sandbox.config.Metadata.Name, false)
		}
		for _, c := range w.runtime.containers {
			if c.isRunning() {
				w.exit(c, exitCodeUnknown)
			}
		}
		clear(w.cgroups)
		clear(w.sharedMemory)
	},
	// crashRuntime kills the container runtime, and starts it again after For.
	"crashRuntime": func(w *world, s step) {
		if w.runtime.process.Err() == nil {
			w.checker.disrupted(s.For)
			w.runtime.exit()
			w.after(s.For+time.Millisecond, w.runtime.start)
		}
	},
	// expect checks that the pod's status contains Status. Only handwritten traces use it.
	"expect": func(w *world, s step) {
		if status := describeStatus(w.checker.pods[s.Pod].pod); !strings.Contains(status, s.Status) {
			w.checker.report(s.Pod, "Trace/UnexpectedStatus", "the status is %q, want %q", status, s.Status)
		}
	},
	// expectProcesses checks that Names, in sorted order, are the pod's containers that have
	// processes. Only handwritten traces use it.
	"expectProcesses": func(w *world, s step) {
		if got := w.containersWithProcesses(s.Pod); !slices.Equal(got, s.Names) {
			w.checker.report(s.Pod, "Trace/UnexpectedProcesses", "at %v, %v have processes, want %v", s.At, got, s.Names)
		}
	},
	// For the duration For, each Call fails without effect, fails after its effect, or blocks.
	"fail":         injectFault,
	"loseResponse": injectFault,
	"stall":        injectFault,
}

var errNoChange = errors.New("the step changes nothing")

func (w *world) createPod(s step) error {
	if w.checker.pods[s.Pod] != nil {
		return errNoChange
	}
	// A pod must declare the volumes that later containers mount, unless they are dynamic.
	volumes := sets.New[string]()
	for _, other := range w.trace.Steps {
		for _, c := range other.Containers {
			if other.Pod == s.Pod && c.Volume != "" && !dynamicVolumeName.MatchString(c.Volume) {
				volumes.Insert(c.Volume)
			}
		}
	}
	pod, err := prepareCreation(buildPod(s, sets.List(volumes)))
	if err == nil {
		err = w.admit(context.Background(), "", pod, nil, false)
	}
	if err == nil {
		w.api.store(pod)
	}
	return err
}

// updatePod admits and stores a change to the step's pod, and retries after the step's Conflicts.
// It returns errNoChange if the update does not change the spec.
func (w *world) updatePod(s step, subresource string, change func(*v1.Pod) error) error {
	var charges resourcequota.Charges
	k := w.checker
	defer func() {
		// Unless it was stored or refunded, the update keeps its charge until the next recalculation.
		k.unreleased = k.unreleased.plus(k.inFlight)
		k.inFlight = amounts{}
	}()
	for attempt := 0; ; attempt++ {
		old := w.api.pods[s.Pod]
		pod, err := w.api.prepare(s.Pod, subresource, change)
		if err != nil {
			return err
		}
		growth := specGrowth(old, toVersioned(pod))
		if err := w.admit(charges.Track(context.Background()), subresource, pod, old, false); err != nil {
			if pods.IsDynamicallyUpdated(pod) {
				k.checkDenial(s.Pod, growth, err)
			}
			return err
		}
		if attempt == s.Conflicts {
			k.inFlight = amounts{}
			return w.storeUpdate(subresource, pod, old)
		}
		k.inFlight = growth
		chargedVersion := w.quota.resourceVersion()
		w.advance(s.For)
		if attempt == 0 && s.Rival != "" {
			w.runRival(s.Rival)
		}
		w.api.touch(s.Pod)
		w.advance(time.Millisecond)
		if s.Precondition {
			if w.quota.resourceVersion() == chargedVersion {
				k.inFlight = amounts{}
			}
			charges.Refund(w.logger)
			return apierrors.NewConflict(podsResource.GroupResource(), s.Pod, errConflict)
		}
	}
}

// runRival makes the pod use the remaining quota, while another update is in flight.
func (w *world) runRival(pod string) {
	w.log(pod, "user", "a rival uses the remaining quota")
	// To the rival, the other update's charge is like that of a failed update.
	k := w.checker
	inFlight, unreleased := k.inFlight, k.unreleased
	k.unreleased = unreleased.plus(inFlight)
	// The quota may be full.
	_ = w.fill(step{Pod: pod, Containers: []containerSpec{{Name: fmt.Sprint("rival", w.api.resourceVersion)}}})
	k.inFlight, k.unreleased = inFlight, unreleased
}

func (w *world) storeUpdate(subresource string, pod *api.Pod, old *v1.Pod) error {
	w.checker.observeAllocations()
	w.checker.subresource = subresource
	defer func() { w.checker.subresource = "" }()
	if w.api.store(pod).Generation == old.Generation {
		return errNoChange
	}
	w.previous[pod.Name] = old
	w.usedSubresource = w.usedSubresource || subresource == "dynamic"
	return nil
}

func updateThrough(subresource string) func(*world, step) error {
	return func(w *world, s step) error {
		return w.updatePod(s, subresource, s.changeSpec(subresource))
	}
}

// changeSpec returns the change that the step makes through the subresource.
func (s step) changeSpec(subresource string) func(*v1.Pod) error {
	return func(pod *v1.Pod) error {
		pod.Spec.Containers = slices.DeleteFunc(pod.Spec.Containers, func(c v1.Container) bool { return slices.Contains(s.Names, c.Name) })
		for _, c := range s.Containers {
			pod.Spec.Containers = append(pod.Spec.Containers, c.build(pod.Generation))
		}
		for c := range podutil.ContainerIter(&pod.Spec, podutil.InitContainers|podutil.Containers) {
			for _, update := range s.Updates {
				if update.Name != c.Name {
					continue
				}
				setResources(&c.Resources, update.CPU, update.Memory)
				if update.Image != "" {
					c.Image = imageRepository + update.Image
				}
			}
		}
		if pod.Spec.Resources == nil && subresource == "dynamic" && s.CPU+s.Memory > 0 {
			pod.Spec.Resources = &v1.ResourceRequirements{}
		}
		if pod.Spec.Resources != nil {
			setResources(pod.Spec.Resources, s.CPU, s.Memory)
		}
		if subresource == "dynamic" {
			updateVolumes(pod, s.KeepVolumes)
			updateExemptions(pod, s)
			updateDiscards(pod, s)
		}
		return nil
	}
}

func (w *world) revert(s step) error {
	previous := w.previous[s.Pod]
	if previous == nil {
		return errNoChange
	}
	return w.updatePod(s, "dynamic", func(pod *v1.Pod) error {
		containers := previous.DeepCopy().Spec.Containers
		for i := range containers {
			// A container that was removed comes back as a new container.
			if c := &containers[i]; findSpec(pod, specID(c)) == nil {
				c.Command[3] = newSpecID(c.Name, pod.Generation)
			}
		}
		pod.Spec.Containers = containers
		updateVolumes(pod, false)
		return nil
	})
}

// inContainers returns an event that happens in each running container of the step's Names.
func inContainers(event func(*world, step, *container)) func(*world, step) {
	return func(w *world, s step) {
		for _, c := range w.runtime.containers {
			if c.pod() == s.Pod && c.isRunning() && slices.Contains(s.Names, c.name()) {
				event(w, s, c)
			}
		}
	}
}

func (w *world) restartKubelet(s step) {
	if w.kubelet != nil {
		w.checker.kubeletCrashed()
		w.crashKubelet()
		time.AfterFunc(s.For+time.Millisecond, w.startKubelet)
	}
}

func (w *world) loseSandbox(pod string, killContainers bool) {
	s := w.runtime.readySandbox(pod)
	if s == nil {
		return
	}
	s.state = runtimeapi.PodSandboxState_SANDBOX_NOTREADY
	w.checker.sandboxLost(pod)
	for _, c := range w.runtime.containers {
		if killContainers && c.sandbox == s && c.isRunning() {
			w.exit(c, exitCodeKilled)
		}
	}
}

func injectFault(w *world, s step) {
	w.faults[s.Call] = fault{op: s.Op, until: time.Now().Add(s.For)}
}
