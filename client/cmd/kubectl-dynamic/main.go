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

// kubectl-dynamic is a kubectl plugin that adds and removes containers in running pods.
package main

import (
	"flag"
	"os"

	"k8s.io/cli-runtime/pkg/genericiooptions"
	"k8s.io/klog/v2"
	"k8s.io/kubectl/pkg/cmd/util"

	// Import to initialize client auth plugins.
	_ "k8s.io/client-go/plugin/pkg/client/auth"

	_ "dynamic-containers/client/internal/faststart"
	"dynamic-containers/client/internal/plugin"
)

func main() {
	command := plugin.NewPlugin(genericiooptions.IOStreams{In: os.Stdin, Out: os.Stdout, ErrOut: os.Stderr})
	// Avoid k8s.io/component-base/cli, which would link Prometheus and OpenTelemetry for one flag.
	klog.InitFlags(nil)
	command.PersistentFlags().AddGoFlag(flag.Lookup("v"))
	command.SilenceErrors = true
	command.SilenceUsage = true
	util.CheckErr(command.Execute())
}
