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

package dynamicfuzz

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	utilrand "k8s.io/apimachinery/pkg/util/rand"
	"k8s.io/apimachinery/pkg/util/sets"
	podutil "k8s.io/kubernetes/pkg/api/v1/pod"
	"sigs.k8s.io/yaml"
)

// podTemplate is a pod whose only container, the witness, mounts every kind of volume that the
// kubelet refreshes. Each pod has its own ConfigMap and Secret, which the specs call "data".
const podTemplate = `
metadata: {labels: {version: "0"}}
spec:
  os: {name: linux}
  terminationGracePeriodSeconds: 1
  restartPolicy: %s
  securityContext: %s
  shareProcessNamespace: %v
  containers:
  - name: witness
    image: %s
    command: [sh, -c, "trap exit TERM; echo -n written >>/v/scratch/$0; sleep 86400 & wait", witness]
    resources: %s
    volumeMounts: [{name: config, mountPath: /v/config}, {name: secret, mountPath: /v/secret},
      {name: projected, mountPath: /v/projected}, {name: downward, mountPath: /v/downward},
      {name: token, mountPath: /v/token}, {name: scratch, mountPath: /v/scratch}]
  volumes:
  - {name: config, configMap: {name: data}}
  - {name: secret, secret: {secretName: data}}
  - {name: projected, projected: {sources: [{secret: {name: data}}, {configMap: {name: data, items: [{key: key, path: dir/key}]}}]}}
  - {name: downward, downwardAPI: {items: [{path: key, fieldRef: {fieldPath: "metadata.labels['version']"}}]}}
  - {name: token, projected: {defaultMode: 0o400, sources: [{serviceAccountToken: {path: token}},
      {configMap: {name: data, items: [{key: key, path: key, mode: 0o444}]}}]}}
  - {name: scratch, emptyDir: {}}`

// newPod returns one variant of podTemplate. The lengths of the lists have no common divisor, so
// consecutive variants reach every combination.
func newPod(variant uint64) *v1.Pod {
	pick := func(values ...string) string { return values[variant%uint64(len(values))] }
	limited := "{requests: {cpu: 10m, memory: 64Mi}, limits: {cpu: 1, memory: 256Mi}}"
	pod := &v1.Pod{}
	must(yaml.UnmarshalStrict(fmt.Appendf(nil, podTemplate,
		pick("Always", "Always", "Never", "Always", "OnFailure", "Always", "Never"),
		pick("{}", "{runAsUser: 1000}", "{runAsUser: 1000, fsGroup: 3000}"),
		variant%11 == 10,
		busybox,
		pick("{}", limited, "{requests: {cpu: 10m}}", limited, limited),
	), pod))
	return pod
}

// pod is a pod under test.
type pod struct {
	*cluster
	// Pod is the pod before its first update, with the witness running.
	*v1.Pod
	timeout   time.Duration
	onlyCheck string
	// version is the current value of every key and label that the witness reads.
	version int
	// baseline is the result of nodeState before the first update.
	baseline sets.Set[string]
	sandbox  string
}

// createPod creates a pod and waits until its witness runs.
func (c *cluster) createPod(variant uint64, checkTimeout time.Duration) (*pod, error) {
	p := &pod{cluster: c, Pod: newPod(variant), timeout: 3 * time.Minute}
	p.Name = fmt.Sprintf("seed-%d-%s", variant, utilrand.String(5))
	must(json.Unmarshal(p.marshal(p.Pod), p.Pod))
	if err := errors.Join(p.writeData(false), eventually(p.timeout, func() error {
		_, err := c.client.CoreV1().Pods(c.namespace).Create(context.Background(), p.Pod, metav1.CreateOptions{})
		return err
	})); err != nil {
		return nil, err
	}
	err := eventually(p.timeout, func() error {
		current, err := p.get()
		if err != nil || current.Status.Phase != v1.PodRunning {
			return errors.Join(errors.New("the pod is not running"), err)
		}
		p.Pod = current
		return p.checkFiles(false)
	})
	if err != nil {
		return nil, err
	}
	containers, err := p.runtimeContainers()
	if err != nil {
		return nil, err
	}
	p.timeout = checkTimeout
	p.sandbox = containers[0].PodSandboxId
	p.baseline = p.nodeState()
	return p, nil
}

// run adds and removes a batch, and returns the violations.
func (p *pod) run(b batch) error {
	// An ordinary container must start, whatever else the update adds.
	ordinary := *p.Spec.Containers[0].DeepCopy()
	ordinary.Name = fmt.Sprint("ordinary-", p.version)
	ordinary.RestartPolicy = new(v1.ContainerRestartPolicyAlways)
	ordinary.Command = []string{"sh", "-c", "trap exit TERM; sleep 3600 & wait"}
	ordinary.VolumeMounts = append(ordinary.VolumeMounts, v1.VolumeMount{Name: ordinary.Name, MountPath: "/image"})
	b.Volumes = append(slices.Clip(b.Volumes), v1.Volume{Name: ordinary.Name, VolumeSource: v1.VolumeSource{Image: &v1.ImageVolumeSource{Reference: busybox}}})
	generated := b.Containers
	b.Containers = append(slices.Clip(generated), ordinary)
	if err := p.add(b); err != nil {
		return err
	}
	p.accepted.Add(int64(len(generated)))
	// Continue after a violation, so that a frequent bug does not hide a rare one.
	err := p.check("G7 start", func() error { return p.checkStatus(ordinary.Name) })
	p.waitForStarts(generated)

	if b.Restart != "" {
		p.log("restarting %s", b.Restart)
		err = errors.Join(err, p.kill(b.Restart))
		if b.RemoveWhileDown {
			err = errors.Join(err, p.remove(b))
		}
		err = errors.Join(err, p.startKilled())
	}
	err = errors.Join(err, p.refresh("G7 files", true))
	if b.DeletePod {
		p.cleanup()
		return errors.Join(err, p.check("G8 deletion", p.checkDeleted))
	}
	return errors.Join(err, p.remove(b),
		p.check("G7 status", func() error { return p.checkStatus("witness") }),
		p.check("G8 removal", p.checkReleased),
		p.refresh("G7 files after the removal", false))
}

// waitForStarts waits until no container is being created, or until none has progressed for a
// while. Many containers never start.
func (p *pod) waitForStarts(containers []v1.Container) {
	running := sets.New[string]()
	created := sets.New[string]()
	for progress := time.Now(); len(created) < len(containers) && time.Since(progress) < 3*time.Second; time.Sleep(250 * time.Millisecond) {
		current, _ := p.get()
		for _, c := range containers {
			s, ok := podutil.GetContainerStatus(current.Status.ContainerStatuses, c.Name)
			if s.State.Running != nil {
				running.Insert(c.Name)
			}
			isCreating := s.State.Waiting != nil && s.State.Waiting.Reason == "ContainerCreating"
			if ok && !isCreating && !created.Has(c.Name) {
				created.Insert(c.Name)
				progress = time.Now()
			}
		}
	}
	p.running.Add(int64(len(running)))
	p.log("%d of %d containers are running", len(running), len(containers))
}

// refresh changes the content of the witness's volumes, and checks what the witness reads. The key
// "late" exists only from after the containers of a batch have started until their removal.
func (p *pod) refresh(check string, hasBatch bool) error {
	p.version++
	if err := p.writeData(hasBatch); err != nil {
		return err
	}
	return p.check(check, func() error {
		// The kubelet refreshes volumes in a sync, and any change to the pod causes one.
		labels := map[string]string{"version": strconv.Itoa(p.version), "sync": utilrand.String(5)}
		return errors.Join(p.checkFiles(hasBatch), p.patch(map[string]any{"metadata": map[string]any{"labels": labels}}))
	})
}

// writeData creates or updates the pod's ConfigMap and Secret.
func (p *pod) writeData(hasLateKey bool) error {
	meta := metav1.ObjectMeta{Name: p.Name}
	data := map[string]string{"key": strconv.Itoa(p.version)}
	if hasLateKey {
		data["late"] = data["key"]
	}
	var errs []error
	for resource, object := range map[string]any{"configmaps": &v1.ConfigMap{ObjectMeta: meta, Data: data}, "secrets": &v1.Secret{ObjectMeta: meta, StringData: data}} {
		request := p.client.CoreV1().RESTClient().Post()
		if p.version > 0 {
			request = p.client.CoreV1().RESTClient().Put().Name(p.Name)
		}
		errs = append(errs, request.Namespace(p.namespace).Resource(resource).Body(object).Do(context.Background()).Error())
	}
	return errors.Join(errs...)
}

func (p *pod) add(b batch, dryRun ...string) error {
	return p.patch(map[string]any{"spec": v1.PodSpec{Containers: append([]v1.Container{}, b.Containers...), Volumes: b.Volumes}}, dryRun...)
}

func (p *pod) remove(b batch) error {
	containers := []any{}
	volumes := []any{}
	for _, c := range b.Containers {
		containers = append(containers, map[string]string{"name": c.Name, "$patch": "delete"})
	}
	for _, volume := range b.Volumes {
		volumes = append(volumes, map[string]string{"name": volume.Name, "$patch": "delete"})
	}
	return p.patch(map[string]any{"spec": map[string]any{"containers": containers, "volumes": volumes}})
}

func (p *pod) patch(patch any, dryRun ...string) error {
	_, err := p.client.CoreV1().Pods(p.namespace).Patch(context.Background(), p.Name, types.StrategicMergePatchType, p.marshal(patch), metav1.PatchOptions{DryRun: dryRun}, "dynamic")
	return err
}

// marshal returns JSON in which the name "data" refers to the pod's ConfigMap and Secret.
func (p *pod) marshal(object any) []byte {
	data, err := json.Marshal(object)
	must(err)
	return []byte(strings.ReplaceAll(string(data), `"data"`, strconv.Quote(p.Name)))
}

func (p *pod) get() (*v1.Pod, error) {
	return p.client.CoreV1().Pods(p.namespace).Get(context.Background(), p.Name, metav1.GetOptions{})
}

// cleanup deletes the pod. checkDeleted reports a failure.
func (p *pod) cleanup() {
	_ = p.client.CoreV1().Pods(p.namespace).Delete(context.Background(), p.Name, metav1.DeleteOptions{})
}

// log prints a message with a timestamp, so that it can be correlated with the component logs.
func (p *pod) log(format string, args ...any) {
	fmt.Printf("%s %s: %s\n", time.Now().Format("15:04:05.000"), p.Name, fmt.Sprintf(format, args...))
}
