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

// Package trigger runs a periodic loop that other goroutines can wake early.
package trigger

import (
	"time"

	"k8s.io/apimachinery/pkg/util/runtime"
)

// Loop is a periodic loop. Use NewLoop to create one.
type Loop chan struct{}

// NewLoop returns a loop that is not running yet.
func NewLoop() Loop {
	return make(Loop, 1)
}

// Trigger makes the loop run once more without waiting for its period. It does not block.
func (l Loop) Trigger() {
	select {
	case l <- struct{}{}:
	default:
	}
}

// Until is like wait.Until, except that Trigger ends the wait between two calls to f.
func (l Loop) Until(f func(), period time.Duration, stopCh <-chan struct{}) {
	defer runtime.HandleCrash()
	for {
		select {
		case <-stopCh:
			return
		default:
		}
		f()
		select {
		case <-stopCh:
		case <-l:
		case <-time.After(period):
		}
	}
}
