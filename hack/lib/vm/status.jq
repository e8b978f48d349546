# Merges the statuses of the control plane ($host_status) and the node ($vm_status), and adds the VM
# as the component "machine". If the VM is not running, $pid is null.
$vm_status + {
  up: $host_status.up,
  nodes: 1,
  kubeconfig: $host_status.kubeconfig,
  runtimeEndpoint: $runtime,
  nodeCommand: [$script, "exec"],
  components: ($host_status.components + $vm_status.components + [{
    name: "machine",
    state: (if $pid then "running" else "stopped" end),
    pid: $pid,
    log: $console
  }])
}
