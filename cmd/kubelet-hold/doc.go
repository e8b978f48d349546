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

// The kubelet-hold command is the main process of an added container whose client needs the exact
// output of a command:
//
//	/dev/kubelet-hold COMMAND [ARG...]
//
// A runtime attaches only to a running container, and replays no output. The program therefore
// holds the command until the client has attached, and keeps the container running until the output
// has left. The command uses the container's streams directly, leads its own session, and owns the
// terminal. The program reaps orphans. It takes no flags.
//
// # Protocol
//
// The container has stdin and stdinOnce. "Each output" is stdout and stderr, or only stdout if that
// is a terminal. The client's script for nodes without this program follows the same protocol. An
// incompatible protocol needs another path than /dev/kubelet-hold.
//
// Step 1: The program reads lines from stdin, and never reads past the release line. It answers an
// empty line with ACK (0x06) on each output. The end of stdin, or five minutes without a release,
// gives exit code 125 and no output. A signal that terminates a process by default gives 128 plus
// its number.
//
// Step 2: A line releases the command if it consists of KEY=VALUE fields with one space between
// them, it has a marker, and each known key has a valid value. Unknown keys are ignored, and the
// last value of a repeated key applies. Any other line, also one of over 1024 bytes, is ignored
// without an answer. testdata/release_lines.json has the test vectors that the client shares.
//
//	marker=bcdfghjklmnpqrst stdin=true confirm=false exit=true grace=30
//
// The keys are:
//
//   - marker: 16 to 64 characters of [a-z0-9].
//   - stdin: true if the command has input. The default is false, as for the next two keys.
//   - confirm: true if only end markers can show the client that the output is complete.
//   - exit: true if the client reads the exit code from stderr.
//   - grace: the Pod's grace period in seconds, from 0 (the default) to 2147483647.
//   - kill: the command's own grace period in milliseconds, up to 2147483647. The default, 0, means
//     that it has none.
//
// Step 3: The program writes STX and a newline ("\x02\n") to each output.
//
// Step 4: If stdin and confirm are both false, the program reads until the end of stdin or of one
// more line. Then it starts the command, whose stdin is /dev/null if stdin is false. A missing
// command counts as one that exits with 127, and an unexecutable one with 126. The cause is its
// output on stderr.
//
// Step 5: After the command has exited, and after the wait for the remaining processes, the program
// writes markers. A marker is ETX (0x03), the value of marker, and three more bytes, in one write.
// The order is:
//
//   - "cut" to stderr, if the program has signaled or killed remaining processes that had an
//     output open.
//   - The exit code as three digits to stderr, if exit is true, the program has forwarded no
//     signal, and the code is 0 or the failure is plain. A failure is plain if the code is below
//     128, /dev/termination-log is empty or missing, and the cgroup reports "oom_kill 0".
//   - "end" to each output, if confirm is true. Otherwise "end" to stderr, if stdin is true, the
//     output is no terminal, and the program has forwarded no signal.
//
// Step 6: If the program has written "end", and the output is no terminal, it discards input until
// the end of stdin. If a frame arrived after the container has exited, the runtime would reset the
// connection, and lose output.
//
// Step 7: The program exits with the command's exit code, or with 128 plus the number of the signal
// that killed the command.
//
// # Remaining processes
//
// The remaining processes are the program's descendants after the command has exited. Other
// processes in a shared process namespace are never signaled or waited for.
//
// A filter, as in "exec > >(tee log)", may still have output when the command exits. While a
// remaining process has an output open, the program waits until all remaining processes have been
// idle for two seconds, and at most for ten seconds. Time in which an output is full does not
// count. If the wait times out, the program kills the remaining processes.
//
// # Signals
//
// The program forwards each signal except SIGCHLD to the command alone, as a runtime does. Any of
// them can be the image's stop signal, so the container counts as being stopped for the grace
// period after the last signal. If the command exits in that time, the process groups of the
// remaining processes get the signal, and the rest of the grace period instead of the wait above.
//
// If a signal arrives during the wait above, those groups get it, and the wait does not get longer.
// While the container is being stopped, the markers and step 6 take at most one second.
//
// If kill is set, the program kills the command and the remaining processes that long after the
// first signal. SIGHUP does not count, because it usually means a reload.
package main
