# Copyright The Kubernetes Authors.
#
# Licensed under the Apache License, Version 2.0 (the "License");
# you may not use this file except in compliance with the License.
# You may obtain a copy of the License at
#
#     http://www.apache.org/licenses/LICENSE-2.0
#
# Unless required by applicable law or agreed to in writing, software
# distributed under the License is distributed on an "AS IS" BASIS,
# WITHOUT WARRANTIES OR CONDITIONS OF ANY KIND, either express or implied.
# See the License for the specific language governing permissions and
# limitations under the License.

# Simulates the kubelet by reporting exactly the containers in the pod spec as running.
apiVersion: kwok.x-k8s.io/v1alpha1
kind: Stage
metadata:
  name: containers
spec:
  resourceRef:
    apiGroup: v1
    kind: Pod
  selector:
    matchExpressions:
    - key: '[.spec.containers[].name] == [.status.containerStatuses[]?.name]'
      operator: NotIn
      values: ["true"]
  next:
    statusTemplate: |
      {{ $started := .metadata.creationTimestamp }}
      phase: Running
      startTime: {{ $started | Quote }}
      conditions:
      {{ range $type := list "PodScheduled" "Initialized" "ContainersReady" "Ready" }}
      - {type: {{ $type }}, status: "True", lastTransitionTime: {{ $started | Quote }}}
      {{ end }}
      containerStatuses:
      {{ range .spec.containers }}
      - name: {{ .name }}
        image: {{ .image | Quote }}
        imageID: ""
        ready: true
        started: true
        restartCount: 0
        state: {running: {startedAt: {{ $started | Quote }}}}
      {{ end }}
---
# kwok renews node leases automatically, but only if the configuration has an entry for nodes.
apiVersion: kwok.x-k8s.io/v1alpha1
kind: Stage
metadata:
  name: heartbeat
spec:
  resourceRef:
    apiGroup: v1
    kind: Node
  delay:
    durationMilliseconds: 300000
    jitterDurationMilliseconds: 330000
  next:
    statusTemplate: |
      conditions:
      - {type: Ready, status: "True", lastHeartbeatTime: {{ Now | Quote }}}
