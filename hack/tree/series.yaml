# The commits that 'make series' writes, in dependency order. Upstream bug fixes come first.
#
#   message   The commit message. The 'Why:' and 'KEP:' headers of its patches are appended.
#   files     Path prefixes of the commit's files in this repository. The longest match wins.
#   changes   Changes to split out of patches that belong to other commits. Each key is an
#             upstream file, and each value is a list of substrings that identify the changes.

- message: |
    kubelet: fix panic when a pod update drops containers

    If the manifest of a static pod sets a UID, changing the manifest updates the pod instead of
    replacing it. If the update drops a container or an init container, the sync loop panics.
  files:
  - pkg/kubelet/kubelet_resize_operations_test.go
  - staging/src/k8s.io/component-helpers/nodedeclaredfeatures/features/inplacepodresize/dropped_initcontainers_test.go
  - staging/src/k8s.io/component-helpers/nodedeclaredfeatures/features/inplacepodresize/nonsidecar_initcontainers_resize.go.patch
  changes:
    pkg/kubelet/kubelet.go:
    - newContainer == nil

- message: |
    kubelet: fix panic when resizing a pod that has no cgroup

    With --cgroups-per-qos=false, pods have no cgroup configuration and an in-place resize panics.
  files:
  - pkg/kubelet/kuberuntime/kuberuntime_pod_cgroup
  changes:
    pkg/kubelet/kuberuntime/kuberuntime_manager.go:
    - podCgroupConfig(pcm, pod, v1.ResourceMemory)
    - podCgroupConfig(pcm, pod, v1.ResourceCPU)

- message: |
    Add the dynamic containers API

    Add the DynamicContainers and DynamicNodeLocalEphemeralVolumes feature gates,
    status.volumeStatuses, and the generator tags for the pods/dynamic and pods/allocated
    subresources. The podcontainers and pods packages classify the containers of a pod as
    unallocated, allocated, terminating or removed, for all components to share.
  files:
  - pkg/apis/core/pod_subresources.go
  - pkg/apis/core/pods/
  - pkg/apis/core/types.go.patch
  - pkg/features/
  - staging/src/k8s.io/api/core/v1/types.go.patch
  - staging/src/k8s.io/component-helpers/nodedeclaredfeatures/
  - staging/src/k8s.io/component-helpers/podcontainers/
  - staging/src/k8s.io/component-helpers/resource/
  - test/compatibility_lifecycle/

- message: |
    Update generated code for the dynamic containers API
  files:
  - api/
  - pkg/apis/core/v1/
  - pkg/apis/core/zz_generated
  - pkg/generated/
  - staging/src/k8s.io/api/core/v1/
  - staging/src/k8s.io/api/testdata/
  - staging/src/k8s.io/client-go/

- message: |
    kube-apiserver: serve pods/dynamic and pods/allocated

    An update to pods/dynamic atomically adds and removes containers and volumes in a running pod.
    pods/allocated returns the spec that the kubelet has allocated. --disable-pod-subresources
    disables subresources regardless of feature gates.
  files:
  - cmd/kube-apiserver/
  - pkg/api/
  - pkg/apis/core/validation/
  - pkg/controlplane/
  - pkg/printers/
  - pkg/registry/
  - plugin/pkg/auth/authorizer/rbac/

- message: |
    apiserver: apply webhooks and policies to pods/dynamic

    An update to pods/dynamic would bypass a webhook or policy that matches pod creation but not
    the subresource. Also match the equivalent requests, and deny the update in that case. With
    --enable-create-equivalent-admission, send the equivalent requests instead.
  files:
  - pkg/kubeapiserver/
  - staging/src/k8s.io/apiserver/pkg/admission/

- message: |
    admission: apply pod creation checks to added containers
  files:
  - pkg/controller/resourcequota/
  - pkg/quota/
  - plugin/pkg/
  - staging/src/k8s.io/apiserver/pkg/admission/plugin/resourcequota/
  - staging/src/k8s.io/pod-security-admission/

- message: |
    kubelet: allocate container updates atomically

    Allocate and checkpoint the entire pod spec. PodStatus separates the runtime containers of
    removed containers from those of the allocated spec. The operations package tracks
    asynchronous work on behalf of a pod worker.
  files:
  - pkg/kubelet/allocation/
  - pkg/kubelet/cm/
  - pkg/kubelet/container/
  - pkg/kubelet/events/
  - pkg/kubelet/lifecycle/
  - pkg/kubelet/metrics/
  - pkg/kubelet/operations/

- message: |
    kubelet: sync pods with added and removed containers

    Each start, stop and deletion of a container is an operation of the pod worker. After a pod's
    first addition or removal, its sync no longer waits for these operations. A container starts
    only if the pod's total then fits its allocation. Removed containers are retained with their
    logs.
  files:
  - cmd/kubelet/
  - pkg/kubelet/
  - pkg/volume/
  changes:
    pkg/kubelet/container/helpers.go:
    - IsDynamicPod(types.UID) bool

- message: |
    kubelet: reduce the start latency of added containers

    No other commit depends on this optimization.
  files:
  - pkg/kubelet/config/
  - pkg/kubelet/kuberuntime/kuberuntime_container_statuses
  - pkg/kubelet/pleg/unchanged_containers
  - pkg/kubelet/pleg/generic
  - pkg/kubelet/pleg/relist_requests
  changes:
    pkg/kubelet/kuberuntime/kuberuntime_container.go:
    - m.containerStatuses(

- message: |
    controllers: ignore removed containers
  files:
  - pkg/controller/
  - pkg/scheduler/
  - staging/src/k8s.io/endpointslice/

- message: |
    kubectl: handle added and removed containers
  files:
  - staging/src/k8s.io/kubectl/

- message: |
    test: dynamic containers
  files:
  - test/
