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

package main

import (
	"fmt"
	"path"
	"slices"
	"strings"
	"syscall"

	"github.com/distribution/reference"
	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/rand"

	"dynamic-containers/integrations/broker/api"
	"dynamic-containers/integrations/internal/untrusted"
)

// policy is what the operator allows clients to run.
type policy struct {
	namePrefix   string
	images       []string
	volumeMounts []string
	claims       []string
	maxPerUser   int
}

// validate checks the flags and the broker's pod.
func (p *policy) validate(pod *v1.Pod) error {
	if strings.HasPrefix(pod.Spec.Containers[0].Name, p.namePrefix) {
		return fmt.Errorf("--name-prefix=%q matches the pod's first container: use another prefix", p.namePrefix)
	}
	for _, pattern := range p.images {
		if _, err := path.Match(pattern, ""); err != nil {
			return fmt.Errorf("--allow-image=%q: %w", pattern, err)
		}
	}
	for _, flag := range p.volumeMounts {
		mount := parseMount(flag)
		if !path.IsAbs(mount.MountPath) || !slices.ContainsFunc(pod.Spec.Volumes, func(v v1.Volume) bool { return v.Name == mount.Name }) {
			return fmt.Errorf("--volume-mount=%q: specify a volume of the pod and an absolute path", flag)
		}
	}
	for _, name := range p.claims {
		if !slices.ContainsFunc(pod.Spec.ResourceClaims, func(c v1.PodResourceClaim) bool { return c.Name == name }) {
			return fmt.Errorf("--claim=%q: specify a name from the pod's spec.resourceClaims", name)
		}
	}
	return untrusted.ValidatePod(pod)
}

func parseMount(flag string) v1.VolumeMount {
	flag, readOnly := strings.CutSuffix(flag, ":ro")
	name, mountPath, _ := strings.Cut(flag, ":")
	return v1.VolumeMount{Name: name, MountPath: mountPath, ReadOnly: readOnly}
}

// newContainer returns a container that has no more privileges than the client. Any user can send a
// request, so newContainer trusts only the identity, which comes from the kernel.
func (p *policy) newContainer(pod *v1.Pod, request *api.Request, user *syscall.Ucred) (*v1.Container, error) {
	image, err := p.image(pod, request.Image)
	if err != nil {
		return nil, err
	}
	if err := untrusted.ValidateCommand(request.Command); err != nil {
		return nil, err
	}
	limits, err := untrusted.ParseLimits(request.CPU, request.Memory)
	if err != nil {
		return nil, err
	}
	container := &v1.Container{
		Name:  fmt.Sprintf("%s%d-%s", p.namePrefix, user.Uid, rand.String(10)),
		Image: image,
		// The runtime creates and enters the working directory as root, so a client cannot choose it.
		WorkingDir: "/",
		Command:    request.Command,
		Resources: v1.ResourceRequirements{
			Limits: limits,
			// The pod-level requests reserve the capacity, and the client's scheduler allocates it.
			Requests: v1.ResourceList{v1.ResourceCPU: {}, v1.ResourceMemory: {}},
		},
		SecurityContext: &v1.SecurityContext{
			RunAsUser:                new(int64(user.Uid)),
			RunAsGroup:               new(int64(user.Gid)),
			AllowPrivilegeEscalation: new(false),
			Capabilities:             &v1.Capabilities{Drop: []v1.Capability{"ALL"}},
		},
	}
	for _, flag := range p.volumeMounts {
		container.VolumeMounts = append(container.VolumeMounts, parseMount(flag))
	}
	for _, name := range p.claims {
		container.Resources.Claims = append(container.Resources.Claims, v1.ResourceClaim{Name: name})
	}
	env := map[string]string{}
	for _, variable := range request.Env {
		name, value, _ := strings.Cut(variable, "=")
		env[name] = value
	}
	container.Env, err = untrusted.Variables(env)
	return container, err
}

// image returns the image to run, or an error if that image is not allowed.
func (p *policy) image(pod *v1.Pod, image string) (string, error) {
	own := pod.Spec.Containers[0].Image
	if image == "" || image == own {
		return own, nil
	}
	named, err := reference.ParseNormalizedNamed(image)
	if err != nil {
		return "", fmt.Errorf("%q is not an image name: %w", image, err)
	}
	// The runtime ignores the tag if there is a digest, so a pattern for the tag would mean nothing.
	if digested, ok := named.(reference.Canonical); ok {
		if named, err = reference.WithDigest(reference.TrimNamed(named), digested.Digest()); err != nil {
			return "", err
		}
	}
	fullName := reference.TagNameOnly(named).String()
	for _, pattern := range p.images {
		if matches, _ := path.Match(pattern, fullName); matches {
			// Return the name that was checked. The runtime would take "sha256:..." for an image ID.
			return fullName, nil
		}
	}
	return "", fmt.Errorf("the image %s is not allowed: use one of %q, or add it to the broker's --allow-image flags", fullName, append([]string{own}, p.images...))
}
