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

package storage

import (
	"context"
	"fmt"
	"sync"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apiserver/pkg/registry/generic"
	"k8s.io/apiserver/pkg/registry/rest"
	"k8s.io/apiserver/pkg/storage/etcd3/metrics"
	"k8s.io/apiserver/pkg/storage/storagebackend/factory"
	"k8s.io/klog/v2"
	api "k8s.io/kubernetes/pkg/apis/core"
)

// CauseTypeStorageNearQuota is the cause of a 429 response that rejects the addition of containers
// because etcd is nearly full. Clients depend on the value.
const CauseTypeStorageNearQuota metav1.CauseType = "StorageNearQuota"

const (
	// DefaultEtcdLimitPercent is the share of etcd's quota in use at which additions are rejected.
	// The rest is for the containers that are already running, and for all other writes.
	DefaultEtcdLimitPercent = 70

	// A file that has reached largeFilePercent of the quota can hardly grow, and its free pages can
	// be too fragmented for a pod. A lower limit then applies, which is in proportion to the
	// configured one. The size of the file alone must not block additions, because only an operator
	// can shrink the file.
	largeFilePercent             = 90
	defaultLargeFileLimitPercent = 50

	// etcdLimitRetryAfterSeconds is short, because client-go retries ten times before it returns the
	// error.
	etcdLimitRetryAfterSeconds = 2
)

// etcdLimit rejects the addition of containers if etcd is near its quota. Each addition causes
// several writes of the whole pod, and a full etcd rejects every write in the cluster until an
// operator recovers it. Additions resume when a compaction has freed enough space.
type etcdLimit struct {
	percent int64
	usage   *etcdUsage
	// loggedReasons holds the results of whyUnenforceable that have been logged.
	loggedReasons sync.Map
}

// LimitEtcdUsage rejects additions while the given percentage of the quota is in use, in the etcd
// that stores pods. Zero disables the limit. Call LimitEtcdUsage before r serves requests.
func (r *DynamicREST) LimitEtcdUsage(optsGetter generic.RESTOptionsGetter, percent int) error {
	if percent == 0 {
		logUnenforcedLimit(klog.Background(), "--dynamic-containers-etcd-limit-percent is 0")
		return nil
	}
	opts, err := optsGetter.GetRESTOptions(api.Resource("pods"), &api.Pod{})
	if err != nil {
		return err
	}
	r.etcdLimit = &etcdLimit{
		percent: int64(percent),
		usage:   newEtcdUsage(func() (metrics.Monitor, error) { return factory.CreateMonitor(opts.StorageConfig.Config) }),
	}
	return nil
}

// before returns a validation that checks the limit ahead of validating admission, so that a
// rejected update is not charged to a ResourceQuota.
func (l *etcdLimit) before(admit rest.ValidateObjectUpdateFunc) rest.ValidateObjectUpdateFunc {
	return func(ctx context.Context, obj, old runtime.Object) error {
		if err := l.check(klog.FromContext(ctx), obj.(*api.Pod), old.(*api.Pod)); err != nil {
			return err
		}
		if admit == nil {
			return nil
		}
		return admit(ctx, obj, old)
	}
}

func (l *etcdLimit) check(logger klog.Logger, pod, oldPod *api.Pod) error {
	// A replacement passes, so that an upgrade that is in progress can complete or roll back.
	if len(pod.Spec.Containers) <= len(oldPod.Spec.Containers) {
		return nil
	}
	// The limit protects availability, so it must not cause an outage of its own.
	usage, isFresh := l.usage.get()
	if reason := whyUnenforceable(usage, isFresh); reason != "" {
		if _, isLogged := l.loggedReasons.LoadOrStore(reason, true); !isLogged {
			logUnenforcedLimit(logger, reason)
		}
		return nil
	}

	inUse := 100 * usage.SizeInUse / usage.Quota
	file := 100 * usage.Size / usage.Quota
	largeFileLimit := l.percent * defaultLargeFileLimitPercent / DefaultEtcdLimitPercent
	switch {
	case inUse >= l.percent:
		return newStorageNearQuota(pod, fmt.Sprintf(
			"etcd uses %d%% of its quota, and the limit for additions is %d%%; retry after etcd's next compaction, or raise its --quota-backend-bytes",
			inUse, l.percent))
	case file >= largeFilePercent && inUse >= largeFileLimit:
		return newStorageNearQuota(pod, fmt.Sprintf(
			"etcd uses %d%% of its quota, and the limit for additions is %d%% because its file has reached %d%%; retry after etcd's next compaction, or defragment it",
			inUse, largeFileLimit, file))
	}
	return nil
}

// whyUnenforceable returns the reason why the limit cannot apply to a reading, or "" if it can.
func whyUnenforceable(usage metrics.StorageMetrics, isFresh bool) string {
	switch {
	case !isFresh:
		return "etcd does not answer status requests, so there is no recent reading of its size"
	case usage.Quota == 0:
		return "etcd does not report its quota; upgrade it to 3.6 or later"
	case usage.Quota < 0:
		return "etcd's quota is disabled"
	}
	return ""
}

func logUnenforcedLimit(logger klog.Logger, reason string) {
	logger.Info("Not limiting the addition of containers by the size of etcd", "reason", reason)
}

func newStorageNearQuota(pod *api.Pod, reason string) error {
	err := apierrors.NewTooManyRequests(fmt.Sprintf("cannot add containers to pod %q: %s", pod.Name, reason), etcdLimitRetryAfterSeconds)
	details := err.ErrStatus.Details
	details.Name = pod.Name
	details.Kind = "pods"
	details.Causes = []metav1.StatusCause{{Type: CauseTypeStorageNearQuota, Field: "spec.containers", Message: reason}}
	return err
}
