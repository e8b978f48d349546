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
	"bytes"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
)

// documentSeparator matches the lines at which kubectl splits YAML documents.
var documentSeparator = regexp.MustCompile(`^---\s*(#.*\s*)?$`)

var errNoSeparator = errors.New(`with -i and -f -, stdin must have the container definition, then the line "---", then the command's input; the definition must end with a line feed`)

// firstDocument returns the input up to the separator that ends the first document with any
// content. It consumes that separator and nothing more, because the rest is the command's input.
// The decoders cannot do that, because they read ahead.
func firstDocument(in io.Reader) (io.Reader, error) {
	limited := &io.LimitedReader{R: in, N: maxDefinitionSize + 1}
	var data []byte
	// Only empty documents precede start. Decoding them again would take quadratic time.
	start := 0
	for {
		line, err := readLine(limited, data)
		if limited.N == 0 {
			return nil, fmt.Errorf("%w; %w", errDefinitionTooLarge, errNoSeparator)
		}
		if err != nil && !errors.Is(err, io.EOF) {
			return nil, err
		}
		// After a definition in UTF-16, the separator can be in UTF-16 or in ASCII.
		if documentSeparator.Match(bytes.ReplaceAll(line, []byte{0}, nil)) {
			if start < len(data) && hasContent(slices.Concat(utf16Mark(data[:start]), data[start:])) {
				return bytes.NewReader(data), nil
			}
			start = len(data) + len(line)
		}
		if err != nil {
			return nil, errNoSeparator
		}
		data = append(data, line...)
	}
}

// hasContent returns true unless the text has only empty documents. The caller reports a syntax
// error when it parses the definition.
func hasContent(text []byte) bool {
	documents, err := decodeDocuments(text)
	return err != nil || len(documents) > 0
}

// utf16Mark returns the byte order mark of a text in UTF-16, or nil.
func utf16Mark(text []byte) []byte {
	if bytes.HasPrefix(text, []byte("\xff\xfe")) || bytes.HasPrefix(text, []byte("\xfe\xff")) {
		return text[:2]
	}
	return nil
}

// readLine reads single bytes up to the end of the line that follows the previous ones.
func readLine(in io.Reader, previous []byte) (line []byte, err error) {
	for next := make([]byte, 1); !isCompleteLine(line, previous); line = append(line, next...) {
		if _, err := io.ReadFull(in, next); err != nil {
			return line, err
		}
	}
	return line, nil
}

// isCompleteLine returns true if the line has its whole line feed.
func isCompleteLine(line, previous []byte) bool {
	start := previous
	if len(start) == 0 {
		start = line
	}
	// Only in little-endian UTF-16 does the line feed end with another byte.
	if bytes.HasPrefix(start, []byte("\xff\xfe")) && !bytes.HasPrefix(line, []byte("---")) {
		return len(line)%2 == 0 && bytes.HasSuffix(line, []byte("\n\x00"))
	}
	return bytes.HasSuffix(line, []byte("\n"))
}
