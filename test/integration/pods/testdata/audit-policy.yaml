# Logs request bodies for pods/dynamic, which show who added or removed which containers. Logs only
# metadata for all other requests.
#
# Do not omit the stage RequestReceived. If the event with the body is too large for the audit
# backend, that stage is the only event of the request.
apiVersion: audit.k8s.io/v1
kind: Policy
rules:
- level: Request
  verbs: ["update", "patch"]
  resources:
  - group: ""
    resources: ["pods/dynamic"]
- level: Metadata
