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

import (
	"os"
	"runtime"
)

// The exit codes follow those of shells and env.
const (
	exitFailed        = 125
	exitNotExecutable = 126
	exitNotFound      = 127
	exitSignalBase    = 128
)

func init() {
	// Keep main on the main thread. See relayReservedSignals.
	runtime.LockOSThread()
}

func main() {
	cmd, isReexecuted, err := loadCommand()
	if err != nil {
		_ = write(stderr, errorMessage(err))
		os.Exit(exitFailed)
	}
	if !isReexecuted {
		// If reexecute returns, the command can still run. The program only uses more memory, and
		// keeps its arguments.
		_ = reexecute(cmd)
		runtime.GOMAXPROCS(1)
	}

	h := &holder{command: cmd, isTerminal: isTerminal(stdout)}
	// The signals from giving up the terminal must be gone before the program subscribes.
	if h.isTerminal {
		giveUpTerminal()
	}
	h.signals, h.childExits = subscribeToSignals(isReexecuted)
	becomeSubreaper()

	go func() { os.Exit(h.run()) }()
	relayReservedSignals(h.signals)
}

func errorMessage(err error) string {
	return "kubelet-hold: " + err.Error() + "\n"
}
