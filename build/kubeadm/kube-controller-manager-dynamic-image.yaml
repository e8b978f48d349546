# A kubeadm patch that selects the patched image. Replace this file with each release.
spec:
  containers:
  - name: kube-controller-manager
    image: localhost/kube-controller-manager:TAG
