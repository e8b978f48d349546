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

// Package dynamiccontrolplane checks that the control plane treats a pod that never used
// pods/dynamic exactly as unpatched Kubernetes does.
//
// The package is built twice. The unpatched build generates histories of updates, and prints each
// update with its results. The patched build enables the feature gates, and must get the same
// results. This package therefore cannot use any identifier that the patches add.
package dynamiccontrolplane

import (
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/stretchr/testify/require"

	v1 "k8s.io/api/core/v1"
	utilfeature "k8s.io/apiserver/pkg/util/feature"
	"k8s.io/component-base/featuregate"
	featuregatetesting "k8s.io/component-base/featuregate/testing"
)

var (
	firstSeed      = flag.Uint64("seed", 1, "Seed of the first pod. Each later pod increments the seed by one.")
	podCount       = flag.Uint64("pods", 500, "Number of pods to generate.")
	upstreamBinary = flag.String("upstream", "", "This test binary, built from unpatched Kubernetes.")
	generate       = flag.Bool("generate", false, "Print the updates and their results as JSON, instead of testing.")
)

var gates = []featuregate.Feature{"DynamicContainers", "DynamicNodeLocalEphemeralVolumes"}

// update is one request, and what unpatched Kubernetes has made of it.
type update struct {
	Seed uint64
	// History describes the pod's updates, up to this one.
	History        []string
	Subresource    string
	Old, Requested *v1.Pod
	Results        results
}

func TestMain(m *testing.M) {
	flag.Parse()
	if !*generate {
		os.Exit(m.Run())
	}
	if _, isPatched := utilfeature.DefaultFeatureGate.DeepCopy().GetAll()[gates[0]]; isPatched {
		panic("-upstream must name a binary that was built from unpatched Kubernetes")
	}
	out := json.NewEncoder(os.Stdout)
	for i := range *podCount {
		for _, u := range generateHistory(*firstSeed + i) {
			must(out.Encode(u))
		}
	}
}

func TestSameAsUpstream(t *testing.T) {
	if *upstreamBinary == "" {
		t.Skip("requires -upstream; use hack/testing/control-plane.sh")
	}
	for _, gate := range gates {
		featuregatetesting.SetFeatureGateDuringTest(t, utilfeature.DefaultFeatureGate, gate, true)
	}
	upstream := exec.CommandContext(t.Context(), *upstreamBinary, "-generate", fmt.Sprint("-seed=", *firstSeed), fmt.Sprint("-pods=", *podCount))
	upstream.Stderr = os.Stderr
	output, err := upstream.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, upstream.Start())

	stored := map[string]int{}
	differences := map[string]int{}
	for in := json.NewDecoder(output); in.More(); {
		var u update
		require.NoError(t, in.Decode(&u))
		pod, got := evaluate(u.Subresource, u.Old, u.Requested)
		if pod != nil {
			stored[u.Subresource]++
		}
		for name, want := range u.Results {
			if got[name] == want {
				continue
			}
			differences[name]++
			// The first few can have different causes.
			if differences[name] <= 3 {
				t.Logf("seed %d: %s differs (-upstream +patched):\n%s\nafter %s", u.Seed, name, cmp.Diff(want, got[name]), toJSON(u.History))
			}
		}
	}
	require.NoError(t, upstream.Wait())
	t.Logf("valid updates by subresource: %#v", stored)
	require.NotEmpty(t, stored, "no update was valid")
	for name, count := range differences {
		t.Errorf("%s differs in %d updates", name, count)
	}
}

// must panics on an error that indicates a bug in the test.
func must(err error) {
	if err != nil {
		panic(err)
	}
}
