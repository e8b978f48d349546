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
	"encoding/base64"
	"fmt"
	"slices"
	"unicode/utf8"
)

const (
	// maxOutput limits each stream or file in a result, in bytes.
	maxOutput = 64 * 1024
	// Most of a long output is its end, which usually has the verdict.
	headSize = maxOutput / 4
	tailSize = maxOutput - headSize
)

type output struct {
	Text      string `json:"text"`
	Base64    bool   `json:"base64,omitempty" jsonschema:"true if text is base64-encoded, because the data is not UTF-8"`
	Truncated bool   `json:"truncated,omitempty" jsonschema:"true if a part of the data is missing from text"`
}

func newOutput(data []byte, truncated bool) output {
	if utf8.Valid(data) {
		return output{Text: string(data), Truncated: truncated}
	}
	return output{Text: base64.StdEncoding.EncodeToString(data), Base64: true, Truncated: truncated}
}

// limitedBuffer retains the beginning and the end of a stream.
type limitedBuffer struct {
	head, tail []byte
	size       int
}

func (b *limitedBuffer) Write(data []byte) (int, error) {
	b.size += len(data)
	n := min(len(data), headSize-len(b.head))
	b.head = append(b.head, data[:n]...)
	b.tail = append(b.tail, data[n:]...)
	b.tail = b.tail[max(len(b.tail)-tailSize, 0):]
	return len(data), nil
}

// output returns the data. If that is too long, a line stands for its middle.
func (b *limitedBuffer) output() output {
	if b.size <= maxOutput {
		return newOutput(slices.Concat(b.head, b.tail), false)
	}
	head, tail := withoutSplitEnd(b.head), b.tail
	for range utf8.UTFMax - 1 {
		if !utf8.RuneStart(tail[0]) {
			tail = tail[1:]
		}
	}
	gap := fmt.Appendf(nil, "\n[%d bytes omitted]\n", b.size-len(head)-len(tail))
	return newOutput(slices.Concat(head, gap, tail), true)
}

// withoutSplitEnd drops the last character of a text if a limit has split it.
func withoutSplitEnd(data []byte) []byte {
	for cut := range min(utf8.UTFMax, len(data)) {
		if text := data[:len(data)-cut]; utf8.Valid(text) {
			return text
		}
	}
	return data
}
