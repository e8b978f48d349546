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
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"reflect"
	"slices"
	"strings"
	"unicode/utf8"

	yamlv2 "go.yaml.in/yaml/v2"
	yamlv3 "go.yaml.in/yaml/v3"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
	kjson "sigs.k8s.io/json"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/apimachinery/pkg/runtime"
	utilyaml "k8s.io/apimachinery/pkg/util/yaml"
)

// The definition of a container, which --filename names, passes through the same decoders as a
// manifest of "kubectl apply": those of kubectl, and then the strict one of the API server.

// maxDefinitionSize is the API server's limit for the body of a request.
const maxDefinitionSize = 3 << 20

var errDefinitionTooLarge = fmt.Errorf("the container definition exceeds %d MiB", maxDefinitionSize>>20)

// readDefinition returns the content of the file, or of stdin for "-".
func readDefinition(filename string, stdin io.Reader) ([]byte, error) {
	in := stdin
	if filename != "-" {
		file, err := os.Open(filename)
		if err != nil {
			return nil, err
		}
		defer file.Close() //nolint:errcheck
		in = file
	}
	data, err := io.ReadAll(io.LimitReader(in, maxDefinitionSize+1))
	if len(data) > maxDefinitionSize {
		return nil, fmt.Errorf("invalid --filename %s: %w; specify a single entry of spec.containers, and pass data through a volume or with run -i", filename, errDefinitionTooLarge)
	}
	return data, err
}

// parseContainer parses a definition, and names what else the data is if that is a likely mistake.
func parseContainer(data []byte) (*corev1.Container, error) {
	documents, err := decodeDocuments(data)
	if err != nil {
		return nil, err
	}
	if len(documents) != 1 {
		return nil, notOneEntry("%d documents", len(documents))
	}
	document := documents[0]
	// An entry that was cut from a manifest is a list of one.
	if list, isList := document.([]any); isList {
		if len(list) != 1 {
			return nil, notOneEntry("a list with %d entries", len(list))
		}
		document = list[0]
	}
	fields, isMap := document.(map[string]any)
	switch {
	case !isMap:
		return nil, notOneEntry("a plain value or a nested list")
	case fields["kind"] != nil:
		return nil, notOneEntry("a %v manifest", fields["kind"])
	}
	pruneNulls(fields)
	definition, err := json.Marshal(fields)
	if err != nil {
		return nil, err
	}
	// The decoder replaces invalid bytes, which is harmless only in a comment.
	if !utf8.Valid(data) && bytes.ContainsRune(definition, utf8.RuneError) {
		return nil, errors.New("found a value in an unknown encoding; save the file as UTF-8")
	}
	container := &corev1.Container{}
	unknownFields, err := kjson.UnmarshalStrict(definition, container)
	if err != nil {
		return nil, explainValueError(err, fields)
	}
	return container, errors.Join(unknownFields...)
}

func notOneEntry(format string, args ...any) error {
	return fmt.Errorf(`found %s; expected a single entry of spec.containers, such as "{name: worker, image: busybox}"`, fmt.Sprintf(format, args...))
}

// decodeDocuments returns the YAML or JSON documents that are not empty. The visitors of kubectl
// make the same calls, but accept only objects that have a kind.
func decodeDocuments(data []byte) (documents []any, err error) {
	text, _, err := transform.Bytes(unicode.BOMOverride(unicode.UTF8.NewDecoder()), data)
	if err != nil {
		return nil, err
	}
	// The decoder drops an unterminated last line that fills its buffer exactly.
	if !bytes.HasSuffix(text, []byte("\n")) {
		text = append(text, '\n')
	}
	for decoder := utilyaml.NewYAMLOrJSONDecoder(bytes.NewReader(text), 4096); ; {
		var raw runtime.RawExtension
		if err := decoder.Decode(&raw); errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			return nil, err
		}
		if len(raw.Raw) == 0 {
			continue
		}
		var document any
		// Only JSON input still has its repeated keys here.
		repeated, err := kjson.UnmarshalStrict(raw.Raw, &document, kjson.DisallowDuplicateFields)
		if err := errors.Join(append(repeated, err)...); err != nil {
			return nil, err
		}
		documents = append(documents, document)
	}
	if len(documents) == 1 && hasIgnoredText(text) {
		return nil, errors.New("found more text after the first value; remove that text, or fix its indentation")
	}
	return documents, repeatedKeyError(text)
}

// repeatedKeyError returns an error if a YAML mapping has a key twice, of which the decoder of
// kubectl would drop the first. Unlike the strict mode of that decoder, version 3 of the library
// lets a key override a merged one.
func repeatedKeyError(text []byte) error {
	for decoder := yamlv3.NewDecoder(bytes.NewReader(text)); ; {
		var value any
		err := decoder.Decode(&value)
		if repeated, ok := errors.AsType[*yamlv3.TypeError](err); ok {
			return fmt.Errorf("%s; specify each key once", strings.Join(repeated.Errors, ", "))
		}
		// The decoder of kubectl has accepted the syntax.
		if err != nil {
			return nil
		}
	}
}

// hasIgnoredText returns true if a YAML document continues after its value, for example with a line
// that is indented less than the first one. The decoder of kubectl ignores such text. A manifest
// then lacks required fields, but a container would only lose settings such as its securityContext.
func hasIgnoredText(text []byte) bool {
	for reader := utilyaml.NewYAMLReader(bufio.NewReader(bytes.NewReader(text))); ; {
		document, err := reader.Read()
		if err != nil {
			return false
		}
		var value any
		decoder := yamlv2.NewDecoder(bytes.NewReader(document))
		if decoder.Decode(&value) == nil && !errors.Is(decoder.Decode(&value), io.EOF) {
			return true
		}
	}
}

// pruneNulls deletes the fields that are null, as "kubectl apply" does. A null quantity would
// otherwise be zero.
func pruneNulls(value any) {
	switch value := value.(type) {
	case []any:
		for _, item := range value {
			pruneNulls(item)
		}
	case map[string]any:
		for name, field := range value {
			if field == nil {
				delete(value, name)
			}
			pruneNulls(field)
		}
	}
}

// explainValueError adds the fix to an error of the strict decoder.
func explainValueError(err error, fields map[string]any) error {
	if errors.Is(err, resource.ErrFormatWrong) || errors.Is(err, resource.ErrSuffix) {
		return errors.New("a quantity in resources or in a divisor is invalid; use a value such as 100m or 64Mi")
	}
	mismatch, ok := errors.AsType[*json.UnmarshalTypeError](err)
	if !ok {
		return err
	}
	// The path also has the names of embedded Go types, which begin with a capital letter.
	field := strings.Join(slices.DeleteFunc(strings.Split(mismatch.Field, "."), func(name string) bool {
		return name != "" && name[0] >= 'A' && name[0] <= 'Z'
	}), ".")
	isScalar := mismatch.Value == "number" || mismatch.Value == "bool"
	switch {
	case !isScalar || mismatch.Type.Kind() != reflect.String:
		return fmt.Errorf("field %s must have the type %s, not %s", field, schemaType(mismatch.Type), mismatch.Value)
	case field == "env.value":
		return fmt.Errorf("field %s has a %s instead of a string; quote the value of %v", field, mismatch.Value, firstUnquotedVariable(fields))
	}
	return fmt.Errorf("field %s has a %s instead of a string; quote the value", field, mismatch.Value)
}

// schemaType returns the name that the API reference has for the type.
func schemaType(t reflect.Type) string {
	switch t.Kind() {
	case reflect.Struct, reflect.Map:
		return "object"
	case reflect.Slice:
		return "array"
	}
	return t.Kind().String()
}

// firstUnquotedVariable returns the name of the first entry of env whose value is not a string.
func firstUnquotedVariable(fields map[string]any) any {
	env, _ := fields["env"].([]any)
	for _, entry := range env {
		variable, _ := entry.(map[string]any)
		if _, isString := variable["value"].(string); !isString && variable["value"] != nil && variable["name"] != nil {
			return variable["name"]
		}
	}
	return "the variable"
}
