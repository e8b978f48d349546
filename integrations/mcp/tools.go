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
	"context"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/modelcontextprotocol/go-sdk/mcp"

	"k8s.io/apimachinery/pkg/api/resource"

	"dynamic-containers/client/dynamiccontainers"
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
	// claimLock and processLock keep concurrent calls from exceeding maxWorkspaces and maxProcesses.
	claimLock, processLock sync.Mutex

	client    dynamiccontainers.Client
	namespace string
}

type workspaceRef struct {
	Workspace string `json:"workspace" jsonschema:"the ID that create_workspace returned"`
}

// Clients use these annotations to decide which calls need the user's approval.
var (
	readOnly    = mcp.ToolAnnotations{ReadOnlyHint: true, OpenWorldHint: new(false)}
	additive    = mcp.ToolAnnotations{DestructiveHint: new(false), OpenWorldHint: new(false)}
	destructive = mcp.ToolAnnotations{DestructiveHint: new(true), IdempotentHint: true, OpenWorldHint: new(false)}
	// arbitrary is for the agent's own programs, which can use the network.
	arbitrary = mcp.ToolAnnotations{DestructiveHint: new(true), OpenWorldHint: new(true)}
)

// newMCPServer returns a server whose calls are canceled when shutdown is done.
func (s *server) newMCPServer(shutdown context.Context) *mcp.Server {
	m := mcp.NewServer(&mcp.Implementation{Name: "dynamic-containers", Version: "v1"}, nil)
	addTool(shutdown, m, s.createWorkspace, "create_workspace", additive, fmt.Sprintf("Create a workspace with an empty directory /workspace. It expires after %v without use.", s.expireAfter))
	addTool(shutdown, m, s.runCommand, "run_command", arbitrary, "Run a command in a new container, and wait until it exits. It can write only to /workspace, /tmp and HOME (/home/agent), which persist. "+
		"When the command exits, everything that it has started in the background is killed, so use start_process for a server. "+
		"A missing program gives the exit code 127. "+
		"Of a long output, the result has the beginning and the end. The allowed images are "+strings.Join(s.images, ", ")+". The first is the default.")
	addTool(shutdown, m, s.startProcess, "start_process", arbitrary, "Start a background process, such as a server or a database, in a new container. It has the same images and directories as run_command. "+
		"Commands reach it on localhost, after it has opened its port. It runs until it exits, until stop_process, or until the workspace expires.")
	addTool(shutdown, m, s.readProcess, "read_process", readOnly, "Return the state of a background process, and the end of its output.")
	addTool(shutdown, m, s.stopProcess, "stop_process", destructive, "Stop a background process, and return its exit code and the end of its output. Also call this after a process has exited.")
	addTool(shutdown, m, s.readFile, "read_file", readOnly, "Read up to 64 KiB of a file in a workspace. To read the rest, pass nextOffset as the offset.")
	addTool(shutdown, m, s.writeFile, "write_file", destructive, "Create or replace a file of up to 8 MB in a workspace, and create its directories. An existing file keeps its mode, and links are followed.")
	addTool(shutdown, m, s.releaseWorkspace, "release_workspace", destructive, "Delete a workspace, with its files and processes.")
	return m
}

func addTool[In, Out any](shutdown context.Context, m *mcp.Server, handle func(context.Context, In) (Out, error), name string, annotations mcp.ToolAnnotations, description string) {
	mcp.AddTool(m, &mcp.Tool{Name: name, Description: description, Annotations: &annotations}, func(ctx context.Context, request *mcp.CallToolRequest, in In) (*mcp.CallToolResult, Out, error) {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		defer context.AfterFunc(shutdown, cancel)()
		ctx, stopReporting := reportProgress(ctx, request)
		defer stopReporting()
		out, err := handle(ctx, in)
		return nil, out, err
	})
}
