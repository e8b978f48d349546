# A kubeadm patch that selects the patched image. Replace this file with each release.
spec:
  containers:
  - name: kube-apiserver
    image: localhost/kube-apiserver:TAG
