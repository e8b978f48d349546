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
//  2. Stream sends a random line.
//  3. The shell writes STX to each output stream, and starts the command.
//  4. After the command has exited, the shell writes ETX and that line to stderr.
//  5. Stream closes stdin, and the shell exits.
//
// If a frame arrived after the container has exited, the runtime would reset the connection, and
// the proxies would discard the output that they have not forwarded yet. Steps 4 and 5 prevent
// that. If the command has no input, the shell instead waits for the end of stdin before it starts
// the command. A terminal needs neither.
package stdio

import (
	"bytes"
	"context"
	_ "embed"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/rand"
)

// Shell is the shell that the image of a held container must have, along with env, mkfifo, rm, sed
// and tr.
const Shell = "/bin/sh"

const (
	ack = 0o006
	stx = 0o002
	// pingPeriod is how often an unanswered empty line is repeated.
	pingPeriod = 100 * time.Millisecond
)

//go:embed hold.sh
var script string

// comments matches the comments, empty lines and indentation of the script.
var comments = regexp.MustCompile(`(?m)^ *(#.*\n|\n)?`)

// Hold returns a copy of the container whose command does not start until Stream has connected. It
// returns an error if the container cannot be held.
//
// The command is a child of the container's main process, which forwards stop signals to it. Its
// environment, file descriptors and signal handling are those of a plain process. If the container
// has no Stdin, the input that is passed to Stream must be nil or empty.
func Hold(container *v1.Container) (*v1.Container, error) {
	if len(container.Command) == 0 {
		return nil, errors.New("no command was specified")
	}
	if name := container.Command[0]; strings.HasPrefix(name, "-") || strings.Contains(name, "=") {
		return nil, fmt.Errorf("env would parse the command %q as an option or a variable", name)
	}
	if container.Lifecycle != nil && container.Lifecycle.PostStart != nil {
		return nil, errors.New("the postStart hook would run before the command")
	}
	// /dev/shm is writable even if the root file system is not.
	settings := successSetting + " _fifo=/dev/shm/hold-" + rand.String(10) + " _stdin="
	if container.Stdin {
		settings += "true"
	}
	// The kubelet replaces $$ with $.
	text := settings + "\n" + strings.ReplaceAll(comments.ReplaceAllString(script, ""), "$", "$$")
	held := container.DeepCopy()
	held.Command = []string{Shell, "-c", text, "sh"}
	held.Args = slices.Concat(container.Command, container.Args)
	held.Stdin = true
	held.StdinOnce = true
	return held, nil
}

// heldOutput discards a stream up to the beginning of the command's output.
type heldOutput struct {
	out          io.Writer
	acknowledged chan struct{}
	acknowledge  func()
	hasBegun     bool
}

func newHeldOutput(out io.Writer) *heldOutput {
	acknowledged := make(chan struct{})
	return &heldOutput{out: out, acknowledged: acknowledged, acknowledge: sync.OnceFunc(func() { close(acknowledged) })}
}

func (o *heldOutput) Write(data []byte) (int, error) {
	output := data
	if !o.hasBegun {
		if bytes.IndexByte(data, ack) >= 0 {
			o.acknowledge()
		}
		_, output, o.hasBegun = bytes.Cut(data, []byte{stx})
	}
	if len(output) == 0 {
		return len(data), nil
	}
	n, err := o.out.Write(output)
	return len(data) - len(output) + n, err
}

// pings yields empty lines until all outputs have acknowledged one.
type pings struct {
	ctx     context.Context
	outputs []*heldOutput
	// repeat is nil until the first line.
	repeat <-chan time.Time
	// released is closed before the reader reports the end of the lines.
	released chan struct{}
}

func (p *pings) Read(buffer []byte) (int, error) {
	for p.repeat != nil && len(p.outputs) > 0 {
		select {
		case <-p.outputs[0].acknowledged:
			p.outputs = p.outputs[1:]
		case <-p.repeat:
			p.repeat = nil
		case <-p.ctx.Done():
			return 0, errStreamClosed
		}
	}
	if len(p.outputs) == 0 {
		close(p.released)
		return 0, io.EOF
	}
	p.repeat = time.After(pingPeriod)
	return copy(buffer, "\n"), nil
}

// release returns the input that starts the command after all outputs are connected, and a channel
// that is closed before the command can start. The shell repeats line after the command has exited.
func release(ctx context.Context, outputs []*heldOutput, line string) (input io.Reader, released <-chan struct{}) {
	p := &pings{ctx: ctx, outputs: outputs, released: make(chan struct{})}
	return io.MultiReader(p, strings.NewReader(line+"\n")), p.released
}
