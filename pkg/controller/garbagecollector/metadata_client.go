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

package garbagecollector

import (
	"errors"
	"net/http"

	"k8s.io/client-go/metadata"
	"k8s.io/client-go/rest"
)

var errRedirect = errors.New("the garbage collector does not follow redirects")

// NewMetadataClient returns a metadata client that follows no redirect. Users choose the objects
// that the garbage collector requests, and the transport would send its token to the new location.
func NewMetadataClient(config *rest.Config) (metadata.Interface, error) {
	shared, err := rest.HTTPClientFor(metadata.ConfigFor(config))
	if err != nil {
		return nil, err
	}
	// HTTPClientFor can return http.DefaultClient.
	own := *shared
	own.CheckRedirect = func(*http.Request, []*http.Request) error { return errRedirect }
	return metadata.NewForConfigAndClient(config, &own)
}
