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
	"sync"
	"time"

	"github.com/modelcontextprotocol/go-sdk/mcp"
)

const progressPeriod = 5 * time.Second

// progressKey is the context key of the function that sends a call's progress.
type progressKey struct{}

// reportProgress periodically sends the elapsed seconds, if the request has a progress token. A
// client can then extend its own timeout. The returned context is for sendProgress. No notification
// follows the return of stop.
func reportProgress(ctx context.Context, request *mcp.CallToolRequest) (_ context.Context, stop func()) {
	token := request.Params.GetProgressToken()
	if token == nil {
		return ctx, func() {}
	}
	began := time.Now()
	messages, done := make(chan string), make(chan struct{})
	var reporting sync.WaitGroup
	reporting.Go(func() {
		for {
			var message string
			select {
			case <-done:
				return
			case message = <-messages:
			case <-time.After(progressPeriod):
			}
			// A lost connection also cancels the call.
			_ = request.Session.NotifyProgress(ctx, &mcp.ProgressNotificationParams{ProgressToken: token, Progress: time.Since(began).Seconds(), Message: message})
		}
	})
	send := func(message string) {
		select {
		case messages <- message:
		case <-done:
		}
	}
	return context.WithValue(ctx, progressKey{}, send), func() {
		close(done)
		reporting.Wait()
	}
}

// sendProgress sends a notification with the message, if the call has a progress token.
func sendProgress(ctx context.Context, message string) {
	if send, ok := ctx.Value(progressKey{}).(func(string)); ok {
		send(message)
	}
}
