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

// Command broker adds containers to its own pod for processes that must not have API credentials,
// such as Slurm's tasks and Ray's workers. Package api describes the protocol.
//
// Run the broker in the only container that mounts the service account token, with a UID that no
// other container uses. If the pod shares its process namespace, a process with the same UID could
// read the token through /proc.
package main

import (
	"context"
	"fmt"
	"os"

	"github.com/spf13/pflag"
)

func main() {
	var p policy
	namespace := pflag.String("namespace", "", "Namespace of the broker's pod.")
	pod := pflag.String("pod", "", "Name of the broker's pod.")
	pflag.StringVar(&p.namePrefix, "name-prefix", "task-", "Prefix of the added containers' names. At startup, the broker removes such containers.")
	pflag.StringArrayVar(&p.images, "allow-image", nil, "Image that clients may run, in addition to the image of the pod's first container. * matches within a path segment. May be repeated.")
	pflag.StringArrayVar(&p.volumeMounts, "volume-mount", nil, "Pod volume that each container mounts, as VOLUME:PATH[:ro]. May be repeated.")
	pflag.StringArrayVar(&p.claims, "claim", nil, "Entry of the pod's spec.resourceClaims whose devices each container gets. May be repeated.")
	pflag.IntVar(&p.maxPerUser, "max-containers-per-user", 32, "Limit on the connections of one UID, so that a user cannot exhaust the broker's file descriptors.")
	pflag.Parse()
	if *namespace == "" || *pod == "" || pflag.NArg() > 0 {
		fmt.Fprintln(os.Stderr, "usage: broker --namespace=NAMESPACE --pod=POD [flag...]")
		os.Exit(2)
	}
	fmt.Fprintln(os.Stderr, "broker:", runBroker(context.Background(), *namespace, *pod, &p))
	os.Exit(1)
}
