apiVersion: krew.googlecontainertools.github.com/v1alpha2
kind: Plugin
metadata:
  name: dynamic
spec:
  version: VERSION
  homepage: https://kep.k8s.io/5972
  shortDescription: Add and remove containers in running pods
  description: |
    Adds, lists, replaces and removes containers in running pods, and runs commands
    in temporary containers. The pod's other containers keep running.
  caveats: |
    The DynamicContainers feature gate must be enabled in the cluster.
  platforms:
