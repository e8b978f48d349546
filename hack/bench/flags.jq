# Prints the flags of dynamic_perf, one per line. The input is the cluster's status.
"--kubeconfig=\(.kubeconfig)",
"--runtime-endpoint=\(.runtimeEndpoint)",
"--cgroup-parent=\(.cgroupRoot)/bench",
"--kubelet-dir=\(.kubeletDir)",
(.components[] | "--pid=\(.name)=\(.pid)")
