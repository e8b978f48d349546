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

package plugin

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/distribution/reference"
	"github.com/spf13/cobra"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	cmdenv "k8s.io/kubectl/pkg/cmd/set/env"
	"k8s.io/kubectl/pkg/util/i18n"

	"dynamic-containers/client/dynamiccontainers"
)

// containerFlags holds the flags that define a container.
type containerFlags struct {
	Filename     string
	Like         string
	Image        string
	Env          []string
	Ports        []int32
	Requests     map[string]string
	Limits       map[string]string
	VolumeMounts []string
	Volumes      []string
	Claims       []string
	// KeepEntrypoint makes the words after "--" the container's args instead of its command.
	KeepEntrypoint bool

	// fileEnv has the variables of the file, before --env changes them.
	fileEnv []corev1.EnvVar
}

func (f *containerFlags) addFlags(cmd *cobra.Command) {
	flags := cmd.Flags()
	flags.StringVar(&f.Image, "image", f.Image, i18n.T("The image for the container to run."))
	flags.StringArrayVar(&f.Env, "env", f.Env, i18n.T("An environment variable to set in the container, as KEY=VALUE. KEY- omits a variable of the file or of the copied container. Can be repeated."))
	flags.Int32SliceVar(&f.Ports, "port", f.Ports, i18n.T("A port that the container exposes. Can be repeated."))
	flags.StringToStringVar(&f.Requests, "requests", f.Requests, i18n.T("The resource requests of the container, for example cpu=100m,memory=64Mi."))
	flags.StringToStringVar(&f.Limits, "limits", f.Limits, i18n.T("The resource limits of the container, for example cpu=200m,memory=128Mi."))
	flags.StringArrayVar(&f.VolumeMounts, "volume-mount", f.VolumeMounts, i18n.T("An existing pod volume to mount, as VOLUME:PATH or VOLUME:PATH:ro. Can be repeated."))
	flags.StringArrayVar(&f.Volumes, "volume", f.Volumes, i18n.T("A volume to add and remove together with the container, as "+volumeFormats+". If the file of --filename has a mount at PATH, that mount and the file's other mounts of the same name get this volume. Can be repeated."))
	flags.StringArrayVar(&f.Claims, "claim", f.Claims, i18n.T("An entry of the pod's spec.resourceClaims whose devices the container gets, as NAME or NAME/REQUEST. Can be repeated."))
	flags.StringVarP(&f.Filename, "filename", "f", f.Filename, i18n.T("A YAML or JSON file with one entry of spec.containers, which is read as by kubectl apply. Use - for standard input. Arguments and other flags override the file."))
	beforeSet(cmd, "filename", func(value string) error {
		switch {
		case value == "":
			return errors.New("specify a file, or - for standard input")
		case f.Filename != "":
			return fmt.Errorf("the container is already defined by %s; specify only one file", f.Filename)
		}
		return nil
	})
}

// addCommandFlag adds --command, which has the meaning of "kubectl run" but the opposite default.
func (f *containerFlags) addCommandFlag(cmd *cobra.Command) {
	cmd.Flags().Bool("command", true, i18n.T("If false, the words after -- are the arguments of the image's ENTRYPOINT, or of the command in --filename."))
	beforeSet(cmd, "command", func(value string) error {
		isCommand, err := strconv.ParseBool(value)
		if err != nil {
			return errors.New("must be true or false; put the command after --")
		}
		f.KeepEntrypoint = !isCommand
		return nil
	})
}

// container builds a container from the file, if there is one, and then applies the other flags.
func (f *containerFlags) container(stdin io.Reader, command []string) (*corev1.Container, error) {
	container := &corev1.Container{}
	if f.Filename != "" {
		data, err := readDefinition(f.Filename, stdin)
		if err != nil {
			return nil, err
		}
		if container, err = parseContainer(data); err != nil {
			return nil, fmt.Errorf("invalid --filename %s: %w", f.Filename, err)
		}
		renameSuppliedVolumes(container, f.Volumes)
		f.fileEnv = slices.Clone(container.Env)
	}
	if err := f.applyTo(container, command); err != nil {
		return nil, err
	}
	if f.Like != "" {
		return container, nil
	}
	if container.Image == "" {
		return nil, errors.New("--image is required")
	}
	if err := f.validateRemovals(nil); err != nil {
		return nil, err
	}
	return container, nil
}

// validateRemovals rejects --env=NAME- unless the file or the copy has that variable. A variable of
// the image or of envFrom would still be set.
func (f *containerFlags) validateRemovals(copied []corev1.EnvVar) error {
	removable := slices.Concat(f.fileEnv, copied)
	for _, value := range f.Env {
		name, isRemoval := strings.CutSuffix(value, "-")
		if isRemoval && !strings.Contains(name, "=") && !hasVariable(removable, name) {
			return fmt.Errorf("invalid --env=%s: neither --like nor --filename has %s in env; to empty a variable of the image or of envFrom, use --env=%[2]s=", value, name)
		}
	}
	return nil
}

func hasVariable(env []corev1.EnvVar, name string) bool {
	return slices.ContainsFunc(env, func(variable corev1.EnvVar) bool { return variable.Name == name })
}

// applyTo applies the flags and the command to the container.
func (f *containerFlags) applyTo(container *corev1.Container, command []string) error {
	if f.Image != "" {
		if !reference.ReferenceRegexp.MatchString(f.Image) {
			return fmt.Errorf("invalid image name %q: %w", f.Image, reference.ErrReferenceInvalidFormat)
		}
		container.Image = f.Image
	}
	for _, value := range slices.Concat(command, f.Env) {
		if !utf8.ValidString(value) {
			return fmt.Errorf("invalid argument %q: the API accepts only UTF-8; pass binary data through stdin or a volume", value)
		}
	}
	var words []string
	for _, word := range command {
		words = append(words, dynamiccontainers.EscapeReferences(word))
	}
	switch {
	case len(words) == 0:
	case f.KeepEntrypoint:
		container.Args = words
	default:
		container.Command, container.Args = words, nil
	}

	for _, variable := range f.Env {
		if !strings.Contains(variable, "=") && !strings.HasSuffix(variable, "-") {
			return fmt.Errorf("invalid --env %q: expected KEY=VALUE", variable)
		}
	}
	env, removed, _, err := cmdenv.ParseEnv(f.Env, nil)
	if err != nil {
		return err
	}
	container.Env = slices.DeleteFunc(container.Env, func(old corev1.EnvVar) bool { return slices.Contains(removed, old.Name) })
	for _, variable := range env {
		variable.Value = dynamiccontainers.EscapeReferences(variable.Value)
		setVariable(container, variable)
	}

	for _, port := range f.Ports {
		if !slices.ContainsFunc(container.Ports, func(p corev1.ContainerPort) bool { return p.ContainerPort == port }) {
			container.Ports = append(container.Ports, corev1.ContainerPort{ContainerPort: port})
		}
	}
	for _, mount := range f.VolumeMounts {
		parts := strings.Split(mount, ":")
		readOnly := len(parts) == 3 && parts[2] == "ro"
		if len(parts) != 2 && !readOnly {
			return fmt.Errorf("invalid --volume-mount %q: expected VOLUME:PATH or VOLUME:PATH:ro", mount)
		}
		// Otherwise, --volume would take this mount for one of the file.
		if slices.ContainsFunc(f.Volumes, func(volume string) bool { return isVolumeAt(volume, parts[1]) }) {
			return fmt.Errorf("invalid --volume-mount %q: --volume has the same PATH; use one of the two flags", mount)
		}
		container.VolumeMounts = append(container.VolumeMounts, corev1.VolumeMount{Name: parts[0], MountPath: parts[1], ReadOnly: readOnly})
	}
	if err := setClaims(container, f.Claims); err != nil {
		return err
	}
	if err := setResources(&container.Resources.Requests, f.Requests, "--requests"); err != nil {
		return err
	}
	return setResources(&container.Resources.Limits, f.Limits, "--limits")
}

// setVariable adds or overrides a variable. An override keeps its place, because a variable can
// reference only earlier variables.
func setVariable(container *corev1.Container, variable corev1.EnvVar) {
	overridden := false
	for i := range container.Env {
		if container.Env[i].Name == variable.Name {
			container.Env[i] = variable
			overridden = true
		}
	}
	if !overridden {
		container.Env = append(container.Env, variable)
	}
}

func setResources(list *corev1.ResourceList, quantities map[string]string, flag string) error {
	for name, value := range quantities {
		quantity, err := resource.ParseQuantity(value)
		if err != nil {
			return fmt.Errorf("invalid %s %s=%s: %w", flag, name, value, err)
		}
		setQuantity(list, corev1.ResourceName(name), quantity)
	}
	return nil
}

func setQuantity(list *corev1.ResourceList, name corev1.ResourceName, quantity resource.Quantity) {
	if *list == nil {
		*list = corev1.ResourceList{}
	}
	(*list)[name] = quantity
}
