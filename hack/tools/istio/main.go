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

// Command istio-manifest prints Istio's stock istiod chart, rendered with the values that the
// arguments set, such as global.proxy.image=example.com/proxy. The command replaces 'helm template'
// and 'istioctl manifest generate', which need hundreds of additional packages.
package main

import (
	"fmt"
	"log"
	"os"

	"istio.io/istio/operator/pkg/helm"
	"istio.io/istio/operator/pkg/values"
)

func main() {
	config := values.Map{}
	for _, value := range os.Args[1:] {
		if err := config.SetSpecPaths("values." + value); err != nil {
			log.Fatal(err)
		}
	}
	manifests, _, err := helm.Render("istiod", "istio-system", "istio-control/istio-discovery", config, nil)
	if err != nil {
		log.Fatal(err)
	}
	for _, manifest := range manifests {
		fmt.Printf("%s\n---\n", manifest.Content)
	}
}
