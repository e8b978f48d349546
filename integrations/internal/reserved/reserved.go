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

// Package reserved names the environment variables that users cannot set. The package has no
// dependencies, because the Slurm hook starts for every task.
package reserved

import "strings"

// IsVariable returns true for a variable such as DYNAMIC_CONTAINER_TEMPORARY, which tells the
// kubelet or Prune how to treat a container. The integrations drop these variables instead of
// rejecting them, because a user who works in an added container inherits them.
func IsVariable(name string) bool {
	return strings.HasPrefix(name, "DYNAMIC_CONTAINER_")
}
