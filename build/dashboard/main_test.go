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
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"
)

func TestRun(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		result := ""
		if query := r.FormValue("query"); strings.Contains(query, "rate(busy[1m])") {
			result = fmt.Sprintf(`{"metric": {"code": "200"}, "values": [[%d, "1"], [%d, "NaN"], [%[1]d, "2"]]}`, time.Now().Unix()-60, time.Now().Unix()-30)
		}
		fmt.Fprintf(w, `{"status": "success", "data": {"resultType": "matrix", "result": [%s]}}`, result) //nolint:errcheck
	}))
	defer server.Close()
	dashboard := `{"panels": [
		{"title": "Requests", "gridPos": {"x": 0, "y": 0, "w": 12, "h": 8}, "targets": [{"expr": "rate(busy[$__rate_interval])", "legendFormat": "code {{code}}"}]},
		{"title": "Errors", "gridPos": {"x": 12, "y": 0, "w": 12, "h": 8}, "targets": [{"expr": "idle"}]}]}`
	var svg strings.Builder
	if err := run(t.Context(), server.URL, time.Hour, strings.NewReader(dashboard), &svg); err != nil {
		t.Fatal(err)
	}
	for _, text := range []string{">Requests<", ">code 200<", ">Errors<"} {
		if !strings.Contains(svg.String(), text) {
			t.Errorf("the SVG does not contain %q", text)
		}
	}

	server.Close()
	if err := run(t.Context(), server.URL, time.Hour, strings.NewReader(dashboard), &svg); err == nil || !strings.Contains(err.Error(), `panel "Requests"`) {
		t.Errorf("got %v, want an error that names the panel", err)
	}
}
