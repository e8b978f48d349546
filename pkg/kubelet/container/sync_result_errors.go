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

package container

import (
	"errors"
	"slices"

	utilerrors "k8s.io/apimachinery/pkg/util/errors"
	"k8s.io/kubernetes/pkg/kubelet/metrics"
)

// RepeatedError is the error of an earlier operation. Every sync of a dynamic pod returns that
// error until the retry is due, but the metrics must count the failure only once.
type RepeatedError struct {
	Err error
}

func (e *RepeatedError) Error() string { return e.Err.Error() }
func (e *RepeatedError) Unwrap() error { return e.Err }

// IsNewError returns true if err contains any error that is not a RepeatedError.
func IsNewError(err error) bool {
	var repeated *RepeatedError
	if err == nil || errors.As(err, &repeated) {
		return false
	}
	// errors.AsType does not search the members of an aggregate.
	if aggregate, ok := errors.AsType[utilerrors.Aggregate](err); ok {
		return slices.ContainsFunc(aggregate.Errors(), IsNewError)
	}
	return true
}

// RecordError counts the error of the result, if the error is new.
func (r *SyncResult) RecordError() {
	if IsNewError(r.Error) {
		metrics.SyncResultErrors.WithLabelValues(string(r.Action)).Inc()
	}
}

// RecordErrors counts the errors in the result, by action. An error that belongs to no action has
// the label SyncPod.
func (p *PodSyncResult) RecordErrors() {
	for _, result := range p.SyncResults {
		result.RecordError()
	}
	if p.SyncError != nil {
		metrics.SyncResultErrors.WithLabelValues("SyncPod").Inc()
	}
}
