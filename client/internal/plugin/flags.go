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

// gracePeriodValue is a duration that can also be a number of seconds, as in "kubectl delete".
type gracePeriodValue time.Duration

func (v *gracePeriodValue) Set(value string) error {
	if _, err := strconv.Atoi(value); err == nil {
		value += "s"
	}
	period, err := time.ParseDuration(value)
	if err != nil || period < 0 {
		return errors.New("must be a number of seconds or a duration, such as 5 or 500ms, and cannot be negative")
	}
	// The flag's zero means "at once", but the library's means the pod's grace period.
	*v = gracePeriodValue(max(period, time.Nanosecond))
	return nil
}

func (v *gracePeriodValue) String() string {
	if *v == 0 {
		return ""
	}
	return time.Duration(*v).String()
}

func (v *gracePeriodValue) Type() string { return "duration" }
