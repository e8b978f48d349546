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

package dynamicmodel

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"time"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	imageutils "k8s.io/kubernetes/test/utils/image"
)

// edit is a patch entry that changes one container. It can be sent alone or with other edits.
type edit struct {
	text  string
	entry any
	// record updates the model after the API server has accepted the edit.
	record func(sent time.Time)
}

// apply sends the edits, if any, in one request.
func (m *machine) apply(p *pod, subresource string, edits ...edit) error {
	sent := time.Now()
	if err := m.send(p, subresource, edits...); err != nil {
		return err
	}
	for _, e := range edits {
		e.record(sent)
	}
	return nil
}

// applyInParallel sends each edit in a separate, concurrent request.
func (m *machine) applyInParallel(p *pod, edits []edit) error {
	sent, errs := time.Now(), make([]error, len(edits))
	var wg sync.WaitGroup
	for i, e := range edits {
		wg.Go(func() { errs[i] = m.send(p, "dynamic", e) })
	}
	wg.Wait()
	for _, e := range edits {
		e.record(sent)
	}
	return errors.Join(errs...)
}

func (m *machine) send(p *pod, subresource string, edits ...edit) error {
	if len(edits) == 0 {
		return nil
	}
	var texts []string
	var entries []any
	for _, e := range edits {
		texts, entries = append(texts, e.text), append(entries, e.entry)
	}
	err := m.patch(p, map[string]any{"spec": map[string]any{"containers": entries}}, subresource)
	m.log(p, "%s: %s: %v", subresource, strings.Join(texts, ", "), err)
	return err
}

func (m *machine) patch(p *pod, patch any, subresources ...string) error {
	data, err := json.Marshal(patch)
	if err != nil {
		return err
	}
	response, err := m.client.CoreV1().Pods(m.namespace).Patch(context.Background(), p.name, types.StrategicMergePatchType, data, metav1.PatchOptions{}, subresources...)
	if err != nil {
		return err
	}
	p.recordAccepted(response)
	return nil
}

func (p *pod) addition(c *container, spec v1.Container) edit {
	return edit{fmt.Sprintf("add %s (%s)", c.name, c.behavior), spec, func(time.Time) { p.containers = append(p.containers, c) }}
}

func removal(c *container) edit {
	return edit{"remove " + c.name, map[string]string{"name": c.name, "$patch": "delete"}, func(sent time.Time) {
		c.removed, c.removedAt, c.removedUndisturbed = true, sent, !c.disturbed
	}}
}

func randomResize(r *rand.Rand, c *container) edit {
	cpu := fmt.Sprintf("%dm", 10+r.IntN(20))
	return edit{fmt.Sprintf("resize %s to %s", c.name, cpu), map[string]any{
		"name": c.name, "resources": map[string]any{"requests": map[string]any{"cpu": cpu}},
	}, func(time.Time) {}}
}

func randomImageChange(r *rand.Rand, c *container) edit {
	image := imageutils.GetE2EImage([]imageutils.ImageID{imageutils.BusyBox, imageutils.Agnhost}[r.IntN(2)])
	return edit{fmt.Sprintf("change the image of %s to %s", c.name, image), map[string]any{"name": c.name, "image": image}, func(time.Time) {
		if c.disturbed {
			// The kubelet may still be killing the container because of the previous change.
			c.mayRestartUntil = time.Now().Add(3 * gracePeriod * time.Second)
		}
		c.disturbed = true
		if c.behavior == "missing-image" || c.behavior == "hanging-pull" {
			c.behavior = "crash"
		}
	}}
}
