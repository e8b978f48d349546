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

package attachments

import (
	"context"
	"errors"
	"net/http"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	utilnet "k8s.io/apimachinery/pkg/util/net"
	clientset "k8s.io/client-go/kubernetes"
	coordinationclient "k8s.io/client-go/kubernetes/typed/coordination/v1"
)

// ObserveLeases returns a client for the lease controller, whose requests count as heartbeats of
// the API server. That controller has no other way to report them. client can be nil.
func (t *Tracker) ObserveLeases(client clientset.Interface, renewInterval time.Duration) clientset.Interface {
	if client == nil {
		return nil
	}
	return observedClient{client, func(err error) {
		var status apierrors.APIStatus
		switch {
		case utilnet.IsTimeout(err) || apierrors.IsTimeout(err):
			// The node may only be slow. If the API server hangs, its heartbeat becomes overdue.
		case errors.As(err, &status) && status.Status().Code < http.StatusInternalServerError:
			t.RecordHeartbeat(APIServer, renewInterval, nil)
		default:
			t.RecordHeartbeat(APIServer, renewInterval, err)
		}
	}}
}

type observedClient struct {
	clientset.Interface
	observe func(error)
}

func (c observedClient) CoordinationV1() coordinationclient.CoordinationV1Interface {
	return observedGroup{c.Interface.CoordinationV1(), c.observe}
}

type observedGroup struct {
	coordinationclient.CoordinationV1Interface
	observe func(error)
}

func (g observedGroup) Leases(namespace string) coordinationclient.LeaseInterface {
	return observedLeases{g.CoordinationV1Interface.Leases(namespace), g.observe}
}

// observedLeases has the two methods with which a renewal can begin.
type observedLeases struct {
	coordinationclient.LeaseInterface
	observe func(error)
}

func (l observedLeases) Get(ctx context.Context, name string, opts metav1.GetOptions) (*coordinationv1.Lease, error) {
	lease, err := l.LeaseInterface.Get(ctx, name, opts)
	l.observe(err)
	return lease, err
}

func (l observedLeases) Update(ctx context.Context, lease *coordinationv1.Lease, opts metav1.UpdateOptions) (*coordinationv1.Lease, error) {
	updated, err := l.LeaseInterface.Update(ctx, lease, opts)
	l.observe(err)
	return updated, err
}
