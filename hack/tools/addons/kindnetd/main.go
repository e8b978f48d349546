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

// Command kindnetd replaces kind's network daemon in node images that are built without access to a
// registry. On each node, it configures pod addresses from the node's pod CIDR, adds routes to the
// pods on other nodes, and masquerades traffic that leaves the pod network. It supports only IPv4
// and does not enforce network policies.
package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"
	"k8s.io/klog/v2"
)

// The paths and environment variables that kind's manifest provides.
const (
	cniConfig               = "/etc/cni/net.d/10-kindnet.conflist"
	hostIPVariable          = "HOST_IP"
	podSubnetVariable       = "POD_SUBNET"
	controlPlaneEndpointVar = "CONTROL_PLANE_ENDPOINT"
)

// routeProtocol identifies the routes that this daemon manages.
const routeProtocol = netlink.RouteProtocol(0x6b)

func main() {
	ctx := context.Background()
	if err := run(ctx); err != nil {
		klog.FromContext(ctx).Error(err, "Failed to run kindnetd")
		klog.FlushAndExit(klog.ExitFlushTimeout, 1)
	}
}

func run(ctx context.Context) error {
	if err := masquerade(ctx, os.Getenv(podSubnetVariable)); err != nil {
		return err
	}
	config, err := rest.InClusterConfig()
	if err != nil {
		return err
	}
	// Connect directly, because the kubernetes Service is unreachable until kube-proxy is running.
	if endpoint := os.Getenv(controlPlaneEndpointVar); endpoint != "" {
		config.Host = "https://" + endpoint
	}
	client, err := kubernetes.NewForConfig(config)
	if err != nil {
		return err
	}

	factory := informers.NewSharedInformerFactory(client, time.Minute)
	changed := make(chan struct{}, 1)
	notify := func() {
		select {
		case changed <- struct{}{}:
		default:
		}
	}
	nodes := factory.Core().V1().Nodes()
	if _, err := nodes.Informer().AddEventHandler(cache.ResourceEventHandlerFuncs{
		AddFunc:    func(any) { notify() },
		UpdateFunc: func(any, any) { notify() },
		DeleteFunc: func(any) { notify() },
	}); err != nil {
		return err
	}
	factory.Start(ctx.Done())
	factory.WaitForCacheSync(ctx.Done())
	for range changed {
		list, err := nodes.Lister().List(labels.Everything())
		if err != nil {
			return err
		}
		if err := connect(list, os.Getenv(hostIPVariable)); err != nil {
			return err
		}
	}
	return nil
}

// masquerade rewrites the source of traffic that leaves the pod subnet to the node's address.
func masquerade(ctx context.Context, podSubnet string) error {
	nft := exec.CommandContext(ctx, "nft", "--file", "-")
	nft.Stdin = strings.NewReader(fmt.Sprintf(`
table ip kindnet
delete table ip kindnet
table ip kindnet {
  chain postrouting {
    type nat hook postrouting priority srcnat
    ip saddr %[1]s ip daddr != %[1]s masquerade
  }
}`, podSubnet))
	if output, err := nft.CombinedOutput(); err != nil {
		return fmt.Errorf("masquerade traffic from pod subnet %s: %w: %s", podSubnet, err, output)
	}
	return nil
}

// connect writes this node's CNI configuration and syncs the routes to the pod CIDRs of other
// nodes.
func connect(nodes []*v1.Node, hostIP string) error {
	var errs []error
	wanted := map[string]bool{}
	for _, node := range nodes {
		_, pods, err := net.ParseCIDR(node.Spec.PodCIDR)
		address := internalIP(node)
		switch {
		case err != nil || address == nil:
			// The node is not initialized yet. A later update triggers another sync.
		case address.String() == hostIP:
			errs = append(errs, configure(pods))
		default:
			wanted[pods.String()] = true
			errs = append(errs, netlink.RouteReplace(&netlink.Route{Dst: pods, Gw: address, Protocol: routeProtocol}))
		}
	}
	routes, err := netlink.RouteListFiltered(unix.AF_INET, &netlink.Route{Protocol: routeProtocol}, netlink.RT_FILTER_PROTOCOL)
	errs = append(errs, err)
	for _, route := range routes {
		if !wanted[route.Dst.String()] {
			if err := netlink.RouteDel(&route); !errors.Is(err, syscall.ESRCH) {
				errs = append(errs, err)
			}
		}
	}
	return errors.Join(errs...)
}

func internalIP(node *v1.Node) net.IP {
	for _, address := range node.Status.Addresses {
		if ip := net.ParseIP(address.Address).To4(); ip != nil && address.Type == v1.NodeInternalIP {
			return ip
		}
	}
	return nil
}

// configure writes the CNI configuration, which the node needs to become Ready.
func configure(pods *net.IPNet) error {
	config := fmt.Sprintf(`{
  "cniVersion": "1.0.0",
  "name": "kindnet",
  "plugins": [
    {
      "type": "ptp",
      "ipam": {
        "type": "host-local",
        "dataDir": "/run/cni-ipam-state",
        "ranges": [[{"subnet": %q}]],
        "routes": [{"dst": "0.0.0.0/0"}]
      }
    },
    {"type": "portmap", "capabilities": {"portMappings": true}}
  ]
}
`, pods)
	if old, err := os.ReadFile(cniConfig); err == nil && string(old) == config {
		return nil
	}
	// Write atomically, because containerd loads the file as soon as it appears.
	next := filepath.Join(filepath.Dir(cniConfig), ".next")
	if err := os.WriteFile(next, []byte(config), 0o644); err != nil {
		return err
	}
	return os.Rename(next, cniConfig)
}
