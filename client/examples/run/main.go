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

// The run command runs a command in a new container of a pod. It prints the command's output, and
// exits with its code.
package main

import (
	"context"
	"errors"
	"log"
	"os"

	v1 "k8s.io/api/core/v1"

	"dynamic-containers/client/dynamiccontainers"
	exampleclient "dynamic-containers/client/examples/internal/client"
)

func main() {
	if len(os.Args) < 4 {
		log.Fatal("usage: run POD IMAGE COMMAND [ARG...]")
	}
	name, image, command := os.Args[1], os.Args[2], os.Args[3:]
	config, namespace, err := exampleclient.Config()
	if err != nil {
		log.Fatal(err)
	}

	client := dynamiccontainers.NewForConfigOrDie(config)
	pod := &v1.Pod{Namespace: namespace, Name: name}
	container := v1.Container{Image: image, Command: command}
	cmd := dynamiccontainers.Command{Container: container, Stdout: os.Stdout, Stderr: os.Stderr}
	exit, err := client.Run(context.Background(), pod, cmd)
	if err != nil && !errors.As(err, new(*dynamiccontainers.ExitError)) {
		log.Fatal(err)
	}
	os.Exit(exit.Code)
}
