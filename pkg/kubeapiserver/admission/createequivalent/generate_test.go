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

package createequivalent

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
)

// behavior is what a generated webhook or policy does to a pod. It returns false to deny.
type behavior func(pod *v1.Pod) bool

// hook is a generated webhook or policy.
type hook struct {
	kind string
	run  behavior
	variant
	skipsDryRun bool
}

// variant is the configuration of a webhook.
type variant struct{ matchesUpdate, reinvocable, hasSideEffects bool }

func (h hook) String() string {
	return fmt.Sprintf("%s%+v skipsDryRun=%t", h.kind, h.variant, h.skipsDryRun)
}

func (h hook) call(pod *v1.Pod, dryRun bool) bool { return dryRun && h.skipsDryRun || h.run(pod) }

func mutate(change func(*v1.Pod)) behavior {
	return func(pod *v1.Pod) bool {
		change(pod)
		return true
	}
}

func mutateContainers(change func(*v1.Pod, *v1.Container)) behavior {
	return mutate(func(pod *v1.Pod) {
		for i := range pod.Spec.Containers {
			change(pod, &pod.Spec.Containers[i])
		}
	})
}

func setEnv(c *v1.Container, env v1.EnvVar) {
	c.Env = upsert(c.Env, []*v1.EnvVar{&env}, func(e *v1.EnvVar) string { return e.Name })
}

func hasContainer(pod *v1.Pod, name string) bool {
	return slices.ContainsFunc(slices.Concat(pod.Spec.InitContainers, pod.Spec.Containers), func(c v1.Container) bool { return c.Name == name })
}

func hasOnlyGoodImages(pod *v1.Pod) bool {
	return !slices.ContainsFunc(pod.Spec.Containers, func(c v1.Container) bool { return strings.HasSuffix(c.Image, "bad") })
}

func emptyDir(name string) v1.Volume {
	return v1.Volume{Name: name, VolumeSource: v1.VolumeSource{EmptyDir: &v1.EmptyDirVolumeSource{}}}
}

// injectVolume mounts a volume in every container.
func injectVolume(nameOf func(*v1.Pod) string, again bool) behavior {
	return func(pod *v1.Pod) bool {
		name := nameOf(pod)
		if again || !slices.ContainsFunc(pod.Spec.Volumes, func(v v1.Volume) bool { return v.Name == name }) {
			pod.Spec.Volumes = append(pod.Spec.Volumes, emptyDir(name))
		}
		return mutateContainers(func(_ *v1.Pod, c *v1.Container) {
			c.VolumeMounts = upsert(c.VolumeMounts, []*v1.VolumeMount{{Name: name, MountPath: "/" + name}}, func(m *v1.VolumeMount) string { return m.Name })
		})(pod)
	}
}

func annotationRef(key string) *v1.ObjectFieldSelector {
	return &v1.ObjectFieldSelector{APIVersion: "v1", FieldPath: fmt.Sprintf("metadata.annotations['%s']", key)}
}

var mutators = []hook{
	{kind: "annotation", run: mutate(func(pod *v1.Pod) { metav1.SetMetaDataAnnotation(&pod.ObjectMeta, "constant", "true") })},
	{kind: "count", run: mutate(func(pod *v1.Pod) {
		metav1.SetMetaDataAnnotation(&pod.ObjectMeta, "count", fmt.Sprint(len(pod.Spec.Containers)))
	})},
	{kind: "verdict", run: mutate(func(pod *v1.Pod) {
		metav1.SetMetaDataAnnotation(&pod.ObjectMeta, "verdict", fmt.Sprint(hasOnlyGoodImages(pod)))
	})},
	{kind: "label", run: mutate(func(pod *v1.Pod) {
		metav1.SetMetaDataLabel(&pod.ObjectMeta, "trusted", fmt.Sprint(hasOnlyGoodImages(pod)))
	})},
	{kind: "env", run: mutateContainers(func(_ *v1.Pod, c *v1.Container) { setEnv(c, v1.EnvVar{Name: "ENV", Value: "set"}) })},
	{kind: "appended env", run: mutateContainers(func(_ *v1.Pod, c *v1.Container) { c.Env = append(c.Env, v1.EnvVar{Name: "APPENDED"}) })},
	{kind: "copied annotation", run: mutateContainers(func(pod *v1.Pod, c *v1.Container) {
		if !slices.ContainsFunc(c.Env, func(e v1.EnvVar) bool { return e.Name == "COPY" && e.Value != "" }) {
			setEnv(c, v1.EnvVar{Name: "COPY", Value: pod.Annotations["count"] + pod.Annotations["verdict"]})
		}
	})},
	{kind: "referenced annotation", run: mutateContainers(func(_ *v1.Pod, c *v1.Container) {
		setEnv(c, v1.EnvVar{Name: "REF", ValueFrom: &v1.EnvVarSource{FieldRef: annotationRef("count")}})
	})},
	{kind: "default directory", run: mutateContainers(func(_ *v1.Pod, c *v1.Container) { c.WorkingDir = cmp.Or(c.WorkingDir, "/default") })},
	{kind: "forced directory", run: mutateContainers(func(_ *v1.Pod, c *v1.Container) { c.WorkingDir = "/forced" })},
	{kind: "first container", run: mutate(func(pod *v1.Pod) { setEnv(&pod.Spec.Containers[0], v1.EnvVar{Name: "FIRST"}) })},
	{kind: "mirror", run: mutateContainers(func(_ *v1.Pod, c *v1.Container) { c.Image = "mirror/" + strings.TrimPrefix(c.Image, "mirror/") })},
	{kind: "volume", run: injectVolume(func(*v1.Pod) string { return "injected" }, false)},
	{kind: "reinjected volume", run: injectVolume(func(*v1.Pod) string { return "reinjected" }, true)},
	{kind: "volume named after the pod", run: injectVolume(func(pod *v1.Pod) string { return cmp.Or(pod.Name, pod.GenerateName) + "token" }, false)},
	{kind: "size limit", run: mutate(func(pod *v1.Pod) {
		for _, volume := range pod.Spec.Volumes {
			if volume.EmptyDir != nil {
				volume.EmptyDir.SizeLimit = new(resource.MustParse("1Gi"))
			}
		}
	})},
	{kind: "sidecar", run: mutate(func(pod *v1.Pod) {
		if !hasContainer(pod, "sidecar") {
			pod.Spec.Containers = append(pod.Spec.Containers, v1.Container{Name: "sidecar", Image: "image"})
		}
	})},
	{kind: "reinjected sidecar", run: mutate(func(pod *v1.Pod) {
		pod.Spec.Containers = slices.Insert(pod.Spec.Containers, 0, v1.Container{Name: "reinjected", Image: "image"})
	})},
	{kind: "reinjected init container", run: mutate(func(pod *v1.Pod) {
		pod.Spec.InitContainers = append(pod.Spec.InitContainers, v1.Container{Name: "init", Image: "image"})
	})},
	{kind: "proxied probes", run: mutate(func(pod *v1.Pod) {
		proxy := v1.Container{Name: "proxy", Image: "image"}
		for _, c := range pod.Spec.Containers {
			if c.ReadinessProbe != nil && c.ReadinessProbe.HTTPGet != nil {
				c.ReadinessProbe.HTTPGet.Port = intstr.FromInt32(15020)
				proxy.Args = append(proxy.Args, c.Name)
			}
		}
		pod.Spec.InitContainers = upsert(pod.Spec.InitContainers, []*v1.Container{&proxy}, func(c *v1.Container) string { return c.Name })
	})},
	{kind: "probe timeout", run: mutateContainers(func(_ *v1.Pod, c *v1.Container) {
		if c.ReadinessProbe != nil {
			c.ReadinessProbe.TimeoutSeconds = 5
		}
	})},
	{kind: "user", run: mutate(func(pod *v1.Pod) { pod.Spec.SecurityContext = &v1.PodSecurityContext{RunAsUser: new(int64(1))} })},
	{kind: "reinjected host alias", run: mutate(func(pod *v1.Pod) {
		pod.Spec.HostAliases = append(pod.Spec.HostAliases, v1.HostAlias{IP: "10.0.0.1", Hostnames: []string{"a"}})
	})},
	{kind: "node selector", run: mutate(func(pod *v1.Pod) { pod.Spec.NodeSelector = map[string]string{"a": "b"} })},
	{kind: "denial", run: hasOnlyGoodImages},
	{kind: "guard", run: mutate(func(pod *v1.Pod) {
		if !hasOnlyGoodImages(pod) && !hasContainer(pod, "guard") {
			pod.Spec.Containers = append(pod.Spec.Containers, v1.Container{Name: "guard", Image: "image"})
			pod.Spec.ActiveDeadlineSeconds = new(int64(60))
		}
	})},
	{kind: "preStop sleep", run: mutateContainers(func(_ *v1.Pod, c *v1.Container) {
		c.Lifecycle = &v1.Lifecycle{PreStop: &v1.LifecycleHandler{Sleep: &v1.SleepAction{Seconds: 5}}}
	})},
	// An apply configuration that lists each container fails if two have the same name.
	{kind: "apply configuration", run: func(pod *v1.Pod) bool {
		return len(byName(pod.Spec.Containers, v1ContainerName)) == len(pod.Spec.Containers)
	}},
}

var validators = []hook{
	{kind: "verdict", run: func(pod *v1.Pod) bool { return pod.Annotations["verdict"] != "false" }},
	{kind: "label", run: func(pod *v1.Pod) bool { return pod.Labels["trusted"] != "false" }},
	{kind: "guard", run: func(pod *v1.Pod) bool {
		return hasOnlyGoodImages(pod) || hasContainer(pod, "guard") && pod.Spec.ActiveDeadlineSeconds != nil
	}},
	{kind: "images", run: hasOnlyGoodImages},
	{kind: "size", run: func(pod *v1.Pod) bool { return len(pod.Spec.InitContainers)+len(pod.Spec.Containers) <= 4 }},
	{kind: "name", run: func(pod *v1.Pod) bool { return pod.Name != "" }},
	{kind: "system fields", run: func(pod *v1.Pod) bool {
		return pod.UID != "" && !pod.CreationTimestamp.IsZero() && pod.Generation > 0 && pod.Status.QOSClass == v1.PodQOSBestEffort
	}},
	{kind: "same directory", run: func(pod *v1.Pod) bool {
		return !slices.ContainsFunc(pod.Spec.Containers, func(c v1.Container) bool { return c.WorkingDir != pod.Spec.Containers[0].WorkingDir })
	}},
}

// testCase is a chain of webhooks and policies, a pod, and an addition.
type testCase struct {
	mutatingPolicies, mutatingWebhooks, validatingPolicies, validatingWebhooks []hook

	pod *v1.Pod
	// podIsOlder is true if the pod was created without the webhooks and policies.
	podIsOlder bool
	containers []v1.Container
	volumes    []v1.Volume
	dryRun     bool
}

func (tc *testCase) hooks() []hook {
	return slices.Concat(tc.mutatingPolicies, tc.mutatingWebhooks, tc.validatingPolicies, tc.validatingWebhooks)
}

func generate(seed uint64) *testCase {
	r := rand.New(rand.NewPCG(seed, 0))
	oneIn := func(n int) bool { return r.IntN(n) == 0 }
	chain := func(from []hook, limit int, areWebhooks bool) (hooks []hook) {
		for range r.IntN(limit + 1) {
			h := from[r.IntN(len(from))]
			// These kinds matter only if a case has both their mutator and their validator.
			if kind := []string{"verdict", "guard"}[r.IntN(2)]; oneIn(5) {
				h = from[slices.IndexFunc(from, func(h hook) bool { return h.kind == kind })]
			}
			h.variant = variant{matchesUpdate: oneIn(6), reinvocable: areWebhooks && oneIn(3), hasSideEffects: areWebhooks && oneIn(4)}
			// The rule does not cover a webhook that has side effects and skips dry runs.
			h.skipsDryRun = !h.hasSideEffects && oneIn(4)
			hooks = append(hooks, h)
		}
		return hooks
	}
	tc := &testCase{
		mutatingPolicies:   chain(mutators, 2, false),
		mutatingWebhooks:   chain(mutators, webhookSlots, true),
		validatingPolicies: chain(validators, 1, false),
		validatingWebhooks: chain(validators, 2, true),
		pod:                &v1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: fmt.Sprint("seed-", seed), GenerateName: "web-"}},
		podIsOlder:         oneIn(5),
		dryRun:             oneIn(10),
	}
	if oneIn(3) {
		tc.pod.Name = "web-0"
	}
	container := func(name string) v1.Container {
		c := v1.Container{Name: name, Image: "image"}
		switch r.IntN(4) {
		case 0:
			c.ReadinessProbe = &v1.Probe{ProbeHandler: v1.ProbeHandler{HTTPGet: &v1.HTTPGetAction{Port: intstr.FromInt32(80)}}}
		case 1:
			c.ReadinessProbe = &v1.Probe{ProbeHandler: v1.ProbeHandler{Exec: &v1.ExecAction{Command: []string{"true"}}}}
		}
		return c
	}
	tc.pod.Spec.Containers = []v1.Container{container("main")}
	tc.pod.Spec.Volumes = []v1.Volume{emptyDir("data"), {Name: "info", VolumeSource: v1.VolumeSource{
		DownwardAPI: &v1.DownwardAPIVolumeSource{Items: []v1.DownwardAPIVolumeFile{{Path: "count", FieldRef: annotationRef("count")}}}}}}
	if oneIn(3) {
		tc.volumes = []v1.Volume{emptyDir("added")}
	}
	for i := range 1 + r.IntN(2) {
		c := container(fmt.Sprint("added-", i))
		if oneIn(6) {
			c.Image = "bad"
		}
		for _, volume := range slices.Concat(tc.pod.Spec.Volumes, tc.volumes) {
			if oneIn(4) {
				c.VolumeMounts = append(c.VolumeMounts, v1.VolumeMount{Name: volume.Name, MountPath: "/" + volume.Name})
			}
		}
		tc.containers = append(tc.containers, c)
	}
	return tc
}
