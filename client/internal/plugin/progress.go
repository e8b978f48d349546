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
	"io"
	"sync"
	"time"
)

// progressDelay is how long a command waits before it starts printing progress messages.
const progressDelay = 2 * time.Second

// progress prints why a command is waiting, starting after progressDelay. It does not print the
// same message twice in a row.
type progress struct {
	out   io.Writer
	timer *time.Timer

	mutex        sync.Mutex
	delayElapsed bool
	last, shown  string
}

func newProgress(out io.Writer) *progress {
	p := &progress{out: out}
	p.timer = time.AfterFunc(progressDelay, func() {
		p.mutex.Lock()
		defer p.mutex.Unlock()
		p.delayElapsed = true
		p.show()
	})
	return p
}

// report says why the container is waiting, or that it no longer is.
func (p *progress) report(name, explanation string) {
	if explanation == "" {
		p.set("")
		return
	}
	p.set(waitingMessage(name, explanation))
}

func waitingMessage(name, explanation string) string {
	return fmt.Sprintf("waiting for container %s: %s", name, explanation)
}

func (p *progress) set(message string) {
	p.mutex.Lock()
	defer p.mutex.Unlock()
	p.last = message
	if p.delayElapsed {
		p.show()
	}
}

// restart begins another wait, which has its own delay.
func (p *progress) restart(message string) {
	p.mutex.Lock()
	defer p.mutex.Unlock()
	p.last = message
	p.delayElapsed = false
	p.timer.Reset(progressDelay)
}

func (p *progress) show() {
	if p.last != "" && p.last != p.shown {
		p.shown = p.last
		fmt.Fprintln(p.out, p.last) //nolint:errcheck
	}
}

func (p *progress) stop() {
	p.timer.Stop()
}
