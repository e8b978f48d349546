# The status of a kind cluster. commands::status_json adds the components to this object.
#   $kubeconfig  the path of the kubeconfig file
#   $root        the host's path to the node's root filesystem
#   $workers     the number of worker nodes
{
  up: true,
  nodes: ([$workers, 1] | max),
  $kubeconfig,
  runtimeEndpoint: "unix://\($root)/run/containerd/containerd.sock",
  kubeletDir: "\($root)/var/lib/kubelet",
  podLogsDir: "\($root)/var/log/pods"
}
