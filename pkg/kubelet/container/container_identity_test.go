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

package container

import (
	"testing"

	"github.com/google/go-cmp/cmp"
	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/utils/ptr"
)

func TestSameContainer(t *testing.T) {
	container := v1.Container{
		Name: "w", Image: "a", Command: []string{"run"}, Env: []v1.EnvVar{{Name: "A", Value: "1"}},
		Ports:           []v1.ContainerPort{{ContainerPort: 80}},
		SecurityContext: &v1.SecurityContext{RunAsUser: ptr.To[int64](1)},
		ReadinessProbe:  &v1.Probe{ProbeHandler: v1.ProbeHandler{HTTPGet: &v1.HTTPGetAction{Port: intstr.FromInt32(80)}}},
	}
	for name, tc := range map[string]struct {
		change func(*v1.Container)
		same   bool
	}{
		"nothing":     {func(*v1.Container) {}, true},
		"image":       {func(c *v1.Container) { c.Image = "b" }, true},
		"pull policy": {func(c *v1.Container) { c.ImagePullPolicy = v1.PullAlways }, true},
		"resources": {func(c *v1.Container) {
			c.Resources.Requests = v1.ResourceList{v1.ResourceCPU: resource.MustParse("1")}
		}, true},
		"claims":       {func(c *v1.Container) { c.Resources.Claims = []v1.ResourceClaim{{Name: "gpu"}} }, false},
		"command":      {func(c *v1.Container) { c.Command = []string{"other"} }, false},
		"env":          {func(c *v1.Container) { c.Env = []v1.EnvVar{{Name: "A", Value: "2"}} }, false},
		"env value":    {func(c *v1.Container) { c.Env[0].Value = "" }, false},
		"directory":    {func(c *v1.Container) { c.WorkingDir = "/w" }, false},
		"read-only":    {func(c *v1.Container) { c.SecurityContext.ReadOnlyRootFilesystem = ptr.To(true) }, false},
		"probe":        {func(c *v1.Container) { c.LivenessProbe = &v1.Probe{} }, false},
		"volume mount": {func(c *v1.Container) { c.VolumeMounts = []v1.VolumeMount{{Name: "v", MountPath: "/v"}} }, false},
		"user":         {func(c *v1.Container) { c.SecurityContext.RunAsUser = ptr.To[int64](2) }, false},
		// What an API server may default that is newer than the one that the other container came from.
		"defaulted text":       {func(c *v1.Container) { c.TerminationMessagePath = "/dev/termination-log" }, true},
		"defaulted enum":       {func(c *v1.Container) { c.Ports[0].Protocol = v1.ProtocolTCP }, true},
		"defaulted number":     {func(c *v1.Container) { c.ReadinessProbe.PeriodSeconds = 10 }, true},
		"defaulted pointer":    {func(c *v1.Container) { c.SecurityContext.ProcMount = ptr.To(v1.DefaultProcMount) }, true},
		"defaulted in a probe": {func(c *v1.Container) { c.ReadinessProbe.HTTPGet.Path = "/" }, true},
		"defaulted in many places": {func(c *v1.Container) {
			c.TerminationMessagePolicy = v1.TerminationMessageReadFile
			c.RestartPolicy = ptr.To(v1.ContainerRestartPolicyAlways)
		}, true},
	} {
		t.Run(name, func(t *testing.T) {
			changed := *container.DeepCopy()
			tc.change(&changed)
			if got := IsSameContainer(&container, &changed); got != tc.same {
				t.Errorf("IsSameContainer: got %v, want %v", got, tc.same)
			}
			if got := IsSameContainer(&changed, &container); got != tc.same {
				t.Errorf("IsSameContainer the other way round: got %v, want %v", got, tc.same)
			}
		})
	}
}

func TestDiffContainers(t *testing.T) {
	pod := func(containers ...v1.Container) *v1.Pod { return &v1.Pod{Spec: v1.PodSpec{Containers: containers}} }
	a := v1.Container{Name: "a", Image: "1"}
	b := v1.Container{Name: "b", Image: "1"}
	a2 := v1.Container{Name: "a", Image: "2"}
	otherA := v1.Container{Name: "a", Image: "1", Command: []string{"other"}}

	for name, tc := range map[string]struct {
		oldPod, newPod *v1.Pod
		want           ContainersDiff
	}{
		"nothing changes":              {pod(a), pod(a), ContainersDiff{}},
		"another order is no change":   {pod(a, b), pod(b, a), ContainersDiff{}},
		"one is added":                 {pod(a), pod(a, b), ContainersDiff{Added: []*v1.Container{&b}}},
		"one is removed":               {pod(a, b), pod(b), ContainersDiff{Removed: []*v1.Container{&a}}},
		"one takes another's place":    {pod(a), pod(b), ContainersDiff{Added: []*v1.Container{&b}, Removed: []*v1.Container{&a}}},
		"an image changes":             {pod(a), pod(a2), ContainersDiff{}},
		"a name is that of another":    {pod(a), pod(otherA), ContainersDiff{Added: []*v1.Container{&otherA}, Removed: []*v1.Container{&a}}},
		"init containers do not count": {&v1.Pod{Spec: v1.PodSpec{InitContainers: []v1.Container{a}}}, pod(), ContainersDiff{}},
	} {
		t.Run(name, func(t *testing.T) {
			if diff := cmp.Diff(tc.want, DiffContainers(tc.oldPod, tc.newPod)); diff != "" {
				t.Errorf("(-want +got):\n%s", diff)
			}
		})
	}
}

func TestNextContainerGenerations(t *testing.T) {
	container := func(name, command string) v1.Container { return v1.Container{Name: name, Command: []string{command}} }
	main := container("main", "a")
	w := container("w", "a")
	otherW := container("w", "b")
	defaulted := w
	defaulted.TerminationMessagePath = "/dev/termination-log"

	for name, tc := range map[string]struct {
		allocated   []v1.Container
		generations map[string]int64
		next        []v1.Container
		want        map[string]int64
	}{
		"the first allocation says nothing":      {nil, nil, []v1.Container{main, w}, nil},
		"added":                                  {[]v1.Container{main}, nil, []v1.Container{main, w}, map[string]int64{"w": 7}},
		"retained":                               {[]v1.Container{main, w}, map[string]int64{"w": 5}, []v1.Container{w, main}, map[string]int64{"w": 5}},
		"removed":                                {[]v1.Container{main, w}, map[string]int64{"w": 5}, []v1.Container{main}, map[string]int64{}},
		"added again, nothing allocated between": {[]v1.Container{main, w}, map[string]int64{"w": 5}, []v1.Container{main, otherW}, map[string]int64{"w": 7}},
		"there from the start, and replaced":     {[]v1.Container{main, w}, nil, []v1.Container{main, otherW}, map[string]int64{"w": 7}},
		"defaulted by another API server":        {[]v1.Container{main, w}, map[string]int64{"w": 5}, []v1.Container{main, defaulted}, map[string]int64{"w": 5}},
	} {
		t.Run(name, func(t *testing.T) {
			var allocated *v1.PodSpec
			if tc.allocated != nil {
				allocated = &v1.PodSpec{Containers: tc.allocated}
			}
			next := &v1.Pod{ObjectMeta: metav1.ObjectMeta{Generation: 7}, Spec: v1.PodSpec{Containers: tc.next}}
			if diff := cmp.Diff(tc.want, NextContainerGenerations(allocated, tc.generations, next)); diff != "" {
				t.Errorf("(-want +got):\n%s", diff)
			}
		})
	}
}
