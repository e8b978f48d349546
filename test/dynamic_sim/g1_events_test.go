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

package dynamicsim

// G1: a node without dynamic pods does not subscribe to container events. differential_test.go
// checks the rest of G1.

// checkSubscription checks a call to GetContainerEvents. The kubelet logs an error whenever the
// stream ends.
func (k *checker) checkSubscription() {
	if !k.w.usedSubresource {
		k.report("", "G1/SubscribedToEvents", "the kubelet subscribed to container events, but no pod is dynamic")
	}
	k.subscriptions++
	if k.subscriptions > 1 && k.w.trace.CRIO {
		k.report("", "Runtime/SubscribedAgain", "the kubelet subscribed to container events again, although the runtime sends none")
	}
}
