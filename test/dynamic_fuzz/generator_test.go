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
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"reflect"
	"strings"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	imageutils "k8s.io/kubernetes/test/utils/image"
	"sigs.k8s.io/yaml"
)

var busybox = imageutils.GetE2EImage(imageutils.BusyBox)

// rule defines the values of fields, which are named "Type.Field". A bool or a struct needs no
// values, and a field without a rule is set in defaultPercent of the structs that have it.
type rule struct {
	fields  string
	percent int
	// ordinary and hostile are YAML lists. See generator.pick for the placeholders.
	ordinary, hostile string
}

const defaultPercent = 15

// The test runs as root. TestValuesAreSafe states the limits for these values.
var rules = []rule{
	{"Container.Image", 100, `$busybox`, `$busybox, $busybox, $busybox, $busybox, "127.0.0.1:1/missing", "127.0.0.1:1/INVALID"`},
	{"ImageVolumeSource.Reference", 100, `$busybox`, `"127.0.0.1:1/missing:1", "127.0.0.1:1/INVALID"`},
	{"Container.ImagePullPolicy ImageVolumeSource.PullPolicy", 30, `IfNotPresent, Never`, `Always`},
	{"Container.Command", 100, `[sh, -c, "trap exit TERM; sleep 3600 & wait"], [sleep, "3600"]`,
		`[sh, -c, "exit 0"], [sh, -c, "exit 1"], [sh, -c, "yes | head -c 9999 >/dev/termination-log"], [/missing]`},
	{"Container.Args", 10, `["1"]`, `[""], ["$(A)", "$$(A)"], [$long]`},
	{"ExecAction.Command", 100, `["true"]`, `["false"], [sleep, "3600"], [/missing]`},
	{"Container.WorkingDir", 15, `/tmp`, `/a/late, /a/..data_tmp, ../w, /bin/sh, $long`},
	{"Container.TerminationMessagePath", 15, `/tmp/message`, `/a/late, /a/key, /a/..data/x, ../m, /, /etc/hosts`},
	{"Container.TerminationMessagePolicy", 15, `File, FallbackToLogsOnError`, ``},
	{"Container.RestartPolicy", 40, `Always, OnFailure, Never`, ``},
	{"ContainerRestartRule.Action", 100, `Restart, RestartAllContainers`, ``},
	{"ContainerRestartRuleOnExitCodes.Operator", 100, `In, NotIn`, ``},
	{"ContainerRestartRuleOnExitCodes.Values", 100, `[0], [1, 137]`, `[], [-1, $max]`},
	{"ContainerPort.Name", 50, `http, other`, ``},
	{"ContainerPort.ContainerPort GRPCAction.Port", 100, `1, 9`, ``},
	{"ContainerPort.Protocol", 50, `TCP, UDP, SCTP`, ``},
	{"ContainerPort.HostIP", 15, `127.0.0.1`, `invalid`},
	{"ResourceRequirements.Requests", 30, `{cpu: 1m}, {cpu: 1m, memory: 16Mi}`, `{cpu: 0}, {cpu: 1n, memory: 1m}, {cpu: 1900m}`},
	{"ResourceRequirements.Limits", 30, `{memory: 32Mi}, {cpu: 50m, memory: 32Mi}`,
		`{cpu: 0, memory: 0}, {cpu: 1m, memory: 1}, {cpu: 4M, memory: 32Mi}, {cpu: 50m, memory: 400Pi}, {cpu: 50m, memory: 7Ei}, {cpu: 9E, memory: 9E}`},
	{"ContainerResizePolicy.ResourceName", 100, `cpu, memory`, ``},
	{"ContainerResizePolicy.RestartPolicy", 100, `NotRequired, RestartContainer`, ``},

	{"EnvVar.Name EnvFromSource.Prefix", 100, `A, B`, `PATH, "a b", $long`},
	{"EnvVar.Value", 100, `key, dir`, `late, .., /, ..data_tmp, "$(B)", "\0", "a\nb", $long`},
	{"LocalObjectReference.Name SecretVolumeSource.SecretName", 100, `data`, `missing`},
	{"ConfigMapKeySelector.Key SecretKeySelector.Key FileKeySelector.Key KeyToPath.Key", 100, `key`, `late, missing`},
	{"FileKeySelector.VolumeName", 100, `scratch, $volume`, ``},
	{"ObjectFieldSelector.APIVersion", 15, `v1`, ``},
	{"ObjectFieldSelector.FieldPath", 100, `metadata.name, "metadata.labels['version']"`, `metadata.annotations, status.podIPs`},
	{"ResourceFieldSelector.ContainerName", 90, `witness, $self`, `missing`},
	{"ResourceFieldSelector.Resource", 100, `limits.cpu, requests.memory`, `limits.hugepages-2Mi, limits.ephemeral-storage`},
	{"ResourceFieldSelector.Divisor", 30, `1`, `0, 1m, 1Ei`},

	{"Container.VolumeMounts", 80, ``, ``},
	{"VolumeMount.Name", 100, `config, config, secret, projected, downward, token, scratch, $volume`, ``},
	{"VolumeMount.MountPath", 100, `/a, /b, /c, /d, /e, $parent/x`,
		`../s, ../../s, s, /, /dev, /etc, /etc/hosts, /proc/x, /$long, /var/run/secrets/kubernetes.io/serviceaccount/token/x,
		$parent/, $parent/key, $parent/late, $parent/late/x, $parent/dir/x, $parent/..data, $parent/..data/x, $parent/..data_tmp`},
	{"VolumeMount.SubPath", 15, `key, dir`, `late, late/x, ., ..data, ..data/x, ..data_tmp, key/x, $long`},
	{"VolumeMount.SubPathExpr", 5, `key`, `$(A), $(A)/$(B), late`},
	{"VolumeMount.MountPropagation", 15, `None, HostToContainer`, ``},
	{"VolumeMount.RecursiveReadOnly", 5, `Disabled, IfPossible, Enabled`, ``},
	{"VolumeMount.BindMountOptions", 2, `[noexec], [nodev, nosuid]`, ``},

	{"HTTPGetAction.Host TCPSocketAction.Host", 100, `127.0.0.1`, ``},
	{"HTTPGetAction.Port TCPSocketAction.Port", 100, `1, http`, `missing`},
	{"HTTPGetAction.Path GRPCAction.Service HTTPHeader.Value", 50, `/`, `"%zz", "a\nb", $long`},
	{"HTTPGetAction.Scheme", 15, `HTTP, HTTPS`, ``},
	{"HTTPGetAction.Protocol", 15, `HTTP1, HTTP2`, ``},
	{"HTTPHeader.Name", 100, `Accept`, `Content-Length`},
	{"GRPCAction.Mode", 15, `Plaintext, TLS`, ``},
	{"SleepAction.Seconds", 100, `1`, `0`},
	{"Probe.InitialDelaySeconds Probe.TimeoutSeconds Probe.PeriodSeconds Probe.FailureThreshold", 40, `1, 3`, `$max`},
	{"Probe.SuccessThreshold", 15, `1`, `$max`},
	{"Probe.TerminationGracePeriodSeconds", 10, `1`, `$max, 9223372036854775807`},
	{"Lifecycle.PostStart Lifecycle.PreStop", 50, ``, ``},
	{"Lifecycle.StopSignal", 30, `SIGTERM, SIGUSR1`, `SIGKILL, SIGSTOP, SIGRTMAX`},

	{"Container.SecurityContext", 40, ``, ``},
	{"SecurityContext.RunAsUser SecurityContext.RunAsGroup", 40, `0, 1000, 2000`, `$max`},
	{"Capabilities.Add Capabilities.Drop", 50, `[CHOWN], [NET_RAW]`, `[MISSING], [""]`},
	{"SecurityContext.ProcMount", 15, `Default`, ``},
	{"SecurityContext.AppArmorProfile SecurityContext.RunAsNonRoot", 5, ``, ``},
	{"SeccompProfile.Type AppArmorProfile.Type", 100, `Unconfined, RuntimeDefault`, `Localhost`},
	{"SeccompProfile.LocalhostProfile AppArmorProfile.LocalhostProfile", 30, `missing`, `.`},
	{"SELinuxOptions.User SELinuxOptions.Role SELinuxOptions.Type SELinuxOptions.Level", 30, `s0`, `"a:b"`},

	{"KeyToPath.Path DownwardAPIVolumeFile.Path FileKeySelector.Path ServiceAccountTokenProjection.Path ClusterTrustBundleProjection.Path",
		100, `key, dir/key, other`, `., ./., key/x, dir, dir/, ./..data, ./..data_tmp, $long`},
	{"PodCertificateProjection.CredentialBundlePath PodCertificateProjection.KeyPath PodCertificateProjection.CertificateChainPath", 50, `a, b, c`, `., a/x`},
	{`KeyToPath.Mode DownwardAPIVolumeFile.Mode EmptyDirVolumeSource.Mode ConfigMapVolumeSource.DefaultMode
		SecretVolumeSource.DefaultMode ProjectedVolumeSource.DefaultMode`, 15, `0o644, 0o777`, `0, 0o400`},
	{`KeyToPath.User DownwardAPIVolumeFile.User ServiceAccountTokenProjection.User ClusterTrustBundleProjection.User
		PodCertificateProjection.User ConfigMapVolumeSource.DefaultUser SecretVolumeSource.DefaultUser
		ProjectedVolumeSource.DefaultUser`, 15, `0, 1000`, `$max`},
	{"ProjectedVolumeSource.Sources DownwardAPIProjection.Items ContainerRestartRule.ExitCodes", 95, ``, ``},
	{"ServiceAccountTokenProjection.Audience", 30, `audience`, `$long`},
	{"ServiceAccountTokenProjection.ExpirationSeconds PodCertificateProjection.MaxExpirationSeconds", 30, `3600`, `600, $max`},
	{"ClusterTrustBundleProjection.Name", 100, `missing`, ``},
	{"ClusterTrustBundleProjection.SignerName PodCertificateProjection.SignerName", 100, `example.com/signer`, ``},
	{"ClusterTrustBundleProjection.LabelSelector", 30, `{matchLabels: {a: b}}`, `{matchExpressions: [{key: a, operator: Exists}]}`},
	{"ClusterTrustBundleProjection.Optional", 80, ``, ``},
	{"PodCertificateProjection.KeyType", 100, `ED25519`, `ECDSAP521`},
	{"PodCertificateProjection.UserAnnotations", 30, `{example.com/a: b}`, `{example.com/a: $long}`},
	{"EmptyDirVolumeSource.Medium", 50, `Memory`, `HugePages, HugePages-2Mi, Missing`},
	// A volume that exceeds its limit evicts the pod, which G7 allows.
	{"EmptyDirVolumeSource.SizeLimit", 30, `16Mi`, `0, 7Ei`},
}

// unions lists the fields of which a struct can have only one.
var unions = []string{
	"VolumeSource.ConfigMap VolumeSource.Secret VolumeSource.Projected VolumeSource.EmptyDir VolumeSource.Image",
	`VolumeProjection.ConfigMap VolumeProjection.Secret VolumeProjection.DownwardAPI VolumeProjection.ServiceAccountToken
		VolumeProjection.ClusterTrustBundle VolumeProjection.PodCertificate`,
	"ClusterTrustBundleProjection.Name ClusterTrustBundleProjection.SignerName",
	"DownwardAPIVolumeFile.FieldRef DownwardAPIVolumeFile.ResourceFieldRef",
	"EnvVar.Value EnvVar.ValueFrom",
	"EnvFromSource.ConfigMapRef EnvFromSource.SecretRef",
	"EnvVarSource.FieldRef EnvVarSource.ResourceFieldRef EnvVarSource.ConfigMapKeyRef EnvVarSource.SecretKeyRef EnvVarSource.FileKeyRef",
	"ProbeHandler.Exec ProbeHandler.HTTPGet ProbeHandler.TCPSocket ProbeHandler.GRPC",
	"LifecycleHandler.Exec LifecycleHandler.HTTPGet LifecycleHandler.TCPSocket LifecycleHandler.Sleep",
}

// skipped maps the fields that the generator never sets to the reason.
var skipped = map[string]string{
	"Container.VolumeDevices":        "needs a block device of the host",
	"ContainerPort.HostPort":         "rejected for an added container",
	"ResourceRequirements.Claims":    "needs a DRA driver; see the e2e specs",
	"SecurityContext.Privileged":     "rejected for an added container",
	"SecurityContext.WindowsOptions": "rejected in a Linux pod",
}

// rulesByField, unionsByField and values are indexes of the tables above. values maps each YAML
// list to its items as JSON.
var rulesByField, unionsByField, values = map[string]rule{}, map[string][]string{}, map[string][]json.RawMessage{}

func init() {
	for _, r := range rules {
		for name := range strings.FieldsSeq(r.fields) {
			rulesByField[name] = r
		}
		for _, list := range []string{r.ordinary, r.hostile} {
			var items []json.RawMessage
			must(yaml.Unmarshal([]byte("["+strings.ReplaceAll(list, "$max", "2147483647")+"]"), &items))
			values[list] = items
		}
	}
	for _, union := range unions {
		for name := range strings.FieldsSeq(union) {
			unionsByField[name] = strings.Fields(union)
		}
	}
}

// generator creates a container and its volumes. The API server may reject the result.
type generator struct {
	*rand.Rand
	// hostility is the percentage of values that are hostile.
	hostility int
	// These are the values of the placeholders.
	self, parent string
	volumes      []string
	// used holds the fields that were set.
	used sets.Set[string]
}

// generate returns a container with up to two volumes, and the fields that it has set. The
// container can also mount the existing volumes.
func generate(r *rand.Rand, name string, existing []v1.Volume) (v1.Container, []v1.Volume, sets.Set[string]) {
	g := &generator{Rand: r, hostility: []int{0, 10, 50}[r.IntN(3)], self: name, parent: "/a", volumes: []string{"scratch"}, used: sets.New("Container.Name")}
	for _, volume := range existing {
		g.volumes = append(g.volumes, volume.Name)
	}
	c := v1.Container{Name: name}
	g.fill(reflect.ValueOf(&c).Elem())
	volumes := make([]v1.Volume, r.IntN(5)/2)
	for i := range volumes {
		var mount v1.VolumeMount
		g.fill(reflect.ValueOf(&volumes[i].VolumeSource).Elem())
		g.fill(reflect.ValueOf(&mount).Elem())
		mount.Name = fmt.Sprintf("%s-%d", name, i)
		volumes[i].Name = mount.Name
		c.VolumeMounts = append(c.VolumeMounts, mount)
	}
	restrict(&c, volumes)
	return c, volumes, g.used
}

// restrict prevents the combinations of values that reach a real registry, or that G7 allows to
// disturb other containers.
func restrict(c *v1.Container, volumes []v1.Volume) {
	if c.Image == busybox && c.ImagePullPolicy == v1.PullAlways {
		c.ImagePullPolicy = v1.PullNever
	}
	for _, volume := range volumes {
		if image := volume.Image; image != nil && image.Reference == busybox && image.PullPolicy == v1.PullAlways {
			image.PullPolicy = v1.PullNever
		}
	}
	for i := range c.RestartPolicyRules {
		if rule := &c.RestartPolicyRules[i]; rule.Action == v1.ContainerRestartRuleActionRestartAllContainers {
			rule.ExitCodes = &v1.ContainerRestartRuleOnExitCodes{Operator: v1.ContainerRestartRuleOnExitCodesOpIn, Values: []int32{200}}
		}
	}
	// A request defaults to the limit, and an update that does not fit the node tests little.
	if c.Resources.Limits != nil && c.Resources.Requests == nil {
		c.Resources.Requests = v1.ResourceList{v1.ResourceCPU: {}, v1.ResourceMemory: {}}
	}
}

// fill sets random fields of a struct.
func (g *generator) fill(v reflect.Value) {
	var chosen string
	for field, value := range v.Fields() {
		name := v.Type().Name() + "." + field.Name
		r, hasRule := rulesByField[name]
		isAlwaysSet := !hasRule && field.Type.Kind() == reflect.Struct
		isSet := isAlwaysSet || g.IntN(100) < cmp.Or(r.percent, defaultPercent)
		if members := unionsByField[name]; members != nil {
			chosen = cmp.Or(chosen, members[g.IntN(len(members))])
			isSet = name == chosen
		} else if v.Type() == reflect.TypeFor[v1.VolumeSource]() {
			continue
		}
		if isSet && skipped[name] == "" && g.set(value, r) {
			g.used.Insert(name)
		}
	}
	if mount, ok := reflect.TypeAssert[v1.VolumeMount](v); ok {
		g.parent = mount.MountPath
	}
}

// set sets a field. It returns false if the field needs values that the rule does not have.
func (g *generator) set(v reflect.Value, r rule) bool {
	switch {
	case r.ordinary != "":
		must(json.Unmarshal(g.pick(r), v.Addr().Interface()))
	case v.Kind() == reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		return g.set(v.Elem(), r)
	case v.Kind() == reflect.Slice && v.Type().Elem().Kind() == reflect.Struct:
		for i := range 1 + g.IntN(3) {
			v.Set(reflect.Append(v, reflect.Zero(v.Type().Elem())))
			g.fill(v.Index(i))
		}
	case v.Kind() == reflect.Struct:
		g.fill(v)
	case v.Kind() == reflect.Bool:
		v.SetBool(g.IntN(4) > 0)
	default:
		return false
	}
	return true
}

// pick returns one value of the rule as JSON.
func (g *generator) pick(r rule) []byte {
	list := r.ordinary
	if r.hostile != "" && g.IntN(100) < g.hostility {
		list = r.hostile
	}
	value := values[list][g.IntN(len(values[list]))]
	for _, placeholder := range [][2]string{
		{"$busybox", busybox},
		{"$long", strings.Repeat("x", 300)},
		{"$self", g.self},
		// The path of the container's previous mount.
		{"$parent", g.parent},
		// A volume that another container has added.
		{"$volume", g.volumes[g.IntN(len(g.volumes))]},
	} {
		value = bytes.ReplaceAll(value, []byte(placeholder[0]), []byte(placeholder[1]))
	}
	return value
}

func must(err error) {
	if err != nil {
		panic(err)
	}
}
