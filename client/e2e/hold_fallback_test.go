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
	"bytes"
	"encoding/json"
	"io"
	"net/http"
	"net/http/httputil"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"dynamic-containers/client/e2e/framework"
)

const holdWord = `"/dev/kubelet-hold"`

// replaceHoldWord replaces the first word of a held command, as a webhook could.
func replaceHoldWord(words string) framework.GatewayRule {
	return func(w http.ResponseWriter, r *http.Request, server *httputil.ReverseProxy) {
		if r.Method == http.MethodPatch {
			body, _ := io.ReadAll(r.Body)
			body = bytes.ReplaceAll(body, []byte(holdWord), []byte(words))
			r.Body, r.ContentLength = io.NopCloser(bytes.NewReader(body)), int64(len(body))
		}
		server.ServeHTTP(w, r)
	}
}

// rejectHoldWord answers as the API server does for a node without kubelet-hold.
func rejectHoldWord(w http.ResponseWriter, r *http.Request, server *httputil.ReverseProxy) {
	if r.Method == http.MethodPatch {
		body, _ := io.ReadAll(r.Body)
		if bytes.Contains(body, []byte(holdWord)) {
			w.Header().Set("Content-Type", "application/json")
			w.WriteHeader(http.StatusForbidden)
			_ = json.NewEncoder(w).Encode(metav1.Status{
				APIVersion: "v1", Kind: "Status", Status: metav1.StatusFailure, Code: http.StatusForbidden,
				Details: &metav1.StatusDetails{Causes: []metav1.StatusCause{{Type: "HeldCommandsUnavailable"}}},
			})
			return
		}
		r.Body = io.NopCloser(bytes.NewReader(body))
	}
	server.ServeHTTP(w, r)
}

func TestRunFallsBackToTheScript(t *testing.T) {
	t.Parallel()
	for name, rule := range map[string]framework.GatewayRule{
		"node lacks the program":     rejectHoldWord,
		"node does not know it":      replaceHoldWord(`"/dev/unknown"`),
		"webhook prepends a wrapper": replaceHoldWord(`"env",` + holdWord),
	} {
		t.Run(name, func(t *testing.T) {
			f, pod := startHeldPod(t)
			server := "--server=" + f.startGateway(rule)
			const script = "echo $0 >>/dev/shm/runs; printf a; printf b >&2; exit 3"
			f.expectRun(outcome{"a", "b", 3}, pod, server, imageFlag, "--volume=emptydir:/scratch", "--", "sh", "-c", script, "first")
			// The name stays available for the container that runs the command.
			f.expectRun(outcome{"a", "b", 3}, pod, server, "w", "--retain", imageFlag, "--", "sh", "-c", script, "second")
			f.kubectl("logs", pod.Name, "--container=w")
			f.expectRuns(pod, "first\nsecond\n")

			pause := []string{"run", pod.Name, server, "--image=" + framework.Pause}
			f.expectPlugin(125, "kubelet-hold.*no usable /bin/sh with env, mkfifo, rm, sed, sleep and tr.*--streams=logs", append(pause, "--", "/pause", "-v")...)
			f.expectPlugin(0, "(?s)^pause.c v.*using the container's logs", append(pause, "--streams=auto", "--", "/pause", "-v")...)
			f.expectContainers(pod, "main")
		})
	}
}

// The Go runtime rejects this value before kubelet-hold can hide the variable.
func TestRunSurvivesAVariableThatStopsTheProgram(t *testing.T) {
	f, pod := startHeldPod(t)
	f.expectRun(outcome{stdout: "much\n"}, pod, imageFlag, "--env=GOMEMLIMIT=much", "--", "sh", "-c", "echo $GOMEMLIMIT | tee -a /dev/shm/runs")
	f.expectRuns(pod, "much\n")
}
