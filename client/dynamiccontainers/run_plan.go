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

package dynamiccontainers

import (
	"errors"
	"fmt"

	v1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"

	"dynamic-containers/client/internal/stdio"
)

// plan is one way to run a command.
type plan struct {
	streams streamSource
	// holder is empty unless the streams are exact.
	holder stdio.Holder
	// isRelayed is true if the streams outlast a lost connection.
	isRelayed bool
	// temporary is the value of temporaryVariable. If it is empty, the container is an ordinary one.
	temporary string
	ending    ending
	// next has the plan to try after each obstacle. Any other obstacle fails the command.
	next map[obstacle]*plan
}

// streamSource says where the output comes from.
type streamSource string

const (
	noStreams    streamSource = "none"
	exactStreams streamSource = "exact"
	logStreams   streamSource = "logs"
)

// ending says what happens to the container at the end.
type ending string

const (
	// discardContainer removes the container, with its status and logs.
	discardContainer ending = "discard"
	// retainStatus removes the container, and leaves its status and logs to the kubelet.
	retainStatus ending = "retain"
	// keepContainer leaves the container in the pod.
	keepContainer ending = "keep"
)

// obstacle is a reason to try another plan. After an obstacle, the command has not started and
// never will.
type obstacle string

const (
	// logsRequired means that a policy denies the container, but admits it with logs.
	logsRequired obstacle = "logs required"
	// holderUnusable means that the plan's holder is missing or does not work for this container.
	holderUnusable obstacle = "holder unusable"
	// relayUnavailable means that kubelet-hold works, but not as a relay.
	relayUnavailable obstacle = "relay unavailable"
	// exactImpossible means that no holder can provide exact streams.
	exactImpossible obstacle = "exact impossible"
)

// plansFor returns the plans for the command, in order of preference. It calls holders only if the
// command can be held.
func plansFor(cmd *Command, holders func() []stdio.Holder) ([]*plan, error) {
	base := plan{temporary: temporaryLogged, ending: discardContainer}
	switch {
	case cmd.Keep && cmd.TimeLimit != 0:
		return nil, errors.New("a TimeLimit stops the command by removing its container, so it cannot be used with Keep")
	case cmd.Keep:
		base = plan{ending: keepContainer}
	case cmd.Retain:
		base.ending = retainStatus
	}
	logs := base
	logs.streams = logStreams

	var plans []*plan
	switch cmd.Streams {
	case "", StreamsExact:
	case StreamsLogs, StreamsAuto:
		plans = []*plan{&logs}
	default:
		return nil, fmt.Errorf("invalid Streams %q: use StreamsExact, StreamsLogs or StreamsAuto", cmd.Streams)
	}
	if !cmd.hasStreams() {
		base.streams = noStreams
		return []*plan{&base}, nil
	}
	if cmd.Streams == StreamsLogs {
		return plans, nil
	}

	// The kubelet stops an attached container without a client, and has no logs for it.
	modes := []string{base.temporary}
	if base.ending == discardContainer && !canRestart(&cmd.Container) {
		modes = []string{temporaryAttached, temporaryLogged}
	}
	var exact []*plan
	for _, holder := range holders() {
		// Frames would ruin a log.
		if holder == stdio.Program && modes[0] == temporaryAttached {
			exact = append(exact, &plan{streams: exactStreams, holder: holder, isRelayed: true, temporary: temporaryAttached, ending: base.ending})
		}
		for _, mode := range modes {
			exact = append(exact, &plan{streams: exactStreams, holder: holder, temporary: mode, ending: base.ending})
		}
	}
	plans = append(exact, plans...)
	for i, p := range plans {
		p.link(plans[i+1:])
	}
	return plans, nil
}

// link leads each obstacle to the first of the later plans that overcomes it.
func (p *plan) link(later []*plan) {
	p.next = map[obstacle]*plan{}
	for _, next := range later {
		for _, o := range []obstacle{logsRequired, relayUnavailable, holderUnusable, exactImpossible} {
			if p.next[o] == nil && next.overcomes(o, p) {
				p.next[o] = next
			}
		}
	}
}

// overcomes returns true if the plan avoids the obstacle of an earlier one, and gives up nothing
// else. For example, a missing holder is no reason to let the node log exact streams.
func (p *plan) overcomes(o obstacle, earlier *plan) bool {
	switch o {
	case logsRequired:
		return p.holder == earlier.holder && p.temporary != earlier.temporary
	case relayUnavailable:
		return earlier.isRelayed && p.holder == earlier.holder && p.temporary == earlier.temporary
	case holderUnusable:
		return p.streams == logStreams || (p.holder != earlier.holder && p.temporary == earlier.temporary)
	}
	return p.streams == logStreams
}

// canRestart returns true if the kubelet can restart a container of Run, whose default is Never.
func canRestart(c *v1.Container) bool {
	policy := ptr.Deref(c.RestartPolicy, v1.ContainerRestartPolicyNever)
	return policy != v1.ContainerRestartPolicyNever || len(c.RestartPolicyRules) > 0
}
