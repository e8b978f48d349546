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

package dynamiccontainers

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/fake"
	clienttesting "k8s.io/client-go/testing"
)

func TestOnlySomeForbiddenErrorsAreTransient(t *testing.T) {
	for message, want := range map[string]bool{
		`User "u" cannot patch resource "pods/dynamic" in API group "" in the namespace "ns"`: true,
		"not yet ready to handle request": true,
		"exceeded quota: q":               false,
		"the image cannot be used":        false,
	} {
		if got := isTransientRejection(apierrors.NewForbidden(corev1.Resource("pods"), "p", errors.New(message))); got != want {
			t.Errorf("%s: got %v, want %v", message, got, want)
		}
	}
}

func TestQuotaDenialIsRetried(t *testing.T) {
	for name, tc := range map[string]struct {
		denial    string
		deniedFor time.Duration
		dryRun    bool
		wantTime  time.Duration
		wantErr   bool
	}{
		"the quota is released": {denial: "exceeded quota: q", deniedFor: 50 * time.Millisecond, wantTime: 60 * time.Millisecond},
		"the quota stays full":  {denial: "exceeded quota: q", deniedFor: time.Hour, wantTime: quotaReleaseTimeout, wantErr: true},
		"a dry run":             {denial: "exceeded quota: q", deniedFor: time.Hour, dryRun: true, wantErr: true},
		"another denial":        {denial: "the image cannot be used", deniedFor: time.Hour, wantErr: true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				began := time.Now()
				pod := &corev1.Pod{Namespace: "ns", Name: "p"}
				clientset := fake.NewClientset()
				clientset.PrependReactor("patch", "pods", func(clienttesting.Action) (bool, runtime.Object, error) {
					if time.Since(began) < tc.deniedFor {
						return true, nil, apierrors.NewForbidden(corev1.Resource("pods"), "p", errors.New(tc.denial))
					}
					return true, pod, nil
				})

				_, err := Client{Pods: clientset.CoreV1(), DryRun: tc.dryRun}.Add(t.Context(), pod, corev1.Container{Name: "c"})

				if took := time.Since(began); (err != nil) != tc.wantErr || took != tc.wantTime {
					t.Errorf("got error %v after %v, want error=%t after %v", err, took, tc.wantErr, tc.wantTime)
				}
			})
		})
	}
}
