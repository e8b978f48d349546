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

package plugin

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/yaml"
)

func containerFromYAML(t *testing.T, text string) *corev1.Container {
	t.Helper()
	c := &corev1.Container{}
	if err := yaml.UnmarshalStrict([]byte(text), c); err != nil {
		t.Fatal(err)
	}
	return c
}

func TestInherit(t *testing.T) {
	const shared = `workingDir: /app, securityContext: {runAsUser: 7}, envFrom: [{secretRef: {name: db}}]`
	pod := newPod()
	pod.Spec.InitContainers = []corev1.Container{{Name: "sidecar", Image: "sidecar:1"}}
	pod.Spec.Containers = []corev1.Container{*containerFromYAML(t, `{name: app, image: "app:1", imagePullPolicy: Never, `+shared+`,
  env: [{name: A, value: a}, {name: DYNAMIC_CONTAINER_TEMPORARY, value: logged}, {name: B, value: $(A)}],
  volumeMounts: [{name: data, mountPath: /data}],
  command: [serve], args: [now], ports: [{containerPort: 80}], resources: {limits: {cpu: 1}}, restartPolicy: Always,
  readinessProbe: {exec: {command: [ok]}}, lifecycle: {preStop: {exec: {command: [drain]}}}}`)}
	original := pod.DeepCopy()
	for name, tc := range map[string]struct {
		flags         containerFlags
		command       []string
		want, wantErr string
	}{
		"command": {flags: containerFlags{Like: "app"}, command: []string{"migrate"}, want: `{image: "app:1", imagePullPolicy: Never, command: [migrate], ` + shared + `,
  env: [{name: A, value: a}, {name: B, value: $(A)}], volumeMounts: [{name: data, mountPath: /data}]}`},
		"overrides": {flags: containerFlags{Like: "app", Image: "tool:1", Env: []string{"C=c", "A=new"}, VolumeMounts: []string{"other:/data/:ro"}}, want: `{image: "tool:1", ` + shared + `,
  env: [{name: A, value: new}, {name: B, value: $(A)}, {name: C, value: c}], volumeMounts: [{name: other, mountPath: /data/, readOnly: true}]}`},
		"removed variables": {flags: containerFlags{Like: "app", Image: "tool:1", Env: []string{"A-"}}, want: `{image: "tool:1", ` + shared + `,
  env: [{name: B, value: $(A)}], volumeMounts: [{name: data, mountPath: /data}]}`},
		"arguments for a sidecar's image": {flags: containerFlags{Like: "sidecar", KeepEntrypoint: true}, command: []string{"-v"}, want: `{image: "sidecar:1", args: [-v]}`},
		"no command":                      {flags: containerFlags{Like: "app"}, wantErr: "put a command after --"},
		"same image, and no command":      {flags: containerFlags{Like: "app", Image: "app:1"}, wantErr: "use another --image"},
		"unknown container":               {flags: containerFlags{Like: "ap"}, wantErr: "valid names: app, sidecar"},
	} {
		t.Run(name, func(t *testing.T) {
			own, err := tc.flags.container(nil, tc.command)
			if err != nil {
				t.Fatal(err)
			}
			got, err := tc.flags.inherit(own, pod)
			if !matchesError(err, tc.wantErr) {
				t.Fatalf("got error %v, want %q", err, tc.wantErr)
			}
			if diff := cmp.Diff(containerFromYAML(t, tc.want), got); err == nil && diff != "" {
				t.Errorf("unexpected container (-want +got):\n%s", diff)
			}
			if diff := cmp.Diff(original, pod); diff != "" {
				t.Errorf("the pod was modified:\n%s", diff)
			}
		})
	}
}

func TestFileOverridesSingleFieldsOfTheSecurityContext(t *testing.T) {
	pod := newPod()
	pod.Spec.Containers = []corev1.Container{*containerFromYAML(t, `{name: app, securityContext: {runAsUser: 7, runAsNonRoot: true}}`)}
	got, err := (&containerFlags{Like: "app"}).inherit(containerFromYAML(t, `{image: i, securityContext: {runAsUser: 8}}`), pod)
	if diff := cmp.Diff(containerFromYAML(t, `{image: i, securityContext: {runAsUser: 8, runAsNonRoot: true}}`), got); diff != "" {
		t.Errorf("got error %v, and an unexpected container (-want +got):\n%s", err, diff)
	}
}

// likeCase is a pod with the container app, and a definition for --like=app.
type likeCase struct {
	// pod has the fields of a Pod in YAML's flow style, and file and want those of a container.
	pod, file     string
	flags         containerFlags
	want, wantErr string
}

func (tc likeCase) run(t *testing.T) {
	pod := &corev1.Pod{}
	if err := yaml.UnmarshalStrict([]byte("{"+tc.pod+"}"), pod); err != nil {
		t.Fatal(err)
	}
	original := pod.DeepCopy()
	tc.flags.Like, tc.flags.Filename = "app", "-"
	own, err := tc.flags.container(strings.NewReader("{"+tc.file+"}"), []string{"task"})
	if err != nil {
		t.Fatal(err)
	}
	// With --all-pods, each pod gets its own copy.
	for range 2 {
		got, err := tc.flags.inherit(own, pod)
		if !matchesError(err, tc.wantErr) {
			t.Fatalf("got error %v, want %q", err, tc.wantErr)
		}
		if diff := cmp.Diff(containerFromYAML(t, "{command: [task], "+tc.want+"}"), got); err == nil && diff != "" {
			t.Fatalf("unexpected container (-want +got):\n%s", diff)
		}
	}
	if diff := cmp.Diff(original, pod); diff != "" {
		t.Errorf("the pod was modified:\n%s", diff)
	}
}

func TestLikePinsTheImage(t *testing.T) {
	digest := "@sha256:" + strings.Repeat("a", 64)
	statuses := `[{name: app, imageID: "docker.io/library/app` + digest + `"}]`
	pod := func(policy string) string {
		return `spec: {containers: [{name: app, image: app, imagePullPolicy: ` + policy + `}]}, status: {containerStatuses: ` + statuses + `}`
	}
	pinned := `image: "app` + digest + `", imagePullPolicy: `
	for name, tc := range map[string]likeCase{
		"Always":             {pod: pod("Always"), want: pinned + "Always"},
		"IfNotPresent":       {pod: pod("IfNotPresent"), want: "image: app, imagePullPolicy: IfNotPresent"},
		"Always in the file": {pod: pod("IfNotPresent"), file: "imagePullPolicy: Always", want: pinned + "Always"},
		"Never in the file":  {pod: pod("Always"), file: "imagePullPolicy: Never", want: pinned + "Never"},
		"explicit tag":       {pod: pod("Always"), flags: containerFlags{Image: "app"}, want: "image: app, imagePullPolicy: Always"},
		"another image":      {pod: pod("Always"), flags: containerFlags{Image: "app:2"}, want: `image: "app:2"`},
		"no status":          {pod: "spec: {containers: [{name: app, image: app, imagePullPolicy: Always}]}", want: "image: app, imagePullPolicy: Always"},
		"sidecar": {
			pod:  "spec: {initContainers: [{name: app, image: app, imagePullPolicy: Always}]}, status: {initContainerStatuses: " + statuses + "}",
			want: pinned + "Always",
		},
	} {
		t.Run(name, tc.run)
	}
}

func TestLikeTakesTheUserFromTheStatus(t *testing.T) {
	pod := func(ofPod, ofContainer, user string) string {
		return "spec: {securityContext: " + ofPod + ", containers: [{name: app, image: app, securityContext: " + ofContainer + "}]}, " +
			"status: {containerStatuses: [{name: app, user: " + user + "}]}"
	}
	const user, tool = "{linux: {uid: 7, gid: 8}}", "image: tool"
	with := func(fields string) string { return tool + ", securityContext: {" + fields + "}" }
	for name, tc := range map[string]likeCase{
		"from the image":         {pod: pod("null", "null", user), file: tool, want: with("runAsUser: 7, runAsGroup: 8")},
		"restricted":             {pod: pod("{}", "{runAsNonRoot: true}", user), file: tool, want: with("runAsNonRoot: true, runAsUser: 7, runAsGroup: 8")},
		"group 0":                {pod: pod("null", "null", "{linux: {uid: 7, gid: 0}}"), file: tool, want: with("runAsUser: 7, runAsGroup: 0")},
		"user of the pod":        {pod: pod("{runAsUser: 1}", "null", user), file: tool, want: with("runAsGroup: 8")},
		"both of the pod":        {pod: pod("{runAsUser: 1, runAsGroup: 2}", "null", user), file: tool, want: tool},
		"group of the container": {pod: pod("null", "{runAsGroup: 2}", user), file: tool, want: with("runAsUser: 7, runAsGroup: 2")},
		"both of the file":       {pod: pod("null", "null", user), file: with("runAsUser: 0, runAsGroup: 0"), want: with("runAsUser: 0, runAsGroup: 0")},
		"root":                   {pod: pod("null", "null", "{linux: {uid: 0, gid: 8}}"), file: tool, want: tool},
		"not reported":           {pod: pod("null", "null", "null"), file: tool, want: tool},
		"not Linux":              {pod: pod("null", "null", "{}"), file: tool, want: tool},
		"same image":             {pod: pod("null", "null", user), want: "image: app"},
	} {
		t.Run(name, tc.run)
	}
}

func TestLikeKeepsThePodGuaranteed(t *testing.T) {
	const both = "resources: {requests: {cpu: 1, memory: 1Gi}, limits: {cpu: 1, memory: 1Gi}}"
	pod := func(class, ofPod string) string {
		const all = "{cpu: 1, memory: 1Gi, example.com/gpu: 1}"
		return "spec: {resources: " + ofPod + ", containers: [{name: app, resources: {requests: " + all + ", limits: " + all + "}}]}, status: {qosClass: " + class + "}"
	}
	guaranteed := pod("Guaranteed", "null")
	for name, tc := range map[string]likeCase{
		"Guaranteed":                {pod: guaranteed, want: both},
		"empty pod-level resources": {pod: pod("Guaranteed", "{}"), want: both},
		"pod-level resources":       {pod: pod("Guaranteed", "{limits: {cpu: 2, memory: 2Gi}}")},
		"Burstable":                 {pod: pod("Burstable", "null")},
		"limit of a flag": {
			pod: guaranteed, flags: containerFlags{Limits: map[string]string{"memory": "64Mi"}},
			want: "resources: {requests: {cpu: 1}, limits: {cpu: 1, memory: 64Mi}}",
		},
		"request of the file": {
			pod: guaranteed, file: "resources: {requests: {cpu: 100m}}",
			want: "resources: {requests: {cpu: 100m, memory: 1Gi}, limits: {memory: 1Gi}}",
		},
	} {
		t.Run(name, tc.run)
	}
}

func TestLikeOrdersVariables(t *testing.T) {
	env := func(variables string) string {
		var entries []string
		for variable := range strings.FieldsSeq(variables) {
			name, value, _ := strings.Cut(variable, "=")
			entries = append(entries, "{name: "+name+", value: '"+value+"'}")
		}
		return "env: [" + strings.Join(entries, ", ") + "]"
	}
	for name, tc := range map[string]struct{ copied, file, flags, want, wantErr string }{
		"earlier variable of the file": {copied: "URL=old DSN=$(URL) LOG=1", file: "PASSWORD=p URL=$(PASSWORD)", want: "LOG=1 PASSWORD=p URL=$(PASSWORD) DSN=$(URL)"},
		"earlier override":             {copied: "URL=old PASSWORD=old", file: "PASSWORD=p URL=$(PASSWORD)", want: "PASSWORD=p URL=$(PASSWORD)"},
		"chain":                        {copied: "C=old", file: "A=a B=$(A) C=$(B) D=$(C)", want: "A=a B=$(A) C=$(B) D=$(C)"},
		"later copied variable":        {copied: "URL=old X=$(HOST) HOST=h", file: "URL=$(HOST)", want: "X=$(HOST) HOST=h URL=$(HOST)"},
		"flag overrides the file":      {copied: "URL=old", file: "PASSWORD=p URL=$(PASSWORD)", flags: "PASSWORD=q", want: "PASSWORD=q URL=$(PASSWORD)"},
		"later variable of the file":   {copied: "URL=old", file: "URL=$(PASSWORD) PASSWORD=p", want: "URL=$(PASSWORD) PASSWORD=p"},
		"escaped reference":            {copied: "URL=old", file: "PASSWORD=p URL=$$(PASSWORD)", want: "URL=$$(PASSWORD) PASSWORD=p"},
		"extension of a copied value":  {copied: "PATH=/bin B=$(PATH)", file: "DIR=/d PATH=$(DIR):$(PATH)", want: "PATH=/bin DIR=/d PATH=$(DIR):$(PATH) B=$(PATH)"},
		"extension of envFrom":         {copied: "B=b", file: "PATH=$(PATH):/d", want: "B=b PATH=$(PATH):/d"},
		"repeated copied variable":     {copied: "A=1 B=$(A) A=2", file: "C=c", want: "A=1 B=$(A) A=2 C=c"},
		"cycle":                        {copied: "HOST=h URL=$(HOST)", file: "HOST=$(URL)", wantErr: "variable HOST to $(URL) leads to a cycle"},

		"removal from the copy and the file": {copied: "A=a B=b", file: "C=c", flags: "A- C-", want: "B=b"},
		"removal of another variable":        {copied: "A=a", flags: "TOKEN-", wantErr: "use --env=TOKEN="},
	} {
		t.Run(name, likeCase{
			pod: "spec: {containers: [{name: app, " + env(tc.copied) + "}]}", file: env(tc.file), flags: containerFlags{Env: strings.Fields(tc.flags)},
			want: env(tc.want), wantErr: tc.wantErr,
		}.run)
	}
}
