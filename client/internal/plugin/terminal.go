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
	"errors"
	"os"
	"os/signal"

	"k8s.io/client-go/tools/remotecommand"
	"k8s.io/kubectl/pkg/cmd/exec"
	"k8s.io/kubectl/pkg/util/interrupt"
	"k8s.io/kubectl/pkg/util/term"

	"dynamic-containers/client/dynamiccontainers"
	"dynamic-containers/client/internal/stdio"
)

// useTerminal makes the command use the user's terminal, as "kubectl attach" does.
func (o *RunOptions) useTerminal(cmd *dynamiccontainers.Command) {
	// On a signal, restore the terminal but do not exit, so that cleanup can run.
	options := exec.StreamOptions{IOStreams: o.IOStreams, Stdin: true, TTY: true, Quiet: true, InterruptParent: interrupt.New(nil)}
	tty := options.SetupTTY()
	cmd.Stdin, cmd.Stdout = options.In, options.Out
	cmd.Terminal = func(attach func(remotecommand.TerminalSizeQueue) error) error {
		var sizes remotecommand.TerminalSizeQueue
		if size := tty.GetSize(); tty.Raw && size != nil {
			sizes = sizeQueue{tty.MonitorSize(size)}
		}
		err := tty.Safe(func() error { return attach(sizes) })
		// A raw terminal has sent no signal for the first Ctrl-C, so the next signal is the second one.
		if errors.Is(err, stdio.ErrInterrupted) {
			signal.Reset(os.Interrupt)
			o.reportInterruption()
		}
		return err
	}
}

// sizeQueue adapts the sizes of kubectl's terminal to client-go.
type sizeQueue struct {
	sizes term.TerminalSizeQueue
}

func (q sizeQueue) Next() *remotecommand.TerminalSize {
	size := q.sizes.Next()
	if size == nil {
		return nil
	}
	return &remotecommand.TerminalSize{Width: size.Width, Height: size.Height}
}
