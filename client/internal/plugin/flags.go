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
	"errors"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// beforeSet calls the hook each time that the parser reaches the flag. An error rejects the value.
func beforeSet(cmd *cobra.Command, name string, hook func(value string) error) {
	flag := cmd.Flags().Lookup(name)
	flag.Value = hookedValue{Value: flag.Value, hook: hook}
}

// rejectEmptyValue keeps an unset shell variable from counting as the absence of the flag.
func rejectEmptyValue(cmd *cobra.Command, name, expected string) {
	beforeSet(cmd, name, func(value string) error {
		if strings.TrimSpace(value) == "" {
			return errors.New("specify " + expected)
		}
		return nil
	})
}

type hookedValue struct {
	pflag.Value
	hook func(value string) error
}

func (v hookedValue) Set(value string) error {
	if err := v.hook(value); err != nil {
		return err
	}
	return v.Value.Set(value)
}

// secondsValue is a duration that can also be a number of seconds, as in "kubectl delete".
type secondsValue struct {
	duration *time.Duration
	// minimum replaces a shorter value.
	minimum time.Duration
}

func (v secondsValue) Set(value string) error {
	if _, err := strconv.Atoi(value); err == nil {
		value += "s"
	}
	duration, err := time.ParseDuration(value)
	if err != nil || duration < 0 {
		return errors.New("must be a whole number of seconds or a duration, such as 5 or 500ms, and cannot be negative")
	}
	*v.duration = max(duration, v.minimum)
	return nil
}

func (v secondsValue) String() string {
	if *v.duration == 0 {
		return ""
	}
	return v.duration.String()
}

func (v secondsValue) Type() string { return "duration" }
