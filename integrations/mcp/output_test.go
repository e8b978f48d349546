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
	"io"
	"strings"
	"testing"
	"testing/iotest"
)

func TestLimitedBuffer(t *testing.T) {
	head, tail := strings.Repeat("h", headSize), strings.Repeat("t", tailSize)
	for name, tc := range map[string]struct {
		input string
		want  output
	}{
		"empty":            {},
		"binary":           {"a\xff", output{Text: "Yf8=", Base64: true}},
		"full":             {head + tail, output{Text: head + tail}},
		"too long":         {head + "abc" + tail, output{Text: head + "\n[3 bytes omitted]\n" + tail, Truncated: true}},
		"split characters": {head[1:] + "\u00e9\u00e9" + tail[1:], output{Text: head[1:] + "\n[4 bytes omitted]\n" + tail[1:], Truncated: true}},
	} {
		for _, reader := range []io.Reader{strings.NewReader(tc.input), iotest.OneByteReader(strings.NewReader(tc.input))} {
			var buffer limitedBuffer
			if _, err := io.Copy(&buffer, reader); err != nil || buffer.output() != tc.want {
				t.Errorf("%s: got the error %v and %d bytes", name, err, len(buffer.output().Text))
			}
		}
	}
}
