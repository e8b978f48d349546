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
// has left. The command leads its own session, and owns the terminal. Unless the client requests a
// relay, the command uses the container's streams directly. The program reaps orphans. It takes no
// flags.
//
// # Protocol
//
// The container has stdin and, without a relay, stdinOnce. "Each output" is stdout and stderr, or
// only stdout if that is a terminal. The client's script for nodes without this program follows the
// same protocol. An incompatible protocol needs another path than /dev/kubelet-hold.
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
//	marker=bcdfghjklmnpqrst stdin=true confirm=false exit=true report=true grace=30 limit=60000
//
// The keys are:
//
//   - marker: 16 to 64 characters of [a-z0-9].
//   - stdin: true if the command has input. The default is false, as for the next three keys.
//   - confirm: true if only end markers can show the client that the output is complete.
//   - exit: true if the client reads the exit code from stderr.
//   - report: true if the client knows the markers "sig" and "flt".
//   - grace: the Pod's grace period in seconds, from 0 (the default) to 2147483647.
//   - kill: the command's own grace period in milliseconds, up to 2147483647. The default, 0, means
//     that it has none.
//   - limit: the time limit in milliseconds, below 2^40. The default, 0, means none.
//
// Step 3: The program writes STX and a newline ("\x02\n") to each output. If limit is set, an ACK
// between the two confirms that the program enforces it.
//
// Step 4: If stdin and confirm are both false, the program reads until the end of stdin or of one
// more line. Then it starts the command, whose stdin is /dev/null if stdin is false. A missing
// command counts as one that exits with 127, and an unexecutable one with 126. The cause is its
// output on stderr.
//
// Step 5: After the command has exited, and after the wait for the remaining processes, the program
// kills all descendants, and writes the last markers. A marker is ETX (0x03), the value of marker,
// and three more bytes, in one write. The sections below have the markers that can come earlier,
// also between the command's writes. The order of the last ones is:
//
//   - "cut" to stderr, if the program has signaled or killed remaining processes that had an
//     output open.
//   - The exit code as three digits to stderr, if exit is true, there was neither a signal nor
//     "lim", and the code is 0 or the failure is plain. A failure is plain if the code is below
//     128, /dev/termination-log is empty or missing, and the cgroup reports "oom_kill 0".
//   - "end" to each output, if confirm is true. Otherwise "end" to stderr, if stdin is true, the
//     output is no terminal, and there was no signal.
//
// Step 6: If the program has written "end", and the output is no terminal, it discards input until
// the end of stdin. If a frame arrived after the container has exited, the runtime would reset the
// connection, and lose output.
//
// Step 7: The program exits with the command's exit code, or with 128 plus the number of the signal
// that killed the command. The sections below have two cases in which the code is 125 instead.
//
// # Remaining processes
//
// The remaining processes are the program's descendants after the command has exited. Other
// processes in a shared process namespace are never signaled or waited for.
//
// The program waits for the remaining processes that have an output open. The stdin of a filter
// counts as an output too. Time in which stdout or stderr is full does not count for any wait.
//
//   - A filter, as in "exec > >(tee log)", is such a process whose stdin is a pipe other than the
//     container's. Its descendants are part of it. The program waits for filters as long as they
//     work. After ten seconds, it writes "flt" to stderr if report is true. If all filters have
//     been idle for a minute, it kills them, explains that on stderr, and the exit code is 125.
//   - A daemon is any other such process. The program kills the daemons after all processes except
//     the filters have been idle for two seconds, and at the latest after ten seconds.
//
// The program cannot see the files of a process that has another user. Such a process counts as a
// daemon if it is in the command's session.
//
// # Signals
//
// The program forwards each signal except SIGCHLD to the command alone, as a runtime does. Any of
// them can be the image's stop signal, so the container counts as being stopped for the grace
// period after the last signal. If the command exits in that time, the process groups of the
// remaining processes get the signal, and the rest of the grace period instead of the wait above.
// If a filter remains, only SIGTERM, SIGINT and SIGQUIT have that effect.
//
// If a signal arrives during the wait above, those groups get it, and the wait ends at the latest
// with the grace period.
//
// If SIGTERM, SIGINT or SIGQUIT arrives before the command and its filters have exited, and report
// is true, the program writes "sig" to stderr at once. It also does so if another signal reaches a
// filter or ends the wait for it. The exit code then does not show that the command has done its
// work. The program cannot tell who has sent a signal.
//
// While the container is being stopped, the markers and step 6 take at most one second. If that
// loses "sig" or "lim", the exit code 0 becomes 125.
//
// If kill is set, the program kills the command and the remaining processes that long after the
// first signal. SIGHUP does not count, because it usually means a reload.
//
// # Time limit
//
// The limit counts from the start of the command. After the command has exited, its filters get
// back the time in which an output is full and they do no work. Other processes are killed at the
// original limit.
//
// If the command or a filter still runs at the limit, the program writes "lim" to stderr. It acts
// as if it had received SIGTERM, unless it is already being stopped by one of the three signals
// above. From then on, it forwards no signal. It kills all descendants after the grace period,
// which is at least two seconds, or after kill if that is shorter. If only daemons remain at the
// limit, the program kills them, and the command keeps its result.
//
// # Relay
//
// A relay lets the streams outlast a lost connection. The container has stdin without stdinOnce,
// and no log. In step 1, the client sends the greeting of package link, and an empty line. An ACK
// means that the program cannot relay, and has released nothing.
//
// Otherwise, the program replaces its file descriptors 0 to 2 with pipes or a terminal of its own,
// which any user can open. The container's stdin and stdout then carry only frames. Channel 0 of
// the link has stdin and stdout. Channel 1 has stderr and, from the client, each window size as the
// width and the height in two big-endian bytes each. The protocol above continues on these streams,
// with these differences:
//
//   - The command's stdin ends only with the client's stream, and never with a connection. If
//     that stream has not ended, the program kills all descendants shortly before the end of the
//     grace period that SIGTERM, SIGINT or SIGQUIT begins.
//   - Instead of step 6, the program ends both of its streams, and waits until the client has
//     acknowledged that, or has closed the link. A client that lacks an end must not report a
//     success, so the program keeps the exit code.
//   - After one of those three signals, or any signal during the wait, the wait ends with the grace
//     period, or after the client has been silent for five seconds. The time limit is no such stop.
//   - A full buffer blocks the command. The program discards output only after the client has
//     closed the link, or if the client is silent for that long after "sig".
package main
