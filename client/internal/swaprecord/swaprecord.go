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

// Package swaprecord has the part of swap's record that other commands must honor.
package swaprecord

import (
	"encoding/json"
	"slices"

	v1 "k8s.io/api/core/v1"
)

const (
	// Annotation holds the record of an upgrade in progress, as JSON.
	Annotation = "swap.dynamic-containers/record"
	// MarkerVariable is in the environment of each container that an upgrade adds.
	MarkerVariable = "DYNAMIC_CONTAINER_REPLACES"
)

// Restorable returns the container that a rollback would restore in a pod with these annotations
// and regular containers. A rollback needs a container that an upgrade has added.
func Restorable(annotations map[string]string, containers []v1.Container) (v1.Container, bool) {
	hasMarker := func(c v1.Container) bool {
		return slices.ContainsFunc(c.Env, func(v v1.EnvVar) bool { return v.Name == MarkerVariable })
	}
	var record struct {
		Old v1.Container `json:"old"`
	}
	if !slices.ContainsFunc(containers, hasMarker) || json.Unmarshal([]byte(annotations[Annotation]), &record) != nil {
		return v1.Container{}, false
	}
	return record.Old, true
}
