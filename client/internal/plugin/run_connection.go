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

import "fmt"

func (o *RunOptions) reportDisconnection(name string, _ error) {
	o.disconnected.Store(&name)
	advice := ""
	if o.TTY {
		advice = "; press Ctrl-C to give up"
	}
	o.notify("lost the connection to container %s, reconnecting%s", name, advice)
}

func (o *RunOptions) reportReconnection(name string) {
	o.disconnected.Store(nil)
	o.notify("restored the connection to container %s", name)
}

// reportInterruption explains why the plugin does not exit at once after an interrupt in an outage.
func (o *RunOptions) reportInterruption() {
	if name := o.disconnected.Swap(nil); name != nil {
		o.notify("trying to remove container %s; interrupt again to stop waiting", *name)
	}
}

// notify prints a line while the command runs. A raw terminal needs carriage returns, and its
// current line can have text that the user has typed.
func (o *RunOptions) notify(format string, args ...any) {
	if format = "warning: " + format; o.TTY {
		format = "\r\n" + format + "\r"
	}
	fmt.Fprintf(o.ErrOut, format+"\n", args...) //nolint:errcheck
}
