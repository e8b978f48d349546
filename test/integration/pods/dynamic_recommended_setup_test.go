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

package pods

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	featurestesting "k8s.io/kubernetes/pkg/features/testing"
	"sigs.k8s.io/yaml"
)

// protectedPod follows the threat model's recommended setup. Its agent has one of everything that a
// user could try to reach. The container "a" is one that the user has added.
const protectedPod = `
metadata:
  labels: {app: agent}
  annotations: {readiness-exempt.dynamic-containers/a: "true"}
spec:
  automountServiceAccountToken: false
  securityContext: {runAsNonRoot: true, runAsUser: 1000, seccompProfile: {type: RuntimeDefault}}
  resources: {limits: {cpu: "1", memory: 32Mi}}
  resourceClaims: [{name: gpu, resourceClaimName: gpu}]
  volumes:
  - {name: data, emptyDir: {}}
  - {name: setup, emptyDir: {}}
  - {name: env, emptyDir: {}}
  - {name: scratch, emptyDir: {}}
  - {name: block, persistentVolumeClaim: {claimName: block}}
  - {name: token, projected: {sources: [{serviceAccountToken: {path: token}}]}}
  initContainers:
  - name: setup
    image: registry.k8s.io/setup
    securityContext: &restricted {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
    volumeMounts: [{name: setup, mountPath: /setup}]
  containers:
  - name: agent
    image: registry.k8s.io/agent
    securityContext: *restricted
    ports: [{name: http, containerPort: 8080}]
    resources: {claims: [{name: gpu}], limits: {ephemeral-storage: 1Gi}}
    env: [{name: A, valueFrom: {fileKeyRef: {volumeName: env, path: env, key: A}}}]
    volumeMounts: [{name: data, mountPath: /data}, {name: token, mountPath: /token}]
    volumeDevices: [{name: block, devicePath: /dev/block}]
  - {name: a, image: registry.k8s.io/a, securityContext: *restricted}
`

// Under the threat model's recommended setup, a user can run plain containers and nothing else.
func TestRecommendedSetup(t *testing.T) {
	samplePolicies := findSamplePolicies(t)
	featurestesting.SetDynamicVolumesDuringTest(t, true)
	client, config := startDynamicServerWithFlags(t, true, []string{"--endpoint-reconciler-type=none", "--authorization-mode=RBAC"})
	const namespace = "team"
	_, _, err := kubectl(t, config, namespace, "apply", "-k", samplePolicies)
	expectError(t, err, "")
	// These objects need controllers, which are not running.
	expectError(t, client.CoreV1().ResourceQuotas(namespace).Delete(t.Context(), "untrusted", metav1.DeleteOptions{}), "")
	_, err = client.CoreV1().ServiceAccounts(namespace).Create(t.Context(), &v1.ServiceAccount{ObjectMeta: metav1.ObjectMeta{Name: "default"}}, metav1.CreateOptions{})
	expectError(t, err, "")
	tenant := impersonate(config, "alice")
	createPod := func(change func(*v1.Pod)) *v1.Pod {
		waitFor(t, func() error {
			probe := &v1.Pod{ObjectMeta: metav1.ObjectMeta{Name: "probe"}}
			expectError(t, yaml.Unmarshal([]byte(protectedPod), probe), "")
			_, err := client.CoreV1().Pods(namespace).Create(t.Context(), probe, metav1.CreateOptions{DryRun: dryRun.DryRun})
			return err
		})
		defer reportResources(t, client, namespace)
		return createRunningPodWith(t, client, namespace, dynamicNode, func(pod *v1.Pod) {
			pod.Spec.Containers = nil
			expectError(t, yaml.Unmarshal([]byte(protectedPod), pod), "")
			change(pod)
		})
	}
	pod := createPod(func(*v1.Pod) {})

	// The patches are in YAML, without the outer braces.
	sendTo := func(t *testing.T, pod *v1.Pod, patch string) error {
		data, err := yaml.YAMLToJSON([]byte("{" + patch + "}"))
		expectError(t, err, "")
		_, err = patchPod(t, tenant, pod, string(data), dryRun, "dynamic")
		return err
	}
	send := func(t *testing.T, patch string) error { return sendTo(t, pod, patch) }
	const (
		exemptW    = `metadata: {annotations: {readiness-exempt.dynamic-containers/w: "true"}}, `
		restricted = `allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}`
		plainW     = `name: w, image: registry.k8s.io/w, securityContext: {` + restricted + `}`
	)
	add := func(fields string) string { return exemptW + `spec: {containers: [{` + plainW + `, ` + fields + `}]}` }
	addWithSecurity := func(fields string) string {
		return strings.Replace(add(""), restricted, restricted+", "+fields, 1)
	}
	volume := func(source string) string { return `spec: {volumes: [{name: v, ` + source + `}]}` }
	annotate := func(annotations string) string { return `metadata: {annotations: {` + annotations + `}}` }
	repeat := func(n int, format string) (list string) {
		for i := range n {
			list += fmt.Sprintf(format+", ", i)
		}
		return list
	}
	addMany := func(n int) string {
		return annotate(repeat(n, `readiness-exempt.dynamic-containers/w%d: "true"`)) +
			`, spec: {containers: [` + repeat(n, `{name: w%d, image: registry.k8s.io/w, securityContext: {`+restricted+`}}`) + `]}`
	}

	allowed := map[string]string{
		"a plain container": add(""),
		"every allowed field": add(`command: [sh, -c, 'echo $$(id) $HOME $$$$('], args: [a], workingDir: /w, imagePullPolicy: Always, stdin: true, stdinOnce: true, tty: true,
			env: [{name: A, value: a}, {name: B}, {name: IP, valueFrom: {fieldRef: {fieldPath: status.podIP}}}], resources: {limits: {cpu: 100m, memory: 8Mi}},
			restartPolicy: Never, restartPolicyRules: [{action: Restart, exitCodes: {operator: In, values: [1]}}], resizePolicy: [{resourceName: cpu, restartPolicy: NotRequired}],
			terminationMessagePath: /message, terminationMessagePolicy: FallbackToLogsOnError, volumeMounts: [{name: scratch, mountPath: /w, readOnly: true}]`),
		"the default profiles":   addWithSecurity(`seccompProfile: {type: RuntimeDefault}, appArmorProfile: {type: RuntimeDefault}`),
		"a scratch volume":       exemptW + `spec: {volumes: [{name: v, emptyDir: {}}], containers: [{` + plainW + `, volumeMounts: [{name: v, mountPath: /v}]}]}`,
		"an attached container":  add(`stdin: true, env: [{name: DYNAMIC_CONTAINER_TEMPORARY, value: attached}]`),
		"a logged container":     add(`env: [{name: DYNAMIC_CONTAINER_TEMPORARY, value: logged}]`),
		"an expiry":              annotate(`expiry.dynamic-containers/a: "2030-01-01T00:00:00Z"`),
		"a new image":            `spec: {containers: [{name: a, image: registry.k8s.io/other}]}`,
		"a resize":               `spec: {containers: [{name: a, resources: {limits: {memory: 8Mi}}}]}`,
		"a removal":              `spec: {containers: [{name: a, $patch: delete}]}`,
		"removal of a volume":    `spec: {volumes: [{name: scratch, $patch: delete}]}`,
		"the maximum containers": addMany(3),
	}
	denied := map[string]string{
		// Fields
		"a toleration":               `spec: {tolerations: [{operator: Exists}, {key: node.kubernetes.io/not-ready, operator: Exists, effect: NoExecute}, {key: node.kubernetes.io/unreachable, operator: Exists, effect: NoExecute}]}`,
		"a downward API projection":  volume(`projected: {sources: [{downwardAPI: {items: [{path: a, fieldRef: {fieldPath: metadata.annotations}}]}}]}`),
		"a copy of the token":        volume(`projected: {sources: [{serviceAccountToken: {path: token}}]}`),
		"a Secret volume":            volume(`secret: {secretName: s}`),
		"a ConfigMap volume":         volume(`configMap: {name: c}`),
		"an image volume":            volume(`image: {reference: registry.k8s.io/image}`),
		"many volumes":               `spec: {volumes: [` + repeat(60, `{name: v%d, emptyDir: {}}`) + `]}`,
		"a Secret in env":            add(`env: [{name: A, valueFrom: {secretKeyRef: {name: s, key: k}}}]`),
		"a ConfigMap in env":         add(`env: [{name: A, valueFrom: {configMapKeyRef: {name: c, key: k}}}]`),
		"an annotation in env":       add(`env: [{name: A, valueFrom: {fieldRef: {fieldPath: "metadata.annotations['a']"}}}]`),
		"a file of the agent in env": add(`env: [{name: A, valueFrom: {fileKeyRef: {volumeName: data, path: env, key: A}}}]`),
		"envFrom":                    add(`envFrom: [{secretRef: {name: s}}]`),
		"a reference in env":         add(`env: [{name: A, value: a}, {name: B, value: "$(A)$(A)"}]`),
		"a reference in command":     add(`command: ["$(A)"]`),
		"a reference after $$":       add(`args: ["$$$(A)"]`),
		"the agent's port name":      add(`ports: [{name: http, containerPort: 9090}]`),
		"the agent's device":         add(`resources: {claims: [{name: gpu}]}`),
		"a liveness probe":           add(`livenessProbe: {exec: {command: [a]}, terminationGracePeriodSeconds: 100000}`),
		"a readiness probe":          add(`readinessProbe: {httpGet: {port: 8080}}`),
		"a startup probe":            add(`startupProbe: {tcpSocket: {port: 8080}}`),
		"a hook":                     add(`lifecycle: {preStop: {httpGet: {port: 8080}}}`),
		"a long working directory":   add(`workingDir: /` + strings.Repeat("a", 1024)),
		"a long command":             add(`command: [` + strings.Repeat("a", 1025) + `]`),
		"a long held command":        add(`command: [/dev/kubelet-hold, ` + strings.Repeat("a", 1025) + `]`),
		"a NUL in env":               add(`env: [{name: A, value: "\0"}]`),
		"a subPath":                  add(`volumeMounts: [{name: scratch, mountPath: /w, subPath: a}]`),
		"a subPathExpr":              add(`volumeMounts: [{name: scratch, mountPath: /w, subPathExpr: "$(A)"}]`),
		"mount propagation":          add(`volumeMounts: [{name: scratch, mountPath: /w, mountPropagation: HostToContainer}]`),
		"many mounts":                add(`volumeMounts: [` + repeat(17, `{name: scratch, mountPath: /%d}`) + `]`),

		// Images
		"a longer registry name": strings.Replace(add(""), "registry.k8s.io", "registry.k8s.io.example.com", 1),
		"another registry":       strings.Replace(add(""), "registry.k8s.io", "10.0.0.1", 1),

		// Metadata
		"a label":                `metadata: {labels: {app: other}}`,
		"a finalizer":            `metadata: {finalizers: [example.com/a]}`,
		"a large annotation":     annotate(`expiry.dynamic-containers/a: ` + strings.Repeat("x", 100_000)),
		"many annotations":       annotate(repeat(32, `expiry.dynamic-containers/%d: a`)),
		"the last applied state": annotate(`kubectl.kubernetes.io/last-applied-configuration: "{}"`),
		"LimitRanger's note":     annotate(`kubernetes.io/limit-ranger: a`),

		// Limits
		"higher pod-level limits": `spec: {resources: {requests: {memory: 1Gi}, limits: {memory: 1Gi}}}`,

		// The number of containers
		"too many containers": addMany(4),

		// The protected container
		"a new image for the agent":    `spec: {containers: [{name: agent, image: registry.k8s.io/other}]}`,
		"a resize of the agent":        `spec: {containers: [{name: agent, resources: {limits: {memory: 1Mi}}}]}`,
		"a new init image":             `spec: {initContainers: [{name: setup, image: registry.k8s.io/other}]}`,
		"another default container":    `spec: {$setElementOrder/containers: [{name: a}, {name: agent}]}`,
		"a deadline":                   `spec: {activeDeadlineSeconds: 1}`,
		"the agent's volume":           add(`volumeMounts: [{name: data, mountPath: /w, readOnly: true}]`),
		"the agent's token":            add(`volumeMounts: [{name: token, mountPath: /w}]`),
		"the agent's env file":         add(`volumeMounts: [{name: env, mountPath: /w}]`),
		"the agent's block device":     add(`volumeMounts: [{name: block, mountPath: /w}]`),
		"an init container's volume":   add(`volumeMounts: [{name: setup, mountPath: /w}]`),
		"an effect on readiness":       `spec: {containers: [{` + plainW + `}]}`,
		"the end of an exemption":      annotate(`readiness-exempt.dynamic-containers/a: null`),
		"a restart of all containers":  add(`restartPolicy: Never, restartPolicyRules: [{action: RestartAllContainers, exitCodes: {operator: In, values: [1]}}]`),
		"an emptyDir with a sizeLimit": volume(`emptyDir: {sizeLimit: 1Ki}`),
		"an emptyDir in memory":        volume(`emptyDir: {medium: Memory}`),

		// Privileges
		"a seccomp profile on the node":   addWithSecurity(`seccompProfile: {type: Localhost, localhostProfile: audit.json}`),
		"an AppArmor profile on the node": addWithSecurity(`appArmorProfile: {type: Localhost, localhostProfile: other}`),
		"a capability":                    strings.Replace(add(""), "drop: [ALL]", "drop: [ALL], add: [NET_BIND_SERVICE]", 1),
		"an SELinux level":                addWithSecurity(`seLinuxOptions: {level: "s0:c1,c2"}`),
	}

	waitFor(t, func() error {
		if send(t, denied["an SELinux level"]) == nil || send(t, denied["a label"]) == nil {
			return errors.New("the policies are not in effect")
		}
		return send(t, add(""))
	})
	t.Run("built-in checks", func(t *testing.T) {
		for patch, want := range map[string]string{
			add(`livenessProbe: {httpGet: {host: 10.0.0.1, port: 80}}`):      "violates PodSecurity",
			addWithSecurity(`runAsUser: 0`):                                  "violates PodSecurity",
			add(`resources: {limits: {ephemeral-storage: 1Ki}}`):             "can only request cpu and memory",
			add(`resources: {limits: {example.com/gpu: 1}}`):                 "can only request cpu and memory",
			add(`resources: {limits: {memory: 1Gi}, requests: {memory: 0}}`): "pod limits",
			`spec: {containers: [{name: agent, $patch: delete}]}`:            "cannot be removed from a running pod",
			`spec: {terminationGracePeriodSeconds: 100000}`:                  "cannot be changed on an existing pod",
			`spec: {volumes: [{name: data, $patch: delete}]}`:                "cannot be removed while these containers mount it",
			`spec: {volumes: [{name: env, $patch: delete}]}`:                 "fileKeyRef",
		} {
			if err := send(t, patch); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%s: got error %v, want %q", patch, err, want)
			}
		}
	})

	for want, change := range map[string]func(*v1.Pod){
		"no container 'agent' to protect":  func(pod *v1.Pod) { pod.Spec.Containers[0].Name = "main" },
		"needs cpu and memory limits":      func(pod *v1.Pod) { pod.Spec.Resources = nil },
		"needs an ephemeral-storage limit": func(pod *v1.Pod) { pod.Spec.Containers[0].Resources.Limits = nil },
		"spec.shareProcessNamespace":       func(pod *v1.Pod) { pod.Spec.ShareProcessNamespace = new(true) },
	} {
		unprotected := createPod(change)
		t.Run("denies a pod: "+want, func(t *testing.T) { expectError(t, sendTo(t, unprotected, add("")), want) })
	}
	withUserNamespace := createPod(func(pod *v1.Pod) {
		pod.Spec.HostUsers = new(false)
		pod.Spec.Containers[0].VolumeDevices = nil
	})
	t.Run("denies root in a user namespace", func(t *testing.T) {
		expectError(t, sendTo(t, withUserNamespace, addWithSecurity(`runAsUser: 0, runAsNonRoot: false`)), "cannot set runAsUser to 0")
	})
	for name, patch := range denied {
		t.Run("denies "+name, func(t *testing.T) {
			// A policy also denies a request if one of its expressions fails.
			if err := send(t, patch); err == nil || !strings.Contains(err.Error(), "ValidatingAdmissionPolicy") || strings.Contains(err.Error(), "resulted in error") {
				t.Errorf("got error %v, want a denial by a policy", err)
			}
		})
	}
	// A user who applies a label's current value would keep its owner from removing it.
	t.Run("server-side apply", func(t *testing.T) {
		for fields, want := range map[string]string{
			`metadata: {labels: {app: agent}}`:                 "metadata cannot be applied",
			exemptW + `spec: {containers: [{` + plainW + `}]}`: "",
		} {
			_, err := tenant.CoreV1().Pods(namespace).Patch(t.Context(), pod.Name, types.ApplyYAMLPatchType,
				[]byte("{apiVersion: v1, kind: Pod, "+strings.Replace(fields, "metadata: {", "metadata: {name: "+pod.Name+", ", 1)+"}"),
				metav1.PatchOptions{FieldManager: "tenant", DryRun: dryRun.DryRun}, "dynamic")
			expectError(t, err, want)
		}
	})
	for name, patch := range allowed {
		t.Run("allows "+name, func(t *testing.T) { expectError(t, send(t, patch), "") })
	}
}
