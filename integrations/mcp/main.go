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

// The mcp command is a Model Context Protocol server on stdio. It gives AI agents workspaces from a
// warm pool, and runs each of their commands in a container of its own. See
// README.md.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/modelcontextprotocol/go-sdk/mcp"

	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/client-go/tools/clientcmd"

	"dynamic-containers/client/dynamiccontainers"
)

func main() {
	s := &server{cpu: resource.QuantityValue{Quantity: resource.MustParse("500m")}, memory: resource.QuantityValue{Quantity: resource.MustParse("128Mi")}}
	flag.Func("image", "an image that agents may run; can be repeated; the first is the default, and needs BusyBox or coreutils", func(image string) error {
		s.images = append(s.images, image)
		return nil
	})
	flag.Var(&s.cpu, "cpu", "default CPU limit of a command")
	flag.Var(&s.memory, "memory", "default memory limit of a command")
	flag.DurationVar(&s.expireAfter, "expire-after", 15*time.Minute, "how long an unused workspace lasts")
	flag.IntVar(&s.maxWorkspaces, "max-workspaces", 10, "maximum number of workspaces in the namespace")
	flag.Parse()
	hasValidLimits := s.expireAfter >= 3*time.Second && s.maxWorkspaces > 0
	if len(s.images) == 0 || flag.NArg() > 0 || !hasValidLimits {
		fmt.Fprintln(os.Stderr, "at least one --image is required, --expire-after must be at least 3s, and --max-workspaces must be positive")
		flag.Usage()
		os.Exit(2)
	}
	if err := s.run(); err != nil && !errors.Is(err, context.Canceled) {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// run serves requests until stdin is closed or the process receives a signal.
func (s *server) run() (err error) {
	kubeconfig := clientcmd.NewNonInteractiveDeferredLoadingClientConfig(clientcmd.NewDefaultClientConfigLoadingRules(), nil)
	if s.namespace, _, err = kubeconfig.Namespace(); err != nil {
		return err
	}
	config, err := kubeconfig.ClientConfig()
	if err != nil {
		return err
	}
	s.client, err = dynamiccontainers.NewForConfig(config)
	if err != nil {
		return err
	}
	s.client.FieldManager = "mcp"
	s.client.ReadinessExempt = true
	s.client.ThrottleTimeout = throttleTimeout

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	// Ignore SIGPIPE so that cleanup still runs if the agent has exited.
	signal.Ignore(syscall.SIGPIPE)
	go s.deleteExpiredWorkspaces(ctx)
	return s.newMCPServer(ctx).Run(ctx, &mcp.StdioTransport{})
}
