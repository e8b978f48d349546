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
	"math/rand/v2"
	"slices"
	"testing"
	"time"
)

// Way performs an operation once, and returns how long that took without its setup and cleanup.
type Way func() time.Duration

// Timed returns the way that consists of the operation alone.
func Timed(operation func()) Way {
	return func() time.Duration {
		start := time.Now()
		operation()
		return time.Since(start)
	}
}

// Peer is another way to get the same result. Its name is the prefix of its metrics.
type Peer struct {
	Name string
	Way  Way
}

// Compare reports the median times of a way and of its plain equivalent, and their ratio.
func Compare(b *testing.B, way, plain Way) {
	CompareWithPeers(b, way, Peer{Name: "plain", Way: plain})
}

// CompareWithPeers reports the median time of a way. For each peer, it reports the peer's median
// time, and the ratio of the way to that peer. All of them alternate, so that a change in the speed
// of the machine affects each.
func CompareWithPeers(b *testing.B, way Way, peers ...Peer) {
	var times []time.Duration
	peerTimes := make([][]time.Duration, len(peers))
	for b.Loop() {
		times = append(times, afterPause(way, times))
		for i, peer := range peers {
			peerTimes[i] = append(peerTimes[i], afterPause(peer.Way, times))
		}
	}
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(medianMilliseconds(times), "ms")
	for i, peer := range peers {
		b.ReportMetric(medianMilliseconds(peerTimes[i]), peer.Name+"-ms")
		b.ReportMetric(medianMilliseconds(times)/medianMilliseconds(peerTimes[i]), peer.Name+"-ratio")
	}
}

// afterPause first lets the node finish what the previous sample has left, such as deleting its
// containers. The random part keeps the samples from synchronizing with periodic work.
func afterPause(way Way, earlier []time.Duration) time.Duration {
	pause := 150*time.Millisecond + rand.N(100*time.Millisecond)
	if len(earlier) > 0 {
		pause += earlier[len(earlier)-1] / 2
	}
	time.Sleep(pause)
	return way()
}

func medianMilliseconds(times []time.Duration) float64 {
	return slices.Sorted(slices.Values(times))[len(times)/2].Seconds() * 1000
}
