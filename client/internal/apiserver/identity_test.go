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

package apiserver

import (
	"errors"
	"sync"
	"testing"

	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/version"
	fakediscovery "k8s.io/client-go/discovery/fake"
	clienttesting "k8s.io/client-go/testing"
)

func TestIsPatched(t *testing.T) {
	for info, want := range map[version.Info]bool{
		{Major: "1", Minor: "37", GitVersion: "v1.37.3+dynamic.1"}:   true,
		{Major: "1", Minor: "37+", GitVersion: "v1.37.3-42+0123abc"}: true,
		{Major: "1", Minor: "37", GitVersion: "v0.0.0-master"}:       true,
		{Major: "1", Minor: "38+", GitVersion: "v1.38.0-rc.0"}:       false,
		{Major: "1", Minor: "39", GitVersion: "v1.39.1"}:             false,
	} {
		identity, err := Identify(t.Context(), &fakediscovery.FakeDiscovery{Fake: &clienttesting.Fake{}, FakedServerVersion: &info})
		if err != nil {
			t.Fatal(err)
		}
		if got := identity.IsPatched(); got != want {
			t.Errorf("%s: got %t, want %t", info.GitVersion, got, want)
		}
	}
}

func TestCacheVersion(t *testing.T) {
	fake := &fakediscovery.FakeDiscovery{Fake: &clienttesting.Fake{}}
	fake.AddReactor("get", "version", func(clienttesting.Action) (bool, runtime.Object, error) {
		// Fail only once.
		fake.ReactionChain = nil
		return true, nil, errors.New("unavailable")
	})
	cached := CacheVersion(fake)
	if _, err := cached.ServerVersionWithContext(t.Context()); err == nil {
		t.Fatal("the first request has succeeded")
	}
	var callers sync.WaitGroup
	for range 10 {
		callers.Go(func() {
			if _, err := cached.ServerVersionWithContext(t.Context()); err != nil {
				t.Error(err)
			}
		})
	}
	callers.Wait()
	if got := len(fake.Actions()); got != 2 {
		t.Errorf("got %d requests, want one failure and one success", got)
	}
}
