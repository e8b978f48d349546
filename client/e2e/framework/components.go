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

package framework

import (
	"os"
	"os/exec"
	"sync"
)

// StopComponent stops a component of the cluster with the script that LOCAL_UP_CLUSTER names. The
// returned function starts the component again, and so does the end of the test. No other test may
// use the cluster meanwhile.
func (f *Fixture) StopComponent(name string) (start func()) {
	f.T.Helper()
	script := os.Getenv("LOCAL_UP_CLUSTER")
	if script == "" {
		f.T.Fatalf("cannot stop %s; set LOCAL_UP_CLUSTER to the path of hack/local-up-cluster.sh", name)
	}
	run := func(verb string) {
		if output, err := exec.Command(script, verb, name).CombinedOutput(); err != nil {
			f.T.Errorf("%s %s %s: %v\n%s", script, verb, name, err, output)
		}
	}
	start = sync.OnceFunc(func() { run("start") })
	f.T.Cleanup(start)
	run("stop")
	return start
}
