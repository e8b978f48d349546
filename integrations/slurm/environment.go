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
	"regexp"
	"slices"
	"strings"

	"dynamic-containers/integrations/internal/reserved"
)

// readVariables evaluates the first line of stdin. A shell reads a pipe byte by byte, so the rest
// remains for the command. An incomplete line has no newline, and the command then does not start.
const readVariables = `LC_ALL=C IFS= read -r _line || exit 125; eval "$_line"`

var (
	shellName = regexp.MustCompile(`^[A-Za-z_][A-Za-z0-9_]*$`)
	// shellOwned matches the variables that dash, bash or BusyBox would reject, evaluate or complain
	// about in an assignment.
	shellOwned = regexp.MustCompile(`^(BASH.*|SHELLOPTS|E?UID|PPID|GROUPS|OPTIND|HISTCMD|S?RANDOM|SECONDS|LANG|LC_.*)$`)
)

// withVariables returns a command that runs the given one with the variables, which have the form
// NAME=value. The variables are only in input, which must precede the command's own input. They can
// be secrets, and anyone with the view role can read a container's spec.
func withVariables(command, variables []string) (wrapped []string, input string) {
	// The node can log the arguments of processes, so env gets only what the shell cannot export.
	var exports, envArgs strings.Builder
	for _, variable := range variables {
		name, _, _ := strings.Cut(variable, "=")
		switch {
		case name == "PATH" || reserved.IsVariable(name):
			// The container's own value applies.
		case shellName.MatchString(name) && !shellOwned.MatchString(name):
			exports.WriteString("export " + quote(variable) + "; ")
		default:
			envArgs.WriteString(quote(variable) + " ")
		}
	}
	// Look up env first, so that no variable can affect that. $0 is a newline.
	input = `set -- "$(command -pv env)" -- ` + envArgs.String() + `"$@"; ` + exports.String() + `exec "$@"` + "\n"
	return slices.Concat([]string{"/bin/sh", "-c", readVariables, "\n"}, command), input
}

var quoter = strings.NewReplacer("'", `'\''`, "\n", `'"$0"'`)

// quote returns one line that readVariables evaluates to the value.
func quote(value string) string {
	return "'" + quoter.Replace(value) + "'"
}
