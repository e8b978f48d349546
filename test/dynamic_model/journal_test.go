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

package dynamicmodel

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// journal summarizes the lifecycle events that the latest attempt of a container wrote to its
// journal file.
type journal struct {
	started bool
	// hooks counts the starts of the preStop hook. hookRepeated is true if the hook started again
	// after the container received SIGTERM. By then, the kubelet has checkpointed the hook's
	// completion.
	hooks        int
	hookRepeated bool
	// signaled is true if the container received SIGTERM. stopped is true if the container had enough
	// time to shut down gracefully.
	signaled, stopped bool
}

func (m *machine) journal(p *pod, c *container) (journal, error) {
	lines, err := os.ReadFile(filepath.Join(m.KubeletDir, "pods", string(p.uid), "volumes/kubernetes.io~empty-dir", journalVolume, c.name))
	if os.IsNotExist(err) {
		return journal{}, nil
	}
	return readJournal(string(lines), c.tag), err
}

// waitForJournal waits until done returns true for the container's journal.
func (m *machine) waitForJournal(p *pod, c *container, done func(journal) bool) error {
	return eventually(func() error {
		j, err := m.journal(p, c)
		if err == nil && !done(j) {
			err = fmt.Errorf("container %s has not reached the expected state, its journal is %+v", c.name, j)
		}
		return err
	})
}

func readJournal(lines, tag string) journal {
	var j journal
	for line := range strings.Lines(lines) {
		switch strings.TrimSpace(line) {
		case tag + " start":
			if j.started {
				j = journal{}
			}
			// On a busy machine, the preStop hook can run before the container's first command.
			j.started = true
		case tag + " hook":
			j.hookRepeated = j.hookRepeated || j.signaled && j.hooks > 0
			j.hooks++
		case tag + " term":
			j.signaled = true
		case tag + " stop":
			j.stopped = true
		}
	}
	return j
}

// checkJournals returns an error if a container was not terminated correctly.
func (m *machine) checkJournals(p *pod) error {
	for _, c := range p.containers {
		j, err := m.journal(p, c)
		if err != nil {
			return err
		}
		if err := errors.Join(c.checkHook(j), m.checkGracePeriod(c)); err != nil {
			return err
		}
	}
	return nil
}

// checkHook returns an error if the preStop hook was repeated or skipped. A repeat is allowed if
// the kubelet could not know that the hook had run, or if the kubelet restarted while stopping the
// container for a reason other than removal. A skip is allowed if the container was killed, because
// a busy node can use up the grace period before it starts the hook.
func (c *container) checkHook(j journal) error {
	isMissing := behaviors[c.behavior].preStop != "" && j.hooks == 0 && j.stopped
	if j.hookRepeated && c.removedUndisturbed || !c.disturbed && (j.hooks > 1 || isMissing) {
		return fmt.Errorf("the preStop hook of container %s ran %d times, want once", c.name, j.hooks)
	}
	return nil
}

// checkGracePeriod returns an error if a removed container was killed before its grace period
// expired.
func (m *machine) checkGracePeriod(c *container) error {
	termination, isKnown := m.history.terminatedState(c.id)
	if !c.removed || c.disturbed || !isKnown || termination.ExitCode != 137 || termination.Reason == statusUnknown {
		return nil
	}
	// API timestamps have a resolution of one second.
	if after := termination.FinishedAt.Sub(c.removedAt); after < (gracePeriod-1)*time.Second {
		return fmt.Errorf("container %s was killed %v after its removal, before its grace period of %d s expired", c.name, after, gracePeriod)
	}
	return nil
}

func TestReadJournal(t *testing.T) {
	for name, tc := range map[string]struct {
		lines string
		want  journal
	}{
		"empty":                              {"", journal{}},
		"graceful removal":                   {"1 start\n1 hook\n1 term\n1 stop\n", journal{started: true, hooks: 1, signaled: true, stopped: true}},
		"hook runs before the command":       {"1 hook\n1 start\n", journal{started: true, hooks: 1}},
		"hook repeated after SIGTERM":        {"1 start\n1 hook\n1 term\n1 hook\n", journal{started: true, hooks: 2, signaled: true, hookRepeated: true}},
		"interrupted hook is retried":        {"1 start\n1 hook\n1 hook\n1 term\n", journal{started: true, hooks: 2, signaled: true}},
		"restart resets the journal":         {"1 start\n1 hook\n1 term\n1 start\n", journal{started: true}},
		"other container with the same name": {"1 start\n1 hook\n11 start\n", journal{started: true, hooks: 1}},
	} {
		t.Run(name, func(t *testing.T) {
			if got := readJournal(tc.lines, "1"); got != tc.want {
				t.Errorf("got %+v, want %+v", got, tc.want)
			}
		})
	}
}
