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

package app

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	restclient "k8s.io/client-go/rest"
	featurestesting "k8s.io/kubernetes/pkg/features/testing"
)

func TestNewStatusWriterClient(t *testing.T) {
	config := &restclient.Config{Host: "https://127.0.0.1", QPS: 50, Burst: 100}

	featurestesting.SetDynamicContainersDuringTest(t, false)
	client, err := newStatusWriterClient(config)
	require.NoError(t, err)
	assert.Nil(t, client)

	featurestesting.SetDynamicContainersDuringTest(t, true)
	client, err = newStatusWriterClient(config)
	require.NoError(t, err)
	assert.Nil(t, client.CoreV1().RESTClient().GetRateLimiter())
	assert.EqualValues(t, 50, config.QPS, "the main client must keep its limit")
}
