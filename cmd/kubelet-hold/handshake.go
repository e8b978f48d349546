//go:build linux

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

package main

import "k8s.io/kubernetes/cmd/kubelet-hold/internal/link"

const (
	acknowledgment = "\x06"
	// The newline makes the command's first line stand alone in the logs.
	startOfOutput = "\x02\n"
	// A client ignores everything between STX and the newline, unless it has requested a limit.
	startOfLimitedOutput = "\x02" + acknowledgment + "\n"
)

// shakeHands performs the protocol up to the start of the command. The relay is nil unless the
// client has requested one.
func shakeHands(isTerminal bool) (settings, *relay, error) {
	var r *relay
	outputs := outputs(isTerminal)
	for {
		line, err := readLine()
		if err != nil {
			return settings{}, nil, err
		}
		if r == nil && link.IsGreeting(line) {
			// After a failure, the answer to the next empty line tells the client that there is no relay.
			r, _ = startRelay(line, isTerminal)
		}
		if line == "" {
			if err := writeToEach(outputs, acknowledgment); err != nil {
				return settings{}, nil, err
			}
		}
		s, releases := parseReleaseLine(line)
		if !releases {
			continue
		}
		start := startOfOutput
		if s.limit > 0 {
			start = startOfLimitedOutput
		}
		if err := writeToEach(outputs, start); err != nil {
			return settings{}, nil, err
		}
		if !s.stdin && !s.confirm {
			// The client's last frame must arrive before the container can exit.
			_, _ = readLine()
		}
		return s, r, nil
	}
}

// readLine returns the next line of stdin without its newline. It truncates a line that is too long
// to one byte more than the limit. It reads single bytes, because the rest is the command's input.
func readLine() (string, error) {
	var line []byte
	var next [1]byte
	for {
		if err := readInput(next[:]); err != nil {
			return "", err
		}
		if next[0] == '\n' {
			return string(line), nil
		}
		if len(line) <= maxLineLength {
			line = append(line, next[0])
		}
	}
}
