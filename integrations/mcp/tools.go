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
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/modelcontextprotocol/go-sdk/mcp"

	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"dynamic-containers/client/dynamiccontainers"
	"dynamic-containers/integrations/internal/untrusted"
)

const (
	defaultTimeout = time.Minute
	maxTimeout     = time.Hour
)

// server implements the tools. All of its state is in the cluster, so another server can continue a
// workspace.
type server struct {
	images      []string
	cpu, memory resource.QuantityValue
	expireAfter time.Duration
	// maxWorkspaces limits the workspaces in the namespace. The pool replaces each claimed pod, so an
	// agent could otherwise fill the cluster.
	maxWorkspaces int
	// claimLock keeps concurrent calls from exceeding maxWorkspaces.
	claimLock sync.Mutex

	config    *rest.Config
	clientset kubernetes.Interface
	client    dynamiccontainers.Client
	namespace string
}

type workspaceRef struct {
	Workspace string `json:"workspace" jsonschema:"the ID that create_workspace returned"`
}

type runInput struct {
	workspaceRef
	Command        []string `json:"command" jsonschema:"the program and its arguments, which no shell interprets"`
	Image          string   `json:"image,omitempty"`
	CPU            string   `json:"cpu,omitempty" jsonschema:"a CPU limit, such as 500m"`
	Memory         string   `json:"memory,omitempty" jsonschema:"a memory limit, such as 128Mi"`
	TimeoutSeconds int64    `json:"timeoutSeconds,omitempty" jsonschema:"the default is 60, and the maximum 3600"`
}

type fileInput struct {
	workspaceRef
	Path string `json:"path" jsonschema:"a path relative to /workspace"`
}

type writeInput struct {
	fileInput
	Text   string `json:"text"`
	Base64 bool   `json:"base64,omitempty" jsonschema:"true if text is base64-encoded"`
}

// newMCPServer returns a server whose calls are canceled when shutdown is done.
func (s *server) newMCPServer(shutdown context.Context) *mcp.Server {
	m := mcp.NewServer(&mcp.Implementation{Name: "dynamic-containers", Version: "v1"}, nil)
	addTool(shutdown, m, s.createWorkspace, "create_workspace", fmt.Sprintf("Create a workspace with an empty directory /workspace. It expires after %v without use.", s.expireAfter))
	addTool(shutdown, m, s.runCommand, "run_command", "Run a command in a new container. It can write to /workspace and /tmp, which persist. The allowed images are "+
		strings.Join(s.images, ", ")+". The first is the default.")
	addTool(shutdown, m, s.readFile, "read_file", "Read a file in a workspace.")
	addTool(shutdown, m, s.writeFile, "write_file", "Create or replace a file of up to 8 MB in a workspace, and create its directories.")
	addTool(shutdown, m, s.releaseWorkspace, "release_workspace", "Delete a workspace and its files.")
	return m
}

func addTool[In, Out any](shutdown context.Context, m *mcp.Server, handle func(context.Context, In) (Out, error), name, description string) {
	mcp.AddTool(m, &mcp.Tool{Name: name, Description: description}, func(ctx context.Context, _ *mcp.CallToolRequest, in In) (*mcp.CallToolResult, Out, error) {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		defer context.AfterFunc(shutdown, cancel)()
		out, err := handle(ctx, in)
		return nil, out, err
	})
}

func (s *server) runCommand(ctx context.Context, in runInput) (result, error) {
	c := s.newCommand(in.Command...)
	if c.image = cmp.Or(in.Image, c.image); !slices.Contains(s.images, c.image) {
		return result{}, fmt.Errorf("image: %q is not allowed; use one of %s", c.image, strings.Join(s.images, ", "))
	}
	if len(c.args) == 0 {
		return result{}, errors.New("command: at least one element is required")
	}
	if in.TimeoutSeconds < 0 || in.TimeoutSeconds > int64(maxTimeout.Seconds()) {
		return result{}, fmt.Errorf("timeoutSeconds: must be between 1 and %v", maxTimeout.Seconds())
	}
	c.timeout = cmp.Or(time.Duration(in.TimeoutSeconds)*time.Second, c.timeout)
	limits, err := untrusted.ParseLimits(in.CPU, in.Memory)
	if err != nil {
		return result{}, err
	}
	maps.Copy(c.limits, limits)
	return s.runIn(ctx, in.Workspace, c)
}

func (s *server) readFile(ctx context.Context, in fileInput) (output, error) {
	return s.accessFile(ctx, in, `cat "./$0"`, nil)
}

func (s *server) writeFile(ctx context.Context, in writeInput) (struct{}, error) {
	content := []byte(in.Text)
	if in.Base64 {
		var err error
		if content, err = base64.StdEncoding.DecodeString(in.Text); err != nil {
			return struct{}{}, fmt.Errorf("text: %w", err)
		}
	}
	// The end of stdin does not show whether the transfer was complete, so check the size.
	script := fmt.Sprintf(`set -e; dir=$(dirname "./$0"); mkdir -p "$dir"; new=$(mktemp -p "$dir"); trap 'rm -f "$new"' EXIT
		cat >"$new"; test "$(wc -c <"$new")" -eq %d; mv -T "$new" "./$0"`, len(content))
	_, err := s.accessFile(ctx, in.fileInput, script, content)
	return struct{}{}, err
}

// accessFile runs a script with the path as $0, and returns its stdout.
func (s *server) accessFile(ctx context.Context, in fileInput, script string, stdin []byte) (output, error) {
	if !filepath.IsLocal(in.Path) {
		return output{}, fmt.Errorf("path: %q must be relative to %s, and inside it", in.Path, workspaceDir)
	}
	c := s.newCommand("sh", "-c", script, in.Path)
	c.stdin = stdin
	r, err := s.runIn(ctx, in.Workspace, c)
	if err == nil && (r.ExitCode == nil || *r.ExitCode != 0) {
		err = fmt.Errorf("cannot access %s: %s", in.Path, cmp.Or(strings.TrimSpace(r.Stderr.Text), r.Reason))
	}
	return r.Stdout, err
}
