# Tests for alerts.yaml, run by 'promtool test rules'. Each test mixes series that must trigger an
# alert with series that must not, and checks the complete set of firing alerts.
rule_files: [alerts.yaml]
evaluation_interval: 1m
tests:
- name: deferred and infeasible updates
  interval: 1m
  input_series:
  - {series: 'kubelet_pod_pending_resizes{instance="full", reason="deferred", priority_bucket="normal"}', values: '1x40'}
  - {series: 'kubelet_pod_pending_resizes{instance="full", reason="deferred", priority_bucket="high"}', values: '1x40'}
  - {series: 'kubelet_pod_pending_resizes{instance="briefly full", reason="deferred", priority_bucket="normal"}', values: '1x10 stale'}
  - {series: 'kubelet_pod_pending_resizes{instance="too small", reason="infeasible", priority_bucket="normal"}', values: '1x40'}
  promql_expr_test:
  - expr: &firing sum without (alertstate, severity) (ALERTS{alertstate="firing"})
    eval_time: 4m
  - expr: *firing
    eval_time: 14m
    exp_samples:
    - {labels: '{alertname="PodChangeInfeasible", instance="too small"}', value: 1}
  - expr: *firing
    eval_time: 15m
    exp_samples:
    - {labels: '{alertname="PodChangeDeferred", instance="full"}', value: 1}
    - {labels: '{alertname="PodChangeInfeasible", instance="too small"}', value: 1}

- name: start latency of added containers
  interval: 1m
  input_series:
  # One addition per minute, each taking 0.5 to 1 s. No recent image pull.
  - {series: 'kubelet_runtime_operations_total{instance="slow", operation_type="pull_image"}', values: '7x60'}
  - {series: 'kubelet_added_container_start_duration_seconds_bucket{instance="slow", le="0.5"}', values: '0x60'}
  - {series: 'kubelet_added_container_start_duration_seconds_bucket{instance="slow", le="1"}', values: '0+1x60'}
  - {series: 'kubelet_added_container_start_duration_seconds_bucket{instance="slow", le="+Inf"}', values: '0+1x60'}
  - {series: 'kubelet_added_container_start_duration_seconds_count{instance="slow"}', values: '0+1x60'}
  # Ten additions per minute, one of which takes 5 to 10 s.
  - {series: 'kubelet_added_container_start_duration_seconds_bucket{instance="sometimes slow", le="0.25"}', values: '0+9x60'}
  - {series: 'kubelet_added_container_start_duration_seconds_bucket{instance="sometimes slow", le="5"}', values: '0+9x60'}
  - {series: 'kubelet_added_container_start_duration_seconds_bucket{instance="sometimes slow", le="10"}', values: '0+10x60'}
  - {series: 'kubelet_added_container_start_duration_seconds_bucket{instance="sometimes slow", le="+Inf"}', values: '0+10x60'}
  - {series: 'kubelet_added_container_start_duration_seconds_count{instance="sometimes slow"}', values: '0+10x60'}
  # Like "slow", but the node pulls images.
  - {series: 'kubelet_added_container_start_duration_seconds_bucket{instance="pulls", le="0.5"}', values: '0x60'}
  - {series: 'kubelet_added_container_start_duration_seconds_bucket{instance="pulls", le="1"}', values: '0+1x60'}
  - {series: 'kubelet_added_container_start_duration_seconds_bucket{instance="pulls", le="+Inf"}', values: '0+1x60'}
  - {series: 'kubelet_added_container_start_duration_seconds_count{instance="pulls"}', values: '0+1x60'}
  - {series: 'kubelet_runtime_operations_total{instance="pulls", operation_type="pull_image"}', values: '0+1x60'}
  # Like "slow", but the node pulls its first image since the kubelet started.
  - {series: 'kubelet_added_container_start_duration_seconds_bucket{instance="pulls once", le="0.5"}', values: '0x60'}
  - {series: 'kubelet_added_container_start_duration_seconds_bucket{instance="pulls once", le="1"}', values: '0+1x60'}
  - {series: 'kubelet_added_container_start_duration_seconds_bucket{instance="pulls once", le="+Inf"}', values: '0+1x60'}
  - {series: 'kubelet_added_container_start_duration_seconds_count{instance="pulls once"}', values: '0+1x60'}
  - {series: 'kubelet_runtime_operations_total{instance="pulls once", operation_type="pull_image"}', values: '_x40 1x20'}
  # Like "slow", but with only ten additions in total.
  - {series: 'kubelet_added_container_start_duration_seconds_bucket{instance="idle", le="0.5"}', values: '0x60'}
  - {series: 'kubelet_added_container_start_duration_seconds_bucket{instance="idle", le="1"}', values: '0x40 1+1x9 10x10'}
  - {series: 'kubelet_added_container_start_duration_seconds_bucket{instance="idle", le="+Inf"}', values: '0x40 1+1x9 10x10'}
  - {series: 'kubelet_added_container_start_duration_seconds_count{instance="idle"}', values: '0x40 1+1x9 10x10'}
  # One addition per minute, each taking at most 0.25 s.
  - {series: 'kubelet_added_container_start_duration_seconds_bucket{instance="fast", le="0.25"}', values: '0+1x60'}
  - {series: 'kubelet_added_container_start_duration_seconds_bucket{instance="fast", le="+Inf"}', values: '0+1x60'}
  - {series: 'kubelet_added_container_start_duration_seconds_count{instance="fast"}', values: '0+1x60'}
  promql_expr_test:
  - expr: *firing
    eval_time: 60m
    exp_samples:
    - {labels: '{alertname="AddedContainersStartSlowly", instance="sometimes slow"}', value: 1}
    - {labels: '{alertname="AddedContainersStartSlowly", instance="slow"}', value: 1}

- name: containers that cannot be stopped
  interval: 1m
  input_series:
  - {series: 'kubelet_runtime_operations_errors_total{instance="stuck", operation_type="stop_container"}', values: '_x5 1+1x35'}
  - {series: 'kubelet_runtime_operations_errors_total{instance="one error", operation_type="stop_container"}', values: '1x10 2x30'}
  - {series: 'kubelet_runtime_operations_errors_total{instance="other errors", operation_type="exec_sync"}', values: '0+1x40'}
  promql_expr_test:
  - expr: *firing
    eval_time: 15m
  - expr: *firing
    eval_time: 25m
    exp_samples:
    - {labels: '{alertname="ContainersCannotBeStopped", instance="stuck", operation_type="stop_container"}', value: 1}

- name: removed containers that outlast their grace periods
  interval: 1m
  input_series:
  - {series: 'kubelet_overdue_container_removals_total{instance="one"}', values: '0x10 1x50'}
  - {series: 'kubelet_overdue_container_removals_total{instance="none"}', values: '3x60'}
  promql_expr_test:
  - expr: *firing
    eval_time: 9m
  - expr: *firing
    eval_time: 15m
    exp_samples:
    - {labels: '{alertname="ContainerRemovalOverdue", instance="one"}', value: 1}
  - expr: *firing
    eval_time: 50m

- name: denials by fail-closed admission
  interval: 1m
  input_series:
  # A first denial and a repeated denial trigger the alert. Old denials do not.
  - {series: 'apiserver_admission_equivalent_expansion_rejections_total{instance="a", kind="webhook", name="new", type="validate", operation="UPDATE", resource="pods/dynamic"}', values: '_x90 1x90'}
  - {series: 'apiserver_admission_equivalent_expansion_rejections_total{instance="b", kind="policy", name="again", type="validate", operation="UPDATE", resource="pods/dynamic"}', values: '1x90 2x90'}
  - {series: 'apiserver_admission_equivalent_expansion_rejections_total{instance="a", kind="policy", name="fixed", type="validate", operation="UPDATE", resource="pods/dynamic"}', values: '3x180'}
  - {series: 'apiserver_admission_equivalent_expansion_rejections_total{instance="scrape gap", kind="policy", name="also fixed", type="validate", operation="UPDATE", resource="pods/dynamic"}', values: '3x25 _x20 3x135'}
  promql_expr_test:
  - expr: *firing
    eval_time: 89m
  - expr: *firing
    eval_time: 95m
    exp_samples:
    - {labels: '{alertname="ContainerChangeDenied", kind="policy", name="again", operation="UPDATE", resource="pods/dynamic"}', value: 1}
    - {labels: '{alertname="ContainerChangeDenied", kind="webhook", name="new", operation="UPDATE", resource="pods/dynamic"}', value: 1}
  - expr: *firing
    eval_time: 170m

- name: allocation checkpoint failures
  interval: 1m
  input_series:
  - {series: 'kubelet_allocation_checkpoint_duration_seconds_count{instance="disk full", result="error"}', values: '_x30 1x30'}
  - {series: 'kubelet_allocation_checkpoint_duration_seconds_count{instance="disk full", result="success"}', values: '0+1x60'}
  - {series: 'kubelet_allocation_checkpoint_duration_seconds_count{instance="fixed", result="error"}', values: '4x60'}
  - {series: 'kubelet_allocation_checkpoint_duration_seconds_count{instance="scrape gap", result="error"}', values: '4x10 _x15 4x40'}
  - {series: 'kubelet_allocation_checkpoint_duration_seconds_count{instance="healthy", result="success"}', values: '0+1x60'}
  promql_expr_test:
  - expr: *firing
    eval_time: 29m
  - expr: *firing
    eval_time: 35m
    exp_samples:
    - {labels: '{alertname="AllocationCheckpointFailed", instance="disk full", result="error"}', value: 1}
  - expr: *firing
    eval_time: 55m

- name: new pods rejected for lack of capacity
  interval: 1m
  input_series:
  - {series: 'kubelet_admission_rejections_total{instance="full", reason="OutOfcpu"}', values: '_x30 1x30'}
  - {series: 'kubelet_admission_rejections_total{instance="full long ago", reason="OutOfmemory"}', values: '4x60'}
  - {series: 'kubelet_admission_rejections_total{instance="other reasons", reason="NodeAffinity"}', values: '0+1x60'}
  promql_expr_test:
  - expr: *firing
    eval_time: 29m
  - expr: *firing
    eval_time: 35m
    exp_samples:
    - {labels: '{alertname="PodsRejectedForCapacity", instance="full", reason="OutOfcpu"}', value: 1}
  - expr: *firing
    eval_time: 55m

- name: throttled kubelets
  interval: 1m
  input_series:
  - {series: 'kubelet_dynamic_pod_status_wait_duration_seconds_bucket{instance="throttled", le="0.25"}', values: '0+10x20'}
  - {series: 'kubelet_dynamic_pod_status_wait_duration_seconds_bucket{instance="throttled", le="1"}', values: '0+600x20'}
  - {series: 'kubelet_dynamic_pod_status_wait_duration_seconds_bucket{instance="throttled", le="+Inf"}', values: '0+600x20'}
  - {series: 'kubelet_dynamic_pod_status_wait_duration_seconds_bucket{instance="few-late", le="0.25"}', values: '0+500x20'}
  - {series: 'kubelet_dynamic_pod_status_wait_duration_seconds_bucket{instance="few-late", le="1"}', values: '0+600x20'}
  - {series: 'kubelet_dynamic_pod_status_wait_duration_seconds_bucket{instance="few-late", le="+Inf"}', values: '0+600x20'}
  - {series: 'kubelet_dynamic_pod_status_wait_duration_seconds_bucket{instance="burst", le="0.25"}', values: '0x20'}
  - {series: 'kubelet_dynamic_pod_status_wait_duration_seconds_bucket{instance="burst", le="1"}', values: '0x5 600x15'}
  - {series: 'kubelet_dynamic_pod_status_wait_duration_seconds_bucket{instance="burst", le="+Inf"}', values: '0x5 600x15'}
  - {series: 'kubelet_dynamic_pod_status_wait_duration_seconds_bucket{instance="idle", le="0.25"}', values: '0x20'}
  - {series: 'kubelet_dynamic_pod_status_wait_duration_seconds_bucket{instance="idle", le="1"}', values: '0x20'}
  - {series: 'kubelet_dynamic_pod_status_wait_duration_seconds_bucket{instance="idle", le="+Inf"}', values: '0x20'}
  promql_expr_test:
  - expr: *firing
    eval_time: 2m
  - expr: *firing
    eval_time: 7m
    exp_samples:
    - {labels: '{alertname="KubeletAPIRequestsThrottled", instance="throttled"}', value: 1}

- name: size of etcd
  interval: 1m
  input_series:
  - {series: 'etcd_mvcc_db_total_size_in_bytes{instance="filling"}', values: '0+10x10'}
  - {series: 'etcd_server_quota_backend_bytes{instance="filling"}', values: '100x10'}
  - {series: 'etcd_mvcc_db_total_size_in_bytes{instance="large"}', values: '0+10x10'}
  - {series: 'etcd_server_quota_backend_bytes{instance="large"}', values: '400x10'}
  promql_expr_test:
  - expr: *firing
    eval_time: 7m
  - expr: *firing
    eval_time: 8m
    exp_samples:
    - {labels: '{alertname="EtcdDatabaseFillingUp", instance="filling"}', value: 1}
