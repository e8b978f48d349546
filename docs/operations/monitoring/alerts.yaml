# Alerts for clusters with Dynamic Containers, as a rule file of Prometheus. ../monitoring.md says how to load it.
#
# A counter of errors has no series before the first one, so that 'increase' does not see that.
# 'x unless x == last_over_time(x[1h] offset 1h)' does: it is what has changed in the last hour, or is new. A target that could
# not be scraped an hour ago is not new.
groups:
- name: dynamic-containers
  rules:
  - alert: PodChangeDeferred
    expr: sum by (instance) (kubelet_pod_pending_resizes{reason="deferred"}) > 0
    for: 15m
    labels: {severity: warning}
    annotations:
      summary: Changes of {{ $value }} running pods wait on {{ $labels.instance }}
      runbook: docs/operations/troubleshooting.md#the-container-does-not-start

  - alert: PodChangeInfeasible
    expr: sum by (instance) (kubelet_pod_pending_resizes{reason="infeasible"}) > 0
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: Changes of {{ $value }} running pods can never be made on {{ $labels.instance }}
      runbook: docs/operations/troubleshooting.md#the-container-does-not-start

  # The KEP's objectives: a median below 0.5 s and a 95th percentile below 5 s, without pulls of images. The metric includes
  # these, so nodes that have pulled one are left out; and so are nodes with too few additions for a 95th percentile.
  - alert: AddedContainersStartSlowly
    expr: |
      (
        histogram_quantile(0.5, increase(kubelet_added_container_start_duration_seconds_bucket[30m])) > 0.5
        or
        histogram_quantile(0.95, increase(kubelet_added_container_start_duration_seconds_bucket[30m])) > 5
      )
      and increase(kubelet_added_container_start_duration_seconds_count[30m]) >= 20
      unless on (instance) (
        kubelet_runtime_operations_total{operation_type="pull_image"}
        unless
        kubelet_runtime_operations_total == last_over_time(kubelet_runtime_operations_total[1h] offset 30m)
      )
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: Containers that are added to running pods start slowly on {{ $labels.instance }}
      runbook: docs/operations/troubleshooting.md#added-containers-start-slowly

  - alert: RemovedContainerGoesOn
    expr: increase(kubelet_overdue_container_removals_total[30m]) > 0
    labels: {severity: warning}
    annotations:
      summary: The container runtime of {{ $labels.instance }} has not stopped a removed container in time
      runbook: docs/operations/troubleshooting.md#a-removed-container-goes-on

  # A single error is nothing: the kubelet gives up a stop when it has to stop the container sooner.
  - alert: ContainersCannotBeStopped
    expr: increase(kubelet_runtime_operations_errors_total{operation_type="stop_container"}[10m]) > 0
    for: 15m
    labels: {severity: warning}
    annotations:
      summary: The container runtime of {{ $labels.instance }} fails to stop containers
      runbook: docs/operations/troubleshooting.md#a-removed-container-goes-on

  - alert: ContainerChangeRefused
    expr: |
      group by (kind, name, operation, resource) (
        apiserver_admission_equivalent_expansion_rejections_total
        unless
        apiserver_admission_equivalent_expansion_rejections_total == last_over_time(apiserver_admission_equivalent_expansion_rejections_total[1h] offset 1h)
      )
    labels: {severity: info}
    annotations:
      summary: Changes of containers are refused because the {{ $labels.kind }} {{ $labels.name }} does not see {{ $labels.operation }} of {{ $labels.resource }}
      runbook: docs/operations/troubleshooting.md#the-request-is-refused

  # A container that was added meanwhile may have taken the room that the scheduler had given to a pod.
  - alert: PodsRefusedForRoom
    expr: |
      kubelet_admission_rejections_total{reason=~"OutOfcpu|OutOfmemory"}
      unless
      kubelet_admission_rejections_total == last_over_time(kubelet_admission_rejections_total[1h] offset 15m)
    labels: {severity: warning}
    annotations:
      summary: New pods have failed on {{ $labels.instance }}, which had no room for them ({{ $labels.reason }})
      runbook: docs/operations/troubleshooting.md#new-pods-fail-with-outofcpu

  - alert: AllocationNotSaved
    expr: |
      kubelet_allocation_checkpoint_duration_seconds_count{result="error"}
      unless
      kubelet_allocation_checkpoint_duration_seconds_count == last_over_time(kubelet_allocation_checkpoint_duration_seconds_count[1h] offset 15m)
    labels: {severity: warning}
    annotations:
      summary: The kubelet of {{ $labels.instance }} cannot write down what is allocated to pods
      runbook: docs/operations/troubleshooting.md#the-node-cannot-save-changes
