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
	"strings"
	"testing"
)

func TestLimitedBuffer(t *testing.T) {
	almostFull := strings.Repeat("x", maxOutput-1)
	for input, want := range map[string]output{
		"":                    {},
		"a\xff":               {Text: "Yf8=", Base64: true},
		almostFull + "y":      {Text: almostFull + "y"},
		almostFull + "yz":     {Text: almostFull + "y", Truncated: true},
		almostFull + "\u00e9": {Text: almostFull, Truncated: true},
	} {
		var buffer limitedBuffer
		if n, err := buffer.Write([]byte(input)); n != len(input) || err != nil || buffer.output() != want {
			t.Errorf("unexpected output for the %d bytes that end with %q", len(input), input[max(len(input)-3, 0):])
		}
	}
}
