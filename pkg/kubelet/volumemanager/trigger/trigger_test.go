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

package trigger

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
)

func TestLoop(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		loop := NewLoop()
		began := time.Now()
		stop := make(chan struct{})
		time.AfterFunc(1500*time.Millisecond, loop.Trigger)
		time.AfterFunc(3*time.Second, func() { close(stop) })
		var runs []int64
		loop.Until(func() { runs = append(runs, time.Since(began).Milliseconds()) }, time.Second, stop)
		assert.Equal(t, []int64{0, 1000, 1500, 2500}, runs)
	})
}
