# Logs request bodies for pods/dynamic, which show who added or removed which containers. Logs only
# metadata for all other requests.
apiVersion: audit.k8s.io/v1
kind: Policy
omitStages: ["RequestReceived"]
rules:
- level: Request
  verbs: ["update", "patch"]
  resources:
  - group: ""
    resources: ["pods/dynamic"]
- level: Metadata
