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

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// volumes alternates between an addition without a volume and one with a new Secret volume.
func (b *benchmark) volumes(ctx context.Context) error {
	pods, err := b.createPods(ctx, 1, 1)
	if err != nil {
		return err
	}
	err = b.repeat(ctx, "volumes", func() error {
		if err := b.addAndRemove(ctx, "without a volume", pods[0]); err != nil {
			return err
		}
		return b.addAndRemoveWithSecret(ctx, "with a new Secret volume", pods[0])
	})
	if err != nil {
		return err
	}
	return b.deletePods(ctx, pods...)
}

func (b *benchmark) addAndRemoveWithSecret(ctx context.Context, scenario, pod string) error {
	ctx, cancel := b.withTimeout(ctx)
	defer cancel()
	container := b.newContainer("w", printTimeAndSleep)
	name := container.Name
	secret := &v1.Secret{ObjectMeta: metav1.ObjectMeta{Name: name}, StringData: map[string]string{"token": name}}
	if _, err := b.client.CoreV1().Secrets(b.namespace).Create(ctx, secret, metav1.CreateOptions{}); err != nil {
		return err
	}
	if err := b.pause(ctx); err != nil {
		return err
	}

	container.VolumeMounts = []v1.VolumeMount{{Name: name, MountPath: "/secret"}}
	volume := v1.Volume{Name: name, VolumeSource: v1.VolumeSource{Secret: &v1.SecretVolumeSource{SecretName: name}}}
	start, accepted, err := b.patch(ctx, pod, "dynamic", map[string]any{"spec": map[string]any{"containers": []v1.Container{container}, "volumes": []v1.Volume{volume}}})
	if err != nil {
		return err
	}
	added, err := b.observeStart(ctx, opAdd, start, accepted, pod, name)
	if err != nil {
		return err
	}
	b.report.add(scenario, opAdd, added)

	removal := []any{map[string]any{"name": name, "$patch": "delete"}}
	if _, _, err := b.patch(ctx, pod, "dynamic", map[string]any{"spec": map[string]any{"containers": removal, "volumes": removal}}); err != nil {
		return err
	}
	_, err = b.watcher.waitTerminated(ctx, pod, name)
	return err
}
