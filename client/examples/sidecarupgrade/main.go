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

// The sidecarupgrade command replaces a sidecar in all pods that match a selector, without
// recreating them. See docs/tasks/upgrade-sidecar.md.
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
	"strings"
	"syscall"
	"time"

	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/yaml"
	"k8s.io/klog/v2"

	exampleclient "dynamic-containers/client/examples/internal/client"
	"dynamic-containers/client/examples/sidecarupgrade/controller"
)

func main() {
	var upgrade controller.Upgrade
	flag.StringVar(&upgrade.Selector, "selector", "", "label selector for the pods to upgrade")
	flag.StringVar(&upgrade.Prefix, "prefix", "", "name prefix that all versions of the sidecar share")
	file := flag.String("f", "", "YAML or JSON file that defines the new sidecar container")
	flag.IntVar(&upgrade.MaxUnavailable, "max-unavailable", 1, "maximum number of pods that may be not ready at the same time")
	flag.DurationVar(&upgrade.Timeout, "timeout", 5*time.Minute, "how long to wait for the new sidecar to become ready in each pod")
	flag.Parse()
	if upgrade.Selector == "" || upgrade.Prefix == "" || *file == "" {
		flag.Usage()
		os.Exit(2)
	}
	if err := run(upgrade, *file); err != nil {
		klog.Background().Error(err, "Failed to run the upgrade")
		klog.FlushAndExit(klog.ExitFlushTimeout, 1)
	}
}

func run(upgrade controller.Upgrade, file string) error {
	if _, err := labels.Parse(upgrade.Selector); err != nil {
		return fmt.Errorf("--selector: %w", err)
	}
	if upgrade.MaxUnavailable < 1 || upgrade.Timeout <= 0 {
		return errors.New("--max-unavailable and --timeout must be greater than 0, because a pod is not ready while its new sidecar starts")
	}
	data, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	if err := yaml.UnmarshalStrict(data, &upgrade.Container); err != nil {
		return err
	}
	if !strings.HasPrefix(upgrade.Container.Name, upgrade.Prefix) {
		return fmt.Errorf("%s: container name %q must start with --prefix=%s", file, upgrade.Container.Name, upgrade.Prefix)
	}

	client, namespace, err := exampleclient.New()
	if err != nil {
		return err
	}
	upgrade.Namespace = namespace

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	return controller.New(ctx, client, upgrade).Run(ctx)
}
