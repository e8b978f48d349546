# Prometheus alerting rules for Dynamic Containers. To load them, see ../troubleshooting.md.
#
# An error counter has no series until the first error, so 'increase' misses that error. Several
# rules therefore use 'x unless x == last_over_time(x[1h] offset 1h)', which selects the series that
# appeared or changed within the offset. 'last_over_time' prevents a gap in scraping from making an
# old series look new.
groups:
- name: dynamic-containers
  rules:
  - alert: PodChangeDeferred
    expr: sum by (instance) (kubelet_pod_pending_resizes{reason="deferred"}) > 0
    for: 15m
    labels: {severity: warning}
    annotations:
      summary: Updates to {{ $value }} running pods are deferred on {{ $labels.instance }}
      runbook: docs/operations/troubleshooting.md#an-added-container-does-not-start

  - alert: PodChangeInfeasible
    expr: sum by (instance) (kubelet_pod_pending_resizes{reason="infeasible"}) > 0
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: Updates to {{ $value }} running pods are infeasible on {{ $labels.instance }}
      runbook: docs/operations/troubleshooting.md#an-added-container-does-not-start

  # The KEP's objectives are a median below 0.5 s and a 95th percentile below 5 s, excluding image
  # pulls. The metric includes pulls, so the rule ignores nodes that recently pulled an image. It
  # also ignores nodes with too few additions for a meaningful 95th percentile.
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
      summary: Added containers are starting slowly on {{ $labels.instance }}
      runbook: docs/operations/troubleshooting.md#added-containers-start-slowly

  - alert: ContainerRemovalOverdue
    expr: increase(kubelet_overdue_container_removals_total[30m]) > 0
    labels: {severity: warning}
    annotations:
      summary: The container runtime on {{ $labels.instance }} did not stop a removed container within its grace period
      runbook: docs/operations/troubleshooting.md#a-removed-container-keeps-running

  # Isolated errors are expected: the kubelet cancels a stop request to shorten the grace period.
  - alert: ContainersCannotBeStopped
    expr: increase(kubelet_runtime_operations_errors_total{operation_type="stop_container"}[10m]) > 0
    for: 15m
    labels: {severity: warning}
    annotations:
      summary: The container runtime on {{ $labels.instance }} is failing to stop containers
      runbook: docs/operations/troubleshooting.md#a-removed-container-keeps-running

  - alert: ContainerChangeDenied
    expr: |
      group by (kind, name, operation, resource) (
        apiserver_admission_equivalent_expansion_rejections_total
        unless
        apiserver_admission_equivalent_expansion_rejections_total == last_over_time(apiserver_admission_equivalent_expansion_rejections_total[1h] offset 1h)
      )
    labels: {severity: info}
    annotations:
      summary: Updates are denied because {{ $labels.kind }} {{ $labels.name }} does not match {{ $labels.operation }} of {{ $labels.resource }}
      runbook: docs/operations/troubleshooting.md#the-request-fails

  # An added container can consume capacity that the scheduler has just assigned to a new pod.
  - alert: PodsRejectedForCapacity
    expr: |
      kubelet_admission_rejections_total{reason=~"OutOfcpu|OutOfmemory"}
      unless
      kubelet_admission_rejections_total == last_over_time(kubelet_admission_rejections_total[1h] offset 15m)
    labels: {severity: warning}
    annotations:
      summary: The kubelet on {{ $labels.instance }} rejected new pods for lack of capacity ({{ $labels.reason }})
      runbook: docs/operations/troubleshooting.md#new-pods-fail-with-outofcpu

  - alert: AllocationCheckpointFailed
    expr: |
      kubelet_allocation_checkpoint_duration_seconds_count{result="error"}
      unless
      kubelet_allocation_checkpoint_duration_seconds_count == last_over_time(kubelet_allocation_checkpoint_duration_seconds_count[1h] offset 15m)
    labels: {severity: warning}
    annotations:
      summary: The kubelet on {{ $labels.instance }} cannot checkpoint pod allocations
      runbook: docs/operations/troubleshooting.md#the-kubelet-cannot-checkpoint-allocations

  # The threshold is half of the time that a start may take in AddedContainersStartSlowly.
  - alert: KubeletAPIRequestsThrottled
    expr: |
      histogram_quantile(0.5, sum by (instance, le) (rate(kubelet_dynamic_pod_status_wait_duration_seconds_bucket[2m]))) > 0.25
    for: 3m
    labels: {severity: warning}
    annotations:
      summary: The kubelet on {{ $labels.instance }} delays the statuses of dynamically updated pods by {{ $value | humanizeDuration }}
      runbook: docs/operations/troubleshooting.md#statuses-are-late

  # High churn can fill the rest within seconds, so the rule has no delay.
  - alert: EtcdDatabaseFillingUp
    expr: etcd_mvcc_db_total_size_in_bytes / etcd_server_quota_backend_bytes > 0.7
    labels: {severity: critical}
    annotations:
      summary: etcd on {{ $labels.instance }} has used {{ $value | humanizePercentage }} of its quota, and rejects all writes once it is full
      runbook: docs/operations/troubleshooting.md#etcd-is-full
