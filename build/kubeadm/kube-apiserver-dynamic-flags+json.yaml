# A kubeadm patch with the flags that an unpatched kube-apiserver would reject.
# These feature gates are merged with those in the cluster's configuration.
- op: add
  path: /spec/containers/0/command/-
  value: --feature-gates=DynamicContainers=true,DynamicNodeLocalEphemeralVolumes=false
