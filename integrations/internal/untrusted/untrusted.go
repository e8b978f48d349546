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

// Package untrusted has the checks of a server that adds containers for clients without API
// credentials.
package untrusted

import (
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"

	"dynamic-containers/client/dynamiccontainers"
	"dynamic-containers/integrations/internal/reserved"
)

// plainQuantity excludes exponents, which can occupy the API server for a very long time.
var plainQuantity = regexp.MustCompile(`^[0-9.]{1,24}[A-Za-z]{0,2}$`)

// ParseLimits returns the given CPU and memory limits, without those that are empty. It returns an
// error unless each is a positive Kubernetes quantity without an exponent.
func ParseLimits(cpu, memory string) (v1.ResourceList, error) {
	limits := v1.ResourceList{}
	for name, value := range map[v1.ResourceName]string{v1.ResourceCPU: cpu, v1.ResourceMemory: memory} {
		if value == "" {
			continue
		}
		var limit resource.Quantity
		if plainQuantity.MatchString(value) {
			// An invalid quantity is zero.
			limit, _ = resource.ParseQuantity(value)
		}
		if limit.Sign() <= 0 {
			return nil, fmt.Errorf("%s: %.40q is not a positive quantity, such as 500m or 128Mi", name, value)
		}
		limits[name] = limit
	}
	return limits, nil
}

const (
	// maxVariables protects the API server, which needs kilobytes of memory for each variable.
	maxVariables = 1000
	maxArguments = 10_000
	// maxNameLength limits the values that runc repeats in its errors. An error that exceeds the 64
	// KiB of a pipe blocks runc for two minutes.
	maxNameLength = 1024
)

// holdPath is the first word that makes the kubelet hold a command. Only Run may add it, because
// the command would otherwise wait for a release that nobody sends.
const holdPath = "/dev/kubelet-hold"

// ValidateCommand returns an error if the command is empty, has more than 10,000 elements, begins
// with /dev/kubelet-hold, or could harm the node.
func ValidateCommand(command []string) error {
	switch {
	case len(command) == 0 || len(command) > maxArguments:
		return fmt.Errorf("command: must have between 1 and %d elements", maxArguments)
	case len(command[0]) > maxNameLength:
		return fmt.Errorf("command: the path is too long; use at most %d bytes", maxNameLength)
	case command[0] == holdPath:
		return fmt.Errorf("command: %s is reserved; begin with the program to run", holdPath)
	case strings.ContainsRune(strings.Join(command, ""), 0):
		return errors.New("command: must not contain a NUL character")
	}
	return nil
}

// Variables returns the environment of a container, sorted by name and without the reserved
// variables. It returns an error if there are more than 1,000, or if one could harm the node.
func Variables(env map[string]string) (variables []v1.EnvVar, err error) {
	if len(env) > maxVariables {
		return nil, fmt.Errorf("env: %d variables are too many; use at most %d", len(env), maxVariables)
	}
	for _, name := range slices.Sorted(maps.Keys(env)) {
		if reserved.IsVariable(name) {
			continue
		}
		if len(name) > maxNameLength || strings.ContainsRune(name+env[name], 0) {
			return nil, fmt.Errorf("env: the variable %.40q is invalid; use a name of at most %d bytes, and no NUL", name, maxNameLength)
		}
		variables = append(variables, v1.EnvVar{Name: name, Value: env[name]})
	}
	return variables, nil
}

// ValidatePod returns an error if admission would mount the pod's service account token in every
// added container, or if the pod's controller would answer an addition by deleting the pod.
func ValidatePod(pod *v1.Pod) error {
	// The added containers never restart, and are exempt from pod readiness.
	if risk := dynamiccontainers.FindDeletionRisk(pod, dynamiccontainers.Effects{}); risk != nil {
		return fmt.Errorf("cannot add containers to pod %s: %w", pod.Name, risk)
	}
	if slices.ContainsFunc(pod.Spec.Volumes, func(v v1.Volume) bool { return strings.HasPrefix(v.Name, "kube-api-access-") }) {
		return fmt.Errorf("pod %s has a service account token that every added container would mount; set automountServiceAccountToken to false", pod.Name)
	}
	return nil
}
