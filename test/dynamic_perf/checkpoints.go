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
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path/filepath"
	"strings"
	"sync"

	"github.com/fsnotify/fsnotify"
	"k8s.io/klog/v2"
)

const (
	// checkpointSuffix is the file name suffix of the kubelet's checkpoints of allocated and actuated
	// pod resources.
	checkpointSuffix = "_pods_state"
	// podCheckpointDir is the directory in which the patched kubelet stores one checkpoint per pod.
	podCheckpointDir = "allocated_pods_state_by_pod"
)

// checkpointCounter counts the kubelet's writes of pod checkpoints. The kubelet writes a temporary
// file and renames it to the checkpoint, so each write is one create event.
type checkpointCounter struct {
	lock   sync.Mutex
	counts map[string]float64
}

// startCheckpointCounter starts counting checkpoint writes in the kubelet's root directory.
func startCheckpointCounter(ctx context.Context, kubeletDir string) (*checkpointCounter, error) {
	watcher, err := fsnotify.NewWatcher()
	if err != nil {
		return nil, fmt.Errorf("watch kubelet checkpoints: %w", err)
	}
	if err := watcher.Add(kubeletDir); err != nil {
		return nil, fmt.Errorf("watch kubelet checkpoints in %s (see --kubelet-dir): %w", kubeletDir, err)
	}
	podDir := filepath.Join(kubeletDir, podCheckpointDir)
	if err := watcher.Add(podDir); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("watch kubelet checkpoints in %s: %w", podDir, err)
	}
	context.AfterFunc(ctx, func() {
		if err := watcher.Close(); err != nil {
			klog.FromContext(ctx).Error(err, "Failed to close checkpoint watcher", "directory", kubeletDir)
		}
	})
	c := &checkpointCounter{counts: map[string]float64{}}
	go func() {
		for event := range watcher.Events {
			name := filepath.Base(event.Name)
			if strings.HasPrefix(name, ".") {
				continue // a temporary file
			}
			if filepath.Dir(event.Name) == podDir {
				name = podCheckpointDir
			}
			if event.Has(fsnotify.Create) && (name == podCheckpointDir || strings.HasSuffix(name, checkpointSuffix)) {
				c.lock.Lock()
				c.counts["writes of "+name]++
				c.lock.Unlock()
			}
		}
	}()
	return c, nil
}

// snapshot returns the number of writes so far, by checkpoint.
func (c *checkpointCounter) snapshot() map[string]float64 {
	c.lock.Lock()
	defer c.lock.Unlock()
	return maps.Clone(c.counts)
}
