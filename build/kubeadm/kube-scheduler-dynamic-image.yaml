# A kubeadm patch that selects the patched image. Replace this file with each release.
spec:
  containers:
  - name: kube-scheduler
    image: localhost/kube-scheduler:TAG
