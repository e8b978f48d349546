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

// Package stdio connects to the standard streams of an added container without losing or changing a
// byte.
//
// An attached client receives only the output from after it connected. Hold therefore makes a shell
// in the container wait, and Stream lets that shell execute the command:
//
//  1. Stream sends empty lines until the shell's answer, ACK, has arrived on each output stream.
//  2. Stream sends a random line, which releases the command.
//  3. The shell writes STX and a newline to each output stream, and starts the command.
//  4. After the command has exited, the shell writes the end marker, ETX and that line, to stderr.
//  5. Stream closes stdin, and the shell exits.
//
// If a frame arrived after the container has exited, the runtime would reset the connection, and
// the proxies would discard the output that they have not forwarded yet. Steps 4 and 5 prevent
// that. If the command has no input, the shell instead waits for the end of stdin before it starts
// the command. A terminal needs neither.
//
// Over WebSockets, only end markers show that the output is complete. The random line then begins
// with a plus sign, which makes the shell write a marker to each output stream in any case.
package stdio

import (
	_ "embed"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/rand"
)

// Holder is the path of the program that holds a command.
type Holder string

// Shell is the shell that the image of a held container must have, along with env, mkfifo, rm, sed,
// sleep and tr.
const Shell Holder = "/bin/sh"

// releaseTimeout is how long the shell waits for Stream, before it exits with 125. Otherwise, the
// container of a killed client would run forever on a node without temporary containers.
const releaseTimeout = 5 * time.Minute

//go:embed hold.sh
var script string

// comments matches the comments, empty lines and indentation of the script.
var comments = regexp.MustCompile(`(?m)^ *(#.*\n|\n)?`)

// Hold returns a copy of the container whose command does not start until Stream has connected. It
// returns an error if the container cannot be held.
//
// The command is a child of the container's main process, which forwards stop signals to the
// command's process group, and then waits for that group for the grace period. The command's
// environment, file descriptors and signal handling are those of a plain process. If the container
// has no Stdin, the input that is passed to Stream must be nil or empty.
func Hold(container *v1.Container, gracePeriod time.Duration) (*v1.Container, error) {
	if len(container.Command) == 0 {
		return nil, errors.New("no command was specified, and the image's own command cannot be held until the client has attached")
	}
	if name := container.Command[0]; strings.HasPrefix(name, "-") || strings.Contains(name, "=") {
		return nil, fmt.Errorf("env would parse the command %q as an option or a variable; the command replaces the image's ENTRYPOINT", name)
	}
	// /dev/shm is writable even if the root file system is not.
	settings := fmt.Sprintf("%s _fifo=/dev/shm/hold-%s _timeout=%.0f _grace=%.0f _stdin=",
		exitSetting, rand.String(10), releaseTimeout.Seconds(), 10*gracePeriod.Seconds())
	if container.Stdin {
		settings += "true"
	}
	text := strings.Replace(comments.ReplaceAllString(script, ""), "SETTINGS", settings, 1)
	held := container.DeepCopy()
	// The kubelet replaces $$ with $.
	held.Command = []string{string(Shell), "-c", strings.ReplaceAll(text, "$", "$$"), "sh"}
	held.Args = slices.Concat(container.Command, container.Args)
	held.Stdin = true
	held.StdinOnce = true
	return held, nil
}
