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

// Package faststart shortens the startup of the plugin. Import it for its side effects.
// Without it, "kubectl dynamic run" costs about twice as much as "kubectl exec".
//
// Go initializes packages in the order of their import paths, as soon as their imports are
// initialized. This package therefore runs before the packages of kubectl that it affects.
package faststart

import (
	"runtime/debug"

	"k8s.io/kubectl/pkg/util/i18n"
)

func init() {
	// The default would collect garbage several times while the API types are registered.
	debug.SetGCPercent(800)
	// The plugin has no translations, and loading those of kubectl takes about 20 ms. An error means
	// that they are already loaded.
	_ = i18n.SetLoadTranslationsFunc(func() error { return nil })
}
