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

package e2e

import (
	"strings"
	"testing"

	"dynamic-containers/client/e2e/framework"
)

// The members of the StatefulSet have a default readiness probe, so a drain lasts 40 seconds.
const statefulSetWithDNSNames = `
apiVersion: v1
kind: Service
metadata: {name: db}
spec: {clusterIP: None, selector: {app: db}, ports: [{port: 8080}]}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: db}
spec:
  replicas: 2
  serviceName: db
  selector: {matchLabels: {app: db}}
  template:
    metadata: {labels: {app: db}}
    spec:
      terminationGracePeriodSeconds: 1
      containers:
      - name: main
        image: ` + framework.Busybox + `
        command: [httpd, -f, -p, "8080"]
        readinessProbe: {tcpSocket: {port: 8080}}
      - name: backup
        image: ` + framework.Busybox + `
        command: [sh, -c, "trap 'exit 0' TERM; sleep 86400 & wait"]`

// TestSwapKeepsDNSNames needs the cluster DNS of kind.
func TestSwapKeepsDNSNames(t *testing.T) {
	requireDebianImages(t)
	f := newFixture(t)
	f.apply(statefulSetWithDNSNames)
	f.waitForEndpoints(2)
	member := f.List("statefulset.kubernetes.io/pod-name=db-0")[0]
	// The client prints one line per second.
	client := framework.NewPod("main")
	client.Spec.Containers[0].Command = script("while sleep 1; do nslookup -type=a db-0.db.%s.svc.cluster.local | grep -q %s && echo found || echo missing; done", f.Namespace, member.Status.PodIP)
	client = f.Start(client)
	failedQueries := func(during func()) int {
		logs := func() string { return f.kubectl("logs", client.Name) }
		f.Eventually("the name to resolve", func() bool { return strings.HasSuffix(logs(), "found\n") })
		before := logs()
		during()
		answers := strings.TrimPrefix(logs(), before)
		failed := strings.Count(answers, "missing")
		t.Logf("%d requests, %d failed", strings.Count(answers, "\n"), failed)
		if !strings.Contains(answers, "found") {
			t.Error("no query has succeeded")
		}
		return failed
	}

	// As with "kubectl set image", the name can disappear while the sidecar restarts.
	stopWatch := f.watchPods()
	failedQueries(func() {
		f.expectPlugin(0, `pod db-0 is not drained, and no other pod can serve its DNS name db-0\.db`, "swap", "statefulset/db", "backup", "--image="+agnhost)
	})
	for name, history := range stopWatch() {
		if history.wasDrained {
			t.Errorf("pod %s was drained", name)
		}
	}
	f.expectSwapped(&member, agnhost)

	// The clients of another Service need the drain. This also shows that the queries can detect one.
	f.kubectl("expose", "pod/db-0", "--name=clients", "--selector=app=db", "--port=8080")
	f.waitForEndpoints(4)
	if failed := failedQueries(func() {
		f.expectPlugin(0, `the DNS name db-0\.db does not resolve while pod db-0 is drained.*--skip-placeholders=drain`, "swap", "db-0", "backup", imageFlag, "--min-ready=10s")
	}); failed == 0 {
		t.Error("no query failed during a drain")
	}
}
