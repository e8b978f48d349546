# The commits that 'make series' writes, in dependency order. The fixes of upstream bugs come first,
# unless they need a feature gate, or are part of the code that the feature replaces.
#
#   message   The commit message. The 'Why:' and 'KEP:' headers of its patches are appended. Its
#             last line says whether the commit is a candidate for upstream, or is carried here.
#             Kubernetes 1.38 has its own alpha, so only what that lacks is a candidate. A
#             candidate can depend on carried commits, and then needs a port to upstream's code.
#   files     Path prefixes of the commit's files in this repository. The longest match wins.
#   changes   Changes to split out of patches that belong to other commits. Each key is an
#             upstream file, and each value is a list of substrings that identify the changes.
#   backport  For a security fix that upstream has released: its CVE, and that release.
#             'make verify-all' counts the advisory as fixed. A rebase onto that release or a later
#             one fails until you have dropped the commit.
#
# Keep each commit to one concept, and below about 1,500 lines of code or 2,500 lines with tests.
# A new file joins the commit that lists its directory. If the file belongs to another concept, or
# if 'make verify-series' fails, list the file in another commit.

- message: |
    client-go: do not change a JSONPath while evaluating it

    A range replaced the nodes of the parsed template, and kept its state in the JSONPath. All
    requests for a custom resource share the template of a printer column, so they raced in the API
    server. Only the first evaluation of such a template was correct.

    This fix for CVE-2026-124275 was written from a description of the behavior.

    Upstream: fixed in v1.37.4
  backport: {advisory: CVE-2026-124275, release: v1.37.4}
  files:
  - staging/src/k8s.io/client-go/util/jsonpath/
  - test/integration/backports/

- message: |
    garbage collector: do not request paths that an owner reference chooses

    The name of an owner is not validated, and the metadata client joined it to the path. A user
    could thus direct the garbage collector to a proxy subresource, and from there, with a redirect,
    obtain its token. Validate path segments as the dynamic client does, and follow no redirect.

    This fix for CVE-2026-126533 was written from a description of the behavior.

    Upstream: fixed in v1.37.4
  backport: {advisory: CVE-2026-126533, release: v1.37.4}
  files:
  - cmd/kube-controller-manager/app/core.go.patch
  - pkg/controller/garbagecollector/metadata_client
  - staging/src/k8s.io/client-go/metadata/
  - test/integration/backports/owner_references_test.go

- message: |
    kubelet: fix panic when a pod update drops containers

    If the manifest of a static pod sets a UID, changing the manifest updates the pod instead of
    replacing it. If the update drops a container or an init container, the sync loop panics.

    recordContainerResizeOperations looks up each old container in the new spec without a nil check.
    That panic hides a second one: InferForUpdate indexes the new init containers with the indexes
    of the old ones. Kubernetes v1.38.0-rc.0 does not have the bug. No upstream report was found.

    To reproduce it, run these commands as root in the overlay repository, and export KUBECONFIG as
    the first one instructs:

        GO_OUT=/path/to/unpatched/binaries FEATURE_GATES=AllAlpha=false \
          hack/local-up-cluster.sh up

        dir=_output/cluster/static-pods
        manifest() {
          jq -n '{apiVersion: "v1", kind: "Pod", metadata: {name: "drop", uid: "drop"},
            spec: {terminationGracePeriodSeconds: 1, containers: [$ARGS.positional[] | {name: .,
              image: "registry.k8s.io/e2e-test-images/busybox:1.37.0-2", command: ["sleep", "600"]}]}}' \
            --args "$@" >$dir/.tmp && mv $dir/.tmp $dir/drop.json
        }
        manifest a b
        kubectl wait pod/drop-127.0.0.1 --for=create --timeout=25s
        kubectl wait pod/drop-127.0.0.1 --for=condition=Ready --timeout=20s
        manifest a
        sleep 5
        grep -E '^panic|recordContainerResizeOperations' _output/cluster/logs/kubelet.log

        # Clean up.
        rm $dir/drop.json
        hack/local-up-cluster.sh restart kubelet

    If the bug is present, grep prints the panic and its stack frame.

    Upstream: carried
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

    podContainerManagerNoop.GetPodCgroupConfig returns nil without an error, and doPodResizeAction
    dereferences it. Kubernetes v1.38.0-rc.0 has the bug too. See
    https://github.com/kubernetes/kubernetes/issues/137993 and the proposed fix,
    https://github.com/kubernetes/kubernetes/pull/137999.

    To reproduce it, start an unpatched cluster as the first commit describes, and run:

        KUBELET_FLAGS='--cgroups-per-qos=false --enforce-node-allocatable=' \
          hack/local-up-cluster.sh restart kubelet
        kubectl apply -f - <<END
        apiVersion: v1
        kind: Pod
        metadata: {name: resize}
        spec:
          terminationGracePeriodSeconds: 1
          containers:
          - name: a
            image: registry.k8s.io/e2e-test-images/busybox:1.37.0-2
            command: [sleep, "600"]
            resources: {requests: {cpu: 100m}}
        END
        kubectl wait pod/resize --for=condition=Ready --timeout=30s
        kubectl patch pod resize --subresource=resize \
          -p '{"spec": {"containers": [{"name": "a", "resources": {"requests": {"cpu": "200m"}}}]}}'
        sleep 5
        grep -E 'Observed a panic|\.doPodResizeAction\(' _output/cluster/logs/kubelet.log

        # Clean up.
        kubectl delete pod resize --force
        hack/local-up-cluster.sh restart kubelet

    If the bug is present, grep prints the panic and its stack frame.

    Upstream: candidate
  files:
  - pkg/kubelet/kuberuntime/kuberuntime_pod_cgroup
  changes:
    pkg/kubelet/kuberuntime/kuberuntime_manager.go:
    - podCgroupConfig(pcm, pod, v1.ResourceMemory)
    - podCgroupConfig(pcm, pod, v1.ResourceCPU)

- message: |
    kubelet: fix a data race in the status of an evicted pod

    The status manager updates the condition DisruptionTarget in its cache without holding its lock.

    mergePodStatus now updates a copy. The API server gets the same status, but the kubelet's
    endpoint /pods retains the earlier transition time. To reproduce it, run
    TestMergePodStatusDoesNotModifyCachedStatus without the fix. See
    https://github.com/kubernetes/kubernetes/issues/137933.

    Upstream: candidate
  files:
  - pkg/kubelet/status/merge_pod_status
  changes:
    pkg/kubelet/status/status_manager.go:
    - newPodStatus = *newPodStatus.DeepCopy()

- message: |
    kubelet: register the volume manager's metrics before they are used

    The reconciler counts reconstructed volumes while the registration still writes that counter.

    The race detector reports a read in reconstructVolume after the kubelet restarts on a node that
    has volumes. To reproduce it, run 'make test-race WHAT=e2e' without the fix. No upstream report
    was found.

    Upstream: candidate
  changes:
    pkg/kubelet/volumemanager/volume_manager.go:
    - metrics.Register(

- message: |
    quota: do not reverse a denial after a conflict on another quota

    The retry evaluates the whole batch against only the quotas whose writes have failed, and so
    admits the requests that another quota has denied. Retry only the undecided requests.

    The bug is in checkQuotas, and affects every kind of object in a namespace with several quotas.
    To reproduce it, run TestConflictDoesNotReverseDenial without the fix. See
    https://github.com/kubernetes/kubernetes/issues/141904.

    Upstream: candidate
  files:
  - staging/src/k8s.io/apiserver/pkg/admission/plugin/resourcequota/conflicts
  changes:
    staging/src/k8s.io/apiserver/pkg/admission/plugin/resourcequota/controller.go:
    - undecided(admissionAttributes)

- message: |
    kubelet: fix a flake in TestWaitForAllPodsUnmount

    The test reports each volume as in use from its own goroutine, but each report replaces the
    previous one.

    Report all volumes together. The flake was not reproduced. See
    https://github.com/kubernetes/kubernetes/issues/136255 and the proposed fix,
    https://github.com/kubernetes/kubernetes/pull/139902.

    Upstream: candidate
  files:
  - pkg/kubelet/volumemanager/volume_manager_test.go.patch

- message: |
    e2e: fix flakes in the pod resize specs

    The specs race with the Priority admission plugin, remove an extended resource that parallel
    specs use, and count the terminating pods of earlier specs.

    pod-resize-retry-deferred-test-2 creates a pod immediately after its PriorityClass, which the
    plugin's cache might not have yet. In such a loop on a busy host, an unpatched API server
    rejected 85 of 1,000 pods. Wait until a dry run succeeds.

    Each spec of doGuaranteedPodResizeTests adds the same extended resource to every node, and
    removes it afterward, so 'ginkgo -p' can fail them. Leave the resource in place. That flake was
    not reproduced, but a review comment on https://github.com/kubernetes/kubernetes/pull/128719
    anticipates it. Neither flake has an upstream report that we found.

    Upstream: candidate
  files:
  - test/e2e/common/
  - test/e2e/node/pod_resize
  - test/e2e/node/terminating_namespaces

# API

- message: |
    Add the dynamic containers API

    A container starts faster in a running pod than in a new pod. Add the DynamicContainers and
    DynamicNodeLocalEphemeralVolumes feature gates, status.volumeStatuses, and the generator tags
    for the pods/dynamic and pods/allocated subresources.

    Upstream: carried
  files:
  - pkg/api/
  - pkg/apis/core/pod_subresources.go
  - pkg/apis/core/types.go.patch
  - pkg/features/
  - staging/src/k8s.io/api/core/v1/types.go.patch
  - test/compatibility_lifecycle/

- message: |
    Update generated code for the dynamic containers API

    Only the test of the typed client is handwritten.

    Upstream: carried
  files:
  - api/
  - pkg/apis/core/v1/
  - pkg/apis/core/zz_generated
  - pkg/generated/
  - staging/src/k8s.io/api/
  - staging/src/k8s.io/client-go/

- message: |
    component-helpers: classify the containers of a pod

    The spec and the status of a pod can now list different containers. All components must agree on
    whether a container is unallocated, allocated, terminating or removed, and on what an update
    changes. The pods package has the equivalents for internal types.

    Upstream: carried
  files:
  - pkg/apis/core/pods/
  - staging/src/k8s.io/component-helpers/podcontainers/

- message: |
    component-helpers: count added and removed containers

    A removed container uses its resources until it terminates, so the scheduler must not assign
    them to another pod. An added container counts even if pod-level resources omit its request.

    Upstream: carried
  files:
  - pkg/scheduler/
  - staging/src/k8s.io/component-helpers/resource/

- message: |
    component-helpers: declare node features for dynamic containers

    An older kubelet cannot add or remove containers and volumes, so the API server must know which
    nodes can. An added container can also require a node feature that its pod did not.

    Upstream: carried
  files:
  - staging/src/k8s.io/component-helpers/

# kube-apiserver. Admission comes before the endpoint, so that no commit serves it unchecked.

- message: |
    validation: validate additions and removals in a running pod

    An update to pods/dynamic can add and remove regular containers and node-local ephemeral
    volumes, but most of the spec stays immutable. The other endpoints must accept a pod whose
    status lists removed containers. The next commit has the remaining test cases.

    Upstream: carried
  files:
  - pkg/apis/core/validation/dynamic.go
  - pkg/apis/core/validation/dynamic_added.go
  - pkg/apis/core/validation/dynamic_builders_test.go
  - pkg/apis/core/validation/dynamic_errors.go
  - pkg/apis/core/validation/dynamic_existing.go
  - pkg/apis/core/validation/dynamic_names.go
  - pkg/apis/core/validation/dynamic_other_endpoints.go
  - pkg/apis/core/validation/dynamic_other_endpoints_test.go
  - pkg/apis/core/validation/dynamic_pod_fields.go
  - pkg/apis/core/validation/dynamic_pod_state.go
  - pkg/apis/core/validation/dynamic_removed.go
  - pkg/apis/core/validation/dynamic_resources.go
  - pkg/apis/core/validation/dynamic_status.go
  - pkg/apis/core/validation/dynamic_status_test.go
  - pkg/apis/core/validation/dynamic_test.go
  - pkg/apis/core/validation/dynamic_volumes.go
  - pkg/apis/core/validation/validation.go.patch

- message: |
    validation: test each rule for updates to pods/dynamic

    Cover added, removed and existing containers, names, resources, volumes and the state of the
    pod. A fuzz test covers combinations that the tables miss.

    Upstream: carried
  files:
  - pkg/apis/core/

- message: |
    registry: add the update strategy for pods/dynamic

    The strategy limits the size of a pod, so that the kubelet can always write its status.

    The kubelet may have started a container without having reported it. If an update removes such a
    container, keep the container, its resources and its volumes in the status until the kubelet has
    seen the update. Serve logs, exec and attach for removed containers.

    Upstream: carried
  files:
  - pkg/registry/core/pod/

- message: |
    admission: apply pod creation checks to added containers

    Most built-in plugins ignore subresources. An update to pods/dynamic would otherwise bypass
    LimitRanges, image policies, toleration restrictions and the checks against the pod's node.

    Upstream: carried
  files:
  - pkg/kubeapiserver/admission/podadmission/
  - plugin/pkg/admission/

- message: |
    admission: check the privileges of added containers and volumes

    An addition must not obtain privileges or credentials that a new pod could not. Evaluate Pod
    Security, enforce mountable secrets, and authorize added tokens and certificates.

    Upstream: carried
  files:
  - plugin/pkg/admission/serviceaccount/
  - staging/src/k8s.io/pod-security-admission/

- message: |
    quota: charge for added and terminating containers

    A pod must be charged for all resources that it can use. For a pod with the condition
    DynamicallyUpdated, charge the growth of the spec at admission, and release the charge of a
    removed container only after that container terminates. Refund an update that is rejected.

    Upstream: carried
  files:
  - pkg/quota/
  - staging/src/k8s.io/apiserver/pkg/admission/plugin/resourcequota/

- message: |
    apiserver: add fail-closed admission for equivalent requests

    An update to pods/dynamic would bypass a webhook or policy that matches pod creation but not the
    subresource. Let a server declare equivalent requests, and deny a request if a webhook or policy
    matches only an equivalent one.

    Upstream: candidate
  files:
  - staging/src/k8s.io/apiserver/

- message: |
    kube-apiserver: add create-equivalent admission

    Fail-closed admission requires a change to every webhook and policy for pods. As an alternative,
    send them the requests that they already match: an update of the pod, a resize, and the creation
    of the resulting pod.

    Upstream: carried
  files:
  - pkg/kubeapiserver/admission/createequivalent/
  - pkg/registry/core/pod/admission_state
  - staging/src/k8s.io/apiserver/pkg/admission/derived
  - staging/src/k8s.io/apiserver/pkg/admission/plugin/policy/mutating/dispatcher
  - staging/src/k8s.io/apiserver/pkg/admission/plugin/webhook/mutating/
  - staging/src/k8s.io/apiserver/pkg/admission/plugin/webhook/request/

- message: |
    kube-apiserver: apply webhooks and policies to pods/dynamic

    Use fail-closed admission unless --enable-create-equivalent-admission is set. Tests check that
    no built-in plugin overlooks the subresource, and that a large update does not cost
    disproportionately more than other requests.

    Upstream: carried
  files:
  - pkg/kubeapiserver/

- message: |
    auth: authorize access for dynamic containers

    A node needs the objects that an added container references, and those of a removed container
    until it terminates. The view role can read pods/allocated. The edit and admin roles do not
    grant pods/dynamic.

    Upstream: carried
  files:
  - plugin/

- message: |
    registry: add storage for pods/allocated

    The spec of a pod can be ahead of what its node has admitted. pods/allocated reads the allocated
    spec from the kubelet, and never falls back to the desired spec.

    Upstream: candidate
  files:
  - pkg/printers/internalversion/allocated_pods
  - pkg/registry/core/pod/rest/

- message: |
    kube-apiserver: serve pods/dynamic and pods/allocated

    An update to pods/dynamic atomically adds and removes containers and volumes in a running pod.
    These updates share a queue with the statuses of a dynamically updated pod, so that they do not
    race.
    --disable-pod-subresources disables subresources regardless of feature gates.

    Upstream: carried
  files:
  - cmd/kube-apiserver/
  - pkg/controlplane/
  - pkg/registry/
  - pkg/registry/core/pod/storage/
  - staging/src/k8s.io/apiserver/pkg/storage/

# kubelet. The components come first, and then the sync that uses them.

- message: |
    kubelet: add a tracker for asynchronous operations

    A pod worker must not wait for one container's image pull or grace period before it handles the
    next container. The tracker runs such work in the background, and reports it as in progress
    until the worker has observed its effects. The limiter bounds its concurrency.

    Upstream: carried
  files:
  - pkg/kubelet/operations/

- message: |
    kubelet: add metrics and events for dynamic containers

    Operators need to see slow additions, overdue removals and sync errors. Later commits record
    these metrics.

    Upstream: carried
  files:
  - pkg/kubelet/container/sync_result_errors
  - pkg/kubelet/events/
  - pkg/kubelet/metrics/

- message: |
    kubelet: represent removed containers in the runtime status

    A runtime container can outlive its entry in the spec, and a new container can reuse its name.
    Identify a container by name and generation, and separate the runtime containers of removed
    containers from those of the allocated spec.

    For temporary containers, add a tracker of attach requests, and a null device for their logs.

    Upstream: carried
  files:
  - pkg/kubelet/attachments/
  - pkg/kubelet/container/
  - pkg/kubelet/logs/

- message: |
    kubelet: checkpoint the allocated spec of each pod

    After a restart, the kubelet must distinguish the containers that it has admitted from a pending
    update. Keep writing the shared checkpoint, so that a kubelet without this feature can still
    read the allocated resources.

    Upstream: carried
  files:
  - pkg/kubelet/allocation/state/

- message: |
    kubelet: admit containers that are added to a running pod

    The admission handlers and the CPU and memory managers assume that a pod's containers are all
    admitted together. Check added containers, ignore failures that the update did not cause, and do
    not reuse the resources of init containers twice.

    Upstream: carried
  files:
  - pkg/kubelet/cm/admission/
  - pkg/kubelet/cm/cpumanager/
  - pkg/kubelet/cm/memorymanager/
  - pkg/kubelet/lifecycle/

- message: |
    kubelet: allocate container updates atomically

    A partial update could run a combination of containers that the user never requested. As for a
    resize, allocate the entire update, defer it, or report it as infeasible.

    Upstream: carried
  files:
  - pkg/kubelet/allocation/

- message: |
    kubelet: share and limit the image pulls of a pod

    Added containers start concurrently. Their pod must neither pull one image many times nor fill
    the node's pull queue. A pull that a removal cancels is not a failure. Added containers have their
    own pull backoff, and wait for registryPullQPS instead of failing.

    Upstream: carried
  files:
  - pkg/kubelet/images/

- message: |
    volume: keep additions from disturbing mounted volumes

    An added container can mount a volume that other containers are reading. Its mount points, its
    user and a failed refresh must not change what those containers read.

    Upstream: carried
  files:
  - pkg/volume/

- message: |
    kubelet: mount and unmount volumes in a running pod

    Let a container start wait for only its own volumes, so that a failed mount does not block the
    pod. Keep a removed volume mounted while a terminating container uses it, also across a kubelet
    restart.

    After a pod's first addition or removal, this also fixes an upstream bug
    (TestVolumesAreRefreshedBeforeStart). If a ConfigMap changes shortly before a container with a
    subPath mount starts, the container can fail with StartError. SyncPod does not wait for the
    remount that it requests, and AtomicWriter.Write deletes the file that the subPath was just
    bound to. Kubernetes v1.38.0-rc.0 has the bug too. See
    https://github.com/kubernetes/kubernetes/issues/127602.

    To reproduce it, start an unpatched cluster as the first commit describes, and run:

        kubectl create configmap subpath --from-literal=key=old
        jq -n '"registry.k8s.io/e2e-test-images/busybox:1.37.0-2" as $image | range(10) |
          {apiVersion: "v1", kind: "Pod", metadata: {name: "subpath-\(.)", labels: {bug: "subpath"}},
            spec: {restartPolicy: "Never", volumes: [{name: "v", configMap: {name: "subpath"}}],
              initContainers: [{name: "init", image: $image, command: ["sleep", "20"]}],
              containers: [{name: "a", image: $image, command: ["true"],
                volumeMounts: [{name: "v", mountPath: "/key", subPath: "key"}]}]}}' | kubectl create -f -
        sleep 15
        kubectl patch configmap subpath -p '{"data": {"key": "new"}}'
        sleep 20
        kubectl get pods -l bug=subpath

        # Clean up.
        kubectl delete pods -l bug=subpath --wait=false
        kubectl delete configmap subpath

    If the bug occurs, some Pods have the status StartError. The bug is a race, so you might have to
    repeat the steps.

    Upstream: carried
  files:
  - pkg/kubelet/podcertificate/
  - pkg/kubelet/volumemanager/

- message: |
    kubelet: handle added and removed containers in the status manager

    Unallocated, removed and exempt containers must not affect pod readiness, and a pod must not
    succeed if one of its containers never ran. Briefly delay a status that only reports the
    beginning of a start or a stop, because the next status usually replaces it.

    Upstream: carried
  files:
  - pkg/kubelet/status/
  - pkg/util/pod/

- message: |
    kubelet: probe added containers and stop probing removed ones

    Probe workers used to last as long as their pod. A container that reuses a name must not inherit
    the workers or the results of its predecessor.

    Upstream: carried
  files:
  - pkg/kubelet/prober/

- message: |
    kubelet: let selected pods relist on demand

    A pod worker needs a new runtime status after each start, stop and exit. Add a pod cache and an
    evented PLEG that request a relist, so that the worker does not wait for the periodic one.

    Upstream: carried
  files:
  - pkg/kubelet/container/cache_on_demand
  - pkg/kubelet/pleg/evented

- message: |
    kubelet: track container operations in the pod worker

    A sync needs a consistent view of the allocated spec, the operations in progress and the runtime
    status. The pod worker now provides that view.

    Also add the steps that use the view to collect results, prepare volumes and clean up after
    removed containers. Later commits call these steps. Let users attach to a terminating container.

    Upstream: carried
  files:
  - pkg/kubelet/container/testing/
  - pkg/kubelet/kubelet_allocated.go
  - pkg/kubelet/kubelet_container_volumes.go
  - pkg/kubelet/kubelet_dynamic_helpers_test.go
  - pkg/kubelet/kubelet_dynamic_sync.go
  - pkg/kubelet/kubelet_dynamic_termination.go
  - pkg/kubelet/kubelet_relists.go
  - pkg/kubelet/kubelet_removed_containers
  - pkg/kubelet/kubelet_resize_conditions.go
  - pkg/kubelet/kubelet_temporary_containers.go
  - pkg/kubelet/pod_workers
  changes:
    pkg/kubelet/container/helpers.go:
    - IsDynamicPod(types.UID) bool
    pkg/kubelet/kubelet.go:
    - dynamicRuntime kubecontainer.DynamicRuntime
    - pkg/kubelet/attachments
    pkg/kubelet/kubelet_pods.go:
    - kl.getAttachOfRemovedContainer(

- message: |
    kubelet-hold: hold a command until its client has attached

    The runtime attaches only to a running container, and replays no output. Add a static binary
    that waits for the client in any image, starts the command, and exits after its output has left.

    Upstream: carried
  files:
  - cmd/kubelet-hold/
  - hack/lib/golang.sh.patch

- message: |
    kubelet: copy kubelet-hold into the directory of a pod

    The runtime relabels the source of a mount, so pods cannot share the installed file. A later
    commit mounts the copy in added containers whose command begins with /dev/kubelet-hold.

    Upstream: carried
  files:
  - pkg/kubelet/hold/

- message: |
    kuberuntime: account for the resources that containers hold

    A removed container holds its resources until it stops, and a pod must never run more than it
    was admitted for. Compute which starts and resizes fit the allocation, and size the pod cgroup
    for the larger of the allocated and the held resources. The next commit uses both, and the
    manager's other new fields.

    Upstream: carried
  files:
  - pkg/kubelet/cm/
  - pkg/kubelet/kuberuntime/kuberuntime_dynamic_cgroup
  - pkg/kubelet/kuberuntime/kuberuntime_held_resources
  - pkg/kubelet/kuberuntime/kuberuntime_resource_values
  - pkg/kubelet/kuberuntime/kuberuntime_resource_waits
  changes:
    pkg/kubelet/kuberuntime/kuberuntime_container.go:
    - lacksSandboxResize
    pkg/kubelet/kuberuntime/kuberuntime_manager.go:
    - '"sync"'
    - singleflight
    - pkg/kubelet/operations

- message: |
    kuberuntime: run container starts, stops and deletions as operations

    Containers must not wait for each other's image pulls, hooks or grace periods. After a pod's
    first addition or removal, its sync no longer waits for its operations. Stops are checkpointed,
    so that a kubelet restart does not extend a grace period.

    For every pod, this also fixes an upstream bug (TestKillPodStopsEveryContainer). If a static pod
    with a UID loses a container while the kubelet is down, that container is later killed without a
    hook, a signal or a grace period. killContainer restores a spec from the labels only if the
    whole pod is unknown. Kubernetes v1.38.0-rc.0 does not have the bug. No upstream report was
    found.

    To reproduce it, start an unpatched cluster as the first commit describes, and run:

        dir=_output/cluster/static-pods out=$(mktemp -d)
        manifest() {
          jq -n --arg out "$out" '{apiVersion: "v1", kind: "Pod", metadata: {name: "kill", uid: "kill"},
            spec: {volumes: [{name: "out", hostPath: {path: $out}}],
              containers: [$ARGS.positional[] | {name: .,
                image: "registry.k8s.io/e2e-test-images/busybox:1.37.0-2",
                command: ["sh", "-c", "trap \"touch /out/\(.); exit\" TERM; sleep 600 & wait"],
                volumeMounts: [{name: "out", mountPath: "/out"}]}]}}' \
            --args "$@" >$dir/.tmp && mv $dir/.tmp $dir/kill.json
        }
        manifest a b
        kubectl wait pod/kill-127.0.0.1 --for=create --timeout=25s
        kubectl wait pod/kill-127.0.0.1 --for=condition=Ready --timeout=20s
        hack/local-up-cluster.sh stop kubelet
        manifest a
        hack/local-up-cluster.sh start kubelet
        sleep 10
        rm $dir/kill.json
        sleep 10
        grep 'failed to get containerSpec' _output/cluster/logs/kubelet.log
        ls "$out" # Lists the containers that received SIGTERM.

        # Clean up.
        rm -r "$out"

    If the bug is present, grep prints the error, and ls lists a but not b.

    Three more bugs are fixed only after a pod's first addition or removal. Lowering the memory
    limit of a restarted container can fail with 'missing container "NAME" memory usage'. A new
    image for a sidecar waits for the result of its startup probe. And deleting a pod with 50
    containers can take minutes, because killContainersWithSyncResult stops all of them at once, and
    containerd's shim blocks after 32 buffered exits (TestAcquireStopSlot). See
    https://github.com/containerd/containerd/issues/13814 and
    https://github.com/containerd/containerd/pull/13544. That bug was not tried on Kubernetes 1.38.

    To reproduce it, start an unpatched cluster as the first commit describes, and run:

        jq -n '{apiVersion: "v1", kind: "Pod", metadata: {name: "many"},
          spec: {containers: [range(50) | {name: "c\(.)",
            image: "registry.k8s.io/e2e-test-images/busybox:1.37.0-2",
            command: ["sh", "-c", "trap exit TERM; sleep 600 & wait"]}]}}' | kubectl create -f -
        kubectl wait pod/many --for=condition=Ready --timeout=35s
        kubectl delete pod many --timeout=20s

    If the bug is present, kubectl delete times out. The result depends on timing and on the
    runtime.

    Upstream: carried
  files:
  - pkg/kubelet/kuberuntime/

- message: |
    kuberuntime: garbage collect removed containers

    Users can read the logs of a removed container while the pod's status lists it. Retain such
    containers, but delete them first if the node or the pod runs out of storage.

    Upstream: carried
  files:
  - pkg/kubelet/kuberuntime/kuberuntime_gc

- message: |
    kubelet: sync pods with added and removed containers

    Connect the preceding commits. Every spec update now queues an allocation, and the sync acts on
    the allocated spec. Admission and the resource managers also see terminating containers, because
    those containers still hold resources.

    Upstream: carried
  files:
  - cmd/kubelet/
  - pkg/kubelet/kubelet.go.patch
  - pkg/kubelet/kubelet_allocated_test.go
  - pkg/kubelet/kubelet_completion.go
  - pkg/kubelet/kubelet_delayed_completion.go
  - pkg/kubelet/kubelet_getters
  - pkg/kubelet/kubelet_held_resources.go
  - pkg/kubelet/kubelet_null_device_logs.go
  - pkg/kubelet/kubelet_volume_statuses

- message: |
    kubelet: report added and removed containers in the pod status

    Clients follow an update through the status, and quota and the scheduler charge what it reports.
    Report unallocated, waiting and removed containers, held resources and volumes. Also prepare the
    volumes of each container before it starts.

    Upstream: carried
  files:
  - pkg/kubelet/

- message: |
    kubelet: keep the hosts file readable while a container starts

    Every container start rewrites the pod's hosts file. With frequent additions, the running
    containers would sometimes read an empty file.

    Upstream: candidate
  files:
  - pkg/kubelet/kubelet_hosts_file
  changes:
    pkg/kubelet/kubelet_pods.go:
    - updateHostsFile(

- message: |
    kubelet: serve allocated pods, logs and stats for dynamic pods

    The API server reads pods/allocated and the logs of removed containers from the kubelet. Added
    volumes must count toward the pod's ephemeral storage.

    Upstream: carried
  files:
  - pkg/kubelet/kubelet_dynamic_stats.go
  - pkg/kubelet/server/
  - pkg/kubelet/stats/

- message: |
    kubelet: reduce the start latency of added containers

    An addition should not become slower with each container in its pod or on its node. Skip
    redundant relists, inspections and spec comparisons, and request container statuses
    concurrently. Only the simulator's cost tests depend on this optimization.

    Upstream: carried
  files:
  - pkg/kubelet/config/
  - pkg/kubelet/kuberuntime/kuberuntime_container_statuses
  - pkg/kubelet/pleg/
  changes:
    pkg/kubelet/kubelet.go:
    - pleg.WithDynamicPods(
    pkg/kubelet/kuberuntime/kuberuntime_container.go:
    - m.containerStatuses(

# Controllers and clients

- message: |
    endpointslice: follow the named ports of added and removed containers

    The ports of a running pod can now change. A Service must not route traffic to the port of a
    container that cannot serve it.

    Upstream: carried
  files:
  - staging/src/k8s.io/endpointslice/

- message: |
    controllers: handle added and removed containers

    The exit code, restarts and usage of a removed container must not fail a Job, or affect scaling.
    An added container can cause an SELinux conflict.

    Upstream: carried
  files:
  - pkg/controller/

- message: |
    kubectl: handle added and removed containers

    kubectl and the table printer assume that the spec and the status list the same containers. Let
    users describe removed containers and read their logs, omit those containers from the columns of
    'kubectl get', and never default to an unallocated container.

    Upstream: carried
  files:
  - pkg/printers/
  - staging/src/k8s.io/kubectl/

# Tests that span components

- message: |
    integration: test admission for pods/dynamic

    Only a real API server shows that no update bypasses the admission chain. Test the built-in
    plugins, quota, and fail-closed and create-equivalent admission. The dynamicnode package reports
    statuses in place of a kubelet.

    Upstream: carried
  files:
  - test/integration/dynamicnode/
  - test/integration/pods/dynamic_admission
  - test/integration/pods/dynamic_create_equivalent
  - test/integration/pods/dynamic_fail_closed
  - test/integration/pods/dynamic_held_commands
  - test/integration/pods/dynamic_helpers
  - test/integration/pods/dynamic_injectors
  - test/integration/pods/dynamic_quota

- message: |
    integration: test the pods/dynamic and pods/allocated endpoints

    Cover what unit tests of the registry cannot: authorization, discovery, audit, server-side apply
    and the connection to the kubelet.

    Upstream: carried
  files:
  - test/integration/pods/

- message: |
    integration: test dynamic containers with clients and policies

    kubectl, the Job and EndpointSlice controllers and the sample policies must work with the pods
    that a real API server stores.

    Upstream: carried
  files:
  - test/integration/
  - test/integration/pods/dynamic_kubectl
  - test/integration/pods/dynamic_policies
  - test/integration/pods/dynamic_recommended

- message: |
    e2e: test the lifecycle and cgroups of dynamic containers

    Additions and removals depend on a real container runtime and kernel. Add the basic specs and
    the helpers that the other specs share.

    Upstream: carried
  files:
  - test/e2e/node/dynamic_containers.go
  - test/e2e/node/dynamic_containers_kubelet
  - test/e2e/node/dynamic_containers_cgroups
  - test/e2e/node/dynamic_containers_daemons
  - test/e2e/node/dynamic_containers_lifecycle

- message: |
    e2e: test dynamic containers under disruption

    An update must survive restarts of the kubelet and the runtime, node failures and disk pressure,
    and must not leak resources under sustained load.

    Upstream: carried
  files:
  - test/e2e/node/dynamic_containers_bulk
  - test/e2e/node/dynamic_containers_disk
  - test/e2e/node/dynamic_containers_disruptive
  - test/e2e/node/dynamic_containers_interactions
  - test/e2e/node/dynamic_containers_node_failures
  - test/e2e/node/dynamic_containers_reboot
  - test/e2e/node/dynamic_containers_soak

- message: |
    e2e: test dynamic containers with other features

    Volumes, Services, autoscaling, resource claims, the CPU manager and kubectl were all designed
    for a fixed set of containers.

    Upstream: carried
  files:
  - test/e2e/

- message: |
    test: add a kubelet simulator

    E2E tests rarely hit races between updates, exits and kubelet restarts. The simulator runs the
    real kubelet on virtual time, and checks its guarantees during random traces and the traces of
    fixed bugs.

    Start with README.md. Then read the traces (trace, steps, generator), the fakes (world,
    apiserver, runtime, cgroups) and the rules (checker, and a file for each guarantee).

    Upstream: carried
  files:
  - test/dynamic_sim/

- message: |
    test: check the fake runtime of the simulator against containerd

    The results of the simulator hold only if its runtime behaves like a real one. The same contract
    tests can run against both.

    Upstream: carried
  files:
  - test/dynamic_sim/runtime_contract

- message: |
    test: compare the control plane with unpatched Kubernetes

    The feature gates must change nothing for a pod that never uses pods/dynamic. Generate updates of
    such pods, and require equal results from the registry, quota and the scheduler of both builds.

    Upstream: carried
  files:
  - test/dynamic_controlplane/

- message: |
    test: add a benchmark for dynamic containers

    Start latency is the reason to add a container instead of creating a pod. Compare an addition
    with an ephemeral container, a new pod and the container runtime alone. Start with main.go and
    scenarios.go.

    Upstream: carried
  files:
  - test/dynamic_perf/

- message: |
    test: add unit tests for the benchmark

    A bug in the benchmark's parsers, statistics or scenarios would silently distort its results.

    Upstream: carried
  files:
  - test/dynamic_perf/arrivals_test
  - test/dynamic_perf/baseline_test
  - test/dynamic_perf/checkpoints_test
  - test/dynamic_perf/idle_test
  - test/dynamic_perf/parse_test
  - test/dynamic_perf/report_test
  - test/dynamic_perf/scenarios_test
  - test/dynamic_perf/stats_test
  - test/dynamic_perf/summary_test

- message: |
    test: fuzz the specs of added containers and volumes

    The simulator uses only ordinary specs. Check on a real node that an unusual spec neither
    disturbs the pod's other containers nor leaks resources after its removal.

    Upstream: carried
  files:
  - test/
