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

// The steps command runs the steps of a job in a running pod, each in its own container. See
// docs/tasks/tutorial.md.
//
// Note: the example only works with the code within the same release/branch.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"syscall"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/yaml"

	"dynamic-containers/client/dynamiccontainers"
	exampleclient "dynamic-containers/client/examples/internal/client"
	"dynamic-containers/client/examples/steps/runner"
)

func main() {
	file := flag.String("f", "steps.yaml", "YAML file that defines the job as a list of groups, each of which is a list of concurrent steps")
	flag.Usage = func() {
		fmt.Fprintln(flag.CommandLine.Output(), "Usage: steps [-f FILE] POD")
		flag.PrintDefaults()
	}
	flag.Parse()
	if flag.NArg() != 1 {
		flag.Usage()
		os.Exit(2)
	}
	if err := run(*file, flag.Arg(0)); err != nil {
		fmt.Fprintln(os.Stderr, err)
		if exit, ok := errors.AsType[*dynamiccontainers.ExitError](err); ok {
			os.Exit(exit.Code)
		}
		os.Exit(1)
	}
}

func run(file, podName string) error {
	data, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	job := runner.Runner{Report: func(result runner.Result) {
		fmt.Printf("--- %s: exit code %d\n%s", result.Step, result.ExitCode, result.Output)
	}}
	if err := yaml.UnmarshalStrict(data, &job.Groups); err != nil {
		return err
	}

	config, namespace, err := exampleclient.Config()
	if err != nil {
		return err
	}
	job.Client, err = dynamiccontainers.NewForConfig(config)
	if err != nil {
		return err
	}
	job.Pod = &v1.Pod{Namespace: namespace, Name: podName}

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	// Restore the default signal handling, so that a second signal terminates the process.
	context.AfterFunc(ctx, stop)
	// Ignore SIGPIPE so that cleanup still runs if stdout is closed.
	signal.Ignore(syscall.SIGPIPE)
	return job.Run(ctx)
}
