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
	"bytes"
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"path"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"

	"dynamic-containers/client/dynamiccontainers"
)

type fileInput struct {
	workspaceRef
	Path string `json:"path" jsonschema:"a path below /workspace, /tmp or /home/agent, which is ~; a relative path starts at /workspace"`
}

type readInput struct {
	fileInput
	Offset int64 `json:"offset,omitempty" jsonschema:"the first byte to read; in text, use 0 or nextOffset, because a split character makes the result base64"`
	Length int   `json:"length,omitempty" jsonschema:"the number of bytes to read; the default and the maximum is 65536"`
}

type readResult struct {
	output
	NextOffset int64 `json:"nextOffset,omitempty" jsonschema:"the offset of the rest, if the file has more"`
}

type writeInput struct {
	fileInput
	Text   string `json:"text"`
	Base64 bool   `json:"base64,omitempty" jsonschema:"true if text is base64-encoded"`
}

// readScript prints $2 bytes from the one-based position $1. Only the last command of a pipeline
// reports errors, so the script first opens the file. Opening a FIFO would block.
const readScript = `
if [ -e "$0" ] && [ ! -f "$0" ]; then echo "not a regular file" >&2; exit 1; fi
head -c 0 "$0" && tail -c "+$1" "$0" | head -c "$2"`

// writeScript replaces a file with $1 bytes from stdin. It follows links and preserves the mode.
// The end of stdin does not show whether the transfer was complete, so the script checks the size.
const writeScript = `
set -e
mkdir -p "$(dirname "$0")"
file=$(readlink -f "$0") || { echo "the link leads to a missing directory" >&2; exit 1; }
new=$(mktemp -p "$(dirname "$file")")
trap 'rm -f "$new"' EXIT
cat >"$new"
test "$(wc -c <"$new")" -eq "$1"
chmod "$(stat -c %a "$file" 2>/dev/null || echo 644)" "$new"
mv -T "$new" "$file"`

func (s *server) readFile(ctx context.Context, in readInput) (readResult, error) {
	if in.Offset < 0 || in.Offset > 1<<60 {
		return readResult{}, errors.New("offset: must be a position in the file")
	}
	if in.Length < 0 || in.Length > maxOutput {
		return readResult{}, fmt.Errorf("length: must be between 1 and %d", maxOutput)
	}
	length := cmp.Or(in.Length, maxOutput)
	// One more byte shows whether the file has more.
	data, err := s.accessFile(ctx, in.fileInput, nil, readScript, fmt.Sprint(in.Offset+1), fmt.Sprint(length+1))
	if err != nil || len(data) <= length {
		return readResult{output: newOutput(data, false)}, err
	}
	data = withoutSplitEnd(data[:length])
	return readResult{output: newOutput(data, true), NextOffset: in.Offset + int64(len(data))}, nil
}

func (s *server) writeFile(ctx context.Context, in writeInput) (struct{}, error) {
	content := []byte(in.Text)
	if in.Base64 {
		var err error
		if content, err = base64.StdEncoding.DecodeString(in.Text); err != nil {
			return struct{}{}, fmt.Errorf("text: %w", err)
		}
	}
	_, err := s.accessFile(ctx, in.fileInput, bytes.NewReader(content), writeScript, fmt.Sprint(len(content)))
	return struct{}{}, err
}

// accessFile runs a script with the file's absolute path as $0, and returns its stdout.
func (s *server) accessFile(ctx context.Context, in fileInput, stdin io.Reader, script string, args ...string) ([]byte, error) {
	// The scripts would drop a trailing newline, and access another file.
	if strings.Contains(in.Path, "\n") {
		return nil, fmt.Errorf("path: %q must not contain a newline", in.Path)
	}
	file := absolutePath(in.Path)
	if !slices.ContainsFunc(mounts, func(m v1.VolumeMount) bool { return strings.HasPrefix(file, m.MountPath+"/") }) {
		return nil, fmt.Errorf("path: %q must be below %s, %s or /tmp", in.Path, workspaceDir, homeDir)
	}
	var stdout firstBytes
	var stderr limitedBuffer
	command := containerInput{workspaceRef: in.workspaceRef, Command: append([]string{"sh", "-c", script, file}, args...)}
	exit, err := s.runIn(ctx, command, dynamiccontainers.Command{Stdin: stdin, Stdout: &stdout, Stderr: &stderr}, defaultTimeout)
	// The exit code of a pipeline hides the failure of its first command.
	if err == nil && (exit.Code != 0 || stderr.size > 0) {
		err = fmt.Errorf("cannot access %s: %s", in.Path, cmp.Or(strings.TrimSpace(stderr.output().Text), exit.Reason))
	}
	return stdout, err
}

// absolutePath resolves a path as a shell in /workspace would.
func absolutePath(name string) string {
	first, rest, _ := strings.Cut(name, "/")
	switch first {
	case "":
		return path.Clean(name)
	case "~", "$HOME":
		return path.Join(homeDir, rest)
	}
	return path.Join(workspaceDir, name)
}

// firstBytes retains what readScript can print. Another command of the workspace can write to the
// script's stdout through /proc, so the script's own limit does not protect the server.
type firstBytes []byte

func (b *firstBytes) Write(data []byte) (int, error) {
	*b = append(*b, data[:min(len(data), maxOutput+1-len(*b))]...)
	return len(data), nil
}
