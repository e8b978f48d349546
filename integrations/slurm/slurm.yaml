# A single-node Slurm cluster whose job steps can run as added containers. Apply ../broker/rbac.yaml
# first. See integrations/slurm/README.md.
apiVersion: v1
kind: ConfigMap
metadata: {name: slurm}
data:
  # The shell passes its own command line to the hook, and so never evaluates %@ and %b.
  # Slurm runs the other RunTime commands as root, so never use %b or %@ in them.
  oci.conf: |
    IgnoreFileConfigJson=true
    CreateEnvFile=null
    RunTimeRun="IFS=; set -f; exec /bin/slurm-dynamic %e $(/bin/cat /proc/$$/cmdline) \# %@:%b"
  cgroup.conf: |
    CgroupPlugin=disabled
  slurm.conf: |
    ClusterName=dynamic
    SlurmctldHost=slurm
    SlurmUser=slurm
    AuthType=auth/munge
    StateSaveLocation=/var/lib/slurm
    SlurmctldPidFile=/var/lib/slurm/slurmctld.pid
    SlurmdSpoolDir=/var/spool/slurmd
    MailProg=/bin/true
    MpiDefault=none
    ProctrackType=proctrack/linuxproc
    TaskPlugin=task/none
    SelectType=select/cons_tres
    SelectTypeParameters=CR_CPU_Memory
    DefMemPerCPU=128
    ReturnToService=2
    # Offer the pod-level limits instead of the host's resources, less 256Mi for the daemons.
    SlurmdParameters=config_overrides
    NodeName=slurm CPUs=2 RealMemory=512
    PartitionName=main Nodes=slurm Default=YES
  start.sh: |
    set -e
    # Every user can write to a new emptyDir volume.
    chmod 755 /home /var/spool/slurmd
    install -d -m 700 -o alice -g alice /home/alice
    install -d -m 700 -o bob -g bob /home/bob
    # Job IDs restart with the container, and a job must not inherit another user's directory.
    rm -rf /var/spool/slurmd/*
    mungekey --create
    munged
    # If either daemon exits, the container restarts.
    set +e
    trap exit TERM
    (slurmctld -D; kill $$) &
    (slurmd -D; kill $$) &
    wait
---
apiVersion: v1
kind: Pod
metadata:
  name: slurm
  annotations: {kubectl.kubernetes.io/default-container: slurm}
spec:
  serviceAccountName: container-broker
  enableServiceLinks: false
  # A canceled task has this much time to handle SIGTERM.
  terminationGracePeriodSeconds: 5
  resources:
    requests: {cpu: 500m, memory: 768Mi}
    limits: {cpu: "2", memory: 768Mi}
  securityContext:
    seccompProfile: {type: RuntimeDefault}
    # Otherwise, /etc/group in a user's image could add the user to any group.
    supplementalGroupsPolicy: Strict
  containers:
  - name: slurm
    image: localhost/slurm:24.11
    command: [sh, /etc/slurm/start.sh]
    securityContext: {allowPrivilegeEscalation: false}
    startupProbe:
      exec: {command: [sh, -c, "sinfo --noheader --format=%T | grep -qx idle"]}
      periodSeconds: 1
      timeoutSeconds: 10
      failureThreshold: 120
    volumeMounts:
    - {name: config, mountPath: /etc/slurm}
    - {name: home, mountPath: /home}
    - {name: spool, mountPath: /var/spool/slurmd}
    # If the mount were writable, a user could replace the socket.
    - {name: broker, mountPath: /run/broker, readOnly: true}
  - name: broker
    image: localhost/slurm:24.11
    command:
    - broker
    - --namespace=$(NAMESPACE)
    - --pod=slurm
    - --allow-image=localhost/*
    - --allow-image=registry.k8s.io/e2e-test-images/*
    - --volume-mount=home:/home
    # The script of "sbatch --container" is in this directory.
    - --volume-mount=spool:/var/spool/slurmd:ro
    env:
    - {name: NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
    securityContext:
      runAsUser: 65532
      runAsGroup: 65532
      allowPrivilegeEscalation: false
      readOnlyRootFilesystem: true
      capabilities: {drop: [ALL]}
    startupProbe:
      exec: {command: [test, -S, /run/broker/socket]}
      periodSeconds: 1
      timeoutSeconds: 10
      failureThreshold: 120
    volumeMounts:
    - {name: broker, mountPath: /run/broker}
    - {name: token, mountPath: /var/run/secrets/kubernetes.io/serviceaccount, readOnly: true}
  volumes:
  - {name: config, configMap: {name: slurm}}
  - {name: home, emptyDir: {}}
  - {name: spool, emptyDir: {}}
  - {name: broker, emptyDir: {}}
  - name: token
    projected:
      sources:
      - serviceAccountToken: {path: token}
      - configMap: {name: kube-root-ca.crt}
