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

package validation

import (
	"testing"

	podtest "k8s.io/kubernetes/pkg/api/pod/testing"
	"k8s.io/kubernetes/pkg/apis/core"
)

// FuzzValidatePodDynamicUpdate looks for panics and for accepted updates that violate a
// restriction. The input bits select the contents of the old and the new pod.
func FuzzValidatePodDynamicUpdate(f *testing.F) {
	for _, seed := range []uint64{0, 1, 0xff, 0xffff, 1 << 40, ^uint64(0)} {
		f.Add(seed, uint8(seed))
	}
	f.Fuzz(func(t *testing.T, bits uint64, order uint8) {
		nextBit := func() bool { bit := bits&1 == 1; bits >>= 1; return bit }
		oldPod := runningPod()
		if nextBit() {
			change("main", requests("cpu=100m"))(oldPod)
		}
		if nextBit() {
			podtest.SetEphemeralContainers(debugger("side"))(oldPod)
		}
		if nextBit() {
			initContainer("init")(oldPod)
		}
		if nextBit() {
			change("main", env("CPU", cpuOf("side")))(oldPod)
		}
		if nextBit() {
			oldPod.Status.Phase = core.PodPending
		}
		newPod := oldPod.DeepCopy()
		if nextBit() {
			remove("side")(newPod)
		}
		if nextBit() {
			remove("main")(newPod)
		}
		for _, name := range []string{"new", "main", "init", "debugger"} {
			if !nextBit() {
				continue
			}
			var with []podtest.TweakContainer
			if nextBit() {
				with = append(with, port(1, 1))
			}
			if nextBit() {
				with = append(with, privileged(true))
			}
			if nextBit() {
				with = append(with, limits("example.com/gpu=1"))
			}
			if nextBit() {
				with = append(with, env("CPU", cpuOf("side")))
			}
			add(name, with...)(newPod)
		}
		if n := len(newPod.Spec.Containers); n > 0 {
			i := int(order) % n
			newPod.Spec.Containers = append(newPod.Spec.Containers[i:], newPod.Spec.Containers[:i]...)
		}
		if nextBit() {
			newPod.Spec.InitContainers = nil
		}
		if nextBit() {
			newPod.Spec.EphemeralContainers = nil
		}

		if errs := ValidatePodDynamicUpdate(newPod, oldPod, PodValidationOptions{}, PodValidationOptions{}); len(errs) > 0 {
			return
		}
		changes := DiffContainers(&newPod.Spec, &oldPod.Spec)
		if changes.Any() && oldPod.Status.Phase != core.PodRunning {
			t.Errorf("accepted a container change in phase %s", oldPod.Status.Phase)
		}
		if len(newPod.Spec.InitContainers) != len(oldPod.Spec.InitContainers) || len(newPod.Spec.EphemeralContainers) != len(oldPod.Spec.EphemeralContainers) {
			t.Errorf("accepted a change of init or ephemeral containers")
		}
		for _, i := range changes.Added {
			ctr := newPod.Spec.Containers[i]
			if len(ctr.Ports) > 0 || ctr.SecurityContext != nil || len(ctr.Resources.Requests) > 0 {
				t.Errorf("accepted an added container that violates a restriction: %v", ctr)
			}
		}
		for _, removed := range changes.Removed {
			if refs := resourceFieldReferences(newPod, &oldPod.Status)[removed.Name]; len(refs) > 0 {
				t.Errorf("accepted the removal of %s, which is referenced by %v", removed.Name, refs)
			}
		}
	})
}
