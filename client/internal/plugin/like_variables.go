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
	"fmt"
	"regexp"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
)

// reservedPrefix begins the variables that describe the role of one container, such as a command.
const reservedPrefix = "DYNAMIC_CONTAINER_"

// variableReference matches $(NAME), and the $$ that escapes it.
var variableReference = regexp.MustCompile(`\$\$|\$\(([^)]*)\)`)

// inheritVariables returns the variables of the source, merged with the container's own.
func (f *containerFlags) inheritVariables(source, own []corev1.EnvVar) ([]corev1.EnvVar, error) {
	copied := slices.DeleteFunc(source, func(v corev1.EnvVar) bool { return strings.HasPrefix(v.Name, reservedPrefix) })
	if err := f.validateRemovals(copied); err != nil {
		return nil, err
	}
	copied = slices.DeleteFunc(copied, func(v corev1.EnvVar) bool { return slices.Contains(f.Env, v.Name+"-") })
	return sortVariables(mergeVariables(copied, own))
}

// mergedVariable is a variable of the source or of the new container.
type mergedVariable struct {
	variable corev1.EnvVar
	// alsoSees has the variables that this one can reference even if they have a later place.
	alsoSees []corev1.EnvVar
}

// mergeVariables puts each override in the place of the copied variable, so that the copied
// variables that reference it get the new value.
func mergeVariables(copied, own []corev1.EnvVar) []mergedVariable {
	var merged []mergedVariable
	for _, variable := range copied {
		merged = append(merged, mergedVariable{variable: variable})
	}
	declared := slices.Concat(copied, own)
	for i, variable := range own {
		entry := mergedVariable{variable: variable, alsoSees: declared[:len(copied)+i]}
		switch last := lastDefinition(merged, variable.Name); {
		case last < 0:
			merged = append(merged, entry)
		// As in PATH=$(PATH):/tools, the override needs the definition that it hides.
		case slices.Contains(referencedNames(variable), variable.Name):
			merged = slices.Insert(merged, last+1, entry)
		default:
			for j := range merged {
				if merged[j].variable.Name == variable.Name {
					merged[j] = entry
				}
			}
		}
	}
	return merged
}

// sortVariables moves each variable behind those that it references, because the kubelet expands
// only references to earlier variables. Otherwise, the order stays.
func sortVariables(merged []mergedVariable) ([]corev1.EnvVar, error) {
	needs := make([][]int, len(merged))
	pending := make([]int, len(merged))
	for i := range merged {
		needs[i], pending[i] = dependencies(merged, i), i
	}
	isPending := func(i int) bool { return slices.Contains(pending, i) }
	var sorted []corev1.EnvVar
	for len(pending) > 0 {
		next := slices.IndexFunc(pending, func(i int) bool { return !slices.ContainsFunc(needs[i], isPending) })
		if next < 0 {
			first := pending[0]
			needed := needs[first][slices.IndexFunc(needs[first], isPending)]
			return nil, fmt.Errorf("invalid --filename: with --like, the reference of variable %s to $(%s) leads to a cycle; change that value, or override the copied variable that references it",
				merged[first].variable.Name, merged[needed].variable.Name)
		}
		sorted = append(sorted, merged[pending[next]].variable)
		pending = slices.Delete(pending, next, next+1)
	}
	return sorted, nil
}

// dependencies returns the indexes of the variables that must precede the one at the index.
func dependencies(merged []mergedVariable, index int) (needs []int) {
	entry := merged[index]
	// The last definition of a name must stay the last.
	if hidden := lastDefinition(merged[:index], entry.variable.Name); hidden >= 0 {
		needs = append(needs, hidden)
	}
	for _, name := range referencedNames(entry.variable) {
		if earlier := lastDefinition(merged[:index], name); earlier >= 0 {
			needs = append(needs, earlier)
		} else if name != entry.variable.Name && hasVariable(entry.alsoSees, name) {
			needs = append(needs, lastDefinition(merged, name))
		}
	}
	return needs
}

// lastDefinition returns the index of the last variable with the name, or -1.
func lastDefinition(merged []mergedVariable, name string) int {
	for i, entry := range slices.Backward(merged) {
		if entry.variable.Name == name {
			return i
		}
	}
	return -1
}

func referencedNames(variable corev1.EnvVar) (names []string) {
	for _, match := range variableReference.FindAllStringSubmatch(variable.Value, -1) {
		if match[1] != "" {
			names = append(names, match[1])
		}
	}
	return names
}
