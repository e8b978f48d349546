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

// The tests in this file run real software under load. hack/testing/swap.sh provides the cluster,
// and the images from Debian's packages.

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

func requireDebianImages(t *testing.T) {
	if os.Getenv("DEBIAN_IMAGES") == "" {
		t.Skip("run make test-swap")
	}
}

// repeat calls each function every 20 ms, until stop is called. stop returns the numbers of calls
// and failures.
func repeat(t *testing.T, requests ...func() error) (stop func() (calls, failures int64)) {
	ctx, cancel := context.WithCancel(t.Context())
	var calls, failures atomic.Int64
	var clients sync.WaitGroup
	for _, request := range requests {
		clients.Go(func() {
			for tick := time.Tick(20 * time.Millisecond); ctx.Err() == nil; <-tick {
				calls.Add(1)
				if err := request(); err != nil && failures.Add(1) <= 5 {
					t.Logf("%s: %v", time.Now().Format(time.StampMilli), err)
				}
			}
		})
	}
	return func() (int64, int64) {
		cancel()
		clients.Wait()
		t.Logf("%d requests, %d failed", calls.Load(), failures.Load())
		return calls.Load(), failures.Load()
	}
}

// redisConnection connects to Redis, and returns a function that increments a counter.
func redisConnection(f *fixture, address string) func() error {
	var conn net.Conn
	f.Eventually("a connection to Redis", func() bool {
		var err error
		conn, err = net.DialTimeout("tcp", address, time.Second)
		return err == nil
	})
	f.T.Cleanup(func() { _ = conn.Close() })
	reader := bufio.NewReader(conn)
	return func() error {
		_ = conn.SetDeadline(time.Now().Add(10 * time.Second))
		if _, err := io.WriteString(conn, "INCR counter\r\n"); err != nil {
			return err
		}
		if reply, err := reader.ReadString('\n'); !strings.HasPrefix(reply, ":") {
			return fmt.Errorf("got the reply %q and the error %w", reply, err)
		}
		return nil
	}
}

func TestSwapRedisExporter(t *testing.T) {
	requireDebianImages(t)
	f := newFixture(t)
	const pod = `
apiVersion: v1
kind: Pod
metadata: {name: %[1]s, labels: {app: redis, role: %[1]s}}
spec:
  containers:
  - name: main
    image: localhost/redis:trixie
    args: [--protected-mode, "no", --save, "", --dir, /tmp, --locale-collate, C, %[2]s]
    readinessProbe: &probe {exec: {command: [/usr/bin/redis-cli, ping]}, periodSeconds: 5, timeoutSeconds: 2}
    livenessProbe: *probe
  - name: exporter
    image: localhost/redis-exporter:bookworm
    readinessProbe: {httpGet: {path: /metrics, port: 9121}, periodSeconds: 2, timeoutSeconds: 2}`
	f.apply(fmt.Sprintf(pod, "master", ""))
	f.kubectl("expose", "pod/master", "--type=NodePort", "--port=6379")
	f.kubectl("expose", "pod/master", "--name=headless", "--selector=app=redis", "--cluster-ip=None", "--port=6379")
	f.apply(fmt.Sprintf(pod, "replica", `--replicaof, "$(MASTER_SERVICE_HOST)", "6379"`))
	f.waitForEndpoints(3)
	pods := f.List("")
	redis := func(pod string, args ...string) string {
		return strings.TrimSpace(f.kubectl(append([]string{"exec", pod, "--container=main", "--", "/usr/bin/redis-cli"}, args...)...))
	}
	f.Eventually("the replication", func() bool { return strings.Contains(redis("replica", "info", "replication"), "master_link_status:up") })
	address := f.nodePortAddress("master")
	stopLoad := repeat(t, redisConnection(f, address), redisConnection(f, address), redisConnection(f, address), redisConnection(f, address))
	stopWatch := f.watchPods()

	f.expectPlugin(0, "pod master is the only serving endpoint of Service master(?s:.*)2 upgraded", "swap", "--selector=app=redis", "exporter", "--image=localhost/redis-exporter:trixie")

	writes, failures := stopLoad()
	histories := stopWatch()
	t.Logf("the master was out of its Service for %v, and the replica for %v", histories["master"].unready, histories["replica"].unready)
	if failures > 0 || histories["master"].wasDrained || !histories["replica"].wasDrained {
		t.Errorf("got %d failed writes and %+v, want none, and a drain of only the replica", failures, histories)
	}
	for _, pod := range pods {
		f.expectSwapped(&pod, "localhost/redis-exporter:trixie")
		f.Eventually("every write in pod "+pod.Name, func() bool { return redis(pod.Name, "get", "counter") == fmt.Sprint(writes) })
	}
}

// The probes, the grace period and the headless Service are those of prometheus-operator v0.95.2.
// The queries go through the sidecar, as with an authenticating proxy.
func TestSwapPrometheusSidecar(t *testing.T) {
	requireDebianImages(t)
	f := newFixture(t)
	f.apply(`
apiVersion: v1
kind: ConfigMap
metadata: {name: config}
data:
  prometheus.yml: |
    scrape_configs: [{job_name: self, scrape_interval: 1s, static_configs: [{targets: ["127.0.0.1:9090"]}]}]
  haproxy.cfg: |
    global
      maxconn 256
    listen query
      mode http
      timeout connect 5s
      timeout client 30s
      timeout server 30s
      bind :8080
      server prometheus 127.0.0.1:9090
---
apiVersion: v1
kind: Service
metadata: {name: prometheus-operated}
spec: {clusterIP: None, selector: {app: prometheus}, ports: [{port: 9090}]}
---
apiVersion: v1
kind: Service
metadata: {name: query}
spec: {type: NodePort, selector: {app: prometheus}, ports: [{port: 8080}]}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: prometheus}
spec:
  replicas: 2
  serviceName: prometheus-operated
  podManagementPolicy: Parallel
  selector: {matchLabels: {app: prometheus}}
  template:
    metadata: {labels: {app: prometheus}}
    spec:
      terminationGracePeriodSeconds: 600
      containers:
      - name: main
        image: localhost/prometheus:trixie
        args: [--config.file=/config/prometheus.yml, --storage.tsdb.path=/tmp/data]
        volumeMounts: &mounts [{name: config, mountPath: /config}]
        startupProbe: {httpGet: {path: /-/ready, port: 9090}, timeoutSeconds: 3, periodSeconds: 15, failureThreshold: 60}
        readinessProbe: {httpGet: {path: /-/ready, port: 9090}, timeoutSeconds: 3, periodSeconds: 5, failureThreshold: 3}
        livenessProbe: {httpGet: {path: /-/healthy, port: 9090}, timeoutSeconds: 3, periodSeconds: 5, failureThreshold: 6}
      - {name: proxy, image: "localhost/haproxy:2.6", args: [-db, -f, /config/haproxy.cfg], volumeMounts: *mounts}
      volumes: [{name: config, configMap: {name: config}}]`)
	f.waitForEndpoints(4)
	pods := f.List("")
	url := "http://" + f.nodePortAddress("query") + "/api/v1/query?query=up"
	// Without keep-alive connections, the client never retries.
	client := &http.Client{Timeout: 10 * time.Second, Transport: &http.Transport{DisableKeepAlives: true}}
	query := func() error {
		response, err := client.Get(url)
		if err != nil {
			return err
		}
		defer response.Body.Close() //nolint:errcheck
		if body, err := io.ReadAll(response.Body); !strings.Contains(string(body), `"status":"success"`) {
			return fmt.Errorf("got %s with the body %q and the error %w", response.Status, body, err)
		}
		return nil
	}
	f.Eventually("a query to succeed", func() bool { return query() == nil })
	stopLoad := repeat(t, query, query)
	stopWatch := f.watchPods()

	// Only the readiness probe prolongs the drain. The other probes and the grace period do not.
	const drain = "verifying for 21s that the pod stays healthy, while it is drained"
	f.expectPlugin(0, "the DNS name prometheus-0.prometheus-operated does not resolve(?s:.*)"+drain+"(?s:.*)2 upgraded", "swap", "statefulset/prometheus", "proxy", "--image=localhost/haproxy:3.0")

	if _, failures := stopLoad(); failures > 0 {
		t.Errorf("%d queries failed", failures)
	}
	histories := stopWatch()
	for _, pod := range pods {
		f.expectSwapped(&pod, "localhost/haproxy:3.0")
		history := histories[pod.Name]
		t.Logf("pod %s was out of its Service for %v", pod.Name, history.unready)
		if !history.wasDrained {
			t.Errorf("pod %s was not drained", pod.Name)
		}
	}
}
