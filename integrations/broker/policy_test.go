//go:build linux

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

package main

import (
	"strconv"
	"strings"
	"syscall"
	"testing"

	v1 "k8s.io/api/core/v1"

	"dynamic-containers/integrations/broker/api"
)

var testPod = &v1.Pod{Spec: v1.PodSpec{
	Containers: []v1.Container{{Name: "main", Image: "own:1"}},
	Volumes:    []v1.Volume{{Name: "data"}},
}}

func TestNewContainer(t *testing.T) {
	digest := "@sha256:" + strings.Repeat("a", 64)
	var variables []string
	for i := range 149_000 {
		variables = append(variables, strconv.Itoa(i))
	}
	p := &policy{namePrefix: "task-", images: []string{"docker.io/library/busybox:1*", "example.com/team/*"}}
	for name, test := range map[string]struct {
		request api.Request
		wantErr string
	}{
		"default image":           {},
		"own image":               {request: api.Request{Image: "own:1"}},
		"short name":              {request: api.Request{Image: "busybox:1.37"}},
		"any tag":                 {request: api.Request{Image: "example.com/team/a"}},
		"digest":                  {request: api.Request{Image: "example.com/team/a" + digest}},
		"other tag":               {api.Request{Image: "own:2"}, "docker.io/library/own:2 is not allowed"},
		"deeper path":             {api.Request{Image: "example.com/team/a/b"}, "is not allowed"},
		"other registry":          {api.Request{Image: "evil.example/example.com/team/a"}, "is not allowed"},
		"digest behind a tag":     {api.Request{Image: "busybox:1.37" + digest}, "is not allowed"},
		"path traversal":          {api.Request{Image: "example.com/team/.."}, "is not an image name"},
		"malformed limit":         {api.Request{Memory: "400MB"}, `memory: "400MB" is not a positive quantity`},
		"NUL in a variable":       {api.Request{Env: []string{"A=\x00"}}, "no NUL"},
		"too many variables":      {api.Request{Env: variables}, "149000 variables are too many"},
		"too many arguments":      {api.Request{Command: variables}, "between 1 and 10000 elements"},
		"held command":            {api.Request{Command: []string{"/dev/kubelet-hold", "true"}}, "is reserved"},
		"long command":            {api.Request{Command: []string{strings.Repeat("x", 1025)}}, "too long"},
		"exponent":                {api.Request{Memory: "1e2000000000"}, "is not a positive quantity"},
		"bytes":                   {request: api.Request{Memory: "2199023255552", CPU: "0.3333333333333333"}},
		"zero would be unlimited": {api.Request{CPU: "0"}, `cpu: "0" is not a positive quantity`},
	} {
		t.Run(name, func(t *testing.T) {
			test.request.Command = append(test.request.Command, "true")
			_, err := p.newContainer(testPod, &test.request, &syscall.Ucred{Uid: 1})
			if test.wantErr == "" && err != nil {
				t.Errorf("got error %v, want none", err)
			}
			if test.wantErr != "" && (err == nil || !strings.Contains(err.Error(), test.wantErr)) {
				t.Errorf("got error %v, want %q", err, test.wantErr)
			}
		})
	}
}

func TestLastValueOfAVariableApplies(t *testing.T) {
	c, err := (&policy{}).newContainer(testPod, &api.Request{Command: []string{"true"}, Env: []string{"A=1", "A=2"}}, &syscall.Ucred{Uid: 1})
	if err != nil || len(c.Env) != 1 || c.Env[0].Value != "2" {
		t.Errorf("got container %v and error %v", c, err)
	}
}

func TestReservedVariablesAreDropped(t *testing.T) {
	request := &api.Request{Command: []string{"true"}, Env: []string{"DYNAMIC_CONTAINER_TEMPORARY=attached", "DYNAMIC_CONTAINER_EXPIRES=false", "A=1"}}
	c, err := (&policy{}).newContainer(testPod, request, &syscall.Ucred{Uid: 1})
	if err != nil || len(c.Env) != 1 || c.Env[0].Name != "A" {
		t.Errorf("got container %v and error %v", c, err)
	}
}

func TestValidate(t *testing.T) {
	if err := (&policy{namePrefix: "task-", volumeMounts: []string{"data:/data:ro"}}).validate(testPod); err != nil {
		t.Error(err)
	}
	for _, p := range []policy{
		{namePrefix: ""},
		{namePrefix: "task-", claims: []string{"missing"}},
		{namePrefix: "task-", images: []string{"["}},
		{namePrefix: "task-", volumeMounts: []string{"data"}},
		{namePrefix: "task-", volumeMounts: []string{"other:/data"}},
	} {
		if p.validate(testPod) == nil {
			t.Errorf("%+v is valid, want an error", p)
		}
	}
}

func TestPodWithAutomountedTokenIsInvalid(t *testing.T) {
	pod := testPod.DeepCopy()
	pod.Spec.Volumes[0].Name = "kube-api-access-x7k2q"
	if err := (&policy{namePrefix: "task-"}).validate(pod); err == nil {
		t.Error("got no error")
	}
}

func TestPodThatKueueWouldDeleteIsInvalid(t *testing.T) {
	pod := testPod.DeepCopy()
	pod.Labels = map[string]string{"kueue.x-k8s.io/managed": "true"}
	if err := (&policy{namePrefix: "task-"}).validate(pod); err == nil {
		t.Error("got no error")
	}
}

func TestContainerGetsTheClaims(t *testing.T) {
	p := &policy{namePrefix: "task-", claims: []string{"gpus"}}
	pod := testPod.DeepCopy()
	pod.Spec.ResourceClaims = []v1.PodResourceClaim{{Name: "gpus"}, {Name: "other"}}
	if err := p.validate(pod); err != nil {
		t.Error(err)
	}
	c, err := p.newContainer(pod, &api.Request{Command: []string{"true"}}, &syscall.Ucred{Uid: 1})
	if err != nil || len(c.Resources.Claims) != 1 || c.Resources.Claims[0].Name != "gpus" {
		t.Errorf("got container %v and error %v", c, err)
	}
}

func TestImageIDIsNotAllowed(t *testing.T) {
	id := "sha256:" + strings.Repeat("a", 64)
	if image, err := (&policy{images: []string{"docker.io/library/*"}}).image(testPod, id); err == nil && image == id {
		t.Errorf("got %q, which can be any image on the node", image)
	}
}
