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
// An attached client receives only the output from after it connected. Hold therefore puts a holder
// in front of the command, and Stream lets that holder start the command:
//
//  1. Stream sends empty lines until the holder's answer, ACK, has arrived on each output stream.
//  2. Stream sends the release line, which has the settings and a random text for markers.
//  3. The holder writes STX and a newline to each output stream, and starts the command.
//  4. The holder writes markers for a stop, the exit and so on. The end marker is last.
//  5. Stream closes stdin, and the holder exits.
//
// If a frame arrived after the container has exited, the runtime would reset the connection, and
// the proxies would discard the output that they have not forwarded yet. Steps 4 and 5 prevent
// that. A terminal does not need them.
//
// A runtime can end a connection cleanly although it has dropped output, so the release line
// requests an end marker on each output stream.
//
// With Settings.Relay, steps 2 to 4 use the reliable streams of package link, which outlast a
// connection. The package comment of cmd/kubelet-hold has the details.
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

const (
	// Program is kubelet-hold, which the kubelet mounts into a container that names it.
	Program Holder = "/dev/kubelet-hold"
	// Shell runs hold.sh, for nodes without Program. The image must also have ShellTools.
	Shell Holder = "/bin/sh"
)

// ShellTools are the programs that hold.sh runs.
const ShellTools = "env, mkfifo, rm, sed, sleep and tr"

// ReleaseTimeout is how long a holder waits for Stream, before it exits with 125. Otherwise, the
// container of a killed client would run forever on a node without temporary containers.
const ReleaseTimeout = 5 * time.Minute

//go:embed hold.sh
var script string

// comments matches the comments, empty lines and indentation of the script.
var comments = regexp.MustCompile(`(?m)^ *(#.*\n|\n)?`)

// Hold returns a copy of the container whose command does not start until Stream has connected. It
// returns an error if the holder cannot start that command.
//
// The command is a child of the holder, which forwards signals. The command's environment, file
// descriptors and signal handling are those of a plain process.
func (h Holder) Hold(container *v1.Container, settings Settings) (*v1.Container, error) {
	held := container.DeepCopy()
	held.Stdin = true
	held.StdinOnce = !settings.Relay
	if h == Program {
		held.Command = slices.Insert(held.Command, 0, string(Program))
		return held, nil
	}
	if len(container.Command) == 0 {
		return nil, errors.New("no command was specified, and a shell cannot find the image's ENTRYPOINT")
	}
	if name := container.Command[0]; strings.HasPrefix(name, "-") || strings.Contains(name, "=") {
		return nil, fmt.Errorf("env would parse the command %q as an option or a variable; the command replaces the image's ENTRYPOINT", name)
	}
	// /dev/shm is writable even if the root file system is not.
	variables := fmt.Sprintf("_fifo=/dev/shm/hold-%s _timeout=%.0f _grace=%.0f _stdin=",
		rand.String(10), ReleaseTimeout.Seconds(), 10*settings.GracePeriod.Seconds())
	if settings.Stdin {
		variables += "true"
	}
	text := strings.Replace(comments.ReplaceAllString(script, ""), "SETTINGS", variables, 1)
	// The kubelet replaces $$ with $.
	held.Command = []string{string(Shell), "-c", strings.ReplaceAll(text, "$", "$$"), "sh"}
	held.Args = slices.Concat(container.Command, container.Args)
	return held, nil
}
