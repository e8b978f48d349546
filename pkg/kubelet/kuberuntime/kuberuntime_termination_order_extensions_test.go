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

package kuberuntime

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	featurestesting "k8s.io/kubernetes/pkg/features/testing"
)

func TestSlotDelayExtendsGracePeriodOfSidecar(t *testing.T) {
	for name, tc := range map[string]struct {
		delay, exitAfter, wantWait time.Duration
		wantGracePeriod            int64
	}{
		"no delay":                          {exitAfter: time.Hour, wantWait: 30 * time.Second},
		"the container uses all its period": {delay: 4500 * time.Millisecond, exitAfter: time.Hour, wantWait: 35 * time.Second},
		"the container exits earlier":       {delay: 5 * time.Second, exitAfter: 25 * time.Second, wantWait: 25 * time.Second, wantGracePeriod: 10},
		"the delay exceeds the period":      {delay: time.Minute, exitAfter: time.Hour, wantWait: 90 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				ordering := newTerminationOrdering(&v1.Pod{Spec: v1.PodSpec{
					InitContainers: []v1.Container{{Name: "sidecar", RestartPolicy: new(v1.ContainerRestartPolicyAlways)}},
					Containers:     []v1.Container{{Name: "main"}},
				}}, []string{"sidecar", "main"})
				ordering.slotDelay.start()
				time.AfterFunc(tc.delay, ordering.slotDelay.stop)
				time.AfterFunc(tc.exitAfter, func() { ordering.containerTerminated("main") })
				began := time.Now()

				assert.Equal(t, tc.wantGracePeriod, ordering.waitForTurnWithExtension("sidecar", 30))
				assert.Equal(t, tc.wantWait, time.Since(began))
				assert.Equal(t, int64(30), ordering.waitForTurnWithExtension("main", 30), "the grace period of a regular container")
			})
		})
	}
}

func TestTemporaryContainerExtendsGracePeriodOfSidecar(t *testing.T) {
	featurestesting.SetDynamicContainersDuringTest(t, true)
	const gracePeriod, never = 30, 3600
	// All values are in seconds. main, command and later are the exits of those containers.
	for name, tc := range map[string]struct {
		hook, main, command, later int64
		wantTurn, wantGracePeriod  int64
	}{
		"the command exits first":            {main: 10, command: 5, wantTurn: 10, wantGracePeriod: 20},
		"the command exits last":             {main: 10, command: 25, wantTurn: 25, wantGracePeriod: 20},
		"the command uses all its period":    {command: 30, wantTurn: 30, wantGracePeriod: 30},
		"the stop of the command fails":      {main: 10, command: never, wantTurn: 30, wantGracePeriod: 20},
		"the workload uses all its period":   {main: never, command: never, wantTurn: 30},
		"the hook overlaps with the command": {hook: 20, command: 25, wantTurn: 25, wantGracePeriod: 10},
		"a later sidecar follows":            {main: 2, command: 29, later: 37, wantTurn: 37, wantGracePeriod: 20},
		"a later sidecar follows the hook":   {hook: 25, command: 25, later: 45, wantTurn: 45, wantGracePeriod: 5},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				always := new(v1.ContainerRestartPolicyAlways)
				// The command has been removed, so the spec lacks it.
				pod := &v1.Pod{Spec: v1.PodSpec{
					InitContainers: []v1.Container{{Name: "sidecar", RestartPolicy: always}, {Name: "later", RestartPolicy: always}},
					Containers:     []v1.Container{{Name: "main"}},
				}}
				ordering := newTerminationOrdering(pod, []string{"sidecar", "later", "main", "command"})
				ordering.extendForTemporary(pod, sets.New("command"), gracePeriod)
				for container, exit := range map[string]int64{"main": tc.main, "command": tc.command, "later": tc.later} {
					time.AfterFunc(time.Duration(exit)*time.Second, func() { ordering.containerTerminated(container) })
				}
				began := time.Now()
				time.Sleep(time.Duration(tc.hook) * time.Second)

				assert.Equal(t, tc.wantGracePeriod, ordering.waitForTurnWithExtension("sidecar", gracePeriod-tc.hook))
				assert.Equal(t, time.Duration(tc.wantTurn)*time.Second, time.Since(began))
				time.Sleep(time.Minute)
			})
		})
	}
}
